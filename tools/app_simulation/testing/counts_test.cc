// Limits the work per request through the public library. The simulation makes
// the counts repeat exactly, whatever the machine's load.
#include <gtest/gtest.h>
#include <raregistry/actors.h>
#include <raregistry/simulation.h>
#include <sys/mman.h>

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <functional>
#include <future>
#include <iostream>
#include <map>
#include <new>
#include <string>
#include <thread>
#include <utility>

#include "net/client.h"
#include "net/runtime/simulation_events.h"
#include "tools/app_simulation/kernel/kernel.h"

namespace raregistry::simulation {
namespace {

using std::chrono::seconds;
using tools::app::kernel;
using tools::app::self;

constexpr int kKeys = 2'000;
constexpr int kPipelinedRequests = 6'000;
constexpr int kSingleRequests = 200;
constexpr size_t kValueBytes = 64;
constexpr size_t kStateBytes = 100;
// The heartbeats and status requests during a measurement, per request.
constexpr double kBackground = 0.1;

// Only one simulated thread runs at a time.
const tools::app::Process* counted_process = nullptr;
int64_t allocations = 0;

void CountAllocation() {
  if (self != nullptr && self->process == counted_process && !self->in_kernel) {
    ++allocations;
  }
}

std::string Key(int number) {
  return "service-instance-" + std::to_string(number);
}

void HoldNames(const UniqueRegistry& names, int count, std::deque<Held>* held) {
  for (int i = 0; i < count; ++i) {
    held->push_back(names.BeginHold(Key(i), std::string(kValueBytes, 'v')));
  }
  while (!std::all_of(held->end() - count, held->end(),
                      [](const Held& name) { return bool{name}; })) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

// The nodes' client addresses and their summed counters.
struct Nodes {
  Nodes() {
    for (const std::string name : {"n1", "n2", "n3"}) {
      const uint32_t host = kernel->network.FindMachine(name)->address;
      const std::string address = tools::app::AddressText(host) + ":7201";
      net::BlockingClient client({.client = net::OneMember(address)});
      const registry::CallResult result =
          client.Call(registry::StatusRequest{});
      const auto& status = std::get<registry::StatusReply>(result);
      (status.role == raft::Role::kLeader ? leader : follower) = address;
      for (const auto& [counter, value] : status.counters) {
        counters[counter] += static_cast<double>(value);
      }
    }
  }

  double Requests() const {
    return counters.at("commands") + counters.at("reads") +
           counters.at("keep_alives");
  }
  // Each client's connection begins with a hello.
  double PeerMessages() const {
    return counters.at("frames_in") - Requests() -
           counters.at("clients_accepted");
  }

  std::string leader;
  std::string follower;
  std::map<std::string, double> counters;
};

// Sends one request at a time. The first one connects, and is not counted.
double PerSingleRequest(double (Nodes::*count)() const,
                        const std::function<void(int)>& request) {
  request(0);
  const Nodes before;
  for (int i = 1; i <= kSingleRequests; ++i) {
    request(i);
  }
  return ((Nodes().*count)() - (before.*count)()) / kSingleRequests;
}

// Keeps requests in flight. Each response's callback calls Done.
class Pipeline {
 public:
  // Counts in all threads of the test's clients, after a warm-up with each key.
  // One of the allocations is the application's own, for the key.
  double AllocationsPerRequest(int in_flight, std::function<void(int)> start) {
    start_ = std::move(start);
    Run(in_flight, kKeys);
    counted_process = self->process;
    Run(in_flight, kPipelinedRequests);
    return static_cast<double>(allocations) / kPipelinedRequests;
  }

  template <typename T>
  void Done(const Result<T>& result) {
    EXPECT_TRUE(result) << result.error();
    StartNext();
    if (--unfinished_ == 0) {
      finished_.set_value();
    }
  }

 private:
  void Run(int in_flight, int count) {
    unstarted_ = unfinished_ = count;
    finished_ = {};
    for (int i = 0; i < in_flight; ++i) {
      StartNext();
    }
    finished_.get_future().wait();
  }
  void StartNext() {
    if (unstarted_ > 0) {
      start_(--unstarted_ % kKeys);
    }
  }

  std::function<void(int)> start_;
  int unstarted_ = 0;
  int unfinished_ = 0;
  std::promise<void> finished_;
};

// Runs `measure` on a settled cluster, and prints its result.
void ExpectAtMost(double limit, const std::function<double()>& measure) {
  // BUILD.bazel disconnects the library's hooks, whose arguments allocate.
  ASSERT_FALSE(net::HasSimulation());
  // A run is a forked process whose output is captured.
  void* shared = mmap(nullptr, sizeof(double), PROT_READ | PROT_WRITE,
                      MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  ASSERT_NE(shared, MAP_FAILED);
  double& count = *static_cast<double*>(shared);
  const Options options{
      .seeds = 1, .faults = {false, false, false, false}, .shrink = false};
  const Report report = Explore(options, [&](World&) {
    kernel->scheduler.steady = true;
    std::this_thread::sleep_for(seconds(3));
    count = measure();
  });
  EXPECT_TRUE(report) << report;
  std::cout << count << " per request\n";
  EXPECT_GE(count, 1);
  EXPECT_LE(count, limit);
  munmap(shared, sizeof(double));
}

double PeerMessagesPerLookup(const std::string& endpoint) {
  Client holder;
  std::deque<Held> held;
  HoldNames(holder.Unique("s"), 1, &held);
  Client client({.endpoints = endpoint});
  const UniqueRegistry names = client.Unique("s");
  return PerSingleRequest(&Nodes::PeerMessages,
                          [&](int) { EXPECT_TRUE(names.Lookup(Key(0))); });
}

double RequestsPerHold(int registries) {
  Client other;
  Client client;
  std::deque<Held> held;
  for (int i = 1; i < registries; ++i) {
    HoldNames(other.Unique("tenant-" + std::to_string(i)), 1, &held);
  }
  const UniqueRegistry names = client.Unique("s");
  return PerSingleRequest(&Nodes::Requests, [&](int i) {
    held.push_back(names.Hold(Key(i), std::string(kValueBytes, 'v')));
    EXPECT_TRUE(held.back());
  });
}

TEST(CountsTest, AllocationsOfPipelinedLookups) {
  ExpectAtMost(20, [] {
    Pipeline pipeline;
    Client holder;
    std::deque<Held> held;
    HoldNames(holder.Unique("s"), kKeys, &held);
    Client client({.endpoints = Nodes().leader});
    const UniqueRegistry names = client.Unique("s");
    return pipeline.AllocationsPerRequest(256, [&](int i) {
      names.LookupThen(Key(i), [&](const auto& name) { pipeline.Done(name); });
    });
  });
}

TEST(CountsTest, PeerMessagesOfALookupAtTheLeader) {
  ExpectAtMost(2 + kBackground,
               [] { return PeerMessagesPerLookup(Nodes().leader); });
}

TEST(CountsTest, PeerMessagesOfALookupAtAFollower) {
  ExpectAtMost(2 + kBackground,
               [] { return PeerMessagesPerLookup(Nodes().follower); });
}

TEST(CountsTest, RequestsOfAHoldWithOneRegistry) {
  ExpectAtMost(1 + kBackground, [] { return RequestsPerHold(1); });
}

TEST(CountsTest, RequestsOfAHoldWithManyRegistries) {
  ExpectAtMost(1 + kBackground, [] { return RequestsPerHold(500); });
}

TEST(CountsTest, AllocationsOfActorWritesInCallerAndHost) {
  ExpectAtMost(30, [] {
    Pipeline pipeline;
    DurableActor<std::string> type;
    type.Write("write", [](std::string& state, const std::string&) {
      state.resize(kStateBytes, 'x');
      ++state[0];
      return "ok";
    });
    Client hosting;
    const ActorHost host = Actors(hosting, "a").Host(type);
    Client calling;
    const Actors actors(calling, "a");
    return pipeline.AllocationsPerRequest(1'000, [&](int i) {
      actors.CallThen(Key(i), "write", "",
                      [&](const auto& response) { pipeline.Done(response); });
    });
  });
}

}  // namespace
}  // namespace raregistry::simulation

// A sanitizer would not forward `nothrow` to the plain form.
[[gnu::noinline]] void* operator new(size_t bytes) {
  raregistry::simulation::CountAllocation();
  void* memory = std::malloc(bytes);
  if (memory == nullptr) {
    std::abort();
  }
  return memory;
}
void* operator new(size_t bytes, const std::nothrow_t& /*tag*/) noexcept {
  return operator new(bytes);
}
[[gnu::noinline]] void operator delete(void* memory) noexcept {
  std::free(memory);
}
[[gnu::noinline]] void operator delete(void* memory, size_t) noexcept {
  std::free(memory);
}
