#include "net/member/facts.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/config/development.h"
#include "net/config/flags.h"
#include "net/config/own_node.h"
#include "net/config/settings.h"
#include "net/server/posix_vfs.h"
#include "net/setup/data_directory.h"
#include "net/setup/memory_limit.h"
#include "raft/storage/format/identity.h"

namespace raregistry::net {
namespace {

// Removes and returns a value "memory:NAME", which is no list of nodes.
std::string TakeMemoryCluster(const std::string& name,
                              std::map<std::string, std::string>* values) {
  const auto found = values->find(name);
  if (found == values->end() || !found->second.starts_with("memory:")) {
    return "";
  }
  return std::move(values->extract(found).mapped());
}

absl::Status ApplyOptions(const std::map<std::string, std::string>& options,
                          RegistrydConfig* config) {
  Flags keys;
  DeclareKeys(config, &keys);
  const std::vector<std::string> names = keys.Names();
  for (const auto& [key, value] : options) {
    if (std::ranges::count(names, key) == 0) {
      return absl::InvalidArgumentError(absl::StrCat(
          "MemberOptions: unknown key \"", key, "\"", Hint("", key, names)));
    }
    if (const absl::Status set = keys.Set(key, value); !set.ok()) {
      // The message begins with "--KEY".
      return absl::InvalidArgumentError(
          absl::StrCat("MemberOptions: ", set.message().substr(2)));
    }
  }
  return absl::OkStatus();
}

// The application may change its working directory while the node runs.
void MakeAbsolute(std::string* path) {
  if (path->empty()) return;
  std::error_code error;
  const std::filesystem::path whole = std::filesystem::absolute(*path, error);
  if (!error) *path = whole.string();
}

std::string HostName() {
  std::array<char, 256> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

std::vector<NodeDirectory> NodeDirectories(const std::string& data_home) {
  PosixVfs vfs;
  const auto names = vfs.List(data_home);
  if (!names.ok()) return {};
  std::vector<NodeDirectory> directories;
  for (const std::string& name : *names) {
    const std::string path = absl::StrCat(data_home, "/", name);
    if (name.starts_with("node-") && SharedFileSystem(path).empty() &&
        raft::storage::ReadIdentity(&vfs, path).ok()) {
      directories.push_back({path, ReadNote(path, kHostNameNote)});
    }
  }
  return directories;
}

}  // namespace

absl::StatusOr<MemberFacts> ReadMemberFacts(MemberSources sources) {
  MemberFacts facts{.endpoints = sources.endpoints,
                    .cluster_variable_empty = sources.cluster_variable_empty,
                    .other_member = sources.other_member,
                    .host_name = HostName(),
                    .own_hosts = OwnHosts(),
                    .data_home = DataHome(),
                    .development_dir = DevelopmentDirectory(),
                    .memory_bytes = MemoryLimit()};
  for (const auto& [name, value] : sources.environment) {
    facts.variables.push_back(name);
  }
  RegistrydConfig& config = facts.config;
  config.log_level = sources.default_log_level;
  config.recorder_mib = 0;
  facts.memory_cluster = TakeMemoryCluster("cluster", &sources.options);
  const std::string weak_memory_cluster =
      TakeMemoryCluster(VariableOf("cluster"), &sources.environment);
  std::optional<std::string> file;
  if (!sources.file.empty()) file = sources.file;
  const absl::Status read = ReadSources(
      sources.environment, file,
      [&] { return ApplyOptions(sources.options, &config); }, &config);
  if (!read.ok()) return read;
  if (facts.memory_cluster.empty() && config.cluster.empty()) {
    facts.memory_cluster = weak_memory_cluster;
  }
  facts.has_file = ConfigFileOf(file, sources.environment).has_value();
  for (std::string* path :
       {&config.data_dir, &config.peer_tls, &config.client_tls, &config.record,
        &facts.data_home, &facts.development_dir}) {
    MakeAbsolute(path);
  }
  if (!config.data_dir.empty()) {
    PosixVfs vfs;
    const auto identity = raft::storage::ReadIdentity(&vfs, config.data_dir);
    if (identity.ok()) facts.formatted_node = identity->node;
  } else if (facts.memory_cluster.empty() && !facts.data_home.empty()) {
    facts.node_directories = NodeDirectories(facts.data_home);
  }
  return facts;
}

}  // namespace raregistry::net
