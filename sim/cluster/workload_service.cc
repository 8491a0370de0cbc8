// The rules of a degraded cluster (scenario/degraded.cc): while the faults
// last, every client that reaches a healthy majority is served.
#include <algorithm>
#include <string>
#include <variant>

#include "sim/cluster/workload_internal.h"
#include "sim/world/durations.h"

namespace raregistry::sim {
namespace {

// The cluster needs a few election timeouts to replace a leader. A client
// leaves a silent node after at most 4 s, and spends up to 1 s on each node
// that it cannot dial. An election, the leader's first entry, a new session and
// the write take five syncs in a row, and each may wait for an earlier sync.
int64_t WriteGapMaxUs(int64_t sync_us) { return 10 * (kSecond + sync_us); }

// A follower has 5 s and four syncs to reach a commit index that it has noted.
// The previous measurement, before its disk became slow, can add another 5 s.
int64_t ViewAgeMaxUs(int64_t sync_us) {
  return 2 * (5 * kSecond + 2 * sync_us);
}

// Only these writes count, because a full disk still accepts removals.
bool IsRegistration(const registry::CallBody& body) {
  const auto* operation = std::get_if<registry::Operation>(&body);
  return operation != nullptr &&
         std::holds_alternative<registry::Register>(*operation);
}

}  // namespace

bool Workload::IsOwedService(const Client& client,
                             std::string_view checker) const {
  if (options_.degraded_sync_us == 0) return false;
  if (!client.cut_off_at.has_value()) return true;
  const int64_t back_us = scheduler_->now() - *client.cut_off_at;
  if (checker == "writes_commit") return back_us > 0;
  // A watcher may need as long as a writer to find a node.
  if (checker == "views_catch_up" &&
      back_us <= WriteGapMaxUs(options_.degraded_sync_us)) {
    return false;
  }
  // The lease may have run out meanwhile, but a committed write renews it.
  return !client.recovering;
}

void Workload::DemandService(const Client& client, std::string_view checker,
                             const std::string& text) {
  if (IsOwedService(client, checker)) {
    violations_->Add(Violation::Kind::kLiveness, checker,
                     client.self->client().options().nonce +
                         " reaches a healthy majority, but " + text);
  }
}

void Workload::Exempt(uint32_t client) {
  Client& cut_off = at(client);
  cut_off.served_at = scheduler_->now();
  cut_off.cut_off_at = cut_off.served_at;
  cut_off.recovering = true;
}

Workload::Wait Workload::WaitOf(uint32_t client) const {
  return {clients_[client]->served_at, clients_[client]->write_failure};
}

void Workload::CheckService(uint32_t client) {
  Client& served = at(client);
  if (!served.self.up()) {
    return;
  }
  const Instant now = scheduler_->now();
  const int64_t gap_us = WriteGapMaxUs(options_.degraded_sync_us);
  if (IsOwedService(served, "writes_commit")) {
    violations_->Judged("writes_commit");
  }
  // CheckLease would report the expiry of this session.
  const raft::Time valid_until = served.self->client().session_valid_until();
  if (IsOwedService(served, "names_kept") && valid_until != raft::Time() &&
      valid_until != raft::Time::Never()) {
    violations_->Judged("names_kept");
  }
  if (now - served.served_at > gap_us) {
    DemandService(served, "writes_commit",
                  "could not write for " + std::to_string(gap_us) +
                      " us; last failure: " + served.write_failure);
  }
  // A watcher that is sent away finds another node as fast as a writer.
  if (served.watching.has_value() && served.has_written &&
      served.watching->shown > registry::Revision()) {
    CheckViewAge(served, "views_catch_up", now - gap_us);
  }
  const bool writes = std::ranges::any_of(served.pending, [](const auto& call) {
    return IsRegistration(call.second.body);
  });
  if (!writes && !served.rebirth) {
    served.probe.body = registry::Operation(registry::Register{
        kUniqueRegistry, "probe-" + std::to_string(client), now.value()});
    served.due.push_back(&served.probe);
    served.self.Wake();
  }
}

void Workload::NoteService(Client* client, const Pending& pending,
                           const registry::CallResult& result) {
  if (options_.degraded_sync_us == 0 || !IsRegistration(pending.body)) {
    return;
  }
  // The workload has ended this client's session, and only the retry of that
  // command got a response. The client needs a restart, as after any such end.
  const auto* failure = std::get_if<registry::Failure>(&result);
  if (failure != nullptr && failure->detail == "the session was ended") {
    client->rebirth = true;
  }
  const bool denied =
      registry::ErrorOf(result) == registry::Error::kPermissionDenied;
  const bool committed =
      !denied && std::holds_alternative<registry::CommandReply>(result);
  client->has_written |= committed;
  if (committed && client->recovering && pending.asked > *client->cut_off_at) {
    client->recovering = false;
  }
  // Some clients have a wrong secret, but a valid secret must stay valid.
  if (committed || (denied && options_.accounts && !client->has_written)) {
    client->served_at = scheduler_->now();
    client->write_failure = "none";
  } else {
    client->write_failure = raft::Describe(result);
  }
}

void Workload::CheckViewAge(const Client& client, std::string_view checker,
                            Instant as_of) {
  if (IsOwedService(client, checker)) violations_->Judged(checker);
  const auto missing = committed_at_.upper_bound(client.watching->shown);
  if (missing != committed_at_.end() &&
      as_of - missing->second > ViewAgeMaxUs(options_.degraded_sync_us)) {
    DemandService(
        client, checker,
        "its view lacks revision " + std::to_string(missing->first.value()) +
            ", which was committed " +
            std::to_string(scheduler_->now() - missing->second) + " us ago");
  }
}

}  // namespace raregistry::sim
