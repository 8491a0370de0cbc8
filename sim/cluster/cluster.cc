#include "sim/cluster/cluster.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"
#include "raft/storage/storage.h"
#include "sim/checkers/load_checkers.h"
#include "sim/cluster/addresses.h"
#include "sim/cluster/cluster_internal.h"
#include "sim/scenario/accounts.h"
#include "sim/scenario/certificates.h"

namespace raregistry::sim {
namespace {

using registry::Replica;

constexpr int64_t kFirstBootSpreadUs = 50'000;

}  // namespace

Cluster::Cluster(const ClusterOptions& options, Scheduler* scheduler,
                 SimNetwork* network, ClusterChecker* checker,
                 Violations* violations, Trail* trail)
    : options_(options),
      scheduler_(scheduler),
      network_(network),
      checker_(checker),
      violations_(violations),
      trail_(trail),
      budget_({.voters = options.copies(),
               .beyond_minority = options.beyond_minority}) {
  if (options_.rejoin.has_value()) {
    enrollment_ =
        std::make_unique<EnrollmentRules>(violations, *options_.rejoin);
  }
  for (uint32_t i = 0; i < size() + (options_.spare != 0); ++i) {
    const Process process = ProcessOf(i);
    Draws draws(options_.seed, Stream::kCrash, i);
    SimDiskOptions disk;
    disk.seed = draws.Next();
    disk.garbage_in_torn_sectors = draws.Chance(500'000);
    nodes_.push_back(std::make_unique<Node>(
        disk, SimDiskQueue(options_.seed, process, options_.disk, scheduler_),
        Turns(options_.seed, process, scheduler_, NodeClock(Instant(), 0, 0))));
    Node& node = *nodes_.back();
    node.turns.clock() = DrawClock(i);
    node.id = IdOf(i);
    if (enrollment_ != nullptr) node.id.incarnation = 0;
    node.outsider = i == size();
    if (options_.old_release && !node.outsider) {
      node.versions = options_.old_versions;
    }
    if (const size_t named = options_.releases.size(); named > 0) {
      node.behavior =
          raft::Behavior(options_.releases[std::min<size_t>(i, named - 1)]);
    }
    node.ports =
        std::make_unique<Ports>(network_->transport(process), &node.queue);
    if (options_.cut.node == i && options_.cut.at > 0) {
      if (options_.cut.in_file_operation) {
        node.cut_at_file_operation = options_.cut.at;
      } else {
        node.ports->CutAt(options_.cut.at);
      }
    }
    node.disk.set_hook([this, i](const FileOperation& operation) {
      return OnFileOperation(i, operation);
    });
    network_->Listen(process, registry::Listener::kPeer, PeerAddress(i));
    network_->Listen(process, registry::Listener::kClient, ClientAddress(i));
  }
}

Cluster::~Cluster() {
  for (const auto& node : nodes_) node->ports->Blow();
}

NodeClock Cluster::DrawClock(uint32_t node) {
  Draws draws(options_.seed, Stream::kClock, node, at(node).clocks++);
  const int64_t offset = draws.Between(0, 1'000'000'000);
  return NodeClock(scheduler_->now(), offset, 0);
}

void Cluster::Start() {
  for (uint32_t i = 0; i < size(); ++i) {
    if (enrollment_ == nullptr) FormatDisk(i);
    at(i).disk.options().lie_about_fsync = options_.lying_disks;
    Draws draws(options_.seed, Stream::kBoot, i);
    ScheduleRestart(i, draws.Between(0, kFirstBootSpreadUs));
  }
  if (options_.first_leader.has_value()) FavorFirstLeader();
}

registry::ReplicaOptions Cluster::ReplicaOptionsOf(uint32_t node) const {
  Draws draws(options_.seed, Stream::kBoot, node, 1, nodes_[node]->boots);
  registry::ReplicaOptions options{
      .data_dir = kDataDir,
      .cluster = kClusterId,
      .heartbeat = options_.heartbeat,
      .election = options_.election,
      .session_ttl_max = raft::Millis(options_.bounds.session_ttl_max_ms),
      .lease_only = nodes_[node]->lease_only.value_or(options_.lease_only),
      .seed = options_.seed,
      .boot = draws.Next(),
      .storage = options_.storage,
      .raft_limits = options_.bounds.raft,
      .limits = options_.bounds.node,
      .peer_queue_bytes_max = options_.bounds.peer_queue_bytes,
      .client_queue_bytes_max = options_.bounds.client_queue_bytes,
      .all_client_queues_bytes_max = options_.bounds.all_client_queues_bytes,
      // Shorter than the default, so that a run sees what follows the timeout.
      .frame_timeout = raft::Millis(1000),
      .memory = options_.bounds.memory * (node + 1)};
  if (options_.bounds.clients_max > 0 && node == 0 && nodes_[0]->boots == 1) {
    options.clients_max = options_.bounds.clients_max;
    options.clients_max_text = "bounds.clients_max";
  }
  if (options_.bounds.short_timers) {
    options.dial_backoff_min = raft::Millis(2);
    options.dial_backoff_max = options.room_retry = raft::Millis(100);
    options.handshake = raft::Millis(500);
  }
  options.versions = nodes_[node]->versions;
  options.behavior = nodes_[node]->behavior;
  options.release = ToString(options.behavior.release()) + ".0";
  options.founding_wait = founding_wait_;
  if (life_of_) options.life = life_of_(node);
  // An enrolling clone claims the address of its original.
  options.peer_address =
      PeerAddress(enrollment_ == nullptr ? node : id(node).slot - 1U);
  for (uint32_t i = 0; i < (replaced_ ? size() : first_voters()); ++i) {
    options.members.push_back(MemberAt(i));
  }
  ApplyStrangeness(node, &options);
  return options;
}

void Cluster::ScheduleRestart(uint32_t node, int64_t down_us) {
  Node& down = at(node);
  down.restart_due = true;
  scheduler_->After(
      down_us, {SimEvent::Kind::kRestart, ProcessOf(node), ++down.restart});
}

void Cluster::Boot(uint32_t node) {
  Node& booting = at(node);
  CHECK(booting.replica == nullptr);
  booting.restart_due = false;
  ++booting.boots;
  ++effects_.boots;
  if (std::exchange(booting.clock_lost, false)) {
    NodeClock anew = DrawClock(node);
    anew.InheritBeyond(booting.turns.clock(), scheduler_->now());
    booting.turns.clock() = anew;
  }
  booting.ports->Reset();
  booting.inbox.clear();
  Draws draws(options_.seed, Stream::kBoot, node, 2, booting.boots);
  if (booting.crashes_in_boot > 0 && !healed_) {
    --booting.crashes_in_boot;
    booting.file_operations = static_cast<uint32_t>(draws.Below(40));
  }
  if (options_.cut.again > 0 && DiedAtFileCut(node)) {
    booting.file_operations = options_.cut.again - 1;
  }
  booting.failures_at_boot = booting.disk.effects().failures();
  registry::Ports ports{.vfs = &booting.disk,
                        .transport = booting.ports.get(),
                        .disk = booting.ports.get(),
                        .trace = RecorderOf(node)};
  TryWrongDirectory(node, ports);
  const absl::Status prepared = PrepareDirectory(node);
  if (booting.layer) ports.vfs = booting.layer(&booting.disk);
  absl::StatusOr<std::unique_ptr<Replica>> replica =
      !prepared.ok()
          ? prepared
          : Replica::Boot(ReplicaOptionsOf(node), ports, booting.turns.Read());
  booting.file_operations.reset();
  if (booting.disk.dead()) {
    ++effects_.crashes_in_boot;
    replica = absl::AbortedError("the power failed");  // closes its files
    if (CutWithoutPower(node)) {
      booting.disk.Kill();
    } else {
      LosePower(node, draws.Next());
      booting.clock_lost = true;
    }
    // The boot saw the newest batch in the page cache, and erased the sign that
    // its write had been misdirected. The budget has already given up that
    // copy.
    if (budget_.damaged(copy(node)) && budget_.Granted(copy(node)) == nullptr) {
      const DurableLog& owed = checker_->disk(copy(node));
      const absl::StatusOr<DiskState> left = Recover(booting.disk);
      if (left.ok() && !owed.Explains(*left) &&
          owed.MayBeLeft(*left, owed.state())) {
        return budget_.SetLost(copy(node), true);
      }
    }
    return ScheduleRestart(node, draws.Between(0, 200'000));
  }
  if (!replica.ok()) {
    if (booting.outsider || RefusedAsTooOld(node, replica.status())) return;
    if (absl::IsResourceExhausted(replica.status()) && booting.new_directory) {
      return ScheduleRestart(node, kHealedRestartUs);
    }
    return OnRefusal(node, replica.status());
  }
  effects_.boots_unfounded +=
      options_.unfounded && checker_->committed() == raft::Index(0);
  booting.replica = *std::move(replica);
  OnStarted(node);
}

void Cluster::OnStarted(uint32_t node) {
  Node& booting = at(node);
  if (options_.meters) {
    booting.meter = registry::NodeMeter::Create(&booting.replica->node(), {},
                                                booting.turns.Read());
    booting.replica->SetMeter(booting.meter.get());
  }
  if (options_.observer.on_boot) {
    options_.observer.on_boot(ReplicaOptionsOf(node));
  }
  booting.applied = booting.replica->node().state().applied();
  booting.new_snapshot_until = Instant();
  if (options_.accounts) {
    booting.hider.emplace(HashOfSecret);
    booting.replica->SetAdminSecret(
        HashOfSecret(ConfiguredSecret(options_.seed, node, booting.boots)));
  }
  booting.allowed = std::max(booting.allowed, booting.versions.allows);
  booting.turns.NewLife();
  booting.wall_clock_due = Instant();
  booting.clocks_heard.clear();
  booting.turns.set_slowness(booting.slowness);
  network_->StartProcess(ProcessOf(node));
  if (booting.stranger.has_value()) return booting.turns.Request();
  if (enrollment_ != nullptr) StartApplicant(node);
  Watch(node);
  booting.turns.Request();
  // It may be the first to say that the cluster has outgrown a release.
  if (healed_) UpgradeTheRest();
}

void Cluster::Watch(uint32_t node) {
  const bool checked = IsChecked(node);
  if (checked) OnBooted(node);
  at(node).replica->SetObserver(
      [this, node, checked](const registry::Event& event,
                            const registry::Effects& effects) {
        if (enrollment_ != nullptr)
          enrollment_->OnStep(ClockOf(node), *at(node).replica, event);
        if (checked) Observe(node, event, effects);
      });
}

void Cluster::Observe(uint32_t node, const registry::Event& event,
                      const registry::Effects& effects) {
  trail_->OnStep(scheduler_->now(), node, event, effects,
                 [this, node] { return DescribeNode(node); });
  if (options_.observer.on_step) {
    options_.observer.on_step({.number = trail_->steps(),
                               .at = scheduler_->now(),
                               .node = node,
                               .clock = ClockOf(node),
                               .event = event,
                               .effects = effects,
                               .state = at(node).replica->node(),
                               .founding = at(node).replica->founding_id(),
                               .turns = at(node).turns});
  }
  for (const registry::Effect& effect : effects) {
    if (const auto* probe = std::get_if<raft::Probe>(&effect)) {
      probes_ |= uint64_t{1} << static_cast<uint64_t>(probe->id);
      effects_.windows_filled += probe->id == raft::ProbeId::kWindowFull;
    } else if (const auto* persist = std::get_if<raft::Persist>(&effect)) {
      CheckVersion(node, *persist);
    } else if (std::holds_alternative<raft::Halt>(effect)) {
      at(node).found_lost = true;
    } else if (const auto* reply = std::get_if<registry::Reply>(&effect)) {
      const auto* failure =
          std::get_if<registry::Failure>(&reply->response.body);
      effects_.overloads_told +=
          failure != nullptr && failure->detail == registry::kOverloaded;
    }
  }
  if (const auto* reading = std::get_if<registry::ClockReading>(&event)) {
    CheckClusterTime(node, *reading);
  } else if (const auto* output = std::get_if<registry::OutputFull>(&event)) {
    effects_.all_client_queues_full +=
        output->full && output->connection == registry::ConnectionId();
  }
  NoteSnapshotAndRole(node, event);
  const raft::Raft& raft = at(node).replica->node().raft();
  if (raft.role() == raft::Role::kCandidate && raft.term() > newest_term_) {
    newest_term_ = raft.term();
    ++effects_.terms_begun;
    const auto* receive = std::get_if<raft::Receive>(&event);
    effects_.campaigns_asked +=
        receive != nullptr &&
        std::holds_alternative<raft::TimeoutNow>(receive->message);
  }
  if (raft.role() == raft::Role::kLeader) leaders_.emplace(raft.term(), node);
  const bool handing_over = raft.transfer_to().valid();
  effects_.transfers_begun += handing_over && !at(node).handing_over;
  at(node).handing_over = handing_over;
  checker_->OnStep(copy(node), scheduler_->now(), at(node).replica->node(),
                   event, effects);
}

void Cluster::OnNetworkInput(uint32_t node, NetworkInput input) {
  Node& told = at(std::min(node, size()));
  if (told.replica == nullptr) return;
  // The other cluster has clients of its own: these would rightly be told of
  // its names.
  if (told.stranger == StrangeDisk::kOtherCluster &&
      input.kind == NetworkInput::Kind::kAccepted &&
      input.listener == registry::Listener::kClient) {
    return network_->transport(node)->Close(input.connection);
  }
  told.inbox.emplace_back().network = std::move(input);
  told.turns.Request();
}

void Cluster::OnEvent(const SimEvent& event) {
  const uint32_t node = std::min(event.who, size());
  switch (event.kind) {
    case SimEvent::Kind::kTurn:
    case SimEvent::Kind::kWake:
      if (at(node).turns.OnEvent(event)) RunTurn(node);
      return;
    case SimEvent::Kind::kDiskJob:
      return RunDiskJob(node, event);
    case SimEvent::Kind::kRestart:
      if (at(node).restart_due && at(node).restart == event.arg) {
        Boot(node);
      }
      return;
    default:
      CHECK(false);
  }
}

void Cluster::RunTurn(uint32_t node) {
  Node& running = at(node);
  if (running.rival_check != nullptr) return RunRivalCheck(node);
  registry::Applicant* const applicant = running.applicant.get();
  Replica& replica = *running.replica;
  effects_.turns_slow += running.slowness > 100;
  // What arrives meanwhile waits for the next turn. The memory stays in use.
  std::vector<Input>& inbox = running.reading;
  inbox.clear();
  inbox.swap(running.inbox);
  const uint64_t most = options_.bounds.inputs_per_turn;
  size_t next = 0;
  bool goes_on = true;
  while (goes_on) {
    ++effects_.turns;
    const raft::Time before = running.turn_time;
    replica.OnTime(running.turn_time = running.turns.Read());
    // A real host reads the wall clock in the first turn after a jump.
    if (running.turn_time > before + registry::kClockReadingInterval) {
      running.wall_clock_due = Instant();
    }
    if (options_.wall_clocks) ReadWallClock(node);
    if (applicant != nullptr) applicant->OnTime(running.turns.Read());
    const size_t left = inbox.size() - next;
    const size_t end = next + (most == 0 ? left : std::min(left, most));
    for (; next < end; ++next) {
      Input& input = inbox[next];
      if (input.is_disk) {
        replica.OnDiskDone(input.job, input.status);
      } else if (applicant != nullptr &&
                 applicant->Owns(input.network.connection)) {
        Dispatch(input.network, applicant);
      } else {
        running.ports->Tell(input.network);
        if (Shown(&running, &input.network)) Dispatch(input.network, &replica);
      }
    }
    if (running.stop_down_us.has_value() && !running.stop_told) {
      running.stop_told = true;
      replica.HandOver(raft::kNobody);
    }
    if (options_.lead_after_snapshot && !healed_) HandOverAfterSnapshot(node);
    if (options_.first_leader.has_value()) FollowFirstElection(node);
    if (running.recorder.has_value()) running.recorder->BeforeTurnEnd();
    replica.OnTurnEnd();
    if (running.meter) running.meter->Add(replica.TakeLostSessions());
    if (running.meter) running.meter->OnTurnEnd(running.turns.Read());
    goes_on =
        next < inbox.size() && !running.ports->blown() && !replica.halted();
    effects_.turns_ended_early += goes_on;
  }
  EndTurn(node);
}

void Cluster::EndTurn(uint32_t node) {
  Node& running = at(node);
  const Replica& replica = *running.replica;
  CheckRefused(node);
  if (running.stranger.has_value()) {
    CheckStranger(node);
    return running.turns.SetDeadline(replica.NextDeadline());
  }
  if (running.ports->blown()) {
    ++effects_.crashes_between_effects;
    if (running.ports->cut()) {
      running.ports->CutAt(0);
      return Die(node, options_.cut.power, options_.cut.down_us);
    }
    running.awaited.erase(Trigger::kEffect);
    return Die(node, running.effect_crash_power, running.effect_crash_down_us);
  }
  if (replica.halted() && running.outsider) {
    // It starts again, as a service does, and is refused.
    return node < size() ? RestartOutsider(node, false) : StopClone();
  }
  if (replica.halted()) return OnHalt(node);
  if (running.applicant != nullptr && RestartsWithLabel(node)) return;
  if (IsChecked(node)) CheckBounds(node);
  if (StopsNow(node)) {
    ++effects_.clean_stops;
    // If this job fails, a real host logs the error and still stops.
    if (const auto job = replica.LastDiskJob()) job().IgnoreError();
    if (DieIfDiskIsDead(node)) return;
    ResetIfEmbedded(node);
    return Die(node, false, *running.stop_down_us);
  }
  raft::Time wake = replica.NextDeadline();
  if (running.applicant != nullptr)
    wake = std::min(wake, running.applicant->NextDeadline());
  const IdleLanes idle{running.queue.wal_idle(), running.queue.bulk_idle()};
  if (IsChecked(node)) checker_->OnSleep(copy(node), wake, idle);
  running.turns.SetDeadline(wake);
}

// As a member's port does. False: there is nothing yet that the member may see.
bool Cluster::Shown(Node* node, NetworkInput* input) {
  if (!node->hider.has_value()) return true;
  registry::SecretHider& hider = *node->hider;
  switch (input->kind) {
    case NetworkInput::Kind::kAccepted:
      hider.Watch(input->connection);
      return true;
    case NetworkInput::Kind::kBytes:
      if (!hider.Watches(input->connection)) return true;
      input->bytes = hider.Pass(input->connection, input->bytes, {});
      if (input->bytes.find(HashOfSecret(kCertificateInPlaceOfSecret)) !=
          std::string::npos) {
        // A second pass drops the hash, as one that came from outside.
        hider.Watch(input->connection);
        input->bytes = hider.Pass(input->connection, input->bytes,
                                  {std::string(kCertificateName)});
      }
      return !input->bytes.empty();
    case NetworkInput::Kind::kOpened:
      return true;
    default:
      hider.Forget(input->connection);
      return true;
  }
}

void Cluster::CheckBounds(uint32_t node) {
  const Node& running = at(node);
  const raft::Raft& raft = running.replica->node().raft();
  violations_->Judged("bounds");
  const std::string why =
      WhyTooMuch(running.replica->sizes(),
                 {.open = running.ports->open(),
                  .members = raft.peers().size(),
                  .persists = raft.load().persists,
                  .peer_queue_bytes = options_.bounds.peer_queue_bytes,
                  .client_queue_bytes = options_.bounds.client_queue_bytes,
                  .request_bytes = options_.bounds.node.request_bytes});
  if (why.empty()) return;
  violations_->Add(Violation::Kind::kSafety, "bounds",
                   ToString(IdOf(node)) + ": " + why);
}

bool Cluster::StopsNow(uint32_t node) const {
  const Node& running = *nodes_.at(node);
  return running.stop_down_us.has_value() && running.stop_told &&
         !running.replica->HandingOver();
}

void Cluster::RunDiskJob(uint32_t node, const SimEvent& event) {
  Node& running = at(node);
  SimDiskQueue::Completion done = running.queue.OnEvent(event);
  if (DieIfDiskIsDead(node) || !done.ran) return;
  running.inbox.push_back(
      {.is_disk = true, .job = done.job, .status = std::move(done.status)});
  running.turns.Request();
}

absl::Status Cluster::OnFileOperation(uint32_t node,
                                      const FileOperation& operation) {
  Node& owner = at(node);
  if (owner.boots > 0 && options_.on_file_operation) {
    options_.on_file_operation(node, scheduler_->now(), operation, owner.disk);
  }
  if (owner.boots > 0 &&
      ++owner.file_operations_done == owner.cut_at_file_operation) {
    owner.disk_crash_down_us = options_.cut.down_us;
    return absl::AbortedError("cut");
  }
  if (owner.file_operations.has_value() && (*owner.file_operations)-- == 0) {
    owner.file_operations.reset();
    return absl::AbortedError("the power failed");
  }
  return absl::OkStatus();
}

// The cut in a file operation was the last thing that the node did.
bool Cluster::DiedAtFileCut(uint32_t node) const {
  const Node& dead = *nodes_.at(node);
  return dead.cut_at_file_operation != 0 &&
         dead.file_operations_done == dead.cut_at_file_operation;
}

// ... and its machine lives.
bool Cluster::CutWithoutPower(uint32_t node) const {
  return !options_.cut.power && DiedAtFileCut(node);
}

void Cluster::LosePower(uint32_t node, uint64_t draw) {
  if (DiedAtFileCut(node)) {
    at(node).disk.Crash(draw + options_.cut.salt, options_.cut.loss);
  } else {
    at(node).disk.Crash(draw);
  }
}

// The node is about to stop by itself, and the program around it may live on.
void Cluster::ResetIfEmbedded(uint32_t node) {
  if (life_of_) network_->ResetDialed(ProcessOf(node));
}

// The process ends here and now; `power`: the machine with it.
void Cluster::Die(uint32_t node, bool power, int64_t down_us) {
  Node& dying = at(node);
  CHECK(dying.replica != nullptr);
  effects_.leaders_crashed +=
      dying.replica->node().raft().role() == raft::Role::kLeader;
  ++(power ? effects_.power_losses : effects_.kills);
  dying.ports->Blow();
  if (!dying.disk.dead()) LeaveJobHalfDone(node);
  if (power) {
    network_->PowerOff(ProcessOf(node));
    dying.clock_lost = true;
  } else {
    network_->KillProcess(ProcessOf(node));
  }
  if (IsChecked(node)) checker_->OnDeath(copy(node));
  dying.applicant.reset();
  dying.rival_check.reset();
  AddCounters(*dying.replica, &effects_);
  if (dying.recorder.has_value()) dying.recorder->NoteEnd();
  dying.meter.reset();
  dying.replica.reset();
  if (auto& on_end = options_.observer.on_end) on_end(scheduler_->now(), node);
  dying.queue.Clear();
  Draws draws(options_.seed, Stream::kCrash, node, ++dying.crashes);
  if (power) {
    LosePower(node, draws.Next());
  } else {
    dying.disk.Kill();
    CheckRecording(node);
  }
  dying.inbox.clear();
  dying.turns.Die();
  dying.file_operations.reset();
  if (dying.stop_told) dying.awaited.erase(Trigger::kHandOver);  // It struck.
  dying.stop_down_us.reset();
  dying.handing_over = false;
  if (!IsLost(node)) ScheduleRestart(node, down_us);
}

// The jobs that run on the disk's threads got as far as some file operation.
void Cluster::LeaveJobHalfDone(uint32_t node) {
  Node& dying = at(node);
  // One after the other, and the one that came second gets nowhere if the first
  // was cut short: as good as any order that two threads have.
  constexpr registry::DiskLane kLanes[] = {registry::DiskLane::kWal,
                                           registry::DiskLane::kBulk};
  for (uint64_t i = 0; i < std::size(kLanes) && !dying.disk.dead(); ++i) {
    std::function<absl::Status()> work = dying.queue.TakeRunning(kLanes[i]);
    if (work == nullptr) continue;
    Draws draws(options_.seed, Stream::kCrash, node, dying.crashes, 1 + 2 * i);
    dying.file_operations = static_cast<uint32_t>(draws.Below(8));
    (void)work();
    dying.file_operations.reset();
    effects_.crashes_in_disk_jobs += dying.disk.dead();
  }
}

}  // namespace raregistry::sim
