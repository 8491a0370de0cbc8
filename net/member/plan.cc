#include "net/member/plan.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/config/cluster_list.h"
#include "net/config/development.h"
#include "net/config/own_node.h"
#include "net/runtime/address.h"

namespace raregistry::net {
namespace {

using registry::MemberStatus;

constexpr char kDefaultToken[] = "default";
// The node's share of the process's memory is a quarter, but at least this.
constexpr uint64_t kMemoryMibMin = 64;

MemberPlan Refusal(const RegistrydConfig& config, std::string reason) {
  return {.reason =
              std::string{WrongConfig(config, std::move(reason)).message()}};
}

uint16_t PortOf(const std::string& address) {
  return ParseAddress(address).value_or(Address()).port;
}

std::vector<std::string> LocalFirst(const RegistrydConfig& config) {
  std::vector<std::string> endpoints;
  for (const MemberStatus& member : config.cluster) {
    const bool own = member.node.slot == config.node.slot;
    endpoints.insert(own ? endpoints.begin() : endpoints.end(),
                     member.client_address);
  }
  return endpoints;
}

MemberPlan PlanNode(RegistrydConfig config, const MemberFacts& facts) {
  if (config.memory_mib == 0) {
    const uint64_t mib = facts.memory_bytes >> 20;
    config.memory_mib =
        static_cast<int64_t>(std::max(mib / 4, std::min(mib, kMemoryMibMin)));
  }
  if (const absl::Status valid = Validate(config); !valid.ok()) {
    return {.reason = std::string{valid.message()}};
  }
  std::vector<std::string> endpoints = LocalFirst(config);
  if (PortOf(endpoints.front()) == 0) {
    return Refusal(
        config,
        "the client address in the `cluster` or `client_listen` setting has "
        "port 0, so other processes would not be able to find the node");
  }
  return {.role = MemberRole::kNode,
          .config = std::move(config),
          .endpoints = std::move(endpoints)};
}

// Signs that the user meant another cluster than the development cluster.
std::vector<std::string> DevelopmentWarnings(const MemberFacts& facts) {
  constexpr std::string_view kPrefix = "RAREGISTRY_";
  constexpr char kStart[] =
      "No cluster is configured, so this process is using a private "
      "development cluster, although ";
  const std::vector<std::string> meant = {"CLUSTER", "ENDPOINTS"};
  std::vector<std::string> warnings;
  for (const std::string& variable : facts.variables) {
    const std::string name = variable.substr(kPrefix.size());
    const std::string hint = Hint(kPrefix, name, meant);
    if (!hint.empty() && std::ranges::count(meant, name) == 0) {
      warnings.push_back(absl::StrCat(kStart, variable, " is set", hint, "."));
    }
  }
  if (facts.config.data_dir.empty() && !facts.node_directories.empty()) {
    warnings.push_back(absl::StrCat(kStart, facts.node_directories.front().path,
                                    " contains the data of another cluster. Is "
                                    "RAREGISTRY_CLUSTER missing?"));
  }
  return warnings;
}

MemberPlan PlanWithoutCluster(const MemberFacts& facts) {
  RegistrydConfig config = facts.config;
  // A private cluster would grant every lock of that cluster a second time.
  if (!facts.endpoints.empty()) {
    return {
        .role = MemberRole::kClient,
        .reason =
            "RAREGISTRY_ENDPOINTS is set, and there is no `cluster` setting",
        .endpoints = facts.endpoints};
  }
  if (config.node.valid() || config.finds_node) {
    return Refusal(config, "the `node` setting requires the `cluster` setting");
  }
  if (facts.has_file) {
    return Refusal(
        config,
        "a configuration file is in use, but the `cluster` setting is missing");
  }
  if (facts.other_member) {
    return {.role = MemberRole::kClient,
            .reason =
                "this Member has no `cluster` setting, so it uses the cluster "
                "of another Member in this process",
            .follows_member = true};
  }
  if (facts.cluster_variable_empty) {
    return {.reason =
                "RAREGISTRY_CLUSTER is set, but empty; unset it to use "
                "the development cluster"};
  }
  if (!config.cluster_token.empty()) {
    return Refusal(
        config, "the `cluster_token` setting requires the `cluster` setting");
  }
  MakeDevelopmentCluster(&config);
  if (config.data_dir.empty()) config.data_dir = facts.development_dir;
  if (auto listen = ParseAddress(config.client_listen); listen.ok()) {
    if (listen->host == "0.0.0.0") listen->host = "127.0.0.1";
    if (listen->host == "::") listen->host = "::1";
    config.cluster.front().client_address = ToString(*listen);
  }
  MemberPlan plan = PlanNode(std::move(config), facts);
  plan.development = true;
  plan.warnings = DevelopmentWarnings(facts);
  return plan;
}

// The name depends on neither the other nodes, nor a host, nor the token. A
// change of those must find the old data, or it would found a second cluster.
// The port keeps two clusters on one machine apart.
std::string DefaultDirectory(const MemberFacts& facts, raft::NodeId node) {
  const std::vector<MemberStatus>& cluster = facts.config.cluster;
  const auto own = std::ranges::find(cluster, node, &MemberStatus::node);
  return absl::StrCat(facts.data_home, "/node-", int{node.slot}, "-",
                      own == cluster.end() ? 0 : PortOf(own->peer_address));
}

// The only listed node that has run here with its default directory, if there
// is one. Machines may share a home directory, so the host name must fit.
raft::NodeId NodeOfDefaultDirectory(const MemberFacts& facts) {
  if (!facts.config.data_dir.empty()) return {};
  std::vector<raft::NodeId> nodes;
  for (const MemberStatus& member : facts.config.cluster) {
    for (const NodeDirectory& directory : facts.node_directories) {
      if (directory.path == DefaultDirectory(facts, member.node) &&
          (directory.host_name.empty() ||
           directory.host_name == facts.host_name)) {
        nodes.push_back(member.node);
      }
    }
  }
  return nodes.size() == 1 ? nodes.front() : raft::NodeId();
}

bool AreEndpointsElsewhere(const RegistrydConfig& config,
                           const MemberFacts& facts) {
  const std::vector<std::string> listed = LocalFirst(config);
  const uint16_t own_port = PortOf(
      config.client_listen.empty() ? listed.front() : config.client_listen);
  for (const std::string& endpoint : facts.endpoints) {
    const Address address = ParseAddress(endpoint).value_or(Address());
    const bool here = IsLoopback(address.host) ||
                      std::ranges::count(facts.own_hosts, address.host) > 0;
    if (here && address.port == own_port) return false;
    for (const std::string& client : listed) {
      if (IsSameAddress(endpoint, client)) return false;
    }
  }
  return !facts.endpoints.empty();
}

// Most unlisted machines are meant to be clients, and need no warning.
std::vector<std::string> UnlistedWarnings(const MemberFacts& facts) {
  const auto is_routable = [](const std::string& host) {
    const bool numeric =
        host.contains(':') ||
        host.find_first_not_of("0123456789.") == std::string::npos;
    return numeric && !IsLoopback(host) && !host.starts_with("fe80:");
  };
  const auto is_remote = [&](const MemberStatus& member) {
    return is_routable(
        ParseAddress(member.peer_address).value_or(Address()).host);
  };
  if (std::ranges::any_of(facts.own_hosts, is_routable) ||
      !std::ranges::all_of(facts.config.cluster, is_remote)) {
    return {};
  }
  return {
      "This machine has no network address yet. It will start a node if it "
      "gets an address that `cluster` lists."};
}

std::vector<raft::NodeId> CandidateNodes(const MemberFacts& facts) {
  const RegistrydConfig& config = facts.config;
  if (config.node.valid()) return {config.node};
  for (const MemberStatus& member : config.cluster) {
    if (!config.finds_node && member.node.slot == facts.formatted_node.slot) {
      return {member.node};
    }
  }
  return OwnNodes(config.cluster, facts.own_hosts);
}

}  // namespace

MemberPlan PlanMember(const MemberFacts& facts) {
  RegistrydConfig config = facts.config;
  if (config.log_format != "text") {
    return Refusal(config,
                   "log_format applies only to registryd; to format the "
                   "messages of a Member, set MemberOptions::log");
  }
  if (!facts.memory_cluster.empty()) {
    return {.role = MemberRole::kMemory, .endpoints = {facts.memory_cluster}};
  }
  if (config.cluster.empty()) return PlanWithoutCluster(facts);
  std::vector<raft::NodeId> nodes = CandidateNodes(facts);
  if (nodes.empty()) {
    // The address or the name of this machine may be late. A name that does
    // resolve to this machine counts for more than a directory.
    config.node = NodeOfDefaultDirectory(facts);
    const bool decided =
        facts.names_resolved || PeerHostNames(config.cluster).empty();
    if (!decided || !config.node.valid()) {
      return {.role = decided ? MemberRole::kClient : MemberRole::kResolve,
              .reason = "no peer address in `cluster` belongs to this machine",
              .unlisted = decided,
              .warnings = UnlistedWarnings(facts),
              .endpoints = LocalFirst(config)};
    }
    nodes = {config.node};
    config.format = "never";
  }
  if (nodes.size() > 1) {
    return Refusal(
        config,
        absl::StrCat("the nodes ", FormatNodes(nodes),
                     " in the `cluster` setting are all on this machine; "
                     "choose one with RAREGISTRY_NODE or MemberOptions"));
  }
  config.node = nodes.front();
  if (config.cluster_token.empty()) config.cluster_token = kDefaultToken;
  if (config.data_dir.empty()) {
    if (facts.data_home.empty()) {
      return Refusal(
          config,
          "`data_dir` is not set, and it has no default because neither HOME "
          "nor XDG_DATA_HOME is set; set RAREGISTRY_DATA_DIR");
    }
    config.data_dir = DefaultDirectory(facts, config.node);
  }
  MemberPlan plan = PlanNode(std::move(config), facts);
  if (plan.role != MemberRole::kNode) return plan;
  plan.default_directory = facts.config.data_dir.empty();
  plan.endpoints_elsewhere = AreEndpointsElsewhere(plan.config, facts);
  return plan;
}

std::string RefusalOf(const MemberPlan& plan) {
  return "The settings of the Member are invalid: " + plan.reason + ".";
}

}  // namespace raregistry::net
