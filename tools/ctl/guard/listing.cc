#include "tools/ctl/guard/listing.h"

#include <utility>

namespace raregistry::tools::registryctl {

Listing::Step Listing::OnCheck(const std::string& failure) {
  failure_ = failure;
  failures_ = failure.empty() ? 0 : failures_ + 1;
  if (failures_ == 0 && state_ == State::kReleased) {
    state_ = State::kRegistering;
    return {Action::kRegister};
  }
  if (failures_ < failures_max_ || ended() || state_ == State::kLookingUp) {
    return {};
  }
  if (state_ == State::kRegistered) {
    state_ = State::kLookingUp;
    return {Action::kLookUp};
  }
  const bool withdraws =
      std::exchange(state_, State::kReleased) == State::kRegistering;
  return {withdraws ? Action::kRelease : Action::kNone,
          std::exchange(explained_, true)
              ? ""
              : "is not registered yet, because " + Failures()};
}

Listing::Step Listing::OnRegistered() {
  if (state_ != State::kRegistering) {
    return {};
  }
  state_ = State::kRegistered;
  refused_ = false;
  return {.news = "is registered, because its check has passed"};
}

Listing::Step Listing::OnRefused(const std::string& why) {
  if (state_ != State::kRegistering) {
    return {};
  }
  state_ = State::kReleased;
  return {.news = std::exchange(refused_, true)
                      ? ""
                      : "could not be registered: " + why + "; retrying"};
}

Listing::Step Listing::OnLookedUp(bool removed) {
  if (state_ != State::kLookingUp) {
    return {};
  }
  if (removed) {
    return End();
  }
  if (failures_ < failures_max_) {
    state_ = State::kRegistered;
    return {};
  }
  state_ = State::kReleased;
  explained_ = true;
  return {Action::kRelease, "is released, because " + Failures()};
}

Listing::Step Listing::End() {
  const State before = std::exchange(state_, State::kEnded);
  return {before == State::kReleased || before == State::kEnded
              ? Action::kNone
              : Action::kRelease};
}

std::string Listing::Failures() const {
  const std::string times =
      failures_ == 1 ? "" : " " + std::to_string(failures_) + " times in a row";
  return "its check has failed" + times + ": " + failure_;
}

}  // namespace raregistry::tools::registryctl
