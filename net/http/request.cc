#include "net/http/request.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "boost/beast/http/parser.hpp"
#include "boost/beast/http/string_body.hpp"

namespace raregistry::net {
namespace {

namespace http = boost::beast::http;

using BeastParser = http::request_parser<http::string_body>;
using BeastRequest = http::request<http::string_body>;
using registry::HttpResponse;
using registry::Refusal;

// A larger buffer shrinks with its content, because a connection can stay open
// for days after its only large request.
constexpr size_t kKeptBufferBytes = 1 << 10;

// The first line with this name.
std::string Field(const BeastRequest& message, const char* name) {
  return std::string(message[name]);
}

// All lines with this name, joined as RFC 9110, section 5.3 describes.
std::optional<std::string> ListField(const BeastRequest& message,
                                     const char* name) {
  std::optional<std::string> list;
  for (auto [line, end] = message.equal_range(name); line != end; ++line) {
    list = (list.has_value() ? *list + ", " : "") + std::string(line->value());
  }
  return list;
}

// The elements of a list field, in lower case.
std::vector<std::string> Tokens(const BeastRequest& message, const char* name) {
  const std::string list = ListField(message, name).value_or("");
  std::vector<std::string> tokens;
  for (const auto token : absl::StrSplit(list, ',', absl::SkipWhitespace())) {
    tokens.push_back(absl::AsciiStrToLower(absl::StripAsciiWhitespace(token)));
  }
  return tokens;
}

HttpResponse RefusalOf(const boost::beast::error_code& error) {
  if (error == http::error::header_limit) {
    return Refusal(431,
                   "the request line and headers exceed the limit of 16 KiB");
  }
  if (error == http::error::body_limit) {
    return Refusal(413,
                   "the request body is too large: the limit is 64 KiB for a "
                   "value and 1,000,000 bytes for a message to a server");
  }
  return Refusal(400, "this is not a valid HTTP/1.1 request");
}

// RFC 9112, sections 6.1 and 6.3. Beast takes a request with any other coding
// for one without a body, and would parse its body as the next request.
std::optional<HttpResponse> RefuseFraming(const BeastParser& parser) {
  const BeastRequest& message = parser.get();
  if (message.count(http::field::transfer_encoding) == 0) return std::nullopt;
  if (message.version() == 10) {
    return Refusal(400,
                   "Transfer-Encoding is not allowed in HTTP/1.0; send "
                   "Content-Length instead");
  }
  if (message.count(http::field::content_length) > 0) {
    return Refusal(400, "send Transfer-Encoding or Content-Length, not both");
  }
  const std::vector<std::string> codings = Tokens(message, "Transfer-Encoding");
  if (!parser.chunked() || codings.empty() || codings.back() != "chunked") {
    return Refusal(400, "the Transfer-Encoding header must end with `chunked`");
  }
  if (codings.size() > 1) {
    return Refusal(501, "the only supported Transfer-Encoding is `chunked`");
  }
  return std::nullopt;
}

// Whether `text` has only the characters of a host and a port (RFC 3986).
bool IsAuthority(std::string_view text) {
  constexpr std::string_view kPunctuation = "-._~!$&'()*+,;=%:[]";
  return std::ranges::all_of(text, [kPunctuation](char c) {
    return absl::ascii_isalnum(c) || kPunctuation.find(c) != kPunctuation.npos;
  });
}

// These may lack Host, against the rule: a hand-written probe often has none,
// and a node that refuses it is restarted or gets no more traffic.
bool IsHealthCheck(std::string_view target) {
  return target == "/livez" || target == "/readyz" || target == "/metrics";
}

// Sets `host` and `target` as RFC 9112, sections 3.2 and 3.2.2 require.
std::optional<HttpResponse> ReadHostAndTarget(const BeastRequest& message,
                                              registry::HttpRequest* request) {
  request->host = Field(message, "Host");
  request->target = std::string(message.target());
  const size_t hosts = message.count(http::field::host);
  const bool needs_host =
      message.version() != 10 && !IsHealthCheck(request->target);
  if (hosts > 1 || (hosts == 0 && needs_host) || !IsAuthority(request->host)) {
    return Refusal(400, "the request needs exactly one valid Host header");
  }
  const std::string& url = request->target;
  if (!absl::StartsWithIgnoreCase(url, "http://") &&
      !absl::StartsWithIgnoreCase(url, "https://")) {
    return std::nullopt;
  }
  const size_t begin = url.find("//") + 2;
  const size_t end = std::min(url.find_first_of("/?", begin), url.size());
  request->host = url.substr(begin, end - begin);
  if (request->host.empty() || request->host.starts_with(':') ||
      !IsAuthority(request->host)) {
    return Refusal(
        400, "the URL must have a valid host and must not contain a user name");
  }
  request->target = url.substr(end);
  if (!request->target.starts_with('/')) request->target.insert(0, "/");
  return std::nullopt;
}

std::string SecretIn(std::string_view authorization) {
  const size_t blank = authorization.find(' ');
  if (blank == authorization.npos) return std::string(authorization);
  const std::string_view scheme = authorization.substr(0, blank);
  std::string_view rest = authorization.substr(blank + 1);
  rest.remove_prefix(std::min(rest.find_first_not_of(' '), rest.size()));
  if (!boost::beast::iequals(
          boost::beast::string_view(scheme.data(), scheme.size()), "basic")) {
    return std::string(rest);
  }
  std::string decoded;
  if (!absl::Base64Unescape(std::string(rest), &decoded)) return "?";
  return decoded.substr(decoded.find(':') + 1);
}

// Returns 0 if the header is absent, and nullopt if it is malformed.
std::optional<uint64_t> IdField(const BeastRequest& message, const char* name) {
  const std::string text = ListField(message, name).value_or("0");
  const char* const end = text.data() + text.size();
  uint64_t id = 0;
  const auto parsed = std::from_chars(text.data(), end, id, 16);
  if (parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
  return id;
}

std::optional<HttpResponse> ReadExpectedIds(const BeastRequest& message,
                                            registry::ClusterIds* expected) {
  const std::optional<uint64_t> cluster = IdField(message, kClusterIdHeader);
  const std::optional<uint64_t> founding = IdField(message, kFoundingIdHeader);
  if (!cluster.has_value() || !founding.has_value()) {
    return Refusal(400,
                   "Raregistry-Cluster and Raregistry-Founding must each be "
                   "one hexadecimal ID; copy the IDs from a response");
  }
  *expected = {.cluster = raft::ClusterId(*cluster),
               .founding = raft::FoundingId(*founding)};
  return std::nullopt;
}

// Runs before the body is parsed, because Beast adds the trailer fields of a
// chunked body to the header.
std::optional<HttpResponse> ReadHeader(const BeastParser& parser,
                                       ReceivedRequest* received) {
  const BeastRequest& message = parser.get();
  registry::HttpRequest& request = received->request;
  if (auto refusal = RefuseFraming(parser)) return refusal;
  if (auto refusal = ReadHostAndTarget(message, &request)) return refusal;
  request.method = std::string(message.method_string());
  request.origin = Field(message, "Origin");
  request.accept = ListField(message, "Accept").value_or("");
  request.fetch_site = Field(message, "Sec-Fetch-Site");
  request.last_event_id = Field(message, "Last-Event-ID");
  request.secret = SecretIn(Field(message, "Authorization"));
  request.keep_alive = parser.keep_alive();
  received->http_1_0 = message.version() == 10;
  received->content_is_encoded = std::ranges::any_of(
      Tokens(message, "Content-Encoding"),
      [](const std::string& coding) { return coding != "identity"; });
  received->has_content_range = message.count(http::field::content_range) > 0;
  received->if_match = ListField(message, "If-Match");
  received->if_none_match = ListField(message, "If-None-Match");
  received->source = Field(message, "Raregistry-Source");
  return ReadExpectedIds(message, &received->expected);
}

// An HTTP/1.0 client does not understand 100 (RFC 9110, section 10.1.1).
bool ExpectsContinue(const BeastRequest& message) {
  return message.version() != 10 &&
         std::ranges::count(Tokens(message, "Expect"), "100-continue") > 0;
}

}  // namespace

struct RequestReader::Parser {
  Parser() {
    beast.header_limit(kHttpHeaderBytesMax);
    beast.body_limit(kHttpMessageBytesMax);
  }
  bool IsTooLongForValue() const {
    return beast.is_header_done() &&
           !received.request.target.starts_with("/v1/calls") &&
           beast.content_length().value_or(beast.get().body().size()) >
               kHttpBodyBytesMax;
  }

