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
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::ActorMessage;
using registry::Error;
using registry::ReadReply;

std::string MessageCount(uint64_t count) {
  return absl::StrCat(count, count == 1 ? " message" : " messages");
}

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
  if (message.interruptions == 0) {
    return message.error.empty() ? "-" : Shown(message.error);
  }
  return absl::StrCat(
      "crashed or lost its host ",
      message.interruptions == 1
          ? "once"
          : absl::StrCat(int{message.interruptions}, " times"),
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
  bool has_old = false;
  bool has_stuck = false;
  bool has_paused = false;
  for (const registry::ListedHost& host : hosts) {
    has_old |= !host.durable.has_value();
    if (host.marks.find(registry::kMessagesMark) == std::string::npos) {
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
  return has_old ? "hosts with library release 1.3 run no messages, and this "
                   "type has no newer durable host"
                 : "this type has only volatile hosts, which run no messages";
}

// One run of `registryctl messages`. Each step returns an exit code.
class MessagesCommand {
 public:
  MessagesCommand(const Invocation& ctl, std::optional<int64_t> id,
                  bool failing)
      : ctl_(ctl),
        id_(id),
        list_{.registry = ctl.word(0), .failing = failing},
        reader_({.client = ctl.ReadOptions()}) {
    if (ctl.words() > 1) {
      list_.range = registry::KeyRange::OfKey(ctl.word(1));
    }
  }

  int List() {
    JsonWriter json;
    json.BeginObject();
    json.Key("registry").Text(list_.registry);
    json.Key("messages").BeginArray();
    const int code = ForEachPage([&] {
      std::vector<std::vector<std::string>> rows;
      if (selected_ == 0 && !keys_.empty()) {
        rows.push_back({"KEY", "ID", "METHOD", "FROM", "STATE", "DUE",
                        "FAILURES", "ERROR"});
      }
      for (size_t i = 0; i < keys_.size(); ++i) {
        if (ctl_.json()) {
          WriteListedMessage(keys_[i], page_.messages[i], page_.now, &json);
        } else {
          rows.push_back(MessageRow(keys_[i], page_.messages[i], page_.now));
        }
      }
      if (!ctl_.json()) {
        PrintTable(rows);
      }
      return OutputStillWorks() ? kDone : kNotPrinted;
    });
    if (code != kDone) {
      return code;
    }
    const std::string why = WhyMessagesWait();
    if (!ctl_.json()) {
      PrintSummary(why);
      return kDone;
    }
    json.EndArray();
    json.Key("revision").Unsigned(begun_.value());
    WriteMessageTotalsFields(page_, &json);
    why.empty() ? json.Key("waiting_because").Null()
                : json.Key("waiting_because").Text(why);
    json.EndObject();
    PrintJson(&json);
    return kDone;
  }

  int Resolve(bool discard) {
    net::BlockingClient writer(
        {.client = ctl_.WriteOptions(kRecordWriterLease)});
    uint64_t changed = 0;
    const int code = ForEachPage([&]() -> int {
      registry::ResolveMessages part{list_.registry, {}, discard};
      for (size_t i = 0; i < keys_.size(); ++i) {
        const ActorMessage& one = page_.messages[i];
        // Any kill of a host interrupts harmless messages.
        if (discard && list_.failing && !id_.has_value() && one.failures == 0 &&
            !one.parked()) {
          ++kept_;
        } else {
          part.messages.push_back({keys_[i], one.id});
        }
        if (part.messages.empty() ||
            (part.messages.size() < registry::kResolvedMessagesMax &&
             i + 1 < keys_.size())) {
          continue;
        }
        const registry::CommandReply reply = writer.Do(part);
        if (reply.error != Error::kOk) {
          return ctl_.Report(reply);
        }
        changed += reply.removed;
        part.messages.clear();
      }
      return kDone;
    });
    if (writer.session() != registry::SessionId()) {
      writer.Do(registry::EndSession{}, kEndTimeout);
    }
    const char* const verb = discard ? "discarded" : "retried";
    if (code == kDone) {
      PrintResolved(verb, changed);
    } else if (changed > 0) {
      std::fprintf(stderr, "  %s %s before this error\n", verb,
                   MessageCount(changed).c_str());
    }
    return code;
  }

 private:
  // Calls `visit` with the selected messages of each page in `page_`.
  template <typename Visit>
  int ForEachPage(const Visit& visit) {
    int code = CheckVersion();
    bool more = true;
    while (code == kDone && more) {
      ReadReply reply = ctl_.Read(&reader_, list_);
      if (reply.error != Error::kOk) {
        return ctl_.Report(reply);
      }
      Select(std::move(reply));
      code = visit();
      selected_ += keys_.size();
      list_.after = page_.next;
      more = page_.next.has_value() && !(id_.has_value() && selected_ > 0);
    }
    if (code == kDone && id_.has_value() && selected_ == 0) {
      return ctl_.Report(Error::kNotFound,
                         list_.failing ? "no failing message has this ID"
                                       : registry::kMessageGone);
    }
    return code;
  }

  // A node of an older release would leave ListMessages unanswered.
  int CheckVersion() {
    const registry::CallResult result = reader_.Call(registry::StatusRequest{});
    const auto* status = std::get_if<registry::StatusReply>(&result);
    if (status == nullptr) {
      return ctl_.Report(registry::ErrorOf(result), DetailOf(result));
    }
    // Every new cluster begins with the first version.
    if (status->version >= registry::kMessagesSince ||
        status->version == raft::kFirstVersion) {
      return kDone;
    }
    return ctl_.Report(Error::kUnavailable,
                       absl::StrCat(std::string(registry::kNeedsVersion),
                                    registry::kMessagesSince.value(),
                                    ", and this is ", status->version.value()));
  }

  // Ignores the messages that were sent after the command began.
  void Select(ReadReply reply) {
    if (begun_ == registry::Revision()) {
      begun_ = reply.revision;
    }
    page_ = std::move(reply.messages).value_or(registry::MessagePage());
    std::vector<ActorMessage> all = std::exchange(page_.messages, {});
    keys_.clear();
    for (size_t i = 0; i < all.size(); ++i) {
      if (all[i].id < registry::MessageIdAt(begun_ + 1, 0) &&
          (!id_.has_value() || std::cmp_equal(*id_, all[i].id.value()))) {
        keys_.push_back(std::move(reply.keys[i]));
        page_.messages.push_back(std::move(all[i]));
      }
    }
  }

  std::string WhyMessagesWait() {
    if (page_.totals.pending == 0) {
      return "";
    }
    const ReadReply hosts =
        ctl_.Read(&reader_, registry::LookupOfHosts(list_.registry));
    return hosts.error == Error::kOk || hosts.error == Error::kNotFound
               ? WhyNoHostDelivers(registry::HostListIn(hosts))
               : "";
  }

  void PrintSummary(const std::string& why_they_wait) const {
    const registry::MessageTotals& totals = page_.totals;
    std::string text = absl::StrCat("the type ", Shown(list_.registry), " has ",
                                    MessageCount(totals.pending), " (",
                                    totals.failing, " failing, ", totals.parked,
                                    " parked, ", totals.bytes, " bytes)\n");
    if (!why_they_wait.empty()) {
      absl::StrAppend(&text, "the messages wait because ", why_they_wait, "\n");
    }
    if (totals.parked > 0) {
      text +=
          "a parked message can block later messages from its sender; fix its "
          "handler, then run `registryctl messages retry`, or discard it\n";
    }
    std::fputs(text.c_str(), stdout);
  }

  void PrintResolved(const char* verb, uint64_t changed) const {
    const uint64_t skipped = selected_ - changed;
    if (ctl_.json()) {
      PrintJsonObject([&](JsonWriter* json) {
        json->Key("registry").Text(list_.registry);
        json->Key(verb).Unsigned(changed);
        json->Key("skipped").Unsigned(skipped);
      });
      return;
    }
    std::printf("%s %s\n", verb, MessageCount(changed).c_str());
    if (kept_ > 0) {
      std::printf(
          "kept %s that never failed, but lost a host; to discard "
          "those too, use --id or omit --failing\n",
          MessageCount(kept_).c_str());
    }
    if (skipped > kept_) {
      std::printf("skipped %s that a host is running or has finished\n",
                  MessageCount(skipped - kept_).c_str());
    }
  }

  const Invocation& ctl_;
  const std::optional<int64_t> id_;
  registry::ListMessages list_;
  net::BlockingClient reader_;
  registry::Revision begun_;  // of the first page
  registry::MessagePage page_;
  std::vector<std::string> keys_;  // of page_.messages
  uint64_t selected_ = 0;          // on the pages that were visited
  uint64_t kept_ = 0;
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
  bool failing = false;
  ctl->flags().Number("id", &id, 1, INT64_MAX, "ID",
                      "select only the message with this ID");
  ctl->flags().Switch("failing", &failing,
                      "select only failing and parked messages");
  if (auto code = ctl->Parse(1, 3)) {
    return *code;
  }
  const std::string subcommand = ctl->TakeSubcommand();
  const std::vector<std::string> known = {"list", "retry", "discard"};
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
  // Otherwise, `retry` would fire every waiting timer early.
  failing |= subcommand == "retry" && !id.has_value();
  MessagesCommand command(*ctl, id, failing);
  return subcommand == "list" ? command.List()
                              : command.Resolve(subcommand == "discard");
}

}  // namespace raregistry::tools::registryctl
