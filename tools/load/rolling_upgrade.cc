#include "tools/load/rolling_upgrade.h"

#include <signal.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "net/client.h"
#include "net/runtime/event_loop.h"
#include "tools/common/local_cluster.h"
#include "tools/load/judged_load.h"

namespace raregistry::tools {
namespace {

using raft::Index;
using registry::CallResult;
using registry::StatusReply;

constexpr size_t kNodes = 3;
constexpr uint64_t kAcksBefore = 100;  // before the first replacement
// The entries that mixed releases commit are divided into this many parts: two
// leaders in each of the four combinations of releases.
constexpr uint64_t kParts = 8;
// The leader raises the cluster version at the first response from the last
// member, long before this many writes are acknowledged.
constexpr uint64_t kAcksToRise = 5000;
// By its third snapshot, a member has deleted the Raft log that it had when the
// first snapshot began.
constexpr uint64_t kSnapshotsAway = 3;
// Twice the volume that triggers a snapshot. More would overload the shared
// disk while the snapshot is written.
constexpr uint64_t kWritesPerSnapshot = (2 << 20) / registry::kValueBytesMax;
constexpr size_t kLargeWrites = 8;  // in flight

std::string DigestText(const StatusReply& status) {
  return absl::StrFormat("%016x%016x", status.state_digest_high,
                         status.state_digest_low);
}

double InMillis(raft::Duration duration) {
  return static_cast<double>(duration.value()) / 1000;
}

std::string ReadFile(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), {}};
}

// Checks in a former leader's diagnostic log that it knew its successor. All
// releases use the same words for this.
bool HandedOver(const std::string& log) {
  return log.find(" follows ", log.rfind(" leads term ")) != std::string::npos;
}

uint64_t Counter(const StatusReply& status, std::string_view wanted) {
  for (const auto& [name, count] : status.counters) {
    if (name == wanted) return count;
  }
  return 0;
}

class UpgradeRun {
 public:
  explicit UpgradeRun(const RollingUpgradeOptions& options)
      : options_(options), directory_("raregistry-rolling-upgrade") {}

  absl::StatusOr<RollingUpgradeReport> Do();

 private:
  struct Member {
    bool is_new = false;
    // Polls this member's status. It is null while the member is replaced.
    std::unique_ptr<net::AsyncClient> poller;
    std::optional<StatusReply> status;  // since its last start
  };
  // The first state that any member reported for an index.
  struct StateSeen {
    std::string digest;
    std::string reported_by;
    std::set<size_t> members;  // the members that reported this digest
  };

  absl::Status Start();
  absl::Status Upgrade();
  // Makes `node` the leader, stops it, and restarts it as the other release.
  // The node then needs a snapshot, which `sender` has taken.
  absl::Status Replace(size_t node, bool by_new, size_t sender);
  absl::Status Stop(size_t node);
  absl::Status OutgrowLog(size_t leader);
  absl::Status CommitPart(size_t leader);
  absl::Status MakeLeader(size_t node);
  absl::Status CompareStates();
  absl::Status AwaitNewestVersion();

  // Like JudgedLoad::WaitUntil, but returns early if a check has failed.
  absl::Status WaitUntil(const std::string& what,
                         const std::function<bool()>& done);
  void Watch(size_t node);
  void Poll(size_t node);
  void OnStatus(size_t node, StatusReply status);
  void CompareState(size_t node, const StatusReply& status);
  void CheckVersion(size_t node, const StatusReply& status);
  void CheckRunning();
  void CheckCalls();
  void Fail(const absl::Status& failure) {
    if (failure_.ok()) failure_ = failure;
  }

  std::string Name(size_t node) const;
  std::string Describe() const;
  bool AllReport(const std::function<bool(const StatusReply&)>& what) const;
  bool AnyOldMember() const;
  Index Committed() const;
  void Log(const std::string& text) const;

  const RollingUpgradeOptions options_;
  TemporaryFolder directory_;
  net::EventLoop loop_;
  std::unique_ptr<LocalCluster> cluster_;
  std::unique_ptr<JudgedLoad> load_;
  // Requests leadership transfers, and grows the Raft log.
  std::unique_ptr<net::AsyncClient> operator_;
  std::array<Member, kNodes> members_;
  std::map<Index, StateSeen> states_;
  Index compared_;  // the highest index at which all members agreed
  absl::Status failure_;
  RollingUpgradeReport report_;
};

// ---------------------------------------------------------- status checks

std::string UpgradeRun::Name(size_t node) const {
  return absl::StrCat(cluster_->name(node), " (",
                      members_[node].is_new ? "new" : "old", " release)");
}

