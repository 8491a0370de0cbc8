// HostMeter measures one host for `registryctl top`, and decides when the host
// reports. It has no timer, so it never wakes an idle program: keep-alives and
// the watch of the host list do that often enough.
#ifndef RAREGISTRY_REGISTRY_ACTORS_HOST_METER_H_
#define RAREGISTRY_REGISTRY_ACTORS_HOST_METER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "registry/actors/host_condition.h"
#include "registry/meters/call_meter.h"
#include "registry/meters/call_source.h"
#include "registry/meters/ranking.h"

namespace raregistry::registry {

class HostMeter {
 public:
  using Env = ActorEnvironment;
  static constexpr CallSource kSubscriptions{CallSource::Kind::kSubscriptions};
  static constexpr CallSource kMessages{CallSource::Kind::kMessages};

  struct Call {
    std::string_view key;
    std::string_view method;
    CallSource caller;
  };
  // A node may know nothing about the host after either of these has changed.
  struct Route {
    LinkId link;
    SessionId session;  // of the host's entry
    bool operator==(const Route&) const = default;
  };

  // A call is counted when it ends, because it may arrive several times.
  void NoteRun(const Call& call, raft::Duration took, raft::Duration waited,
               const Env& env, const CallMeter::Result& result = {});
  void NoteMessage(std::string_view key, const ActorMessage& message,
                   const ActorResult& result, const Env& env);
  void NoteRefused(const Call& call, std::string_view cause, const Env& env);

  // Returns an encoded top::HostReport, or an empty string if none is due.
  std::string TakeReport(const std::string& type,
                         const HostCondition& condition, Route route,
                         raft::Time now);

 private:
  void Count(CallSource caller, bool failed);

  std::optional<raft::Time> begun_;
  raft::Time window_start_;
  uint64_t calls_ = 0;  // including the refused ones
  uint64_t refused_ = 0;
  uint64_t failed_ = 0;
  CallSource caller_;  // leads the majority vote of all calls
  uint64_t caller_votes_ = 0;
  uint64_t caller_calls_ = 0;  // since it has taken the lead
  Ranking busy_;               // keys by calls and quick messages
  Ranking slow_;               // keys by the time of their slow calls
  Ranking jobs_;    // keys by the time and the waits of their slow messages
  Ranking causes_;  // of refusals

  // These outlast a window.
  CallMeter failures_;
  raft::Time first_refusal_;  // of the latest series
  raft::Time last_refusal_;
  uint64_t series_ = 0;      // estimates its refused calls
  std::string counted_key_;  // of the last of those
  raft::Time counted_at_;

  // Of the last report.
  Route route_;
  raft::Time sent_;
  raft::Duration interval_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_HOST_METER_H_
