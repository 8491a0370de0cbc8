// Reads HTTP/1.0 and HTTP/1.1 requests from bytes. Boost.Beast parses the
// syntax; this file adds the limits, and the rules of RFC 9112 that Beast
// leaves to its caller.
#ifndef RAREGISTRY_NET_HTTP_REQUEST_H_
#define RAREGISTRY_NET_HTTP_REQUEST_H_

#include <concepts>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "registry/client/cluster_ids.h"
#include "registry/http_api/request.h"
#include "registry/http_api/response.h"
#include "registry/protocol/transport.h"

namespace raregistry::net {

inline constexpr size_t kHttpHeaderBytesMax = 16 << 10;  // the first line too
inline constexpr size_t kHttpBodyBytesMax = 64 << 10;
inline constexpr size_t kHttpMessageBytesMax = 1'000'000;  // below /v1/calls

// A parsed request, with the header fields that only net/http needs.
struct ReceivedRequest {
  // An absolute URL is split into `host` and `target`.
  registry::HttpRequest request;
  bool http_1_0 = false;
  bool content_is_encoded = false;  // Content-Encoding other than identity
  bool has_content_range = false;
  std::optional<std::string> if_match;
  std::optional<std::string> if_none_match;
  registry::ClusterIds expected;
  std::string source;  // Raregistry-Source

  // `seen` costs a system call, and few requests state their source.
  void CompareSource(std::invocable auto seen) {
    request.indirect = !source.empty() && registry::IsIndirect(source, seen());
  }
};

// Parses the requests of one connection, in order.
class RequestReader {
 public:
  enum class Result { kNeedMore, kRequest, kRefused };

  RequestReader();
  ~RequestReader();
  RequestReader(RequestReader&&) noexcept;
  RequestReader& operator=(RequestReader&&) noexcept;

  void Feed(std::string_view bytes);
  // After kRefused nothing more can be read, and refusal() is the response.
  Result Next(ReceivedRequest* received);
  const registry::HttpResponse& refusal() const { return refusal_; }
  // Whether the unfinished or refused request is known to be a HEAD request.
  bool is_head() const;
  // True once for a request that waits for 100 Continue.
  bool TakeContinue();
  // Whether a request has begun and is not complete.
  bool in_request() const;
  // Whether the header of that request is complete.
  bool in_body() const;
  size_t body_bytes() const;  // so far
  size_t buffered() const { return bytes_.size(); }
  // These two describe the unfinished request, if in_body().
  const ReceivedRequest& header() const;
  size_t expected_body_bytes() const;
  // The unfinished request with its announced body, and any later input.
  size_t input_bytes() const;

 private:
  struct Parser;

  void SkipEmptyLines();
  // Gives the buffered bytes to the parser. Returns a refusal, if there is one.
  std::optional<registry::HttpResponse> Parse();

  std::unique_ptr<Parser> parser_;
  std::string bytes_;  // that the parser has not taken
  bool refused_ = false;
  registry::HttpResponse refusal_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_REQUEST_H_
