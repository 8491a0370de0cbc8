// HttpAccounts handles one request about accounts: GET /v1/accounts, or PUT,
// POST or DELETE of /v1/accounts/NAME. It does no I/O, and its caller generates
// any new secret.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_ACCOUNTS_H_
#define RAREGISTRY_REGISTRY_HTTP_API_ACCOUNTS_H_

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "registry/client/client.h"
#include "registry/http_api/exchange.h"
#include "registry/http_api/request.h"
#include "registry/http_api/response.h"

namespace raregistry::registry {

class HttpAccounts : public HttpExchange {
 public:
  static bool IsMeant(const HttpTarget& target);
  // `secret` is a new secret for a request that needs one, and `sha256` is its
  // hash. Returns an HttpResponse if the request is refused.
  static std::variant<HttpAccounts, HttpResponse> Of(const HttpRequest& request,
                                                     const HttpTarget& target,
                                                     const std::string& secret,
                                                     const std::string& sha256);

  CallBody next() const override { return next_; }
  std::optional<HttpResponse> Take(const CallResult& result,
                                   raft::Time now) override;

 private:
  std::optional<HttpResponse> TakeList(const ReadReply& reply);
  std::optional<HttpResponse> CompareCertificates();
  std::optional<HttpResponse> ChangeGrants();
  HttpResponse Fail(Error error, std::string_view detail) const;

  CallBody next_;
  std::string account_;
  std::string secret_;  // shown in the response; may be empty
  // For a PUT: the permissions to set if the account already exists.
  std::optional<std::vector<Grant>> grants_;
  std::optional<std::vector<Grant>> allowed_;  // for the response
  std::set<std::string> certificates_;         // that a PUT names
  std::vector<AccountInfo> listed_;
  bool has_secret_ = false;  // the request has a secret
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_ACCOUNTS_H_
