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
  // Limits the bytes of further commands. Any room admits one command. On a
  // slow link, commands thus wait here, where clients take turns and a retry
  // replaces its original, rather than in the Raft log.
  void SetLinkRoom(uint64_t bytes) { link_room_ = bytes; }
  bool WaitsForLinks() const { return link_room_ == 0 && commands_.ready(); }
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
  bool HasCommandFor(const Node& node) const;
  void UseLinkRoom(const ClientReceived& received);

  FairQueue<ClientReceived> commands_;
  // An operator needs these most when nothing commits.
  FairQueue<ClientReceived> others_;
  bool command_next_ = false;
  uint64_t queued_ = 0;  // requests, ever
  uint64_t refused_ = 0;
  uint64_t link_room_ = UINT64_MAX;  // set again right after a checkpoint
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_INTAKE_H_
