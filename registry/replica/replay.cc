#include "registry/replica/replay.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "raft/base/check.h"
#include "raft/base/digest.h"
#include "raft/storage/format/disk_record.h"
#include "registry/ports/trace.h"
#include "registry/replica/replay_parts.h"
#include "registry/replica/replayed_disk.h"
#include "registry/replica/replica.h"
#include "registry/replica/skipped_watches.h"
#include "registry/replica/traced_limits.h"

namespace raregistry::registry {
namespace {

using replay_parts::Expect;
using replay_parts::Kind;
using replay_parts::Kindof;
using replay_parts::NoStorage;

raft::EntryId EntryIdOf(const raft::wire::EntryId& id) {
  return {raft::Index(id.index()), raft::Term(id.term())};
}

raft::Version VersionOf(uint32_t told) {
  return std::max(raft::Version(told), raft::kFirstVersion);
}

template <typename Wire>
raft::NodeId NodeIdOf(const Wire& node) {
  return raft::NodeId{static_cast<uint8_t>(node.slot()), node.incarnation()};
}

std::vector<MemberStatus> TracedMembers(
    const google::protobuf::RepeatedPtrField<wire::Member>& traced) {
  std::vector<MemberStatus> members;
  for (const wire::Member& member : traced) {
    members.push_back(MemberStatus{
        raft::NodeId{static_cast<uint8_t>(member.slot()), member.incarnation()},
        member.peer_address(), member.client_address()});
  }
  return members;
}

ReplicaOptions OptionsOf(const wire::TraceHeader& header) {
  ReplicaOptions options;
  options.cluster = raft::ClusterId(header.cluster());
  options.members = TracedMembers(header.members());
  options.listed = TracedMembers(header.listed());
  options.heartbeat = raft::Duration(header.heartbeat());
  options.election = raft::Duration(header.election());
  options.session_ttl_max = raft::Duration(header.session_ttl_max());
  options.lease_only = header.lease_only();
  options.seed = header.seed();
  options.boot = header.boot();
  options.peer_queue_bytes_max = header.peer_queue_bytes_max();
  options.client_queue_bytes_max = header.client_queue_bytes_max();
  options.all_client_queues_bytes_max = header.all_client_queues_bytes_max();
  options.clients_max = header.clients_max();
  options.clients_max_text = header.clients_max_text();
  options.life = header.life();
  options.dial_backoff_min = raft::Duration(header.dial_backoff_min());
  options.dial_backoff_max = raft::Duration(header.dial_backoff_max());
  options.handshake = raft::Duration(header.handshake());
  options.peer_address = header.peer_address();
  for (const raft::wire::NodeId& node : header.absent()) {
    options.absent.push_back(NodeIdOf(node));
  }
  // The version at which it was recorded: what came later is not done here.
  options.versions = {VersionOf(header.understands()),
                      VersionOf(header.allows())};
  options.frame_timeout = raft::Duration(header.frame_timeout());
  options.room_retry = raft::Duration(header.room_retry());
  options.memory = header.memory();
  options.founding_wait = raft::Duration(header.founding_wait());
  options.storage.segment_bytes = header.segment_bytes();
  options.storage.block_bytes = header.block_bytes();
  if (header.has_limits()) TakeLimits(header.limits(), &options);
  return options;
}

}  // namespace

// Plays the world: feeds inputs, and answers the replica's calls with what the
// trace says came of them.
class TraceRun::Player : public Transport, public DiskQueue {
 public:
  explicit Player(std::string_view file) : reader_(file) {}

