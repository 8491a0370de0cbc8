#include "net/library/memory_cluster.h"

#include <signal.h>

#include <functional>
#include <map>
#include <mutex>
#include <random>
#include <thread>
#include <utility>

#include "net/library/worker.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/tcp_transport.h"
#include "net/server/memory_vfs.h"
#include "net/server/wall_clock.h"
#include "raft/base/disk.h"
#include "raft/storage/storage.h"
#include "registry/replica/replica.h"

// Only the library raregistry-simulation defines this, to refuse the call.
extern "C" [[gnu::weak]] void raregistry_opens_memory_cluster();

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

constexpr std::string_view kPrefix = "memory:";
constexpr char kFolder[] = "data";

// Memory does not wait, so that each job is done at once.
class MemoryDisk : public registry::DiskQueue {
 public:
  using Done = std::function<void(uint64_t, absl::Status)>;
  MemoryDisk(net::EventLoop* loop, Done done)
      : loop_(loop), done_(std::move(done)) {}

  void Submit(registry::DiskLane, uint64_t job,
              std::function<absl::Status()> work) override {
    loop_->Post([this, job, status = work()] { done_(job, status); });
  }

 private:
  net::EventLoop* const loop_;
  const Done done_;
};

class ReplicaTurns : public net::TurnAdapter<registry::Replica> {
 public:
  explicit ReplicaTurns(registry::Replica* replica)
      : TurnAdapter(replica), replica_(replica) {}
  void OnTime(raft::Time now) override {
    replica_->OnTime(now);
    wall_clock_.Feed(replica_, now);
  }

 private:
  registry::Replica* const replica_;
  net::WallClock wall_clock_;
};

}  // namespace

struct MemoryCluster::Impl {
  net::MemoryVfs vfs;
  net::EventLoop loop;
  net::TcpTransport transport{&loop, {.resets = false}};
  MemoryDisk disk{&loop, [this](uint64_t job, absl::Status status) {
                    replica->OnDiskDone(job, std::move(status));
                  }};
  std::unique_ptr<registry::Replica> replica;
  std::unique_ptr<ReplicaTurns> turns;
  std::string endpoint;
  std::thread thread;

  absl::Status Start();
};

absl::Status MemoryCluster::Impl::Start() {
  const raft::NodeId self{1, 1};
  registry::ReplicaOptions options;
  options.data_dir = kFolder;
  options.self = self;
  options.cluster = raft::ClusterId(1);
  // The timeouts can be short, because there is no other voter and no disk.
  options.heartbeat = raft::Millis(10);
  options.election = raft::Millis(20);
  options.storage.segment_bytes = 1 << 20;
  options.boot = static_cast<uint64_t>(net::Now().micros());
  for (const auto listener :
       {registry::Listener::kPeer, registry::Listener::kClient}) {
    const auto taken = transport.Bind("127.0.0.1:0", listener);
    if (!taken.ok()) return taken.status();
    (listener == registry::Listener::kPeer ? options.peer_address : endpoint) =
        *taken;
  }
  options.members = {{self, options.peer_address, endpoint}};
  // The disk's ID decides the founding ID, which is part of every call_id.
  std::random_device random;
  const raft::DiskId id(uint64_t{random()} << 32 | random() | 1);
  absl::Status done =
      raft::storage::Format(&vfs, kFolder, {options.cluster, self, {self}},
                            raft::FoundedBy({{self, id}}, self));
  if (!done.ok()) return done;
  auto booted = registry::Replica::Boot(
      options, {.vfs = &vfs, .transport = &transport, .disk = &disk},
      net::Now());
  if (!booted.ok()) return booted.status();
  replica = *std::move(booted);
  turns = std::make_unique<ReplicaTurns>(replica.get());
  return transport.Start(turns.get());
}

MemoryCluster::MemoryCluster() : impl_(std::make_unique<Impl>()) {}

MemoryCluster::~MemoryCluster() {
  if (impl_->thread.joinable()) {
    impl_->loop.Stop();
    impl_->thread.join();
  }
  impl_->transport.Shutdown();
}

const std::string& MemoryCluster::endpoint() const { return impl_->endpoint; }

bool MemoryCluster::IsMeant(std::string_view endpoints) {
  return endpoints.starts_with(kPrefix);
}

std::shared_ptr<MemoryCluster> MemoryCluster::Open(const std::string& endpoints,
                                                   std::string* trouble) {
  if (raregistry_opens_memory_cluster != nullptr) {
    raregistry_opens_memory_cluster();
  }
  static std::mutex mutex;
  static std::map<std::string, std::weak_ptr<MemoryCluster>> clusters;
  const std::lock_guard<std::mutex> lock(mutex);
  std::weak_ptr<MemoryCluster>& known = clusters[endpoints];
  if (std::shared_ptr<MemoryCluster> cluster = known.lock()) return cluster;
  auto cluster = std::make_shared<MemoryCluster>();
  Impl* impl = cluster->impl_.get();
  const absl::Status started = impl->Start();
  if (!started.ok()) {
    *trouble = started.ToString();
    return nullptr;
  }
  sigset_t all;
  sigfillset(&all);
  impl->thread = StartThread("rareg-node", all, [impl] { impl->loop.Run(); });
  if (!impl->thread.joinable()) {
    *trouble = "a thread could not be created";
    return nullptr;
  }
  known = cluster;
  return cluster;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
