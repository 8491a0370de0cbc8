// The end of a session or of a large process: its names are free at once, and
// leave the memory step by step.
#include <algorithm>
#include <optional>
#include <utility>

#include "raft/base/check.h"
#include "registry/state/state_entries.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

// The cost grows with the session's registries, not with its registrations,
// because the session keeps sums. The registrations stay until they are freed,
// and every read skips them.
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
  records_.RetireReceipts(id, Update());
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
    if (telling_ && !legacy_scheduling()) {
      holds_.push_back({registry, end.at});
    }
  }
  registrations_ -= holder.registration_count();
  digest_ -= holder.registrations_digest();
  work_ += WorkOf(2 + holder.counts().size(), 0);
  freeing_.push_back(end);
}

void StateMachine::EndFreeing(size_t position, const Session& holder) {
  const End end = freeing_[position];
  freeing_.erase(freeing_.begin() + static_cast<ptrdiff_t>(position));
  for (const auto& [registry, count] : holder.counts()) {
    if (telling_ && !legacy_scheduling()) {
      holds_.push_back({registry, end.at, true});
    }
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

Session& StateMachine::SessionOf(const End& end) {
  return end.process.has_value()
             ? ended_processes_.at({{end.session, *end.process}, end.at})
                   .session
             : ended_.at(end.session).session;
}

uint64_t StateMachine::FreeStep(size_t position) {
  const End end = freeing_[position];
  Session& session = SessionOf(end);
  if (Record* const record = session.TakeOne()) {
    Free(record, /*early=*/false);
    return 1;
  }
  if (const uint64_t steps =
          end.process ? 0
                      : records_.FreeReceipt(end.session, end.at, Update())) {
    return steps;
  }
  const uint64_t steps = 1 + session.reply_count();  // kReplyWindow at most
  EndFreeing(position, session);
  return steps;
}

// The watches of a registry wait until its ends are freed, which must happen in
// order. A lock's waiter should not also wait for a large end elsewhere.
void StateMachine::FreeUnblocked(uint64_t work_max) {
  const uint64_t began = work_;
  absl::btree_set<Revision> blocked;
  for (size_t i = 0; i < freeing_.size() && work_ - began < work_max;) {
    const auto& counts = SessionOf(freeing_[i]).counts();
    work_ += 2 * kStepWork * (1 + counts.size());
    if (i == 0 || std::ranges::any_of(counts, [&blocked](const auto& count) {
          return blocked.contains(count.first);
        })) {
      for (const auto& [registry, count] : counts) blocked.insert(registry);
      ++i;
      continue;
    }
    for (const size_t ends = freeing_.size();
         freeing_.size() == ends && work_ - began < work_max;) {
      FreeStep(i);
    }
  }
}

void StateMachine::FreeEnded(uint64_t most, uint64_t work_max) {
  const uint64_t began = work_;
  while (most > 0 && work_ - began < work_max && !freeing_.empty()) {
    most -= std::min(most, FreeStep(0));
  }
  if (!legacy_scheduling() && most > 0 && freeing_.size() > 1) {
    FreeUnblocked(work_max / 2);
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
