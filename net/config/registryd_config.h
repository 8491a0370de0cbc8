// What registryd can be told, by flag or by config file (config_file.h).
#ifndef RAREGISTRY_NET_CONFIG_REGISTRYD_CONFIG_H_
#define RAREGISTRY_NET_CONFIG_REGISTRYD_CONFIG_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "net/config/flags.h"
#include "raft/storage/storage.h"
#include "registry/protocol/protocol.h"

namespace raregistry::net {

struct RegistrydConfig {
  std::string data_dir;
  raft::NodeId node;
  bool finds_node =
      false;  // it is the one of `cluster` that is on this machine
  std::vector<registry::MemberStatus> cluster;  // sorted by node
  std::string cluster_token;                    // its hash is the cluster's id
  std::string peer_listen;              // empty: this node's peer address
  std::string client_listen;            // empty: this node's client address
  std::string also_listen;              // a host; empty: none
  std::string http_listen;              // empty: nothing over HTTP
  std::vector<std::string> http_names;  // hosts, beside those of `cluster`
  std::string peer_tls, client_tls;     // folders; empty: plaintext
  std::string peer_tls_name;            // empty: the host of the peer address
  std::string client_certificates = "asked";
  std::vector<std::string> plaintext;  // listeners that take it from afar
  std::string admin_secret_sha256;     // 32 bytes; empty: none
  int64_t heartbeat_ms = 50;
  int64_t election_ms = 300;
  int64_t session_ttl_ms = 24 * 3600 * 1000;
  std::string name_release = "direct";  // or "early", or "lease"
  int64_t snapshot_mib = 64;           // see registry::kSnapshotEveryBytes
  int64_t memory_mib = 0;              // 0: see memory_limit.h
  int64_t max_connections = 0;         // 0: see net/server/connection_limit.h
  int64_t requests_per_second = 0;     // 0: any number
  int64_t sessions_per_account = 0;    // likewise
  int64_t founding_wait_ms = 1500;     // longer than a client's back-off
  int64_t cluster_version = 0;        // the newest that it allows; 0: every one
  std::vector<raft::NodeId> absent;   // first members to begin without
  std::vector<raft::NodeId> joiners;  // listed, but not initial members
  std::string rejoin = "manual";      // or "auto"
  int64_t rejoin_after_ms = 5000;
  std::string record;         // empty: no trace
  int64_t recorder_mib = 16;  // 0: no flight recorder
  int64_t recorder_saved_mib = 256;
  int64_t past_hours = 24;
  std::optional<int64_t> past_mib;  // unset: it follows the size of the state
  std::string log_level = "info";
  std::string log_format = "text";
  std::string format;  // "if_empty": makes the data directory at the start
  // The keys whose values came from the environment, for messages.
  std::vector<std::string> from_environment;

  bool operator==(const RegistrydConfig&) const = default;
};

// "RAREGISTRY_DATA_DIR" for "data_dir".
std::string VariableOf(std::string_view key);
// InvalidArgument with `text`, followed by the variables that have set the keys
// which `text` mentions.
absl::Status WrongConfig(const RegistrydConfig& config, std::string text);

// Everything is there and fits together; also says which setting is missing.
absl::Status Validate(const RegistrydConfig& config);

// The text that ParseCluster (net/config/cluster_list.h) reads.
std::string FormatCluster(const std::vector<registry::MemberStatus>& members);

// Whether a new data directory gets its identity by enrollment
// (registry/enrollment).
bool UsesEnrollment(const RegistrydConfig& config);
// Whether registryd formats a missing or empty data directory at startup.
bool FormatsAtStartup(const RegistrydConfig& config);

// One of the words of `plaintext`.
bool AllowsPlaintext(const RegistrydConfig& config, std::string_view word);

// "2,3".
std::string FormatNodes(const std::vector<raft::NodeId>& nodes);

raft::ClusterId ClusterIdOf(std::string_view token);
// What `registryd format` writes for this node.
raft::storage::Identity IdentityOf(const RegistrydConfig& config);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_CONFIG_REGISTRYD_CONFIG_H_
