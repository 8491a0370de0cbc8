#include "tools/model/actors/model.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

namespace raregistry::actor_model {
namespace {

bool IsPrefix(History a, History b) {
  while (b > a) b /= kBase;
  return a == b;
}

// Returns the writes whose bits are set in `mask`, in reverse order.
int Select(History history, int mask) {
  int selected = 0;
  for (; history != 0; history /= kBase) {
    const int write = history % kBase;
    if (mask >> write & 1) selected = selected * kBase + write;
  }
  return selected;
}

// The hosts are interchangeable, so one of two mirrored states is enough.
void SortHosts(State& s) {
  const bool sorted = std::memcmp(&s.hosts[0], &s.hosts[1], sizeof(Host)) >= 0;
  if (s.holder == 1 || (s.holder != 2 && sorted)) return;
  std::swap(s.hosts[0], s.hosts[1]);
  for (uint8_t* host :
       {&s.holder, &s.late_holder, &s.rounds[0].host, &s.rounds[1].host}) {
    if (*host == 1 || *host == 2) *host = 3 - *host;
  }
}

}  // namespace

Model::Model(Options options) : options_(std::move(options)) {
  int writes = 0;
  for (int slot = 0; slot < 2; ++slot) {
    int call = kCallsPerSlot * slot;
    for (const char kind : options_.calls[slot]) {
      write_of_[call++] = kind == 'W' ? ++writes : 0;
    }
  }
}

const std::vector<Step>& Model::Steps(const State& s) {
  steps_.clear();
  for (int slot = 0; slot < 2; ++slot) SlotSteps(s, slot);
  for (int h = 0; h < 2; ++h) HostSteps(s, h);
  ClusterSteps(s);
  if (one_caller()) {
    RoundSteps(s);
  } else if (!options_.dup) {
    RefuseCopies(s);
  }
  return steps_;
}

void Model::Emit(State n, const char* label, int subject, int write) {
  // Clearing what can have no effect any more merges equivalent states.
  if (On(kFence) && n.late_holder == kNobody) n.late = {};
  if (!n.sending) n.rounds[0].accepting = false;
  for (Round& round : n.rounds) {
    if (round.size == 0 && !round.accepting) round = {};
  }
  if (violation_ == nullptr) CheckRecord(n);
  // Sorting would swap the hosts' names in the middle of a counterexample.
  if (options_.without == kNoRule) SortHosts(n);
  steps_.push_back(
      {n, label, subject, write, std::exchange(violation_, nullptr)});
}

History Model::Append(History history, int write) {
  const int longer = history * kBase + write;
  if (longer < kRetry) return longer;
  std::fputs("a history is too long; use fewer writes\n", stderr);
  std::exit(2);
}

void Model::CheckResponse(State& s, int slot) {
  const int write = write_of_[s.CallOf(slot)];
  const History response = s.slots[slot].response;
  if (response == kFailed || response == kRefused) {
    const bool unknown =
        response == kRefused && s.slots[slot].doubt && On(kDoubt);
    if (write && !unknown) s.denied |= 1 << write;
    return;
  }
  if (write && response % kBase != write) {
    violation_ = "a response belongs to another call";
  }
  if (!IsPrefix(s.slots[slot].floor, response)) violation_ = "a read is stale";
  if (!IsPrefix(response, s.seen) && !IsPrefix(s.seen, response)) {
    violation_ = "two responses contradict each other";
  }
  s.seen = std::max(s.seen, response);
  if (write && one_caller()) s.succeeded |= 1 << write;
}

void Model::CheckRecord(const State& s) {
  if (Select(s.record, s.succeeded) != Select(s.issued, s.succeeded)) {
    violation_ = "successful writes were committed out of order";
  }
  int applied = 0;
  for (History rest = s.record; rest != 0; rest /= kBase) {
    const int bit = 1 << rest % kBase;
    if (applied & bit) violation_ = "a write took effect twice";
    applied |= bit;
  }
  if (applied & s.denied) violation_ = "a failed or refused write took effect";
  if (!IsPrefix(s.seen, s.record)) {
    violation_ = "an acknowledged history is not in the record";
  }
}

bool Model::NeedsReceipt(const Item& item) const {
  return write_of_[item.call] && (On(kFailure) || item.response != kFailed);
}

Outcome Model::ApplySave(State& s, const Batch& batch, bool token_holds) const {
  if (On(kFence) && !token_holds) return {Verdict::kFenced};
  for (int i = 0; i < batch.size; ++i) {
    const Item& item = batch.items[i];
    if (!NeedsReceipt(item)) continue;
    const Receipt& receipt = s.receipts[SlotOf(item.call)];
    const auto offender = static_cast<uint8_t>(i);
    if (item.session != s.sessions[SlotOf(item.call)]) {
      if (On(kOpen)) return {Verdict::kObsolete, offender};
    } else if (On(kReceipt) && SequenceOf(item.call) == receipt.sequence) {
      return {Verdict::kDuplicate, offender, receipt.response};
    } else if (On(kOlder) && SequenceOf(item.call) < receipt.sequence) {
      return {Verdict::kObsolete, offender};
    }
  }
  s.record = batch.value;
  for (int i = 0; i < batch.size; ++i) {
    const Item& item = batch.items[i];
    if (NeedsReceipt(item) && item.session == s.sessions[SlotOf(item.call)]) {
      s.receipts[SlotOf(item.call)] = {item.response, SequenceOf(item.call)};
    }
  }
  return {Verdict::kOk};
}

void Model::ClusterSteps(const State& s) {
  if (s.holder != kNobody) {
    State n = s;
    n.holder = n.late_holder = kNobody;
    Emit(n, "the registration ends; its host is not told");
  }
  for (int slot = 0; slot < options_.ends; ++slot) {
    if (s.sessions[slot] != 0) continue;
    State n = s;
    n.sessions[slot] = 1;
    n.receipts[slot] = {};
    Emit(n, "the session of $s ends, and its receipt is deleted", slot);
  }
  if (s.late.size != 0) {
    State n = s;
    ApplySave(n, s.late, s.holder != kNobody && s.late_holder == s.holder);
    n.late = {};
    n.late_holder = kNobody;
    Emit(n, "the cluster processes the abandoned Save");
  }
  if (s.admin_writes < options_.admin && (s.holder == kNobody || !On(kFree))) {
    State n = s;
    ++n.admin_writes;
    n.seen = n.record = Append(s.record, kAdminWrite);
    Emit(n, "an operator appends $w to the record", 0, kAdminWrite);
  }
}

}  // namespace raregistry::actor_model
