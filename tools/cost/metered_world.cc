#include "tools/cost/metered_world.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>
#include <variant>

#include "net/server/memory_vfs.h"
#include "net/setup/memory_limit.h"
#include "net/tls/secrets.h"
#include "raft/base/check.h"
#include "registry/meters/node_meter.h"
#include "registry/replica/replica.h"
#include "registry/wire/command_codec.h"
#include "tools/cost/meter.h"

namespace raregistry::cost {
namespace {

using raft::storage::File;
using registry::ConnectionId;

constexpr raft::ClusterId kCluster{1};
// The network and the disk are slow enough for queues to build up.
constexpr int64_t kBytesToClientsPerUs = 100;
constexpr raft::Duration kSyncTime = raft::Micros(500);
constexpr raft::Duration kShortestTurn = raft::Micros(100);
constexpr size_t kReadBytes = 64 << 10;
// As in net/runtime/tcp_bytes.cc.
constexpr size_t kFirstReadBytes = 4 << 10;
constexpr size_t kShortInputBytes = 1 << 10;
constexpr size_t kWholeReadBytes = 256 << 10;

// The contents of files are not the node's memory.
class UnmeteredVfs : public net::MemoryVfs {
 public:
  absl::StatusOr<std::unique_ptr<File>> Open(
      const std::string& path, raft::storage::OpenMode mode) override {
    absl::StatusOr<std::unique_ptr<File>> file = MemoryVfs::Open(path, mode);
    if (!file.ok()) return file;
    return std::make_unique<UnmeteredFile>(*std::move(file));
  }

 private:
  class UnmeteredFile : public File {
   public:
    explicit UnmeteredFile(std::unique_ptr<File> file)
        : file_(std::move(file)) {}
    absl::Status Write(uint64_t offset, std::string_view data) override {
      const Scope nobody(nullptr);
      return file_->Write(offset, data);
    }
    absl::Status Read(uint64_t offset, size_t size, std::string* out) override {
      return file_->Read(offset, size, out);
    }
    absl::Status Sync() override { return file_->Sync(); }
    absl::Status Preallocate(uint64_t size) override {
      const Scope nobody(nullptr);
      return file_->Preallocate(size);
    }
    absl::Status Truncate(uint64_t size) override {
      return file_->Truncate(size);
    }
    absl::StatusOr<uint64_t> Size() override { return file_->Size(); }

   private:
    std::unique_ptr<File> file_;
  };
};

// Bytes on their way. Each string stays charged to its sender until it is read.
class ByteQueue {
 public:
  void Add(std::string bytes) {
    size_ += bytes.size();
    if (!bytes.empty()) parts_.push_back(std::move(bytes));
  }
  std::string Take(size_t most) {
    std::string taken;
    while (taken.size() < most && !parts_.empty()) {
      const size_t before = taken.size();
      taken.append(parts_.front(), offset_, most - before);
      offset_ += taken.size() - before;
      if (offset_ < parts_.front().size()) break;
      parts_.pop_front();
      offset_ = 0;
    }
    size_ -= taken.size();
    return taken;
  }
  size_t size() const { return size_; }

