#include "registry/program/server_life.h"

#include <utility>

#include "raft/base/check.h"

namespace raregistry::registry {

void ServerLife::OnHeld(SessionId session, Revision token,
                        raft::Time valid_until) {
  if (session != session_ || (options_.unique && token != token_)) {
    Lose(StopCause::kTakenAway);
  }
  session_ = session;
  token_ = token;
  valid_until_ = valid_until;
}

void ServerLife::OnSession(SessionId session, raft::Time valid_until,
                           raft::Time now) {
  if (session_ == SessionId()) return;
  if (session == session_) {
    valid_until_ = valid_until;
    return;
  }
  Lose(now >= valid_until_ ? StopCause::kLeaseExpired
                           : StopCause::kSessionEnded);
}

void ServerLife::End(StopCause cause) {
  if (cause == StopCause::kTakenAway) Lose(cause);
  if (!end_.has_value()) end_ = cause;
}

void ServerLife::Lose(StopCause cause) {
  session_ = SessionId();
  valid_until_ = raft::Time();
  if (instance_.has_value() && !instance_->lost.has_value()) {
    instance_->lost = cause;
  }
}

std::optional<ServerLife::Action> ServerLife::Next(raft::Time now) {
  if (running_.has_value() || disposed_) return std::nullopt;
  const bool held = session_ != SessionId() && now < valid_until_;
  if (!instance_.has_value()) {
    if (end_.has_value()) return Action::kDispose;
    if (held && (options_.eager || !mailbox_.empty())) return Action::kStart;
    return std::nullopt;
  }
  if (end_.has_value() || instance_->lost.has_value()) return Action::kStop;
  if (!held && options_.eager) {
    instance_->lost = StopCause::kLeaseExpired;
    return Action::kStop;
  }
  if (held && !mailbox_.empty()) return Action::kMessage;
  return std::nullopt;
}

std::optional<ServerLife::Step> ServerLife::Begin(raft::Time now) {
  const std::optional<Action> action = Next(now);
  if (!action.has_value()) return std::nullopt;
  running_ = action;
  running_since_ = now;
  Step step{.action = *action, .token = token_};
  switch (*action) {
    case Action::kStart:
      instance_ = Instance{.token = token_};
      step.replaces = std::exchange(replaces_, false);
      break;
    case Action::kMessage:
      if (auto next = mailbox_.Begin(now, valid_until_)) {
        step.message = *std::move(next);
      }
      break;
    case Action::kStop:
      DescribeStop(now, &step);
      instance_.reset();
      replaces_ = true;
      break;
    case Action::kDispose:
      break;
  }
  runs_job_ = action == Action::kMessage &&
              step.message.deadline == raft::Time::Never();
  return step;
}

// An orderly stop can be late:
//   the server is released while a message runs; the program is cut off; the
//   lease ends; a standby starts; the message returns
void ServerLife::DescribeStop(raft::Time now, Step* step) const {
  const Instance instance = instance_.value_or(Instance());
  step->token = instance.token;
  step->cause = instance.lost.value_or(end_.value_or(StopCause::kReleased));
  step->successor_may_run = instance.lost.has_value() || now >= valid_until_;
}

void ServerLife::Finish() {
  CHECK(running_.has_value());
  if (running_ == Action::kMessage) mailbox_.End();
  if (running_ == Action::kDispose) disposed_ = true;
  running_.reset();
}

std::optional<ServerLife::Running> ServerLife::Inspect(raft::Time now) {
  if (!running_.has_value()) return std::nullopt;
  // The refusals below empty the mailbox, but do not end the hang.
  runs_job_ &= mailbox_.empty() && !end_.has_value();
  const int64_t limit_us = options_.hung_after.value() * (runs_job_ ? 60 : 1);
  if ((now - running_since_).value() < limit_us) return Running{running_since_};
  return Running{
      running_since_, true,
      mailbox_.TakeExpiring(now + kHungServerPoll + kHungServerPoll)};
}

raft::Time ServerLife::NextDeadline() const {
  const bool idle = instance_.has_value() && !running_.has_value();
  return options_.eager && idle ? valid_until_ : raft::Time::Never();
}

}  // namespace raregistry::registry
