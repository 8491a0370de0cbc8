// The end of a session or of a large process: its names are free at once, and
// leave the memory step by step.
#include <algorithm>
#include <optional>
#include <utility>

#include "raft/base/check.h"
#include "registry/state/state_entries.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

// Costs what the session has in registries and nothing for what it holds: it
// knows the sums. Its registrations stay where they are, as those of an ended
// session, and whoever meets one passes it by.
uint64_t StateMachine::RemoveSession(SessionId id, Reason reason,
                                     bool by_holder) {
  const auto found = sessions_.find(id);
  CHECK(found != sessions_.end());
  Session& session = found->second;
  if (cut_) CutSession(id, session);
  freed_.insert(freed_.end(), session.awaited().begin(),
                session.awaited().end());
  LeaveQueues(session, /*process=*/std::nullopt);

  const uint64_t removed = session.registration_count();
  BeginFreeing({.session = id, .at = applied_}, session);
  digest_ -= session.replies_digest();
  digest_ -= SilenceDigest(id, session.silent());
  digest_ -= HostDigest(id, session.host());
  digest_ -= HeldDigest(id, session.held());
  digest_ -= OwnerDigest(id, session.account());
  digest_ -= DigestOf(id, session.released());
  if (session.account() != AccountId()) {
    accounts_.RemoveSession(session.account(), id);
  }
  if (!session.host().empty()) --hosts_;
  if (telling_ && removed > 0) {
    const ProgramIdentity* identity = session.identity();
    departures_.push_back({id, applied_, RemovalCauseOf(reason, by_holder),
                           removed,
                           identity != nullptr ? *identity : kNoIdentity});
  }
  RemoveIdentity(id, session);
  RetireReceipts(id);
  digest_ -= LowWaterDigest(id, session.low_water());
  digest_ -= DigestOf(id, session);
  session_changes_.push_back({.session = id, .ttl = session.ttl()});
  session_of_nonce_.erase(session.nonce());
  ended_.try_emplace(id, EndedSession{applied_, reason, std::move(session)});
  sessions_.erase(found);
  return removed;
}

uint64_t StateMachine::RemoveLargeProcess(Pid pid) {
  Session& session = sessions_.at(pid.session);
  work_ += WorkOf(session.awaited().size(), 0);
  absl::erase_if(*session.mutable_awaited(), [&](const auto& name) {
    if (HolderOf(name.first, name.second)->pid() != pid) return false;
    freed_.push_back(name);
    return true;
  });
  Session part = session.SplitOff(
      pid.local, [](const Record& record) { return DigestOf(record); });
  const uint64_t removed = part.registration_count();
  work_ += WorkOf(std::min(removed, session.registration_count()), 0);
  BeginFreeing({pid.session, pid.local, applied_}, part);
  ended_processes_.try_emplace(
      {pid, applied_},
      EndedSession{applied_, Reason::kProcessEnded, std::move(part)});
  return removed;
}

void StateMachine::BeginFreeing(const End& end, const Session& holder) {
  for (const auto& [registry, count] : holder.counts()) {
    registries_.at(registry).Uncount(count);
    if (telling_ && bounds_costs()) holds_.push_back({registry, end.at});
  }
  registrations_ -= holder.registration_count();
  digest_ -= holder.registrations_digest();
  work_ += WorkOf(2 + holder.counts().size(), 0);
  freeing_.push_back(end);
}

void StateMachine::EndFreeing(const Session& holder) {
  const End end = freeing_.front();
  freeing_.pop_front();
  for (const auto& [registry, count] : holder.counts()) {
    if (telling_ && bounds_costs()) holds_.push_back({registry, end.at, true});
  }
  text_bytes_ -= holder.reply_memory();
  work_ += WorkOf(1 + holder.counts().size(), 0) +
           4 * kStepWork * holder.reply_count();
  if (end.process.has_value()) {
    ended_processes_.erase({{end.session, *end.process}, end.at});
  } else {
    ended_.erase(end.session);
  }
}

void StateMachine::FreeEnded(uint64_t most, uint64_t work_max) {
  const uint64_t began = work_;
  while (most > 0 && work_ - began < work_max && !freeing_.empty()) {
    const auto [id, process, at] = freeing_.front();
    Session& session = process.has_value()
                           ? ended_processes_.at({{id, *process}, at}).session
                           : ended_.at(id).session;
    if (Record* const record = session.TakeOne()) {
      Free(record, /*early=*/false);
      --most;
    } else if (const uint64_t steps = process ? 0 : FreeReceipt(id)) {
      most -= std::min(most, steps);
    } else {
      // kReplyWindow replies at most.
      most -= std::min<uint64_t>(most, 1 + session.reply_count());
      EndFreeing(session);
    }
  }
  ForgetDropped();
}

// The record has ended, and is taken out of its holdings already.
void StateMachine::Free(Record* record, bool early) {
  const EndedSession& ended = *FindEnd(*record);
  work_ += WorkOf(1, record->size());
  if (telling_) {
    changes_.Add({.registry = record->registry(),
                  .revision = ended.at,
                  .key = record->key(),
                  .registration = record->view(),
                  .gone = ended.reason,
                  .early = early});
  }
  // A snapshot that was begun before the end has it.
  if (cut_ && ended.at > cut_->index) CutRegistration(*record);
  registration_bytes_ -= record->size();
  registries_.at(record->registry()).Free(record);
}

Record* StateMachine::MakeRoom(Registry* registry, std::string_view key) {
  Record* const first = registry->FindFirst(key);
  if (first == nullptr || !Ended(*first)) return first;
  const_cast<EndedSession*>(FindEnd(*first))->session.RemoveHolding(*first);
  Free(first, /*early=*/true);
  return nullptr;
}

const Record* StateMachine::FindHolder(const Registry& registry,
                                       std::string_view key) const {
  const Record* const first = registry.FindFirst(key);
  if (first == nullptr || !Ended(*first)) return first;
  const Record* holder = nullptr;
  registry.ForEachUnder(key, [&](const Record& record) {
    if (!Ended(record)) holder = &record;
    return holder == nullptr;
  });
  return holder;
}

}  // namespace raregistry::registry