  bool Turn() {
    const uint64_t before = report_.inputs;
    bool ended = false;
    while (!ended && !stopped_) {
      if (recording_ && AtTurnEnd()) {
        ++report_.inputs;
        replica_->OnTurnEnd();
        CompareTurn();
        break;
      }
      if (!Next(Expect::kInput)) break;
      ended = record_.kind_case() == Kind::kTurnEnd;
      stopping_ |= record_.kind_case() == Kind::kHandOver;
      Feed();
    }
    return report_.inputs > before;
  }
  std::optional<raft::Time> NextTime() {
    if (stopped_ || !Look()) return std::nullopt;
    if (ahead_.kind_case() == Kind::kTime) now_ = raft::Time(ahead_.time());
    return now_;
  }
  ReplayReport Report() const {
    ReplayReport report = report_;
    report.cut_off_bytes = diverged() ? 0 : reader_.cut_off_bytes();
    if (watches_.has_value()) {
      report.watches_skipped = watches_->count();
      report.history_after = watches_->known_after();
    }
    report.term = replica_->node().raft().term();
    report.applied = replica_->node().state().applied();
    report.digest = replica_->node().state().digest();
    return report;
  }
  const Replica& replica() const { return *replica_; }
  const absl::Status& problem() const { return problem_; }
  bool stopping() const { return stopping_; }
  bool diverged() const { return report_.mismatch.has_value(); }
  void SetObserver(Replica::Observer observer) {
    observer_ = std::move(observer);
  }

  // ---- the ports
  ConnectionId Connect(const std::string& address) override {
    if (!stopped_ && Next(Expect::kConnected)) {
      return ConnectionId(record_.connected());
    }
    // Any fresh id: the replay is over, but the replica is in the middle of it.
    (void)address;
    return ConnectionId(--spare_connection_);
  }
  size_t Send(ConnectionId, std::string) override {
    if (stopped_) return 0;
    if (!recording_) return Next(Expect::kQueued) ? record_.queued() : 0;
    if (flushed_) PassCheckpoint();  // An earlier send only polls a queue.
    ++sends_;
    if (!Look() || ahead_.kind_case() != Kind::kStillQueued ||
        ahead_.still_queued().send() != sends_) {
      return 0;
    }
    return Next(Expect::kQueued) ? record_.still_queued().bytes() : 0;
  }
  void Close(ConnectionId) override {}
  void Submit(DiskLane lane, uint64_t job,
              std::function<absl::Status()>) override {
    jobs_.emplace(lane, job);
  }
  // A damaged trace may end a job that the replica has not submitted.
  bool EndJob(DiskLane lane, uint64_t job) {
    if (jobs_.erase({lane, job}) > 0 || replica_->halted()) return true;
    Mismatch("the end of a disk job that was not submitted");
    return false;
  }

  absl::Status Boot(bool resume = true) {
    absl::StatusOr<bool> read = reader_.Next(&record_);
    if (!read.ok()) return read.status();
    if (!*read || record_.kind_case() != Kind::kHeader) {
      return absl::InvalidArgumentError("this is not a node trace");
    }
    const wire::TraceHeader header = record_.header();
    recording_ = header.version() == kRecordingVersion;
    if (header.version() != kTraceVersion && !recording_) {
      return absl::InvalidArgumentError(
          "the trace has version " + std::to_string(header.version()) +
          "; this build replays versions " + std::to_string(kTraceVersion) +
          " and " + std::to_string(kRecordingVersion));
    }
    const absl::StatusOr<raft::Behavior> behavior = BehaviorOf(header);
    if (!behavior.ok()) return behavior.status();
    ReplicaOptions options = OptionsOf(header);
    options.behavior = *behavior;
    // The release becomes part of hellos, which must fit into a frame.
    options.release = header.release().substr(0, 64);
    leases_per_check_ = options.limits.leases_per_check;
    now_ = raft::Time(header.now());
    BootState boot;
    boot.opened.storage = std::make_unique<NoStorage>();
    raft::storage::Recovered& recovered = boot.opened.recovered;
    absl::Status status = ReadRecovered(header, &recovered);
    if (status.ok() && header.has_snapshot()) {
      status = ReadState(header, &boot);
    }
    if (!status.ok()) return status;
    report_.release = header.release().empty() ? "1.0.0" : header.release();
    report_.node = recovered.identity.node;
    report_.ends_early = header.ends_early();
    report_.boot = header.boot();
    absl::StatusOr<std::unique_ptr<Replica>> replica = Replica::Start(
        options, Ports{.transport = this, .disk = this}, std::move(boot), now_);
    if (!replica.ok()) return replica.status();
    replica_ = *std::move(replica);
    disk_.TakeLog(replica_->node().raft());
    replica_->SetObserver([this](const Event& event, const Effects& effects) {
      disk_.OnStep(replica_->node().raft(), effects);
      CompareStep(event, effects);
    });
    return recording_ && resume ? Resume(options) : absl::OkStatus();
  }

