#include "tools/ctl/guard/instance_name.h"

#include <signal.h>

#include <algorithm>
#include <string>
#include <variant>

#include "registry/text/plain_detail.h"
#include "tools/common/ctl_basics.h"
#include "tools/ctl/guard/guard_report.h"

namespace raregistry::tools::registryctl {
namespace {

// The guard numbers its own requests from 1.
constexpr registry::QuestionId kHoldersQuestion{uint64_t{1} << 40};
constexpr registry::QuestionId kReleaseQuestion{uint64_t{2} << 40};
constexpr registry::QuestionId kWaitQuestion{uint64_t{3} << 40};
constexpr raft::Duration kReportWaitAfter = raft::Millis(2'000);
constexpr raft::Duration kCheckerSlack = raft::Millis(2'000);

bool IsToldToDrain() {
  sigset_t pending;
  return sigpending(&pending) == 0 && sigismember(&pending, DrainSignal()) == 1;
}

}  // namespace

InstanceName::InstanceName(const GuardedCommand& command,
                           registry::HoldName hold, registry::SessionId session,
                           net::EventLoop* loop, registry::ProgramLink* link,
                           Checker* checker, int news)
    : command_(command),
      hold_(std::move(hold)),
      loop_(loop),
      link_(link),
      checker_(checker),
      news_(news),
      listing_(command.check.has_value() ? command.check->failures_max : 1,
               /*registered=*/checker == nullptr),
      session_(session) {
  hold_.deadline = raft::Time::Never();
  hold_.waits = hold_.kind == registry::RegistryKind::kUnique;
}

void InstanceName::Tend(bool stops) {
  if ((stops || IsToldToDrain()) && !std::exchange(draining_, true)) {
    Perform(listing_.End());
    // A read of the key waits for the release.
    Ask(kReleaseQuestion, registry::Count{hold_.registry, hold_.key});
  }
  if (net::Now() >= report_wait_at_) {
    report_wait_at_ = raft::Time::Never();
    Ask(kWaitQuestion, registry::Lookup{hold_.registry, hold_.key});
  }
  if (checker_ == nullptr || !checker_->ok()) {
    return;
  }
  while (const std::optional<std::string> failure = checker_->Next()) {
    Perform(listing_.OnCheck(*failure));
    checked_at_ = net::Now();
  }
  const ReadinessCheck& check = *command_.check;
  if (net::Now() >
      checked_at_ + check.interval + check.timeout + kCheckerSlack) {
    Perform(listing_.OnCheck("its helper process does not respond"));
    checked_at_ = net::Now();
  }
  unchecked_ = !checker_->ok() && !listing_.ended();
  if (listing_.ended()) {
    checker_->Close();
  }
}

bool InstanceName::OnEffect(const registry::ProgramEffect& effect) {
  if (const auto* held = std::get_if<registry::NameHeld>(&effect)) {
    if (held->held == hold_.held && !listing_.ended()) {
      session_ = held->session;
      report_wait_at_ = raft::Time::Never();
      Perform(listing_.OnRegistered());
    }
  } else if (const auto* lost = std::get_if<registry::NameLost>(&effect)) {
    report_wait_at_ = raft::Time::Never();
    if (lost->was_held) {
      Perform(listing_.End());
      return false;
    }
    const std::string detail = registry::PlainDetail(lost->error, lost->detail);
    Perform(listing_.OnRefused(std::string(ToString(lost->error)) +
                               (detail.empty() ? "" : ": " + Shown(detail))));
    return true;
  } else if (const auto* done =
                 std::get_if<registry::RequestCompleted>(&effect)) {
    if (done->question == kReleaseQuestion) {
      Tell(news_, GuardReport::Kind::kDrained, 0);
    } else if (done->question == kHoldersQuestion) {
      OnHolders(done->result);
    } else if (done->question == kWaitQuestion && !registered() &&
               !listing_.ended()) {
      Perform({.news = "is not registered yet, because " +
                       WhyWaiting(done->result)});
    }
    return done->question >= kHoldersQuestion;
  }
  return false;
}

void InstanceName::Perform(const Listing::Step& step) {
  if (!step.news.empty()) {
    Tell(news_, GuardReport::Kind::kSays, 0,
         Shown(command_.key) + " " + step.news);
  }
  if (step.action == Listing::Action::kRegister) {
    ++hold_.held;
    report_wait_at_ = net::Now() + kReportWaitAfter;
    loop_->Post([this, hold = hold_] { link_->Do(hold); });
  } else if (step.action == Listing::Action::kLookUp) {
    asked_in_ = session_;
    Ask(kHoldersQuestion, registry::Lookup{hold_.registry, hold_.key});
  } else if (step.action == Listing::Action::kRelease) {
    session_ = registry::SessionId();
    report_wait_at_ = raft::Time::Never();
    loop_->Post(
        [this, held = hold_.held] { link_->Do(registry::ReleaseName{held}); });
  }
}

void InstanceName::Ask(registry::QuestionId question,
                       registry::ReadOperation read) {
  const registry::AskAboutName ask{.question = question,
                                   .registry = hold_.registry,
                                   .kind = hold_.kind,
                                   .key = hold_.key,
                                   .body = std::move(read),
                                   .deadline = net::Now() + kDrainWait,
                                   .all_holders = question == kHoldersQuestion};
  loop_->Post([this, ask] { link_->Do(ask); });
}

std::string InstanceName::WhyWaiting(const registry::CallResult& result) const {
  const auto* reply = std::get_if<registry::ReadReply>(&result);
  if (reply != nullptr && hold_.waits && !reply->registrations.empty()) {
    const registry::Pid holder = reply->registrations.front().pid;
    return "it is held by " +
           ShownHolder(holder, IdentityOf(reply->identities, holder.session));
  }
  const std::string trouble = registry::PlainDetail(
      registry::Error::kOk, link_->program().client().trouble());
  return "the cluster is not responding" +
         (trouble.empty() ? "" : "; " + trouble);
}

// The name is also missing after its session has expired, until the client has
// registered it in a new session.
void InstanceName::OnHolders(const registry::CallResult& result) {
  const registry::Client& client = link_->program().client();
  const auto* reply = std::get_if<registry::ReadReply>(&result);
  const auto is_own = [this](const registry::Registration& holder) {
    return holder.pid.session == asked_in_;
  };
  const bool removed = !listing_.ended() && reply != nullptr &&
                       (reply->error == registry::Error::kOk ||
                        reply->error == registry::Error::kNotFound) &&
                       client.session() == asked_in_ &&
                       net::Now() < client.session_valid_until() &&
                       std::ranges::none_of(reply->registrations, is_own);
  removed_ |= removed;
  Perform(listing_.OnLookedUp(removed));
}

}  // namespace raregistry::tools::registryctl
