#include "net/server/list_preload.h"

#include <chrono>
#include <cstdint>
#include <string>

#include "net/tls/revocation_file.h"

namespace raregistry::net {
namespace {

// Lists that need less memory are parsed in a few milliseconds.
constexpr uint64_t kSmallListMemory = 1 << 20;

// The second round finds the files old enough to be recognized by their times.
std::vector<std::shared_ptr<const Certificates>> Preload(
    const TlsSettings& next) {
  std::vector<std::shared_ptr<const Certificates>> loaded;
  for (const std::string& folder :
       {next.peers, next.clients, next.peers, next.clients}) {
    if (const auto files = CertificatesOnDisk(folder); files != nullptr) {
      files->revocations.Warnings(/*waits_for_peer=*/false);  // verifies them
      loaded.push_back(files);
    }
  }
  return loaded;
}

}  // namespace

void ListPreload::Request(const TlsSettings& next) {
  if (loading_.valid()) {
    queued_ = next;
  } else if (MemoryForRevocations(next.peers) < kSmallListMemory &&
             MemoryForRevocations(next.clients) < kSmallListMemory) {
    postponed_ = false;
    reload_();
  } else {
    loading_ = std::async(&Preload, next);
  }
}

void ListPreload::Poll() {
  if (!loading_.valid() || loading_.wait_for(std::chrono::seconds(0)) ==
                               std::future_status::timeout) {
    return;
  }
  const auto kept = loading_.get();
  const std::optional<TlsSettings> next = std::exchange(queued_, {});
  // Repeated requests postpone a reload only once. If the lists have changed
  // yet again, that reload parses them itself.
  postponed_ = next.has_value() && !postponed_;
  if (!postponed_) {
    reload_();
  }
  if (next.has_value()) {
    Request(*next);
  }
}

}  // namespace raregistry::net
