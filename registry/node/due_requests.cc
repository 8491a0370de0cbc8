#include "registry/node/due_requests.h"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace raregistry::registry {
namespace {

constexpr raft::Duration kOfferTime = raft::Millis(10);
constexpr raft::Duration kDeliveryCheckInterval = raft::Millis(50);
// Notices a change of the clocks, and the end of kHolderPatience.
constexpr raft::Duration kExamineInterval = raft::Millis(500);
constexpr size_t kScannedPerLineMax = 512;
constexpr int64_t kRestPerScannedUs = 5;
// A scan that keeps filling the hosts returns to the beginning of its line in
// one of so many examinations.
constexpr uint32_t kExaminationsPerRewind = 8;
// A host whose session has ended asks again, with its new session.
constexpr raft::Duration kEndedSessionWait = raft::Millis(100);
// While only one host at a time may take a type: the pauses after an
// interruption, in which the supervisor restarts the crashed host. In
// release 1.4, a slow delivery also delayed that host's next one.
constexpr raft::Duration kCrashPause = raft::Millis(2'000);
constexpr raft::Duration kCrashPauseWithoutVoter = raft::Millis(30'000);
constexpr raft::Duration kCautiousRound = raft::Millis(1'000);

// TakeAnswered visits every request. With more than so many, it pauses between
// its runs, and ends only so many requests of hosts that got no offer.
constexpr size_t kRequestsWithoutRest = 64;
constexpr int64_t kRestPerRequestUs = 2;
constexpr size_t kTimeoutsPerRunMax = 1'024;

// An offer may hold a single actor, and slow retries must not take most offers
// from short new messages. The number is odd, so that every line gets rewound.
constexpr uint32_t kExaminationsPerRetriesFirst = 15;

std::array<MessageStore::Line, 3> LinesInOrder(const DueRequests::View& view,
                                               uint32_t examination) {
  std::array lines = {MessageStore::kImmediate, MessageStore::kTimed,
                      MessageStore::kRetries};
  const uint32_t phase = examination % kExaminationsPerRetriesFirst;
  if (!view.paced) {
    std::rotate(lines.begin(), lines.begin() + examination % lines.size(),
                lines.end());
  } else if (phase == kExaminationsPerRetriesFirst - 1) {
    std::ranges::reverse(lines);
  } else if (phase % 2 == 1) {
    std::swap(lines[0], lines[1]);
  }
  return lines;
}

bool HasRoom(const DueRequests::Request& request) {
  const uint32_t limit = request.asked.limit;
  return request.offered.size() <
         (limit == 0 ? kTakenActorsMax
                     : std::min<size_t>(limit, kTakenActorsMax));
}

}  // namespace

// Fills in the offers for one type.
class DueRequests::Examination {
 public:
  Examination(const View& view, Revision id, Type* type)
      : view_(view), store_(view.state.messages()), id_(id), type_(*type) {}

  void Run() {
    if (OfferInterrupted() || !ChooseHosts()) return;
    for (const MessageStore::Line line :
         LinesInOrder(view_, type_.rotation++)) {
      Scan(line);
    }
    if (!offers_) {
      for (auto& [actor, interruptions] : abandoned_) {
        OfferToAny(std::move(actor), interruptions);
      }
    }
    if (offers_to_any_) type_.unheld_from = view_.now + kOfferTime;
    if (offers_) {
      type_.last_offer = view_.now;
      ExamineBy(view_.now + kOfferTime);
    } else {
      type_.rest_until =
          view_.now + raft::Duration(kRestPerScannedUs * scanned_);
    }
  }

 private:
  void ExamineBy(raft::Time time) {
    type_.examine_at = std::min(type_.examine_at, time);
  }

  // Crashes must be counted before any host takes more work.
  bool OfferInterrupted() {
    const auto& takers = store_.TakersOf(id_);
    const bool ended = std::ranges::any_of(takers, [this](const auto& taker) {
      return !view_.state.HasSession(taker.first);
    });
    if (takers.empty()) return false;
    if (!ended && view_.now < type_.check_deliveries_at) {
      ExamineBy(type_.check_deliveries_at);
      return false;
    }
    type_.check_deliveries_at = view_.now + kDeliveryCheckInterval;
    if (view_.now < type_.unheld_from) {
      ExamineBy(ended ? type_.unheld_from : type_.check_deliveries_at);
      if (ended) return true;
    }
    Request& oldest = type_.waiting.front();
    for (const auto& [position, actor] :
         store_.ActorsIn(id_, MessageStore::kTaken)) {
      const Record* holder = view_.state.HolderOf(id_, *actor.key);
      if (holder != nullptr && holder->revision() == actor.first->token) {
        continue;
      }
      oldest.offered.push_back({.key = *actor.key, .interrupted = true});
      if (oldest.offered.size() == kTakenActorsMax) break;
    }
    if (oldest.offered.empty()) return false;
    type_.unheld_from = type_.check_deliveries_at = view_.now + kOfferTime;
    type_.taking.clear();
    ExamineBy(type_.unheld_from);
    return true;
  }

  // Keeps crashing messages from taking down one host after the other. Returns
  // whether any host may get an offer.
  bool ChooseHosts() {
    const auto& takers = store_.TakersOf(id_);
    // Two hosts may have crashed together with the previous leader.
    const auto is_silent = [this](const auto& taker) {
      return !view_.leases.HeardAsLeader(taker.first);
    };
    if (std::ranges::count_if(takers, is_silent) >= 2) {
      ExamineBy(view_.now + kDeliveryCheckInterval);
      return false;
    }
    const Interruption* last =
        view_.state.mailboxes().CautionOf(id_, view_.cluster_now);
    one_host_ = last != nullptr;
    if (one_host_) {
      const raft::Duration pause =
          view_.voter_missing ? kCrashPauseWithoutVoter : kCrashPause;
      if (view_.cluster_now < last->time + pause || takers.size() > 1 ||
          view_.now < type_.last_offer + (takers.empty() || view_.paced
                                              ? kOfferTime
                                              : kCautiousRound)) {
        ExamineBy(view_.now + kOfferTime);
        return false;
      }
    }
    for (Request& request : type_.waiting) {
      if (!one_host_ || takers.empty() ||
          takers.contains(request.asked.session)) {
        hosts_.push_back(&request);
      }
    }
    return !hosts_.empty();
  }

  void Scan(MessageStore::Line line) {
    const MessageStore::Actors& actors = store_.ActorsIn(id_, line);
    MessageStore::Position& cursor = type_.cursors[line];
    const ClusterTime now = view_.cluster_now;
    auto next = actors.lower_bound(cursor);
    withheld_ = false;
    for (size_t n = 0; next != actors.end(); ++n, ++scanned_) {
      if (hosts_.empty()) {
        if (n > 0 && type_.rotation % kExaminationsPerRewind == 0) cursor = {};
        return;
      }
      if (n == kScannedPerLineMax) {
        if (withheld_) return;
        cursor = next->first;
        return ExamineBy(view_.now);
      }
      const auto& [key, first] = next->second;
      if (first->IsDue(now)) {
        Consider(*key, *first);
        ++next;
        continue;
      }
      ExamineBy(view_.now + (first->due - now));
      if (line != MessageStore::kRetries) break;
      next = actors.lower_bound(
          {now + kRetryDelayMax + raft::Duration(1), ActorMessageId()});
    }
    // The beginning of the line may have changed in the meantime.
    if (cursor != MessageStore::Position()) ExamineBy(view_.now);
    cursor = {};
  }

  void Consider(const std::string& key, const ActorMessage& first) {
    const Record* const holder = view_.state.HolderOf(id_, key);
    if (holder == nullptr) return OfferToAny({.key = key}, first.interruptions);
    const auto actor = [&] {
      return DueActor{key, holder->pid(), holder->revision()};
    };
    for (Request* host : hosts_) {
      if (host->asked.session == holder->pid().session) {
        if (MayGet(*host, first.interruptions)) {
          Offer(host, actor(), first.interruptions);
        }
        return;
      }
    }
    // After an outage, the holder first gets its chance.
    const raft::Duration waited =
        view_.cluster_now - std::max(first.waits_since(), first.served);
    if (std::abs(waited.value()) >= kHolderPatience.value() &&
        view_.now >= view_.leases.leading_since() + kHolderPatience &&
        abandoned_.size() < kTakenActorsMax &&
        view_.state.MayReplace(*holder)) {
      abandoned_.emplace_back(actor(), first.interruptions);
    }
  }

  // A message that the next crash would park shares its host with no other
  // suspect, so that a harmless message is not parked with a crashing one.
  bool MayGet(const Request& host, uint8_t interruptions) {
    if (interruptions == 0) return true;
    if (!suspects_.has_value()) {
      suspects_.emplace();
      for (const auto& [position, actor] :
           store_.ActorsIn(id_, MessageStore::kTaken)) {
        uint8_t& most = (*suspects_)[actor.first->taker];
        most = std::max(most, actor.first->interruptions);
      }
    }
    const uint8_t most = (*suspects_)[host.asked.session];
    return most == 0 || std::max(most, interruptions) + 1 < kInterruptionsMax;
  }

  void OfferToAny(DueActor actor, uint8_t interruptions) {
    if (view_.now < type_.unheld_from) {
      withheld_ = true;
      return ExamineBy(type_.unheld_from);
    }
    const auto host = std::ranges::find_if(hosts_, [&](const Request* one) {
      return !one->asked.own_only && MayGet(*one, interruptions);
    });
    if (host == hosts_.end()) return;
    if (!std::exchange(offers_to_any_, true)) type_.taking.clear();
    Request* const chosen = *host;
    type_.taking.insert(chosen->asked.session);
    // The hosts get actors in turn, so that slow handlers use all of them.
    if (view_.paced) std::rotate(host, host + 1, hosts_.end());
    Offer(chosen, std::move(actor), interruptions);
  }

  // An actor can be in several lines.
  void Offer(Request* host, DueActor actor, uint8_t interruptions) {
    if (!offered_.insert(actor.key).second) return;
    offers_ = true;
    if (interruptions > 0) (*suspects_)[host->asked.session] = interruptions;
    host->offered.push_back(std::move(actor));
    if (one_host_) hosts_ = {host};
    if (!HasRoom(*host)) std::erase(hosts_, host);
  }

  const View& view_;
  const MessageStore& store_;
  const Revision id_;
  Type& type_;
  std::vector<Request*> hosts_;  // that may get more
  std::vector<std::pair<DueActor, uint8_t>> abandoned_;
  // The most interruptions of a message that each host has, or is offered.
  std::optional<std::map<SessionId, uint8_t>> suspects_;
  std::set<std::string> offered_;
  int64_t scanned_ = 0;
  bool one_host_ = false;
  bool offers_ = false;
  bool offers_to_any_ = false;
  bool withheld_ = false;  // an unheld actor of the line, until `unheld_from`
};

void DueRequests::Add(Request request) {
  Type& type = types_[request.asked.registry];
  type.examine_at = deadline_ = raft::Time();
  // A host asks again only after its Take.
  if (type.taking.erase(request.asked.session) > 0 && type.taking.empty()) {
    type.unheld_from = raft::Time();
  }
  ++of_connection_[request.connection];
  type.waiting.push_back(std::move(request));
  ++size_;
}

void DueRequests::Drop(ConnectionId connection) {
  if (of_connection_.erase(connection) == 0) return;
  for (auto& [name, type] : types_) {
    size_ -= std::erase_if(type.waiting, [connection](const Request& request) {
      return request.connection == connection;
    });
  }
}

void DueRequests::TakeFinished(const View& view, Type* type,
                               std::vector<Request>* out) {
  size_t kept = 0;
  for (Request& request : type->waiting) {
    const bool may_time_out = !view.paced || out->size() < kTimeoutsPerRunMax;
    if (request.offered.empty() &&
        (view.now < request.until || !may_time_out)) {
      Request& place = type->waiting[kept++];
      if (&place != &request) place = std::move(request);
      continue;
    }
    const auto count = of_connection_.find(request.connection);
    if (--count->second == 0) of_connection_.erase(count);
    out->push_back(std::move(request));
  }
  type->waiting.resize(kept);
}

std::vector<DueRequests::Request> DueRequests::TakeAnswered(const View& view) {
  if (view.now < rest_until_) {
    deadline_ = rest_until_;
    return {};
  }
  if (view.paced && size_ > kRequestsWithoutRest) {
    rest_until_ = view.now +
                  raft::Micros(kRestPerRequestUs * static_cast<int64_t>(size_));
  }
  const StateMachine& state = view.state;
  const bool changed = std::exchange(seen_, state.applied()) != state.applied();
  std::vector<Request> answered;
  deadline_ = raft::Time::Never();
  for (auto& [name, type] : types_) {
    if (type.waiting.empty()) continue;
    const Revision id = state.CreatedOf(name).value_or(Revision());
    if (!view.clock_settled) type.rest_until = view.now + kOfferTime;
    if (!state.messages().Has(id) || !view.leases.leading()) {
      type.examine_at = raft::Time::Never();
    } else if (view.now < type.rest_until) {
      type.examine_at = changed ? type.rest_until
                                : std::max(type.examine_at, type.rest_until);
    } else if (changed || type.examine_at <= view.now) {
      type.examine_at = view.now + kExamineInterval;
      Examination(view, id, &type).Run();
    }
    TakeFinished(view, &type, &answered);
    for (Request& request : type.waiting) {
      if (view.leases.leading() && !state.HasSession(request.asked.session)) {
        request.until = std::min(request.until, view.now + kEndedSessionWait);
      }
      deadline_ = std::min({deadline_, request.until, type.examine_at});
    }
  }
  std::erase_if(types_, [&state](const auto& one) {
    return one.second.waiting.empty() &&
           !state.messages().Has(
               state.CreatedOf(one.first).value_or(Revision()));
  });
  size_ -= answered.size();
  return answered;
}

std::vector<DueRequests::Request> DueRequests::TakeAll() {
  std::vector<Request> all;
  for (auto& [name, type] : std::exchange(types_, {})) {
    std::ranges::move(type.waiting, std::back_inserter(all));
  }
  size_ = 0;
  of_connection_.clear();
  return all;
}

}  // namespace raregistry::registry