 private:
  absl::Status Resume(const ReplicaOptions& options) {
    absl::StatusOr<bool> read = reader_.Next(&record_);
    if (!read.ok()) return read.status();
    if (!*read || record_.kind_case() != Kind::kCheckpoint) {
      return absl::DataLossError("the trace ends before its checkpoint");
    }
    const wire::TraceCheckpoint checkpoint = record_.checkpoint();
    absl::Status status = replica_->Resume(checkpoint, report_.release);
    if (absl::IsFailedPrecondition(status)) {
      return absl::FailedPreconditionError(
          std::string(status.message()) + " (release " + report_.release + ")");
    }
    if (!status.ok()) return status;
    disk_.TakeLog(replica_->node().raft());
    if (OmitsHistory(checkpoint, replica_->node())) {
      watches_.emplace(&replica_->node(), options, checkpoint);
    }
    CompareTurn();
    return absl::OkStatus();
  }

  absl::Status ReadRecovered(const wire::TraceHeader& header,
                             raft::storage::Recovered* recovered) {
    recovered->identity.cluster = raft::ClusterId(header.cluster());
    recovered->identity.node = NodeIdOf(header.node());
    for (const wire::Member& member : header.members()) {
      recovered->identity.initial_voters.push_back(raft::NodeId{
          static_cast<uint8_t>(member.slot()), member.incarnation()});
    }
    std::sort(recovered->identity.initial_voters.begin(),
              recovered->identity.initial_voters.end());
    recovered->identity.version = VersionOf(header.directory_version());
    // Release 1.0 had no founding: its first members voted at once.
    recovered->disk.founded = true;
    if (!header.disk().empty()) {
      absl::StatusOr<raft::DiskRecord> disk =
          raft::storage::DecodeDiskRecord(header.disk());
      if (!disk.ok()) return disk.status();
      recovered->disk = *std::move(disk);
    }
    recovered->term = raft::Term(header.term());
    recovered->vote = NodeIdOf(header.vote());
    recovered->base = EntryIdOf(header.base());
    recovered->short_of_room = header.short_of_room();
    recovered->records = header.wal_records();
    while (recovered->log.size() < header.log_entries()) {
      absl::StatusOr<bool> read = reader_.Next(&record_);
      if (!read.ok()) return read.status();
      if (!*read || record_.kind_case() != Kind::kEntries) {
        return absl::DataLossError("the trace ends within the recovered log");
      }
      for (raft::wire::Entry& entry :
           *record_.mutable_entries()->mutable_entries()) {
        recovered->log.push_back(
            raft::Entry{recovered->base.index + recovered->log.size() + 1,
                        raft::Term(entry.term()),
                        static_cast<raft::EntryKind>(entry.kind()),
                        raft::Bytes(std::move(*entry.mutable_payload()))});
      }
    }
    if (RecoveredDigest(*recovered) != header.recovered_digest()) {
      return absl::DataLossError(
          "the recovered Raft log in the trace differs from the log that was "
          "recorded");
    }
    return absl::OkStatus();
  }

