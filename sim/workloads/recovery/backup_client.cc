#include "sim/workloads/recovery/backup_client.h"

#include <string_view>
#include <utility>
#include <variant>

#include "raft/base/digest.h"
#include "sim/scenario/accounts.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kBackupGapUs = 250'000;
// The operator gives up after this time without a response.
constexpr raft::Duration kBackupTimeout = raft::Millis(700);
constexpr uint64_t kBackupUnixSeconds = 1'800'000'000;

}  // namespace

BackupClient::BackupClient(ClientContext* context, Process process,
                           BackupRules* rules, bool accounts)
    : context_(context),
      process_(process),
      rules_(rules),
      accounts_(accounts),
      self_(context->seed, process, context->scheduler, context->network) {}

void BackupClient::Start() {
  context_->scheduler->After(1, {SimEvent::Kind::kClient, process_});
}

void BackupClient::OnEvent(const SimEvent& event) {
  if (event.kind != SimEvent::Kind::kClient) {
    if (self_.TakesTurn(event)) RunTurn();
    return;
  }
  if (settled_) return;
  Draws draws(context_->seed, Stream::kOperation, process_, ++steps_);
  context_->scheduler->After(draws.Exponential(kBackupGapUs) + 1, event);
  if (attempt_ != nullptr) return;
  if (rests_ || context_->TakeStep(process_, StepKind::kAction, steps_)) {
    Begin();
  }
}

void BackupClient::Begin() {
  const std::vector<std::string>& endpoints = context_->endpoints;
  registry::ClientOptions options;
  options.endpoints = {endpoints[(process_ + attempts_++) % endpoints.size()]};
  options.open_session = false;
  options.learn_members = false;
  options.attempt_timeout = registry::kBackupWaitMax;
  options.dial_timeout = raft::Millis(300);
  options.backoff_max = raft::Millis(200);
  options.seed = raft::Mix(context_->seed, process_, steps_);
  context_->distance.Adapt(&options);
  self_.Begin(options);
  if (accounts_) {
    context_->network->SetSecret(process_,
                                 ConfiguredSecret(context_->seed, 0, 1));
  }
  attempt_ = std::make_unique<Attempt>();
  context_->ShowCall(process_, std::to_string(attempts_),
                     "backup from " + options.endpoints[0]);
  self_->SetCompletion(
      [this](registry::CallId, const registry::CallResult& response) {
        attempt_->response = response;
        self_.Wake();
      });
  self_.Wake();
}

void BackupClient::RunTurn() {
  Attempt& attempt = *attempt_;
  self_.BeginTurn();
  if (attempt.requests == 0) {
    attempt.committed = context_->state().applied();
    Request(registry::Backup{});
  } else if (const auto response = std::exchange(attempt.response, {})) {
    if (!OnResponse(*response)) {
      self_.Disconnect();
      return End(/*power=*/false);
    }
  }
  self_.EndTurn();
}

void BackupClient::Request(const registry::Backup& request) {
  context_->trail->OnStep(context_->scheduler->now(), process_, request,
                          std::vector{attempt_->committed},
                          [this] { return "step " + std::to_string(steps_); });
  self_->Call(registry::CallId(++attempt_->requests),
              registry::ReadOperation(request),
              self_.now() + context_->distance.Timeout(kBackupTimeout));
}

bool BackupClient::OnResponse(const registry::CallResult& response) {
  Attempt& attempt = *attempt_;
  const auto* reply = std::get_if<registry::ReadReply>(&response);
  if (reply == nullptr || !reply->backup.has_value()) {
    const registry::Error error = registry::ErrorOf(response);
    // The nodes may have been configured with another secret since.
    settled_ =
        rests_ && accounts_ && error == registry::Error::kPermissionDenied;
    Fail(std::string(ToString(error)));
    return false;
  }
  if (!attempt.file.has_value()) {
    attempt.file.emplace(*reply->backup, kBackupUnixSeconds,
                         [&attempt](std::string_view more) {
                           attempt.bytes += more;
                           return absl::OkStatus();
                         });
  } else if (const absl::Status added = attempt.file->Add(*reply->backup);
             !added.ok()) {
    Fail(std::string{added.message()});
    return false;
  }
  if (!attempt.file->whole()) {
    Request(attempt.file->next());
    return true;
  }
  const raft::Index revision = attempt.file->header().id.last.index;
  context_->Narrate(
      process_, "has a backup at revision " + std::to_string(revision.value()));
  context_->ShowResult(process_, std::to_string(attempts_), "ok");
  ++counts_.finished;
  counts_.overtaken += revision < context_->state().applied();
  if (rests_) context_->violations->Judged("backup_finishes");
  settled_ = rests_;
  rules_->OnFinished(attempt.committed, attempt.bytes);
  return false;
}

void BackupClient::Fail(const std::string& why) {
  ++(attempt_->file.has_value() ? counts_.broken : counts_.refused);
  last_failure_ = why;
  context_->ShowResult(process_, std::to_string(attempts_), why);
  context_->Narrate(process_, "gives up its backup: " + why);
}

void BackupClient::End(bool power) {
  attempt_.reset();
  self_.Die(power);
}

// The next step starts a new process.
void BackupClient::Crash(bool power, int64_t /*down_us*/) {
  if (self_.up()) End(power);
}

void BackupClient::Pause(int64_t length_us) { self_.Pause(length_us); }

void BackupClient::Rest() {
  rests_ = true;
  if (attempt_ != nullptr) self_.turns().Resume();
}

Finding BackupClient::Unsettled() {
  if (settled_) return {};
  // The cluster was never upgraded, so all running nodes may be too old.
  if (context_->state().version() < registry::Backup::kSince) return {};
  return {"backup_finishes",
          "client " + std::to_string(process_) +
              " gets no backup; the last error is: " + last_failure_};
}

void BackupClient::Count(Counters* counters) const {
  AddCounters("backups_", counts_, counters);
}

}  // namespace raregistry::sim
