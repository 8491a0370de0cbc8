#include "sim/workloads/past/archive_keeper.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "raft/storage/archive/archive_view.h"
#include "raft/storage/snapshot_store.h"
#include "sim/cluster/addresses.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kArchiveClockSpeed = 10;
constexpr int64_t kTickUs =
    raft::storage::kMarkInterval.value() / kArchiveClockSpeed;
constexpr int64_t kFirstUnixMs = 1'800'000'000'000;
constexpr int64_t kMsPerHour = 3'600'000;
constexpr int64_t kAmpleAgeMs = 1'000 * kMsPerHour;
constexpr uint64_t kAmpleBytes = 1 << 30;
// With `patient`, one of so many observations has the true time.
constexpr int64_t kTrueTimeEvery = 4;
constexpr int64_t kPatientObservations = 2 * kTrueTimeEvery;

raft::storage::ArchiveLimits ArchiveLimitsOf(const WorkloadSpec& spec) {
  return {.age = raft::Millis(spec.Has("expires")
                                  ? int64_t{1'000} * spec.Get("age_s")
                                  : kAmpleAgeMs),
          .bytes = spec.Has("small") ? uint64_t{1'024} * spec.Get("kib")
                                     : kAmpleBytes,
          .snapshots = spec.Has("elastic") ? 4U : 0U,
          .free_bytes = 2'000,
          .backlog_bytes = 32 << 10,
          .step_bytes = 3 << 10,
          .clock_patience = raft::Millis(
              spec.Has("patient") ? 1'000 * kPatientObservations : 0)};
}

uint64_t FreeBytesOf(SimDisk* disk) {
  const uint64_t capacity = disk->options().capacity;
  if (capacity == 0) return UINT64_MAX;
  return capacity - std::min(capacity, disk->bytes_used());
}

uint64_t LargestSnapshot(const SimDisk& disk) {
  size_t largest = 0;
  for (const std::string& path : disk.Files()) {
    if (!path.contains("/snapshot-")) continue;
    largest = std::max(largest, disk.Peek(path).value_or("").size());
  }
  return largest;
}

std::string OldestLiveSnapshot(const SimDisk& disk) {
  for (const std::string& path : disk.Files()) {
    const std::string name = path.substr(path.rfind('/') + 1);
    if (raft::storage::ParseSnapshotFileName(name).has_value()) return path;
  }
  return "";
}

bool DisasterHasStruck(const WorkloadHost& host) {
  return std::ranges::any_of(
      host.scenario.plan.faults, [&host](const TimedFault& timed) {
        return std::holds_alternative<LoseCluster>(timed.fault) &&
               timed.at_us <= host.scheduler->now().value();
      });
}

}  // namespace

ArchiveKeeper::ArchiveKeeper(WorkloadHost* host, const WorkloadSpec& spec,
                             Process process, uint32_t node, PastRules* rules)
    : host_(host),
      process_(process),
      node_(node),
      rules_(rules),
      limits_(ArchiveLimitsOf(spec)),
      clock_jumps_(spec.Has("clock_jumps")),
      power_cuts_(spec.Has("power_cuts")),
      patient_(spec.Has("patient")),
      layer_(std::make_shared<Layer>(host->violations)) {
  host->cluster->SetDiskLayer(
      node, [layer = layer_, limits = limits_](SimDisk* disk) {
        layer->disk = disk;
        layer->ahead_at_boot =
            std::max(layer->ahead_at_boot, SnapshotAheadOfLog(*disk));
        layer->archive = std::make_unique<raft::storage::Archive>(
            &layer->below.emplace(disk), kDataDir, limits,
            [disk] { return FreeBytesOf(disk); });
        layer->vfs.Attach(layer->archive->vfs(), disk);
        return &layer->vfs;
      });
}

void ArchiveKeeper::Start() {
  host_->scheduler->After(kTickUs, {SimEvent::Kind::kClient, process_});
}

void ArchiveKeeper::OnEvent(const SimEvent& event) {
  host_->scheduler->After(kTickUs, event);
  Draws draws(host_->seed, Stream::kOperation, process_, ++ticks_);
  if (clock_jumps_ && !rests_ && draws.Chance(80'000)) {
    ++counts_.clock_jumps;
    const int64_t most_ms = draws.Chance(500'000) ? 8'000 : 7 * kMsPerHour;
    if (draws.Chance(500'000)) {
      slept_ms_ += draws.Between(0, most_ms);
    } else {
      wall_error_ms_ = draws.Between(-most_ms, most_ms);
    }
  }
  if (!host_->cluster->up(node_)) return;
  Observe();
  const Instant heal(host_->scenario.plan.heal_at_us);
  if (power_cuts_ && host_->scheduler->now() < heal && draws.Chance(30'000)) {
    const auto operations = static_cast<uint32_t>(draws.Exponential(60));
    host_->cluster->CrashInDiskJob(node_, operations, kTickUs / 2);
  }
  // The thread is sometimes slow, so that the node interferes with packing.
  RunSteps(draws.Chance(500'000) ? 1 + draws.Below(2) : 100);
  if (rests_) return;
  const bool died = !host_->cluster->up(node_);
  // The log on the disk may still have the entries of a deposed leader.
  const bool new_term =
      observations_.size() > 1 && observations_.back().applied.term !=
                                      observations_.rbegin()[1].applied.term;
  if (died || new_term || draws.Chance(40'000)) {
    Read(/*overtaken=*/false, &draws);
  }
  if (earlier_.has_value() && draws.Chance(300'000)) {
    Read(/*overtaken=*/true, &draws);
    earlier_.reset();
  } else if (draws.Chance(30'000)) {
    earlier_ = *layer_->disk;
  }
}

void ArchiveKeeper::Observe() {
  const registry::Node& node = host_->cluster->replica(node_)->node();
  if (node.state().records().record_count() > 0) layer_->archive->Activate();
  const raft::Index applied = node.state().applied();
  if (!node.raft().KnowsTermAt(applied)) return;
  if (patient_ && observations_.size() % kTrueTimeEvery == 0) {
    wall_error_ms_ = 0;
  }
  const int64_t now_ms =
      host_->scheduler->now().value() * kArchiveClockSpeed / 1'000 + slept_ms_;
  raft::storage::Observation seen{
      .now = raft::Time() + raft::Millis(now_ms),
      .unix_ms = kFirstUnixMs + now_ms + wall_error_ms_,
      .caught_up = node.raft().leader().valid()};
  seen.applied.index = applied;
  seen.applied.term = node.raft().TermAt(applied);
  layer_->archive->Observe(seen);
  if (layer_->archive->active()) observations_.push_back(seen);
}

void ArchiveKeeper::RunSteps(uint64_t steps) {
  SimDisk* const disk = layer_->disk;
  was_limited_ |= disk->options().capacity != 0;
  const size_t files = ArchivedFiles(*disk).size();
  const uint64_t failures = disk->effects().failures();
  absl::StatusOr<bool> more = true;
  for (; steps > 0 && more.value_or(false); --steps) {
    more = layer_->archive->Step();
    counts_.packing_steps += more.value_or(false);
    counts_.warnings += layer_->archive->TakeNewCut();
  }
  if (host_->cluster->DieIfDiskIsDead(node_)) {
    ++counts_.crashes_in_steps;
    return;
  }
  if (ArchivedFiles(*disk).size() < files) CountExpiry();
  if (disk->effects().failures() > failures) {
    ++counts_.failed_steps;
  } else if (!more.value_or(false)) {
    CheckLimits();
    CheckWarnings();
  }
}

void ArchiveKeeper::CountExpiry() {
  using raft::storage::CoverageLimit;
  SimDisk copy = *layer_->disk;
  copy.set_hook(nullptr);
  const CoverageLimit limit = ReadCoverageLimit(&copy, kDataDir);
  counts_.expired_by_age += limit == CoverageLimit::kAge && !rests_;
  counts_.expired_by_size += limit == CoverageLimit::kBytes;
  counts_.expired_for_space += limit == CoverageLimit::kFreeSpace;
}

void ArchiveKeeper::CheckLimits() {
  // While the archive doubts its clock, it can drop that snapshot as redundant.
  // Later states then need the files before it.
  if (!live_at_rest_.empty() &&
      std::ranges::count(layer_->disk->Files(), live_at_rest_) == 0) {
    too_old_.clear();
  }
  const bool due = observations_.size() >= too_old_after_;
  uint64_t bytes = 0;
  for (const std::string& path : ArchivedFiles(*layer_->disk)) {
    bytes += layer_->disk->Peek(path).value_or("").size();
    if (due && std::ranges::binary_search(too_old_, path)) {
      return Fail("archive_is_bounded", path + " has not expired");
    }
  }
  if (due) too_old_.clear();
  const uint64_t free = FreeBytesOf(layer_->disk);
  if (bytes > 0) host_->violations->Judged("archive_is_bounded");
  uint64_t most = limits_.bytes;
  if (bytes > most) most += limits_.snapshots * LargestSnapshot(*layer_->disk);
  if (bytes > most || (bytes > 0 && free < limits_.free_bytes)) {
    Fail("archive_is_bounded",
         absl::StrCat("it has ", bytes, " of ", most, " bytes, and leaves ",
                      free, " free"));
  }
}

// Far below the age limit, only size and space delete segments, and whatever
// remains is far too little.
void ArchiveKeeper::CheckWarnings() {
  if (slept_ms_ > kAmpleAgeMs / 4 || limits_.age != raft::Millis(kAmpleAgeMs) ||
      !InFirstLife() || layer_->disk->effects().failures() > 0 ||
      layer_->vfs.installed() > raft::Index(0)) {
    return;
  }
  const std::vector<std::string> files = ArchivedFiles(*layer_->disk);
  const bool lost = !oldest_segment_.empty() &&
                    !std::ranges::binary_search(files, oldest_segment_);
  const auto oldest = std::ranges::find_if(files, [](const std::string& path) {
    return path.ends_with(".wal.old");
  });
  oldest_segment_ = oldest == files.end() ? "" : *oldest;
  const bool was_full = was_limited_ || layer_->disk->effects().full > 0;
  const uint64_t causes = (limits_.bytes < kAmpleBytes) + was_full;
  const bool shown =
      layer_->archive->cut() != raft::storage::CoverageLimit::kNone;
  if (lost && (!shown || counts_.warnings == 0)) {
    Fail("archive_is_bounded", "it has lost a segment silently");
  } else if (counts_.warnings > causes) {
    Fail("archive_is_bounded",
         absl::StrCat("it warned ", counts_.warnings, " times"));
  }
}

bool ArchiveKeeper::InFirstLife() const {
  return host_->cluster->boots(node_) == 1 && host_->cluster->up(node_);
}

bool ArchiveKeeper::Undisturbed() const {
  // A crash during an expiry can leave a gap, and so can a replaced disk.
  const bool bears_crashes = limits_.bytes == kAmpleBytes &&
                             limits_.age == raft::Millis(kAmpleAgeMs) &&
                             !DisasterHasStruck(*host_) &&
                             host_->cluster->enrollment() == nullptr;
  return (bears_crashes || InFirstLife()) && !observations_.empty() &&
         layer_->disk->effects().failures() == 0 && !was_limited_;
}

raft::EntryId ArchiveKeeper::ChooseOwed(Draws* draws) const {
  raft::Duration error = raft::Millis(clock_jumps_ ? 14 * kMsPerHour : 0);
  // A step back can make the end of one file of marks look that much older.
  if (patient_) error = std::min(error, raft::Micros(limits_.age.value() / 24));
  const raft::Index installed = layer_->vfs.installed();
  const auto is_owed = [&](const raft::storage::Observation& one) {
    // A state that was recorded with too early a time expires by that time.
    const int64_t true_ms =
        kFirstUnixMs + (one.now - raft::Time()).value() / 1'000;
    return one.applied.index >= installed &&
           (!patient_ || one.unix_ms >= true_ms) &&
           observations_.back().now + error < one.now + limits_.age;
  };
  if (installed == raft::Index(0)) {
    const auto& drawn = observations_[draws->Below(observations_.size())];
    return is_owed(drawn) ? drawn.applied : raft::EntryId();
  }
  // The oldest revision shows whether the installed snapshot was kept.
  const auto oldest = std::ranges::find_if(observations_, is_owed);
  return oldest == observations_.end() ? raft::EntryId() : oldest->applied;
}

void ArchiveKeeper::Read(bool overtaken, Draws* draws) {
  PastRules::Source source{.node = node_,
                           .disk = layer_->disk,
                           .observations = observations_,
                           .undisturbed = Undisturbed()};
  source.resumes_at = std::max(layer_->vfs.installed(), layer_->ahead_at_boot);
  if (overtaken && earlier_.has_value()) source.earlier = &*earlier_;
  if (limits_.bytes == kAmpleBytes && source.undisturbed && InFirstLife()) {
    source.owed = ChooseOwed(draws);
  }
  rules_->Check(source, draws);
}

void ArchiveKeeper::Rest() {
  rests_ = true;
  if (!host_->cluster->up(node_)) return;
  Draws draws(host_->seed, Stream::kOperation, process_, 0);
  Observe();
  RunSteps(1);
  Read(/*overtaken=*/false, &draws);
  too_old_ = ArchivedFiles(*layer_->disk);
  if (patient_) {
    too_old_after_ = observations_.size() + 2 * kPatientObservations;
    live_at_rest_ = OldestLiveSnapshot(*layer_->disk);
  }
  slept_ms_ += 2 * kAmpleAgeMs;
}

void ArchiveKeeper::Count(Counters* counters) const {
  AddCounters("archive_", counts_, counters);
  AddCounter("archive_allocations_rescued", layer_->vfs.rescued(), counters);
}

void ArchiveKeeper::Fail(std::string_view checker, const std::string& text) {
  host_->violations->Add(
      Violation::Kind::kSafety, checker,
      absl::StrCat("the archive of n", node_ + 1, ": ", text));
}

}  // namespace raregistry::sim
