#include "registry/protocol/rights.h"

#include <algorithm>
#include <array>
#include <utility>

namespace raregistry::registry {
namespace {

constexpr std::array<std::string_view, 6> kRights = {
    "none", "read", "call", "write", "admin", "cluster"};
constexpr std::string_view kAll = "*";
// A refusal lists at most this many grants, because more would not help.
constexpr size_t kGrantsShown = 3;

// A part of a grant. Names from other alphabets stay readable.
std::string Escaped(std::string_view text) {
  constexpr std::string_view kHex = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte <= ' ' || byte == 0x7f || c == '%' || c == ':' || c == ',' ||
        c == '*') {
      out += {'%', kHex[byte >> 4], kHex[byte & 15]};
    } else {
      out += c;
    }
  }
  return out;
}

int DigitOf(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

std::optional<std::string> Plain(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    // People write a/* for what begins with a/.
    if (text[i] == '*') return std::nullopt;
    if (text[i] != '%') {
      out += text[i];
      continue;
    }
    const int high = i + 2 < text.size() ? DigitOf(text[i + 1]) : -1;
    const int low = i + 2 < text.size() ? DigitOf(text[i + 2]) : -1;
    if (high < 0 || low < 0) return std::nullopt;
    out += static_cast<char>(high * 16 + low);
    i += 2;
  }
  return out;
}

// Whether a range that ends at `a` ends by `b`; nullopt: at the very end.
bool EndsBy(const std::optional<std::string>& a,
            const std::optional<std::string>& b) {
  return !b.has_value() || (a.has_value() && *a <= *b);
}

std::string ToString(const Need& need) {
  Grant grant{.right = need.right, .registry = std::string(need.registry)};
  // The longest beginning that all of the range has.
  if (!need.partly && !need.range.all()) {
    grant.prefix = need.range.from;
    while (!EndsBy(need.range.to, KeyRange::OfPrefix(grant.prefix).to)) {
      grant.prefix.pop_back();
    }
  }
  return ToString(grant);
}

}  // namespace

std::string_view ToString(Right right) {
  return kRights.at(static_cast<size_t>(right));
}

std::string ToString(const Grant& grant) {
  std::string text(ToString(grant.right));
  if (grant.right == Right::kCluster) return text;
  text += ':';
  text += grant.registry.empty() ? std::string(kAll) : Escaped(grant.registry);
  if (!grant.prefix.empty()) text += ':' + Escaped(grant.prefix);
  return text;
}

std::string ToString(const std::vector<Grant>& grants) {
  std::string text;
  for (const Grant& grant : grants) {
    if (!text.empty()) text += ',';
    text += ToString(grant);
  }
  return text;
}

std::optional<Grant> ParseGrant(std::string_view text) {
  std::vector<std::string_view> parts;
  while (true) {
    const size_t end = text.find(':');
    parts.push_back(text.substr(0, end));
    if (end == std::string_view::npos) break;
    text.remove_prefix(end + 1);
  }
  const auto* const right =
      std::find(kRights.begin() + 1, kRights.end(), parts[0]);
  if (right == kRights.end() || parts.size() > 3) return std::nullopt;
  Grant grant{.right = static_cast<Right>(right - kRights.begin())};
  const bool everywhere = parts.size() == 2 && parts[1] == kAll;
  if (grant.right == Right::kCluster) {
    if (parts.size() > 1 && !everywhere) return std::nullopt;
    return grant;
  }
  if (everywhere) return grant;
  if (parts.size() < 2 || parts[1].empty() || parts[1] == kAll) {
    return std::nullopt;
  }
  std::optional<std::string> registry = Plain(parts[1]);
  std::optional<std::string> prefix = Plain(parts.size() > 2 ? parts[2] : "");
  if (!registry.has_value() || !prefix.has_value()) return std::nullopt;
  grant.registry = *std::move(registry);
  grant.prefix = *std::move(prefix);
  return grant;
}

bool Allows(const std::vector<Grant>& grants, const Need& need) {
  return std::ranges::any_of(grants, [&need](const Grant& grant) {
    if (grant.right < need.right) return false;
    if (grant.registry.empty()) return true;
    if (need.registry.empty()) return need.partly;  // any right will do
    if (grant.registry != need.registry) return false;
    if (grant.prefix.empty() || need.partly) return true;
    const KeyRange has = KeyRange::OfPrefix(grant.prefix);
    return need.range.from >= has.from && EndsBy(need.range.to, has.to);
  });
}

std::string WhyDenied(const std::vector<Grant>& grants, const Need& need) {
  std::vector<Grant> there;
  for (const Grant& grant : grants) {
    if (need.registry.empty() || grant.registry == need.registry ||
        grant.registry.empty()) {
      there.push_back(grant);
    }
  }
  const bool more = there.size() > kGrantsShown;
  if (more) there.resize(kGrantsShown);
  if (need.partly && need.registry.empty()) return "needs a right, has none";
  return "needs " + ToString(need) + ", has " +
         (there.empty() ? "no right there" : ToString(there)) +
         (more ? ",..." : "");
}

}  // namespace raregistry::registry
