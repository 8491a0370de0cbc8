#include "net/tls/program_tls.h"

#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <string_view>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "net/tls/certificates.h"
#include "net/tls/tls_files.h"

namespace raregistry::net {
namespace {

std::string UnquotedVariable(const char* name) {
  constexpr std::string_view kAround = " \t\r\n\"'";
  const char* text = std::getenv(name);
  const std::string_view value = text == nullptr ? "" : text;
  const size_t begin = value.find_first_not_of(kAround);
  if (begin == std::string_view::npos) return "";
  return std::string(
      value.substr(begin, value.find_last_not_of(kAround) + 1 - begin));
}

// The error leaves the value out, because it may be a misplaced secret.
absl::StatusOr<bool> ReadSwitch(const char* name) {
  const std::string value = absl::AsciiStrToLower(UnquotedVariable(name));
  for (const char* on : {"1", "true", "yes", "on"}) {
    if (value == on) return true;
  }
  for (const char* off : {"", "0", "false", "no", "off"}) {
    if (value == off) return false;
  }
  return absl::InvalidArgumentError(absl::StrCat(name, " must be 1 or 0"));
}

// Returns an empty string if the directory is usable. Every program is a client
// of the cluster, so its certificate must allow client use.
std::string WhyNoMutualTls(const std::string& folder) {
  if (folder.empty()) {
    return "no certificate directory is set (RAREGISTRY_TLS, Options::tls or "
           "--tls)";
  }
  TlsFiles files({.folder = folder, .own = true, .trusted = true}, nullptr);
  if (const absl::Status read = files.Read(); !read.ok()) {
    return absl::StrCat(read.message());
  }
  const int error = VerifyOwn(*files.in_use(), X509_PURPOSE_SSL_CLIENT);
  if (error == X509_V_OK) return "";
  return absl::StrCat(folder, "/tls.crt: ", VerifyErrorText(error, folder));
}

void PrintTlsWarning(bool trouble, const std::string& text) {
  if (trouble) {
    std::fprintf(stderr, "raregistry: warning: TLS: %s\n", text.c_str());
  }
}

}  // namespace

absl::StatusOr<CallPolicy> ReadCallPolicy(CallPolicy options,
                                          const std::string& folder) {
  const absl::StatusOr<bool> mutual = ReadSwitch("RAREGISTRY_MUTUAL_TLS");
  if (!mutual.ok()) return mutual.status();
  const absl::StatusOr<bool> relayed = ReadSwitch("RAREGISTRY_RELAYED_CALLS");
  if (!relayed.ok()) return relayed.status();
  const CallPolicy policy{
      .mutual_tls = options.mutual_tls || *mutual,
      .accepts_relayed = options.accepts_relayed || *relayed};
  const std::string why = policy.mutual_tls ? WhyNoMutualTls(folder) : "";
  if (why.empty()) return policy;
  return absl::InvalidArgumentError(absl::StrCat(
      options.mutual_tls ? "Options::mutual_tls" : "RAREGISTRY_MUTUAL_TLS",
      " requires a usable certificate: ", why));
}

std::shared_ptr<TlsGate> GateForCalls(const std::string& folder,
                                      CallPolicy policy, CallRole role) {
  if (folder.empty() && !policy.mutual_tls) return nullptr;
  return TlsGate::OpenLater(OptionsForCalls(folder, policy, role));
}

std::string TlsDirectoryOfEnvironment() {
  return UnquotedVariable("RAREGISTRY_TLS");
}

std::shared_ptr<TlsGate> TlsOfEnvironment() {
  // Never destroyed: a client may outlive main. A forked child has no thread of
  // its parent, and makes a gate of its own.
  struct Own {
    pid_t process;
    std::shared_ptr<TlsGate> gate;
  };
  static std::atomic<const Own*> newest = nullptr;
  const Own* own = newest.load();
  while (own == nullptr || own->process != getpid()) {
    const std::string folder = TlsDirectoryOfEnvironment();
    const TlsOptions options{.folder = folder,
                             .tell = &PrintTlsWarning,
                             .tells_connections = false,
                             .tells_only_lists = true};
    const auto* made = new Own{
        getpid(), folder.empty() ? nullptr : TlsGate::OpenLater(options)};
    if (newest.compare_exchange_strong(own, made)) return made->gate;
    delete made;  // another thread was first
  }
  return own->gate;
}

}  // namespace raregistry::net