std::string UpgradeRun::Describe() const {
  constexpr size_t kLogShown = 1000;
  std::string text;
  for (size_t node = 0; node < kNodes; ++node) {
    absl::StrAppend(&text, "\n", Name(node));
    const std::optional<StatusReply>& status = members_[node].status;
    if (status.has_value()) {
      absl::StrAppend(&text, ": leader ", raft::ToString(status->leader),
                      ", term ", status->term.value(), ", committed ",
                      status->commit.value(), ", applied ",
                      status->applied.value(), ", cluster version ",
                      status->version.value());
      for (const raft::VersionHeld& held : status->version_held) {
        absl::StrAppend(&text, ", held by ", raft::ToString(held.node),
                        " which understands ",
                        held.versions.understands.value(), " and allows ",
                        held.versions.allows.value());
      }
    }
    const std::string log = ReadFile(cluster_->log_path(node));
    absl::StrAppend(&text, "; the end of its log:\n",
                    log.substr(log.size() - std::min(log.size(), kLogShown)));
  }
  return text;
}

bool UpgradeRun::AllReport(
    const std::function<bool(const StatusReply&)>& what) const {
  return std::ranges::all_of(members_, [&](const Member& member) {
    return member.status.has_value() && what(*member.status);
  });
}

bool UpgradeRun::AnyOldMember() const {
  return std::ranges::any_of(
      members_, [](const Member& member) { return !member.is_new; });
}

Index UpgradeRun::Committed() const {
  Index highest;
  for (const Member& member : members_) {
    if (member.status.has_value()) {
      highest = std::max(highest, member.status->commit);
    }
  }
  return highest;
}

void UpgradeRun::Watch(size_t node) {
  members_[node].poller = std::make_unique<net::AsyncClient>(
      &loop_, net::OneMember(cluster_->client_address(node)));
  Poll(node);
}

void UpgradeRun::Poll(size_t node) {
  members_[node].poller->Start(
      registry::StatusRequest{}, [this, node](const CallResult& result) {
        const auto* status = std::get_if<StatusReply>(&result);
        if (status != nullptr) OnStatus(node, *status);
        Poll(node);
      });
}

void UpgradeRun::OnStatus(size_t node, StatusReply status) {
  if (options_.planted == Planted::kOtherState && node == 0) {
    ++status.state_digest_low;
  }
  CompareState(node, status);
  CheckVersion(node, status);
  members_[node].status = std::move(status);
}

// A member is also compared with its own reports from before its replacement,
// because the other release applies the same entries again.
void UpgradeRun::CompareState(size_t node, const StatusReply& status) {
  const std::string digest = DigestText(status);
  const auto [it, fresh] = states_.try_emplace(status.applied);
  StateSeen& seen = it->second;
  if (fresh) {
    seen = {.digest = digest, .reported_by = Name(node), .members = {}};
  }
  if (seen.digest != digest) {
    Fail(absl::DataLossError(
        absl::StrCat("the states differ at index ", status.applied.value(),
                     ": ", seen.reported_by, " has ", seen.digest, ", ",
                     Name(node), " has ", digest)));
    return;
  }
  if (seen.members.insert(node).second && seen.members.size() == kNodes) {
    ++report_.states_compared;
    compared_ = std::max(compared_, status.applied);
  }
}

// If the version rises too early, an old member cannot follow, and the other
// members cannot be rolled back. A restarted member reports a lower version
// until it has applied its Raft log.
void UpgradeRun::CheckVersion(size_t node, const StatusReply& status) {
  if (!AnyOldMember() || report_.before == raft::Version(0) ||
      status.version <= report_.before) {
    return;
  }
  Fail(absl::FailedPreconditionError(
      absl::StrCat(Name(node), " says that the cluster version rose from ",
                   report_.before.value(), " to ", status.version.value(),
                   " while there were members of the old release")));
}

void UpgradeRun::CheckRunning() {
  for (size_t node = 0; node < kNodes; ++node) {
    if (members_[node].poller == nullptr || cluster_->running(node)) continue;
    members_[node].poller.reset();
    const int code = cluster_->WaitForEnd(node);
    Fail(absl::UnknownError(
        absl::StrCat(Name(node), " ended by itself with exit code ", code)));
  }
}

void UpgradeRun::CheckCalls() {
  report_.longest_call = load_->longest_call();
  if (report_.longest_call <= options_.call_max) return;
  Fail(absl::DeadlineExceededError(
      absl::StrFormat("a client waited %.1f ms for a response",
                      InMillis(report_.longest_call))));
}

absl::Status UpgradeRun::WaitUntil(const std::string& what,
                                   const std::function<bool()>& done) {
  const absl::Status waited = load_->WaitUntil(what.c_str(), [&] {
    CheckRunning();
    CheckCalls();
    return !failure_.ok() || done();
  });
  return failure_.ok() ? waited : failure_;
}

