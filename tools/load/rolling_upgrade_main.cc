// rolling_upgrade upgrades a cluster from the last release to this build.
//
//   ./bazelw run //tools:rolling_upgrade -- --old=/usr/bin/registryd
#include <signal.h>

#include <cstdint>
#include <cstdio>
#include <string>

#include "tools/common/args.h"
#include "tools/common/caller_path.h"
#include "tools/common/child_process.h"
#include "tools/load/rolling_upgrade.h"

constexpr char kPurpose[] = R"(
rolling_upgrade starts three nodes of the last release under load, and replaces
them one at a time with this build. It checks the clients' results, and exits
with 1 if they are wrong or the upgrade fails.
)";

int main(int argc, char** argv) {
  signal(SIGPIPE, SIG_IGN);
  raregistry::tools::RollingUpgradeOptions options;
  options.new_registryd =
      raregistry::tools::SiblingProgram(argv[0], "registryd");
  options.verbose = true;
  int64_t entries = 5000, clients = 6, in_flight = 2, seed = 1;
  raregistry::tools::Flags flags;
  flags.Text("old", &options.old_registryd, "PATH",
             "registryd of the last release; required");
  flags.Number(
      "entries", &entries, 1, 100'000'000, "N",
      "number of Raft log entries to commit while both releases run together");
  flags.Number("clients", &clients, 1, 1000, "N", "number of clients");
  flags.Number("in_flight", &in_flight, 1, 1000, "N",
               "concurrent requests per client");
  flags.Number("seed", &seed, 0, INT64_MAX, "N", "seed of the requests");
  flags.Text("history_out", &options.history_out, "FILE",
             "write the clients' history, in lincheck's format");
  bool help = false;
  flags.Switch("help", &help, "print this help and exit");
  const auto words = flags.Parse({argv + 1, argv + argc});
  if (help) {
    std::printf("%s%s", flags.Help().c_str(), kPurpose);
    return 0;
  }
  if (!words.ok() || !words->empty() || options.old_registryd.empty()) {
    const std::string problem(
        words.ok() ? "pass --old=PATH, and no positional arguments"
                   : words.status().message());
    std::fprintf(stderr, "%s\n%s", problem.c_str(), flags.Help().c_str());
    return 2;
  }
  options.old_registryd = raregistry::tools::CallerPath(options.old_registryd);
  options.history_out = raregistry::tools::CallerPath(options.history_out);
  options.entries = static_cast<uint64_t>(entries);
  options.clients = static_cast<size_t>(clients);
  options.in_flight = static_cast<size_t>(in_flight);
  options.seed = static_cast<uint64_t>(seed);
  const auto report = raregistry::tools::RunRollingUpgrade(options);
  if (!report.ok()) {
    std::printf("FAILED: %s\n", report.status().ToString().c_str());
    return 1;
  }
  std::printf(
      "cluster version %u to %u; %llu entries committed by mixed releases, "
      "equal states at %llu indexes\n"
      "%llu calls, %llu writes acknowledged, the longest call took %.1f ms\n"
      "nothing lost, nothing twice, linearizable\n",
      report->before.value(), report->after.value(),
      static_cast<unsigned long long>(report->mixed_entries),
      static_cast<unsigned long long>(report->states_compared),
      static_cast<unsigned long long>(report->calls),
      static_cast<unsigned long long>(report->acknowledged),
      static_cast<double>(report->longest_call.value()) / 1000);
  return 0;
}
