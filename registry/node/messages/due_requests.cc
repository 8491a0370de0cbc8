#include "registry/node/messages/due_requests.h"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "registry/node/messages/wait_explanation.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kOfferTime = raft::Millis(10);
constexpr raft::Duration kDeliveryCheckInterval = raft::Millis(50);
constexpr raft::Duration kAdviceInterval = raft::Millis(100);
// Notices a change of the clocks.
constexpr raft::Duration kExamineInterval = raft::Millis(500);
constexpr size_t kUrgedMax = 256;
constexpr size_t kScannedPerLineMax = 512;
constexpr int64_t kRestPerScannedUs = 5;
// A scan that keeps filling the hosts returns to the beginning of its line in
// one of so many examinations.
constexpr uint32_t kExaminationsPerRewind = 8;
// A host whose session has ended asks again, with its new session.
constexpr raft::Duration kEndedSessionWait = raft::Millis(100);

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
  if (view.legacy_scheduling) {
    std::rotate(lines.begin(), lines.begin() + examination % lines.size(),
                lines.end());
  } else if (phase == kExaminationsPerRetriesFirst - 1) {
    std::ranges::reverse(lines);
  } else if (phase % 2 == 1) {
    std::swap(lines[0], lines[1]);
  }
  return lines;
}

// A host without room polls at a fixed rate, which limits its advice.
bool AsksOften(const DueRequests::Request& request) {
  return request.asked.host.threads != DueActors::Threads::kBusy;
}

size_t RoomOf(const DueRequests::Request& request) {
  const uint32_t limit = request.asked.limit;
  if (request.asked.host.threads == DueActors::Threads::kBusy) return 0;
  const size_t all =
      limit == 0 ? kTakenActorsMax : std::min<size_t>(limit, kTakenActorsMax);
  return all - std::min(all, request.offered.size());
}

}  // namespace

// Fills in the offers for one type.
class DueRequests::Examination {
 public:
  Examination(const View& view, const std::string& name, Type* type,
              Allowances* allowances)
      : view_(view),
        store_(view.state.messages()),
        name_(name),
        id_(view.state.TypeOf(name)),
        type_(*type),
        allowances_(*allowances) {}

  void Run() {
    if (OfferInterrupted()) return;
    allowances_.Update(view_, name_);
    const MessageStore::Line last_runs =
        Allowances::LineOfLastRuns(view_.state);
    OfferLastRun(last_runs);
    if (!ChooseHosts()) return;
    for (const auto line :
         {MessageStore::kInterruptedTwice, MessageStore::kInterruptedOnce}) {
      if (line != last_runs) Scan(line);
    }
    for (const MessageStore::Line line :
         LinesInOrder(view_, type_.rotation++)) {
      Scan(line);
    }
    const bool had_offers = offers_;
    for (Overdue& one : overdue_) {
      if (one.holder == nullptr && (!view_.legacy_scheduling || !had_offers)) {
        OfferToAny(std::move(one.actor), one.first->crashes());
      }
    }
    AdviseHolders();
    if (offers_to_any_) type_.unheld_from = view_.now + kOfferTime;
    if (offers_) {
      ExamineBy(view_.now + kOfferTime);
    } else {
      type_.rest_until =
          view_.now + raft::Duration(kRestPerScannedUs * scanned_);
    }
  }

 private:
  struct Host {
    Request* request;
    Allowance allowance;

