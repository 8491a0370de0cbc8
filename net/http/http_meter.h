// HttpMeter counts the front end's requests and their failures for `registryctl
// top`. Only TakeLoad runs on another thread than the front end's.
#ifndef RAREGISTRY_NET_HTTP_HTTP_METER_H_
#define RAREGISTRY_NET_HTTP_HTTP_METER_H_

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "raft/base/types.h"
#include "registry/http_api/request.h"
#include "registry/http_api/response.h"
#include "registry/meters/failure_meter.h"
#include "registry/meters/http_load.h"

namespace raregistry::net {

class HttpMeter {
 public:
  using Sender = registry::FailureMeter::Sender;

  // The detail of the response to a request that is turned away.
  static constexpr std::string_view kNoRoomForConnections =
      "this member has no room for more connections";

  struct Request {
    Sender sender;
    // nullopt: the response is not counted, as outside the API.
    std::optional<registry::RequestClass> counted_as = std::nullopt;
  };

  void OnTime(raft::Time now) { failures_.Advance(now); }
  // `turned_away`: the request is refused for lack of connections.
  Request OnRequest(const std::string& address, std::string_view account,
                    std::string_view method, const registry::HttpTarget& target,
                    bool turned_away);
  void OnResponse(const Request& request,
                  const registry::HttpResponse& response);
  // The response to a request that could not be read.
  void OnUnread(const std::string& address,
                const registry::HttpResponse& response);
  // The request's response is then not counted again.
  void OnMemoryRefusal(const std::string& address, Request* request,
                       std::string_view why);
  // Call this every second, with the number of connections that the transport
  // has refused since its start.
  void Publish(uint64_t refused_connections);

  registry::HttpLoad TakeLoad();

 private:
  registry::FailureMeter failures_;
  // Since the last Publish.
  uint64_t failed_ = 0;
  uint64_t memory_refusals_ = 0;
  uint64_t refused_connections_ = 0;  // as of the last Publish
  std::mutex mutex_;
  registry::HttpLoad load_;  // guarded by mutex_
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_HTTP_METER_H_
