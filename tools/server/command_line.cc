#include "tools/server/command_line.h"

#include <array>
#include <cstddef>
#include <cstdio>
#include <string_view>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "net/config/own_node.h"
#include "net/config/settings.h"
#include "net/config/sources.h"
#include "raft/base/version.h"
#include "tools/common/args.h"

namespace raregistry::tools {
namespace {

// In the order of Subcommand.
constexpr std::array kCommandWords = {"", "format", "recover", "restore",
                                      "save_recording"};

enum FlagUse { kRefused, kObeyed };

// A flag that is not a configuration key. The constructor has no defaults, so a
// new flag or command does not compile until every combination is decided.
struct ActionFlag {
  using Value = std::variant<bool*, int64_t*>;

  template <typename... Uses>
  ActionFlag(const char* flag, Value variable, const char* text, Uses... each)
      : name(flag), value(variable), help(text), uses{each...} {
    static_assert(sizeof...(each) == kCommandWords.size());
  }

  const char* name;
  Value value;
  const char* help;
  std::array<FlagUse, kCommandWords.size()> uses;
};

// The columns: no command, format, recover, restore, save_recording.
std::vector<ActionFlag> ActionFlags(CommandLine* line) {
  return {
      {"incarnation", &line->incarnation,
       "with format: rejoin as incarnation I after this node has lost its "
       "disk; 0 uses the incarnation in --node",  //
       kRefused, kObeyed, kRefused, kRefused, kRefused},
      {"join", &line->join,
       "with format: prepare the node to join an existing cluster; then add it "
       "with `registryctl member add`",  //
       kRefused, kObeyed, kRefused, kRefused, kRefused},
      {"go", &line->begin.go,
       "with recover: create a new cluster from this data directory",  //
       kRefused, kRefused, kObeyed, kRefused, kRefused},
      {"now", &line->begin.now,
       "with recover and restore: do not wait for leases to expire; safe only "
       "if all members have been down for 1.125 times the longest lease that "
       "any client held",  //
       kRefused, kRefused, kObeyed, kObeyed, kRefused},
      {"empty", &line->begin.empty,
       "with restore, instead of a backup: create an empty cluster whose "
       "revisions and fencing tokens are higher than all earlier ones",  //
       kRefused, kRefused, kRefused, kObeyed, kRefused},
      {"print-effective-config", &line->print_config,
       "print every configuration key with its effective value, and exit",  //
       kObeyed, kRefused, kRefused, kRefused, kRefused},
      {"check", &line->check,
       "validate the configuration and exit without writing; with format and "
       "recover, also check the data directory; with restore, verify the "
       "backup",  //
       kObeyed, kObeyed, kObeyed, kObeyed, kRefused},
      {"version", &line->version,
       "print the release and the newest cluster version that it supports, and "
       "exit",  //
       kObeyed, kObeyed, kObeyed, kObeyed, kObeyed},
      {"help", &line->help, "print this help and exit",  //
       kObeyed, kObeyed, kObeyed, kObeyed, kObeyed},
  };
}

void DeclareActions(CommandLine* line, Flags* flags) {
  flags->Text("config", &line->config_file, "FILE",
              "read configuration keys from FILE; flags override the file");
  for (const ActionFlag& flag : ActionFlags(line)) {
    if (bool* const* on = std::get_if<bool*>(&flag.value)) {
      flags->Switch(flag.name, *on, flag.help);
    } else {
      flags->Number(flag.name, std::get<int64_t*>(flag.value), 0, UINT32_MAX,
                    "I", flag.help);
    }
  }
}

void Declare(CommandLine* line, Flags* flags) {
  net::DeclareKeys(&line->config, flags);
  DeclareActions(line, flags);
}

absl::Status RefuseForeignFlags(CommandLine* line) {
  for (const ActionFlag& flag : ActionFlags(line)) {
    const bool given =
        std::visit([](const auto* value) { return static_cast<bool>(*value); },
                   flag.value);
    if (!given || flag.uses[static_cast<size_t>(line->command)] == kObeyed) {
      continue;
    }
    std::vector<std::string> owners;
    for (size_t i = 0; i < kCommandWords.size(); ++i) {
      if (flag.uses[i] == kRefused) continue;
      owners.push_back(
          i == 0 ? "`registryd` without a command"
                 : absl::StrCat("`registryd ", kCommandWords[i], "`"));
    }
    return absl::InvalidArgumentError(
        absl::StrCat("--", flag.name, " can only be used with ",
                     absl::StrJoin(owners, " and ")));
  }
  return absl::OkStatus();
}

// `words` are the arguments that are not flags.
absl::Status TakeCommand(const std::vector<std::string>& words,
                         CommandLine* line) {
  size_t taken = 0;
  for (size_t i = 1; i < kCommandWords.size() && !words.empty(); ++i) {
    if (words.front() != kCommandWords[i]) continue;
    line->command = static_cast<Subcommand>(i);
    taken = 1;
  }
  if (line->command == Subcommand::kRestore) {
    if ((words.size() == 1) != line->begin.empty && !line->help) {
      return absl::InvalidArgumentError(
          "registryd restore needs either a file from `registryctl backup` (- "
          "for standard input) or --empty");
    }
    if (words.size() > 1) line->backup = words[taken++];
  }
  if (words.size() == taken) return absl::OkStatus();
  return absl::InvalidArgumentError("unexpected argument \"" + words.back() +
                                    "\"");
}

constexpr char kUsage[] = R"(registryd: one node of a registry cluster

Usage:
  registryd                        run a development cluster of one node
  registryd FLAGS                  run a node
  registryd format FLAGS           create a node's data directory, before its first start
  registryd recover FLAGS          inspect a surviving disk after a majority of the disks is lost;
                                   with --go, create a new cluster from that disk
  registryd restore BACKUP FLAGS   create a new cluster from a `registryctl backup` file
  registryd save_recording FLAGS   save the flight recording of a node that was killed

Examples:
  registryd format --data_dir=/tmp/n1 --node=1 --cluster_token=blue \
      --cluster=1=a:7101/a:7201,2=b:7101/b:7201,3=c:7101/c:7201
  registryd --config=/etc/raregistry/registryd.conf
  registryd --config=/etc/raregistry/registryd.conf --check
  registryd restore names.backup --check

Every flag before "Commands and actions" is a configuration key. You can also set a key with a
`key = value` line in the --config file, or with the environment variable RAREGISTRY_<KEY>
(the variable for --plaintext is RAREGISTRY_NODE_PLAINTEXT). Flags override the file, and the file
overrides environment variables.

A node that has lost its data directory must rejoin under a new identity, called an incarnation.
For example, node 3 returns as 3.2 after its first loss, and as 3.3 after its second.
)";

}  // namespace

