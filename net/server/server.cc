#include "net/server/server.h"

#include <signal.h>
#include <sys/random.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "net/http/front.h"
#include "net/runtime/address.h"
#include "net/runtime/descriptors.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/program_life.h"
#include "net/runtime/tcp_transport.h"
#include "net/server/applicant_host.h"
#include "net/server/cluster_logger.h"
#include "net/server/connection_limit.h"
#include "net/server/disk_thread.h"
#include "net/server/flight_recorder.h"
#include "net/server/host_vfs.h"
#include "net/server/posix_vfs.h"
#include "net/server/recording_files.h"
#include "net/server/recording_reader.h"
#include "net/server/rival_gate.h"
#include "net/server/served_replica.h"
#include "net/server/server_addresses.h"
#include "net/server/server_gates.h"
#include "net/server/trace_file.h"
#include "net/tls/secrets.h"
#include "raft/base/check.h"
#include "raft/founding/enrollment.h"
#include "raft/storage/format/disk_record.h"
#include "registry/protocol/members.h"

namespace raregistry::net {
namespace {

using registry::Listener;
using registry::MemberStatus;
using registry::Replica;

// How long a clean stop waits for the disk.
constexpr raft::Duration kDrainMax = raft::Millis(10'000);
constexpr std::chrono::seconds kSealWaitMax{1};

uint64_t RandomNumber() {
  uint64_t number = 0;
  CHECK_EQ(getrandom(&number, sizeof(number), 0),
           static_cast<ssize_t>(sizeof(number)));
  return number;
}

// Only an embedded node resets what it has dialed; see registry::PeerProcess.
TcpOptions MakeTcpOptions(const ConnectionLimit& limit,
                          const ServerOptions& options,
                          const ServerGates& gates) {
  return {.accepted_clients_max = limit.programs + limit.reserve,
          .descriptor_max = limit.client_descriptor_max,
          .client_bytes_per_turn = registry::kClientBytesPerTurn,
          .resets = options.embedded,
          .detects_proxies = options.detects_proxies,
          .gates = gates.gates()};
}

// A request for a recording needs a permission, which the node checks.
bool IsRefusedRequest(const registry::Event& event,
                      const registry::Effects& effects) {
  if (effects.empty() ||
      !std::holds_alternative<registry::ClientReceived>(event))
    return false;
  const auto* reply = std::get_if<registry::Reply>(&effects.back());
  return reply != nullptr &&
         std::holds_alternative<registry::Failure>(reply->response.body);
}

}  // namespace

// Destroyed from the last member to the first: the disk's threads end first,
// since what they do needs the lock of the data directory, which the replica
// holds; then the replica; then what else it stands on.
struct Server::Impl {
  Impl(std::unique_ptr<ServerGates> opened, ServerOptions given)
      : gates(std::move(opened)), options(std::move(given)) {}

  std::unique_ptr<ServerGates> gates;
  ServerOptions options;
  std::string peer_address;
  std::string client_address;
  HostVfs vfs{options.log};
  EventLoop loop;
  ServedReplica served;
  std::unique_ptr<RivalGate> rival_gate;  // only before the first service
  const size_t descriptors = DescriptorLimit(/*raise=*/!options.embedded);
  const ConnectionLimit limit =
      ChooseConnectionLimit({options.max_connections, descriptors,
                             options.memory_limit, options.embedded});
  TcpTransport transport{&loop, MakeTcpOptions(limit, options, *gates)};
  ClusterLogger narrator{&options, &transport.counters(), descriptors,
                         &transport};
  std::unique_ptr<TraceFile> trace;
  std::unique_ptr<FlightRecorder> recorder;
  RecordingReader recordings{
      options.replica.data_dir, [this](registry::ConnectionId client) {
        return recorder != nullptr ? recorder->Capture(client)
                                   : ExplainNoRecorder(options.record_dir);
      }};
  std::unique_ptr<ArchiveThread> past;
  std::unique_ptr<Replica> replica;
  std::unique_ptr<ApplicantHost> enrollment;  // null: it has an identity
  DurationHistogram syncs;                    // of the log
  std::unique_ptr<DiskThread> disk;
  std::unique_ptr<HttpFront> front;

