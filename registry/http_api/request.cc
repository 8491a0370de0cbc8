#include "registry/http_api/request.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace raregistry::registry {
namespace {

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

}  // namespace

absl::StatusOr<HttpTarget> ParseTarget(std::string_view target) {
  constexpr size_t kPartsMax = 4;
  const size_t question = target.find('?');
  std::string_view path = target.substr(0, question);
  HttpTarget out;
  if (!path.starts_with('/')) {
    return absl::InvalidArgumentError("the path must begin with /");
  }
  if (IsChangedOnItsWay(path)) {
    return absl::InvalidArgumentError(
        "the path contains //, /./ or /../, which clients and proxies may "
        "rewrite; pass the key as ?key=KEY instead");
  }
  path.remove_prefix(1);
  while (true) {
    const bool last = out.path.size() + 1 == kPartsMax;
    const size_t slash = last ? path.npos : path.find('/');
    std::optional<std::string> part =
        Decoded(path.substr(0, slash), /*plus=*/false);
    if (!part.has_value()) {
      return absl::InvalidArgumentError(
          "the URL has an invalid percent-encoding; write a literal % as %25");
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
      return absl::InvalidArgumentError(
          "the URL has an invalid percent-encoding; write a literal % as %25");
    }
    if (!out.parameters.emplace(*name, *std::move(value)).second) {
      return absl::InvalidArgumentError(
          absl::StrCat("the `", *name, "` parameter appears more than once"));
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

}  // namespace raregistry::registry
