// SubscriptionStreams turns the results of subscriptions into Server-Sent
// Events, for /v1/calls with output=stream. It performs no I/O.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_SUBSCRIPTION_STREAMS_H_
#define RAREGISTRY_REGISTRY_HTTP_API_SUBSCRIPTION_STREAMS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "registry/actors/actors_io.h"
#include "registry/http_api/dispatcher.h"

namespace raregistry::registry {

// One result, encoded once for all of its streams.
struct SubscriptionEvent {
  explicit SubscriptionEvent(const SubscriptionChanged& changed);

  bool last = false;
  std::string bytes;
  HttpResponse refusal;  // if `last`: the response before the stream has begun
};

// All methods ignore a request that is finished. The effects are SendResponse,
// BeginStream, SendStreamPart and EndStream.
class SubscriptionStreams {
 public:
  using Event = std::shared_ptr<const SubscriptionEvent>;

  void Add(HttpRequestId id) { streams_[id]; }
  bool contains(HttpRequestId id) const { return streams_.contains(id); }
  void OnEvent(HttpRequestId id, Event event, raft::Time now);
  // A slow reader gets only the latest event when it has caught up.
  void SetPaused(HttpRequestId id, bool paused, raft::Time now);
  void Remove(HttpRequestId id);
  void OnTime(raft::Time now);
  raft::Time NextDeadline() const {
    return checks_.empty() ? raft::Time::Never() : checks_.begin()->first;
  }
  std::vector<DispatcherEffect> TakeEffects() {
    return std::exchange(effects_, {});
  }

 private:
  struct Stream {
    bool begun = false;
    bool paused = false;
    Event unsent;
    raft::Time last_sent;
    raft::Time check = raft::Time::Never();  // its entry in checks_
  };

  void CheckAt(HttpRequestId id, Stream* stream, raft::Time time);

  std::map<HttpRequestId, Stream> streams_;
  std::set<std::pair<raft::Time, HttpRequestId>> checks_;
  std::vector<DispatcherEffect> effects_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_SUBSCRIPTION_STREAMS_H_
