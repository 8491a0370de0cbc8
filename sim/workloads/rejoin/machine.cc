#include "sim/workloads/rejoin/machine.h"

#include <utility>

#include "raft/storage/relabel.h"
#include "sim/cluster/addresses.h"

namespace raregistry::sim {
namespace {

constexpr char kDirectory[] = "data";

}  // namespace

EnrollingMachine::EnrollingMachine(Context* context, Process process,
                                   uint32_t node)
    : context_(context),
      process_(process),
      node_(node),
      draws_(context->seed, Stream::kBoot, process),
      queue_(context->seed, process, DiskProfile(), context->scheduler),
      turns_(context->seed, process, context->scheduler,
             NodeClock(Instant(), 0, 0)) {
  context->network->Listen(process, registry::Listener::kPeer,
                           PeerAddress(process));
  context->network->Listen(process, registry::Listener::kClient,
                           ClientAddress(process));
}

void EnrollingMachine::Stop(bool power) {
  ++starts_;
  if (replica_ == nullptr) return;
  power ? context_->network->PowerOff(process_)
        : context_->network->KillProcess(process_);
  applicant_.reset();
  replica_.reset();
  queue_.Clear();
  inbox_.clear();
  turns_.Die();
  power ? disk_.Crash(draws_.Next()) : disk_.Kill();
}

void EnrollingMachine::StartAfter(int64_t micros) {
  context_->scheduler->After(micros,
                             {SimEvent::Kind::kRestart, process_, ++starts_});
}

void EnrollingMachine::Install(const SimDisk& disk, uint32_t node) {
  Stop(/*power=*/draws_.Chance(500'000));
  disk_ = disk;
  disk_.Kill();
  node_ = node;
  id_ = raft::kNobody;
  has_durable_entries_ = false;
}

bool EnrollingMachine::RunWithPowerCut(
    const std::function<absl::Status()>& work) {
  if (context_->cuts_power && draws_.Chance(300'000)) {
    disk_.set_hook([left = draws_.Below(60)](const FileOperation&) mutable {
      return left-- == 0 ? absl::AbortedError("the power failed")
                         : absl::OkStatus();
    });
  }
  const absl::Status status = work();
  disk_.set_hook(nullptr);
  if (disk_.dead()) {
    ++context_->power_cuts;
    draws_.Chance(500'000) ? disk_.Crash(draws_.Next()) : disk_.Kill();
    StartAfter(draws_.Between(0, 200'000));
    return false;
  }
  if (!status.ok()) context_->rules->OnFailure(id_, status.ToString());
  return status.ok();
}

absl::Status EnrollingMachine::PrepareDirectory() {
  absl::Status status = raft::storage::FinishRelabel(&disk_, kDirectory);
  if (!status.ok()) return status;
  const auto identity = raft::storage::ReadIdentity(&disk_, kDirectory);
  if (identity.ok()) id_ = identity->node;
  if (!absl::IsNotFound(identity.status())) return identity.status();
  const registry::DirectoryLabel label = registry::UnenrolledLabel(
      kClusterId, MemberAt(node_).node.slot, raft::DiskId(draws_.Next()));
  id_ = label.identity.node;
  return raft::storage::Format(&disk_, kDirectory, label.identity, label.disk);
}

void EnrollingMachine::Boot() {
  if (!RunWithPowerCut([this] { return PrepareDirectory(); })) return;
  registry::ReplicaOptions options{
      .data_dir = kDirectory,
      .members = InitialMembers(context_->listed, context_->settings.joiners),
      .peer_address = PeerAddress(node_),
      .cluster = kClusterId,
      .seed = context_->seed,
      .boot = draws_.Next(),
      .storage = raft::storage::StorageOptions::Tiny()};
  // In half of the runs, a node that rejoins needs a snapshot.
  if (context_->seed % 2 == 0) {
    options.limits.snapshot_bytes = options.limits.snapshot_soonest_bytes =
        2048;
  }
  registry::Transport* transport = context_->network->transport(process_);
  auto replica = registry::Replica::Boot(
      options, {.vfs = &disk_, .transport = transport, .disk = &queue_},
      turns_.Read());
  if (!replica.ok()) {
    return context_->rules->OnFailure(id_, replica.status().ToString());
  }
  replica_ = *std::move(replica);
  replica_->SetObserver(
      [this](const registry::Event& event, const registry::Effects& effects) {
        context_->rules->OnStep(process_, *replica_, event, effects);
      });
  applicant_ = std::make_unique<registry::Applicant>(
      registry::Applicant::Options{.token = kClusterId,
                                   .self = id_,
                                   .listed = context_->listed,
                                   .settings = context_->settings,
                                   .boot = options.boot},
      transport);
  turns_.NewLife();
  context_->network->StartProcess(process_);
  turns_.Request();
}

void EnrollingMachine::OnNetworkInput(NetworkInput input) {
  if (replica_ == nullptr) return;
  inbox_.emplace_back([this, input = std::move(input)] {
    applicant_->Owns(input.connection) ? Dispatch(input, applicant_.get())
                                       : Dispatch(input, replica_.get());
  });
  turns_.Request();
}

void EnrollingMachine::OnEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kRestart) {
    if (event.arg == starts_ && replica_ == nullptr) Boot();
  } else if (event.kind == SimEvent::Kind::kDiskJob) {
    SimDiskQueue::Completion done = queue_.OnEvent(event);
    if (!done.ran) return;
    inbox_.emplace_back([this, done = std::move(done)] {
      replica_->OnDiskDone(done.job, done.status);
    });
    turns_.Request();
  } else if (turns_.OnEvent(event)) {
    RunTurn();
  }
}

void EnrollingMachine::RunTurn() {
  const raft::Raft& raft = replica_->node().raft();
  replica_->OnTime(turns_.Read());
  applicant_->OnTime(turns_.Read());
  for (const auto& input : std::exchange(inbox_, {})) input();
  replica_->OnTurnEnd();
  applicant_->OnTurnEnd(replica_->introduction(), raft.term());
  replica_->TakeRefused();
  has_durable_entries_ |= raft.stable_index() > raft::Index(0);
  const bool is_clone = process_ != node_;
  if (replica_->halted()) {
    if (!is_clone) context_->rules->OnFailure(id_, replica_->halt_reason());
    return Stop(/*power=*/false);
  }
  const std::optional<registry::DirectoryLabel> label = applicant_->outcome();
  if (!label.has_value()) {
    return turns_.SetDeadline(
        std::min(replica_->NextDeadline(), applicant_->NextDeadline()));
  }
  context_->rules->OnLabel(*label, is_clone);
  Stop(/*power=*/false);
  if (RunWithPowerCut([&] {
        return raft::storage::Relabel(&disk_, kDirectory, label->identity,
                                      label->disk);
      })) {
    StartAfter(1'000);
  }
}

}  // namespace raregistry::sim
