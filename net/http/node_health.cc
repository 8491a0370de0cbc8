#include "net/http/node_health.h"

#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/http/metric_help.h"
#include "net/tls/secrets.h"
#include "raft/parts/quorum.h"
#include "registry/protocol/counters.h"
#include "registry/text/members.h"

namespace raregistry::net {
namespace {

using raft::Standing;
using registry::MemberStatus;
using registry::StatusReply;

// An event loop that has made no progress for this long counts as stuck.
constexpr raft::Duration kStuckAfter = raft::Millis(30'000);
// An election is shorter.
constexpr raft::Duration kLeaderless = raft::Millis(3'000);

registry::HttpResponse Text(int status, std::string body) {
  return {.status = status,
          .type = std::string(registry::kTextType),
          .body = std::move(body)};
}

bool Reaches(const NodeMetrics& figures, raft::NodeId node) {
  return node == figures.status.node ||
         (CounterValue(figures.status, counters::kPeerReached, ToString(node)) >
              0 &&
          std::ranges::count(figures.silent_peers, node) == 0);
}

// Exact: with the six digits of a printed double, a sum of many days would
// stand still between two scrapes.
std::string SecondsText(uint64_t micros) {
  return absl::StrCat(micros / 1'000'000, ".",
                      absl::Dec(micros % 1'000'000, absl::kZeroPad6));
}

// The text format of Prometheus, 0.0.4. The caller escapes the labels.
class Exposition {
 public:
  template <typename T>
  void Add(std::string_view name, std::string_view type, const T& value,
           std::string_view labels = "") {
    Describe(name, type);
    absl::StrAppend(&text_, std::string(name));
    if (!labels.empty()) absl::StrAppend(&text_, "{", std::string(labels), "}");
    absl::StrAppend(&text_, " ", value, "\n");
  }
  void Add(const registry::CounterSpec& counter, const StatusReply& status) {
    AddValue(counter, CounterValue(status, counter));
  }
  template <typename T>
  void AddValue(const registry::CounterSpec& counter, const T& value,
                std::string_view labels = "") {
    Describe(counter.metric, counter.type, counter.help);
    Add(counter.metric, counter.type, value, labels);
  }
  void AddTimes(const std::string& name, const DurationHistogram& times,
                const std::string& label = "") {
    Describe(name, "histogram");
    const std::string bucket = absl::StrCat(name, "_bucket{", label,
                                            label.empty() ? "" : ",", "le=\"");
    const std::string labels = label.empty() ? " " : "{" + label + "} ";
    uint64_t sum = 0;
    for (size_t i = 0; i < DurationHistogram::kEnds.size(); ++i) {
      sum += times.in(i);
      absl::StrAppend(&text_, bucket,
                      static_cast<double>(DurationHistogram::kEnds[i]) / 1e6,
                      "\"} ", sum, "\n");
    }
    // Another thread counts on meanwhile.
    const uint64_t count = std::max(sum, times.count());
    absl::StrAppend(&text_, bucket, "+Inf\"} ", count, "\n", name, "_sum",
                    labels, SecondsText(times.sum_us()), "\n", name, "_count",
                    labels, count, "\n");
  }
  std::string Take() { return std::move(text_); }

 private:
  // Writes the comments that precede the first series of a metric.
  void Describe(std::string_view name, std::string_view type,
                std::string_view help = "") {
    if (name == last_) return;
    last_ = name;
    if (help.empty()) help = MetricHelp(name);
    absl::StrAppend(&text_, "# HELP ", last_, " ", std::string(help),
                    "\n# TYPE ", last_, " ", std::string(type), "\n");
  }

  std::string text_;
  std::string last_;
};

constexpr std::array kResponseResults = {"ok", "refused", "unavailable",
                                         "unknown"};

// Returns an index into kResponseResults.
size_t ResultOfStatus(int status) {
  if (status < 400) return 0;
  if (status == 503) return 2;
  return status == 504 ? 3 : 1;
}

void AddResults(std::string_view name, const char* labels,
                const std::array<uint64_t, 4>& counts, Exposition* out) {
  for (size_t i = 0; i < counts.size(); ++i) {
    out->Add(name, "counter", counts[i],
             absl::StrCat(labels, "result=\"", kResponseResults[i], "\""));
  }
}

// In microseconds of Unix time. The kernel counts from the boot, as `now` does.
uint64_t ProcessStartTime(raft::Time now) {
  constexpr int kStartTimeField = 22;
  std::string stat;
  std::getline(std::ifstream("/proc/self/stat"), stat, '\0');
  // The second field is the program's name, which may contain anything.
  std::istringstream fields(stat.substr(stat.rfind(')') + 1));
  std::string skipped;
  for (int field = 3; field < kStartTimeField; ++field) fields >> skipped;
  int64_t ticks = 0;
  fields >> ticks;
  const int64_t age = now.micros() - ticks * 1'000'000 / sysconf(_SC_CLK_TCK);
  const int64_t unix_now = std::chrono::system_clock::now().time_since_epoch() /
                           std::chrono::microseconds(1);
  return static_cast<uint64_t>(unix_now -
                               std::clamp<int64_t>(age, 0, unix_now));
}

void AddProcess(raft::Time now, Exposition* out) {
  // A value that followed the wall clock's adjustments would look like
  // restarts.
  static const uint64_t kStarted = ProcessStartTime(now);
  out->Add("process_start_time_seconds", "gauge", SecondsText(kStarted));
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const auto micros = [](const timeval& time) {
    return static_cast<uint64_t>(time.tv_sec * 1'000'000 + time.tv_usec);
  };
  out->Add("process_cpu_seconds_total", "counter",
           SecondsText(micros(usage.ru_utime) + micros(usage.ru_stime)));
  uint64_t pages = 0;
  std::ifstream("/proc/self/statm") >> pages >> pages;
  out->Add("process_resident_memory_bytes", "gauge",
           pages * static_cast<uint64_t>(sysconf(_SC_PAGESIZE)));
  std::error_code ignored;
  const std::filesystem::directory_iterator files("/proc/self/fd", ignored);
  out->Add("process_open_fds", "gauge",
           std::distance(begin(files), end(files)));
}

// A node that is not `running` neither leads nor follows, and reaches no voter,
// whatever its last figures say.
void AddMembers(const NodeMetrics& figures, bool running, Exposition* out) {
  const StatusReply& status = figures.status;
  out->Add("raregistry_leader", "gauge",
           static_cast<int>(running && status.role == raft::Role::kLeader));
  out->Add("raregistry_has_leader", "gauge",
           static_cast<int>(running && status.leader.valid()));
  int64_t voters = 0, reached = 0;
  for (const MemberStatus& member : status.members) {
    if (member.after != Standing::kVoter) continue;
    ++voters;
    reached +=
        running && Reaches(figures, member.node) &&
        CounterValue(status, counters::kStalled, ToString(member.node)) == 0;
  }
  const auto majority =
      static_cast<int64_t>(raft::MajorityOf(static_cast<size_t>(voters)));
  out->Add("raregistry_quorum_margin", "gauge", reached - majority);
  out->Add("raregistry_voters_missing", "gauge", voters - reached);
  for (const MemberStatus& member : status.members) {
    if (member.node == status.node) continue;
    out->AddValue(counters::kPeerReached,
                  static_cast<int>(running && Reaches(figures, member.node)),
                  absl::StrCat("peer=\"", ToString(member.node), "\""));
  }
}

void AddListeners(const NodeMetrics& figures, Exposition* out) {
  const auto add = [&](const char* name, const char* type,
                       uint64_t ListenerFigures::*field, const char* more) {
    for (const auto& [listener, connections] : figures.listeners) {
      out->Add(name, type, connections.*field,
               absl::StrCat("listener=\"", std::string(listener), "\"", more));
    }
  };
  add("raregistry_connections", "gauge", &ListenerFigures::open, "");
  add("raregistry_plaintext_connections", "gauge", &ListenerFigures::plaintext,
      "");
  add("raregistry_connections_refused_total", "counter",
      &ListenerFigures::refused, ",reason=\"full\"");
}

void AddWork(const NodeMetrics& figures, Exposition* out) {
  out->Add("raregistry_registries", "gauge", figures.registries);
  out->Add("raregistry_waiting", "gauge", figures.waiting);
  out->Add("raregistry_memory_full", "gauge",
           static_cast<int>(figures.status.short_of_memory));
  out->Add("raregistry_state_bytes", "gauge", figures.state_bytes);
  out->Add("raregistry_state_limit_bytes", "gauge", figures.state_limit_bytes);
  out->Add("raregistry_http_bytes", "gauge", figures.http_bytes);
  out->Add("raregistry_http_limit_bytes", "gauge", figures.http_limit_bytes);
  out->Add("raregistry_http_refusals_total", "counter", figures.http_refusals);
  for (const auto& [peer, time] : figures.round_trips) {
    out->Add("raregistry_peer_round_trip_seconds", "gauge",
             SecondsText(static_cast<uint64_t>(time.value())),
             absl::StrCat("peer=\"", ToString(peer), "\""));
  }
  out->Add("raregistry_past_bytes", "gauge", figures.past_bytes);
  out->Add("raregistry_past_seconds", "gauge",
           static_cast<uint64_t>(figures.past_coverage.value() / 1'000'000));
  out->Add(counters::kRequestsForwarded, figures.status);
  out->Add(counters::kRecords, figures.status);
  out->Add(counters::kRecordBytes, figures.status);
  out->Add(counters::kRecordsFull, figures.status);
  out->Add(counters::kReceipts, figures.status);
  out->Add(counters::kReceiptBytes, figures.status);
  for (const auto& [reason, count] :
       {std::pair{"no_secret", figures.denials.no_secret},
        std::pair{"wrong_secret", figures.denials.wrong_secret},
        std::pair{"no_right", figures.denials.no_right}}) {
    out->Add("raregistry_denied_total", "counter", count,
             absl::StrCat("reason=\"", reason, "\""));
  }
  if (figures.turns == nullptr) return;
  out->AddTimes("raregistry_turn_seconds", *figures.turns);
  out->AddTimes("raregistry_commit_seconds", *figures.commits);
}

void AddMessages(const NodeMetrics& figures, Exposition* out) {
  using registry::MessageTotals;
  for (const auto& [name, field] :
       {std::pair{"raregistry_messages", &MessageTotals::pending},
        std::pair{"raregistry_messages_failing", &MessageTotals::failing},
        std::pair{"raregistry_messages_parked", &MessageTotals::parked},
        std::pair{"raregistry_messages_sent_in_future",
                  &MessageTotals::sent_in_future},
        std::pair{"raregistry_message_bytes", &MessageTotals::bytes}}) {
    for (const auto& [type, totals] : figures.messages) {
      out->Add(name, "gauge", totals.*field,
               registry::EscapedLabel("type", type));
    }
  }
  for (const auto& [type, totals] : figures.messages) {
    out->Add("raregistry_message_longest_wait_seconds", "gauge",
             SecondsText(static_cast<uint64_t>(totals.longest_wait.value())),
             registry::EscapedLabel("type", type));
  }
  out->AddValue(
      counters::kClockSkewMs,
      SecondsText(CounterValue(figures.status, counters::kClockSkewMs) *
                  1'000));
}

void AddTls(const NodeMetrics& figures, Exposition* out) {
  constexpr std::array<std::string_view, kHandshakes> kResults = {
      "ok",        "plaintext",  "expired", "revoked",
      "untrusted", "wrong_name", "failed"};
  const auto label = [](std::string_view listener) {
    return absl::StrCat("listener=\"", std::string(listener), "\"");
  };
  for (const auto& [listener, tls] : figures.tls) {
    for (size_t i = 0; i < kHandshakes; ++i) {
      out->Add("raregistry_tls_handshakes_total", "counter", tls.handshakes[i],
               absl::StrCat(label(listener), ",result=\"",
                            std::string(kResults[i]), "\""));
    }
  }
  for (const auto& [listener, tls] : figures.tls) {
    for (const auto& [file, end] : {std::pair{"tls.crt", tls.own_ends},
                                    std::pair{"ca.crt", tls.trusted_ends},
                                    std::pair{"crl.pem", tls.revoked_ends}}) {
      if (end == 0) continue;
      out->Add("raregistry_certificate_expiry_timestamp_seconds", "gauge", end,
               absl::StrCat(label(listener), ",file=\"", file, "\""));
    }
  }
  for (const auto& [listener, tls] : figures.tls) {
    for (const auto& [file, time] :
         {std::pair{"tls.crt", tls.own_renew_by},
          std::pair{"ca.crt", tls.trusted_renew_by}}) {
      if (time == 0) continue;
      out->Add("raregistry_certificate_renewal_timestamp_seconds", "gauge",
               time, absl::StrCat(label(listener), ",file=\"", file, "\""));
    }
  }
  for (const auto& [listener, tls] : figures.tls) {
    out->Add("raregistry_certificates_current", "gauge",
             static_cast<int>(tls.current), label(listener));
  }
}

}  // namespace

void NodeHealth::Hear(NodeMetrics figures, raft::Time now) {
  heard_at_ = now;
  const raft::NodeId leader = figures.status.leader;
  if (leader.valid()) {
    // `figures_` knew a leader then, or none since.
    if (led_at_.has_value() && figures_.has_value() &&
        !figures_->status.leader.valid()) {
      leaderless_.Add(now - *led_at_);
    }
    led_at_ = now;
    leader_changes_ += leader_.valid() && leader != leader_;
    leader_ = leader;
  }
  const auto count = [&figures](const registry::CounterSpec& counter) {
    return CounterValue(figures.status, counter);
  };
  const uint64_t received =
      count(counters::kCommands) + count(counters::kReads);
  const uint64_t others =
      count(counters::kCommandsRefused) + count(counters::kReadsFailed) +
      count(counters::kOutcomeUnknown) + figures.open_requests;
  // Keep-alives are among the others, but not among the received requests.
  succeeded_ = std::max(succeeded_, received - std::min(received, others));
  figures_ = std::move(figures);
}

void NodeHealth::Count(int status, std::optional<raft::Duration> took,
                       RequestKind kind) {
  if (took.has_value()) requests_[static_cast<size_t>(kind)].Add(*took);
  ++responses_[ResultOfStatus(status)];
}

void NodeHealth::CountActorCall(int status) {
  ++actor_calls_[ResultOfStatus(status)];
}

// While it starts, it may read its log for minutes.
bool NodeHealth::Stuck(raft::Time now) const {
  return figures_.has_value() && now - heard_at_ >= kStuckAfter;
}

registry::HttpResponse NodeHealth::Live(raft::Time now) const {
  return Stuck(now)
             ? Text(503, "stuck: the node has made no progress for 30 s\n")
             : Text(200, "ok\n");
}

registry::HttpResponse NodeHealth::Ready(raft::Time now) const {
  if (!figures_.has_value()) {
    return Text(503, "starting: the node is reading its Raft log\n");
  }
  const StatusReply& status = figures_->status;
  std::string why;
  const auto add = [&why](bool holds, const char* line) {
    if (holds) absl::StrAppend(&why, line, "\n");
  };
  add(Stuck(now), "stuck: the node has made no progress for 30 s");
  add(figures_->stopping, "stopping: the node is shutting down");
  const auto self =
      std::ranges::find(status.members, status.node, &MemberStatus::node);
  const bool outside = !status.members.empty() && self == status.members.end();
  add(outside, "not_a_member: the node is not in the cluster's membership");
  add(!outside && (!led_at_.has_value() || now - *led_at_ >= kLeaderless),
      "no_leader: the cluster has no leader, or this node cannot reach it");
  add(status.room == registry::Room::kNone,
      "disk_full: there is no disk space for the Raft log; the node will "
      "resume when you free some space");
  add(CounterValue(status, counters::kDiskStalled) > 0,
      "disk_stalled: a sync of the Raft log has taken more than 10 s");
  add(CounterValue(status, counters::kBehind) > 0,
      "behind: the node has not caught up, or is not a voter yet");
  add(CounterValue(status, counters::kStatesDisputed) > 0,
      "states_differ: the members' copies of the state differ, and no copy is "
      "shared by a majority");
  return why.empty() ? Text(200, "ok\n") : Text(503, why);
}

std::optional<registry::HttpResponse> NodeHealth::RefuseStatus(
    const std::string& secret) const {
  if (!figures_.has_value()) {
    return registry::ErrorResponse(registry::Error::kUnavailable,
                                   "starting: the member reads its log");
  }
  if (CounterValue(figures_->status, counters::kPermissionsPending) > 0) {
    return registry::ErrorResponse(
        registry::Error::kUnavailable,
        "this node has not applied a change of accounts yet");
  }
  // By what this member has applied: in an outage, too, operators must see it.
  if (const registry::Accounts* accounts = figures_->accounts.get()) {
    const auto by =
        accounts->Find({.secret_sha256 = secret.empty() ? "" : Sha256(secret)});
    const registry::Need need{.right = registry::Right::kRead, .partly = true};
    const auto who = by.has_value() ? accounts->OwnerOf(*by) : std::nullopt;
    if (!who.has_value()) {
      return registry::ErrorResponse(registry::Error::kPermissionDenied,
                                     registry::kWrongSecret);
    }
    const std::vector<registry::Grant>& grants = accounts->at(*who).grants;
    if (!Allows(grants, need)) {
      return registry::ErrorResponse(
          registry::Error::kPermissionDenied,
          absl::StrCat(std::string(*who == registry::AccountId()
                                       ? registry::kWithoutSecret
                                       : ""),
                       WhyDenied(grants, need)));
    }
  }
  return std::nullopt;
}

registry::HttpResponse NodeHealth::Status(const std::string& secret) const {
  if (const auto refusal = RefuseStatus(secret)) return *refusal;
  registry::JsonWriter json;
  json.BeginObject();
  WriteFields(figures_->status, &json);
  json.EndObject();
  return registry::JsonResponse(&json);
}

registry::HttpResponse NodeHealth::Metrics(raft::Time now) const {
  Exposition out;
  out.Add("raregistry_build_info", "gauge", 1,
          absl::StrCat("version=\"", release_, "\""));
  out.Add("raregistry_stuck", "gauge", static_cast<int>(Stuck(now)));
  if (figures_.has_value()) {
    const StatusReply& status = figures_->status;
    AddMembers(*figures_, /*running=*/now - heard_at_ < kLeaderless, &out);
    out.Add("raregistry_commit_index", "gauge", status.commit.value());
    out.Add("raregistry_applied_index", "gauge", status.applied.value());
    out.Add("raregistry_cluster_version", "gauge", status.version.value());
    out.Add(counters::kStatesDisputed, status);
    out.Add("raregistry_registrations", "gauge", status.registrations);
    out.Add("raregistry_sessions", "gauge", status.sessions);
    out.Add(counters::kWatchers, status);
    out.Add("raregistry_disk_room", "gauge", 2 - static_cast<int>(status.room));
    out.Add(counters::kAnonymousRequests, status);
    out.Add(counters::kCatchUpsAbandoned, status);
    out.Add(counters::kNameReleaseLease, status);
    out.Add(counters::kSyncsPaced, status);
    out.Add(counters::kClientsOverrun, status);
    out.Add(counters::kRequestsQueued, status);
    out.Add(counters::kRequestsShed, status);
    out.Add(counters::kSnapshotsAbandoned, status);
    out.Add(counters::kLogReads, status);
    out.Add(counters::kWaitsForMemory, status);
    out.Add(counters::kWatchesRefused, status);
    out.Add("raregistry_leader_changes_total", "counter", leader_changes_);
    const auto binary = [&](const char* result, uint64_t count) {
      out.Add("raregistry_requests_total", "counter", count,
              absl::StrCat("surface=\"binary\",result=\"", result, "\""));
    };
    binary("ok", succeeded_);
    binary("refused", CounterValue(status, counters::kCommandsRefused));
    binary("unavailable", CounterValue(status, counters::kReadsFailed));
    binary("unknown", CounterValue(status, counters::kOutcomeUnknown));
  }
  AddResults("raregistry_requests_total", "surface=\"http\",", responses_,
             &out);
  AddResults("raregistry_relayed_actor_calls_total", "", actor_calls_, &out);
  if (figures_.has_value()) {
    AddListeners(*figures_, &out);
    AddWork(*figures_, &out);
    AddMessages(*figures_, &out);
    out.Add("raregistry_config_current", "gauge",
            static_cast<int>(figures_->config_current));
    AddTls(*figures_, &out);
  }
  struct statvfs disk {};
  if (statvfs(data_dir_.c_str(), &disk) == 0) {
    out.Add("raregistry_disk_free_bytes", "gauge",
            uint64_t{disk.f_bavail} * disk.f_frsize);
  }
  out.AddTimes("raregistry_log_sync_seconds", *syncs_);
  constexpr std::array kKinds = {"read", "write", "stale_read"};
  for (size_t i = 0; i < kKinds.size(); ++i) {
    out.AddTimes("raregistry_request_seconds", requests_[i],
                 absl::StrCat("kind=\"", kKinds[i], "\""));
  }
  out.AddTimes("raregistry_leaderless_seconds", leaderless_);
  AddProcess(now, &out);
  return {.type = "text/plain; version=0.0.4; charset=utf-8",
          .body = out.Take()};
}

}  // namespace raregistry::net
