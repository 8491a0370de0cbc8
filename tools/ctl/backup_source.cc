#include "tools/ctl/backup_source.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "net/runtime/event_loop.h"
#include "registry/protocol/counters.h"
#include "tools/ctl/backup_choice.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::CallResult;
using registry::Error;
using registry::Failure;

std::future<CallResult> StartCall(net::BlockingClient* client,
                                  registry::CallBody body,
                                  raft::Duration timeout) {
  auto promise = std::make_shared<std::promise<CallResult>>();
  std::future<CallResult> future = promise->get_future();
  client->Start(
      std::move(body),
      [promise](const CallResult& result) { promise->set_value(result); },
      timeout);
  return future;
}

bool HasResult(const std::future<CallResult>& call,
               std::chrono::milliseconds wait = {}) {
  return call.valid() && call.wait_for(wait) == std::future_status::ready;
}

std::optional<Failure> FailureIn(const CallResult& result) {
  if (const auto* failure = std::get_if<Failure>(&result)) return *failure;
  const auto* read = std::get_if<registry::ReadReply>(&result);
  if (read == nullptr || read->error == Error::kOk) return std::nullopt;
  return Failure{.error = read->error, .detail = read->detail};
}

// The two requests that show whether a node can take a backup.
struct NodeProbe {
  std::unique_ptr<net::BlockingClient> client;
  std::future<CallResult> status;
  std::future<CallResult> read;

  void Start(const std::string& endpoint, raft::Duration timeout) {
    registry::ClientOptions options = net::OneMember(endpoint);
    // A new connection would make the node begin another snapshot.
    options.attempt_timeout = registry::kBackupWaitMax;
    client = std::make_unique<net::BlockingClient>(
        net::BlockingClientOptions{.client = std::move(options)});
    status = StartCall(client.get(), registry::StatusRequest{}, timeout);
    read = StartCall(
        client.get(),
        registry::ReadRequest{.operation = registry::ListRegistries{}},
        timeout);
  }

  void Collect(BackupCandidate* candidate) {
    for (std::future<CallResult>* call : {&status, &read}) {
      if (candidate->failure.has_value() || !HasResult(*call)) continue;
      const CallResult result = call->get();
      candidate->failure = FailureIn(result);
      if (const auto* reply = std::get_if<registry::StatusReply>(&result)) {
        candidate->status = *reply;
      } else if (!candidate->failure.has_value()) {
        candidate->has_read = true;
      }
    }
  }
};

// Probes the candidates that have not failed, until there is a decision.
BackupChoice ProbeAndChoose(std::vector<BackupCandidate>* candidates,
                            std::vector<NodeProbe>* probes,
                            raft::Duration timeout) {
  const raft::Time skip_at =
      net::Now() +
      std::min(raft::Duration(timeout.value() / 4), raft::Millis(1000));
  for (size_t i = 0; i < candidates->size(); ++i) {
    BackupCandidate& candidate = (*candidates)[i];
    if (candidate.failure.has_value()) continue;
    candidate.has_read = false;
    (*probes)[i].Start(candidate.endpoint, timeout);
  }
  while (true) {
    for (size_t i = 0; i < candidates->size(); ++i) {
      (*probes)[i].Collect(&(*candidates)[i]);
    }
    BackupChoice choice = ChooseBackupNode(*candidates, net::Now() >= skip_at);
    if (choice.candidate.has_value() || choice.failure.has_value()) {
      return choice;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
}

// The node responds only when its snapshot is durable, which can take minutes.
// Meanwhile its counter "bulk_jobs" rises with each slice that it writes.
CallResult AwaitSnapshot(net::BlockingClient* client,
                         registry::StatusReply last, raft::Duration timeout) {
  constexpr std::chrono::milliseconds kPollInterval{100};
  std::future<CallResult> snapshot =
      StartCall(client, registry::ReadRequest{.operation = registry::Backup{}},
                registry::kBackupWaitMax);
  raft::Time deadline = net::Now() + timeout;
  while (!HasResult(snapshot, kPollInterval)) {
    const raft::Time asked = net::Now();
    const raft::Duration left = std::max(deadline - asked, raft::Millis(100));
    const CallResult result = client->Call(registry::StatusRequest{}, left);
    if (HasResult(snapshot)) break;
    const auto* status = std::get_if<registry::StatusReply>(&result);
    const auto changed = [&](const registry::CounterSpec& counter) {
      return status != nullptr &&
             FindCounter(*status, counter) != FindCounter(last, counter);
    };
    // The client would repeat the request for as long as the disk is full.
    if (changed(counters::kSnapshotsFailed)) {
      return Failure{.error = Error::kUnavailable,
                     .detail = "the node could not write a snapshot"};
    }
    if (changed(counters::kBulkJobs) || Invocation::StoodStill(asked, left)) {
      deadline = net::Now() + timeout;
    }
    if (status != nullptr) last = *status;
    if (net::Now() >= deadline) {
      return Failure{
          .error = Error::kUnavailable,
          .detail = "timed out waiting for snapshot data from this node"};
    }
  }
  return snapshot.get();
}

}  // namespace

std::variant<BackupSource, Failure> BeginBackup(const Invocation& ctl) {
  std::vector<BackupCandidate> candidates;
  for (const std::string& endpoint : ctl.endpoints()) {
    candidates.push_back({.endpoint = endpoint});
  }
  while (true) {
    std::vector<NodeProbe> probes(candidates.size());
    std::vector<BackupCandidate> probed = candidates;
    const raft::Time begun = net::Now();
    const BackupChoice choice = ProbeAndChoose(&probed, &probes, ctl.timeout());
    if (!choice.candidate.has_value()) {
      if (ctl.StoodStill(begun)) continue;
      return choice.failure.value_or(Failure{.error = Error::kUnavailable});
    }
    candidates = std::move(probed);
    BackupCandidate& chosen = candidates[*choice.candidate];
    std::unique_ptr<net::BlockingClient> client =
        std::move(probes[*choice.candidate].client);
    probes.clear();
    const CallResult result = AwaitSnapshot(
        client.get(), chosen.status.value_or(registry::StatusReply()),
        ctl.timeout(kBackupStallDefault));
    const auto* reply = std::get_if<registry::ReadReply>(&result);
    if (reply != nullptr && reply->backup.has_value()) {
      return BackupSource{.endpoint = chosen.endpoint,
                          .client = std::move(client),
                          .first = *reply->backup};
    }
    chosen.failure = FailureIn(result).value_or(
        Failure{.error = Error::kInvalid, .detail = "backup"});
  }
}

}  // namespace raregistry::tools::registryctl
