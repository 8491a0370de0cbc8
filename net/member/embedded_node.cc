#include "net/member/embedded_node.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <exception>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/config/own_node.h"
#include "net/member/directory_lock.h"
#include "net/runtime/descriptors.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/tcp_transport.h"
#include "net/server/posix_vfs.h"
#include "net/server/server.h"
#include "net/setup/data_directory.h"
#include "net/setup/enrollment.h"
#include "net/setup/format.h"
#include "net/setup/new_directory.h"
#include "net/setup/server_options.h"

namespace raregistry::net {
namespace {

using Kind = MemberState::Kind;

// Only a signal could interrupt a blocking flock, so the lock is polled.
constexpr raft::Duration kLockPoll = raft::Millis(50);
constexpr raft::Duration kLongWait = raft::Millis(1'000);
constexpr raft::Duration kDirectoryPoll = raft::Millis(250);
constexpr raft::Duration kAddressPoll = raft::Millis(1'000);
constexpr raft::Duration kResolvePauseMax = raft::Millis(60'000);
// How long Stop waits for the disk, after the handover of leadership.
constexpr std::chrono::seconds kDiskPatience{5};

// Also refuses TLS files that cannot be used.
MemberPlan CheckedPlan(const absl::StatusOr<MemberFacts>& facts) {
  if (!facts.ok()) return {.reason = std::string{facts.status().message()}};
  MemberPlan plan = PlanMember(*facts);
  if (plan.role != MemberRole::kNode) return plan;
  const absl::Status usable = ServerGates::Check(TlsSettingsOf(plan.config));
  if (usable.ok() || absl::IsUnavailable(usable)) return plan;
  return {.reason = std::string{usable.message()}};
}

// Binds the node's addresses as the node would, and releases them.
absl::Status CheckPorts(const RegistrydConfig& config) {
  EventLoop loop;
  TcpTransport transport(&loop);
  const auto bind = [&](const std::string& listen, const std::string& listed) {
    constexpr auto kAny = registry::Listener::kClient;
    return listen.empty()
               ? transport.Bind(listed, kAny, AddressFor::kDialling).status()
               : transport.Bind(listen, kAny).status();
  };
  const registry::MemberStatus& own = *OwnMember(config);
  absl::Status status = bind(config.peer_listen, own.peer_address);
  status.Update(bind(config.client_listen, own.client_address));
  if (!config.http_listen.empty()) status.Update(bind(config.http_listen, ""));
  return status;
}

// Whether this user may write in `path`, or create it.
absl::Status CheckAccess(const std::string& path) {
  const std::string nearest = NearestExisting(path);
  const int needed = W_OK | X_OK | (nearest == path ? R_OK : 0);
  const int error =
      faccessat(AT_FDCWD, nearest.c_str(), needed, AT_EACCESS) == 0 ? 0 : errno;
  if (error != EACCES && error != EROFS) return absl::OkStatus();
  return absl::PermissionDeniedError(absl::StrCat(
      "cannot write to ", nearest, ": ", std::generic_category().message(error),
      "; change its permissions, or set RAREGISTRY_DATA_DIR"));
}

}  // namespace

EmbeddedNode::EmbeddedNode(const absl::StatusOr<MemberFacts>& facts, Log log)
    : log_(std::move(log)),
      facts_(facts.value_or(MemberFacts())),
      plan_(CheckedPlan(facts)) {
  Adopt(plan_);
}

bool EmbeddedNode::needs_thread() const {
  return plan_.role == MemberRole::kNode ||
         plan_.role == MemberRole::kResolve || plan_.unlisted;
}

void EmbeddedNode::Adopt(const MemberPlan& plan) {
  for (const std::string& warning : plan.warnings) log_.Warn(warning);
  switch (plan.role) {
    case MemberRole::kNode:
    case MemberRole::kResolve:
      return Set({.message = "The node is starting."});
    case MemberRole::kMemory:
      return Set({.kind = Kind::kRuns, .ready = true});
    case MemberRole::kClient: {
      const std::string text =
          absl::StrCat(plan.follows_member ? "This Member" : "This machine",
                       " is not running a node: ", plan.reason, ".");
      log_.Info(text);
      return Set({.kind = Kind::kNoNode, .message = text, .ready = true});
    }
    case MemberRole::kRefused: {
      const std::string text = RefusalOf(plan);
      log_.Error(text);
      return Set({.kind = Kind::kRefused, .message = text, .permanent = true});
    }
  }
}

void EmbeddedNode::Run(const PlanChanged& resolved) {
  try {
    const MemberPlan plan =
        plan_.role == MemberRole::kNode ? plan_ : ResolveOwnNode(resolved);
    if (plan.role == MemberRole::kNode) RunNode(plan, resolved);
  } catch (const std::exception& thrown) {
    // The system has no memory left.
    Fail(absl::StrCat("The node cannot run: ", thrown.what()));
  }
  const std::lock_guard lock(mutex_);
  returned_ = true;
  changed_.notify_all();
}

// The name of a container may be published only after its start, so a name
// that is unknown is asked for again. An address may be assigned at any time.
MemberPlan EmbeddedNode::ResolveOwnNode(const PlanChanged& resolved) {
  MemberFacts facts = facts_;
  facts.names_resolved = true;
  raft::Duration pause = raft::Millis(1'000);
  const auto own_hosts = [] {
    ReserveStandardDescriptors();
    return OwnHosts();
  };
  for (bool first = !plan_.unlisted;; first = false) {
    const std::vector<std::string> hosts = own_hosts();
    facts.own_hosts = hosts;
    const bool complete =
        AddOwnAliases(PeerHostNames(facts.config.cluster), &facts.own_hosts);
    MemberPlan plan = CheckedPlan(facts);
    const bool unlisted = plan.role == MemberRole::kClient;
    if (first && unlisted && !complete) {
      log_.Warn(
          "A host name in the `cluster` setting cannot be resolved yet, so "
          "this process cannot tell whether it should run a node. It is not "
          "starting one for now. If this machine is listed in `cluster`, set "
          "RAREGISTRY_NODE.");
    }
    if (first || !unlisted) {
      resolved(plan);  // before Wait returns
      Adopt(plan);
    }
    if (!unlisted) return plan;
    const raft::Time resolve_at =
        complete ? raft::Time::Never() : Now() + pause;
    do {
      if (!Pause(kAddressPoll)) return plan;
    } while (Now() < resolve_at && own_hosts() == hosts);
    pause = std::min(pause + pause.value(), kResolvePauseMax);
  }
}

void EmbeddedNode::RunNode(const MemberPlan& plan, const PlanChanged& changed) {
  while (true) {
    const absl::Status status = ServeWithRetries(plan);
    if (status.ok()) return;
    std::string text = std::exchange(final_refusal_, "");
    if (text.empty()) {
      text = absl::StrCat("The node cannot start: ", status.message());
    }
    if (absl::IsAlreadyExists(status)) return FailOnPorts(plan, text, changed);
    Fail(text);
    if (!may_switch_ || !AwaitOtherDirectory(plan.config.data_dir)) return;
    log_.Warn(plan.config.data_dir,
              " is another directory now, so the node is starting again. "
              "Ignore the previous error.");
    Set({.message = "The node is starting."});
  }
}

// The user did not choose the address of a development cluster, so another
// user's cluster may be listening there. Data that the clients stored in that
// cluster would be missing at the next start.
void EmbeddedNode::FailOnPorts(MemberPlan plan, const std::string& text,
                               const PlanChanged& changed) {
  const std::string start =
      text + ". This Member is not running a node; its clients will ";
  const std::string& address = plan.endpoints.front();
  if (!plan.development) {
    return Fail(absl::StrCat(start, "use the cluster at ", address,
                             ", if there is one."));
  }
  plan.client_refusal =
      absl::StrCat(start, "fail, because a cluster at ", address,
                   " does not have the data in ", plan.config.data_dir,
                   ". Set RAREGISTRY_ENDPOINTS to use that cluster, or "
                   "RAREGISTRY_CLIENT_LISTEN to choose another port.");
  changed(plan);  // before WaitForStart returns
  Fail(plan.client_refusal);
}

bool EmbeddedNode::AwaitOtherDirectory(const std::string& path) {
  while (PosixVfs().Identify(path).value_or(checked_) == checked_) {
    if (!Pause(kDirectoryPoll)) return false;
  }
  return true;
}

void EmbeddedNode::WarnOfOtherList(const MemberPlan& plan,
                                   const std::string& recorded) {
  const std::string warning = OtherListWarning(plan, recorded);
  if (!warning.empty() && !std::exchange(warned_of_list_, true)) {
    log_.Warn(warning);
  }
}

// The lock is free between two attempts, so that a process with better settings
// or a newer release can run the node.
absl::Status EmbeddedNode::ServeWithRetries(const MemberPlan& plan) {
  std::optional<raft::Time> failing_since;
  std::string reported;
  while (true) {
    const raft::Time began = Now();
    absl::Status status;
    try {
      status = LockAndServe(plan);
    } catch (const std::system_error& thrown) {
      status =
          absl::UnavailableError(thrown.what());  // no descriptor or thread
    }
    if (status.ok()) return status;
    // After a long wait, another process has run the node in the meantime.
    if (!failing_since.has_value() || Now() - began > kLongWait) {
      failing_since = Now();
    }
    const StartRetry next =
        AfterFailedStart(status.code(), Now() - *failing_since, directory_);
    if (!next.retries) return status;
    const std::string text =
        absl::StrCat("The node cannot start: ", status.message());
    if (next.reports) {
      if (std::exchange(reported, text) != text) log_.Error(text);
      Set({.kind = Kind::kFailed, .message = text});
    }
    if (!Pause(next.pause)) return absl::OkStatus();
  }
}

absl::Status EmbeddedNode::CheckDirectory(const MemberPlan& plan) {
  const std::string& path = plan.config.data_dir;
  PosixVfs vfs;
  const FileId id = vfs.Identify(path).value_or(checked_);
  // A new volume hides only what this process has formatted.
  if (may_switch_ && checked_ == formatted_ && id.device != checked_.device) {
    seen_formatted_ = false;
  }
  checked_ = id;
  const auto read = raft::storage::ReadIdentity(&vfs, path);
  std::optional<raft::storage::Identity> identity;
  if (read.ok()) identity = *read;
  directory_ = KindOfDirectory(plan, identity);
  absl::Status status = JudgeDirectory(plan, identity, seen_formatted_);
  seen_formatted_ = seen_formatted_ || read.ok();
  if (!read.ok() && !absl::IsNotFound(read.status())) {
    status = {read.status().code(),
              ExplainFailedStart(plan.config, read.status())};
  }
  return status.ok() ? CheckAccess(path) : status;
}

// A process that could not run the node fails here, and so is never ready.
absl::StatusOr<std::unique_ptr<DirectoryLock>> EmbeddedNode::AwaitLock(
    const MemberPlan& plan) {
  const std::string& path = plan.config.data_dir;
  const std::string text =
      "Another process is running the node in " + path +
      "; this process will take over when that process exits.";
  bool ready_before = false;
  for (bool first = true;; first = false) {
    absl::Status usable = CheckDirectory(plan);
    if (!usable.ok()) return usable;
    // The clients of this process may hold leases from the earlier directory.
    if (served_on_.value_or(checked_) != checked_) {
      may_switch_ = false;
      return absl::FailedPreconditionError(
          path +
          " was replaced while another process was running the node; restart "
          "this process");
    }
    const bool formatted = directory_ != DirectoryKind::kBlank;
    absl::StatusOr<DirectoryLock::Attempt> attempt = DirectoryLock::Try(path);
    if (absl::IsNotFound(attempt.status())) {
      if (formatted) continue;  // it was moved a moment ago
      const absl::Status made = MakeOwnDirectory(path);
      if (!made.ok()) return made;
      attempt = DirectoryLock::Try(path);
    }
    if (!attempt.ok()) return attempt.status();
    if (attempt->lock != nullptr) {
      if (!first) Set({.message = "The node is starting."});
      return std::move(attempt->lock);
    }
    if (attempt->holder_started) {
      const std::string recorded = ReadNote(path, kClusterNote);
      usable = JudgeLockHolder(plan, recorded);
      if (!usable.ok()) {
        may_switch_ = false;
        return usable;
      }
      WarnOfOtherList(plan, recorded);
      EndWaitForStart();
    }
    if (first) log_.Info(text);
    // A single "not ready" can be a mistake.
    const bool ready = formatted && attempt->holder_ready;
    if (ready) served_on_ = checked_;
    Set({.message = text,
         .ready = std::exchange(ready_before, ready) || ready});
    if (!Pause(kLockPoll)) return nullptr;
  }
}

absl::Status EmbeddedNode::Format(const MemberPlan& plan,
                                  const PosixVfs& locked) {
  const RegistrydConfig& config = plan.config;
  absl::Status status = CheckPorts(config);
  if (status.ok()) status = MakeOwnDirectory(config.data_dir);
  if (status.ok()) {
    status = FormatVacantDirectory(locked, config, /*joins=*/false);
  }
  if (!status.ok()) return status;
  seen_formatted_ = true;
  formatted_ = checked_;
  const std::string text = absl::StrCat("Formatted ", config.data_dir,
                                        " for node ", ToString(config.node));
  if (plan.development || UsesEnrollment(config)) {
    log_.Info(text, ".");
  } else {
    log_.Warn(text,
              " of a new cluster. This is expected only the first time that "
              "the node starts.");
  }
  if (plan.endpoints_elsewhere && !UsesEnrollment(config)) {
    log_.Warn(
        "RAREGISTRY_ENDPOINTS does not list any node of this new cluster. "
        "Unless it points to a load balancer, this program's clients are using "
        "a different cluster. To join that cluster instead, format the node "
        "with `registryd format --join`.");
  }
  return absl::OkStatus();
}

absl::Status EmbeddedNode::LockAndServe(const MemberPlan& plan) {
  const auto lock = AwaitLock(plan);
  if (!lock.ok() || *lock == nullptr) return lock.status();
  const std::string& path = plan.config.data_dir;
  PosixVfs locked = PosixVfs::LockedBy(path, (*lock)->descriptor());
  absl::Status usable = CheckDirectory(plan);  // again, under the lock
  if (usable.ok()) usable = locked.CheckPath();
  if (usable.ok() && directory_ == DirectoryKind::kBlank) {
    // A directory does not count as empty while it cannot be listed.
    usable = CountsAsEmpty(plan.config) ? Format(plan, locked)
                                        : locked.List(path).status();
  }
  if (!usable.ok()) return usable;
  WarnOfOtherList(plan, ReadNote(path, kClusterNote));
  for (absl::StatusOr<bool> again = true; *again;) {
    again = StartAndServe(plan, lock->get(), &locked);
    if (!final_refusal_.empty()) {
      return absl::FailedPreconditionError(final_refusal_);
    }
    if (!again.ok()) return again.status();
  }
  // A halted node keeps the lock. Otherwise each waiting process would in turn
  // run on a disk that has lost writes.
  std::unique_lock guard(mutex_);
  changed_.wait(guard, [this] { return stopping_; });
  return absl::OkStatus();
}

absl::StatusOr<bool> EmbeddedNode::StartAndServe(const MemberPlan& plan,
                                                 const DirectoryLock* lock,
                                                 PosixVfs* locked) {
  RegistrydConfig config = plan.config;
  absl::Status status = FinishLabel(locked, config);
  if (!status.ok()) return status;
  TakeIncarnation(&config);
  auto server = StartServer(config, lock);
  if (!server.ok()) {
    return absl::Status(server.status().code(),
                        ExplainFailedStart(config, server.status()));
  }
  if (plan.default_directory) {
    WriteNote(locked, kHostNameNote, facts_.host_name, log_);
  }
  if (plan.default_directory ||
      !ReadNote(config.data_dir, kClusterNote).empty()) {
    WriteNote(locked, kClusterNote, FormatCluster(plan.config.cluster), log_);
  }
  lock->SetStarted();
  status = Serve(server->get(), config);
  lock->SetReady(false);
  if ((*server)->has_served()) may_switch_ = false;
  if (absl::IsUnavailable(status)) return status;
  if (!status.ok()) {
    Fail(absl::StrCat("The node has halted: ", status.message()));
  }
  const std::optional<registry::DirectoryLabel> label = (*server)->next_label();
  server->reset();
  if (!label.has_value()) return false;
  status = ApplyLabel(locked, *label, log_);
  if (!status.ok()) return status;
  return true;
}

absl::StatusOr<std::unique_ptr<Server>> EmbeddedNode::StartServer(
    const RegistrydConfig& config, const DirectoryLock* lock) {
  ServerOptions options = ServerOptionsOf(config);
  options.log = log_;
  options.embedded = true;
  options.directory = PosixVfs::LockedBy(config.data_dir, lock->descriptor());
  options.on_removed = [this](const std::string& text) {
    Set({.kind = Kind::kFailed, .message = "The node is not serving: " + text});
  };
  options.on_ready = [this, lock](bool ready) {
    lock->SetReady(ready);
    Set({.kind = Kind::kRuns, .ready = ready});
  };
  options.explain_wait = [this, config](const registry::EnrollmentWait& wait) {
    std::string text = Explain(config, wait);
    Set({.kind = Kind::kRuns, .message = "The node has not joined: " + text});
    return text;
  };
  options.explain_trouble = [this,
                             config](const registry::FoundingTrouble& trouble) {
    std::string text = WithVariables(Explain(config, trouble));
    if (trouble.refusal == raft::Refusal::kNone) return text;
    const std::string message = "The cluster rejected this node: " + text;
    if (!IsFinalRefusal(trouble.refusal, trouble.by_recovered)) {
      Set({.kind = Kind::kFailed, .message = message});
      return text;
    }
    // The ports may belong to a node with the right directory.
    final_refusal_ = message;
    const std::lock_guard guard(mutex_);
    if (server_ != nullptr) server_->Stop();
    return std::string();
  };
  return Server::Start(options);
}

absl::Status EmbeddedNode::Serve(Server* server,
                                 const RegistrydConfig& config) {
  WarnOfVersion(config, log_);
  WarnOfFolder(config, log_);
  WarnOfStrangers(config, log_);
  WarnOfSettings(config, log_);
  const std::string http = server->http_address();
  log_.Info("started node=", ToString(config.node),
            " peer=", server->peer_address(),
            " client=", server->client_address(),
            http.empty() ? "" : " http=", http, " data_dir=", config.data_dir);
  Set({.kind = Kind::kRuns});
  const auto publish = [this](Server* running) {
    const std::lock_guard lock(mutex_);
    server_ = running;
    if (stopping_ && running != nullptr) running->Stop();
  };
  publish(server);
  absl::Status ran;
  try {
    ran = server->Run();
  } catch (const std::exception& thrown) {
    ran = absl::InternalError(thrown.what());
  }
  publish(nullptr);
  const std::lock_guard lock(mutex_);
  disk_hung_ = server->disk_hung();
  changed_.notify_all();
  return ran;
}

void EmbeddedNode::Fail(const std::string& message) {
  log_.Error(message);
  Set({.kind = Kind::kFailed, .message = message, .permanent = true});
}

bool EmbeddedNode::Stop() {
  std::unique_lock lock(mutex_);
  stopping_ = true;
  if (server_ != nullptr) server_->Stop();
  changed_.notify_all();
  const std::chrono::milliseconds handover(2 * facts_.config.election_ms);
  const std::chrono::seconds relayed_calls(5);  // HttpFront::FinishCalls
  changed_.wait_for(lock, handover + relayed_calls + kDiskPatience,
                    [this] { return returned_ || disk_hung_; });
  return returned_;
}

MemberState EmbeddedNode::state() const {
  const std::lock_guard lock(mutex_);
  return state_;
}

bool EmbeddedNode::WaitUntilReady(
    std::optional<std::chrono::milliseconds> timeout) const {
  std::unique_lock lock(mutex_);
  const auto decided = [this] { return state_.ready || state_.permanent; };
  if (timeout.has_value()) {
    changed_.wait_for(lock, *timeout, decided);
  } else {
    changed_.wait(lock, decided);
  }
  return state_.ready;
}

void EmbeddedNode::WaitForStart() {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, kDiskPatience,
                    [this] { return start_decided_ || returned_; });
  start_decided_ = true;
}

void EmbeddedNode::EndWaitForStart() {
  const std::lock_guard lock(mutex_);
  start_decided_ = true;
  changed_.notify_all();
}

void EmbeddedNode::Set(MemberState state) {
  const std::lock_guard lock(mutex_);
  if (state.kind != Kind::kWaits) start_decided_ = true;
  state_ = std::move(state);
  changed_.notify_all();
}

bool EmbeddedNode::Pause(raft::Duration duration) {
  std::unique_lock lock(mutex_);
  return !changed_.wait_for(lock, std::chrono::microseconds(duration.value()),
                            [this] { return stopping_; });
}

}  // namespace raregistry::net
