// What becomes of a node whose disk fails or is damaged; the fault model is in
// cluster.h, what damage is allowed in fault_budget.h.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "raft/storage/format/disk_record.h"
#include "raft/storage/format/snapshot_format.h"
#include "raft/storage/snapshot_store.h"
#include "raft/storage/storage.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/cluster_internal.h"

namespace raregistry::sim {
namespace {

// Between two tries to start a node whose disk is not well.
constexpr int64_t kRetryMinUs = 10'000;
constexpr int64_t kRetryMaxUs = 200'000;

// A refusal must say where the damage is and how the node comes back.
bool SaysWhatToDo(const std::string& text) {
  for (const char* said : {kDataDir, ": offset ", "--incarnation="}) {
    if (text.find(said) == std::string::npos) return false;
  }
  return true;
}

// Without the log, or the name of its node or of its disk, a directory is worth
// nothing.
bool IsIndispensable(const std::string& path) {
  return path.ends_with(".wal") || path.ends_with("/identity") ||
         path.ends_with("/disk");
}

// Damage that a boot would not mind now may cost the copy of a node that runs
// on. `what` names the damaged files. A newest batch that says nothing new, or
// what a snapshot covers:
//   n5 writes its term and vote again; bits of that rot, n5 goes on
//   n5 appends an entry, which proves that the batch was durable, and dies
// A snapshot that is being received, which no boot reads before it has its
// name:
//   n1 has synced the header; that write is lost, the page cache has it
//   n1 installs the snapshot and acknowledges it; n1 loses power
bool GrowsWhileItRuns(const std::string& what, uint64_t records_before,
                      uint64_t records_after) {
  return records_after < records_before ||
         what.find(raft::storage::kReceivedSnapshot) != std::string::npos;
}

// Whether the set of founders on this disk would survive a power loss.
bool HoldsFounders(SimDisk disk) {
  disk.set_hook(nullptr);
  disk.ForgetErrors();
  disk.Crash(0, SimDisk::Loss::kEverything);
  const auto record = raft::storage::ReadDiskRecord(&disk, kDataDir);
  return record.ok() && !record->founders.empty();
}

// An old release later than 1.0 founds its cluster during the run. It needs
// each founder until another node has stored the set of founders.
template <typename Nodes>
bool OldFoundingNeeds(uint32_t founder, const ClusterOptions& options,
                      const Nodes& nodes) {
  return options.old_release &&
         options.old_versions.understands > raft::kFirstVersion &&
         std::ranges::none_of(nodes, [&](const auto& other) {
           return other != nodes[founder] && HoldsFounders(other->disk);
         });
}

}  // namespace

void Cluster::SetDiskLayer(uint32_t node, DiskLayer layer) {
  at(node).layer = std::move(layer);
}

bool Cluster::DieIfDiskIsDead(uint32_t node) {
  Node& running = at(node);
  if (!running.disk.dead()) return false;
  ++effects_.crashes_in_disk_jobs;
  running.awaited.erase(Trigger::kDiskJob);
  Die(node, !CutWithoutPower(node), running.disk_crash_down_us);
  return true;
}

// What the node would find if its machine lost power now. The storage code that
// ships says so, on a copy of the bytes.
absl::StatusOr<DiskState> Cluster::Recover(SimDisk disk,
                                           uint64_t* records) const {
  disk.set_hook(nullptr);
  disk.ForgetErrors();
  disk.set_capacity(0);
  disk.set_read_only(false);
  disk.Crash(0, SimDisk::Loss::kEverything);
  absl::StatusOr<raft::storage::OpenResult> opened =
      raft::storage::Open(&disk, kDataDir, options_.storage);
  if (!opened.ok()) return opened.status();
  if (records != nullptr) *records = opened->recovered.records;
  DiskState state{.term = opened->recovered.term,
                  .vote = opened->recovered.vote};
  if (opened->recovered.snapshot.has_value()) {
    state.covered =
        checker_->Position(opened->recovered.snapshot->id.last.index);
  }
  if (!checker_->StartLog(opened->recovered.base, &state.log)) {
    return absl::InternalError("the log begins behind what is committed");
  }
  uint64_t chain = state.log.empty() ? 0 : state.log.back().chain;
  for (const raft::Entry& entry : opened->recovered.log) {
    state.log.push_back(NextMark(chain, entry));
    chain = state.log.back().chain;
  }
  return state;
}

// Damage is no excuse to refuse a boot when the rest of the disk gives all that
// was confirmed: then a copy is lost for nothing, and perhaps with it the
// majority.
//   n2 has snapshots of 100 and 200, and the log from 90 on; bits of the newer
//   snapshot rot; the older one and the log give the same state
// Shown by the storage code itself: without the damaged file it starts. `loss`:
// of what was not synced when the boot was refused.
void Cluster::ReportNeedless(uint32_t node, SimDisk refused, SimDisk::Loss loss,
                             const absl::Status& refusal) {
  refused.set_hook(nullptr);
  refused.ForgetErrors();
  refused.set_read_only(false);
  refused.Crash(0, loss);
  for (const std::string& path : refused.Files()) {
    if (IsIndispensable(path)) continue;
    violations_->Judged("refused_for_nothing");
    SimDisk without = refused;
    absl::Status removed = without.Remove(path);
    removed.Update(without.SyncDir(path.substr(0, path.rfind('/'))));
    const absl::StatusOr<DiskState> left =
        removed.ok() ? Recover(std::move(without)) : removed;
    if (!left.ok() || !checker_->disk(copy(node)).Explains(*left)) continue;
    // Nobody can tell from this disk whether the node has acknowledged what
    // only a received snapshot had.
    const std::optional<raft::Index> snapshot =
        raft::storage::ParseSnapshotFileName(path.substr(path.rfind('/') + 1));
    if (snapshot.has_value() &&
        left->log.size() < checker_->Position(*snapshot).value()) {
      continue;
    }
    return violations_->Add(Violation::Kind::kCrash, "refused_for_nothing",
                            ToString(id(node)) +
                                " would have everything without " + path +
                                ", but does not start: " + refusal.ToString());
  }
}

Copies Cluster::CopiesNow() const {
  Copies copies{.committed = &checker_->committed_log(),
                .electorates = checker_->electorates()};
  for (uint32_t i = 0; i < options_.copies(); ++i) {
    const DiskState& state = checker_->disk(i).state();
    copies.nodes.push_back({state.term, &state.log});
  }
  return copies;
}

// Damage was harmless when it happened, and costs the copy now:
//   bits of the newer of two snapshots rot, and the older one would do; then
//   the disk is full, and the node gives up the older one to make room
// Only in the life in which both happened: a boot knows which snapshot to keep.
// That is not so if the page cache still showed that boot the whole snapshot:
//   bits of the only snapshot rot, and the log goes back to the first entry
//   the process alone is killed; its next life reads the snapshot from the page
//   cache, finds the disk full, and gives up the log
bool Cluster::NoticeGrownDamage(uint32_t node) {
  Node& victim = at(node);
  if (!victim.harmless_damage ||
      victim.disk.effects().full == victim.full_when_booted) {
    return false;
  }
  victim.harmless_damage = false;
  budget_.OnDamage(copy(node),
                   {checker_->disk(copy(node)).state(), std::nullopt});
  --effects_.damage_harmless;
  ++effects_.damage_plain;
  return true;
}

Deviation Cluster::DamageDisk(uint32_t node, DamageKind kind, uint64_t draw) {
  Node& victim = at(node);
  const Copies copies = CopiesNow();
  // A cluster is founded by all its first members or, after an operator's word,
  // by a majority. Nobody gives it here.
  const bool founding = (options_.unfounded || enrollment_ != nullptr) &&
                        checker_->committed() == raft::Index(0);
  if (founding || HasEmptiedFounder() || !IsChecked(node) ||
      victim.new_directory || !budget_.Intact(copy(node), copies)) {
    ++effects_.damage_withheld;
    return {founding ? kNothingCommitted : kAlreadyDamaged};
  }
  const DurableLog& owed = checker_->disk(copy(node));
  const std::string name = ToString(id(node));
  uint64_t records_before = 0;
  uint64_t records_after = 0;
  absl::StatusOr<DiskState> before = Recover(victim.disk, &records_before);
  if (!before.ok() && NoticeGrownDamage(node)) return {kAlreadyDamaged};
  violations_->Judged("durable_disk");
  if (!before.ok() || !owed.Explains(*before)) {
    violations_->Add(
        Violation::Kind::kSafety, "durable_disk",
        name + " would not find on its disk what the disk has confirmed: " +
            before.status().ToString());
    return {};
  }
  SimDisk damaged = victim.disk;
  const std::string what = damaged.Damage(kind, draw);
  if (what.empty()) return {"the disk had nothing to damage"};
  SimDisk kept = damaged;
  kept.Crash(0, SimDisk::Loss::kNothing);
  absl::StatusOr<DiskState> after = Recover(damaged, &records_after);
  if (!after.ok()) {
    ReportNeedless(node, std::move(damaged), SimDisk::Loss::kEverything,
                   after.status());
  }
  DiskDamage damage{*std::move(before), std::nullopt};
  if (after.ok()) damage.after = *std::move(after);
  // A process that is killed alone finds its un-synced files and names again:
  //   n3 has written the first segment, synced; its name is not; bits of it rot
  //   n3 loses power: there is no segment, and nothing is missing
  //   n3 is killed: there is one, and it is damaged
  if (damage.harmless() && !Recover(std::move(kept)).ok()) {
    damage.after.reset();
  }
  if (victim.replica != nullptr && damage.harmless() &&
      GrowsWhileItRuns(what, records_before, records_after)) {
    damage.after.reset();
  }
  // Recovery must notice this, so the checkers excuse no start without the
  // batch.
  if (kind == DamageKind::kNewestBit && damage.silent()) damage.after.reset();
  if (damage.silent()) violations_->Judged("recovery");
  if (damage.silent() && !owed.MayBeLeft(*damage.after, damage.before)) {
    violations_->Add(
        Violation::Kind::kSafety, "recovery",
        name + " would give up more than its newest batch without a word: " +
            what);
    return {};
  }
  Deviation deviation = ChargeDamage(node, damage, copies);
  if (deviation.why.empty()) deviation.place = victim.disk.Damage(kind, draw);
  return deviation;
}

// Records the damage in the budget, or says why it must be withheld.
Deviation Cluster::ChargeDamage(uint32_t node, const DiskDamage& damage,
                                const Copies& copies) {
  const bool stops_founding =
      !damage.after.has_value() && checker_->committed() == raft::Index(0) &&
      node < first_voters() && OldFoundingNeeds(node, options_, nodes_);
  const std::string_view why =
      stops_founding ? kNothingCommitted
                     : budget_.WhyWithheld(copy(node), damage, copies);
  if (!why.empty()) {
    ++effects_.damage_withheld;
    return {why};
  }
  budget_.OnDamage(copy(node), damage);
  at(node).harmless_damage |= damage.harmless();
  ++(damage.harmless() ? effects_.damage_harmless
     : damage.silent() ? effects_.damage_silent
                       : effects_.damage_plain);
  return {};
}

void Cluster::OnBooted(uint32_t node) {
  Node& booted = at(node);
  violations_->Judged("boot");
  booted.found_lost = false;
  if (!booted.disk.HidesDamage()) {
    booted.harmless_damage = false;
    booted.full_when_booted = booted.disk.effects().full;
  }
  if (std::exchange(booted.new_directory, false)) {
    checker_->OnNewDirectory(copy(node));
    budget_.SetLost(copy(node), false);
  }
  const DiskState* granted = budget_.Granted(copy(node));
  checker_->OnBoot(copy(node), booted.replica->node(), granted);
  if (!budget_.damaged(copy(node))) return;
  const DiskState& state = checker_->disk(copy(node)).state();
  effects_.boots_short += granted != nullptr && state == *granted;
  absl::StatusOr<DiskState> image = Recover(booted.disk);
  budget_.OnBoot(
      copy(node), state,
      image.ok() ? std::optional<DiskState>(*std::move(image)) : std::nullopt);
}

void Cluster::ReportFailure(uint32_t node, const std::string& text) const {
  if (!options_.observer.on_failure) return;
  options_.observer.on_failure(scheduler_->now(), node,
                               "n" + std::to_string(node + 1) + " " + text);
}

// The node does not start. If its disk refused an operation, it is started
// again soon, as often as it takes. If its disk was damaged, it stays down.
// Otherwise nothing excuses it.
void Cluster::OnRefusal(uint32_t node, const absl::Status& status) {
  Node& refusing = at(node);
  ReportFailure(node, "refuses to start: " + std::string(status.message()));
  if (refusing.disk.effects().failures() == refusing.failures_at_boot) {
    if (!budget_.damaged(copy(node))) NoticeGrownDamage(node);
    const bool lost = budget_.OnRefused(copy(node));
    effects_.copies_refused += lost;
    if (lost) {
      ReportNeedless(node, refusing.disk, SimDisk::Loss::kNothing, status);
    }
    violations_->Judged("boot");
    if (lost && SaysWhatToDo(std::string(status.message()))) return;
    return violations_->Add(
        Violation::Kind::kCrash, "boot",
        ToString(id(node)) + " does not start: " + status.ToString());
  }
  ++effects_.boots_failed;
  Draws draws(options_.seed, Stream::kBoot, node, 3, refusing.boots);
  if (draws.Chance(500'000)) {
    refusing.disk.Crash(draws.Next());
    refusing.clock_lost = true;
  } else {
    refusing.disk.Kill();
  }
  ScheduleRestart(node, draws.Between(kRetryMinUs, kRetryMaxUs));
}

// The node has stopped by itself. Whoever runs it repairs what there is to
// repair and starts it again, or the whole machine; but not a node that says
// that it lost what it had acknowledged.
void Cluster::OnHalt(uint32_t node) {
  Node& halted = at(node);
  ++effects_.halts;
  const std::string reason =
      ToString(id(node)) + " stops: " + halted.replica->halt_reason();
  if (!halted.found_lost) {
    ReportFailure(node, "halts: " + halted.replica->halt_reason());
  }
  violations_->Judged(halted.found_lost ? "lost_copy" : "halt");
  if (halted.found_lost) {
    const bool lost = budget_.OnHalted(copy(node), CopiesNow());
    effects_.copies_found_lost += lost;
    if (!lost) violations_->Add(Violation::Kind::kSafety, "lost_copy", reason);
  } else if (halted.disk.effects().failures() == halted.failures_at_boot &&
             !(budget_.damaged(copy(node)) &&
               reason.contains("the Raft log could not be read"))) {
    violations_->Add(Violation::Kind::kCrash, "halt",
                     reason + "; but its disk is well");
  }
  Draws draws(options_.seed, Stream::kCrash, node, halted.crashes, 2);
  const bool power = draws.Chance(500'000);
  if (!power) ResetIfEmbedded(node);
  Die(node, power, halted.halt_down_us);
}

bool Cluster::Recoverable() {
  std::vector<bool> ups(options_.copies());
  for (uint32_t i = 0; i < size(); ++i) ups[copy(i)] = up(i);
  return budget_.Recoverable(ups, CopiesNow());
}

bool Cluster::CanSpare(uint32_t nodes) {
  uint32_t copies = 0;
  for (uint32_t i = 0; i < size(); ++i) copies |= (nodes >> i & 1) << copy(i);
  return budget_.CanSpare(copies, CopiesNow());
}

bool Cluster::CopyIsIntact(uint32_t node) {
  return budget_.Intact(copy(node), CopiesNow());
}

}  // namespace raregistry::sim