// --------------------------------------------------------------- the steps

void UpgradeRun::Log(const std::string& text) const {
  if (!options_.verbose) return;
  std::printf("%s; %llu entries committed, longest call %.1f ms\n",
              text.c_str(),
              static_cast<unsigned long long>(Committed().value()),
              InMillis(report_.longest_call));
  std::fflush(stdout);
}

absl::Status UpgradeRun::Start() {
  auto cluster = LocalCluster::Create({.registryd = options_.old_registryd,
                                       .folder = directory_.path(),
                                       .nodes = kNodes,
                                       .flags = {"--snapshot_mib=1"}});
  if (!cluster.ok()) return cluster.status();
  cluster_ = *std::move(cluster);
  absl::Status started = cluster_->StartAll();
  if (!started.ok()) return started;
  load_ = std::make_unique<JudgedLoad>(
      &loop_, JudgedLoadOptions{.endpoints = cluster_->endpoints(),
                                .clients = options_.clients,
                                .in_flight = options_.in_flight,
                                .seed = options_.seed});
  load_->Start();
  registry::ClientOptions all;
  all.endpoints = cluster_->endpoints();
  all.session_ttl = raft::Duration(0);
  operator_ = std::make_unique<net::AsyncClient>(&loop_, all);
  for (size_t node = 0; node < kNodes; ++node) Watch(node);
  const uint64_t wanted = load_->acknowledged() + kAcksBefore;
  absl::Status ready =
      WaitUntil("the cluster of the old release does not work", [&] {
        return load_->acknowledged() >= wanted &&
               AllReport([](const StatusReply&) { return true; });
      });
  if (!ready.ok()) return ready;
  report_.before = members_[0].status->version;
  return absl::OkStatus();
}

absl::Status UpgradeRun::MakeLeader(size_t node) {
  const auto leads = [&] {
    const std::optional<StatusReply>& status = members_[node].status;
    return status.has_value() && status->role == raft::Role::kLeader;
  };
  return WaitUntil(
      absl::StrCat(Name(node), " is asked to lead and does not"), [&] {
        if (leads()) return true;
        if (operator_->unfinished() == 0 && members_[node].status) {
          operator_->Start(
              registry::TransferRequest{members_[node].status->node}, nullptr);
        }
        return false;
      });
}

// Writes until a stopped member cannot catch up from the Raft log of `leader`.
absl::Status UpgradeRun::OutgrowLog(size_t leader) {
  absl::Status done = MakeLeader(leader);
  if (!done.ok()) return done;
  const auto taken = [&] {
    return Counter(*members_[leader].status, "snapshots_taken");
  };
  const uint64_t before = taken();
  uint64_t written = 0;
  return WaitUntil(absl::StrCat(Name(leader), " takes no snapshots"), [&] {
    const uint64_t more = taken() - before;
    while (written < (more + 1) * kWritesPerSnapshot &&
           operator_->unfinished() < kLargeWrites) {
      ++written;
      operator_->Start(
          registry::Operation(registry::Register{
              .registry = JudgedLoad::kRegistry,
              .key = "large",
              .value = std::string(registry::kValueBytesMax, 'x')}),
          nullptr);
    }
    return more >= kSnapshotsAway;
  });
}

absl::Status UpgradeRun::CommitPart(size_t leader) {
  absl::Status leads = MakeLeader(leader);
  if (!leads.ok()) return leads;
  const Index first = Committed();
  const uint64_t part = (options_.entries + kParts - 1) / kParts;
  absl::Status done = WaitUntil(
      absl::StrCat("with ", Name(leader), " as leader nothing is committed"),
      [&] { return Committed() >= first + part; });
  if (!done.ok()) return done;
  report_.mixed_entries += Committed() - first;
  Log(absl::StrCat("  led by ", Name(leader)));
  return absl::OkStatus();
}

// Stopping a leader is the harder case: it must hand over to the other release.
absl::Status UpgradeRun::Stop(size_t node) {
  absl::Status done = MakeLeader(node);
  if (!done.ok()) return done;
  members_[node].poller.reset();
  members_[node].status.reset();
  kill(cluster_->pid(node),
       options_.planted == Planted::kCrash ? SIGKILL : SIGTERM);
  done = WaitUntil(absl::StrCat(Name(node), " does not end at SIGTERM"),
                   [&] { return !cluster_->running(node); });
  if (!done.ok()) return done;
  const int code = cluster_->WaitForEnd(node);
  const bool handed_over = HandedOver(ReadFile(cluster_->log_path(node)));
  if (code == 0 && handed_over) return absl::OkStatus();
  return absl::UnknownError(absl::StrCat(
      Name(node), " led, was told to stop, and ended with exit code ", code,
      handed_over ? "" : " without handing over"));
}