    bool TakesOthers(int crashes) const {
      return !request->asked.own_only && Admits(allowance, crashes);
    }
  };
  // An actor whose holder has left it waiting. Without a `holder` that can be
  // advised to hand it over, it is taken away.
  struct Overdue {
    DueActor actor;
    const ActorMessage* first;
    const Host* holder = nullptr;
  };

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
      if (oldest.offered.size() == view_.Batch(kTakenActorsMax)) break;
    }
    if (oldest.offered.empty()) return false;
    type_.unheld_from = type_.check_deliveries_at = view_.now + kOfferTime;
    type_.taking.clear();
    ExamineBy(type_.unheld_from);
    return true;
  }

  // The actor is taken from its holder, because calls would bring an actor
  // that was handed over straight back.
  void OfferLastRun(MessageStore::Line line) {
    // An actor is in no line while it runs other messages.
    if (view_.now < type_.last_run_seen + kLongCrashWait &&
        store_.First(id_, type_.last_run, line) != nullptr &&
        store_.First(id_, type_.last_run, MessageStore::kTaken) != nullptr) {
      allowances_.Reserve(view_, name_);
      ExamineBy(view_.now + kDeliveryCheckInterval);
    }
    size_t seen = 0;
    for (const auto& [position, actor] : store_.ActorsIn(id_, line)) {
      if (seen++ == view_.Batch(kTakenActorsMax)) return;
      ExamineBy(view_.now + kDeliveryCheckInterval);
      const Record* const holder = view_.state.HolderOf(id_, *actor.key);
      if (!actor.first->IsDue(view_.cluster_now) ||
          (holder != nullptr && !view_.state.MayReplace(*holder))) {
        continue;
      }
      type_.last_run = *actor.key;
      type_.last_run_seen = view_.now;
      const SessionId session = allowances_.Reserve(view_, name_);
      const auto host = std::ranges::find_if(type_.waiting, [&](auto& one) {
        return one.asked.session == session && RoomOf(one) > 0 &&
               !one.asked.own_only;
      });
      if (session == SessionId() || host == type_.waiting.end() ||
          allowances_.Judge(view_, name_, session).allowance !=
              Allowance::kLastRun) {
        return;
      }
      host->offered.push_back({.key = *actor.key});
      if (holder != nullptr) {
        host->offered.back() = {*actor.key, holder->pid(), holder->revision()};
      }
      type_.last_run_taken_by = view_.now + kPatience;
      return;
    }
  }

  // Returns whether any host may get an offer.
  bool ChooseHosts() {
    if (view_.now < type_.last_run_taken_by) offered_.insert(type_.last_run);
    std::erase_if(type_.urged, [this](const auto& one) {
      return view_.now >= one.second + kLongCrashWait;
    });
    all_hosts_.reserve(type_.waiting.size());
    for (Request& request : type_.waiting) {
      if (!request.offered.empty()) continue;
      const Allowances::Verdict verdict =
          allowances_.Judge(view_, name_, request.asked.session);
      if (verdict.cause != Allowances::Verdict::Cause::kNone) {
        ExamineBy(view_.now + kDeliveryCheckInterval);
      }
      Host& host = all_hosts_.emplace_back(Host{&request, verdict.allowance});
      if (RoomOf(request) > 0 && Admits(host.allowance, 0)) {
        hosts_.push_back(&host);
      }
    }
    return !hosts_.empty();
  }

  void Scan(MessageStore::Line line) {
    const MessageStore::Actors& actors = store_.ActorsIn(id_, line);
    const int crashes = MessageStore::CrashesIn(line);
    const auto admits = [crashes](const Host* host) {
      return Admits(host->allowance, crashes);
    };
    if (crashes > 0 &&
        (actors.empty() || std::ranges::none_of(hosts_, admits))) {
      return;
    }
    MessageStore::Position& cursor = type_.cursors[line];
    const ClusterTime now = view_.cluster_now;
    auto next = actors.lower_bound(cursor);
    withheld_ = false;
    // It is due, but was withheld, or its holder is not asking just now.
    std::optional<MessageStore::Position> first_passed;
    for (size_t n = 0; next != actors.end(); ++n, ++scanned_) {
      if (hosts_.empty()) {
        // The offered actors stay in the line until their Take commits.
        if (n > 0 && view_.raft.config().behavior.advances_offers()) {
          cursor = first_passed.value_or(next->first);
        }
        if (n > 0 && type_.rotation % kExaminationsPerRewind == 0) cursor = {};
        return;
      }
      if (n == view_.Batch(kScannedPerLineMax)) {
        if (withheld_) return;
        cursor = next->first;
        return ExamineBy(view_.now);
      }
      const auto& [key, first] = next->second;
      if (first->IsDue(now)) {
        const size_t offered = offered_.size();
        Consider(*key, *first);
        if (offered_.size() == offered && !first_passed.has_value()) {
          first_passed = next->first;
        }
        ++next;
        continue;
      }
      ExamineBy(view_.now + (first->due - now));
      if (line < MessageStore::kRetries) break;
      next = actors.lower_bound(
          {now + kRetryDelayMax + raft::Duration(1), ActorMessageId()});
    }
    // The beginning of the line may have changed in the meantime.
    if (cursor != MessageStore::Position()) ExamineBy(view_.now);
    cursor = {};
  }

  void Consider(const std::string& key, const ActorMessage& first) {
    const Record* const holder = view_.state.HolderOf(id_, key);
    if (holder == nullptr) return OfferToAny({.key = key}, first.crashes());
    for (Host* host : hosts_) {
      if (host->request->asked.session == holder->pid().session &&
          Admits(host->allowance, first.crashes())) {
        if (Waited(first) >= PatienceWith(*host->request)) Urge(first);
        return Offer(host, {key, holder->pid(), holder->revision()});
      }
    }
    if (overdue_.size() < view_.Batch(kTakenActorsMax)) {
      NoteIfOverdue(key, first, *holder);
    }
  }

  raft::Duration PatienceWith(const Request& request) const {
    const DueActors::Host& host = request.asked.host;
    return host.threads == DueActors::Threads::kNone &&
                   view_.raft.config().behavior.urges_hosts_without_threads()
               ? host.patience
               : kOldHostPatience;
  }

  // After an outage, the holder first gets its chance.
  raft::Duration Waited(const ActorMessage& first) const {
    const raft::Duration waited =
        view_.cluster_now - std::max(first.waits_since(), first.served);
    return std::min(raft::Duration(std::abs(waited.value())),
                    view_.now - view_.leading_since);
  }

  void Urge(const ActorMessage& first) {
    if (type_.urged.size() == kUrgedMax) return;
    type_.urged.try_emplace({first.modified, first.id}, view_.now);
  }

  void NoteIfOverdue(const std::string& key, const ActorMessage& first,
                     const Record& holder) {
    const SessionId session = holder.pid().session;
    const Allowances::Host* known = allowances_.Find(name_, session);
    const bool hands_over = known != nullptr && known->hands_over();
    if (hands_over) ExamineBy(view_.now + kAdviceInterval);
    if (Waited(first) < (hands_over ? known->patience() : kOldHostPatience)) {
      return;
    }
    const Host* advised = nullptr;
    // Even a host that responds cannot hand over an actor whose code hangs.
    const auto urged = type_.urged.find({first.modified, first.id});
    if (hands_over && known->IsPresent(view_.now) &&
        (urged == type_.urged.end() ||
         view_.now < urged->second + kOldHostPatience)) {
      const auto host = std::ranges::find_if(all_hosts_, [&](const Host& one) {
        return one.request->asked.session == session;
      });
      if (host == all_hosts_.end() ||
          (AsksOften(*host->request) && view_.now < type_.advise_at)) {
        return;
      }
      advised = &*host;
    }
    if (!view_.state.MayReplace(holder)) return;
    overdue_.push_back(
        {{key, holder.pid(), holder.revision()}, &first, advised});
  }

  // Holders give up only as many actors as other hosts have room for.
  void AdviseHolders() {
    size_t advised = 0;
    for (Overdue& one : overdue_) {
      if (one.holder == nullptr) continue;
      size_t room = 0;
      for (const Host* host : hosts_) {
        if (host == one.holder || !host->TakesOthers(one.first->crashes())) {
          continue;
        }
        room += RoomOf(*host->request);
        if (room > advised) break;
      }
      std::vector<DueActor>& offer = one.holder->request->offered;
      if (room <= advised || !offered_.insert(one.actor.key).second) continue;
      one.actor.advice = Admits(one.holder->allowance, one.first->crashes())
                             ? DueActor::Advice::kMoveUnlessRunning
                             : DueActor::Advice::kMove;
      offer.push_back(std::move(one.actor));
      Urge(*one.first);
      ++advised;
      if (AsksOften(*one.holder->request)) {
        type_.advise_at = view_.now + kAdviceInterval;
      }
    }
  }

  void OfferToAny(DueActor actor, int crashes) {
    if (view_.now < type_.unheld_from) {
      withheld_ = true;
      return ExamineBy(type_.unheld_from);
    }
    const auto host = std::ranges::find_if(
        hosts_, [&](const Host* one) { return one->TakesOthers(crashes); });
    if (host == hosts_.end()) return;
    if (!std::exchange(offers_to_any_, true)) type_.taking.clear();
    Host* const chosen = *host;
    type_.taking.insert(chosen->request->asked.session);
    // The hosts get actors in turn, so that slow handlers use all of them.
    if (!view_.legacy_scheduling) std::rotate(host, host + 1, hosts_.end());
    Offer(chosen, std::move(actor));
  }

  // An actor can be in several lines.
  void Offer(Host* host, DueActor actor) {
    if (!offered_.insert(actor.key).second) return;
    offers_ = true;
    host->request->offered.push_back(std::move(actor));
    if (RoomOf(*host->request) == 0) std::erase(hosts_, host);
  }

  const View& view_;
  const MessageStore& store_;
  const std::string& name_;
  const Revision id_;
  Type& type_;
  Allowances& allowances_;
  std::vector<Host> all_hosts_;
  std::vector<Host*> hosts_;  // that may get more
  std::vector<Overdue> overdue_;
  std::set<std::string> offered_;
  int64_t scanned_ = 0;
  bool offers_ = false;
  bool offers_to_any_ = false;
  bool withheld_ = false;  // an unheld actor of the line, until `unheld_from`
};

