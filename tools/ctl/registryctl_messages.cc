// registryctl: send, messages.
#include <algorithm>
#include <cstdio>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/client.h"
#include "registry/actors/host_list.h"
#include "registry/text/message_text.h"
#include "tools/common/output.h"
#include "tools/ctl/bulk_records.h"
#include "tools/ctl/cluster_messages.h"
#include "tools/ctl/message_selection.h"
#include "tools/ctl/message_sweep.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::ActorMessage;
using registry::Error;
using registry::ReadReply;

// The list is complete without the leader's explanation.
constexpr raft::Duration kExplanationTimeout = raft::Millis(300);

std::string SenderCell(const ActorMessage& message) {
  switch (message.kind) {
    case ActorMessage::Kind::kTimer:
      return "timer " + Shown(message.source);
    case ActorMessage::Kind::kFromActor:
      return "actor " + Shown(message.source);
    case ActorMessage::Kind::kFromSession:
      return "session " + Shown(message.source);
    case ActorMessage::Kind::kSingle:
      break;
  }
  return "-";
}

// The stored error is older than the interruptions.
std::string LastErrorCell(const ActorMessage& message) {
  if (message.crashes() == 0) {
    return message.error.empty() ? "-" : Shown(message.error);
  }
  return absl::StrCat(
      "crashed or lost its host ",
      message.crashes() == 1 ? "once"
                             : absl::StrCat(message.crashes(), " times"),
      message.error.empty() ? "" : "; before that: ", Shown(message.error));
}

std::vector<std::string> MessageRow(const std::string& key,
                                    const ActorMessage& message,
                                    registry::ClusterTime now) {
  return {Shown(key),
          std::to_string(message.id.value()),
          Shown(message.method),
          SenderCell(message),
          std::string(MessageStateOf(message, now)),
          message.parked()
              ? "-"
              : LocalTimeText(registry::UnixMillis(message.waits_since())),
          std::to_string(message.failures),
          LastErrorCell(message)};
}

// Returns an empty string if a host can run messages.
std::string WhyNoHostDelivers(const registry::HostList& hosts) {
  if (hosts.empty()) {
    return "no program hosts this type";
  }
  bool has_stuck = false;
  bool has_paused = false;
  for (const registry::ListedHost& host : hosts) {
    if (!host.marks.contains(registry::kMessagesMark)) {
      has_paused |= host.durable.value_or(false);
    } else {
      if (host.health != registry::HostHealth::kStuck) {
        return "";
      }
      has_stuck = true;
    }
  }
  if (has_stuck) {
    return "the handlers on all durable hosts of this type hang";
  }
  if (has_paused) {
    return "the durable hosts of this type take no messages; check "
           "RAREGISTRY_TAKE_MESSAGES and HostOptions::take_messages";
  }
  return "this type has only volatile hosts, which run no messages";
}

// One run of `registryctl messages`. Each step returns an exit code.
class MessagesCommand {
 public:
  MessagesCommand(const Invocation& ctl, MessageSelection selection)
      : ctl_(ctl), selection_(std::move(selection)), cluster_(ctl) {}

  int Run(const std::string& subcommand) {
    if (subcommand == "discard") {
      return Finish("discarded", DiscardMessages(&cluster_, selection_));
    }
    if (subcommand == "reschedule") {
      return Reschedule();
    }
    return subcommand == "list"
               ? List()
               : Finish("retried", RetryMessages(&cluster_, selection_));
  }

 private:
  int List() {
    JsonWriter json;
    json.BeginObject();
    json.Key("registry").Text(selection_.type);
    json.Key("messages").BeginArray();
    MessagePager pager(&cluster_, &selection_);
    while (pager.Next()) {
      ShowPage(pager, &json);
      if (!OutputStillWorks()) {
        return kNotPrinted;
      }
    }
    if (pager.reply().error != Error::kOk) {
      return ctl_.Report(pager.reply());
    }
    if (selection_.id.has_value() && pager.selected() == 0) {
      return ReportMissingId();
    }
    const ReadReply leader = AskForExplanation();
    const std::string why = WhyMessagesWait(pager.page().totals, leader);
    const std::string backlog_at =
        leader.registries.empty() ? "" : leader.registries.front().name;
    if (!ctl_.json()) {
      PrintSummary(pager.page().totals, why, backlog_at);
      return kDone;
    }
    json.EndArray();
    json.Key("revision").Unsigned(pager.first_revision().value());
    WriteMessageTotalsFields(pager.page(), &json);
    why.empty() ? json.Key("waiting_because").Null()
                : json.Key("waiting_because").Text(why);
    backlog_at.empty() ? json.Key("backlog_at").Null()
                       : json.Key("backlog_at").Text(backlog_at);
    json.EndObject();
    PrintJson(&json);
    return kDone;
  }

