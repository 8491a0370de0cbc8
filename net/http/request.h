// HTTP/1.1 requests out of bytes. Boost.Beast reads the syntax; here is what a
// member needs of it, within its limits.
#ifndef RAREGISTRY_NET_HTTP_REQUEST_H_
#define RAREGISTRY_NET_HTTP_REQUEST_H_

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace raregistry::net {

inline constexpr size_t kHttpHeaderBytesMax = 16 << 10;  // the first line too
inline constexpr size_t kHttpBodyBytesMax = 64 << 10;
inline constexpr size_t kHttpMessageBytesMax = 1'000'000;  // below /v1/calls

struct HttpRequest {
  std::string method;
  std::string target;  // as it was sent
  std::string host;
  std::string origin;
  std::string fetch_site;  // Sec-Fetch-Site
  std::string accept;
  std::string last_event_id;
  // Of an account: as Bearer, or the password of Basic, which curl -n sends.
  std::string secret;
  std::string body;
  bool keep_alive = true;
};

// The requests of one connection, one after the other.
class RequestReader {
 public:
  enum class Result { kNeedMore, kRequest, kRefused };

  RequestReader();
  ~RequestReader();
  RequestReader(RequestReader&&) noexcept;
  RequestReader& operator=(RequestReader&&) noexcept;

  void Feed(std::string_view bytes);
  // After kRefused nothing more can be read; refusal() is the status.
  Result Next(HttpRequest* request);
  int refusal() const { return refusal_; }
  // Once for a request that waits for a word before it sends its body.
  bool TakeContinue();
  // Whether a request has begun and is not whole.
  bool in_request() const;
  // ... and its header is.
  bool in_body() const;
  size_t body_bytes() const;  // so far
  size_t buffered() const { return bytes_.size(); }

 private:
  struct Parser;
  std::unique_ptr<Parser> parser_;
  std::string bytes_;  // that the parser has not taken
  int refusal_ = 0;
};

// A target taken apart: "/v1/names/services/web%2F1?wait=30s".
struct HttpTarget {
  std::vector<std::string> path;  // decoded; at most 4, the last one may have /
  std::map<std::string, std::string> parameters;
};
// InvalidArgument says what is wrong, and what to write instead.
absl::StatusOr<HttpTarget> ParseTarget(std::string_view target);

// One %XX for each byte but letters, digits and -._~
std::string PercentEncoded(std::string_view text);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_REQUEST_H_