  absl::Status ReadState(const wire::TraceHeader& header, BootState* boot) {
    const raft::EntryId snapshot = EntryIdOf(header.snapshot());
    boot->opened.recovered.snapshot = raft::storage::SnapshotHeader{
        .id = {.last = snapshot},
        .configuration = header.configuration(),
        .version = VersionOf(header.snapshot_version())};
    while (state_bytes_.size() < header.state_bytes()) {
      absl::StatusOr<bool> read = reader_.Next(&record_);
      if (!read.ok()) return read.status();
      if (!*read || record_.kind_case() != Kind::kState) {
        return absl::DataLossError("the trace ends within the recovered state");
      }
      state_bytes_ += record_.state().bytes();
    }
    absl::StatusOr<LoadedState> loaded =
        LoadState(state_bytes_, leases_per_check_, now_);
    state_bytes_.clear();
    if (!loaded.ok()) return loaded.status();
    if (loaded->state.applied() != snapshot.index) {
      return absl::DataLossError(
          "the state in the trace does not match its snapshot");
    }
    boot->loaded = *std::move(loaded);
    return absl::OkStatus();
  }

  void FeedBulk(const wire::TraceBulkDone& done) {
    if (!EndJob(DiskLane::kBulk, done.job())) return;
    absl::StatusOr<BulkResult> result =
        BulkResultOf(done, state_bytes_, leases_per_check_);
    state_bytes_.clear();
    if (!result.ok()) return Mismatch(std::string(result.status().message()));
    replica_->OnBulkDone(
        done.job(),
        absl::Status(static_cast<absl::StatusCode>(done.code()),
                     done.message()),
        *std::move(result));
  }

  void FeedRead(const wire::TraceReadDone& done) {
    if (!EndJob(DiskLane::kWal, done.job())) return;
    auto pieces = disk_.PiecesOf(done, replica_->node().raft());
    if (!pieces.has_value()) {
      return Mismatch("the node read entries that the trace does not contain");
    }
    const auto code = static_cast<absl::StatusCode>(done.code());
    replica_->OnReadDone(done.job(), absl::Status(code, done.message()),
                         *std::move(pieces));
  }

  // Reads the record after record_ into ahead_, once; false: there is none.
  bool Look() {
    if (looked_) return true;
    ahead_offset_ = reader_.offset();
    const absl::StatusOr<bool> read = reader_.Next(&ahead_);
    if (!read.ok()) problem_ = read.status();
    looked_ = read.ok() && *read;
    if (looked_ && watches_.has_value()) {
      watches_->OnQueued(ahead_.still_queued().bytes());
    }
    return looked_;
  }

  // After a skipped watch, the recorded node may have made more sends than the
  // replay. Within a turn, only the sends before another input are left over.
  void PassExtraSends(bool turn_ended) {
    if (!watches_.has_value() || watches_->count() == 0) return;
    if (!turn_ended && Look() && ahead_.has_still_queued()) {
      TraceReader reader = reader_;
      wire::TraceRecord record;
      do {
        if (!reader.Next(&record).value_or(false)) return;
      } while (record.has_still_queued());
      if (Kindof(record) != Expect::kInput) return;
    }
    while (Look() && ahead_.has_still_queued()) looked_ = false;
  }

  // A recording has no record of the end of a turn, but what comes of it.
  bool AtTurnEnd() {
    PassExtraSends(/*turn_ended=*/false);
    if (!Look()) return false;
    const Expect next = Kindof(ahead_);
    return next != Expect::kInput;
  }

  // Of a later part of the recording. This replica needs none, but counts from
  // here on, as the one that was recorded.
  void PassCheckpoint() {
    if (!Look() || ahead_.kind_case() != Kind::kCheckpoint) return;
    looked_ = false;
    effects_ = 0;
    sends_ = 0;
    if (watches_.has_value()) watches_->OnCheckpoint();
  }

