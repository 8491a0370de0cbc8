#include "net/http/request.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "boost/beast/http/parser.hpp"
#include "boost/beast/http/string_body.hpp"

namespace raregistry::net {
namespace {

namespace http = boost::beast::http;

using BeastParser = http::request_parser<http::string_body>;

std::string Field(const http::request<http::string_body>& message,
                  http::field name) {
  const auto found = message.find(name);
  return found == message.end() ? "" : std::string(found->value());
}

int StatusOf(const boost::beast::error_code& error) {
  if (error == http::error::header_limit) return 431;
  if (error == http::error::body_limit) return 413;
  return 400;
}

bool IsTooLongForValue(const BeastParser& parser) {
  return parser.is_header_done() &&
         !parser.get().target().starts_with("/v1/calls") &&
         parser.content_length().value_or(parser.get().body().size()) >
             kHttpBodyBytesMax;
}

int HexDigit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

// nullopt: a % without two digits. `plus`: + stands for a blank.
std::optional<std::string> Decoded(std::string_view text, bool plus) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '+' && plus) {
      out += ' ';
    } else if (text[i] != '%') {
      out += text[i];
    } else {
      const int high = i + 2 < text.size() ? HexDigit(text[i + 1]) : -1;
      const int low = i + 2 < text.size() ? HexDigit(text[i + 2]) : -1;
      if (high < 0 || low < 0) return std::nullopt;
      out += static_cast<char>(high * 16 + low);
      i += 2;
    }
  }
  return out;
}

// Clients and proxies change such paths on their way.
bool IsChangedOnItsWay(std::string_view path) {
  return path.find("//") != path.npos || path.find("/./") != path.npos ||
         path.find("/../") != path.npos || path.ends_with("/.") ||
         path.ends_with("/..") ||
         // Behind a key; /v1/names/REGISTRY/ is the list.
         (path.ends_with('/') && std::ranges::count(path, '/') > 4);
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

}  // namespace

struct RequestReader::Parser {
  Parser() {
    beast.header_limit(kHttpHeaderBytesMax);
    beast.body_limit(kHttpMessageBytesMax);
  }
  BeastParser beast;
  bool continued = false;
};

RequestReader::RequestReader() : parser_(std::make_unique<Parser>()) {}
RequestReader::~RequestReader() = default;
RequestReader::RequestReader(RequestReader&&) noexcept = default;
RequestReader& RequestReader::operator=(RequestReader&&) noexcept = default;

void RequestReader::Feed(std::string_view bytes) { bytes_ += bytes; }

RequestReader::Result RequestReader::Next(HttpRequest* request) {
  if (refusal_ != 0) return Result::kRefused;
  BeastParser& parser = parser_->beast;
  while (!bytes_.empty() && !parser.is_done()) {
    // Beast asserts that it is given as many bytes as the shortest end of a
    // chunked body has, "0\r\n\r\n", once it has seen the first three.
    constexpr size_t kLastChunkBytes = 5;
    if (parser.is_header_done() && parser.chunked() &&
        bytes_.size() < kLastChunkBytes) {
      break;
    }
    boost::beast::error_code error;
    // The header alone first, which says how long the body may be.
    parser.eager(parser.is_header_done());
    const size_t taken =
        parser.put(boost::asio::buffer(bytes_.data(), bytes_.size()), error);
    bytes_.erase(0, taken);
    if (IsTooLongForValue(parser)) error = http::error::body_limit;
    if (error == http::error::need_more) break;
    if (error) {
      refusal_ = StatusOf(error);
      return Result::kRefused;
    }
    if (taken == 0) break;
  }
  // It looks at the whole of a header again with each piece.
  if (!parser.is_done()) {
    if (bytes_.size() > kHttpHeaderBytesMax) refusal_ = 431;
    return refusal_ == 0 ? Result::kNeedMore : Result::kRefused;
  }
  const http::request<http::string_body>& message = parser.get();
  request->method = std::string(message.method_string());
  request->target = std::string(message.target());
  request->host = Field(message, http::field::host);
  request->origin = Field(message, http::field::origin);
  request->accept = Field(message, http::field::accept);
  const auto site = message.find("Sec-Fetch-Site");
  request->fetch_site = site == message.end() ? "" : std::string(site->value());
  const auto event = message.find("Last-Event-ID");
  request->last_event_id =
      event == message.end() ? "" : std::string(event->value());
  request->secret = SecretIn(Field(message, http::field::authorization));
  request->keep_alive = message.keep_alive();
  request->body = std::move(parser.get().body());
  parser_ = std::make_unique<Parser>();
  return Result::kRequest;
}

bool RequestReader::in_request() const {
  return !bytes_.empty() || parser_->beast.got_some();
}

bool RequestReader::in_body() const { return parser_->beast.is_header_done(); }

size_t RequestReader::body_bytes() const {
  return parser_->beast.get().body().size();
}

bool RequestReader::TakeContinue() {
  const BeastParser& parser = parser_->beast;
  if (parser_->continued || refusal_ != 0 || !parser.is_header_done() ||
      parser.is_done()) {
    return false;
  }
  const auto expect = parser.get().find(http::field::expect);
  parser_->continued = true;
  return expect != parser.get().end() &&
         boost::beast::iequals(expect->value(), "100-continue");
}

absl::StatusOr<HttpTarget> ParseTarget(std::string_view target) {
  constexpr size_t kPartsMax = 4;
  const size_t question = target.find('?');
  std::string_view path = target.substr(0, question);
  HttpTarget out;
  if (!path.starts_with('/')) {
    return absl::InvalidArgumentError("the path begins with no /");
  }
  if (IsChangedOnItsWay(path)) {
    return absl::InvalidArgumentError(
        "programs on the way change such a path; write ?key=KEY instead");
  }
  path.remove_prefix(1);
  while (true) {
    const bool last = out.path.size() + 1 == kPartsMax;
    const size_t slash = last ? path.npos : path.find('/');
    std::optional<std::string> part =
        Decoded(path.substr(0, slash), /*plus=*/false);
    if (!part.has_value()) {
      return absl::InvalidArgumentError("a % is written as %25");
    }
    out.path.push_back(*std::move(part));
    if (slash == path.npos) break;
    path.remove_prefix(slash + 1);
  }
  if (out.path.size() > 1 && out.path.back().empty()) out.path.pop_back();
  std::string_view query =
      question == target.npos ? "" : target.substr(question + 1);
  while (!query.empty()) {
    const std::string_view one = query.substr(0, query.find('&'));
    query.remove_prefix(std::min(one.size() + 1, query.size()));
    if (one.empty()) continue;
    const size_t equals = std::min(one.find('='), one.size());
    std::optional<std::string> name = Decoded(one.substr(0, equals), true);
    std::optional<std::string> value =
        Decoded(one.substr(std::min(equals + 1, one.size())), true);
    if (!name.has_value() || !value.has_value()) {
      return absl::InvalidArgumentError("a % is written as %25");
    }
    if (!out.parameters.emplace(*name, *std::move(value)).second) {
      return absl::InvalidArgumentError(
          absl::StrCat("the parameter ", *name, " stands there twice"));
    }
  }
  return out;
}

std::string PercentEncoded(std::string_view text) {
  constexpr char kHex[] = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    const bool plain =
        (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
        (c >= '0' && c <= '9') ||
        std::string_view("-._~").find(c) != std::string_view::npos;
    if (plain) {
      out += c;
    } else {
      out += {'%', kHex[byte >> 4], kHex[byte & 15]};
    }
  }
  return out;
}

}  // namespace raregistry::net
