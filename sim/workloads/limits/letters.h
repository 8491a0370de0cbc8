// Letters decides which messages the workload `letters` sends, and checks their
// effects. A letter's request is its number, padded to its size. The state of
// an actor lists the letters that it has received, such as "3,8,".
//   letter_is_whole  a letter reaches its recipient with all of its bytes
//   never_early      it does not run days before its time
//   effect_once      it takes effect once, and not after a confirmed cancel
//   never_lost       an acknowledged letter, and each letter that a committed
//                    handler has sent, takes effect. If it crashes every host,
//                    it is parked instead.
#ifndef RAREGISTRY_SIM_WORKLOADS_LIMITS_LETTERS_H_
#define RAREGISTRY_SIM_WORKLOADS_LIMITS_LETTERS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "registry/actors/actors_io.h"
#include "sim/clients/program_workload.h"

namespace raregistry::sim {

// Each type sends to the other one.
inline constexpr const char* kLetterTypes[] = {"ping", "pong"};
inline constexpr char kLetterMethod[] = "note";
inline constexpr char kCrashMethod[] = "crash";
inline std::string LongestMethod() {
  return std::string(registry::kMethodBytesMax, 'm');
}

class Letters {
 public:
  struct Letter {
    uint64_t number = 0;
    size_t type = 0;  // in kLetterTypes
    std::string key;
    std::string method = kLetterMethod;
    size_t size = 0;
    raft::Duration delay = {};
    bool is_timer = false;
    bool may_send = true;
    registry::ClusterTime drawn_at = {};  // by the slowest node
    // What its handler sends in every execution; absent until the first one.
    std::optional<std::vector<uint64_t>> replies = {};
    bool acknowledged = false;
    bool cancel_sent = false;
    bool cancelled = false;

    std::string request() const;
    bool IsWithinLimits() const;
  };

  explicit Letters(WorkloadHost* host) : host_(host) {}

  // Returns the number of a new letter, which may be beyond a limit.
  uint64_t DrawFirst(Draws* draws);
  Letter& at(uint64_t number) { return letters_.at(number); }

  // Checks a letter that a handler runs, and returns what the handler sends.
  std::vector<registry::OutgoingMessage> OnHandler(
      size_t type, const std::string& key,
      const registry::ActorRequest& request);

  void Rest() { rests_ = true; }  // Handlers send no new letters.
  void OnRecovery();
  // The stored letters, with their messages.
  std::vector<std::pair<uint64_t, registry::ActorMessage>> Stored() const;
  // Requires that only parked letters are stored.
  void CheckEffects() const;
  void Count(Counters* counters) const;

 private:
  uint64_t Draw(size_t type, Draws* draws);
  std::vector<uint64_t> DrawReplies(Letter cause);
  void Fail(const char* checker, uint64_t number,
            const std::string& text) const;

  WorkloadHost* const host_;
  std::vector<Letter> letters_;  // by number
  bool rests_ = false;
  bool has_crash_ = false;
  uint64_t runs_ = 0;
  uint64_t runs_after_a_month_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_LIMITS_LETTERS_H_
