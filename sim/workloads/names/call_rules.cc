#include "sim/workloads/names/call_rules.h"

#include <utility>

#include "raft/base/check.h"
#include "raft/base/digest.h"
#include "sim/workloads/names/contended.h"

namespace raregistry::sim {

std::string CallRules::Start(Process caller, uint64_t life,
                             const std::string& key) {
  messages_.push_back(
      {.key = key, .caller = caller, .life = life, .asked = scheduler_->now()});
  return std::to_string(messages_.size() - 1);
}

std::string CallRules::Begin(const std::string& text, Process server,
                             registry::Revision token) {
  const uint64_t number = std::stoull(text);
  Message& message = messages_.at(number);
  ++seen_.begun;
  const std::string what = "message " + text + " to " + message.key +
                           " begins at client " + std::to_string(server) +
                           " under token " + std::to_string(token.value());
  Judged("at_most_once");
  if (!message.begun.empty()) {
    Wrong("at_most_once", what + ", and began as " + message.begun);
  }
  if (message.told != registry::Error::kOk &&
      message.told != registry::Error::kOutcomeUnknown) {
    Wrong("not_begun",
          what + ", after " + std::string(registry::ToString(message.told)));
  }
  message.token = token;
  message.begun = text + "@" + std::to_string(token.value());
  if (ledger_->WasTaken(kServers, message.key, token)) return message.begun;
  uint64_t& newest = newest_[{message.caller, message.life, message.key}];
  if (newest != 0) Judged("in_order");
  if (number < newest) {
    Wrong("in_order", what + ", after message " + std::to_string(newest));
  }
  newest = number;
  registry::Revision& newest_token = tokens_[message.key];
  if (newest_token != registry::Revision()) Judged("newest_begins");
  if (token < newest_token) {
    Wrong("newest_begins",
          what + ", after " + std::to_string(newest_token.value()));
  }
  newest_token = token;
  return message.begun;
}

void CallRules::CheckReplies(bool over_limit, const std::string& text) {
  Judged("program_bounds");
  if (!over_limit) return;
  Wrong("program_bounds",
        "message " + text + " begins although its caller is congested");
}

void CallRules::End(const std::string& text, bool held) {
  const Message& message = messages_.at(std::stoull(text));
  if (!held || ledger_->WasTaken(kServers, message.key, message.token)) return;
  Judged("runs_alone");
  if (tokens_[message.key] == message.token) return;
  Wrong("runs_alone",
        "message " + text + " to " + message.key + " ends after " +
            std::to_string(tokens_[message.key].value()) + " began");
}

void CallRules::Done(const std::string& text, registry::Error error,
                     const std::string& reply) {
  Message& message = messages_.at(std::stoull(text));
  message.told = error;
  const bool begun = !message.begun.empty();
  switch (error) {
    case registry::Error::kOk:
      ++seen_.replied;
      Judged("right_reply");
      if (!begun || reply != message.begun) {
        Wrong("right_reply", "message " + text + " is answered \"" + reply +
                                 "\", not \"" + message.begun + "\"");
      }
      return;
    case registry::Error::kOutcomeUnknown:
      ++seen_.unknown;
      seen_.unknown_done += begun;
      return;
    case registry::Error::kNotFound:
      ++seen_.not_found;
      Judged("found_if_there");
      if (!ledger_->WasFree(kServers, message.key, message.asked)) {
        Wrong("found_if_there", "message " + text + " finds no server of " +
                                    message.key + ", which always had one");
      }
      break;
    default:
      ++seen_.unavailable;
  }
  Judged("not_begun");
  if (begun) {
    Wrong("not_begun", "message " + text + " was begun, and is answered " +
                           std::string(registry::ToString(error)));
  }
}

void CallRules::Arrived(const std::string& text) {
  ++seen_.brought_out;
  Judged("brings_out");
  if (messages_.at(std::stoull(text)).received) return;
  Wrong("brings_out", "message " + text + " has not arrived");
}

void CallRules::Judged(std::string_view checker) const {
  if (ledger_->CanJudge(checker)) violations_->Judged(checker);
}

void CallRules::Wrong(const std::string& checker, const std::string& text) {
  if (!ledger_->CanJudge(checker)) return;
  violations_->Add(Violation::Kind::kSafety, checker, text);
}

}  // namespace raregistry::sim
