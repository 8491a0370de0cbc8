// Writes responses as the bytes of HTTP/1.1.
#ifndef RAREGISTRY_NET_HTTP_ENCODE_H_
#define RAREGISTRY_NET_HTTP_ENCODE_H_

#include <ctime>
#include <string>
#include <string_view>

#include "net/http/cluster_ids.h"
#include "registry/http_api/response.h"

namespace raregistry::net {

// The node, the time and the IDs that the header of every response states.
struct ResponseSender {
  std::string_view node;
  std::time_t date = 0;
  FrontIds ids = {};
};

// A complete response. `head`: the request was a HEAD request.
std::string EncodeResponse(const registry::HttpResponse& response,
                           const ResponseSender& sender, bool keep_alive,
                           bool head);
// The head of a response without a length. Unless it is `chunked`, it ends with
// the connection.
std::string EncodeStreamHead(const registry::HttpResponse& response,
                             const ResponseSender& sender, bool chunked);
// `bytes` is not empty.
std::string EncodeChunk(std::string_view bytes);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_ENCODE_H_
