// Listing decides when `registryctl run` registers and releases the name of one
// instance of a service, from the results of its check and the order to drain.
// It performs no I/O.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_LISTING_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_LISTING_H_

#include <cstdint>
#include <string>

namespace raregistry::tools::registryctl {

class Listing {
 public:
  enum class Action : uint8_t {
    kNone,
    kRegister,  // answered by OnRegistered or OnRefused
    // Answered by OnLookedUp. An operator's removal is normally noticed with
    // the next keep-alive, but no longer once the name is released.
    kLookUp,
    kRelease,
  };
  struct Step {
    Action action = Action::kNone;
    std::string news = {};  // for the log, after the name; may be empty
  };

  // `registered`: the name was registered before the command started.
  Listing(int64_t failures_max, bool registered)
      : failures_max_(failures_max),
        state_(registered ? State::kRegistered : State::kReleased) {}

  // `failure` is empty if the check has passed.
  Step OnCheck(const std::string& failure);
  Step OnRegistered();
  Step OnRefused(const std::string& why);
  // `removed`: the name is missing, although its lease is valid.
  Step OnLookedUp(bool removed);
  // The name will not be registered again.
  Step End();
  bool ended() const { return state_ == State::kEnded; }

 private:
  enum class State : uint8_t {
    kReleased,
    kRegistering,
    kRegistered,
    kLookingUp,
    kEnded,
  };

  std::string Failures() const;

  const int64_t failures_max_;
  State state_;
  int64_t failures_ = 0;    // in a row
  std::string failure_;     // the last one
  bool explained_ = false;  // why the check keeps the name unregistered
  bool refused_ = false;    // since the last registration
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_LISTING_H_
