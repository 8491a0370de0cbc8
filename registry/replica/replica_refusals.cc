// Which clients and nodes are refused, and how they are told.
#include <utility>

#include "registry/replica/replica_connections.h"

namespace raregistry::registry {

// A refused client reads the limit in the hello, and hangs up.
bool ReplicaConnections::AdmitClient(ConnectionId id, Connection* connection,
                                     const raft::Hello& hello) {
  if (options_->clients_max == 0 || clients_ < options_->clients_max ||
      hello.role == raft::ClientRole::kOperator) {
    ++clients_;
    return true;
  }
  ++counters_.clients_refused;
  if (hello.role == raft::ClientRole::kUnstated) {
    Drop(id);
  } else {
    connection->refused = true;  // until the deadline of its hello
    QueueHello(id, connection, {}, {}, hello.asks_for_leader);
  }
  return false;
}

// Members and clients have ports of their own, which are easily mixed up. A
// client hears it, and hangs up.
void ReplicaConnections::RefuseAtDoor(ConnectionId id, Connection* connection,
                                      const raft::Hello& hello,
                                      raft::FrameError error) {
  if (!std::exchange(wrong_port_[hello.node.slot], true)) {
    refused_.push_back(
        {.node = hello.node, .address = hello.address, .wrong_port = true});
  }
  if (connection->kind != Kind::kAcceptedPeer) return Refuse(id, error);
  CountInvalidFrame(error);
  connection->refused = true;  // until the deadline of its hello
  QueueHello(id, connection);
}

// What an operator should hear of a node that is not the one that was meant.
void ReplicaConnections::Misdirected(const Connection& connection,
                                     const raft::Hello& hello,
                                     raft::FrameError error) {
  const raft::NodeId node = hello.node;
  if (error == raft::FrameError::kCluster && !other_token_[node.slot]) {
    other_token_[node.slot] = true;
    refused_.push_back({.node = node,
                        .address = connection.kind == Kind::kDialled
                                       ? connection.peer->address
                                       : hello.address,
                        .other_token = true});
  }
  // n3 lost its disk, and came back as n3.2; n1, blank, knows it as n3.
  const bool successor = error == raft::FrameError::kWrongNode &&
                         connection.kind == Kind::kDialled &&
                         node.slot == connection.peer->node.slot;
  if (successor && hello.introduction.refusal != raft::Refusal::kNone) {
    founding_->Refused(node, hello.introduction.refusal,
                       hello.introduction.cluster);
  } else if (successor) {
    founding_->HearStanding();
  }
}

raft::Refusal ReplicaConnections::Judge(const raft::Hello& hello) {
  const Peer* peer = FindPeer(hello.node);
  if (peer != nullptr && hello.boot != 0 && peer->refused_boot == hello.boot) {
    return raft::Refusal::kRunsTwice;
  }
  if (hello.introduction.refusal == raft::Refusal::kRunsTwice) {
    replica_->Leave(
        options_->data_dir +
        " is a copy of the data directory of a node that is still running at "
        "its own address, so this node stops. To add this machine, give it its "
        "own node number and data directory");
    return raft::Refusal::kRunsTwice;
  }
  // Its own word: it knows this node for another one.
  if (hello.introduction.refusal != raft::Refusal::kNone) {
    founding_->Refused(hello.node, hello.introduction.refusal,
                       hello.introduction.cluster);
    return hello.introduction.refusal;
  }
  if (hello.versions.understands < replica_->version()) {
    return raft::Refusal::kTooOld;
  }
  if (IsAssignedToOtherDisk(hello)) return raft::Refusal::kOtherDisk;
  return founding_->Judge(hello.node, hello.introduction, replica_->members());
}

// The refused node hears why: in the hello that answers its own, or in a second
// one, if this node dialled. It hangs up then. Release 1.0 would not
// understand, and take that for a welcome.
void ReplicaConnections::RefusePeer(ConnectionId id, Connection* connection,
                                    const raft::Hello& hello,
                                    raft::Refusal refusal) {
  if (hello.introduction.refusal != raft::Refusal::kNone) {
    return Refuse(id, raft::FrameError::kStranger);
  }
  // It is this node that is in the wrong place, and the other one says why.
  const bool outside = refusal != raft::Refusal::kRunsTwice &&
                       founding_->introduction().stage == raft::Stage::kFounder;
  if (outside) {
    founding_->HearStanding();
    return Refuse(id, raft::FrameError::kStranger);
  }
  // A hello may be older than what its node has done since:
  //   n5, blank, greets n2; that is late; n5 catches up, and becomes a voter
  // The node greets again before it is said to have lost its disk.
  if (refusal == raft::Refusal::kOtherDisk &&
      hello.introduction.stage == raft::Stage::kJoiner &&
      std::exchange(doubted_[hello.node.slot], hello.boot) != hello.boot) {
    return Refuse(id, raft::FrameError::kStranger);
  }
  if (std::exchange(refused_why_[hello.node.slot], refusal) != refusal) {
    refused_.push_back({hello.node, hello.address, refusal});
  }
  if (hello.introduction.stage == raft::Stage::kOldRelease) {
    return Refuse(id, raft::FrameError::kStranger);
  }
  CountInvalidFrame(raft::FrameError::kStranger);
  connection->refused = true;  // until the deadline of its hello
  QueueHello(id, connection, refusal);
}

// The node that dialled has heard who this one is, and says why it hangs up.
void ReplicaConnections::OnFarewell(ConnectionId id, std::string_view payload) {
  raft::Hello hello;
  if (raft::DecodeHello(payload, &hello) != raft::FrameError::kNone ||
      hello.introduction.refusal == raft::Refusal::kNone ||
      hello.cluster != cluster_ ||
      hello.node != connections_.at(id).peer->node) {
    return Refuse(id, raft::FrameError::kBadHello);
  }
  Judge(hello);
  Refuse(id, raft::FrameError::kStranger);
}

}  // namespace raregistry::registry
