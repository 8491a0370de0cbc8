#include "sim/clients/client_faults.h"

#include <algorithm>
#include <string>

#include "raft/base/check.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kMeanFaultGapUs = 1'000'000;
// A distant client needs longer to get some work done between two faults.
constexpr int64_t kRoundTripsPerFault = 30;
// Of 100 faults, so many cut the client off, often for longer than its lease.
constexpr uint64_t kCutsInHundred = 45;
// The `arg` of a kFaultStep event is 0 for the next fault, the other process
// plus 1 for the end of a separation, and from here on the end of a stall.
constexpr uint64_t kFirstStall = uint64_t{1} << 32;

}  // namespace

void ClientFaults::Add(Process process, FaultyClient* client) {
  targets_.push_back({.process = process, .client = client});
}

void ClientFaults::Start() {
  for (const Target& target : targets_) {
    context_->scheduler->After(1, {SimEvent::Kind::kFaultStep, target.process});
  }
}

void ClientFaults::OnEvent(const SimEvent& event) {
  if (event.arg >= kFirstStall) {
    return context_->network->EndStalls(stalls_[event.arg - kFirstStall]);
  }
  if (event.arg != 0) {
    return Join(event.who, static_cast<Process>(event.arg - 1));
  }
  const auto target = std::ranges::find(targets_, event.who, &Target::process);
  CHECK(target != targets_.end());
  if (!rests_) Step(&*target);
}

void ClientFaults::Rest() {
  rests_ = true;
  for (Target& target : targets_) Cut(&target, false);
  while (!apart_.empty()) Join(apart_.begin()->first, apart_.begin()->second);
}

// The step after a cut repairs it and cannot be disabled. The times of all
// steps are the same whichever of them are enabled.
void ClientFaults::Step(Target* target) {
  const Process process = target->process;
  Draws draws(context_->seed, Stream::kFaults, process, ++target->steps);
  const uint64_t what = draws.Below(100);
  const int64_t length_us = draws.Exponential(1'200'000) + 1;
  const int64_t gap_us =
      1 +
      draws.Exponential(kMeanFaultGapUs +
                        kRoundTripsPerFault * context_->distance.round_trip_us);
  if (std::exchange(target->repair_is_next, false)) {
    Cut(target, false);
  } else {
    target->repair_is_next = what < kCutsInHundred;
    if (context_->TakeStep(process, StepKind::kFault, target->steps)) {
      Inject(target, what, length_us, &draws);
    }
  }
  context_->scheduler->After(target->repair_is_next ? length_us : gap_us,
                             {SimEvent::Kind::kFaultStep, process});
}

void ClientFaults::Inject(Target* target, uint64_t what, int64_t length_us,
                          Draws* draws) {
  const Process process = target->process;
  const std::string length = " for " + std::to_string(length_us) + " us";
  if (what < kCutsInHundred) {
    ++counts_.cut_off;
    context_->Narrate(process, "is cut off" + length);
    Report(process, "is cut off from all nodes", length_us);
    Cut(target, true);
  } else if (what < 70) {
    ++counts_.paused;
    context_->Narrate(process, "is paused" + length);
    Report(process, "is frozen", length_us);
    target->client->Pause(length_us);
  } else if (what < 78) {
    ++counts_.crashed;
    const bool power = what < 74;
    context_->Narrate(process, (power ? "loses power" : "is killed") + length);
    Report(process, power ? "loses power" : "crashes and is down", length_us);
    target->client->Crash(power, length_us);
  } else if (what < 90) {
    Separate(process, length_us, draws);
  } else {
    ++counts_.reset;
    const auto node = static_cast<Process>(draws->Below(nodes()));
    context_->Narrate(process,
                      "loses its connections to n" + std::to_string(node + 1));
    Report(process, "loses its connections to n" + std::to_string(node + 1));
    context_->network->ResetConnections(process, node, SimNetwork::Reset::kBoth,
                                        what < 95);
  }
}

// Two clients do not reach each other for a while, or their connections break.
// The cluster still hears both.
void ClientFaults::Separate(Process process, int64_t length_us, Draws* draws) {
  const Process other = targets_[draws->Below(targets_.size())].process;
  if (other == process) return;
  ++counts_.separated;
  context_->Narrate(process,
                    "has a faulty link to client " + std::to_string(other));
  const std::string peer = "client " + std::to_string(other);
  SimNetwork* const network = context_->network;
  // A stall often lasts until the caller has given up the connection. What the
  // caller sent then arrives after it has opened the next one.
  if (draws->Chance(400'000)) {
    stalls_.push_back(network->StallConnections(process, other));
    const int64_t stall_us = draws->Between(500'000, 5'000'000);
    stalled_until_ =
        std::max(stalled_until_, context_->scheduler->now() + stall_us);
    Report(process, "has stalled connections to " + peer, stall_us);
    context_->scheduler->After(stall_us, {SimEvent::Kind::kFaultStep, process,
                                          kFirstStall + stalls_.size() - 1});
    return;
  }
  if (draws->Chance(500'000)) {
    const SimNetwork::Reset reset = draws->Chance(500'000)
                                        ? SimNetwork::Reset::kBoth
                                        : SimNetwork::Reset::kFirstOnly;
    Report(process, "loses its connections to " + peer);
    network->ResetConnections(process, other, reset, draws->Chance(500'000));
    return;
  }
  if (!apart_.emplace(process, other).second) return;
  Report(process, "cannot exchange messages with " + peer, length_us);
  Block(process, other, true);
  context_->scheduler->After(length_us,
                             {SimEvent::Kind::kFaultStep, process, other + 1});
}

void ClientFaults::Report(Process process, const std::string& text,
                          int64_t length_us) const {
  if (!observer_) return;
  observer_("client " + std::to_string(process) + " " + text, length_us);
}

void ClientFaults::Join(Process a, Process b) {
  if (apart_.erase({a, b}) != 0) Block(a, b, false);
}

void ClientFaults::Cut(Target* target, bool cut) {
  if (std::exchange(target->cut, cut) == cut) return;
  for (Process node = 0; node < nodes(); ++node) {
    Block(node, target->process, cut);
  }
}

// Bytes in transit wait, and arrive when the block is removed.
void ClientFaults::Block(Process a, Process b, bool block) {
  for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)}) {
    block ? context_->network->AddBlock(from, to, SimNetwork::Block::kHold)
          : context_->network->RemoveBlock(from, to, SimNetwork::Block::kHold);
  }
}

}  // namespace raregistry::sim
