#include "net/http/encode.h"

#include <array>

#include "absl/strings/str_cat.h"

namespace raregistry::net {
namespace {

std::string_view PhraseOf(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 302:
      return "Found";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 408:
      return "Request Timeout";
    case 409:
      return "Conflict";
    case 410:
      return "Gone";
    case 412:
      return "Precondition Failed";
    case 413:
      return "Content Too Large";
    case 415:
      return "Unsupported Media Type";
    case 421:
      return "Misdirected Request";
    case 431:
      return "Request Header Fields Too Large";
    case 501:
      return "Not Implemented";
    case 503:
      return "Service Unavailable";
    case 504:
      return "Gateway Timeout";
    case 507:
      return "Insufficient Storage";
    default:
      return "Error";
  }
}

// RFC 9110, section 5.6.7. strftime would take the names from the locale.
std::string HttpDate(std::time_t date) {
  constexpr std::array kDays = {"Sun", "Mon", "Tue", "Wed",
                                "Thu", "Fri", "Sat"};
  constexpr std::array kMonths = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                  "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  std::tm utc{};
  gmtime_r(&date, &utc);
  const auto two = [](int number) {
    return absl::Dec(number, absl::kZeroPad2);
  };
  return absl::StrCat(kDays[utc.tm_wday], ", ", two(utc.tm_mday), " ",
                      kMonths[utc.tm_mon], " ", utc.tm_year + 1900, " ",
                      two(utc.tm_hour), ":", two(utc.tm_min), ":",
                      two(utc.tm_sec), " GMT");
}

std::string CommonHead(const registry::HttpResponse& response,
                       const ResponseSender& sender) {
  std::string head = absl::StrCat(
      "HTTP/1.1 ", response.status, " ", std::string(PhraseOf(response.status)),
      "\r\nDate: ", HttpDate(sender.date), "\r\nContent-Type: ", response.type,
      "\r\nCache-Control: no-store\r\nRaregistry-Node: ",
      std::string(sender.node), "\r\n");
  const registry::ClusterIds& ids = sender.ids.StatedWith(response.status);
  absl::StrAppend(&head, kClusterIdHeader, ": ",
                  absl::Hex(ids.cluster.value(), absl::kZeroPad16), "\r\n",
                  kFoundingIdHeader, ": ",
                  absl::Hex(ids.founding.value(), absl::kZeroPad16), "\r\n");
  for (const auto& [name, value] : response.headers) {
    absl::StrAppend(&head, name, ": ", value, "\r\n");
  }
  return head;
}

}  // namespace

std::string EncodeResponse(const registry::HttpResponse& response,
                           const ResponseSender& sender, bool keep_alive,
                           bool head) {
  std::string out = CommonHead(response, sender);
  // HEAD may state only the length that GET would have (RFC 9110, section 8.6).
  if (!head || response.type != "text/event-stream") {
    absl::StrAppend(&out, "Content-Length: ", response.body.size(), "\r\n");
  }
  // An HTTP/1.0 client keeps the connection only if the response says so.
  absl::StrAppend(&out, "Connection: ", keep_alive ? "keep-alive" : "close",
                  "\r\n\r\n");
  if (!head) out += response.body;
  return out;
}

std::string EncodeStreamHead(const registry::HttpResponse& response,
                             const ResponseSender& sender, bool chunked) {
  return absl::StrCat(
      CommonHead(response, sender), "X-Accel-Buffering: no\r\n",
      chunked ? "Transfer-Encoding: chunked" : "Connection: close", "\r\n\r\n");
}

std::string EncodeChunk(std::string_view bytes) {
  return absl::StrCat(absl::Hex(bytes.size()), "\r\n", std::string(bytes),
                      "\r\n");
}

}  // namespace raregistry::net
