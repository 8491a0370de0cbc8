#include "sim/contracts/host_audit.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"

namespace raregistry::registry {
namespace {

using Stage = BatchStatus::Stage;

// Keeps the first difference.
class Differences {
 public:
  void Compare(const char* what, uint64_t kept, uint64_t rebuilt) {
    if (kept != rebuilt && text_.empty()) {
      text_ = absl::StrCat("counts ", kept, " ", what, " instead of ", rebuilt);
    }
  }
  void Require(bool holds, const Activation& actor, const char* otherwise) {
    if (!holds && text_.empty()) {
      text_ = absl::StrCat("has the actor ", actor.key, ", ", otherwise);
    }
  }
  void Add(std::string text) {
    if (text_.empty()) {
      text_ = std::move(text);
    }
  }
  const std::string& text() const { return text_; }

 private:
  std::string text_;
};

}  // namespace

template <typename F>
void HostAudit::ForEachObject(ActorHostId id, const F& visit) const {
  for (const auto& [key, actor] : hosting_.activations_.keys(id)) {
    const auto found = hosting_.batches_.objects_.find(actor.value());
    if (found != hosting_.batches_.objects_.end()) {
      visit(hosting_.activations_.actors_.at(actor.value()), found->second);
    }
  }
}

std::string HostAudit::WhyInconsistent() const {
  Differences found;
  size_t actors = 0;
  for (const auto& [id, type] : hosting_.types_) {
    actors += hosting_.activations_.keys(id).size();
    found.Add(WhyWrongActivations(id));
    if (found.text().empty()) {
      found.Add(WhyWrongBatches(id));
      found.Add(WhyWrongShares(id));
      found.Add(WhyWrongDeliveries(id));
    }
  }
  found.Compare("activations", hosting_.activations_.actors_.size(), actors);
  if (found.text().empty()) {
    found.Add(WhyWrongQueues());
  }
  size_t save_bytes = 0;
  for (const auto& [id, bytes] : hosting_.batches_.saves_) {
    save_bytes += bytes;
  }
  found.Compare("bytes of saves", hosting_.batches_.save_bytes_, save_bytes);
  return found.text();
}

std::string HostAudit::WhyWrongActivations(ActorHostId id) const {
  const auto& actors = hosting_.activations_.actors_;
  for (const auto& [key, activation] : hosting_.activations_.keys(id)) {
    const auto actor = actors.find(activation.value());
    if (actor == actors.end() || actor->second.key != key ||
        actor->second.host != id) {
      return "has a wrong activation in its index for the key " + key;
    }
  }
  return "";
}

std::string HostAudit::WhyWrongQueues() const {
  const CallQueues& queues = hosting_.calls_;
  Differences found;
  size_t all_bytes = 0;
  size_t checks = 0;
  for (const auto& [host, type] : hosting_.types_) {
    size_t requests = 0;
    for (const auto& [key, id] : hosting_.activations_.keys(host)) {
      const auto entry = queues.calls_of_.find(id.value());
      if (entry == queues.calls_of_.end()) {
        continue;
      }
      const CallQueues::Calls& calls = entry->second;
      size_t bytes = 0;
      for (const auto* list : {&calls.queue, &calls.batch}) {
        requests += list->size();
        for (const CallQueues::Request& request : *list) {
          bytes += request.call.text->size() + kActorOverheadBytes;
        }
      }
      found.Compare("bytes of an actor's calls", calls.bytes, bytes);
      all_bytes += bytes;
      const bool timed = queues.checks_.contains({calls.check, id});
      checks += timed ? 1 : 0;
      found.Require(timed || calls.queue.empty(),
                    hosting_.activations_.actors_.at(id.value()),
                    "whose queued calls have no timer");
    }
    uint64_t counted = 0;
    for (const MethodCounts& method : type.load.Counts()) {
      counted += method.queued;
    }
    found.Compare("queued calls", counted, requests);
  }
  found.Compare("bytes of queued calls", queues.queued_bytes_, all_bytes);
  found.Compare("timers of queues", queues.checks_.size(), checks);
  return found.text();
}

std::string HostAudit::WhyWrongBatches(ActorHostId id) const {
  const Batches& batches = hosting_.batches_;
  const Batches::Host& host = batches.hosts_.at(id);
  if (!std::ranges::is_heap(host.deferred, std::greater<>())) {
    return "has deferred actors that do not form a heap";
  }
  const std::set places(host.deferred.begin(), host.deferred.end());
  const std::set to_save(batches.to_save_.begin(), batches.to_save_.end());
  Batches::Host rebuilt;
  Differences found;
  ForEachObject(id, [&](const Activation& actor, const Batches::Object& one) {
    const BatchStatus& status = one.status;
    rebuilt.objects += status.has_object;
    rebuilt.running += status.stage == Stage::kRunning;
    rebuilt.nested += one.runs_calls && one.call.nested;
    rebuilt.stopping +=
        status.has_object && actor.phase == Activation::Phase::kStopping;
    rebuilt.waiting += one.waiting;
    found.Require(
        !status.deferred || places.contains({one.turn.claim.tag, actor.id}),
        actor, "which is deferred, but has no place in the heap");
    found.Require(status.deferred || !one.waiting, actor,
                  "which waits for its turn, but is not deferred");
    found.Require(
        status.stage != Stage::kWaitingToSave || to_save.contains(actor.id),
        actor, "whose save is in no queue");
  });
  found.Compare("objects", host.objects, rebuilt.objects);
  found.Compare("running batches", host.running, rebuilt.running);
  found.Compare("nested batches", host.nested, rebuilt.nested);
  found.Compare("stop hooks", host.stopping, rebuilt.stopping);
  found.Compare("waiting actors", host.waiting, rebuilt.waiting);
  return found.text();
}

std::string HostAudit::WhyWrongShares(ActorHostId id) const {
  const ThreadShares& shares = hosting_.batches_.hosts_.at(id).shares;
  std::map<uint64_t, ThreadShares::Caller> callers;
  uint64_t total = 0;
  uint64_t paying = 0;
  size_t slow = 0;
  size_t probes = 0;
  const auto add = [&](const ThreadShares::Claim& claim) {
    callers[claim.caller.value()].weight += claim.counted;
    ++callers[claim.caller.value()].keys;
    total += claim.counted;
    paying += claim.pays ? claim.counted : 0;
    slow += claim.slow;
    probes += claim.probe;
  };
  ForEachObject(id, [&](const Activation&, const Batches::Object& one) {
    if (one.runs_calls) {
      add(one.claim);
    }
    if (one.waiting) {
      add(one.turn.claim);
    }
  });
  Differences found;
  found.Compare("us of claims", shares.total_weight_, total);
  found.Compare("us of claims in debt", shares.paying_weight_, paying);
  found.Compare("slow claims", shares.slow_, slow);
  found.Compare("probes", shares.probes_, probes);
  found.Compare("busy callers", shares.callers_.size(), callers.size());
  for (const auto& [session, rebuilt] : callers) {
    const auto kept = shares.callers_.find(session);
    const auto own =
        kept == shares.callers_.end() ? ThreadShares::Caller() : kept->second;
    found.Compare("keys of a caller", own.keys, rebuilt.keys);
    found.Compare("us of a caller's claims", own.weight, rebuilt.weight);
  }
  return found.text();
}

std::string HostAudit::WhyWrongDeliveries(ActorHostId host) const {
  const Deliveries::Intake& intake = hosting_.deliveries_.intakes_.at(host);
  const DeliveryThreads& threads = intake.threads;
  Differences found;
  size_t open = 0;
  size_t committing = 0;
  size_t holders = 0;
  size_t waiting = 0;
  for (const auto& [key, id] : hosting_.activations_.keys(host)) {
    const Activation& actor = hosting_.activations_.actors_.at(id.value());
    const bool delivers = hosting_.deliveries_.deliveries_.contains(id.value());
    found.Require(
        actor.pinned == delivers && intake.open.contains(id) == delivers, actor,
        "whose pin does not match its delivery");
    if (delivers) {
      ++open;
      committing += intake.committing.count(id);
      holders += threads.holders_.count(id);
      waiting += threads.positions_.count(id);
    }
  }
  found.Compare("open deliveries", intake.open.size(), open);
  found.Compare("committing deliveries", intake.committing.size(), committing);
  found.Compare("deliveries with a thread", threads.holders_.size(), holders);
  found.Compare("waiting deliveries", threads.waiting_.size(), waiting);
  found.Compare("places of deliveries", threads.positions_.size(), waiting);
  return found.text();
}

// A batch returns its calls to the queue, and each actor may have one call
// beyond the limit on bytes.
std::string HostAudit::WhyOverBounds() const {
  size_t bytes = 0;
  size_t longest = 0;
  for (const auto& [id, calls] : hosting_.calls_.calls_of_) {
    longest = std::max(longest, calls.queue.size());
    size_t position = 0;
    for (const CallQueues::Request& request : calls.queue) {
      bytes += ++position > kSavedCallsMax + 1 ? request.call.text->size() : 0;
    }
  }
  if (bytes > 2 * options_.queued_bytes_max) {
    return absl::StrCat("queues more than ", bytes, " bytes of calls");
  }
  if (longest > options_.queue_max + kSavedCallsMax) {
    return absl::StrCat("queues ", longest, " calls for one actor");
  }
  size_t largest = 0;
  for (const auto& [id, size] : hosting_.batches_.saves_) {
    largest = std::max(largest, size);
  }
  if (hosting_.batches_.save_bytes_ > options_.save_bytes_max + largest) {
    return absl::StrCat("has saves of ", hosting_.batches_.save_bytes_,
                        " bytes in flight");
  }
  return "";
}

bool HostAudit::HasFullQueue() const {
  return hosting_.calls_.queued_bytes_ >= options_.queued_bytes_max / 8 * 7 ||
         std::ranges::any_of(
             hosting_.calls_.calls_of_, [this](const auto& one) {
               return one.second.queue.size() >= options_.queue_max;
             });
}

std::string HostAudit::WhyWorkWaits() const {
  const CallQueues& queues = hosting_.calls_;
  const auto may_run = [&queues](const CallQueues::Request& request) {
    return !queues.congested_.contains(request.ticket.connection);
  };
  Differences found;
  for (const auto& [id, type] : hosting_.types_) {
    // A quarter of the batches may be kept for actors that can pass the others.
    const uint64_t most = type.settings.batches_max;
    const bool has_room =
        !type.condition.stuck() &&
        hosting_.batches_.hosts_.at(id).running + most / 4 < most;
    ForEachObject(id, [&](const Activation& actor, const Batches::Object& one) {
      const auto calls = queues.calls_of_.find(actor.id.value());
      found.Require(!has_room || !one.status.IsFree(actor) ||
                        calls == queues.calls_of_.end() ||
                        std::ranges::none_of(calls->second.queue, may_run),
                    actor, "whose calls wait although it could run them");
      found.Require(
          one.status.stage != Stage::kWaitingToSave ||
              hosting_.batches_.save_bytes_ >= options_.save_bytes_max,
          actor, "whose save waits although it could be sent");
    });
    const DeliveryThreads& threads =
        hosting_.deliveries_.intakes_.at(id).threads;
    if (!threads.waiting_.empty() &&
        threads.holders_.size() < type.settings.delivery_threads) {
      found.Add("lets a delivery wait beside a free thread");
    }
  }
  return found.text();
}

}  // namespace raregistry::registry
