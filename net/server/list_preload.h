// A reload checks the TLS directories on the event loop. ListPreload first
// parses and verifies their large revocation lists on another thread, so that
// those checks find a finished copy, and delay no heartbeat.
#ifndef RAREGISTRY_NET_SERVER_LIST_PRELOAD_H_
#define RAREGISTRY_NET_SERVER_LIST_PRELOAD_H_

#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "net/server/server_gates.h"
#include "net/tls/certificates.h"

namespace raregistry::net {

class ListPreload {
 public:
  explicit ListPreload(std::function<void()> reload)
      : reload_(std::move(reload)) {}

  // Reloads at once if the lists are small, and otherwise in a later Poll.
  void Request(const TlsSettings& next);
  void Poll();
  bool pending() const { return loading_.valid(); }

 private:
  const std::function<void()> reload_;
  std::future<std::vector<std::shared_ptr<const Certificates>>> loading_;
  std::optional<TlsSettings> queued_;  // requested while `loading_` is valid
  bool postponed_ = false;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_LIST_PRELOAD_H_
