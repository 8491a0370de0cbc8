// HttpExchange: one request, from its arrival to the end of its response.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_EXCHANGE_H_
#define RAREGISTRY_REGISTRY_HTTP_API_EXCHANGE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "raft/base/types.h"
#include "registry/client/client.h"
#include "registry/http_api/response.h"

namespace raregistry::registry {

// How long a call to the cluster may take.
inline constexpr raft::Duration kCallTimeout = raft::Millis(5'000);

// Why an exchange is over.
enum class ExchangeEnd : uint8_t {
  kResponded,       // its response is complete, or it has ended its stream
  kClientClosed,    // the client's system has closed the connection (FIN)
  kConnectionLost,  // by a reset or a timeout: the client may be alive
};

// An exchange produces a sequence of calls to the cluster, and builds the
// response from their results. RequestDispatcher makes the calls.
class HttpExchange {
 public:
  virtual ~HttpExchange() = default;

  // The next call, which starts at `when`, or immediately if that has passed.
  virtual CallBody next() const = 0;
  virtual raft::Time when() const { return raft::Time(); }
  virtual raft::Duration timeout() const { return kCallTimeout; }
  // Takes the result of next(). nullopt: another call follows.
  virtual std::optional<HttpResponse> Take(const CallResult& result,
                                           raft::Time now) = 0;

  // Whether the client asked to wait, so that the latency is not meaningful.
  virtual bool waited() const { return false; }

  // The memory of the earlier results that the exchange has kept.
  virtual size_t kept_bytes() const { return 0; }

  // Whether the response is a stream. After each Take, TakeParts then returns
  // its next bytes, and a response from Take ends the stream.
  virtual bool streams() const { return false; }
  virtual std::string TakeParts() { return {}; }
  // The stream ends at this time, even if a call is still running.
  virtual raft::Time expires() const { return raft::Time::Never(); }

  // Whether the connection holds a session, or is about to.
  virtual bool holds() const { return false; }
  // Tells an exchange that holds that the end of its connection releases
  // nothing.
  virtual void ReleaseOnlyByLease() {}
  // After the response to a successful `hold`: the exchange that continues it.
  virtual std::unique_ptr<HttpExchange> TakeSuccessor() { return nullptr; }
  // For such a successor: see BeginStream::silence_max.
  virtual std::optional<raft::Duration> silence_max() const {
    return std::nullopt;
  }
  // The client has closed its sending side. It may still read the response, or
  // it may be dead.
  virtual void OnHalfClose() {}

  // A command that is due when the exchange is over.
  struct Cleanup {
    Operation operation;
    raft::Duration delay;
    raft::Duration retry_for;  // how long a failed attempt is repeated
  };
  virtual std::optional<Cleanup> CleanupAfter(ExchangeEnd) const {
    return std::nullopt;
  }
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_EXCHANGE_H_
