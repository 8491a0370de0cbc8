#include "net/config/settings.h"

#include <algorithm>
#include <filesystem>
#include <functional>
#include <optional>
#include <string_view>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "net/config/cluster_list.h"
#include "net/runtime/address.h"
#include "net/tls/secrets.h"
#include "raft/base/version.h"
#include "registry/node/node.h"
#include "registry/protocol/command.h"

namespace raregistry::net {
namespace {

using raft::NodeId;
using Config = RegistrydConfig;

absl::StatusOr<std::string> ParseListener(std::string_view text) {
  if (absl::Status valid = CheckAddress(text); !valid.ok()) return valid;
  return std::string(text);
}

// Refuses a path that was probably mistyped, unless it exists. Otherwise an
// unexpanded --data_dir=$STATE/n1 would create a directory named $STATE.
absl::StatusOr<std::string> ParsePath(std::string_view path) {
  const auto wrong = [path](const char* what) {
    return absl::InvalidArgumentError(
        absl::StrCat("\"", std::string(path), "\" ", what));
  };
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored)) return std::string(path);
  if (path.starts_with('~') || path.starts_with('$') || path.contains("${")) {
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
  return std::string(path);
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

constexpr auto kAsText = [](const auto& value) { return absl::StrCat(value); };

std::string Joined(const std::vector<std::string>& words) {
  return absl::StrJoin(words, ",");
}

struct Setting {
  using Declare = std::function<void(Config*, Flags*)>;

  template <typename T, typename Show>
  Setting(const char* name, T Config::*field, Show show, Declare flag)
      : key(name),
        declare(std::move(flag)),
        text([=](const Config& config) { return show(config.*field); }),
        copy([=](const Config& from, Config* to) {
          to->*field = from.*field;
        }) {}

  const char* key;
  Declare declare;
  std::function<std::string(const Config&)> text;
  std::function<void(const Config&, Config*)> copy;
  bool reloadable = false;
};

struct Group {
  const char* title;
  std::vector<Setting> settings;
};

Setting Text(const char* key, std::string Config::*field,
             const char* placeholder, const char* help) {
  return {key, field, kAsText, [=](Config* config, Flags* flags) {
            flags->Text(key, &(config->*field), placeholder, help);
          }};
}

Setting Number(const char* key, int64_t Config::*field, int64_t min,
               int64_t max, const char* placeholder, const char* help) {
  return {key, field, kAsText, [=](Config* config, Flags* flags) {
            flags->Number(key, &(config->*field), min, max, placeholder, help);
          }};
}

// An unset value has no text, so that it stays unset when it is printed and
// read.
Setting Number(const char* key, std::optional<int64_t> Config::*field,
               int64_t min, int64_t max, const char* placeholder,
               const char* help) {
  const auto show = [](const std::optional<int64_t>& value) {
    return value.has_value() ? absl::StrCat(*value) : "";
  };
  return {key, field, show, [=](Config* config, Flags* flags) {
            flags->Number(key, &(config->*field), min, max, placeholder, help);
          }};
}

Setting Choice(const char* key, std::string Config::*field,
               const std::vector<std::string>& choices, const char* help) {
  return {key, field, kAsText, [=](Config* config, Flags* flags) {
            flags->Choice(key, &(config->*field), choices, help);
          }};
}

template <typename T>
absl::Status Assign(absl::StatusOr<T> value, T* out) {
  if (!value.ok()) return value.status();
  *out = *std::move(value);
  return absl::OkStatus();
}

template <typename T, typename Parse, typename Show>
Setting Parsed(const char* key, T Config::*field, Parse parse, Show show,
               const char* placeholder, const char* help) {
  return {key, field, show, [=](Config* config, Flags* flags) {
            const auto set = [=](std::string_view text) {
              return Assign(parse(text), &(config->*field));
            };
            flags->Add(key, set, placeholder, help);
          }};
}

Setting NodeNumber(const char* key, const char* placeholder, const char* help) {
  const auto show = [](NodeId node) {
    return node.valid() ? FormatNodes({node}) : "";
  };
  return {key, &Config::node, show, [=](Config* config, Flags* flags) {
            const auto set = [=](std::string_view text) {
              config->finds_node = text == "auto";
              config->node = {};
              if (config->finds_node) return absl::OkStatus();
              return Assign(ParseNode(text), &config->node);
            };
            flags->Add(key, set, placeholder, help);
          }};
}

// Marks a setting that registryd applies on SIGHUP.
Setting Reloadable(Setting setting) {
  setting.reloadable = true;
  return setting;
}

Group ClusterSettings() {
  return {
      "Node and cluster",
      {Parsed("data_dir", &Config::data_dir, ParsePath, kAsText, "DIR",
              "data directory, which stores the Raft log and snapshots"),
       NodeNumber(
           "node", "N",
           "number of this node, 1 to 255, or N.I for incarnation I of node N; "
           "`auto` selects the entry in --cluster whose host is this machine"),
       Parsed("cluster", &Config::cluster, ParseCluster, FormatCluster, "LIST",
              "comma-separated list of the initial members and any --joiners, "
              "each as N=PEER_ADDRESS/CLIENT_ADDRESS, where an address is "
              "HOST:PORT"),
       Text(
           "cluster_token", &Config::cluster_token, "TEXT",
           "string that identifies the cluster; must be the same on all nodes"),
       Parsed(
           "absent", &Config::absent, ParseNodes, FormatNodes, "N,N",
           "start a new cluster without waiting for these initial members; "
           "they must be fewer than half of the members, and can join later"),
       Parsed("joiners", &Config::joiners, ParseNodes, FormatNodes, "N,N",
              "nodes in --cluster that are not initial members; each formats "
              "its own "
              "data directory, and joins after `registryctl member add`"),
       Choice("rejoin", &Config::rejoin, {"manual", "auto"},
              "with `auto`, a node whose data directory is empty replaces "
              "its earlier incarnation without an operator command"),
       Number("rejoin_after_ms", &Config::rejoin_after_ms, 0, 1 << 30, "MS",
              "how long the earlier incarnation must have been silent before "
              "the leader replaces it; the leader always waits for at least "
              "twice --election_ms"),
       Number("cluster_version", &Config::cluster_version, 0,
              raft::kNewestVersion.value(), "V",
              "highest cluster version (feature level) to allow; to keep a "
              "downgrade possible, set it before an upgrade to the `version` "
              "in `registryctl status --output=json`; 0 means no limit"),
       Choice("format", &Config::format, {"if_empty", "never"},
              "`if_empty` formats a missing or empty data directory at "
              "startup; with `never`, you must run `registryd format` "
              "(default: `if_empty` with --rejoin=auto or if --joiners lists "
              "this node, otherwise `never`)")}};
}

Group NetworkSettings() {
  return {
      "Network",
      {Parsed(
           "peer_listen", &Config::peer_listen, ParseListener, kAsText,
           "ADDRESS",
           "address on which to listen for other nodes (default: this node's "
           "peer address in --cluster)"),
       Parsed("client_listen", &Config::client_listen, ParseListener, kAsText,
              "ADDRESS",
              "address on which to listen for clients (default: this node's "
              "client address in --cluster)"),
       Parsed("also_listen", &Config::also_listen, ParseOneHost, kAsText,
              "HOST",
              "for container images that preset --peer_listen and "
              "--client_listen: if such an address has the host HOST (such as "
              "0.0.0.0) but --cluster gives this node a different port, listen "
              "on both ports"),
       Parsed("http_listen", &Config::http_listen, ParseListener, kAsText,
              "ADDRESS",
              "address on which to serve the HTTP API, health checks and "
              "metrics, such as 127.0.0.1:7280 (default: HTTP is off)"),
       Reloadable(Parsed(
           "http_names", &Config::http_names, ParseHosts, Joined, "HOST,HOST",
           "host names to accept in the HTTP Host header, in addition to the "
           "hosts in --cluster"))}};
}

Group SecuritySettings() {
  return {
      "Security",
      {Reloadable(
           Parsed("peer_tls", &Config::peer_tls, ParsePath, kAsText, "DIR",
                  "directory with the TLS files for connections between nodes: "
                  "tls.crt, tls.key, ca.crt and optionally crl.pem")),
       Reloadable(Parsed(
           "client_tls", &Config::client_tls, ParsePath, kAsText, "DIR",
           "directory with the TLS files for client and HTTP connections")),
       Reloadable(
           Text("peer_tls_name", &Config::peer_tls_name, "NAME",
                "name that every node's certificate must contain, such as "
                "spiffe://example.org/raregistry (default: none; only host "
                "names are then checked, so a client's certificate from the "
                "same CA may pass as a node's)")),
       Reloadable(
           Choice("client_certificates", &Config::client_certificates,
                  {"asked", "required"},
                  "whether a client certificate is optional (`asked`) or "
                  "mandatory (`required`)")),
       Reloadable(Parsed(
           "admin_secret_sha256", &Config::admin_secret_sha256, ParseSecretHash,
           SecretHashText, "HASH",
           "SHA-256 hash of a secret for the `admin` account, which has all "
           "permissions; `registryctl account secret --offline` generates "
           "the secret and its hash")),
       Reloadable(
           Parsed("plaintext", &Config::plaintext, ParsePlaintext, Joined,
                  "LISTENER,...",
                  "listeners (peers, clients, http) that accept unencrypted "
                  "connections from other machines even if TLS is configured; "
                  "with TLS, `none` refuses them even from this machine; "
                  "without TLS, the peer and client listeners ignore this "
                  "setting, and only `http` must be listed"))}};
}

Group TimingSettings() {
  return {
      "Timing",
      {Number("heartbeat_ms", &Config::heartbeat_ms, 1, 60'000, "MS",
              "interval between the leader's heartbeats"),
       Number("election_ms", &Config::election_ms, 10, 600'000, "MS",
              "election timeout: a follower starts an election if it has not "
              "heard "
              "from the leader for between one and two times this value"),
       Number("session_ttl_ms", &Config::session_ttl_ms,
              registry::kTtlMin.value() / 1000,
              registry::kTtlMax.value() / 1000, "MS",
              "longest lease that a client may request"),
       Choice("name_release", &Config::name_release,
              {"direct", "early", "lease"},
              "`direct` takes a closed connection as a sign that its program "
              "has died, unless a proxy or NAT carried it; `early` does so on "
              "every path; with `lease`, names always stay until their lease "
              "expires"),
       Number("founding_wait_ms", &Config::founding_wait_ms, 0, 1 << 30, "MS",
              "delay before a new cluster's first election; if the cluster "
              "replaces an older one at the same addresses, the delay lets "
              "the old clients notice that they have lost their names")}};
}

Group LimitSettings() {
  return {
      "Limits",
      {Number("snapshot_mib", &Config::snapshot_mib, 1,
              registry::kSnapshotEveryBytes >> 20, "MIB",
              "controls how often snapshots are taken (1 to 64); a snapshot is "
              "due at the latest when the new Raft log entries exceed twice "
              "this size; this is not a limit on disk space"),
       Number("past_hours", &Config::past_hours, 0, 1 << 20, "HOURS",
              "how long to keep past states for `registryctl past`; 0 deletes "
              "them"),
       Number("past_mib", &Config::past_mib, 0, 1 << 30, "MIB",
              "disk space for past states; the oldest are deleted first, and 0 "
              "deletes all of them (default: 256 MiB plus four times the "
              "largest snapshot that the node keeps)"),
       Number("memory_mib", &Config::memory_mib, 0, 1 << 30, "MIB",
              "memory limit of this node; the cluster rejects new names once "
              "any voting member has no memory left for them; 0 uses the "
              "cgroup limit or the machine's memory"),
       Number("max_connections", &Config::max_connections, 0, 1 << 30, "N",
              "maximum number of connections from programs, counted separately "
              "for the client port and the HTTP port; 0 derives the maximum "
              "from the memory and file descriptor limits"),
       Number("requests_per_second", &Config::requests_per_second, 0, 1 << 30,
              "N",
              "limit on each account's request rate at this node; 0 means no "
              "limit"),
       Number("sessions_per_account", &Config::sessions_per_account, 0, 1 << 30,
              "N",
              "maximum number of sessions per account; 0 means no limit")}};
}

Group DiagnosticSettings() {
  return {
      "Diagnostics",
      {Parsed("record", &Config::record, ParsePath, kAsText, "DIR",
              "record all inputs of this node since startup in DIR, for "
              "raregistry-replay; the recording has no size limit, and turns "
              "off the flight recorder that `registryctl debug` uses"),
       Number("recorder_mib", &Config::recorder_mib, 0, 4096, "MIB",
              "memory for the flight recorder, which keeps this node's "
              "recent inputs even if the process is killed; 0 turns it off"),
       Number("recorder_saved_mib", &Config::recorder_saved_mib, 1, 1 << 20,
              "MIB",
              "disk space for saved recordings in DATA_DIR/traces; the "
              "oldest are deleted first"),
       Reloadable(
           Choice("log_level", &Config::log_level,
                  {"debug", "info", "warning", "error", "off"},
                  "minimum level of the diagnostic log on standard error")),
       Reloadable(Choice("log_format", &Config::log_format, {"text", "json"},
                         "format of the diagnostic log: plain text, or one "
                         "JSON object per line"))}};
}

std::vector<Group> Groups() {
  return {ClusterSettings(), NetworkSettings(), SecuritySettings(),
          TimingSettings(),  LimitSettings(),   DiagnosticSettings()};
}

std::vector<Setting> Settings() {
  std::vector<Setting> all;
  for (const Group& group : Groups()) {
    all.insert(all.end(), group.settings.begin(), group.settings.end());
  }
  return all;
}

}  // namespace

void DeclareKeys(Config* config, Flags* flags) {
  for (const Setting& setting : Settings()) setting.declare(config, flags);
}

std::string SettingsHelp() {
  std::string help;
  for (const Group& group : Groups()) {
    Config defaults;
    Flags flags;
    for (const Setting& setting : group.settings) {
      setting.declare(&defaults, &flags);
    }
    absl::StrAppend(&help, "\n", group.title, ":\n", flags.Help());
  }
  return help;
}

std::vector<std::pair<std::string, std::string>> SettingValues(
    const Config& config) {
  std::vector<std::pair<std::string, std::string>> values;
  for (const Setting& setting : Settings()) {
    values.emplace_back(setting.key, setting.text(config));
  }
  return values;
}

std::vector<std::string> ChangedKeys(const Config& before, const Config& now) {
  std::vector<std::string> keys;
  for (const Setting& setting : Settings()) {
    if (setting.text(before) != setting.text(now)) {
      keys.emplace_back(setting.key);
    }
  }
  return keys;
}

void CopyReloadable(const Config& from, Config* to) {
  for (const Setting& setting : Settings()) {
    if (setting.reloadable) setting.copy(from, to);
  }
}

}  // namespace raregistry::net
