#include "tools/debugger/durable_text.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/library/print.h"
#include "tools/debugger/message_text.h"
#include "tools/debugger/turn.h"

namespace raregistry::tools {
namespace {

using internal::Escaped;

std::string IdWords(registry::ActorMessageId id) {
  return std::to_string(id.value());
}

// "a, b, c, d, e and 2 more"
template <typename T, typename F>
std::string ListWords(const std::vector<T>& all, F words) {
  std::string text;
  for (size_t i = 0; i < std::min(all.size(), kListShown); ++i) {
    absl::StrAppend(&text, i == 0 ? "" : ", ", words(all[i]));
  }
  if (all.size() <= kListShown) {
    return text;
  }
  return absl::StrCat(text, " and ", Grouped(all.size() - kListShown), " more");
}

template <typename T>
std::string MethodWords(const T& message) {
  return absl::StrCat(Escaped(message.method), "(",
                      Words(registry::Value(message.request)), ")",
                      message.delay == raft::Duration(0)
                          ? ""
                          : " after " + Milliseconds(message.delay));
}

std::string OutgoingWords(const registry::OutgoingMessage& out) {
  using Kind = registry::OutgoingMessage::Kind;
  if (out.kind == Kind::kCancelTimers) {
    return "cancels all timers";
  }
  if (out.kind == Kind::kSetTimerAt) {
    return absl::StrCat("sets the timer ", Escaped(out.timer), " to ",
                        Escaped(out.method), "(",
                        Words(registry::Value(out.request)), ") at Unix time ",
                        Milliseconds(out.delay));
  }
  if (out.kind == Kind::kCancelTimer) {
    return "cancels the timer " + Escaped(out.timer);
  }
  return absl::StrCat(out.kind == Kind::kSend
                          ? "sends " + Name(out.registry, out.key)
                          : "sets the timer " + Escaped(out.timer) + " to",
                      " ", MethodWords(out));
}

const char* AllowanceWords(registry::Allowance allowance) {
  switch (allowance) {
    case registry::Allowance::kUnstamped:
      break;
    case registry::Allowance::kNothing:
      return "; allowed: nothing";
    case registry::Allowance::kUntried:
      return "; allowed: messages without a crash";
    case registry::Allowance::kInterruptedOnce:
      return "; allowed: messages with at most one crash";
    case registry::Allowance::kInterruptedTwice:
      return "; allowed: messages with at most two crashes";
    case registry::Allowance::kLastRun:
      return "; allowed: one last run";
  }
  return "";
}

}  // namespace

std::string ChangeWords(const registry::MessageChanges& changes) {
  std::string words;
  if (!changes.done.empty()) {
    absl::StrAppend(&words, ", done: ", ListWords(changes.done, IdWords));
  }
  if (!changes.failed.empty()) {
    absl::StrAppend(
        &words, ", failed: ", ListWords(changes.failed, [](const auto& one) {
          return IdWords(one.id) + " " + Words(registry::Value(one.error));
        }));
  }
  if (changes.finish) {
    words += ", ends the delivery";
  }
  if (changes.outgoing.empty()) {
    return words;
  }
  return words + ", " + ListWords(changes.outgoing, OutgoingWords);
}

std::string OperationWords(const registry::SendToActor& send) {
  return absl::StrCat("Send ", Name(send.registry, send.key), " ",
                      MethodWords(send));
}

std::string OperationWords(const registry::TakeMessages& take) {
  return "Take " +
         ListWords(take.actors,
                   [&](const auto& actor) {
                     return Name(take.registry, actor.key);
                   }) +
         AllowanceWords(take.allowance);
}

std::string OperationWords(const registry::ResolveMessages& resolve) {
  return (resolve.discard      ? "discards "
          : resolve.reschedule ? "reschedules "
                               : "retries ") +
         ListWords(resolve.messages, [&](const auto& place) {
           return absl::StrCat("message ", IdWords(place.id), " of ",
                               Name(resolve.registry, place.key));
         });
}

std::string OperationWords(const registry::ImportMessages& all) {
  return absl::StrCat(
      "imports messages from position ", all.first, ": ",
      ListWords(all.messages, [&](const registry::ImportedMessage& one) {
        return absl::StrCat(Name(all.registry, one.key), " ",
                            Escaped(one.method), "(",
                            Words(registry::Value(one.request)), ")");
      }));
}

}  // namespace raregistry::tools
