// Admission authenticates HTTP requests. It runs SecretChecks against a real
// cluster, and keeps each request until its check has a result.
#ifndef RAREGISTRY_NET_HTTP_ADMISSION_H_
#define RAREGISTRY_NET_HTTP_ADMISSION_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "net/client.h"
#include "net/http/request.h"
#include "net/http/secret_checks.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/tcp_transport.h"

namespace raregistry::net {

struct PendingRequest {
  registry::HttpRequestId id;
  ReceivedRequest received;
  registry::HttpTarget target;
  OtherSide who;
  bool half_closed = false;
};

class Admission {
 public:
  using Checked = std::function<void(const PendingRequest&, SecretStatus)>;

  // `checked` is called from OnTime. `wake` asks for a call of OnTime.
  Admission(EventLoop* loop, const registry::ClientOptions& options,
            std::shared_ptr<Gate> gate, Checked checked,
            std::function<void()> wake);

  void SetGate(std::shared_ptr<Gate> gate) { reader_.SetGate(std::move(gate)); }
  void SetAccounts(std::shared_ptr<const registry::Accounts> accounts,
                   registry::Revision applied);
  const SecretChecks& checks() const { return checks_; }

  // The status without waiting. It is kWrong only for a secret that is too long
  // to be sent to a member. `account` is valid until SetAccounts.
  SecretStatus StatusOf(const std::string& secret,
                        std::string_view* account) const;
  void Confirm(PendingRequest request);
  // Both ignore a request that is not waiting here.
  void OnHalfClose(registry::HttpRequestId id);
  void OnConnectionLost(registry::HttpRequestId id) { pending_.erase(id); }

  void OnTime();
  raft::Time NextDeadline() const { return checks_.NextDeadline(); }
  // Thread-safe.
  bool waiting() const { return waiting_.load(std::memory_order_relaxed); }

 private:
  void OnRead(const registry::CallResult& result);

  SecretChecks checks_;
  AsyncClient reader_;
  const Checked checked_;
  const std::function<void()> wake_;
  std::map<registry::HttpRequestId, PendingRequest> pending_;
  std::atomic<bool> waiting_ = false;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_ADMISSION_H_
