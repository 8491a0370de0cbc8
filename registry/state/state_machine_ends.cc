// The end of a session: free at once, out of memory step by step.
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
  for (const auto& [registry, count] : session.counts()) {
    registries_.at(registry).Uncount(count);
  }
  registrations_ -= removed;
  digest_ -= session.registrations_digest();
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
  freeing_.push_back(id);
  sessions_.erase(found);
  return removed;
}

void StateMachine::FreeEnded(uint64_t most) {
  while (most > 0 && !freeing_.empty()) {
    const auto first = ended_.find(freeing_.front());
    Session& session = first->second.session;
    if (Record* const record = session.TakeOne()) {
      Free(record, /*early=*/false);
      --most;
    } else if (const uint64_t work = FreeReceipt(first->first); work > 0) {
      most -= std::min(most, work);
    } else {
      // kReplyWindow replies at most.
      most -= std::min<uint64_t>(most, 1 + session.reply_count());
      ended_.erase(first);
      freeing_.pop_front();
    }
  }
  ForgetDropped();
}

// Of an ended session; the record is taken out of its holdings already.
void StateMachine::Free(Record* record, bool early) {
  const EndedSession& ended = ended_.at(record->pid().session);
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
  ended_.at(first->pid().session).session.RemoveHolding(*first);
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