  BeastParser beast;
  ReceivedRequest received;  // filled when the header is complete
  size_t header_bytes = 0;
  bool owes_continue = false;
};

RequestReader::RequestReader() : parser_(std::make_unique<Parser>()) {}
RequestReader::~RequestReader() = default;
RequestReader::RequestReader(RequestReader&&) noexcept = default;
RequestReader& RequestReader::operator=(RequestReader&&) noexcept = default;

void RequestReader::Feed(std::string_view bytes) {
  bytes_ += bytes;
  SkipEmptyLines();
}

// Some clients send one after a body (RFC 9112, section 2.2).
void RequestReader::SkipEmptyLines() {
  if (parser_->beast.got_some()) return;
  size_t skipped = 0;
  while (bytes_.compare(skipped, 2, "\r\n") == 0) skipped += 2;
  bytes_.erase(0, skipped);
  if (skipped > kKeptBufferBytes) bytes_.shrink_to_fit();
}

std::optional<HttpResponse> RequestReader::Parse() {
  BeastParser& parser = parser_->beast;
  // This may be the first half of an empty line.
  if (!parser.got_some() && bytes_ == "\r") return std::nullopt;
  while (!bytes_.empty() && !parser.is_done()) {
    const bool had_header = parser.is_header_done();
    // Beast asserts that it is given as many bytes as the shortest end of a
    // chunked body has, "0\r\n\r\n", once it has seen the first three. Recent
    // releases consume those three, and must then get the rest.
    constexpr size_t kLastChunkBytes = 5;
    if (had_header && parser.chunked() && bytes_.size() < kLastChunkBytes &&
        bytes_.starts_with('0')) {
      break;
    }
    boost::beast::error_code error;
    // The header alone first, which says how long the body may be.
    parser.eager(had_header);
    const size_t taken =
        parser.put(boost::asio::buffer(bytes_.data(), bytes_.size()), error);
    bytes_.erase(0, taken);
    if (!had_header) parser_->header_bytes += taken;
    if (error && error != http::error::need_more) return RefusalOf(error);
    if (!had_header && parser.is_header_done()) {
      if (auto refusal = ReadHeader(parser, &parser_->received)) return refusal;
      parser_->owes_continue = ExpectsContinue(parser.get());
    }
    if (parser_->IsTooLongForValue()) return RefusalOf(http::error::body_limit);
    if (error || taken == 0) break;
  }
  // Beast looks at the whole of a header again with each piece.
  if (!parser.is_done() && bytes_.size() > kHttpHeaderBytesMax) {
    return RefusalOf(http::error::header_limit);
  }
  return std::nullopt;
}

RequestReader::Result RequestReader::Next(ReceivedRequest* received) {
  if (refused_) return Result::kRefused;
  if (std::optional<HttpResponse> refusal = Parse()) {
    refused_ = true;
    refusal_ = *std::move(refusal);
    return Result::kRefused;
  }
  if (bytes_.capacity() > kKeptBufferBytes + 2 * bytes_.size()) {
    bytes_.shrink_to_fit();
  }
  if (!parser_->beast.is_done()) return Result::kNeedMore;
  *received = std::move(parser_->received);
  received->request.body = std::move(parser_->beast.get().body());
  parser_ = std::make_unique<Parser>();
  SkipEmptyLines();
  return Result::kRequest;
}

bool RequestReader::is_head() const {
  return parser_->beast.get().method() == http::verb::head;
}

bool RequestReader::in_request() const {
  // Otherwise, each half of an empty line would restart the header's timeout.
  return (!bytes_.empty() && bytes_ != "\r") || parser_->beast.got_some();
}

bool RequestReader::in_body() const { return parser_->beast.is_header_done(); }

size_t RequestReader::body_bytes() const {
  return parser_->beast.get().body().size();
}

const ReceivedRequest& RequestReader::header() const {
  return parser_->received;
}

// Beast reserves the announced length at once.
size_t RequestReader::expected_body_bytes() const {
  return in_body() ? parser_->beast.content_length().value_or(body_bytes()) : 0;
}

size_t RequestReader::input_bytes() const {
  return bytes_.size() + parser_->header_bytes + expected_body_bytes();
}

bool RequestReader::TakeContinue() {
  return !refused_ && std::exchange(parser_->owes_continue, false);
}

}  // namespace raregistry::net
