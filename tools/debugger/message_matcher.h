// MessageMatcher matches each message that a member received with the message
// that another member sent. A replay sends every message again, so this needs
// no extra recording.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_MESSAGE_MATCHER_H_
#define RAREGISTRY_TOOLS_DEBUGGER_MESSAGE_MATCHER_H_

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "raft/base/types.h"
#include "registry/node/node_io.h"
#include "tools/debugger/turn.h"
#include "tools/debugger/turn_builder.h"

namespace raregistry::tools {

class MessageMatcher {
 public:
  // Adds a step of the turn at `place`. Each member's steps must be in order,
  // but members may be interleaved in any way.
  void OnStep(const Place& place, raft::Time at, const registry::Event& event,
              const registry::Effects& effects);

  // The member's message counts so far.
  const Counts& counts(raft::NodeId member) { return counts_[member]; }

  // Call this after the last step. Members without a step are omitted.
  std::map<raft::NodeId, Matches> Match() const;

  // Fills in Matches::waited, for the result of Match().
  void AddWaits(std::map<raft::NodeId, Matches>* matches) const;

  // How far each member's clock is ahead of the first member's, estimated from
  // their messages, and the error bound of that estimate.
  struct Clocks {
    std::map<raft::NodeId, raft::Duration> ahead;
    raft::Duration error;
    bool rough = false;  // The error bound does not hold for some member.
  };
  // Members that exchange no messages are omitted, unless `by_heartbeats`
  // allows a rough estimate.
  Clocks Align(bool by_heartbeats = true) const;

  // Successive heartbeats are often identical. If recordings begin at different
  // times, only the clocks tell which of them a member has received. `starts`
  // has the beginning of each recording, by its member's clock.
  using Starts = std::map<raft::NodeId, std::set<raft::Time>>;
  void UseTimes(Clocks clocks, const Starts& starts);

  // For each sender and receiver, the last turn whose message has arrived.
  using LastDeliveries = std::map<std::pair<raft::NodeId, raft::NodeId>, Place>;
  LastDeliveries FindLastDeliveries() const;

 private:
  struct Letter {
    uint64_t digest = 0;
    size_t number = 0;  // among those of its member
    Place place;
    raft::Time at;
    bool append = false;  // of a received message
    // For a received message: when it can have been sent, by the sender's
    // clock.
    raft::Time earliest{INT64_MIN};
    raft::Time latest = raft::Time::Never();
  };
  struct Link {
    std::vector<Letter> sent;
    std::vector<Letter> received;
  };
  // Calls f(const Letter& sent, const Letter& received) for each that arrived.
  template <typename F>
  static void ForEachArrived(const Link& link, F&& f);
  // The shortest time from one member to another by their own clocks.
  std::map<std::pair<raft::NodeId, raft::NodeId>, raft::Duration> Shortest()
      const;
  void AlignByHeartbeats(raft::NodeId from, raft::NodeId to,
                         Clocks* clocks) const;

  // When each member first heard of each round of heartbeats.
  std::map<raft::NodeId,
           std::map<std::pair<raft::Term, raft::Round>, raft::Time>>
      heartbeats_;
  std::map<std::pair<raft::NodeId, raft::NodeId>, Link> links_;  // from, to
  std::map<raft::NodeId, Counts> counts_;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_MESSAGE_MATCHER_H_
