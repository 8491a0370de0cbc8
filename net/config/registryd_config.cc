#include "net/config/registryd_config.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "net/config/cluster_list.h"
#include "net/runtime/address.h"
#include "net/tls/secrets.h"
#include "raft/base/digest.h"
#include "raft/base/version.h"
#include "registry/node/node.h"
#include "registry/protocol/command.h"

namespace raregistry::net {
namespace {

using raft::NodeId;
using registry::MemberStatus;

absl::Status SetAddress(std::string_view value, std::string* out) {
  if (absl::Status valid = CheckAddress(value); !valid.ok()) return valid;
  *out = std::string(value);
  return absl::OkStatus();
}

// Sets *out from what `parse` makes of the text.
template <typename T, typename Parse>
Flags::Setter Parsed(const Parse& parse, T* out) {
  return [parse, out](std::string_view text) {
    absl::StatusOr<T> value = parse(text);
    if (value.ok()) *out = *std::move(value);
    return value.status();
  };
}

Flags::Setter ParsedAddress(std::string* out) {
  return [out](std::string_view text) { return SetAddress(text, out); };
}

Flags::Setter ParsedNode(RegistrydConfig* config) {
  return [config](std::string_view text) {
    config->finds_node = text == "auto";
    config->node = {};
    if (config->finds_node) return absl::OkStatus();
    return Parsed(ParseNode, &config->node)(text);
  };
}

// Paths take any text, and a folder of that name is made:
//   a service's unit says --data_dir=$STATE/n1, which nobody expands; the node
//   keeps its log in a folder called $STATE, wherever it was started
// A folder that is there already is meant.
absl::Status CheckPath(std::string_view path) {
  const auto wrong = [path](const char* what) {
    return absl::InvalidArgumentError(
        absl::StrCat("\"", std::string(path), "\" ", what));
  };
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored)) return absl::OkStatus();
  if (path.starts_with('~') || path.starts_with('$') ||
      path.find("${") != std::string_view::npos) {
    return wrong(
        "contains ~ or $, which are not expanded; write the full path");
  }
  // Typographic quotes, guillemets and the no-break space, in UTF-8.
  for (const std::string_view mark :
       {"\xe2\x80\x98", "\xe2\x80\x99", "\xe2\x80\x9a", "\xe2\x80\x9c",
        "\xe2\x80\x9d", "\xe2\x80\x9e", "\xc2\xab", "\xc2\xbb", "\xc2\xa0"}) {
    if (path.starts_with(mark) || path.ends_with(mark)) {
      return wrong(
          "has a typographic quote or a no-break space; use ASCII quotes and "
          "spaces");
    }
  }
  if (path.ends_with(';') || path.ends_with(',')) {
    return wrong(
        "ends with a semicolon or comma, which would become part of the path; "
        "remove that character");
  }
  return absl::OkStatus();
}

Flags::Setter ParsedPath(std::string* out) {
  return [out](std::string_view text) {
    const absl::Status path = CheckPath(text);
    if (path.ok()) *out = std::string(text);
    return path;
  };
}

std::string_view Trimmed(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r";
  const size_t first = text.find_first_not_of(kSpace);
  if (first == std::string_view::npos) return "";
  return text.substr(first, text.find_last_not_of(kSpace) - first + 1);
}

absl::StatusOr<std::vector<NodeId>> ParseNodes(std::string_view text) {
  std::vector<NodeId> nodes;
  while (!text.empty()) {
    const size_t comma = std::min(text.find(','), text.size());
    const absl::StatusOr<NodeId> node =
        ParseNode(Trimmed(text.substr(0, comma)));
    if (!node.ok()) return node.status();
    nodes.push_back(*node);
    text.remove_prefix(std::min(comma + 1, text.size()));
  }
  return nodes;
}

absl::StatusOr<std::vector<std::string>> ParseHosts(std::string_view text) {
  std::vector<std::string> hosts;
  while (!text.empty()) {
    const size_t comma = std::min(text.find(','), text.size());
    const std::string host(Trimmed(text.substr(0, comma)));
    if (host.empty() || host.find_first_of("/: \t") != std::string::npos) {
      return absl::InvalidArgumentError(
          absl::StrCat("\"", host,
                       "\" is not a host name; expected a name without http:// "
                       "or a port, such as registry.example.com"));
    }
    hosts.push_back(host);
    text.remove_prefix(std::min(comma + 1, text.size()));
  }
  return hosts;
}

