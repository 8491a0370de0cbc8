#include "sim/contracts/call_service.h"

#include <algorithm>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "registry/actors/activations.h"
#include "registry/actors/actor_environment.h"
#include "registry/actors/batch_execution.h"
#include "registry/calls/calls.h"

namespace raregistry::sim {
namespace {

// A host declines an actor whose messages only other hosts can run.
bool HasStandIn(const HostTable& table, const HostTable::Host& full) {
  const registry::HostActors& settings = full.settings;
  return settings.delivery_threads == 0 ||
         std::ranges::any_of(table.hosts(), [&settings](const auto& one) {
           const auto serves = [&](const std::string& method) {
             return one.second.Serves(settings.type, method);
           };
           return one.second.settings.delivery_threads > 0 &&
                  std::ranges::all_of(settings.methods, serves);
         });
}

}  // namespace

void CallService::OnStart(Process caller, const registry::StartMessage& start,
                          raft::Time now, uint32_t slots) {
  if (!calm_->begun()) {
    return;
  }
  Call call{start.registry,
            start.key,
            start.method,
            calm_->now(),
            (start.deadline - now).value(),
            slots,
            start.relayed.has_value()};
  call.excused = call.timeout_us < calm_->least_timeout_us() ||
                 (call.method.has_value() && HostFor(call) == nullptr);
  calls_[{caller, start.message}] = std::move(call);
}

bool CallService::IsJudged(const Call& call) const {
  return !call.excused && calm_->Covers(call.began, Calm::kProgramsSettleUs);
}

// The other programs do not know of a host that has only just started. An actor
// that all known hosts have refused does not move again at once.
bool CallService::StaysOnOldHost(const Call& call) const {
  if (!call.method.has_value()) {
    return false;
  }
  Instant chosen_at = hosts_->RefusedAt(call.key);
  if (chosen_at == Instant() ||
      call.began - chosen_at >= registry::kFirstRequestWait.value()) {
    chosen_at = call.began;
  }
  return std::ranges::none_of(hosts_->hosts(), [&](const auto& one) {
    return one.second.Serves(call.registry, *call.method) &&
           chosen_at - one.second.changed_at >
               kSecond / 10 + calm_->distance_us();
  });
}

// The slack allows for one move. If the actor moves on during the call, as for
// its messages after a move for a method, the call needs that slack again.
bool CallService::ExpiredInSecondMove(const Call& call) const {
  if (!call.method.has_value() || calm_->distance_us() == 0) {
    return false;
  }
  const auto [first, second] = hosts_->MovedAt(call.registry, call.key);
  // The caller's clock may be 5% fast.
  return first != Instant() && second > call.began &&
         call.began - first < calm_->slack_us() &&
         call.timeout_us < calm_->least_timeout_us() + calm_->slack_us() &&
         calm_->now() - call.began >= call.timeout_us * 95 / 100;
}

bool CallService::HasFailed(const Call& call,
                            const registry::MessageDone& done) const {
  // An HTTP client may repeat a call after it has let its session expire.
  if (call.relayed && done.text.starts_with(registry::kCallerSessionEnded)) {
    return false;
  }
  switch (done.error) {
    case registry::Error::kUnavailable:
      return !ExpiredInSecondMove(call);
    case registry::Error::kNotFound:
      return call.method.has_value();
    case registry::Error::kOutcomeUnknown:
      // The server's handler has run, and this is its result.
      if (!call.method.has_value() &&
          done.text.starts_with(registry::kServerFailed)) {
        return false;
      }
      // Its handler may still run, and a volatile actor keeps the changes of a
      // handler that throws.
      return hosts_->BusyAt(call.registry, call.key) < calm_->now() &&
             hosts_->ThrewAt(call.registry, call.key) < call.began &&
             !ExpiredInSecondMove(call);
    case registry::Error::kInvalid:
      // Only a durable actor moves to a host that has the method.
      return done.text.starts_with(registry::kNoSuchMethod) &&
             !StaysOnOldHost(call) &&
             std::ranges::all_of(hosts_->hosts(), [&call](const auto& one) {
               const HostTable::Host& host = one.second;
               return host.settings.type != call.registry ||
                      host.settings.durable;
             });
    default:
      return false;
  }
}

void CallService::OnDone(Process caller, const registry::MessageDone& done) {
  const auto found = calls_.find({caller, done.message});
  if (found == calls_.end()) {
    return;
  }
  const Call& call = found->second;
  const bool failed = HasFailed(call, done);
  if (failed && call.method.has_value() && IsJudged(call)) {
    ExamineType(call.registry);
  }
  if (IsJudged(call)) {
    violations_->Judged("untouched_calls_succeed");
    if (failed) {
      Fail("untouched_calls_succeed", caller, call,
           "fails without a fault: " + done.text);
    }
  }
  calls_.erase(found);
}

void CallService::OnExit(Process caller) {
  std::erase_if(
      calls_, [caller](const auto& one) { return one.first.first == caller; });
}

const HostTable::Host* CallService::HostFor(const Call& call) const {
  for (const auto& [id, host] : hosts_->hosts()) {
    if (host.Serves(call.registry, *call.method)) {
      return &host;
    }
  }
  return nullptr;
}

void CallService::Examine() {
  std::set<std::string> types;
  for (const auto& [id, call] : calls_) {
    if (call.method.has_value()) {
      types.insert(call.registry);
    }
  }
  for (const std::string& type : types) {
    ExamineType(type);
  }
}

// All actors of a type may be on the host with the fewest threads.
void CallService::ExamineType(const std::string& type) {
  const Instant now = calm_->now();
  int64_t threads = INT64_MAX;
  int64_t batches = 0;
  int64_t work_us = 0;
  int64_t read_delay_us = 0;
  bool needs_full_host = false;
  std::map<std::string, int64_t> ahead_us;  // by key
  for (const auto& [id, host] : hosts_->hosts()) {
    if (host.settings.type == type) {
      threads = std::min(threads, static_cast<int64_t>(host.settings.threads));
      read_delay_us = std::max(read_delay_us, host.read_delay_us);
      needs_full_host |= !host.has_room && !HasStandIn(*hosts_, host);
      batches += std::ssize(host.batches);
      for (const auto& [activation, batch] : host.batches) {
        work_us += batch.running_us;
        ahead_us[batch.key] += batch.running_us;
      }
    }
  }
  std::vector<std::pair<Process, Call*>> open;
  std::map<Process, uint32_t> of_caller;
  for (auto& [id, call] : calls_) {
    if (call.method.has_value() && call.registry == type) {
      open.emplace_back(id.first, &call);
      ++of_caller[id.first];
      // It may need a save or a confirmation of its own, and pass older calls.
      ahead_us[call.key] += read_delay_us + calm_->distance_us();
      work_us += hosts_->RunTimeUs(type, call.key, *call.method);
    }
  }
  Peak& peak = peaks_[type];
  if (work_us / threads >= peak.needed_us ||
      now - peak.at > Calm::kProgramsSettleUs) {
    peak = {work_us / threads, now};
  }
  std::ranges::stable_sort(open, {},
                           [](const auto& one) { return one.second->began; });
  for (const auto& [caller, call] : open) {
    const int64_t own_us = (ahead_us[call->key] +=
                            hosts_->RunTimeUs(type, call->key, *call->method));
    const Instant broken_at = hosts_->BrokenAt(type, call->key);
    call->excused |= std::max(own_us, peak.needed_us) >= call->timeout_us / 2 ||
                     HostFor(*call) == nullptr || needs_full_host ||
                     of_caller[caller] > call->slots ||
                     (broken_at != Instant() &&
                      call->began - broken_at < Calm::kProgramsSettleUs);
    call->idle_since =
        std::max(call->idle_since,
                 batches >= threads ? now : hosts_->BusyAt(type, call->key));
    if (!IsJudged(*call)) {
      continue;
    }
    violations_->Judged("calls_do_not_wait");
    if (now - call->idle_since > calm_->longest_wait_us()) {
      Fail("calls_do_not_wait", caller, *call,
           "still waits beside an idle host");
    }
  }
}

void CallService::Fail(const char* rule, Process caller, const Call& call,
                       const std::string& text) {
  std::string all =
      absl::StrCat("the call of client ", caller, " to ", call.registry, "/",
                   call.key, " (", call.method.value_or("a server"),
                   ", timeout ", call.timeout_us / kMillisecond, " ms), after ",
                   (calm_->now() - call.began) / kMillisecond, " ms, ", text);
  if (call.method.has_value()) {
    absl::StrAppend(&all, "; client ", HostFor(call)->process,
                    " could have served it, and the open calls needed at most ",
                    peaks_[call.registry].needed_us / kMillisecond, " ms");
  }
  violations_->Add(Violation::Kind::kLiveness, rule, all);
}

}  // namespace raregistry::sim
