// HttpAdministration handles one request about the cluster's members. It does
// no I/O.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_ADMINISTRATION_H_
#define RAREGISTRY_REGISTRY_HTTP_API_ADMINISTRATION_H_

#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "registry/client/client.h"
#include "registry/http_api/exchange.h"
#include "registry/http_api/parameters.h"
#include "registry/http_api/request.h"
#include "registry/http_api/response.h"

namespace raregistry::registry {

class HttpAdministration : public HttpExchange {
 public:
  // Whether the target is /v1/members or /v1/transfer.
  static bool IsMeant(const HttpTarget& target);
  // Returns an HttpResponse if the request is refused.
  static std::variant<HttpAdministration, HttpResponse> Of(
      const HttpRequest& request, const HttpTarget& target);

  CallBody next() const override { return next_; }
  std::optional<HttpResponse> Take(const CallResult& result,
                                   raft::Time now) override;

 private:
  void ReadPut(const std::string& node, Parameters* parameters);
  void ReadTransfer(Parameters* parameters);

  CallBody next_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_ADMINISTRATION_H_