 private:
  std::deque<std::string> parts_;
  size_t offset_ = 0;
  size_t size_ = 0;
};

raft::NodeId IdOfHost(size_t index) {
  return {static_cast<uint8_t>(index + 1), 1};
}

}  // namespace

// One end of a connection at a node.
struct MeteredWorld::Pipe {
  ConnectionId id;
  ByteQueue in;
  ByteQueue out;  // to a client
  bool of_client = false;
  size_t link = 0;
  std::weak_ptr<Pipe> other;  // at a peer
  Host* other_host = nullptr;
};

class MeteredWorld::Host : public registry::Transport,
                           public registry::DiskQueue {
 public:
  Host(MeteredWorld* world, size_t index, size_t nodes, int memory_mib)
      : world_(world) {
    raft::Founders founders;
    std::vector<raft::NodeId> voters;
    for (size_t i = 0; i < nodes; ++i) {
      voters.push_back(IdOfHost(i));
      founders.push_back({IdOfHost(i), raft::DiskId(1 + i)});
      options_.members.push_back({IdOfHost(i), std::to_string(i), "client"});
    }
    options_.data_dir = "data";
    options_.peer_address = std::to_string(index);
    options_.life = "life" + options_.peer_address;
    options_.storage.segment_bytes = 2 << 20;
    options_.limits.snapshot_gap_syncs = 4;  // as with a flight recorder
    net::TakeMemoryLimit(uint64_t{1} * memory_mib << 20, 16 << 20, &options_);
    CHECK(raft::storage::Format(&vfs_, options_.data_dir,
                                {kCluster, IdOfHost(index), voters},
                                raft::FoundedBy(founders, IdOfHost(index)))
              .ok());
    Start();
  }

  void Start() {
    if (replica_ != nullptr) return;
    const Scope scope(account_);
    ++options_.boot;
    replica_ =
        *registry::Replica::Boot(options_, {&vfs_, this, this}, world_->now_);
    replica_->SetObserver(std::bind_front(&Host::AfterStep, this));
    top_ = registry::NodeMeter::Create(&replica_->node(), {}, world_->now_);
    replica_->SetMeter(top_.get());
    Post([](auto* replica) {
      replica->SetAdminSecret(net::Sha256(kAdminSecret));
    });
  }
  void Stop() {
    while (!pipes_.empty()) Close(pipes_.begin()->first);
    top_.reset();
    replica_.reset();
    jobs_.clear();
    posted_.clear();
  }

  void Post(std::function<void(registry::Replica*)> call) {
    posted_.push_back(std::move(call));
  }
  std::shared_ptr<Pipe> Accept(registry::Listener listener) {
    std::shared_ptr<Pipe> pipe = NewPipe();
    Post([=, id = pipe->id](auto* to) { to->OnAccepted(id, listener); });
    return pipe;
  }
  void Receive(const std::shared_ptr<Pipe>& pipe, std::string bytes) {
    if (pipe->in.size() == 0 && !bytes.empty()) {
      (pipe->of_client ? readable_clients_ : readable_peers_).push_back(pipe);
    }
    pipe->in.Add(std::move(bytes));
  }
  void Lose(ConnectionId id, void (registry::Replica::*how)(ConnectionId) =
                                 &registry::Replica::OnEnded) {
    pipes_.erase(id);
    Post([id, how](auto* replica) { (replica->*how)(id); });
  }

  ConnectionId Connect(const std::string& address) override {
    const Scope nobody(nullptr);
    const std::shared_ptr<Pipe> pipe = NewPipe();
    Host& peer = *world_->hosts_[std::stoul(address)];
    if (peer.replica_ == nullptr) {
      Lose(pipe->id, &registry::Replica::OnRefused);
      return pipe->id;
    }
    const std::shared_ptr<Pipe> other = peer.Accept(registry::Listener::kPeer);
    pipe->other = other;
    pipe->other_host = &peer;
    other->other = pipe;
    other->other_host = this;
    Post([id = pipe->id](auto* replica) { replica->OnOpened(id); });
    return pipe->id;
  }
  size_t Send(ConnectionId id, std::string bytes) override {
    const Scope nobody(nullptr);
    const auto found = pipes_.find(id);
    if (found == pipes_.end()) return 0;
    const std::shared_ptr<Pipe>& pipe = found->second;
    if (pipe->of_client) {
      if (pipe->out.size() == 0 && !bytes.empty()) writable.push_back(pipe);
      pipe->out.Add(std::move(bytes));
      return pipe->out.size();
    }
    const std::shared_ptr<Pipe> other = pipe->other.lock();
    if (other == nullptr) return 0;
    pipe->other_host->Receive(other, std::move(bytes));
    return other->in.size();
  }
  void Close(ConnectionId id) override {
    const Scope nobody(nullptr);
    const auto node = pipes_.extract(id);
    if (node.empty()) return;
    if (node.mapped()->of_client) Fail("the node has disconnected a client");
    if (const std::shared_ptr<Pipe> other = node.mapped()->other.lock()) {
      node.mapped()->other_host->Lose(other->id);
    }
  }
  void Submit(registry::DiskLane /*lane*/, uint64_t job,
              std::function<absl::Status()> work) override {
    jobs_.push_back({world_->now_ + kSyncTime, job, std::move(work)});
  }

  // Returns the work of the turn.
  int64_t Turn() {
    if (replica_ == nullptr) return 0;
    RunDiskJobs();
    if (!HasInput() && world_->now_ < replica_->NextDeadline()) return 0;
    Read(&readable_peers_, SIZE_MAX, kWholeReadBytes);
    ReadClients();
    const auto posted = std::exchange(posted_, {});
    const int64_t before = step_began_ = account_->work();
    {
      const Scope scope(account_);
      replica_->OnTime(world_->now_);
      if (world_->now_ >= read_clock_at_) {
        read_clock_at_ = world_->now_ + registry::kClockReadingInterval;
        replica_->OnWallClock(world_->now_ + raft::Duration(int64_t{1} << 50));
      }
      for (const auto& call : posted) call(replica_.get());
      replica_->OnTurnEnd();
      top_->Add(replica_->TakeLostSessions());
      top_->OnTurnEnd(world_->now_);
      replica_->TakeAudited();
    }
    CHECK(!replica_->halted());
    return account_->work() - before;
  }

  bool running() const { return replica_ != nullptr; }
  const registry::Node& node() const { return replica_->node(); }
  const Account& account() const { return *account_; }
  bool IsBusy() const {
    return running() && (HasInput() || !jobs_.empty() || !writable.empty() ||
                         node().state().snapshotting() ||
                         replica_->NextDeadline() <= world_->now_);
  }

  std::deque<std::shared_ptr<Pipe>> writable;  // the clients that have output

 private:
  struct DiskJob {
    raft::Time done_at;
    uint64_t number = 0;
    std::function<absl::Status()> work;
  };

  std::shared_ptr<Pipe> NewPipe() {
    const ConnectionId id = ++last_id_;
    return pipes_[id] = std::make_shared<Pipe>(Pipe{.id = id});
  }
  bool HasInput() const {
    return !posted_.empty() || !readable_clients_.empty() ||
           !uploading_clients_.empty() || !busy_clients_.empty() ||
           !readable_peers_.empty();
  }
  void ReadClients() {
    const size_t most = registry::kClientBytesPerTurn;
    const size_t first = busy_clients_.empty() ? most : most / 2;
    const size_t reserved =
        std::min(first / 2, uploading_clients_.size() * kFirstReadBytes);
    size_t taken = Read(&readable_clients_, first - reserved, kFirstReadBytes);
    if (first - taken >= kFirstReadBytes) {
      taken += Read(&uploading_clients_, first - taken, kFirstReadBytes);
    }
    Read(&busy_clients_, most - taken, kWholeReadBytes);
  }
  // Returns the number of bytes.
  size_t Read(std::deque<std::shared_ptr<Pipe>>* queue, size_t most,
              size_t least) {
    size_t read = 0;
    bool sorts = queue == &readable_clients_ && !uploading_clients_.empty();
    for (size_t left = queue->size(); left > 0 && read < most; --left) {
      if (read > 0 && most - read < kFirstReadBytes) break;
      const std::shared_ptr<Pipe> pipe = std::move(queue->front());
      queue->pop_front();
      if (sorts && pipe->in.size() > kShortInputBytes) {
        uploading_clients_.push_back(pipe);
        continue;
      }
      const size_t share = std::max((most - read) / left, least);
      std::string bytes =
          pipe->in.Take(std::min({share, most - read, kWholeReadBytes}));
      read += bytes.size();
      sorts |= queue == &readable_clients_ && bytes.size() > kShortInputBytes;
      if (pipe->in.size() > 0) {
        (pipe->of_client ? busy_clients_ : readable_peers_).push_back(pipe);
      }
      Post([id = pipe->id, bytes = std::move(bytes)](auto* replica) {
        replica->OnBytes(id, bytes);
      });
    }
    return read;
  }
  // Other threads do this work, so it belongs to no turn.
  void RunDiskJobs() {
    for (; !jobs_.empty() && jobs_.front().done_at <= world_->now_;
         jobs_.pop_front()) {
      absl::Status status;
      {
        const Scope scope(account_);
        status = jobs_.front().work();
      }
      Post([status, job = jobs_.front().number](auto* replica) {
        replica->OnDiskDone(job, status);
      });
    }
  }
  void AfterStep(const registry::Event& event,
                 const registry::Effects& effects) {
    const Scope nobody(nullptr);
    Cost& cost = world_->cost_;
    const raft::Index applied = node().state().applied();
    const int64_t work = account_->work() - step_began_;
    if (applied == applied_ + 1 &&
        !std::holds_alternative<raft::Flush>(event)) {
      cost.worst_entry = std::max(cost.worst_entry, work);
    }
    step_began_ += work;
    applied_ = applied;
    const auto name = [](const auto& kind) { return kind.kName; };
    if (const auto* received = std::get_if<registry::ClientReceived>(&event)) {
      const auto* read =
          std::get_if<registry::ReadRequest>(&received->request.body);
      if (read) cost.operations.insert(std::visit(name, read->operation));
    }
    const auto* peer = std::get_if<registry::PeerLife>(&event);
    if (peer != nullptr && peer->ended) cost.operations.insert(name(*peer));
    for (const registry::Effect& effect : effects) {
      const auto* persist = std::get_if<raft::Persist>(&effect);
      for (size_t i = 0; persist != nullptr && i < persist->entries.size();
           ++i) {
        const auto command =
            registry::DecodeCommand(persist->entries[i].payload.view());
        if (!command.has_value()) continue;
        cost.operations.insert(std::visit(name, command->operation));
      }
    }
  }

  MeteredWorld* const world_;
  Account* const account_ = NewAccount();
  UnmeteredVfs vfs_;
  registry::ReplicaOptions options_;
  std::unique_ptr<registry::Replica> replica_;
  std::unique_ptr<registry::NodeMeter> top_;
  ConnectionId last_id_;
  std::map<ConnectionId, std::shared_ptr<Pipe>> pipes_;
  std::deque<std::shared_ptr<Pipe>> readable_clients_;
  std::deque<std::shared_ptr<Pipe>> uploading_clients_;
  std::deque<std::shared_ptr<Pipe>> busy_clients_;
  std::deque<std::shared_ptr<Pipe>> readable_peers_;
  std::vector<std::function<void(registry::Replica*)>> posted_;
  std::deque<DiskJob> jobs_;
  raft::Time read_clock_at_;
  raft::Index applied_;
  int64_t step_began_ = 0;
};

MeteredWorld::MeteredWorld(size_t nodes, int memory_mib) {
  for (size_t i = 0; i < nodes; ++i) {
    hosts_.push_back(std::make_unique<Host>(this, i, nodes, memory_mib));
  }
  while (!leader().node().leases().leading()) {
    MeteredWorld::Poll();
    leader_ = (leader_ + 1) % nodes;
  }
  Prepare();
}

MeteredWorld::~MeteredWorld() = default;

void MeteredWorld::Measure() {
  Wait();
  cost_ = {};
  TakeAttempts();
}

Cost MeteredWorld::Finish() {
  Wait();
  cost_.attempts = TakeAttempts();
  for (const auto& host : hosts_) {
    cost_.peak_bytes = std::max(cost_.peak_bytes, host->account().peak);
  }
  return cost_;
}

size_t MeteredWorld::watches() const {
  return hosts_[leader_]->node().watchers();
}

void MeteredWorld::ConfigureSecret(const std::string& secret) {
  leader().Post([sha256 = net::Sha256(secret)](auto* replica) {
    replica->SetAdminSecret(sha256);
  });
}

void MeteredWorld::StopFollower() {
  hosts_[(leader_ + 1) % hosts_.size()]->Stop();
}

void MeteredWorld::StartFollower() {
  for (const auto& host : hosts_) host->Start();
}

raft::Hello MeteredWorld::HelloWith(std::string_view secret) const {
  return {.boot = 1,
          .secret_sha256 = secret.empty() ? "" : net::Sha256(secret)};
}

void MeteredWorld::OpenLink() {
  links_.push_back(leader().Accept(registry::Listener::kClient));
  links_.back()->of_client = true;
  links_.back()->link = links_.size() - 1;
}

void MeteredWorld::WriteTo(size_t link, std::string bytes) {
  leader().Receive(links_[link], std::move(bytes));
}

void MeteredWorld::CloseLink(size_t link) { leader().Lose(links_[link]->id); }

void MeteredWorld::ResetLink(size_t link) {
  leader().Lose(links_[link]->id, &registry::Replica::OnClosed);
}

void MeteredWorld::DeliverToClients(raft::Duration time) {
  auto& writable = leader().writable;
  for (auto left = static_cast<size_t>(kBytesToClientsPerUs * time.value());
       left > 0 && !writable.empty();) {
    const std::shared_ptr<Pipe> pipe = std::move(writable.front());
    writable.pop_front();
    const std::string bytes = pipe->out.Take(std::min(left, kReadBytes));
    left -= bytes.size();
    if (pipe->out.size() > 0) writable.push_back(pipe);
    OnBytes(pipe->link, bytes);
  }
}

// A node whose turn takes too long must fail on that, and not lose its
// leadership first. So time passes more slowly in such a turn.
bool MeteredWorld::Poll() {
  int64_t longest = 0;
  for (const auto& host : hosts_) {
    const int64_t work = host->Turn();
    cost_.work += work;
    longest = std::max(longest, work);
  }
  cost_.worst_turn = std::max(cost_.worst_turn, longest);
  const raft::Duration time = std::clamp(raft::Micros(longest / 1'000),
                                         kShortestTurn, raft::Millis(20));
  now_ = now_ + time;
  DeliverToClients(time);
  return std::ranges::any_of(hosts_, [this](const auto& host) {
    return host->IsBusy() ||
           (host->running() && host->node().state().applied() <
                                   leader().node().raft().last_index());
  });
}

}  // namespace raregistry::cost
