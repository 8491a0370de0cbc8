#include "net/config/registryd_config.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "net/runtime/address.h"
#include "raft/base/digest.h"

namespace raregistry::net {
namespace {

using raft::NodeId;
using registry::MemberStatus;

// Returns what is wrong with `absent`, or an empty text.
std::string AbsentError(const RegistrydConfig& config) {
  // Two halves that name each other absent would found two clusters.
  if (2 * config.absent.size() >= config.cluster.size() &&
      !config.absent.empty()) {
    return absl::StrCat("the `absent` setting lists ", config.absent.size(),
                        " of ", config.cluster.size(),
                        " nodes; it must list fewer than half of them");
  }
  for (const NodeId node : config.absent) {
    if (node == config.node ||
        !std::ranges::count(config.cluster, node, &MemberStatus::node)) {
      return absl::StrCat("the `absent` setting lists ", ToString(node),
                          ", which is not one of the other initial members");
    }
  }
  return "";
}

// Returns what is wrong with `joiners` and `rejoin`, or an empty text.
std::string EnrollmentError(const RegistrydConfig& config) {
  if (!UsesEnrollment(config)) return "";
  const std::string setting =
      config.rejoin == "auto" ? "`rejoin = auto`" : "`joiners`";
  if (!config.absent.empty()) {
    return setting +
           " cannot be combined with `absent`, because nodes that lose their "
           "disks could start a second cluster; remove `absent` once the "
           "cluster exists";
  }
  if (config.cluster.size() == 1) {
    return setting +
           " requires a `cluster` setting that lists the other nodes too";
  }
  for (const MemberStatus& member : config.cluster) {
    if (member.node.incarnation == 1) continue;
    return absl::StrCat("with ", setting,
                        ", the leader assigns incarnations; write ",
                        int{member.node.slot}, " instead of ",
                        FormatNodes({member.node}), " in `cluster` and `node`");
  }
  for (const NodeId node : config.joiners) {
    if (std::ranges::count(config.cluster, node, &MemberStatus::node) == 0) {
      return absl::StrCat("the `joiners` setting lists ", ToString(node),
                          ", which is not in the `cluster` setting");
    }
  }
  // A file may list only joiners, once all initial members have been removed.
  return "";
}

}  // namespace

std::string VariableOf(std::string_view key) {
  // Clients use RAREGISTRY_PLAINTEXT, with another meaning.
  if (key == "plaintext") return "RAREGISTRY_NODE_PLAINTEXT";
  return "RAREGISTRY_" + absl::AsciiStrToUpper(std::string(key));
}

absl::Status WrongConfig(const RegistrydConfig& config, std::string text) {
  const std::vector<std::string> words =
      absl::StrSplit(text, absl::ByAnyChar(" `,;:"));
  std::vector<std::string> variables;
  for (const std::string& key : config.from_environment) {
    if (std::ranges::count(words, key) > 0)
      variables.push_back(VariableOf(key));
  }
  if (!variables.empty()) {
    absl::StrAppend(&text, " (set by ", absl::StrJoin(variables, " and "), ")");
  }
  return absl::InvalidArgumentError(text);
}

absl::Status Validate(const RegistrydConfig& config) {
  const auto wrong = [&config](const std::string& text) {
    return WrongConfig(config, text);
  };
  const auto missing = [&wrong](const std::string& key) {
    return wrong(key + " is missing; set --" + key + " or use --config=FILE");
  };
  if (config.data_dir.empty()) return missing("data_dir");
  if (!config.node.valid()) return missing("node");
  if (config.cluster.empty()) return missing("cluster");
  if (config.cluster_token.empty()) return missing("cluster_token");
  const bool listed = std::ranges::any_of(
      config.cluster,
      [&](const MemberStatus& m) { return m.node == config.node; });
  if (!listed) {
    return wrong(absl::StrCat("node ", ToString(config.node),
                              " is not listed in the `cluster` setting: ",
                              FormatCluster(config.cluster)));
  }
  for (const std::string& error :
       {AbsentError(config), EnrollmentError(config)}) {
    if (!error.empty()) return wrong(error);
  }
  const absl::StatusOr<Address> http = ParseAddress(config.http_listen);
  if (!config.http_listen.empty() && http.ok() && !IsLoopback(http->host) &&
      config.client_tls.empty() && !AllowsPlaintext(config, "http")) {
    return wrong(absl::StrCat(
        "http_listen = ", config.http_listen,
        " would let other machines change any name without TLS; set "
        "client_tls, or set `plaintext = http` if the network is trusted"));
  }
  if (config.peer_tls.empty() && !config.peer_tls_name.empty()) {
    return wrong("the `peer_tls_name` setting requires the `peer_tls` setting");
  }
  if (config.client_tls.empty() && config.client_certificates == "required") {
    return wrong(
        "`client_certificates = required` needs the `client_tls` setting");
  }
  for (const MemberStatus& member : config.cluster) {
    // With port 0 each gets one of its own.
    if (member.node != config.node || config.http_listen.empty() ||
        config.http_listen.ends_with(":0")) {
      continue;
    }
    if (config.http_listen == member.client_address ||
        config.http_listen == member.peer_address) {
      return wrong(absl::StrCat("http_listen = ", config.http_listen,
                                " is also this node's peer or client "
                                "address; HTTP needs a port of its own"));
    }
  }
  // A follower must survive the loss of a heartbeat or two.
  if (config.election_ms < 3 * config.heartbeat_ms) {
    return wrong(absl::StrCat(
        "election_ms = ", config.election_ms,
        " must be at least three times heartbeat_ms = ", config.heartbeat_ms));
  }
  return absl::OkStatus();
}

bool UsesEnrollment(const RegistrydConfig& config) {
  return config.rejoin == "auto" || !config.joiners.empty();
}

bool FormatsAtStartup(const RegistrydConfig& config) {
  if (!config.format.empty()) return config.format == "if_empty";
  return config.rejoin == "auto" ||
         std::ranges::count(config.joiners, config.node) > 0;
}

bool AllowsPlaintext(const RegistrydConfig& config, std::string_view word) {
  return std::ranges::count(config.plaintext, word) > 0;
}

std::string FormatCluster(const std::vector<MemberStatus>& members) {
  std::string out;
  for (const MemberStatus& member : members) {
    absl::StrAppend(&out, out.empty() ? "" : ",",
                    ToString(member.node).substr(1), "=", member.peer_address,
                    "/", member.client_address);
  }
  return out;
}

std::string FormatNodes(const std::vector<NodeId>& nodes) {
  std::string out;
  for (const NodeId node : nodes) {
    absl::StrAppend(&out, out.empty() ? "" : ",", ToString(node).substr(1));
  }
  return out;
}

raft::ClusterId ClusterIdOf(std::string_view token) {
  raft::Digest digest;
  digest.AddText(token);
  // 0 stands for "not known" elsewhere.
  return raft::ClusterId(std::max<uint64_t>(digest.value(), 1));
}

raft::storage::Identity IdentityOf(const RegistrydConfig& config) {
  raft::storage::Identity identity{.cluster = ClusterIdOf(config.cluster_token),
                                   .node = config.node};
  for (const MemberStatus& member : config.cluster) {
    identity.initial_voters.push_back(member.node);
  }
  return identity;
}

}  // namespace raregistry::net
