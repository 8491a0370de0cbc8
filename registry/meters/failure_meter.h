// FailureMeter finds the requests that keep failing, or that a limit keeps
// refusing. It follows a client only after a failure, and its memory is
// bounded. A node has one for binary requests, and one in its HTTP front end.
#ifndef RAREGISTRY_REGISTRY_METERS_FAILURE_METER_H_
#define RAREGISTRY_REGISTRY_METERS_FAILURE_METER_H_

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/types.h"
#include "raregistry/registry/meters/top.pb.h"
#include "registry/protocol/error.h"

namespace raregistry::registry {

enum class RequestClass : uint8_t {
  kWrite,
  kRead,
  kWait,  // a read that may wait for its registry to appear
  kCall,  // over HTTP; the caller's own meter judges its result
};

using FailureCause = top::FailingRequests::Cause;

// Returns NONE for an ordinary result, such as a lost race or a redirection.
FailureCause CauseOfFailure(Error error, std::string_view detail,
                            RequestClass request);

class FailureMeter {
 public:
  struct Sender {
    std::string name;
    std::string account;
    // Tells the HTTP clients at one address apart: their route and registry.
    std::string scope = {};
    auto operator<=>(const Sender&) const = default;
  };

  // While this is true, OnRequests does nothing.
  bool idle() const { return idle_; }
  // Counts requests, whatever their results.
  void OnRequests(const Sender& sender, uint64_t writes, uint64_t reads);
  // `cause` is not NONE.
  void OnFailure(FailureCause cause, const Sender& sender,
                 Error error = Error::kOk, std::string_view detail = {},
                 uint64_t count = 1);
  // Call this about once a second, or more often.
  void Advance(raft::Time now);
  std::vector<top::FailingRequests> Sustained() const;

 private:
  static constexpr size_t kSecondsKept = 66;

  struct Second {
    uint64_t requests = 0;  // of the streak's sender
    uint64_t failed = 0;

    bool IsBad() const;
  };
  // Failures that follow each other closely.
  struct Streak {
    std::array<Second, 1 + kSecondsKept> seconds;  // the current second first
    uint64_t age = 0;                              // in seconds
    // The winners of two majority votes.
    Error error = Error::kOk;
    std::string detail;
    uint64_t error_votes = 0;
    Sender sender;
    uint64_t sender_votes = 0;
    uint64_t age_of_sender = 0;  // the seconds since another sender's failure

    Second SumOfLast(size_t count) const;
    // With `by_share`, successes can outweigh the failures.
    bool FailsOften(bool by_share) const;
    // The age of the third last failure if all of a slow client's last three
    // attempts have failed, and otherwise 0.
    size_t AgeOfSlowFailures() const;
  };

  // By cause. A limit has one streak for all senders.
  std::array<std::map<Sender, Streak>, top::FailingRequests::Cause_ARRAYSIZE>
      streaks_;
  raft::Time second_begun_;
  bool idle_ = true;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_FAILURE_METER_H_
