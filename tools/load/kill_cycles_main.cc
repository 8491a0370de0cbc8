// kill_cycles: by hand, and longer than in the test.
//
//   ./bazelw run //tools:kill_cycles -- --cycles=100 --history_out=/tmp/h.jsonl
//   ./bazelw run //tools:kill_cycles -- --leaders=300   # how long is nobody
//   there? RAREGISTRY_WITH=strace ./bazelw run //tools:kill_cycles --
//   --fail_syncs RAREGISTRY_WITH=strace ./bazelw run //tools:kill_cycles --
//   --hang_syncs
#include <signal.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tools/common/args.h"
#include "tools/common/caller_path.h"
#include "tools/common/child_process.h"
#include "tools/load/kill_cycles.h"

namespace raregistry::tools {
namespace {

constexpr char kPurpose[] = R"(
kill_cycles starts three nodes under load, and repeatedly kills and restarts one.
It exits with 1 if an acknowledged write is lost or applied twice, or if the
clients' results are not linearizable.
)";

// The smallest that a share of `percent` does not exceed.
double Percentile(std::vector<double> values, size_t percent) {
  std::ranges::sort(values);
  return values[(values.size() * percent + 99) / 100 - 1];
}

void TellGaps(const char* which, std::span<const FailOver> fail_overs) {
  std::vector<double> gaps, beyond;
  for (const FailOver& one : fail_overs) {
    gaps.push_back(one.gap.value() / 1000.0);
    beyond.push_back(one.beyond_pause().value() / 1000.0);
  }
  std::printf("  %-10s %9.1f %9.1f %9.1f %17.1f %9.1f %9.1f\n", which,
              Percentile(gaps, 50), Percentile(gaps, 99), Percentile(gaps, 100),
              Percentile(beyond, 50), Percentile(beyond, 99),
              Percentile(beyond, 100));
}

// A gap that grows with the log shows in the last third.
void TellFailOvers(std::span<const FailOver> all) {
  if (all.empty()) return;
  std::printf(
      "%zu were leaders; ms without an acknowledged write:\n"
      "                median       p99   longest   beyond the longest pause "
      "of the second before\n",
      all.size());
  const size_t third = all.size() / 3;
  if (third > 0) {
    TellGaps("first third", all.first(third));
    TellGaps("last third", all.last(third));
  }
  TellGaps("all", all);
}

}  // namespace
}  // namespace raregistry::tools

int main(int argc, char** argv) {
  signal(SIGPIPE, SIG_IGN);
  raregistry::tools::KillCyclesOptions options;
  options.registryd = raregistry::tools::SiblingProgram(argv[0], "registryd");
  options.verbose = true;
  std::optional<int64_t> cycles;
  int64_t leaders = 0, clients = 6, in_flight = 2, seed = 1;
  raregistry::tools::Flags flags;
  flags.Number("cycles", &cycles, 1, 1'000'000, "N",
               "number of times to kill a node (default: 100, or as many as "
               "--leaders needs)");
  flags.Number("leaders", &leaders, 0, 1'000'000, "N",
               "continue until N of the killed nodes were leaders");
  flags.Number("clients", &clients, 1, 1000, "N", "number of clients");
  flags.Number("in_flight", &in_flight, 1, 1000, "N",
               "concurrent requests per client");
  flags.Number("seed", &seed, 0, INT64_MAX, "N",
               "seed that chooses the requests and the nodes to kill");
  flags.Switch("fail_syncs", &options.fail_syncs,
               "make a node's disk sync fail instead of killing the node "
               "(needs strace)");
  flags.Switch("hang_syncs", &options.hang_syncs,
               "make the leader's disk sync hang instead of killing a node "
               "(needs strace)");
  flags.Text("history_out", &options.history_out, "FILE",
             "write the clients' requests and responses to FILE, for lincheck");
  bool help = false;
  flags.Switch("help", &help, "print this help and exit");
  const auto words = flags.Parse({argv + 1, argv + argc});
  if (help) {
    std::printf("%s%s", flags.Help().c_str(), raregistry::tools::kPurpose);
    return 0;
  }
  if (!words.ok() || !words->empty()) {
    std::fprintf(stderr, "%s\n%s",
                 std::string(words.status().message()).c_str(),
                 flags.Help().c_str());
    return 2;
  }
  options.history_out = raregistry::tools::CallerPath(options.history_out);
  options.cycles = static_cast<size_t>(cycles.value_or(leaders > 0 ? 1 : 100));
  options.leaders = static_cast<size_t>(leaders);
  options.clients = static_cast<size_t>(clients);
  options.in_flight = static_cast<size_t>(in_flight);
  options.seed = static_cast<uint64_t>(seed);
  const auto report = raregistry::tools::RunKillCycles(options);
  if (!report.ok()) {
    std::printf("FAILED: %s\n", report.status().ToString().c_str());
    return 1;
  }
  std::printf(
      "%zu %s; %llu calls, %llu writes acknowledged, %llu of unknown "
      "outcome\n",
      report->kills,
      options.fail_syncs ? "failed syncs"
                         : (options.hang_syncs ? "hanging disks" : "kills"),
      static_cast<unsigned long long>(report->calls),
      static_cast<unsigned long long>(report->acknowledged),
      static_cast<unsigned long long>(report->open));
  raregistry::tools::TellFailOvers(report->fail_overs);
  std::printf("nothing lost, nothing twice, linearizable\n");
  return 0;
}
