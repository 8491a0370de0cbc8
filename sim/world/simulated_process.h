// SimulatedProcess runs a link (ClientLink or ProgramLink) as a process. It
// owns the lives, the turns and the unread input, and its owner supplies the
// work:
//
//   if (!self_.TakesTurn(event)) return;
//   self_.BeginTurn();
//   ...  // calls through self_->
//   self_.EndTurn();
#ifndef RAREGISTRY_SIM_WORLD_SIMULATED_PROCESS_H_
#define RAREGISTRY_SIM_WORLD_SIMULATED_PROCESS_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "sim/world/sim_network.h"
#include "sim/world/turns.h"

namespace raregistry::sim {

// A clock with a random offset, and a rate within the declared error.
inline NodeClock DrawProcessClock(uint64_t seed, Process process) {
  Draws draws(seed, Stream::kClock, process);
  const int64_t offset_us = draws.Between(0, 1'000'000'000);
  return {Instant(), offset_us,
          draws.Between(-kClockRateMaxPpm, kClockRateMaxPpm)};
}

template <typename Link>
class SimulatedProcess {
 public:
  // The scheduler and the network outlive the process.
  SimulatedProcess(uint64_t seed, Process id, Scheduler* scheduler,
                   SimNetwork* network,
                   const NodeClock& clock = NodeClock(Instant(), 0, 0))
      : id_(id),
        scheduler_(scheduler),
        network_(network),
        turns_(seed, id, scheduler, clock) {}

  bool up() const { return link_ != nullptr; }
  uint64_t life() const { return life_; }  // the number of boots so far
  Link* link() const { return link_.get(); }
  Link* operator->() const { return link_.get(); }
  Turns& turns() { return turns_; }
  const Turns& turns() const { return turns_; }
  raft::Time now() const { return turns_.Read(); }  // by its own clock
  void Wake() { turns_.Request(); }

  // Begins a life. The arguments go to the link's constructor.
  template <typename Options, typename... More>
  void Begin(const Options& options, More&&... more) {
    Boot();
    Connect(options, std::forward<More>(more)...);
  }
  // These are the two halves of Begin. A life can have several links in turn.
  void Boot() {
    ++life_;
    turns_.NewLife();
    network_->StartProcess(id_);
  }
  template <typename Options, typename... More>
  void Connect(const Options& options, More&&... more) {
    if (witness() != nullptr) witness()->OnDisconnect(id_);
    link_ = std::make_unique<Link>(options, network_->transport(id_), now(),
                                   std::forward<More>(more)...);
    if (witness() != nullptr) {
      witness()->OnConnect(id_, now(), options, link_.get());
    }
  }
  void Disconnect() {
    if (witness() != nullptr) witness()->OnDisconnect(id_);
    link_.reset();
  }

  void OnNetworkInput(NetworkInput input) {
    if (!up()) return;
    inbox_.push_back(std::move(input));
    Wake();
  }
  // Takes a kTurn or kWake event, and returns whether a turn must run now.
  bool TakesTurn(const SimEvent& event) {
    return turns_.OnEvent(event) && up();
  }
  void BeginTurn() {
    link_->OnTime(now());
    ReadInput();
  }
  void ReadInput() {
    for (const NetworkInput& input : std::exchange(inbox_, {})) {
      Dispatch(input, link_.get());
    }
  }
  // `next` is when the owner needs its next turn.
  void EndTurn(raft::Time next = raft::Time::Never()) {
    link_->OnTurnEnd();
    Sleep(next);
  }
  void Sleep(raft::Time next = raft::Time::Never()) {
    turns_.SetDeadline(std::min(next, link_->NextDeadline()));
  }

  void Pause(int64_t length_us) {
    if (!up()) return;
    turns_.Pause(scheduler_->now() + length_us);
    if (witness() != nullptr) witness()->OnPause(turns_.paused_until());
  }
  // `power` says that the machine dies too. Otherwise, connections with unread
  // input are reset, as on Linux. Returns whether there was such a connection.
  bool Die(bool power) {
    bool reset = false;
    for (const NetworkInput& input : inbox_) {
      if (!power && input.kind == NetworkInput::Kind::kBytes) {
        network_->transport(id_)->Close(input.connection);
        reset = true;
      }
    }
    power ? network_->PowerOff(id_) : network_->KillProcess(id_);
    Disconnect();
    inbox_.clear();
    turns_.Die();
    return reset;
  }
  // Schedules a kRestart event. It is void if another life begins first.
  void RestartAfter(int64_t us) {
    scheduler_->After(us, {SimEvent::Kind::kRestart, id_, life_});
  }
  bool MustRestart(const SimEvent& event) const {
    return !up() && event.arg == life_;
  }

 private:
  ProcessWitness* witness() const { return network_->witness(); }

  const Process id_;
  Scheduler* const scheduler_;
  SimNetwork* const network_;
  Turns turns_;
  uint64_t life_ = 0;
  std::unique_ptr<Link> link_;  // null while the process is down
  std::vector<NetworkInput> inbox_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORLD_SIMULATED_PROCESS_H_