  // Takes the next record as record_; false if the replay is over: at the end
  // of the trace, or because this record is not what happens now.
  bool Next(Expect expected) {
    PassCheckpoint();
    if (!Look()) {
      stopped_ = true;
      return false;
    }
    looked_ = false;
    offset_ = ahead_offset_;
    record_.Swap(&ahead_);
    if (Kindof(record_) != expected) {
      Mismatch("the replica " + Doing(expected) + ", the trace says that it " +
               Doing(Kindof(record_)));
      return false;
    }
    return true;
  }

  void Mismatch(std::string what) {
    stopped_ = true;
    report_.congested = watches_.has_value() && watches_->congested();
    report_.mismatch =
        ReplayMismatch{report_.steps + 1, offset_, std::move(what)};
  }

  void CompareStep(const Event& event, const Effects& effects) {
    if (recording_) {
      if (stopped_) return;
      ++report_.steps;
      effects_ += CountEffects(effects);
      flushed_ |= std::holds_alternative<raft::Flush>(event);
      if (watches_.has_value()) watches_->OnStep(event, effects);
      if (observer_) observer_(event, effects);
      return;
    }
    if (stopped_ || !Next(Expect::kStep)) return;
    if (record_.step() == StepDigest(event, effects)) {
      ++report_.steps;
      if (observer_) observer_(event, effects);
      return;
    }
    std::string what = "another digest; here the event was " +
                       raft::Describe(event) + " and the effects were";
    for (const Effect& effect : effects) what += " " + raft::Describe(effect);
    Mismatch(std::move(what));
  }

  // A recording tells how each turn ended.
  void CompareTurn() {
    if (stopped_ || replica_->halted()) return;
    PassExtraSends(/*turn_ended=*/true);
    PassCheckpoint();
    PassExtraSends(/*turn_ended=*/true);
    if (!Next(Expect::kTurn)) return;
    uint64_t effects = std::exchange(effects_, 0);
    sends_ = 0;
    flushed_ = false;
    const wire::TraceTurn& turn = record_.turn();
    if (watches_.has_value() && watches_->EndTurn(effects, turn.effects())) {
      effects = turn.effects();
    }
    const raft::Raft& raft = replica_->node().raft();
    const auto text = [](uint64_t role, uint64_t term, uint64_t commit,
                         uint64_t last, uint64_t count) {
      return std::string(ToString(static_cast<raft::Role>(role & 3))) +
             " of term " + std::to_string(term) + ", committed " +
             std::to_string(commit) + " of " + std::to_string(last) + ", " +
             std::to_string(count) + " effects";
    };
    const std::string recorded = text(turn.role(), turn.term(), turn.commit(),
                                      turn.last_index(), turn.effects());
    const std::string now =
        text(static_cast<uint64_t>(raft.role()), raft.term().value(),
             raft.commit().value(), raft.last_index().value(), effects);
    if (now != recorded) {
      Mismatch("the turn ended as " + now + "; recorded was " + recorded);
    }
  }

  // Calls the replica with the input in record_.
  void Feed() {
    ++report_.inputs;
    // The calls below read further records into record_.
    wire::TraceRecord input;
    input.Swap(&record_);
    switch (input.kind_case()) {
      case Kind::kState:
        state_bytes_ += input.state().bytes();
        return;
      case Kind::kBulkDone:
        return FeedBulk(input.bulk_done());
      case Kind::kReadDone:
        return FeedRead(input.read_done());
      case Kind::kTime:
        return replica_->OnTime(raft::Time(input.time()));
      case Kind::kAccepted:
        return replica_->OnAccepted(
            ConnectionId(input.accepted().connection()),
            static_cast<Listener>(input.accepted().listener()));
      case Kind::kOpened:
        return replica_->OnOpened(ConnectionId(input.opened()));
      case Kind::kBytes:
        return replica_->OnBytes(ConnectionId(input.bytes().connection()),
                                 input.bytes().bytes());
      case Kind::kClosed:
        return replica_->OnClosed(ConnectionId(input.closed()));
      case Kind::kRefused:
        return replica_->OnRefused(ConnectionId(input.refused()));
      case Kind::kEnded:
        return replica_->OnEnded(ConnectionId(input.ended()));
      case Kind::kDiskDone:
        if (!EndJob(DiskLane::kWal, input.disk_done().job())) return;
        return replica_->OnWalDone(
            input.disk_done().job(),
            absl::Status(
                static_cast<absl::StatusCode>(input.disk_done().code()),
                input.disk_done().message()),
            WalResult{.short_of_room = input.disk_done().short_of_room(),
                      .more_to_release = input.disk_done().more_to_release(),
                      .version = VersionOf(input.disk_done().version())});
      case Kind::kTurnEnd:
        return replica_->OnTurnEnd();
      case Kind::kHandOver:
        return replica_->HandOver(NodeIdOf(input.hand_over().to()));
      case Kind::kWallClock:
        return replica_->OnWallClock(ClusterTime(input.wall_clock()));
      case Kind::kAdminSecret:
        return replica_->SetAdminSecret(input.admin_secret());
      default:
        return Mismatch("a record that is no input");
    }
  }

