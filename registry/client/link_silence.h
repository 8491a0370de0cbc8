// LinkSilence decides when a client gives up a link on which a member owes a
// response. Each step below moves the deadline for one reason, and Client
// applies them in this order.
#ifndef RAREGISTRY_REGISTRY_CLIENT_LINK_SILENCE_H_
#define RAREGISTRY_REGISTRY_CLIENT_LINK_SILENCE_H_

#include <algorithm>
#include <cstdint>

#include "raft/base/types.h"
#include "registry/client/backoff.h"
#include "registry/client/client_options.h"

namespace raregistry::registry {

// For this long, plus a round trip, commands may queue in the network.
inline constexpr raft::Duration kQueueTime = raft::Millis(250);

// On a congested link, TCP pauses for seconds after repeated losses.
inline raft::Duration StallLimit(const ClientOptions& options) {
  return raft::Duration(5 * options.attempt_timeout.value());
}

class LinkSilence {
 public:
  // The member has owed a response since `since`. The timeout doubles with each
  // of the `silences`, the links that were given up since the last response.
  LinkSilence(const ClientOptions& options, raft::Time since, uint32_t silences)
      : since_(since),
        longest_(std::max(options.attempt_timeout, options.deadline)),
        stall_(StallLimit(options)) {
    // A wait beyond the deadline of a call only delays the next attempt:
    //   1. The timeout is 0.8 s, two links were silent, and n5 loses power.
    //   2. Every call waits 3.2 s for n5, and then for dials to dead members.
    const raft::Duration fourfold(4 * options.attempt_timeout.value());
    const Backoff timeout{options.attempt_timeout,
                          std::min(fourfold, longest_)};
    deadline_ = since + timeout.Doubled(silences);
  }

  // Round trips this long come from queues, whose length varies widely.
  void AllowRoundTrip(raft::Duration estimate) {
    if (estimate < raft::Duration(2 * kQueueTime.value())) return;
    Postpone(since_ + std::min(raft::Duration(4 * estimate.value()), longest_));
  }

  // No byte arrives during an upload. The leader check still finds the
  // successor of a frozen leader.
  void AllowUpload(raft::Duration upload, raft::Duration lease) {
    upload = std::min(upload, raft::Duration(lease.value() / 3));
    longest_ = std::max(longest_, upload);
    Postpone(since_ + upload);
  }

  // All connections of the program share a congested path.
  void AllowCongestion(raft::Time until) {
    Postpone(std::min(until, deadline_ + stall_));
  }

  // On a detour, a message between members can be lost while later messages
  // arrive. Its request would otherwise occupy the window forever.
  void LimitDetour(raft::Time first_due) { Advance(first_due + longest_); }

  // If no other member responds either, other programs may be filling the path,
  // and a new connection would need several slow round trips. So keep-alives
  // get their whole interval.
  void AllowAllSilent() { Postpone(deadline_ + stall_); }

  // A dead link must not cost the session. Only keep-alives are this urgent,
  // because they wait for no disk. A command may take longer than a third of a
  // short lease, and another member would not finish it sooner.
  void LimitForKeepAlive(raft::Time due) { Advance(due); }

  raft::Time deadline() const { return deadline_; }

 private:
  void Postpone(raft::Time to) { deadline_ = std::max(deadline_, to); }
  void Advance(raft::Time to) { deadline_ = std::min(deadline_, to); }

  raft::Time since_;
  raft::Duration longest_;  // that one request may take on a healthy path
  raft::Duration stall_;
  raft::Time deadline_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_LINK_SILENCE_H_
