// Parses the query parameters of a request into typed values.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_PARAMETERS_H_
#define RAREGISTRY_REGISTRY_HTTP_API_PARAMETERS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/types.h"
#include "registry/http_api/request.h"
#include "registry/http_api/response.h"

namespace raregistry::registry {

// Remembers the first error, which refusal() returns.
class Parameters {
 public:
  explicit Parameters(const HttpTarget* target) : target_(target) {}

  bool Has(const std::string& name) const {
    return target_->parameters.contains(name);
  }
  // Returns nullptr if the parameter is absent.
  const std::string* Text(const std::string& name) const;
  // A boolean parameter. It is on without a value, and with true, 1, yes or on.
  // It is off when it is absent, and with false, 0, no or off.
  bool Flag(const std::string& name);
  std::optional<raft::Duration> Time(const std::string& name);
  std::optional<int64_t> Number(const std::string& name);
  // A non-negative number.
  std::optional<int64_t> Count(const std::string& name);

  void Refuse(std::string_view title);
  void CheckSessionName(const std::string& name);
  // Refuses every parameter that is not in `names`, so that a typo such as
  // `tll=30s` is not silently ignored.
  void Know(const std::vector<std::string>& names);
  const std::optional<HttpResponse>& refusal() const { return refusal_; }

 private:
  const HttpTarget* const target_;
  std::optional<HttpResponse> refusal_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_PARAMETERS_H_
