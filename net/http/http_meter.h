// HttpMeter counts the front end's requests and their failures for `registryctl
// top`. Only TakeLoad runs on another thread than the front end's.
#ifndef RAREGISTRY_NET_HTTP_HTTP_METER_H_
#define RAREGISTRY_NET_HTTP_HTTP_METER_H_

#include <cstdint>
#include <mutex>
#include <optional>
#include <string_view>

#include "raft/base/types.h"
#include "registry/http_api/request.h"
#include "registry/http_api/response.h"
#include "registry/top/failure_meter.h"
#include "registry/top/http_load.h"

namespace raregistry::net {

class HttpMeter {
 public:
  using Sender = registry::FailureMeter::Sender;

  // The detail of the response to a request that is turned away.
  static constexpr std::string_view kNoRoomForConnections =
      "this member has no room for more connections";

  // nullopt: the request is not for the API, so its result does not matter.
  static std::optional<registry::RequestClass> ClassOf(
      const registry::HttpRequest& request);

  void OnTime(raft::Time now) { failures_.Advance(now); }
  // `turned_away`: the request is refused for lack of connections.
  void OnRequest(std::string_view address, std::string_view account,
                 bool turned_away);
  void OnResponse(const Sender& sender, registry::RequestClass request,
                  const registry::HttpResponse& response);
  void OnMemoryRefusal(const Sender& sender, std::string_view why);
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
