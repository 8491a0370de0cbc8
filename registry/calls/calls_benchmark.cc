// Measures the caller's state machine for one call to a cached name: from the
// call to the outgoing message, and from the reply to the result.
//
//   ./bazelw run //registry/calls:calls_benchmark
#include <benchmark/benchmark.h>

#include <string>
#include <utility>
#include <variant>

#include "raft/base/check.h"
#include "registry/calls/calls.h"

namespace raregistry::registry {
namespace {

constexpr char kAddress[] = "10.0.0.5:41234";

// Knows the holders of `names` names.
Calls CallsWith(int64_t names) {
  const raft::Time now(1);
  Calls calls(now);
  CallsEffects effects;
  for (int64_t i = 0; i < names; ++i) {
    effects.clear();
    const MessageId message(static_cast<uint64_t>(i + 1));
    calls.Step(StartMessage{.message = message,
                            .registry = "users",
                            .key = "user_" + std::to_string(i),
                            .deadline = now + raft::Millis(1000)},
               &effects);
    const RouteId route = std::get<FindHolder>(effects.at(0)).route;
    ReadReply reply{.revision = Revision(9)};
    reply.registrations.push_back({.pid = {SessionId(7), 1}});
    reply.hosts.push_back({SessionId(7), kAddress});
    calls.Step(HolderFound{route, reply}, &effects);
    if (i == 0) calls.Step(HostOpened{kAddress}, &effects);
    calls.Step(MessageAnswered{.address = kAddress, .message = message},
               &effects);
  }
  CHECK_EQ(calls.size(), 0u);
  return calls;
}

void CallAKnownName(benchmark::State& state) {
  const int64_t names = state.range(0);
  Calls calls = CallsWith(names);
  CallsEffects effects;
  uint64_t last = 1'000'000;
  for (auto _ : state) {
    const MessageId message(++last);
    calls.Step(
        StartMessage{.message = message,
                     .registry = "users",
                     .key = "user_" +
                            std::to_string(last % static_cast<uint64_t>(names)),
                     .text = "deposit 5",
                     .deadline = raft::Time(1) + raft::Millis(1000)},
        &effects);
    calls.Step(
        MessageAnswered{.address = kAddress, .message = message, .text = "105"},
        &effects);
    CHECK_EQ(effects.size(), 2u);
    effects.clear();
  }
}
BENCHMARK(CallAKnownName)->Arg(1)->Arg(1000);

}  // namespace
}  // namespace raregistry::registry

BENCHMARK_MAIN();