  void ShowPage(const MessagePager& pager, JsonWriter* json) const {
    const std::vector<std::string>& keys = pager.reply().keys;
    const registry::MessagePage& page = pager.page();
    std::vector<std::vector<std::string>> rows;
    if (!keys.empty() && pager.selected() == keys.size()) {
      rows.push_back(
          {"KEY", "ID", "METHOD", "FROM", "STATE", "DUE", "FAILURES", "ERROR"});
    }
    for (size_t i = 0; i < keys.size(); ++i) {
      if (ctl_.json()) {
        WriteListedMessage(keys[i], page.messages[i], page.now, json);
      } else {
        rows.push_back(MessageRow(keys[i], page.messages[i], page.now));
      }
    }
    if (!ctl_.json()) {
      PrintTable(rows);
    }
  }

  // A stored timer does not say whether it was set for a time or with a delay.
  int Reschedule() {
    const SweepResult result = RescheduleMessages(&cluster_, selection_);
    if (result.changed > 0 && result.timers > 0 &&
        !selection_.timer.has_value() && !selection_.method.has_value() &&
        !selection_.id.has_value()) {
      std::fputs(
          "warning: if any of these timers was set for a fixed time "
          "(SetTimerAt), it now fires early; find it with `registryctl "
          "messages list`, and let its actor set it again\n",
          stderr);
    }
    return Finish("rescheduled", result);
  }

  int Finish(const std::string& verb, const SweepResult& result) {
    if (verb == "discarded") {
      SayRevisionBefore(ctl_, result.before);
    }
    if (result.error == Error::kOk) {
      PrintResolved(verb, result);
      return ReportRemaining(result);
    }
    const int code = result.detail == registry::kMessageGone
                         ? ReportMissingId()
                         : ctl_.Report(result.error, result.detail);
    if (result.changed > 0) {
      std::fprintf(stderr, "  %s %s before this error\n", verb.c_str(),
                   MessageCount(result.changed).c_str());
    }
    return code;
  }

  int ReportMissingId() const {
    if (selection_.method.has_value() || selection_.timer.has_value() ||
        selection_.sent_in_future) {
      return ctl_.Report(Error::kNotFound, "no selected message has this ID");
    }
    return ctl_.Report(Error::kNotFound, selection_.failing
                                             ? "no failing message has this ID"
                                             : registry::kMessageGone);
  }

  ReadReply AskForExplanation() {
    return cluster_.reader()->Read(
        registry::DueActors{.registry = selection_.type,
                            .wait = raft::Duration(0),
                            .own_only = true,
                            .explain = true},
        kExplanationTimeout);
  }

  std::string WhyMessagesWait(const registry::MessageTotals& totals,
                              const ReadReply& leader) {
    if (totals.pending == 0) {
      return "";
    }
    const ReadReply hosts =
        ctl_.Read(cluster_.reader(), registry::LookupOfHosts(selection_.type));
    if (hosts.error == Error::kOk || hosts.error == Error::kNotFound) {
      std::string why = WhyNoHostDelivers(registry::HostListIn(hosts));
      if (!why.empty()) {
        return why;
      }
    }
    return leader.messages.has_value() ? leader.messages->waiting_because : "";
  }

  void PrintSummary(const registry::MessageTotals& totals,
                    const std::string& why_they_wait,
                    const std::string& backlog_at) const {
    std::string text = absl::StrCat("the type ", Shown(selection_.type),
                                    " has ", MessageCount(totals.pending), " (",
                                    totals.failing, " failing, ", totals.parked,
                                    " parked, ", totals.bytes, " bytes)\n");
    if (!why_they_wait.empty()) {
      absl::StrAppend(&text, "the messages wait because ", Shown(why_they_wait),
                      "\n");
    }
    if (!backlog_at.empty()) {
      absl::StrAppend(
          &text, "most messages that originate at this type wait at the type ",
          Shown(backlog_at),
          ", and use this type's share of the memory; list that type too\n");
    }
    text += SentInFutureText(totals.sent_in_future, Shown(selection_.type));
    if (totals.parked > 0) {
      text +=
          "a parked message can block later messages from its sender; fix its "
          "handler, then run `registryctl messages retry`, or discard it\n";
    }
    std::fputs(text.c_str(), stdout);
  }