absl::StatusOr<std::vector<std::string>> ParsePlaintext(std::string_view text) {
  std::vector<std::string> words;
  while (!text.empty()) {
    const size_t comma = std::min(text.find(','), text.size());
    const std::string word(Trimmed(text.substr(0, comma)));
    if (word != "peers" && word != "clients" && word != "http" &&
        word != "none") {
      return absl::InvalidArgumentError(absl::StrCat(
          "\"", word, "\" is not one of `peers`, `clients`, `http` or `none`"));
    }
    words.push_back(word);
    text.remove_prefix(std::min(comma + 1, text.size()));
  }
  if (words.size() > 1 && std::ranges::count(words, "none") > 0) {
    return absl::InvalidArgumentError(
        "`none` cannot be combined with other values");
  }
  return words;
}

absl::StatusOr<std::string> ParseOneHost(std::string_view text) {
  if (text.starts_with('[') && text.ends_with(']')) {
    text = text.substr(1, text.size() - 2);
  }
  if (absl::Status valid = CheckHost(text); !valid.ok()) return valid;
  return std::string(text);
}

// Where others connect, and who may.
void DeclareListeners(RegistrydConfig* config, Flags* flags) {
  flags->Add("peer_listen", ParsedAddress(&config->peer_listen), "ADDRESS",
             "address on which to listen for other nodes (default: this node's "
             "peer address in --cluster)");
  flags->Add("client_listen", ParsedAddress(&config->client_listen), "ADDRESS",
             "address on which to listen for clients (default: this node's "
             "client address in --cluster)");
  flags->Add("also_listen", Parsed(ParseOneHost, &config->also_listen), "HOST",
             "if --peer_listen or --client_listen has this host, also listen "
             "there at this node's port in --cluster");
  flags->Add("http_listen", ParsedAddress(&config->http_listen), "ADDRESS",
             "address on which to serve the HTTP API, health checks and "
             "metrics, such as 127.0.0.1:7280 (default: HTTP is off)");
  flags->Add("http_names", Parsed(ParseHosts, &config->http_names), "HOST,HOST",
             "host names to accept in the HTTP Host header, in addition to the "
             "hosts in --cluster");
  flags->Add("peer_tls", ParsedPath(&config->peer_tls), "DIR",
             "directory with the TLS files for connections between nodes: "
             "tls.crt, tls.key, ca.crt and optionally crl.pem");
  flags->Add("client_tls", ParsedPath(&config->client_tls), "DIR",
             "directory with the TLS files for client and HTTP connections");
  flags->Text("peer_tls_name", &config->peer_tls_name, "NAME",
              "name that every node's certificate must contain, such as "
              "spiffe://example.org/raregistry (default: the host of the "
              "node's peer address)");
  flags->Choice("client_certificates", &config->client_certificates,
                {"asked", "required"},
                "whether a client certificate is optional (`asked`) or "
                "mandatory (`required`)");
  flags->Add("admin_secret_sha256",
             Parsed(ParseSecretHash, &config->admin_secret_sha256), "HASH",
             "SHA-256 hash of a secret for the `admin` account, which has all "
             "permissions; `registryctl account secret --offline` generates "
             "the secret and its hash");
  flags->Add("plaintext", Parsed(ParsePlaintext, &config->plaintext),
             "LISTENER,...",
             "listeners (peers, clients, http) that also accept connections "
             "without TLS from other machines; with `none`, even local "
             "connections must use TLS");
}

void DeclareLimits(RegistrydConfig* config, Flags* flags) {
  flags->Number("memory_mib", &config->memory_mib, 0, 1 << 30, "MIB",
                "memory limit of this node; the cluster rejects new names once "
                "any voting member has no memory left for them; 0 uses the "
                "cgroup limit or the machine's memory");
  flags->Number("max_connections", &config->max_connections, 0, 1 << 30, "N",
                "most connections from programs on the client port, and on the "
                "HTTP port; 0 follows the memory and file descriptor limits");
  flags->Number(
      "requests_per_second", &config->requests_per_second, 0, 1 << 30, "N",
      "limit on each account's request rate at this node; 0 means no limit");
  flags->Number("sessions_per_account", &config->sessions_per_account, 0,
                1 << 30, "N",
                "maximum number of sessions per account; 0 means no limit");
}

