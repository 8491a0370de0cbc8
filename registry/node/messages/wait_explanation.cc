#include "registry/node/messages/wait_explanation.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"

namespace raregistry::registry {
namespace {

using Verdict = Allowances::Verdict;

std::string WholeSeconds(raft::Duration time) {
  return absl::StrCat((time.value() + 999'999) / 1'000'000, " s");
}

class WaitExplanation {
 public:
  WaitExplanation(const LeaderView& view, const Allowances& allowances,
                  const std::string& type, const std::vector<SessionId>& asking)
      : view_(view),
        allowances_(allowances),
        type_(type),
        asking_(asking),
        id_(view.state.TypeOf(type)) {}

  std::string Run() const {
    if (!view_.state.messages().Has(id_)) return "";
    for (size_t line = 0; line < MessageStore::kTaken; ++line) {
      std::string why = OfLine(static_cast<MessageStore::Line>(line));
      if (!why.empty()) return why;
    }
    return OldestDelivery(kShortCrashWait);
  }

 private:
  const MessageStore::Waiting* FirstIn(MessageStore::Line line) const {
    const auto& actors = view_.state.messages().ActorsIn(id_, line);
    return actors.empty() ? nullptr : &actors.begin()->second;
  }

  std::string HostName(SessionId session) const {
    const ReadReply page = view_.state.Read(Sessions{session - 1, 1});
    const bool has_address = !page.sessions.empty() &&
                             page.sessions[0].session == session &&
                             !page.sessions[0].host.empty();
    return absl::StrCat("the host with session ", session.value(),
                        has_address ? " at " + page.sessions[0].host : "");
  }

  std::string OfLine(MessageStore::Line line) const {
    const MessageStore::Waiting* actor = FirstIn(line);
    if (actor == nullptr || !actor->first->IsDue(view_.cluster_now)) return "";
    const raft::Duration waited =
        view_.cluster_now -
        std::max(actor->first->waits_since(), actor->first->served);
    if (waited < kPatience) return "";
    if (asking_.empty()) {
      const std::string oldest = OldestDelivery(raft::Duration(0));
      return oldest.empty() ? "no host asks for messages"
                            : "no host has room for more, and " + oldest;
    }
    const bool is_last = line == Allowances::LineOfLastRuns(view_.state);
    std::string why;
    for (const SessionId host : asking_) {
      const Verdict verdict = allowances_.Judge(view_, type_, host);
      if (!is_last &&
          Admits(verdict.allowance, MessageStore::CrashesIn(line))) {
        return OfHolder(*actor->key, waited);
      }
      if (why.empty()) why = Of(verdict, host);
    }
    return why.empty() ? "a message that has repeatedly lost its host needs a "
                         "host for itself, and such runs take turns"
                       : why;
  }

  std::string OfHolder(const std::string& key, raft::Duration waited) const {
    const Record* const holder = view_.state.HolderOf(id_, key);
    if (holder == nullptr) {
      return "the hosts are working through a backlog of " +
             WholeSeconds(waited);
    }
    const SessionId session = holder->pid().session;
    if (!view_.state.MayReplace(*holder)) {
      return absl::StrCat("session ", session.value(), " holds the name ", key,
                          ", and is draining or is not a host of this type");
    }
    const Allowances::Host* host = allowances_.Find(type_, session);
    const std::string why = absl::StrCat(
        HostName(session), " holds the actor ", key,
        ", and has not taken its messages for ", WholeSeconds(waited));
    if ((host != nullptr && host->hands_over()) || waited >= kOldHostPatience) {
      return why;  // NOLINT(performance-no-automatic-move)
    }
    return absl::StrCat(why, "; another host takes over in ",
                        WholeSeconds(kOldHostPatience - waited.value()));
  }

  std::string Of(const Verdict& verdict, SessionId host) const {
    const std::string limit =
        ", for at most another " + WholeSeconds(verdict.lasts);
    switch (verdict.cause) {
      case Verdict::Cause::kNone:
        return "";
      case Verdict::Cause::kNewLeader:
        return "several hosts have been silent since the election, and may "
               "have crashed; their leases must expire first";
      case Verdict::Cause::kVoterMissing:
        return "a host has crashed and a voter is missing, so hosts that "
               "embed a node avoid messages that could crash them" +
               limit;
      case Verdict::Cause::kOneHost:
        return absl::StrCat(
            "two hosts have crashed, so only ",
            verdict.host == SessionId() ? "one host" : HostName(verdict.host),
            " takes messages, and last runs wait", limit);
      case Verdict::Cause::kLastRun:
        return HostName(host) +
               " is reserved for the last run of a message that has "
               "repeatedly lost its host" +
               limit;
    }
    return "";
  }

  std::string OldestDelivery(raft::Duration at_least) const {
    const MessageStore::Waiting* actor = FirstIn(MessageStore::kTaken);
    if (actor == nullptr) return "";
    const raft::Duration age = view_.cluster_now - actor->first->waits_since();
    if (age < at_least) return "";
    return absl::StrCat(HostName(actor->first->taker),
                        " has not finished a message of the actor ",
                        *actor->key, " that was due ", WholeSeconds(age),
                        " ago");
  }

  const LeaderView& view_;
  const Allowances& allowances_;
  const std::string& type_;
  const std::vector<SessionId>& asking_;
  const Revision id_;
};

}  // namespace

std::string ExplainWait(const LeaderView& view, const Allowances& allowances,
                        const std::string& type,
                        const std::vector<SessionId>& asking) {
  return WaitExplanation(view, allowances, type, asking).Run();
}

}  // namespace raregistry::registry
