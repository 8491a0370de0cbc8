// The command line of registryd: its commands, and the flags that each obeys.
#ifndef RAREGISTRY_TOOLS_SERVER_COMMAND_LINE_H_
#define RAREGISTRY_TOOLS_SERVER_COMMAND_LINE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "net/config/registryd_config.h"
#include "tools/server/disk/new_cluster.h"

namespace raregistry::tools {

enum class Subcommand { kServe, kFormat, kRecover, kRestore, kSaveRecording };

struct CommandLine {
  Subcommand command = Subcommand::kServe;
  std::string backup;  // the argument of `restore`
  BeginOptions begin;
  bool help = false;
  bool version = false;
  bool print_config = false;
  bool check = false;
  std::optional<std::string> config_file;
  int64_t incarnation = 0;  // 0: as `node` says
  bool join = false;
  net::RegistrydConfig config;
  bool names_cluster = false;  // by a file, a data directory, a node or a list
  bool development = false;    // it serves, and names no cluster
};

// Reads the environment, the configuration file and the flags. Every command
// accepts every configuration key. An action flag that the command does not
// obey is an error.
// Returns Unavailable if `node = auto` finds no node on this machine.
absl::StatusOr<CommandLine> ParseCommandLine(
    const std::vector<std::string>& args);

// Whether `args` ask for a running node. It reads no file and resolves no name,
// so it can be called while signals are blocked.
bool AsksToServe(const std::vector<std::string>& args);

void PrintHelp();
void PrintVersion();

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_COMMAND_LINE_H_
