// RivalGate routes the connections of a restored or recovered node to a
// RivalCheck first, and to the replica once the check has found no rival
// cluster. The ports stay open during the switch, so other nodes never take
// this node to be down.
#ifndef RAREGISTRY_NET_SERVER_RIVAL_GATE_H_
#define RAREGISTRY_NET_SERVER_RIVAL_GATE_H_

#include <string_view>
#include <utility>

#include "net/runtime/event_loop.h"
#include "net/server/log.h"
#include "registry/recovery/rival_check.h"

namespace raregistry::net {

class RivalGate : public TurnHandler {
 public:
  // `transport` and `replica` must stay valid while the loop runs.
  RivalGate(registry::RivalCheck::Options options,
            registry::Transport* transport, TurnHandler* replica)
      : check_(std::move(options), transport), replica_(replica) {}

  const registry::RivalCheck& check() const { return check_; }
  // Call this once the check has passed.
  void WarnOfOtherNodes(const Log& log) const {
    for (const registry::MemberStatus& member : check_.replaced()) {
      log.Warn(ToString(member.node), " at ", member.peer_address,
               " is still running the old cluster. Stop that node and delete "
               "its data "
               "directory; until you do, two clients can hold the same name");
    }
    for (const registry::MemberStatus& member : check_.unreachable()) {
      log.Warn(
          ToString(member.node), " at ", member.peer_address,
          " did not respond. If it was restored or recovered too, stop it and "
          "delete its data directory; otherwise it will form a second cluster");
    }
  }

  void OnTime(raft::Time now) override { handler()->OnTime(now); }
  void OnAccepted(registry::ConnectionId connection,
                  registry::Listener listener) override {
    handler()->OnAccepted(connection, listener);
  }
  void OnOpened(registry::ConnectionId connection) override {
    handler()->OnOpened(connection);
  }
  void OnBytes(registry::ConnectionId connection,
               std::string_view bytes) override {
    handler()->OnBytes(connection, bytes);
  }
  void OnClosed(registry::ConnectionId connection) override {
    handler()->OnClosed(connection);
  }
  void OnEnded(registry::ConnectionId connection) override {
    handler()->OnEnded(connection);
  }
  void OnRefused(registry::ConnectionId connection) override {
    handler()->OnRefused(connection);
  }
  void OnTurnEnd() override { handler()->OnTurnEnd(); }
  raft::Time NextDeadline() const override {
    return passed() ? replica_->NextDeadline() : check_.NextDeadline();
  }

 private:
  // The check decides at the end of a turn, so no turn is split.
  bool passed() const {
    return check_.decided() && !check_.rival().has_value();
  }
  TurnHandler* handler() { return passed() ? replica_ : &checking_; }

  registry::RivalCheck check_;
  TurnAdapter<registry::RivalCheck> checking_{&check_};
  TurnHandler* const replica_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_RIVAL_GATE_H_
