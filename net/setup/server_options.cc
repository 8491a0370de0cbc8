#include "net/setup/server_options.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "net/runtime/address.h"
#include "net/setup/enrollment.h"
#include "net/setup/format.h"
#include "net/setup/memory_limit.h"
#include "net/tls/revocation_file.h"

namespace raregistry::net {
namespace {

// The limit of the archive without `past_mib`. raft/storage/FORMAT.md explains
// why a rewrite of the whole state needs that much.
constexpr int64_t kUsualPastMib = 256;
constexpr uint64_t kUsualPastSnapshots = 4;

bool HasRecorder(const RegistrydConfig& config) {
  return config.recorder_mib > 0 && config.record.empty();
}

// The memory of the optional features, without their connections.
uint64_t FeatureBytes(const RegistrydConfig& config) {
  constexpr uint64_t kFeatureBytes = 4 << 20;
  const auto recorder = static_cast<uint64_t>(config.recorder_mib) << 20;
  const bool tls = !config.peer_tls.empty() || !config.client_tls.empty();
  const uint64_t lists = MemoryForRevocations(config.peer_tls) +
                         (config.client_tls == config.peer_tls
                              ? 0
                              : MemoryForRevocations(config.client_tls));
  // A checkpoint has up to 1/16 of the recorder's size, and is copied once.
  return (HasRecorder(config) ? kFeatureBytes + recorder + recorder / 8 : 0) +
         (tls ? kFeatureBytes + lists : 0) +
         (config.http_listen.empty() ? 0 : kFeatureBytes);
}

// Returns the result of TakeMemoryLimit.
uint64_t DivideMemory(const RegistrydConfig& config, ServerOptions* options) {
  const uint64_t limit = options->memory_limit;
  const uint64_t features = FeatureBytes(config);
  const uint64_t http = config.http_listen.empty()
                            ? 0
                            : HttpShareOf(limit, features, options->replica);
  options->http_memory = http;
  return TakeMemoryLimit(limit, features + http, &options->replica);
}

void WarnOfMemory(const RegistrydConfig& config, const Log& log) {
  ServerOptions options = ServerOptionsOf(config);
  const uint64_t excess = DivideMemory(config, &options);
  if (excess == 0) return;
  log.Warn("the memory limit of ", options.memory_limit >> 20,
           " MiB is too small for these settings: a full node under load may "
           "exceed it by ",
           (excess + (1 << 20) - 1) >> 20, " MiB; give the node more memory",
           HasRecorder(config) ? ", or lower recorder_mib" : "");
}

}  // namespace

TlsSettings TlsSettingsOf(const RegistrydConfig& config) {
  const auto self = std::ranges::find(config.cluster, config.node,
                                      &registry::MemberStatus::node);
  const auto host = [&](std::string registry::MemberStatus::*address) {
    if (self == config.cluster.end()) return std::string();
    const absl::StatusOr<Address> parsed = ParseAddress((*self).*address);
    return parsed.ok() ? parsed->host : std::string();
  };
  std::vector<std::string> cluster_hosts;
  std::map<uint8_t, std::string> listed_hosts;
  for (const registry::MemberStatus& member : config.cluster) {
    const auto address = ParseAddress(member.peer_address);
    if (!address.ok()) {
      continue;
    }
    cluster_hosts.push_back(address->host);
    listed_hosts[member.node.slot] = address->host;
  }
  return {.peers = config.peer_tls,
          .clients = config.client_tls,
          .peer_host = host(&registry::MemberStatus::peer_address),
          .client_host = host(&registry::MemberStatus::client_address),
          .cluster_hosts = cluster_hosts,
          .listed_hosts = listed_hosts,
          .serves_http = !config.http_listen.empty(),
          .peer_name = config.peer_tls_name,
          .certificates_required = config.client_certificates == "required",
          .plaintext_peers = AllowsPlaintext(config, "peers"),
          .plaintext_clients = AllowsPlaintext(config, "clients"),
          .plaintext_http = AllowsPlaintext(config, "http"),
          .plaintext_nowhere = AllowsPlaintext(config, "none")};
}

ServerOptions ServerOptionsOf(const RegistrydConfig& config) {
  ServerOptions options;
  options.self = config.node;
  options.peer_listen = config.peer_listen;
  options.client_listen = config.client_listen;
  options.also_listen = config.also_listen;
  options.http_listen = config.http_listen;
  options.http_names = config.http_names;
  options.tls = TlsSettingsOf(config);
  options.admin_secret_sha256 = config.admin_secret_sha256;
  options.record_dir = config.record;
  options.recorder_bytes = static_cast<uint64_t>(config.recorder_mib) << 20;
  options.recordings_bytes = static_cast<uint64_t>(config.recorder_saved_mib)
                             << 20;
  options.past_age = raft::Millis(config.past_hours * 3'600'000);
  options.past_bytes =
      static_cast<uint64_t>(config.past_mib.value_or(kUsualPastMib)) << 20;
  options.past_snapshots = config.past_mib ? 0 : kUsualPastSnapshots;
  options.replica.data_dir = config.data_dir;
  options.replica.members = config.cluster;
  options.replica.cluster = ClusterIdOf(config.cluster_token);
  options.replica.heartbeat = raft::Millis(config.heartbeat_ms);
  options.replica.election = raft::Millis(config.election_ms);
  options.replica.session_ttl_max = raft::Millis(config.session_ttl_ms);
  options.replica.lease_only = config.name_release == "lease";
  options.detects_proxies = config.name_release != "early";
  options.replica.limits.snapshot_bytes =
      static_cast<uint64_t>(config.snapshot_mib) << 20;
  options.replica.limits.snapshot_syncs =
      registry::SnapshotSyncsFor(options.replica.limits.snapshot_bytes);
  options.replica.limits.snapshot_gap_syncs = HasRecorder(config) ? 4 : 0;
  options.replica.limits.requests_per_second =
      static_cast<uint64_t>(config.requests_per_second);
  options.replica.limits.sessions_per_account =
      static_cast<uint64_t>(config.sessions_per_account);
  options.replica.founding_wait = raft::Millis(config.founding_wait_ms);
  options.max_connections = static_cast<size_t>(config.max_connections);
  options.memory_limit = config.memory_mib > 0
                             ? static_cast<uint64_t>(config.memory_mib) << 20
                             : MemoryLimit();
  DivideMemory(config, &options);
  if (config.cluster_version > 0) {
    options.replica.versions.allows =
        raft::Version(static_cast<uint32_t>(config.cluster_version));
  }
  for (const registry::MemberStatus& member : config.cluster) {
    if (std::ranges::contains(config.absent, member.node)) {
      options.replica.absent.push_back(member.node);
    }
  }
  options.explain_trouble = [config](const registry::FoundingTrouble& trouble) {
    return Explain(config, trouble);
  };
  options.enrollment = EnrollmentSettingsOf(config);
  options.explain_wait = [config](const registry::EnrollmentWait& wait) {
    return Explain(config, wait);
  };
  options.explain_rival = [config](const registry::Rival& rival) {
    return Explain(config, rival);
  };
  options.explain_refused = [](const registry::RefusedPeer& refused) {
    return Explain(refused);
  };
  options.replica.release = RAREGISTRY_RELEASE;
  options.replica.seed = ClusterIdOf(config.cluster_token).value();
  return options;
}

// The permissions of `anonymous` are replicated state, which is not known yet
// at the start. An admin secret suggests that accounts are in use.
void WarnOfStrangers(const RegistrydConfig& config, const Log& log) {
  const auto open = [](const std::string& address) {
    const absl::StatusOr<Address> parsed = ParseAddress(address);
    return parsed.ok() && !IsLoopback(parsed->host);
  };
  const registry::MemberStatus& self = *std::ranges::find(
      config.cluster, config.node, &registry::MemberStatus::node);
  const std::string& peers =
      config.peer_listen.empty() ? self.peer_address : config.peer_listen;
  const std::string& clients =
      config.client_listen.empty() ? self.client_address : config.client_listen;
  if ((config.peer_tls.empty() && open(peers)) ||
      (config.client_tls.empty() && open(clients))) {
    log.Warn(
        "other machines can connect without TLS, and may be able to read and "
        "change every name; set peer_tls and client_tls to encrypt "
        "connections, and use accounts or `client_certificates = required` to "
        "authenticate clients");
    return;
  }
  if (config.client_certificates == "required" || config.client_tls.empty() ||
      !(open(clients) || open(config.http_listen))) {
    return;
  }
  constexpr char kText[] =
      "client_tls encrypts connections, but does not require client "
      "certificates: any client can read and change every name unless you have "
      "restricted the `anonymous` account";
  if (config.admin_secret_sha256.empty()) {
    log.Warn(kText,
             "; set up accounts, or set `client_certificates = required`");
  } else {
    log.Info(kText);
  }
}

std::string WarningOfToken(const RegistrydConfig& config) {
  return !config.cluster_token.contains("\u00a0")
             ? ""
             : "cluster_token contains a no-break space (U+00A0), so it "
               "differs from the same token with an ordinary space";
}

void WarnOfSettings(const RegistrydConfig& config, const Log& log) {
  for (const std::string& warning :
       ServerGates::Warnings(TlsSettingsOf(config))) {
    log.Warn("TLS: ", warning);
  }
  if (const std::string warning = WarningOfToken(config); !warning.empty()) {
    log.Warn(warning);
  }
  WarnOfMemory(config, log);
}

}  // namespace raregistry::net
