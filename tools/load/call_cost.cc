// call_cost measures calls by name between two processes on this machine.
//
//   ./bazelw run //tools:call_cost -- --in_flight=64 --seconds=5
//   ./bazelw run //tools:call_cost -- --in_flight=64 --then
//
// Each call in flight has a thread that waits for its response (Call). With
// --then, each response starts the next call instead (CallThen).
// A second process runs a server under a name, and also a TCP echo that passes
// messages between threads in the same way (EchoSocket). The two loads
// alternate, so that other work on the machine affects both equally.
#include <raregistry/client.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "raft/base/check.h"
#include "tools/common/args.h"
#include "tools/common/child_process.h"
#include "tools/common/local_cluster.h"
#include "tools/load/echo_socket.h"

namespace raregistry::tools {
namespace {

constexpr char kPurpose[] = R"(
call_cost starts a cluster and a named server on this machine. It compares calls
to that server with a plain TCP echo.
)";

using Clock = std::chrono::steady_clock;

constexpr int kRounds = 5;
constexpr char kKey[] = "echo";

struct Settings {
  int64_t in_flight = 1;
  int64_t seconds = 5;
  int64_t bytes = 16;
  bool then = false;
};

// The microseconds that a call takes.
struct Cost {
  double elapsed = 0;
  double server_cpu = 0;
  double caller_cpu = 0;
};

double CpuMicros(pid_t process) {
  clockid_t clock = 0;
  timespec time{};
  CHECK_EQ(clock_getcpuclockid(process, &clock), 0);
  CHECK_EQ(clock_gettime(clock, &time), 0);
  return static_cast<double>(time.tv_sec) * 1e6 +
         static_cast<double>(time.tv_nsec) / 1e3;
}

// `run` makes calls, and returns their number.
void AddRound(pid_t server, Cost* mean, const std::function<int64_t()>& run) {
  const double server_cpu = CpuMicros(server);
  const double caller_cpu = CpuMicros(getpid());
  const auto start = Clock::now();
  const auto divisor = static_cast<double>(run() * kRounds);
  const std::chrono::duration<double, std::micro> took = Clock::now() - start;
  mean->elapsed += took.count() / divisor;
  mean->server_cpu += (CpuMicros(server) - server_cpu) / divisor;
  mean->caller_cpu += (CpuMicros(getpid()) - caller_cpu) / divisor;
}

// Runs in the second process.
int Serve() {
  Client cluster;
  const Held held = cluster.Unique("servers").Start(
      kKey, [](const Message& message) { return message.text; });
  if (!held) {
    std::fprintf(stderr, "call_cost: %s\n", held.error().message.c_str());
    return 1;
  }
  uint16_t port = 0;
  const int listener = ListenForEcho(&port);
  std::printf("port %d\n", port);
  std::fflush(stdout);
  EchoQueue waiting;
  EchoSocket caller(
      accept(listener, nullptr, nullptr),
      [&waiting](EchoMessage message) { waiting.Push(std::move(message)); });
  std::thread([&] {
    while (true) caller.Send(waiting.Pop());
  }).detach();
  caller.WaitForEnd();
  std::_Exit(0);
}

// Runs one thread for each call in flight, and returns the number of calls.
// `call` waits for the response.
int64_t CallFromThreads(const Settings& settings, Clock::duration length,
                        const std::function<void(uint64_t caller)>& call) {
  std::atomic<int64_t> calls = 0;
  const auto begun = Clock::now();
  std::vector<std::thread> callers;
  for (int64_t i = 0; i < settings.in_flight; ++i) {
    callers.emplace_back([&, caller = static_cast<uint64_t>(i)] {
      int64_t own = 0;
      for (; Clock::now() - begun < length; ++own) call(caller);
      calls += own;
    });
  }
  for (std::thread& caller : callers) caller.join();
  return calls;
}

// Each response starts the next call, and one thread receives all responses.
class Chains {
 public:
  // `call` must not wait for the response.
  Chains(Clock::duration length, std::function<void()> call)
      : begun_(Clock::now()), length_(length), call_(std::move(call)) {}
  void OnResponse() {
    ++calls_;
    if (Clock::now() - begun_ < length_) return call_();
    --open_;
  }
  // Returns the number of calls.
  int64_t Run(int64_t in_flight) {
    open_ = in_flight;
    for (int64_t i = 0; i < in_flight; ++i) call_();
    while (open_ > 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    return calls_;
  }

 private:
  const Clock::time_point begun_;
  const Clock::duration length_;
  const std::function<void()> call_;
  std::atomic<int64_t> open_ = 0;
  std::atomic<int64_t> calls_ = 0;
};

int Compare(const Settings& settings, pid_t server, uint16_t port) {
  Client cluster;
  auto servers = cluster.Unique("servers");
  const std::string text(static_cast<size_t>(settings.bytes), 'x');
  const auto call_server = [&](uint64_t) {
    const auto reply = servers.Call(kKey, text);
    CHECK(reply);
  };
  call_server(0);

  std::vector<EchoQueue> replies(static_cast<size_t>(settings.in_flight));
  EchoSocket echo(ConnectForEcho(port), [&replies](EchoMessage message) {
    EchoQueue& caller = replies[message.id];
    caller.Push(std::move(message));
  });
  const auto call_echo = [&](uint64_t caller) {
    echo.Send({caller, text});
    replies[caller].Pop();
  };
  const auto length = std::chrono::milliseconds(settings.seconds * 1000 /
                                                (2 * int64_t{kRounds}));
  Cost by_name;
  Cost by_echo;
  for (int round = 0; round < kRounds; ++round) {
    if (settings.then) {
      Chains* calls = nullptr;
      const auto on_response = [&](const Result<std::string>& reply) {
        CHECK(reply);
        calls->OnResponse();
      };
      Chains by_then(length,
                     [&] { servers.CallThen(kKey, text, on_response); });
      calls = &by_then;
      AddRound(server, &by_name,
               [&] { return by_then.Run(settings.in_flight); });
      Chains by_queue(length, [&] { echo.Send({0, text}); });
      std::thread receiver([&] {
        while (replies[0].Pop().id == 0) by_queue.OnResponse();
      });
      AddRound(server, &by_echo,
               [&] { return by_queue.Run(settings.in_flight); });
      replies[0].Push({.id = 1});
      receiver.join();
    } else {
      AddRound(server, &by_name,
               [&] { return CallFromThreads(settings, length, call_server); });
      AddRound(server, &by_echo,
               [&] { return CallFromThreads(settings, length, call_echo); });
    }
  }
  std::printf(
      "%lld in flight: by name %.1f us a call (%.0f calls/s), echo %.1f us "
      "(%.0f/s), ratio %.2f\n",
      static_cast<long long>(settings.in_flight), by_name.elapsed,
      1e6 / by_name.elapsed, by_echo.elapsed, 1e6 / by_echo.elapsed,
      by_name.elapsed / by_echo.elapsed);
  std::printf(
      "CPU us per call, server + caller: by name %.2f + %.2f, echo %.2f + "
      "%.2f\n",
      by_name.server_cpu, by_name.caller_cpu, by_echo.server_cpu,
      by_echo.caller_cpu);
  return 0;
}

int Main(const char* program, const std::vector<std::string>& args) {
  Settings settings;
  bool serve = false;
  Flags flags;
  flags.Number("in_flight", &settings.in_flight, 1, 10'000, "N",
               "concurrent calls");
  flags.Number("seconds", &settings.seconds, 1, 600, "N", "total duration");
  flags.Number("bytes", &settings.bytes, 0, 1'000'000, "N",
               "size of a message");
  flags.Switch("then", &settings.then,
               "start each call from a callback instead of blocking");
  flags.Switch("serve", &serve, "internal: run as the server process");
  bool help = false;
  flags.Switch("help", &help, "print this help and exit");
  const auto words = flags.Parse(args);
  if (help) {
    std::printf("%s%s", flags.Help().c_str(), kPurpose);
    return 0;
  }
  if (!words.ok() || !words->empty()) {
    std::fprintf(stderr, "%s\n%s",
                 absl::StrCat(words.status().message()).c_str(),
                 flags.Help().c_str());
    return 2;
  }
  if (serve) return Serve();
  TemporaryFolder directory("call-cost-");
  const auto cluster =
      LocalCluster::Create({.registryd = SiblingProgram(program, "registryd"),
                            .folder = directory.path(),
                            .nodes = 1});
  const absl::Status started =
      cluster.ok() ? (*cluster)->StartAll() : cluster.status();
  if (!started.ok()) {
    std::fprintf(stderr, "call_cost: %s\n", started.ToString().c_str());
    return 1;
  }
  setenv("RAREGISTRY_ENDPOINTS", (*cluster)->client_address(0).c_str(), 1);
  const auto server = ChildProcess::Start({program, "--serve"});
  CHECK(server.ok());
  const auto line = (*server)->WaitForLine("port ", raft::Millis(10'000));
  CHECK(line.ok());
  return Compare(settings, (*server)->pid(),
                 static_cast<uint16_t>(std::stoi(line->substr(5))));
}

}  // namespace
}  // namespace raregistry::tools

int main(int argc, char** argv) {
  signal(SIGPIPE, SIG_IGN);
  return raregistry::tools::Main(argv[0], {argv + 1, argv + argc});
}
