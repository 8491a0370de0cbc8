// registryctl: talks to a registry cluster from the command line.
// docs/reference/registryctl.md is its manual.
#include <algorithm>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_split.h"
#include "net/config/variables.h"
#include "registry/text/secret_text.h"
#include "tools/common/output.h"
#include "tools/ctl/command_table.h"
#include "tools/ctl/guard/descendants.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

std::vector<std::string> CommandNames() {
  std::vector<std::string> names;
  for (const Command& command : kCommands) names.emplace_back(command.name);
  return names;
}

const Command* Find(std::string_view name) {
  for (const Command& command : kCommands) {
    if (command.name == name) return &command;
  }
  return nullptr;
}

// What can stand at the end of these words, a line each: `completion words` is
// what the shells call. A shell splits words at = and : too.
int PrintWords(std::vector<std::string> words) {
  const std::string begun = words.empty() ? "" : words.back();
  if (!words.empty()) words.pop_back();
  const Command* command = nullptr;
  size_t at = 0;
  while (at < words.size() && command == nullptr) command = Find(words[at++]);
  if (command == Find("past")) return CompletePast(words, begun);
  if (begun.starts_with('-')) {
    Settings settings;
    Flags flags;
    settings.Declare(&flags);
    if (command == nullptr) {
      for (const std::string& name : flags.Names()) PrintFlag(name);
      return kDone;
    }
    Invocation invocation(*command, {std::string(kListFlags)});
    return command->run(&invocation);
  }
  if (command == nullptr) {
    for (const std::string& name : CommandNames()) std::puts(name.c_str());
    return kDone;
  }
  if (at < words.size() || !(command->words.starts_with("REGISTRY") ||
                             command->words.starts_with("TYPE"))) {
    return kDone;
  }
  Invocation invocation(*Find("registries"),
                        {"--output=value", "--timeout=1s"});
  return RunRegistries(&invocation);
}

struct Group {
  const char* title;
  const char* commands;  // separated by spaces
};

constexpr Group kGroups[] = {
    {"Read names", "lookup list keys count wait watch history"},
    {"Hold and change names", "run lock register update unregister"},
    {"Use servers, actors and records", "call send messages records"},
    {"Manage registries and sessions",
     "create registries drop sessions end-session"},
    {"Import, export and back up", "import export backup past"},
    {"Operate the cluster", "top status health member transfer account debug"},
    {"Set up the shell", "completion"},
};

constexpr char kHelpEnd[] = R"(
Examples:
  registryctl create services --kind=unique
  registryctl register services web 10.0.0.7:8080 --ttl=60s
  registryctl lookup services web
  registryctl lock nightly-report -- ./report.sh
  registryctl --endpoints=10.0.0.1:7201,10.0.0.2:7201 status

Environment variables:
  RAREGISTRY_ENDPOINTS    the default for --endpoints
  RAREGISTRY_CLUSTER_ID   refuse the nodes of any other cluster
  RAREGISTRY_TLS          the default for --tls
  RAREGISTRY_SECRET_FILE  a file that contains the secret of your account
  RAREGISTRY_SECRET       the secret itself, if you do not use a file

Exit codes (`run`, `lock`, `health`, `status`, `debug` and `past apply` have their own):
  0  success
  1  the cluster refused the request, or the name was not found
  2  usage error, or a file cannot be read or written
  3  the cluster is unavailable, or the outcome of the request is unknown
  4  the request succeeded, but its output could not be written

Run `registryctl help COMMAND` for the flags and an example of a command.
)";

int PrintHelp() {
  Settings settings;
  Flags flags;
  settings.Declare(&flags);
  std::printf(
      "registryctl is the command-line client for a RaRegistry cluster.\n\n"
      "Usage: registryctl [FLAGS] COMMAND [ARGUMENTS]\n"
      "       registryctl --version\n");
  for (const Group& group : kGroups) {
    std::printf("\n%s:\n", group.title);
    const std::vector<std::string> names = absl::StrSplit(group.commands, ' ');
    for (const std::string& name : names) {
      std::printf("  %-14s%s\n", name.c_str(),
                  std::string(Find(name)->summary).c_str());
    }
  }
  std::printf("\nFlags (before or after the command):\n%s%s",
              flags.Help().c_str(), kHelpEnd);
  return kDone;
}

int Fail(std::string_view problem) {
  std::fprintf(stderr, "registryctl: %s\nRun `registryctl --help` for usage.\n",
               registry::HideSecrets(ShownLines(problem)).c_str());
  return kWrongUsage;
}

int Main(std::vector<std::string> args) {
  // Flags before the command are the global ones; they are read here only to
  // find the command, and again together with the command's own.
  Settings settings;
  Flags flags;
  settings.Declare(&flags);
  if (args == std::vector<std::string>{"--version"}) {
    std::printf("registryctl %s\n", RAREGISTRY_RELEASE);
    return kDone;
  }
  const auto rest = flags.Parse(args, /*stop_at_word=*/true);
  if (!rest.ok()) return Fail(std::string(rest.status().message()));
  const bool asks =
      !rest->empty() && (rest->front() == "help" || rest->front() == "-h");
  if (settings.help || asks) {
    if (rest->size() < 2) return PrintHelp();
    args = {rest->at(1), "--help"};
  } else if (rest->empty()) {
    return Fail("missing command");
  } else {
    // The command first, then every flag.
    const size_t before = args.size() - rest->size();
    std::rotate(args.begin(), args.begin() + static_cast<ptrdiff_t>(before),
                args.begin() + static_cast<ptrdiff_t>(before) + 1);
  }
  const std::string name = args.front();
  args.erase(args.begin());
  const Command* command = Find(name);
  if (command == nullptr) {
    return Fail("unknown command " + Shown(name) +
                Hint("", name, CommandNames()));
  }
  if (name == "completion" && !args.empty() && args.front() == "words") {
    return PrintWords({args.begin() + 1, args.end()});
  }
  net::WarnOfVariables("registryctl: warning: ", net::ClientVariables());
  Invocation invocation(*command, std::move(args));
  return command->run(&invocation);
}

}  // namespace
}  // namespace raregistry::tools::registryctl

int main(int argc, char** argv) {
  using namespace raregistry::tools;
  OpenStandardFiles();
  registryctl::ReapOrphansIfFirstProcess();
  const int code = registryctl::Main(
      std::vector<std::string>(argv + std::min(argc, 1), argv + argc));
  return FinishOutput("registryctl", code, registryctl::kNotPrinted);
}
