#include "net/server/server_gates.h"

#include <map>
#include <mutex>
#include <set>

#include "absl/strings/str_cat.h"
#include "net/runtime/event_loop.h"
#include "net/tls/tls_files.h"

namespace raregistry::net {
namespace {

// Returns a logger that drops repeated messages, because gates that share a
// directory report the same event at the same time.
std::function<void(bool, const std::string&)> SayOnce(const Log& log) {
  struct Recent {
    std::mutex mutex;
    std::map<std::string, raft::Time> said;
  };
  return [log, recent = std::make_shared<Recent>()](bool trouble,
                                                    const std::string& text) {
    {
      const std::lock_guard<std::mutex> lock(recent->mutex);
      const raft::Time now = Now();
      std::erase_if(recent->said, [now](const auto& one) {
        return now - one.second > raft::Millis(6'000);
      });
      if (!recent->said.emplace(text, now).second) return;
    }
    if (trouble) {
      log.Warn("TLS: ", text);
    } else {
      log.Info("TLS: ", text);
    }
  };
}

PlaintextFrom ForClients(const TlsSettings& settings) {
  // A plaintext connection cannot present a required certificate.
  const bool nobody =
      settings.plaintext_nowhere || settings.certificates_required;
  return settings.plaintext_clients ? PlaintextFrom::kEverybody
         : nobody                   ? PlaintextFrom::kNobody
                                    : PlaintextFrom::kThisMachine;
}

// Peers never get kThisMachine, because remote callers look local behind a
// proxy or a container's port forwarder.
PlaintextFrom ForPeers(const TlsSettings& settings) {
  return settings.plaintext_peers ? PlaintextFrom::kEverybody
                                  : PlaintextFrom::kNobody;
}

// The HTTP front end presents no certificate that is for servers only.
bool NeedsClientUse(const TlsSettings& settings) {
  return settings.serves_http && settings.certificates_required;
}

const std::string& PeerHost(const TlsSettings& settings) {
  return settings.peer_name.empty() ? settings.peer_host : settings.peer_name;
}

// Why a node with the same files rejects their certificate. The result is empty
// if there is no reason, or if ServerGates::Check reports it.
std::string FaultOf(const Certificates& used, bool dials) {
  const std::string& folder = used.files.folder;
  if (!used.own) return "";
  if (!used.trusts) return absl::StrCat(folder, "/ca.crt is missing or empty");
  const int as_server = VerifyOwn(used, X509_PURPOSE_SSL_SERVER);
  const int error = as_server == X509_V_OK && dials
                        ? VerifyOwn(used, X509_PURPOSE_SSL_CLIENT)
                        : as_server;
  if (error == X509_V_OK) return "";
  return absl::StrCat(folder, "/tls.crt is not valid for a TLS ",
                      as_server == X509_V_OK ? "client: " : "server: ",
                      VerifyErrorText(error, folder));
}

std::string FaultOfDirectory(const std::string& folder, bool dials) {
  const std::shared_ptr<const Certificates> files = CertificatesOnDisk(folder);
  return files == nullptr ? "" : FaultOf(*files, dials);
}

}  // namespace

absl::Status ServerGates::Check(const TlsSettings& settings) {
  absl::Status status;
  if (!settings.peers.empty()) {
    status = TlsFiles({.folder = settings.peers,
                       .own = true,
                       .trusted = true,
                       .host = PeerHost(settings)},
                      nullptr)
                 .Read();
  }
  if (status.ok() && !settings.clients.empty()) {
    status = TlsFiles({.folder = settings.clients,
                       .own = true,
                       .trusted = settings.certificates_required,
                       .host = settings.client_host},
                      nullptr)
                 .Read();
  }
  return status;
}

std::vector<std::string> ServerGates::CertificateFaults(
    const TlsSettings& settings) {
  std::vector<std::string> faults;
  const auto check = [&faults](const std::string& folder, bool dials,
                               const char* effect) {
    const std::string fault =
        folder.empty() ? "" : FaultOfDirectory(folder, dials);
    if (!fault.empty()) faults.push_back(absl::StrCat(fault, "; ", effect));
  };
  check(settings.peers, /*dials=*/true,
        "nodes that use the same ca.crt will reject this node");
  check(settings.clients, NeedsClientUse(settings),
        NeedsClientUse(settings)
            ? "with client_certificates = required, HTTP requests that read or "
              "write names will fail"
        : settings.serves_http
            ? "HTTP requests that read or write names will fail"
            : "TLS connections from clients may fail");
  return faults;
}

std::vector<std::string> ServerGates::Warnings(const TlsSettings& settings) {
  std::vector<std::string> warnings = CertificateFaults(settings);
  if (!settings.peers.empty() && settings.peer_name.empty()) {
    warnings.push_back(absl::StrCat(
        "peer_tls_name is not set: the holder of any certificate signed by a "
        "CA in ",
        settings.peers,
        "/ca.crt can impersonate a node. The certificate only has to contain a "
        "node's host name, and even that is not checked while this node has no "
        "leader; set peer_tls_name unless that CA signs "
        "only node certificates"));
  }
  if (settings.certificates_required && settings.plaintext_clients) {
    warnings.emplace_back(
        "`client_certificates = required` does not protect the client port "
        "while the `plaintext` setting includes `clients`: anyone can connect "
        "without TLS");
  }
  return warnings;
}

std::vector<std::string> ServerGates::ListWarnings(
    const TlsSettings& settings) {
  std::vector<std::string> warnings;
  for (const std::string& folder : std::set{settings.peers, settings.clients}) {
    const std::shared_ptr<const Certificates> files =
        CertificatesOnDisk(folder);
    if (files == nullptr) continue;
    for (const std::string& text :
         files->revocations.Warnings(/*waits_for_peer=*/false)) {
      warnings.push_back(absl::StrCat(folder, "/crl.pem: ", text));
    }
  }
  return warnings;
}

std::shared_ptr<const Certificates> ServerGates::FilesInUse(
    const std::string& folder, bool of_peers) const {
  const bool clients = folder == settings_.clients;
  if (folder == settings_.peers && (of_peers || !clients)) {
    return peers_->certificates();
  }
  return clients ? clients_->certificates() : nullptr;
}

absl::StatusOr<std::unique_ptr<ServerGates>> ServerGates::Open(
    const TlsSettings& settings, const Log& log, const ServerGates* replaced) {
  auto gates = std::make_unique<ServerGates>();
  gates->settings_ = settings;
  *gates->needs_client_use_ = NeedsClientUse(settings);
  gates->say_ = replaced == nullptr ? SayOnce(log) : replaced->say_;
  const auto open = [&](std::shared_ptr<TlsGate>* gate,
                        const TlsOptions& options) {
    const bool of_peers = gate == &gates->peers_;
    const absl::StatusOr<std::shared_ptr<TlsGate>> opened = TlsGate::Open(
        options, replaced == nullptr
                     ? nullptr
                     : replaced->FilesInUse(options.folder, of_peers));
    if (opened.ok()) *gate = *opened;
    return opened.status();
  };
  absl::Status status;
  if (!settings.peers.empty()) {
    status = open(&gates->peers_, {.folder = settings.peers,
                                   .plaintext_from = ForPeers(settings),
                                   .dials_plaintext = settings.plaintext_peers,
                                   .looks_again = true,
                                   .both_certified = true,
                                   .serves = true,
                                   .own_host = PeerHost(settings),
                                   .name = settings.peer_name,
                                   .tell = gates->say_});
  }
  if (!settings.clients.empty()) {
    TlsOptions clients{
        .folder = settings.clients,
        .plaintext_from = ForClients(settings),
        .both_certified = settings.certificates_required,
        .serves = true,
        .own_host = settings.client_host,
        // Only the HTTP front end is a client of the members.
        .verifies_own = settings.serves_http,
        .needs_client_use =
            [needs = gates->needs_client_use_] { return needs->load(); },
        .withholds_server_only = true,
        .tell = gates->say_};
    if (status.ok()) status = open(&gates->clients_, clients);
    // The HTTP front end checks each request separately, because health checks
    // need neither TLS nor a certificate.
    clients.plaintext_from = PlaintextFrom::kEverybody;
    clients.both_certified = false;
    clients.old_clients = true;
    if (status.ok()) status = open(&gates->http_, clients);
    clients.dials_plaintext = settings.plaintext_clients;
    clients.looks_again = true;
    if (status.ok()) status = open(&gates->to_members_, clients);
  }
  if (!status.ok()) return status;
  return gates;
}

absl::Status ServerGates::CheckNewFolders(const TlsSettings& next) const {
  const auto new_fault = [](const std::shared_ptr<TlsGate>& gate,
                            const std::string& after,
                            bool dials) -> std::string {
    if (gate == nullptr || after.empty()) return "";
    const std::shared_ptr<const Certificates> before = gate->certificates();
    return before->files.folder != after && FaultOf(*before, dials).empty()
               ? FaultOfDirectory(after, dials)
               : "";
  };
  std::string fault = new_fault(peers_, next.peers, /*dials=*/true);
  // Without HTTP, the ca.crt for clients need not cover the node's certificate.
  if (fault.empty() && next.serves_http) {
    fault = new_fault(clients_, next.clients, NeedsClientUse(next));
  }
  return fault.empty() ? absl::OkStatus() : absl::InvalidArgumentError(fault);
}

absl::Status ServerGates::CheckTlsStaysOn(const TlsSettings& next) const {
  const auto refusal = [](const char* key, const char* port) {
    return absl::InvalidArgumentError(
        absl::StrCat(key,
                     " is missing from the new configuration; a reload can "
                     "turn TLS off only if ",
                     "the `plaintext` setting includes ", port));
  };
  if (peers_ != nullptr && next.peers.empty() && !settings_.plaintext_peers &&
      !next.plaintext_peers) {
    return refusal("peer_tls", "peers");
  }
  if (clients_ != nullptr && next.clients.empty() &&
      !settings_.plaintext_clients && !next.plaintext_clients) {
    return refusal("client_tls", "clients");
  }
  return absl::OkStatus();
}

std::vector<std::string> ServerGates::LostProtections(
    const TlsSettings& next) const {
  std::vector<std::string> lost;
  const auto note = [&lost](bool before, bool after, const char* text) {
    if (before && !after) lost.emplace_back(text);
  };
  const auto compare_lists = [&lost](const TlsGate& gate,
                                     const std::string& folder) {
    const std::shared_ptr<const Certificates> before = gate.certificates();
    if (folder.empty() || folder == before->files.folder) return;
    const std::shared_ptr<const Certificates> after =
        CertificatesOnDisk(folder);
    const std::string loss =
        after == nullptr ? ""
                         : after->revocations.LossSince(before->revocations);
    if (!loss.empty()) {
      lost.push_back(absl::StrCat("in place of ", before->files.folder, ", ",
                                  folder, " ", loss));
    }
  };
  if (peers_ != nullptr) {
    note(true, !next.peers.empty(), "TLS between nodes is off");
    note(!settings_.plaintext_peers, !next.plaintext_peers,
         "nodes may connect without TLS");
    note(!settings_.peer_name.empty(), !next.peer_name.empty(),
         "node certificates no longer have to contain the name in "
         "`peer_tls_name`");
    compare_lists(*peers_, next.peers);
  }
  if (clients_ != nullptr) {
    note(true, !next.clients.empty(),
         "TLS is disabled for client and HTTP connections");
    note(!settings_.plaintext_clients, !next.plaintext_clients,
         "clients on other machines may connect without TLS");
    note(!settings_.plaintext_http, !next.plaintext_http,
         "other machines may use HTTP without TLS");
    note(settings_.plaintext_nowhere, next.plaintext_nowhere,
         "programs on this machine may connect without TLS");
    note(settings_.certificates_required, next.certificates_required,
         "clients no longer need a certificate");
    compare_lists(*clients_, next.clients);
  }
  return lost;
}

bool ServerGates::Change(const TlsSettings& settings) {
  if (settings.peers != settings_.peers ||
      settings.clients != settings_.clients ||
      settings.peer_name != settings_.peer_name) {
    return false;
  }
  // No client could connect without a CA. Open then reads ca.crt, or fails.
  if (settings.certificates_required && clients_ != nullptr &&
      !clients_->certificates()->trusts) {
    return false;
  }
  settings_ = settings;
  *needs_client_use_ = NeedsClientUse(settings_);
  if (peers_ != nullptr) {
    peers_->SetPlaintext(ForPeers(settings_), settings_.plaintext_peers);
  }
  if (clients_ != nullptr) {
    clients_->SetPlaintext(ForClients(settings_), false);
    clients_->SetBothCertified(settings_.certificates_required);
    to_members_->SetPlaintext(PlaintextFrom::kNobody,
                              settings_.plaintext_clients);
  }
  for (const auto& gate : {peers_, clients_, http_, to_members_}) {
    if (gate != nullptr) gate->ReadFilesAgain();
  }
  return true;
}

HttpAccessPolicy ServerGates::http_door() const {
  if (clients_ == nullptr) return {};
  return {.plaintext_here = !settings_.plaintext_nowhere,
          .plaintext_elsewhere = settings_.plaintext_http,
          .certificate = settings_.certificates_required,
          .gate = http_,
          .to_members = to_members_,
          .folder = settings_.clients};
}

std::vector<std::pair<std::string_view, TlsFigures>> ServerGates::figures()
    const {
  std::vector<std::pair<std::string_view, TlsFigures>> all;
  if (peers_ != nullptr) all.emplace_back("peer", peers_->figures());
  if (clients_ == nullptr) return all;
  all.emplace_back("client", clients_->figures());
  all.emplace_back("http", http_->figures());
  return all;
}

}  // namespace raregistry::net
