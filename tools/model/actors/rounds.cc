// A round's requests go to one activation, and run in the order sent. Requests
// of different rounds may use different connections, so they run in any order.
#include "tools/model/actors/model.h"

namespace raregistry::actor_model {
namespace {

void EndAttempt(State& s, Round& round, int index, History response) {
  const Attempt attempt = round.attempts[index];
  if (attempt.awaited) s.Respond(attempt.call, response);
  for (int i = index; i + 1 < kRoundMax; ++i) {
    round.attempts[i] = round.attempts[i + 1];
  }
  round.attempts[kRoundMax - 1] = {};
  --round.size;
}

bool InFlight(const Slot& slot) { return slot.active && !slot.unsent; }

// The host may still run the requests, but their responses cannot arrive.
State AfterLostConnection(State s) {
  s.sending = false;
  for (Round& round : s.rounds) {
    for (Attempt& attempt : round.attempts) attempt.awaited = false;
  }
  for (Slot& slot : s.slots) {
    if (!InFlight(slot)) continue;
    slot.unsent = slot.doubt = true;
    slot.has_response = false;
    slot.response = 0;
  }
  return s;
}

}  // namespace

void Model::Refuse(State& s, Round& round, int index) const {
  EndAttempt(s, round, index, kRefused);
  if (!On(kRound)) return;
  round.accepting = false;
  while (round.size > index) EndAttempt(s, round, index, kRefused);
}

void Model::RunAttempts(const State& s, int h) {
  for (int r = 0; r < 2; ++r) {
    const Round& round = s.rounds[r];
    if (round.host != h + 1) continue;
    int next = 0;
    while (next < round.size && round.attempts[next].item != 0) ++next;
    if (next == round.size) continue;
    State n = s;
    n.rounds[r].attempts[next].item = s.hosts[h].batch.size + 1;
    Run(n, h, round.attempts[next].call, 0);
  }
}

void Model::AnswerAttempts(State& s, int h) const {
  const auto [verdict, offender, stored] = s.hosts[h].outcome;
  if (verdict == Verdict::kFenced) return;  // EndRounds responds.
  for (Round& round : s.rounds) {
    if (round.host != h + 1) continue;
    for (int i = round.size - 1; i >= 0; --i) {
      const int item = round.attempts[i].item - 1;
      if (item < 0) continue;
      if (verdict == Verdict::kOk) {
        EndAttempt(s, round, i, s.hosts[h].batch.items[item].response);
      } else if (verdict == Verdict::kNoSpace) {
        Refuse(s, round, i);
      } else if (item == offender) {
        // Nobody waits for an obsolete call, because its slot has been reused.
        EndAttempt(s, round, i, stored);
      } else {
        round.attempts[i].item = 0;  // It runs again.
      }
    }
  }
}

void Model::EndRounds(State& s, int h) {
  for (Round& round : s.rounds) {
    if (round.host != h + 1) continue;
    while (round.size != 0) {
      EndAttempt(s, round, 0, round.attempts[0].item ? kRetry : kRefused);
    }
    round = {};
  }
}

void Model::Send(const State& s, int slot) {
  if (!s.sending || !s.slots[slot].unsent) return;
  if (s.newer_slot == slot && s.slots[1 - slot].unsent) return;
  if (s.rounds[0].size == kRoundMax) return;
  const uint8_t call = s.CallOf(slot);
  State n = s;
  n.slots[slot].unsent = false;
  Round& round = n.rounds[0];
  if (round.accepting) {
    round.attempts[round.size++] = {.call = call, .awaited = true};
  } else {
    n.Respond(call, kRefused);
  }
  Emit(n, round.accepting ? "$s sends $w" : "$s sends $w, which is refused",
       slot, write_of_[call]);
}

void Model::RoundSteps(const State& s) {
  Emit(AfterLostConnection(s), "the caller's connection breaks");
  for (int r = 0; r < 2; ++r) {
    const Round& round = s.rounds[r];
    for (int i = 0; i < round.size; ++i) {
      if (round.attempts[i].item != 0) continue;
      State n = s;
      Refuse(n, n.rounds[r], i);
      Emit(n, "$h has a full queue, and refuses $w", round.host - 1,
           write_of_[round.attempts[i].call]);
    }
  }
  if (s.sending || !(s.slots[0].unsent || s.slots[1].unsent)) return;
  if (On(kOrder) && (InFlight(s.slots[0]) || InFlight(s.slots[1]))) return;
  if (s.rounds[0].size != 0 && s.rounds[1].size != 0) return;
  for (int h = 0; h < 2; ++h) {
    if (s.hosts[h].phase == Phase::kInactive) continue;
    State n = s;
    if (s.rounds[0].size != 0) n.rounds[1] = s.rounds[0];
    n.rounds[0] = {.host = static_cast<uint8_t>(h + 1), .accepting = true};
    n.sending = true;
    Emit(n, "the caller begins a round with $h", h);
  }
}

}  // namespace raregistry::actor_model