void DueRequests::Add(Request request, raft::Time now) {
  allowances_.OnAsked(request.asked, now);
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

void DueRequests::Drop(ConnectionId connection, raft::Time now) {
  if (of_connection_.erase(connection) == 0) return;
  for (auto& [name, type] : types_) {
    size_ -= std::erase_if(type.waiting, [&](const Request& request) {
      if (request.connection != connection) return false;
      allowances_.OnAnswered(request.asked, now);
      return true;
    });
  }
}

void DueRequests::TakeFinished(const View& view, Type* type,
                               std::vector<Request>* out) {
  size_t kept = 0;
  for (Request& request : type->waiting) {
    const bool may_time_out =
        view.legacy_scheduling || out->size() < view.Batch(kTimeoutsPerRunMax);
    // Such a host learns the cluster's time from the response.
    if (!view.clock_settled && request.asked.host != DueActors::Host()) {
      request.until = std::max(request.until, view.now + kOfferTime);
    }
    if (request.offered.empty() &&
        (view.now < request.until || !may_time_out)) {
      Request& place = type->waiting[kept++];
      if (&place != &request) place = std::move(request);
      continue;
    }
    const auto count = of_connection_.find(request.connection);
    if (--count->second == 0) of_connection_.erase(count);
    allowances_.OnAnswered(request.asked, view.now);
    out->push_back(std::move(request));
  }
  type->waiting.resize(kept);
}

std::vector<DueRequests::Request> DueRequests::TakeAnswered(const View& view) {
  if (view.now < rest_until_) {
    deadline_ = rest_until_;
    return {};
  }
  if (!view.legacy_scheduling && size_ > view.Batch(kRequestsWithoutRest)) {
    rest_until_ = view.now +
                  raft::Micros(kRestPerRequestUs * static_cast<int64_t>(size_));
  }
  const StateMachine& state = view.state;
  const bool changed = std::exchange(seen_, state.applied()) != state.applied();
  const raft::Version before = std::exchange(version_, state.version());
  const bool upgraded = before != raft::Version() && before != version_;
  allowances_.Prune(view);
  std::vector<Request> answered;
  deadline_ = raft::Time::Never();
  for (auto& [name, type] : types_) {
    if (type.waiting.empty()) continue;
    const Revision id = state.CreatedOf(name).value_or(Revision());
    if (!view.clock_settled) type.rest_until = view.now + kOfferTime;
    if (!state.messages().Has(id) || !view.leading) {
      type.examine_at = raft::Time::Never();
    } else if (view.now < type.rest_until) {
      type.examine_at = changed ? type.rest_until
                                : std::max(type.examine_at, type.rest_until);
    } else if (changed || type.examine_at <= view.now) {
      type.examine_at = view.now + kExamineInterval;
      Examination(view, name, &type, &allowances_).Run();
    }
    // Hosts learn the cluster version from the response.
    for (size_t i = 0; upgraded && i < type.waiting.size(); ++i) {
      Request& request = type.waiting[i];
      if (request.asked.host != DueActors::Host()) request.until = view.now;
    }
    TakeFinished(view, &type, &answered);
    for (Request& request : type.waiting) {
      if (view.leading && !state.HasSession(request.asked.session)) {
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
  allowances_ = {};
  return all;
}

std::string DueRequests::Explain(const View& view, const std::string& type) {
  if (!view.leading || !view.state.messages().Has(view.state.TypeOf(type))) {
    return "";
  }
  std::vector<SessionId> asking;
  if (const auto found = types_.find(type); found != types_.end()) {
    for (const Request& request : found->second.waiting) {
      if (request.asked.host.threads == DueActors::Threads::kFree) {
        asking.push_back(request.asked.session);
      }
    }
  }
  allowances_.Update(view, type);
  return ExplainWait(view, allowances_, type, asking);
}

}  // namespace raregistry::registry
