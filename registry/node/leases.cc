#include "registry/node/leases.h"

#include <algorithm>

#include "raft/base/check.h"

namespace raregistry::registry {

void Leases::Add(SessionId session, raft::Duration ttl, raft::Time now) {
  CHECK_GT(ttl, raft::Duration(0));
  Lease lease{.ttl = ttl, .heard = now};
  lease.check = now + lease.Part(kFirstMark);
  checks_.emplace(lease.check, session);
  CHECK(leases_.emplace(session.value(), lease).second);
}

void Leases::Remove(SessionId session) {
  const auto lease = leases_.find(session.value());
  if (lease == leases_.end()) return;
  checks_.erase({lease->second.check, session});
  leases_.erase(lease);
}

void Leases::Mark(SessionId session, uint32_t silent) {
  Lease* lease = Find(session);
  if (lease == nullptr) return;
  lease->silent = static_cast<uint8_t>(silent);
  // What leaders before this one logged was applied before it began to.
  if (leading_ && lease->leadership == leadership_ && lease->on_the_way > 0) {
    --lease->on_the_way;
  }
}

Leases::Lease* Leases::Find(SessionId session) {
  const auto lease = leases_.find(session.value());
  return lease == leases_.end() ? nullptr : &lease->second;
}

const Leases::Lease* Leases::FindOfThisLeadership(SessionId session) const {
  const auto lease = leases_.find(session.value());
  return leading_ && lease != leases_.end() &&
                 lease->second.leadership == leadership_
             ? &lease->second
             : nullptr;
}

// At its first look at a lease, this leader has logged nothing of it: the state
// has all the marks that there are.
void Leases::BeginCount(Lease* lease) {
  if (lease->leadership == leadership_) return;
  lease->leadership = leadership_;
  lease->ending = lease->back = false;
  lease->logged = lease->before = lease->silent;
  lease->marked = 0;
  lease->on_the_way = 0;
}

void Leases::Heard(SessionId session, raft::Time now) {
  if (!leading_) {
    early_.emplace_back(session, now);
    return;
  }
  Lease* lease = Find(session);
  if (lease == nullptr) return;
  lease->heard = now;
  if (!marks_) return;
  BeginCount(lease);
  lease->before = lease->marked = 0;
  if (lease->logged == 0 || lease->back) return;
  lease->back = true;
  back_.push_back(session);
}

// A node that has restarted adds all sessions just as it starts to lead.
bool Leases::HeardAsLeader(SessionId session) const {
  const auto found = leases_.find(session.value());
  return found == leases_.end() || found->second.heard > floor_;
}

// Clients renew after a third of the TTL. An earlier keep-alive comes from a
// client that is starting, reconnecting or busy, and a later one is urgent. A
// short lease has no time to spare.
raft::Duration Leases::RenewalSlack(SessionId session, raft::Time now) const {
  constexpr uint32_t kIdleEighths = 2;
  constexpr int64_t kSlacksPerTtl = 64;
  const auto found = leases_.find(session.value());
  if (!leading_ || found == leases_.end()) return raft::Duration(0);
  const Lease& lease = found->second;
  const raft::Duration silence = now - lease.heard;
  const bool routine = lease.ttl > raft::Millis(1'000) && lease.heard > floor_ &&
                       silence >= lease.Part(kIdleEighths) &&
                       silence < lease.Part(kFirstMark);
  return raft::Duration(routine ? lease.ttl.value() / kSlacksPerTtl : 0);
}

void Leases::StartLeading(raft::Time now) {
  leading_ = true;
  ++leadership_;
  floor_ = now;
  for (const auto& [session, heard] : std::exchange(early_, {})) {
    Heard(session, heard);
  }
}

void Leases::StopLeading() {
  leading_ = false;
  early_.clear();
  back_.clear();
}

bool Leases::ending(SessionId session) const {
  const Lease* lease = FindOfThisLeadership(session);
  return lease != nullptr && lease->ending;
}

bool Leases::unsettled(SessionId session) const {
  const Lease* lease = FindOfThisLeadership(session);
  return lease != nullptr && (lease->ending || lease->on_the_way > 0);
}

bool Leases::returning(SessionId session) const {
  const Lease* lease = FindOfThisLeadership(session);
  return lease != nullptr && lease->back;
}

bool Leases::marked(SessionId session) const {
  const Lease* lease = FindOfThisLeadership(session);
  return lease != nullptr && lease->logged > 0;
}

void Leases::MoveCheck(SessionId session, Lease* lease, raft::Time to) {
  checks_.erase({lease->check, session});
  lease->check = to;
  checks_.emplace(to, session);
}

raft::Time Leases::MarkDue(const Lease& lease) const {
  if (!marks_ || lease.logged >= kSilentMax) return raft::Time::Never();
  const uint32_t next =
      lease.marked == 0 ? kFirstMark : lease.marked + kFurtherMark;
  return std::max(lease.heard, floor_) + lease.Part(next);
}

raft::Time Leases::EndDue(const Lease& lease) const {
  return std::max(lease.heard, floor_) +
         lease.Part(kLeaseEighths - lease.before);
}

void Leases::Look(SessionId session, Lease* lease, raft::Time now,
                  LeaseNews* news) {
  BeginCount(lease);
  const raft::Time latest = now + lease->Part(kFirstMark);
  // Applying the entry removes the lease. If it is lost with this leadership, a
  // later one of this node finds the lease here.
  if (lease->ending) return MoveCheck(session, lease, latest);
  if (EndDue(*lease) <= now) {
    lease->ending = true;
    news->ended.push_back(session);
    return MoveCheck(session, lease, latest);
  }
  // While a "back" is on its way there are no marks: the keep-alive that it was
  // logged for would have to wait for another one.
  const bool waits = lease->logged == 0 && lease->on_the_way > 0;
  if (MarkDue(*lease) <= now && !waits) {
    const bool first = lease->marked == 0;
    const uint32_t more = first ? kFirstMark : kFurtherMark;
    (first ? news->first : news->further).push_back(session);
    lease->unmarked = lease->logged;
    lease->logged =
        static_cast<uint8_t>(std::min(lease->logged + more, kSilentMax));
    lease->marked = static_cast<uint8_t>(lease->marked + more);
    ++lease->on_the_way;
  }
  // One mark a look, though a leader back from a pause may owe several.
  const raft::Time mark =
      waits ? now + lease->Part(1)
            : std::max(MarkDue(*lease), now + raft::Micros(1));
  MoveCheck(session, lease, std::min({mark, EndDue(*lease), latest}));
}

bool Leases::EndNow(SessionId session) {
  Lease* lease = Find(session);
  if (lease == nullptr) return false;
  BeginCount(lease);
  return !std::exchange(lease->ending, true);
}

LeaseNews Leases::Take(raft::Time now) {
  LeaseNews news;
  if (!leading_) return news;
  for (const SessionId session : std::exchange(back_, {})) {
    Lease* lease = Find(session);
    if (lease == nullptr) continue;
    lease->back = false;
    lease->unmarked = std::exchange(lease->logged, uint8_t{0});
    ++lease->on_the_way;
    news.back.push_back(session);
  }
  for (size_t looked = 0; looked < per_check_; ++looked) {
    if (checks_.empty() || checks_.begin()->first > now) break;
    const SessionId session = checks_.begin()->second;
    Look(session, Find(session), now, &news);
  }
  return news;
}

void Leases::Refused(const LeaseNews& news, raft::Time now) {
  const auto take_back = [this](const std::vector<SessionId>& sessions,
                                auto undo) {
    for (const SessionId session : sessions) {
      if (Lease* lease = Find(session)) undo(session, lease);
    }
  };
  // A session is also ended because its client has closed the connection. Then
  // its lease may run out before the next try.
  const auto retry = [&](SessionId session, Lease* lease) {
    lease->ending = false;
    const raft::Time end = EndDue(*lease);
    const raft::Time again = now + kExpiryRetry;
    MoveCheck(session, lease, end > now ? std::min(end, again) : again);
  };
  take_back(news.ended, retry);
  take_back(news.closed, retry);
  const auto unmark = [&](uint32_t eighths) {
    return [this, now, eighths](SessionId session, Lease* lease) {
      lease->logged = lease->unmarked;
      lease->marked = static_cast<uint8_t>(lease->marked - eighths);
      --lease->on_the_way;
      // Its end may be due before.
      MoveCheck(session, lease, std::min(now + kExpiryRetry, EndDue(*lease)));
    };
  };
  take_back(news.first, unmark(kFirstMark));
  take_back(news.further, unmark(kFurtherMark));
  take_back(news.back, [&](SessionId, Lease* lease) {
    lease->logged = lease->unmarked;
    --lease->on_the_way;
  });
}

raft::Time Leases::NextDeadline() const {
  if (!leading_ || checks_.empty()) return raft::Time::Never();
  return checks_.begin()->first;
}

Leases::Leases(size_t per_check) : per_check_(per_check) {}

}  // namespace raregistry::registry