void DeclareMembership(RegistrydConfig* config, Flags* flags) {
  flags->Add("absent", Parsed(ParseNodes, &config->absent), "N,N",
             "start a new cluster without waiting for these initial members; "
             "they must be fewer than half of the members, and can join later");
  flags->Add(
      "joiners", Parsed(ParseNodes, &config->joiners), "N,N",
      "nodes in --cluster that are not initial members; each formats its own "
      "data directory, and joins after `registryctl member add`");
  flags->Choice("rejoin", &config->rejoin, {"manual", "auto"},
                "with `auto`, a node whose data directory is empty replaces "
                "its earlier incarnation without an operator command");
  flags->Number("rejoin_after_ms", &config->rejoin_after_ms, 0, 1 << 30, "MS",
                "how long the earlier incarnation must have been silent before "
                "the leader replaces it; at least two election timeouts apply");
}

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

void DeclareKeys(RegistrydConfig* config, Flags* flags) {
  flags->Add("data_dir", ParsedPath(&config->data_dir), "DIR",
             "data directory, which stores the Raft log and snapshots");
  flags->Add(
      "node", ParsedNode(config), "N",
      "number of this node, 1 to 255, or N.I for incarnation I of node N; "
      "`auto` selects the entry in --cluster whose host is this machine");
  flags->Add("cluster", Parsed(ParseCluster, &config->cluster), "LIST",
             "comma-separated list of the initial members, each as "
             "N=PEER_ADDRESS/CLIENT_ADDRESS");
  flags->Text(
      "cluster_token", &config->cluster_token, "TEXT",
      "string that identifies the cluster; must be the same on all nodes");
  DeclareListeners(config, flags);
  flags->Number("heartbeat_ms", &config->heartbeat_ms, 1, 60'000, "MS",
                "interval between the leader's heartbeats");
  flags->Number(
      "election_ms", &config->election_ms, 10, 600'000, "MS",
      "election timeout: a follower starts an election if it has not heard "
      "from the leader for between one and two times this value");
  flags->Number("session_ttl_ms", &config->session_ttl_ms,
                registry::kTtlMin.value() / 1000,
                registry::kTtlMax.value() / 1000, "MS",
                "longest lease that a client may request");
  flags->Number("snapshot_mib", &config->snapshot_mib, 1,
                registry::kSnapshotEveryBytes >> 20, "MIB",
                "controls how often snapshots are taken (1 to 64); between "
                "snapshots, the Raft log grows to at most twice this size");
  DeclareLimits(config, flags);
  flags->Number("founding_wait_ms", &config->founding_wait_ms, 0, 1 << 30, "MS",
                "delay before a new cluster's first election; if the cluster "
                "replaces an older one at the same addresses, the delay lets "
                "the old clients notice that they have lost their names");
  DeclareMembership(config, flags);
  flags->Number("cluster_version", &config->cluster_version, 0,
                raft::kNewestVersion.value(), "V",
                "highest cluster version to allow; set it before an upgrade so "
                "that you can still downgrade; 0 allows the newest version "
                "that all members support");
  flags->Add("record", ParsedPath(&config->record), "DIR",
             "write a trace of all inputs of this node to DIR, for replay");
  flags->Number("recorder_mib", &config->recorder_mib, 0, 4096, "MIB",
                "memory for the flight recorder, which keeps this node's "
                "recent inputs even if the process is killed; 0 turns it off");
  flags->Number("recorder_saved_mib", &config->recorder_saved_mib, 1, 1 << 20,
                "MIB",
                "disk space for saved recordings in DATA_DIR/traces; the "
                "oldest are deleted first");
  flags->Choice("log_level", &config->log_level,
                {"debug", "info", "warning", "error", "off"},
                "minimum level of the diagnostic log on standard error");
  flags->Choice(
      "log_format", &config->log_format, {"text", "json"},
      "format of the diagnostic log: plain text, or one JSON object per line");
  flags->Choice(
      "format", &config->format, {"if_empty", "never"},
      "`if_empty` formats a missing or empty data directory at startup; with "
      "`never`, you must run `registryd format` (default: `never`, except with "
      "--rejoin=auto and on --joiners)");
}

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
