#include "tools/ctl/past/recorded_past.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "registry/replica/replay.h"
#include "tools/debugger/old_run.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Revision;

class RecordedPast {
 public:
  // `start` has loaded the snapshot and the log with which `file` begins.
  RecordedPast(std::string_view file, const registry::Replica& start,
               const registry::PastReader::Progress& progress)
      : file_(file), start_(start.node()), progress_(progress) {
    registry::wire::TraceRecord record;
    registry::TraceReader(file).Next(&record).IgnoreError();
    contents_ = {
        .cluster = raft::ClusterId(record.header().cluster()),
        .founding = start.founding_id(),
        .node = start_.raft().config().self,
        .load = [kept = kept_](Revision at) { return kept->states.at(at); }};
    BeginRange(start_);
  }

  absl::StatusOr<registry::PastReader> Read() {
    absl::Status status =
        OldReleaseNotice(file_).empty() ? Replay() : Reconstruct();
    if (!status.ok()) return status;
    return registry::PastReader(std::move(contents_), progress_);
  }

 private:
  struct Kept {
    std::map<Revision, registry::PastState> states;
    std::map<Revision, raft::Entry> entries;
  };

  absl::Status Replay() {
    const auto begun = registry::TraceRun::Begin(file_);
    if (!begun.ok()) return begun.status();
    registry::TraceRun& run = **begun;
    const registry::Node& node = run.replica().node();
    Follow(start_, node.state().applied());
    run.SetObserver([this](const auto& event, const auto&) { OnEvent(event); });
    while (const std::optional<raft::Time> at = run.NextTime()) {
      now_ = *at;
      if (!run.Turn() || run.diverged()) break;
      Follow(node, node.state().applied());
      Observe(node);
    }
    if (run.diverged()) {
      contents_.problems.emplace_back(
          "this release can replay only the first part of the recording");
    }
    return run.problem();
  }

  // Such a run may lack entries that the node had, so it yields no times.
  absl::Status Reconstruct() {
    LeaderLogs logs;
    logs.Add(file_);
    const auto run = BeginOldRun(file_, &logs);
    if (!run.ok()) return run.status();
    const registry::Node& node = (*run)->node();
    do {
      Follow(node, node.state().applied());
    } while ((*run)->RunTurn());
    Turn last;
    (*run)->Complete(&last);
    if (!last.unknown.empty()) contents_.problems.push_back(last.unknown);
    return (*run)->problem();
  }

  void BeginRange(const registry::Node& node) {
    const Revision at = node.state().applied();
    const raft::Term term = node.raft().TermAt(at);
    registry::PastState& state = kept_->states[at];
    state = {node.state(), term,
             EncodeMembership(node.raft().committed_members())};
    state.machine.AbandonSnapshot();
    const auto read = [kept = kept_](Revision after, Revision through,
                                     const registry::PastRange::Visit& visit) {
      while (after < through) visit(kept->entries.at(++after));
      return absl::OkStatus();
    };
    contents_.ranges.push_back({at, at, at, {{.last = {at, term}}}, read});
  }

  void Follow(const registry::Node& node, Revision applied) {
    registry::PastRange& range = contents_.ranges.back();
    if (applied <= range.last) return;
    // The node has installed a snapshot.
    if (range.last < node.raft().base().index) return BeginRange(node);
    while (range.last < std::min(applied, node.raft().last_index())) {
      const raft::Entry* entry = node.raft().FindEntry(range.last + 1);
      if (entry == nullptr) return BeginRange(node);
      range.committed = ++range.last;
      kept_->entries.emplace(range.last, *entry);
    }
    progress_(applied);
  }

  void OnEvent(const registry::Event& event) {
    const auto* clock = std::get_if<registry::ClockReading>(&event);
    if (clock != nullptr && clock->node == contents_.node) {
      clock_offset_us_ = clock->time.micros() - (now_ - raft::Time()).value();
    }
    const auto* receive = std::get_if<raft::Receive>(&event);
    if (receive == nullptr) return;
    if (const auto* append =
            std::get_if<raft::AppendRequest>(&receive->message)) {
      leader_commit_ = std::max(leader_commit_, append->commit);
    }
  }

  void Observe(const registry::Node& node) {
    if (!clock_offset_us_.has_value()) return;
    const Revision applied = node.state().applied();
    const raft::storage::Observation next{
        .now = now_,
        .unix_ms =
            ((now_ - raft::Time()).value() + *clock_offset_us_) / 1000 + 1,
        .applied = {applied, node.raft().TermAt(applied)},
        .caught_up = node.raft().leader().valid() && applied >= leader_commit_};
    if (next.unix_ms == observed_.unix_ms) return;
    AddObservation(observed_, next, &contents_.marks);
    observed_ = next;
  }

  const std::string_view file_;
  const registry::Node& start_;
  const registry::PastReader::Progress& progress_;
  const std::shared_ptr<Kept> kept_ = std::make_shared<Kept>();
  registry::PastContents contents_;
  raft::Time now_;
  std::optional<int64_t> clock_offset_us_;
  Revision leader_commit_;
  raft::storage::Observation observed_;
};

}  // namespace

absl::StatusOr<registry::PastReader> ReadRecordedPast(
    std::string_view file, const registry::PastReader::Progress& progress) {
  const auto loaded = registry::TraceRun::Load(file);
  if (!loaded.ok()) return loaded.status();
  return RecordedPast(file, (*loaded)->replica(), progress).Read();
}

}  // namespace raregistry::tools::registryctl