absl::StatusOr<CommandLine> ParseCommandLine(
    const std::vector<std::string>& args) {
  // First for the file alone: what it says gives way to the flags.
  CommandLine first;
  Flags first_flags;
  Declare(&first, &first_flags);
  first.config.data_dir = "not given";
  const absl::StatusOr<std::vector<std::string>> words =
      first_flags.Parse(args);
  if (!words.ok()) return words.status();
  if (first.version) return first;
  // As in --data_dir=$DIR where DIR is not set.
  if (first.config.data_dir.empty()) {
    return absl::InvalidArgumentError(
        "--data_dir is empty; give the path of the data directory");
  }
  CommandLine line;
  Flags flags;
  Declare(&line, &flags);
  const net::Environment environment = net::ReadEnvironment();
  absl::Status read = net::ReadSources(
      environment, first.config_file,
      [&] { return flags.Parse(args).status(); }, &line.config);
  if (!read.ok()) return read;
  line.config_file = net::ConfigFileOf(first.config_file, environment);
  absl::Status usage = TakeCommand(*words, &line);
  if (usage.ok() && !line.help) usage = RefuseForeignFlags(&line);
  if (!usage.ok()) return usage;
  net::RegistrydConfig& config = line.config;
  if (config.finds_node && !line.help) {
    const std::vector<std::string> hosts = net::OwnHostsIn(config.cluster);
    const auto own = net::FindOwnNode(config.cluster, hosts);
    if (!own.ok()) {
      const absl::Status wrong =
          net::WrongConfig(config, std::string{own.status().message()});
      const bool may_arrive = !config.cluster.empty() &&
                              net::OwnNodes(config.cluster, hosts).empty();
      return may_arrive ? absl::UnavailableError(wrong.message()) : wrong;
    }
    config.node = *own;
  }
  // A configuration file always selects a cluster, whatever its content.
  line.names_cluster = line.config_file.has_value() ||
                       !config.data_dir.empty() || config.node.valid() ||
                       !config.cluster.empty();
  line.development = line.command == Subcommand::kServe && !line.names_cluster;
  return line;
}

bool AsksToServe(const std::vector<std::string>& args) {
  CommandLine line;
  Flags flags;
  Declare(&line, &flags);
  const absl::StatusOr<std::vector<std::string>> words = flags.Parse(args);
  return words.ok() && words->empty() && !line.check && !line.print_config &&
         !line.help && !line.version;
}

void PrintHelp() {
  CommandLine line;
  Flags flags;
  DeclareActions(&line, &flags);
  std::printf("%s%s\nCommands and actions:\n%s", kUsage,
              net::SettingsHelp().c_str(), flags.Help().c_str());
}

void PrintVersion() {
  std::printf("registryd %s (supports cluster versions up to %u)\n",
              RAREGISTRY_RELEASE, raft::kNewestVersion.value());
}

}  // namespace raregistry::tools