  bool stopping = false;
  bool finishing_calls = false;  // that `front` relays through this node
  bool has_served = false;
  absl::Status replaced;  // the error of HostVfs::CheckLog
  absl::Status sealed;    // the result of Replica::LastDiskJob

  void BeginStop();
  absl::Status Bind();
  absl::Status OpenFront();
  absl::Status OpenTrace();
  absl::Status Boot();
  bool IsNode(registry::ConnectionId connection,
              const std::string& address) const;
  absl::Status Listen();
  absl::Status Enroll();
  absl::Status CheckForRivals(const registry::RecoveryRecord& record);
  void Drain();
  void SealLog();
};

absl::Status Server::Impl::Bind() {
  MemberStatus* self = nullptr;
  for (MemberStatus& member : options.replica.members) {
    if (member.node == options.self) self = &member;
  }
  if (self == nullptr) {
    return absl::InvalidArgumentError(absl::StrCat(
        "node ", ToString(options.self), " is not in the list of members"));
  }
  const auto listen = [this](const std::string& override_address,
                             std::string* own, Listener listener) {
    absl::StatusOr<std::string> taken =
        override_address.empty()
            ? transport.Bind(*own, listener, AddressFor::kDialling)
            : transport.Bind(override_address, listener);
    if (!taken.ok()) return taken;
    FillPort(own, *taken);
    const Address bound = *ParseAddress(*taken);
    const Address also{bound.host, ParseAddress(*own).value_or(bound).port};
    if (bound.host == options.also_listen && also.port != bound.port) {
      // A proxy or a port mapping may serve that port instead.
      const absl::Status more =
          transport.Bind(ToString(also), listener).status();
      if (!more.ok()) {
        options.log.Warn(std::string(more.message()),
                         "; unless something forwards it to ", *taken,
                         ", nothing reaches this node at ", *own);
      }
    }
    const std::vector<std::string> places = transport.ListensAt(listener);
    if (places != std::vector<std::string>{*taken}) {
      options.log.Info(*taken, ": listening on ", absl::StrJoin(places, ", "));
    }
    return taken;
  };
  absl::StatusOr<std::string> peer =
      listen(options.peer_listen, &self->peer_address, Listener::kPeer);
  if (!peer.ok()) return peer.status();
  absl::StatusOr<std::string> client =
      listen(options.client_listen, &self->client_address, Listener::kClient);
  if (!client.ok()) return client.status();
  options.replica.peer_address = self->peer_address;
  options.replica.self = options.self;
  peer_address = *std::move(peer);
  client_address = *std::move(client);
  return absl::OkStatus();
}

// Before the member reads its log, which may take minutes: a health check gets
// the answer "starting" meanwhile.
absl::Status Server::Impl::OpenFront() {
  if (options.http_listen.empty()) return absl::OkStatus();
  HttpFrontOptions http{.listen = options.http_listen,
                        .node = ToString(options.self),
                        .release = options.replica.release,
                        .data_dir = options.replica.data_dir,
                        .hosts = HttpHosts(options),
                        .syncs = &syncs};
  // The front relays to other members while the node reads its log.
  http.ids.cluster = options.replica.cluster;
  PosixVfs files;
  const auto record = raft::storage::ReadDiskRecord(&files, http.data_dir);
  if (record.ok() && !raft::IsUnenrolled(options.self)) {
    http.ids.founding = record->cluster;
  }
  http.access = gates->http_door();
  http.connections_max = limit.http;
  http.descriptor_max = limit.http_descriptor_max;
  http.memory_bytes = options.http_memory;
  http.lease_only = options.replica.lease_only;
  http.detects_proxies = options.detects_proxies;
  for (const MemberStatus& member : options.replica.members) {
    const bool own = member.node == options.self;
    http.endpoints.insert(own ? http.endpoints.begin() : http.endpoints.end(),
                          member.client_address);
  }
  absl::StatusOr<std::unique_ptr<HttpFront>> started = HttpFront::Start(http);
  if (!started.ok()) return started.status();
  front = *std::move(started);
  return absl::OkStatus();
}

absl::Status Server::Impl::OpenTrace() {
  if (options.record_dir.empty()) {
    if (options.recorder_bytes > 0) {
      recorder = std::make_unique<FlightRecorder>(
          FlightRecorder::Options{.vfs = &vfs,
                                  .data_dir = options.replica.data_dir,
                                  .memory_bytes = options.recorder_bytes,
                                  .saved_bytes = options.recordings_bytes,
                                  .log = options.log});
    }
    return absl::OkStatus();
  }
  const absl::Status made = vfs.MakeDir(options.record_dir);
  if (!made.ok()) return made;
  const std::string path =
      absl::StrCat(options.record_dir, "/", ToString(options.self), "-",
                   absl::Hex(options.replica.boot, absl::kZeroPad16), ".trace");
  absl::StatusOr<std::unique_ptr<TraceFile>> file =
      TraceFile::Create(&vfs, path, 0666, options.log);
  if (!file.ok()) return file.status();
  trace = *std::move(file);
  options.log.Info("recording all inputs of this node in ", path);
  return absl::OkStatus();
}

absl::Status Server::Impl::Boot() {
  const absl::StatusOr<PosixVfs> locked =
      options.directory.has_value()
          ? *options.directory
          : PosixVfs::Locked(options.replica.data_dir);
  if (locked.ok()) {
    vfs.Adopt(*locked);
    RemovePartialRecordings(&vfs, options.replica.data_dir);
  }
  disk = std::make_unique<DiskThread>(
      &loop,
      [this](uint64_t job, absl::Status status) {
        replica->OnDiskDone(job, std::move(status));
      },
      &syncs,
      DiskThread::Guard{
          [this] { return vfs.CheckLog(); },
          [this](absl::Status why) { replaced = std::move(why); }});
  past = std::make_unique<ArchiveThread>(&vfs, options);
  registry::Ports ports{.vfs = past->vfs(),
                        .transport = &transport,
                        .disk = disk.get(),
                        .trace = trace.get()};
  if (recorder != nullptr) ports.trace = recorder->sink();
  ports.add_times = std::bind_front(&ServedReplica::AddTimesTo, &served);
  ports.describe_host = [this](registry::StatusReply* status) {
    served.AddHealthTo(status);
    if (recorder != nullptr) recorder->AddTo(status);
    recordings.AddTo(status);
  };
  registry::ReplicaOptions initial = options.replica;
  // An initial member may be listed as a joiner once the cluster exists.
  std::vector<uint8_t> joiners = options.enrollment.joiners;
  const auto identity = raft::storage::ReadIdentity(&vfs, initial.data_dir);
  if (identity.ok()) {
    for (const raft::NodeId node : identity->initial_voters)
      std::erase(joiners, node.slot);
  }
  initial.listed = initial.members;
  initial.members = registry::WithoutWildcards(
      registry::InitialMembers(initial.members, joiners), options.self);
  absl::StatusOr<std::unique_ptr<Replica>> booted = Replica::Boot(
      initial, ports, Now(),
      [this](const std::string& text) { options.log.Warn(text); });
  // The replica has the better explanation of a missing directory.
  if (booted.ok() && !locked.ok()) booted = locked.status();
  if (!booted.ok()) return booted.status();
  replica = *std::move(booted);
  replica->SetObserver(
      [this](const registry::Event& event, const registry::Effects& effects) {
        served.Hear(event, effects);
        narrator.Hear(event);
        if (IsRefusedRequest(event, effects)) return;
        if (recorder != nullptr) recorder->Hear(event, replica->node());
        recordings.Hear(event, effects);
      });
  served.Serve(replica.get(), &narrator, trace.get(), past.get());
  served.Measure(&transport, &syncs, &gates,
                 recorder ? recorder->crashes() : std::vector<raft::Time>());
  if (front != nullptr) served.ShowTo(front.get(), &gates);
  served.GuardPeers(&transport, gates->settings(), options.log);
  served.HideSecrets(&transport, options.replica.handshake);
  if (!options.admin_secret_sha256.empty()) {
    replica->SetAdminSecret(options.admin_secret_sha256);
  }
  served.SayAlive(options.on_alive);
  served.ReportReadiness(options.on_ready);
  return absl::OkStatus();
}

// About a plaintext connection the TLS gate has decided already.
bool Server::Impl::IsNode(registry::ConnectionId connection,
                          const std::string& address) const {
  if (!transport.WhoIs(connection).encrypted) return true;
  const absl::StatusOr<Address> parsed = ParseAddress(address);
  const PeerClaim claim{.host = parsed.ok() ? parsed->host : address,
                        .certifies = [&](const std::string& name) {
                          return transport.Certifies(connection, name);
                        }};
  const ClusterView view{.configured_hosts = options.tls.cluster_hosts,
                         .peer_name = options.tls.peer_name};
  return JudgeNewPeer(view, claim) == PeerVerdict::kAdmit;
}

absl::Status Server::Impl::Listen() {
  const std::string& dir = options.replica.data_dir;
  const auto unserved = registry::ReadUnservedRecovery(
      &vfs, dir, replica->founding_id(), replica->node().raft().last_index());
  absl::Status status = unserved.status();
  if (status.ok() && !unserved->has_value()) return transport.Start(&served);
  if (status.ok()) status = CheckForRivals(**unserved);
  if (!status.ok() && recorder != nullptr) recorder->Stopped();
  return status;
}

absl::Status Server::Impl::Enroll() {
  registry::Applicant::Options applicant{.token = options.replica.cluster,
                                         .self = options.self,
                                         .listed = options.replica.members,
                                         .settings = options.enrollment,
                                         .boot = options.replica.boot};
  if (!registry::Applicant::IsNeeded(applicant, replica->introduction(),
                                     replica->node().raft().term())) {
    return absl::OkStatus();
  }
  enrollment = std::make_unique<ApplicantHost>(
      std::move(applicant), &loop, gates->gates(), replica.get(),
      [this](const registry::EnrollmentWait& wait) {
        if (options.explain_wait) options.log.Warn(options.explain_wait(wait));
      });
  // The manual steps after a refusal do not apply while the node enrolls.
  options.explain_trouble = [this, explain = options.explain_trouble](
                                const registry::FoundingTrouble& trouble) {
    const bool handled =
        !enrollment->applicant().finished() &&
        (trouble.joins || trouble.refusal != raft::Refusal::kNone);
    return handled || !explain ? std::string() : explain(trouble);
  };
  return enrollment->Start();
}

absl::Status Server::Impl::CheckForRivals(
    const registry::RecoveryRecord& record) {
  rival_gate = std::make_unique<RivalGate>(
      registry::RivalCheck::Options{
          .token = options.replica.cluster,
          .self = options.self,
          .members = options.replica.members,
          .record = record,
          .is_node = std::bind_front(&Impl::IsNode, this)},
      &transport, &served);
  absl::Status status = transport.Start(rival_gate.get());
  if (!status.ok()) return status;
  options.log.Info(
      "first start after a restore or recovery: checking that no other node "
      "was also restored or recovered, which would create a second cluster");
  const registry::RivalCheck& check = rival_gate->check();
  loop.RunUntil([&check] { return check.decided(); });
  if (const std::optional<registry::Rival>& rival = check.rival()) {
    status = registry::AbandonRecovery(&vfs, options.replica.data_dir, record);
    if (!status.ok()) return status;
    return absl::FailedPreconditionError(
        options.explain_rival
            ? options.explain_rival(*rival)
            : rival->address + " was restored or recovered too");
  }
  rival_gate->WarnOfOtherNodes(options.log);
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<Server>> Server::Start(
    const ServerOptions& options) {
  absl::StatusOr<std::unique_ptr<ServerGates>> gates =
      ServerGates::Open(options.tls, options.log);
  if (!gates.ok()) return gates.status();
  auto impl = std::make_unique<Impl>(*std::move(gates), options);
  impl->options.replica.boot = RandomNumber();
  impl->options.replica.clients_max = impl->limit.programs;
  impl->options.replica.clients_max_text = impl->limit.text;
  if (options.embedded) impl->options.replica.life = OwnLife();
  for (const auto& step : {&Impl::Bind, &Impl::OpenFront, &Impl::OpenTrace,
                           &Impl::Boot, &Impl::Listen, &Impl::Enroll}) {
    const absl::Status done = (impl.get()->*step)();
    if (!done.ok()) return done;
  }
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

Server::Server(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Server::~Server() { impl_->vfs.StopWaiting(); }

const std::string& Server::peer_address() const { return impl_->peer_address; }
const std::string& Server::client_address() const {
  return impl_->client_address;
}
std::string Server::http_address() const {
  return impl_->front == nullptr ? "" : impl_->front->address();
}
const Replica& Server::replica() const { return *impl_->replica; }

absl::Status Server::Run() {
  const Replica& replica = *impl_->replica;
  const absl::Status& replaced = impl_->replaced;
  impl_->vfs.BeginServing();
  impl_->loop.RunUntil([&] {
    impl_->has_served |= replica.node().raft().leader().valid();
    return replica.halted() || !replaced.ok() || next_label().has_value() ||
           (impl_->stopping && !impl_->finishing_calls &&
            !replica.HandingOver());
  });
  impl_->served.ShowTo(nullptr, nullptr);
  impl_->front.reset();
  if (!replica.halted()) impl_->Drain();
  // Even if the process does not end yet: one whose thread hangs in a sync
  // stays, with its sockets, also after _exit.
  impl_->transport.Shutdown();
  const absl::Status marked = replica.RecordHalt(impl_->past->vfs());
  if (!marked.ok()) {
    impl_->options.log.Error(
        "cannot mark the data directory as rolled back, so "
        "do not start this node on it again: ",
        marked.message());
  }
  impl_->vfs.StopWaiting();
  if (impl_->stopping && replaced.ok()) impl_->SealLog();
  impl_->past->Stop(replica.node(), /*wait=*/impl_->disk->outstanding() == 0);
  FlushTrace();
  if (impl_->recorder != nullptr) {
    if (replica.halted()) {
      impl_->recorder->Halted(replica.state_differs());
    } else {
      impl_->recorder->Stopped();
    }
  }
  if (replica.state_differs()) return absl::AbortedError(replica.halt_reason());
  if (replica.disk_refused()) {
    return absl::FailedPreconditionError(replica.halt_reason());
  }
  if (replica.halted()) return absl::DataLossError(replica.halt_reason());
  if (impl_->stopping) return absl::OkStatus();
  if (replaced.ok() || !has_served()) return replaced;
  // On other data, the node could grant locks that its clients still hold.
  return absl::DataLossError(absl::StrCat(
      replaced.message(),
      ". Put the right directory in place, then restart this process"));
}

bool Server::has_served() const { return impl_->has_served; }
PosixVfs Server::directory() const { return impl_->vfs; }

// Within a turn. The clients of a leader that just vanishes wait until its
// followers notice; those of one that hands over, for about a round trip.
void Server::Impl::BeginStop() {
  if (stopping) return loop.Stop();
  stopping = true;
  served.TellThatItStops();
  if (front != nullptr) {
    finishing_calls = true;
    front->FinishCalls(
        [this] { loop.Post([this] { finishing_calls = false; }); });
  }
  replica->HandOver(raft::kNobody);
  const raft::NodeId to = replica->node().raft().transfer_to();
  if (to.valid()) options.log.Info("transferring leadership to ", ToString(to));
}

// Whatever a client was told is durable already. This is for those that wait
// for an answer: what the disk has in hand is finished and answered.
void Server::Impl::Drain() {
  served.StopListening();
  const raft::Time give_up = Now() + kDrainMax;
  while (disk->outstanding() > 0 && !replica->halted() && replaced.ok() &&
         !vfs.waiting() && Now() < give_up) {
    loop.Turn(give_up);
  }
}

void Server::Impl::SealLog() {
  if (replica->halted()) return;
  const auto job = replica->LastDiskJob();
  sealed = job && disk->outstanding() == 0
               ? disk->RunAndWait(job, kSealWaitMax)
               : absl::UnavailableError("the disk is still busy");
  if (sealed.ok()) return;
  options.log.Warn(
      "cannot record the clean stop in the Raft log, so the next "
      "start may treat it as a crash: ",
      sealed.message());
}

bool Server::enrolling() const { return impl_->enrollment != nullptr; }

std::optional<registry::DirectoryLabel> Server::next_label() const {
  if (!enrolling() || impl_->stopping || impl_->replica->halted() ||
      !impl_->replaced.ok())
    return std::nullopt;
  return impl_->enrollment->applicant().outcome();
}

bool Server::disk_busy() const {
  return impl_->disk->outstanding() > 0 || impl_->past->busy();
}

bool Server::disk_hung() const { return IsDeadlineExceeded(impl_->sealed); }

void Server::SetHttpNames(std::vector<std::string> names) {
  impl_->options.http_names = std::move(names);
  if (impl_->front != nullptr)
    impl_->front->SetHosts(HttpHosts(impl_->options));
}

absl::Status Server::SetTls(const TlsSettings& settings) {
  absl::Status usable = impl_->gates->CheckTlsStaysOn(settings);
  if (usable.ok()) usable = impl_->gates->CheckNewFolders(settings);
  if (!usable.ok()) return usable;
  const std::vector<std::string> lost = impl_->gates->LostProtections(settings);
  if (!impl_->gates->Change(settings)) {
    absl::StatusOr<std::unique_ptr<ServerGates>> gates =
        ServerGates::Open(settings, impl_->options.log, impl_->gates.get());
    if (!gates.ok()) return gates.status();
    impl_->gates = *std::move(gates);
    impl_->transport.SetGates(impl_->gates->gates());
    if (enrolling()) impl_->enrollment->SetGates(impl_->gates->gates());
  }
  for (const std::string& text : lost) {
    impl_->options.log.Warn("TLS: this reload weakens security: ", text);
  }
  impl_->served.GuardPeers(&impl_->transport, settings, impl_->options.log);
  if (impl_->front != nullptr)
    impl_->front->SetAccessPolicy(impl_->gates->http_door());
  return absl::OkStatus();
}

void Server::SetAdminSecret(const std::string& sha256) {
  if (sha256 == impl_->options.admin_secret_sha256) return;
  impl_->options.admin_secret_sha256 = sha256;
  impl_->replica->SetAdminSecret(sha256);
}

void Server::SetConfigCurrent(bool current) {
  impl_->served.SetConfigCurrent(current);
}

void Server::FlushTrace() {
  if (impl_->trace != nullptr) impl_->trace->Flush();
}

void Server::Stop() {
  impl_->loop.Post([this] { impl_->BeginStop(); });
}

void Server::StopOnSignals() {
  signal(SIGPIPE, SIG_IGN);
  struct sigaction hangup = {};
  CHECK_EQ(sigaction(SIGHUP, nullptr, &hangup), 0);
  const bool hears = impl_->options.on_hangup != nullptr;
  std::vector<int> signals = {SIGTERM, SIGINT};
  if (hears || hangup.sa_handler != SIG_IGN) signals.push_back(SIGHUP);
  impl_->loop.OnSignals(signals, [this](int number) {
    if (number == SIGHUP && impl_->options.on_hangup != nullptr) {
      return impl_->options.on_hangup();
    }
    impl_->options.log.Info("stopping on SIG", sigabbrev_np(number));
    impl_->BeginStop();
  });
  sigset_t blocked;
  sigemptyset(&blocked);
  sigaddset(&blocked, SIGHUP);
  pthread_sigmask(SIG_UNBLOCK, &blocked, nullptr);
}

}  // namespace raregistry::net