  TraceReader reader_;
  wire::TraceRecord record_;
  size_t offset_ = 0;        // of record_
  wire::TraceRecord ahead_;  // the next one, if looked_
  size_t ahead_offset_ = 0;
  bool looked_ = false;
  bool recording_ = false;  // of the last turns; else since the boot
  uint64_t effects_ = 0;    // of its turn
  uint64_t sends_ = 0;      // likewise
  bool flushed_ = false;    // in this turn
  bool stopped_ = false;
  bool stopping_ = false;
  absl::Status problem_;
  Replica::Observer observer_;
  ReplayReport report_;
  uint64_t spare_connection_ = 0;
  size_t leases_per_check_ = 0;
  raft::Time now_;
  std::string state_bytes_;                       // of the record that follows
  std::set<std::pair<DiskLane, uint64_t>> jobs_;  // in flight
  ReplayedDisk disk_;
  std::unique_ptr<Replica> replica_;
  std::optional<SkippedWatches> watches_;  // if the checkpoint omits history
};

TraceRun::TraceRun(std::unique_ptr<Player> player)
    : player_(std::move(player)) {}
TraceRun::~TraceRun() = default;

absl::StatusOr<std::unique_ptr<TraceRun>> TraceRun::Begin(
    std::string_view file) {
  auto player = std::make_unique<Player>(file);
  if (absl::Status status = player->Boot(); !status.ok()) return status;
  return std::unique_ptr<TraceRun>(new TraceRun(std::move(player)));
}

absl::StatusOr<std::unique_ptr<TraceRun>> TraceRun::Load(
    std::string_view file) {
  auto player = std::make_unique<Player>(file);
  const absl::Status status = player->Boot(/*resume=*/false);
  if (!status.ok()) return status;
  return std::unique_ptr<TraceRun>(new TraceRun(std::move(player)));
}

void TraceRun::SetObserver(Replica::Observer observer) {
  player_->SetObserver(std::move(observer));
}
std::optional<raft::Time> TraceRun::NextTime() { return player_->NextTime(); }
bool TraceRun::Turn() { return player_->Turn(); }
const Replica& TraceRun::replica() const { return player_->replica(); }
bool TraceRun::stopping() const { return player_->stopping(); }
bool TraceRun::diverged() const { return player_->diverged(); }
const absl::Status& TraceRun::problem() const { return player_->problem(); }
ReplayReport TraceRun::Report() const { return player_->Report(); }

absl::StatusOr<ReplayReport> ReplayTrace(std::string_view file) {
  absl::StatusOr<std::unique_ptr<TraceRun>> run = TraceRun::Begin(file);
  if (!run.ok()) return run.status();
  while ((*run)->Turn()) {
  }
  if (!(*run)->problem().ok()) return (*run)->problem();
  return (*run)->Report();
}

}  // namespace raregistry::registry
