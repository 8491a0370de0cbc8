#include "tools/model/actors/model.h"

namespace raregistry::actor_model {

void Model::Put(State& s, int call, int session) const {
  if (s.Copies(call, session) < (options_.dup ? 1 : 2)) {
    s.network[call] += 1 << 2 * session;
  }
}

void Model::Take(State& s, int call, int session) const {
  if (!options_.dup) s.network[call] -= 1 << 2 * session;
}

void Model::Start(const State& s, int slot) {
  const int write = write_of_[s.CallOf(slot)];
  State n = s;
  n.slots[slot].active = true;
  n.slots[slot].floor = write ? 0 : s.seen;
  if (one_caller()) {
    n.slots[slot].unsent = true;
    if (s.slots[1 - slot].active) n.newer_slot = slot;
    if (write) n.issued = Append(s.issued, write);
  } else {
    Put(n, s.CallOf(slot), s.slots[slot].session);
  }
  Emit(n, "$s starts $w", slot, write);
}

void Model::Finish(State& s, int slot) const {
  const int call = s.CallOf(slot);
  // A read that nobody waits for cannot change anything.
  if (!write_of_[call]) s.network[call] = 0;
  for (Round& round : s.rounds) {
    for (Attempt& attempt : round.attempts) {
      if (attempt.call == call) attempt.awaited = false;
    }
  }
  s.newer_slot = 0;
  s.slots[slot] = {.next = SequenceOf(call), .session = s.slots[slot].session};
}

void Model::Receive(const State& s, int slot) {
  const History response = s.slots[slot].response;
  if (one_caller() && (response == kRefused || response == kRetry)) {
    State n = s;
    n.sending = false;
    n.slots[slot].response = 0;
    n.slots[slot].has_response = false;
    n.slots[slot].unsent = true;
    n.slots[slot].doubt |= response == kRetry;
    Emit(n, "$s learns that it must send its call again", slot);
    if (response == kRetry) return;
  }
  State n = s;
  if (response == kRefused) n.sending = false;
  CheckResponse(n, slot);
  Finish(n, slot);
  Emit(n, "$s receives its response", slot);
}

void Model::SlotSteps(const State& s, int slot) {
  const Slot& own = s.slots[slot];
  if (own.next == options_.calls[slot].size()) return;
  if (own.session != s.sessions[slot]) {
    State n = s;
    n.slots[slot].session = s.sessions[slot];
    if (own.active && On(kSession)) {
      Finish(n, slot);
    } else if (own.active) {
      Put(n, s.CallOf(slot), s.sessions[slot]);
      n.slots[slot].doubt = true;
    }
    Emit(n, "$s learns that its session ended, and opens another", slot);
  }
  if (!own.active) return Start(s, slot);
  if (one_caller()) {
    Send(s, slot);
  } else if (!options_.dup) {
    State n = s;
    Put(n, s.CallOf(slot), own.session);
    n.slots[slot].doubt = true;
    Emit(n, "$s retries", slot);
  }
  if (own.has_response) Receive(s, slot);
  State n = s;
  Finish(n, slot);
  Emit(n, "$s times out", slot);
}

void Model::RefuseCopies(const State& s) {
  for (int call = 0; call < kCalls; ++call) {
    for (int session = 0; session < 2; ++session) {
      if (s.Copies(call, session) == 0) continue;
      State n = s;
      Take(n, call, session);
      n.Respond(call, kRefused);
      Emit(n, "a host with a full queue refuses $w", 0, write_of_[call]);
    }
  }
}

}  // namespace raregistry::actor_model
