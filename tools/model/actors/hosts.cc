#include <algorithm>

#include "tools/model/actors/model.h"

namespace raregistry::actor_model {
namespace {

Host ReadyHost(History state) {
  return {
      .committed = state, .batch = {.value = state}, .phase = Phase::kReady};
}

}  // namespace

bool Model::HasWrite(const Batch& batch) const {
  return std::any_of(batch.items, batch.items + batch.size,
                     [this](const Item& item) { return NeedsReceipt(item); });
}

void Model::Abandon(State& s, int h) const {
  const bool holds = s.holder == h + 1;
  if (s.hosts[h].phase != Phase::kSaving || (!holds && On(kFence))) return;
  s.late = s.hosts[h].batch;
  s.late_holder = holds ? s.holder : kNobody;
}

void Model::Deactivate(State& s, int h) const {
  Abandon(s, h);
  EndRounds(s, h);
  if (s.late_holder == h + 1) s.late_holder = kAbandoned;
  if (s.holder == h + 1) s.holder = kAbandoned;
  s.hosts[h] = {};
}

// Adds a request to the batch, if the batch can take it.
void Model::Run(const State& s, int h, uint8_t call, uint8_t session) {
  const Host& host = s.hosts[h];
  const int write = write_of_[call];
  const Item& first = host.batch.items[0];
  const bool repeats_slot =
      write && host.batch.size != 0 && write_of_[first.call] &&
      SlotOf(first.call) == SlotOf(call) && first.session == session;
  if (host.batch.size == options_.batch) return;
  if (repeats_slot && On(kDistinct)) return;
  for (int throws = 0; throws <= (write ? options_.throws : 0); ++throws) {
    State n = s;
    Batch& batch = n.hosts[h].batch;
    if (write && !(throws && On(kUndo))) {
      batch.value = Append(batch.value, write);
    }
    const History response = throws ? kFailed : batch.value;
    batch.items[batch.size++] = {response, call, write ? session : uint8_t{0}};
    if (write ? !On(kCommit) : !On(kDirty) && batch.value != host.committed) {
      n.Respond(call, response);
    }
    Emit(n, throws ? "$h runs $w, which throws" : "$h runs $w", h, write);
  }
}

void Model::RunCopies(const State& s, int h, bool reads_only) {
  for (int call = 0; call < kCalls; ++call) {
    if (reads_only && write_of_[call]) continue;
    for (int session = 0; session < 2; ++session) {
      if (s.Copies(call, session) == 0) continue;
      State n = s;
      Take(n, call, session);
      Run(n, h, call, session);
    }
  }
}

// `delivered` has a bit for each response that is not lost.
void Model::AnswerCopies(State& s, int h, int delivered) const {
  const auto [verdict, offender, stored] = s.hosts[h].outcome;
  const Batch& batch = s.hosts[h].batch;
  for (int i = 0; i < batch.size; ++i) {
    const Item& item = batch.items[i];
    const bool arrives = delivered >> i & 1;
    // An unknown outcome is the same as a timeout.
    if (verdict == Verdict::kObsolete && i == offender) continue;
    if (verdict == Verdict::kOk) {
      if (arrives) s.Respond(item.call, item.response);
    } else if (verdict == Verdict::kNoSpace) {
      if (arrives) s.Respond(item.call, kRefused);
    } else if (verdict == Verdict::kDuplicate && i == offender) {
      if (arrives) s.Respond(item.call, stored);
    } else if (!options_.dup && write_of_[item.call]) {
      Put(s, item.call, item.session);  // It runs again, here or elsewhere.
    } else if (!options_.dup && s.Awaits(item.call)) {
      Put(s, item.call, s.slots[SlotOf(item.call)].session);
    }
  }
}

void Model::HandleVerdict(const State& s, int h) {
  const Host& host = s.hosts[h];
  const bool ok = host.outcome.verdict == Verdict::kOk;
  // On a connection, responses are lost only together with the connection.
  const int variants = one_caller() ? 1 : 1 << host.batch.size;
  for (int delivered = 0; delivered < variants; ++delivered) {
    State n = s;
    if (one_caller()) {
      AnswerAttempts(n, h);
    } else {
      AnswerCopies(n, h, delivered);
    }
    if (host.outcome.verdict == Verdict::kFenced) {
      Deactivate(n, h);
    } else {
      n.hosts[h] =
          ReadyHost(ok || !On(kRollback) ? host.batch.value : host.committed);
    }
    Emit(n, ok ? "$h responds" : "$h learns that its batch was refused", h);
  }
  if (!ok) return;
  if (!On(kClosed) && !HasWrite(host.batch)) RunCopies(s, h, true);
  if (!On(kOnce) && HasWrite(host.batch)) {
    State n = s;
    n.hosts[h].outcome = ApplySave(n, host.batch, s.holder == h + 1);
    Emit(n, "the result is lost; the cluster processes $h's Save again", h);
  }
}

void Model::Advance(const State& s, int h) {
  const bool holds = s.holder == h + 1;
  const auto answer = [&](State n, Outcome outcome, const char* label) {
    n.hosts[h].phase = Phase::kAnswered;
    n.hosts[h].outcome = outcome;
    Emit(n, label, h);
  };
  State n = s;
  Host& host = n.hosts[h];
  switch (host.phase) {
    case Phase::kInactive:
      if (!On(kLoad)) {
        host = ReadyHost(s.record);
        host.phase = Phase::kLoadedEarly;
        return Emit(n, "$h loads the record", h);
      }
      [[fallthrough]];
    case Phase::kLoadedEarly:
      if (s.holder != kNobody) return;
      n.holder = h + 1;
      host.phase = On(kLoad) ? Phase::kLoading : Phase::kReady;
      return Emit(n, "$h registers the name", h);
    case Phase::kLoading:
      host = ReadyHost(s.record);
      return Emit(n, "$h loads the record", h);
    case Phase::kReady: {
      RunCopies(s, h, false);
      RunAttempts(s, h);
      if (host.batch.size == 0) return;
      const bool saves = HasWrite(host.batch);
      host.phase = saves ? Phase::kSaving : Phase::kConfirming;
      return Emit(n, saves ? "$h sends Save" : "$h sends a lookup", h);
    }
    case Phase::kSaving: {
      const Outcome outcome = ApplySave(n, host.batch, holds);
      answer(n, outcome, "the cluster processes $h's Save");
      if (options_.dup) return;
      return answer(s, {Verdict::kNoSpace}, "a full cluster refuses $h's Save");
    }
    case Phase::kConfirming:
      if (!On(kConfirm)) return answer(s, {Verdict::kOk}, "$h does not wait");
      return answer(s, {holds ? Verdict::kOk : Verdict::kFenced},
                    "the cluster answers $h's lookup");
    case Phase::kAnswered:
      return HandleVerdict(s, h);
  }
}

void Model::HostSteps(const State& s, int h) {
  Advance(s, h);
  const Phase phase = s.hosts[h].phase;
  if (phase == Phase::kInactive) return;
  if (!On(kUnknown) && (phase == Phase::kSaving || phase == Phase::kAnswered)) {
    State n = s;
    Abandon(n, h);
    n.hosts[h] = ReadyHost(s.hosts[h].committed);
    Emit(n, "$h times out, and continues with its committed state", h);
  }
  State n = s;
  Deactivate(n, h);
  Emit(n, "$h crashes or deactivates the actor", h);
}

}  // namespace raregistry::actor_model