  void PrintResolved(const std::string& verb, const SweepResult& result) const {
    const bool discard = verb == "discarded";
    if (ctl_.json()) {
      PrintJsonObject([&](JsonWriter* json) {
        json->Key("registry").Text(selection_.type);
        json->Key(verb).Unsigned(result.changed);
        json->Key("skipped").Unsigned(result.kept + result.missed);
        if (discard) {
          json->Key("remaining").Unsigned(result.remaining);
          WriteRevisionBefore(result.before, json);
        }
      });
      return;
    }
    std::printf("%s %s\n", verb.c_str(), MessageCount(result.changed).c_str());
    if (result.kept > 0) {
      std::printf(
          "kept %s that never failed, but lost a host; to discard "
          "those too, use --id or omit --failing\n",
          MessageCount(result.kept).c_str());
    }
    if (result.missed > 0) {
      std::printf(discard
                      ? "%s finished while this command was running\n"
                      : "skipped %s that a host is running or has finished\n",
                  MessageCount(result.missed).c_str());
    }
  }

  const Invocation& ctl_;
  const MessageSelection selection_;
  ClusterMessages cluster_;
};

}  // namespace

int RunSend(Invocation* ctl) {
  raft::Duration delay(0);
  ctl->flags().Time("delay", &delay, "TIME",
                    "run the message after TIME, such as 30s, 12h or 7d");
  if (auto code = ctl->Parse(3, 4)) {
    return *code;
  }
  const registry::SendToActor send{
      .registry = ctl->word(0),
      .key = ctl->word(1),
      .method = ctl->word(2),
      .request = ctl->words() > 3 ? ctl->word(3) : "",
      .delay = delay,
      .unordered = true};
  const registry::CommandReply reply = DoOnce(*ctl, send);
  if (reply.error != Error::kOk) {
    return ctl->Report(reply);
  }
  if (ctl->json()) {
    JsonWriter json;
    WriteMessageSent(send, reply.revision, &json);
    PrintJson(&json);
    return kDone;
  }
  const uint64_t id = registry::MessageIdAt(reply.revision, 0).value();
  std::printf("%s%s\n", ctl->bare() ? "" : "stored the message ",
              std::to_string(id).c_str());
  return kDone;
}

int RunMessages(Invocation* ctl) {
  std::optional<int64_t> id;
  MessageSelection selection;
  ctl->flags().Number("id", &id, 1, INT64_MAX, "ID",
                      "select only the message with this ID");
  ctl->flags().Text("method", &selection.method, "NAME",
                    "select only the messages and timers for this method");
  ctl->flags().Text("timer", &selection.timer, "NAME",
                    "select only the timers with this name");
  ctl->flags().Switch("failing", &selection.failing,
                      "select only failing and parked messages");
  if (auto code = ctl->Parse(1, 3)) {
    return *code;
  }
  const std::string subcommand = ctl->TakeSubcommand();
  const std::vector<std::string> known = {"list", "retry", "reschedule",
                                          "discard"};
  if (std::ranges::count(known, subcommand) == 0) {
    return ctl->Usage("unknown subcommand " + Shown(subcommand) +
                      Hint("", subcommand, known));
  }
  if (ctl->words() == 0) {
    return ctl->Usage("TYPE is missing");
  }
  if (ctl->words() > 1 && ctl->word(1).empty()) {
    return ctl->Usage("KEY is empty");
  }
  if (selection.method == "" || selection.timer == "") {
    return ctl->Usage("the name after --method or --timer is empty");
  }
  selection.type = ctl->word(0);
  if (ctl->words() > 1) {
    selection.range = registry::KeyRange::OfKey(ctl->word(1));
  }
  if (id.has_value()) {
    selection.id = registry::ActorMessageId(static_cast<uint64_t>(*id));
  }
  // Otherwise, `retry` would fire every waiting timer early.
  selection.failing |= subcommand == "retry" && !id.has_value();
  selection.sent_in_future = subcommand == "reschedule";
  return MessagesCommand(*ctl, std::move(selection)).Run(subcommand);
}

}  // namespace raregistry::tools::registryctl
