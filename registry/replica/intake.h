// Intake holds the commands and status requests for which the node has no room
// yet, in its turn, in its Raft log or on the links to its followers.
// Keep-alives and reads pass it by, because their arrival costs little.
#ifndef RAREGISTRY_REGISTRY_REPLICA_INTAKE_H_
#define RAREGISTRY_REGISTRY_REPLICA_INTAKE_H_

#include <cstddef>
#include <cstdint>
#include <optional>

#include "registry/node/node.h"
#include "registry/scheduling/fair_queue.h"

namespace raregistry::registry {

// The bytes of further commands that the links to the followers can take. Any
// room admits one command.
struct LinkRoom {
  uint64_t any = UINT64_MAX;
  uint64_t large = UINT64_MAX;  // A large command needs both.
};

class Intake {
 public:
  enum class Verdict : uint8_t { kPass, kQueued, kRefused };

  Verdict Offer(const ClientReceived& received, const Node& node);
  // Returns the next request that the node takes in this turn.
  std::optional<ClientReceived> Take(const Node& node);
  // Whether the node would take a request in a new turn.
  bool IsReady(const Node& node) const {
    return others_.ready() || HasCommandFor(node);
  }
  // On a slow link, commands wait here, where clients take turns and a retry
  // replaces its original, rather than in the Raft log.
  void SetLinkRoom(LinkRoom room) { link_room_ = room; }
  bool WaitsForLinks() const {
    return (link_room_.any == 0 || link_room_.large == 0) && commands_.ready();
  }
  // A short command can have a long response, so the commands of a client with
  // many unread responses wait.
  void OnOutput(const OutputFull& output);
  // The client had no response, so it cannot rely on these requests.
  void Drop(ConnectionId connection);

  size_t size() const { return commands_.size() + others_.size(); }
  uint64_t bytes() const { return commands_.bytes() + others_.bytes(); }
  void AddCounters(StatusReply* status) const;

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(commands_, others_, command_next_, queued_, refused_);
  }

 private:
  std::optional<ConnectionId> NextCommand(const Node& node) const;
  bool HasRoomFor(size_t command_bytes, const Node& node) const;
  bool HasCommandFor(const Node& node) const;
  void UseLinkRoom(const ClientReceived& received);

  FairQueue<ClientReceived> commands_;
  // An operator needs these most when nothing commits.
  FairQueue<ClientReceived> others_;
  bool command_next_ = false;
  uint64_t queued_ = 0;  // requests, ever
  uint64_t refused_ = 0;
  LinkRoom link_room_;  // set again right after a checkpoint
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_INTAKE_H_
