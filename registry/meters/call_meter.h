// CallMeter finds the targets whose calls keep failing, in a caller or a host.
// It is empty until a call fails, and its memory is bounded.
#ifndef RAREGISTRY_REGISTRY_METERS_CALL_METER_H_
#define RAREGISTRY_REGISTRY_METERS_CALL_METER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/types.h"
#include "registry/protocol/error.h"

namespace raregistry::top {
class FailingCalls;
}  // namespace raregistry::top

namespace raregistry::registry {

class CallMeter {
 public:
  // Calls to actors are judged by method, and calls to servers by key.
  struct Target {
    std::string_view registry;
    std::string_view key;
    std::string_view method = {};  // empty for a server
    // Of an actor's host. Its calls are judged too, because one bad host of
    // many fails few of a method's calls.
    std::string_view address = {};
  };
  struct Result {
    Error error = Error::kOk;
    std::string_view text = {};
    // The error may be the application's way to say no, such as an exception.
    // It takes more of these to count as trouble.
    bool of_application = false;
  };

  bool Needs(Error error) const {
    return error != Error::kOk || !streaks_.empty() || !of_hosts_.empty();
  }
  void Note(const Target& target, const Result& result, raft::Time now) {
    if (Needs(result.error)) Count(target, result, now);
  }

  // Whether AddTo would find a target.
  bool IsFailing(raft::Time now) const {
    return now < failing_until_ && HasFailingStreak(now);
  }
  // Appends the targets whose calls keep failing.
  void AddTo(raft::Time now, std::vector<top::FailingCalls>* out) const;
  // Keeps the `count` targets with the most failures per second.
  static void KeepWorst(size_t count, std::vector<top::FailingCalls>* targets);

 private:
  struct Counts {
    int64_t calls = 0;
    int64_t failed = 0;
    int64_t weight = 0;  // of the failures
  };
  struct Cause {
    Error error = Error::kOk;
    std::string text;
    int64_t count = 0;
  };
  // Lasts from a failure until a good window, in which few calls have failed.
  // After a bad window it takes two, because trouble may come in bursts.
  struct Streak {
    raft::Time begun;
    raft::Time last_failure;
    raft::Time window_begun;
    Counts window = {};
    Counts past = {};  // the earlier windows; older ones count less
    raft::Duration past_time = {};
    bool follows_bad = false;  // the previous window
    bool lasts = false;
    std::string key = {};  // of the last failure
    std::string method = {};
    std::vector<Cause> causes = {};

    bool HasGoodWindow(raft::Time now) const;
    bool IsOver(raft::Time now) const;
    bool IsFailing(raft::Time now) const;
    void EndWindow(raft::Time now);
    void AddCause(const Result& result);
    bool KeepsFailing() const;
    top::FailingCalls Encode(raft::Time now) const;
  };
  // By method, key or address. The empty name stands for all that found no
  // room.
  using Streaks = std::map<std::string, Streak, std::less<>>;
  using Table = std::map<std::string, Streaks, std::less<>>;  // by registry

  void Count(const Target& target, const Result& result, raft::Time now);
  void CountIn(Table* table, std::string_view name, const Target& target,
               const Result& result, raft::Time now);
  // Returns null if there is no streak, and none may or can begin.
  static Streak* Find(Table* table, std::string_view registry_name,
                      std::string_view name, bool may_begin, raft::Time now);
  void Sweep(raft::Time now);
  bool HasFailingStreak(raft::Time now) const;

  Table streaks_;
  Table of_hosts_;
  raft::Time sweep_at_;
  raft::Time failing_until_;  // at the latest
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_CALL_METER_H_