absl::Status UpgradeRun::Replace(size_t node, bool by_new, size_t sender) {
  load_->NewCounters();
  absl::Status done = Stop(node);
  if (done.ok() && options_.snapshots) done = OutgrowLog(sender);
  if (!done.ok()) return done;
  Member& member = members_[node];
  member.is_new = by_new;
  cluster_->SetProgram(
      node, by_new ? options_.new_registryd : options_.old_registryd);
  done = cluster_->Launch(node);
  if (!done.ok()) return done;
  done = WaitUntil(absl::StrCat(Name(node), " does not listen"), [&] {
    return cluster_->IsListening(node) || !cluster_->running(node);
  });
  if (!done.ok()) return done;
  Watch(node);
  // If another member stopped before this member has caught up, no majority
  // would be up to date, and the clients would wait.
  const Index target = Committed();
  const uint64_t snapshots = options_.snapshots ? 1 : 0;
  done = WaitUntil(
      absl::StrCat(Name(node), " does not catch up, by ", snapshots,
                   " snapshots at the least"),
      [&] {
        return member.status.has_value() && member.status->applied >= target &&
               Counter(*member.status, "snapshots_installed") >= snapshots;
      });
  if (done.ok()) Log(absl::StrCat(Name(node), " is back"));
  return done;
}

// Under load, all members rarely report the same index, but continuous polling
// eventually finds such an index.
absl::Status UpgradeRun::CompareStates() {
  const Index from = Committed();
  absl::Status done =
      WaitUntil(absl::StrCat("the members never reported the same index after ",
                             from.value()),
                [&] { return compared_ > from; });
  if (done.ok()) {
    Log(absl::StrCat("equal states at index ", compared_.value()));
  }
  return done;
}

absl::Status UpgradeRun::AwaitNewestVersion() {
  const auto rose = [&] {
    return AllReport([](const StatusReply& status) {
      return status.version == raft::kNewestVersion;
    });
  };
  const uint64_t enough = load_->acknowledged() + kAcksToRise;
  absl::Status done = WaitUntil("no writes are acknowledged any more", [&] {
    return rose() || load_->acknowledged() >= enough;
  });
  if (!done.ok()) return done;
  if (!rose()) {
    return absl::FailedPreconditionError(
        absl::StrCat("all members are of the new release, and the cluster "
                     "version does not rise to ",
                     raft::kNewestVersion.value()));
  }
  report_.after = raft::kNewestVersion;
  Log(absl::StrCat("cluster version ", report_.after.value()));
  return absl::OkStatus();
}

absl::Status UpgradeRun::Upgrade() {
  // `sender` runs the other release, and sends the replaced member a snapshot.
  // Then a member of each release leads. The last leader is replaced next.
  struct Step {
    size_t replaced;
    bool by_new;
    size_t sender;
    std::array<size_t, 2> leaders;
  };
  constexpr std::array<Step, 4> kMixed = {{{0, true, 1, {0, 1}},
                                           {1, true, 2, {2, 0}},
                                           {0, false, 1, {1, 0}},  // a rollback
                                           {0, true, 2, {1, 2}}}};
  for (const Step& step : kMixed) {
    absl::Status done = Replace(step.replaced, step.by_new, step.sender);
    for (const size_t leader : step.leaders) {
      if (done.ok()) done = CommitPart(leader);
    }
    if (done.ok()) done = CompareStates();
    if (!done.ok()) return done;
  }
  absl::Status done = Replace(2, /*by_new=*/true, /*sender=*/0);
  if (done.ok()) done = AwaitNewestVersion();
  return done.ok() ? CompareStates() : done;
}

absl::StatusOr<RollingUpgradeReport> UpgradeRun::Do() {
  absl::Status done = Start();
  if (done.ok()) done = Upgrade();
  if (!done.ok()) {
    if (cluster_ == nullptr) return done;
    return absl::Status(done.code(), absl::StrCat(done.message(), Describe()));
  }
  done = load_->Finish();
  CheckCalls();
  if (done.ok()) done = failure_;
  if (options_.planted == Planted::kLostWrite) load_->PlantLoss();
  if (done.ok()) done = load_->Check(options_.history_out);
  if (!done.ok()) return done;
  report_.calls = load_->calls();
  report_.acknowledged = load_->acknowledged();
  return report_;
}

}  // namespace

absl::StatusOr<RollingUpgradeReport> RunRollingUpgrade(
    const RollingUpgradeOptions& options) {
  return UpgradeRun(options).Do();
}

}  // namespace raregistry::tools
