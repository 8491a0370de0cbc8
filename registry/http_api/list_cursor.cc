#include "registry/http_api/list_cursor.h"

#include <cstdint>

#include "absl/strings/str_cat.h"
#include "registry/http_api/read_exchange.h"
#include "registry/http_api/request.h"
#include "registry/text/parse.h"

namespace raregistry::registry {
namespace {

// Older nodes refuse READ_AT, and any node may get the next request.
constexpr raft::Version kReadAtSince{6};

std::optional<Revision> ParseCursorRevision(std::string_view text) {
  const auto number = ParseInteger(text);
  if (!number.ok() || *number < 0) return std::nullopt;
  return Revision(static_cast<uint64_t>(*number));
}

}  // namespace

std::optional<ListCursor> ListCursor::Parse(std::string_view text) {
  const size_t comma = text.find(',');
  const std::string_view numbers = text.substr(0, comma);
  const size_t dash = numbers.find('-', 1);
  const auto token = ParseCursorRevision(numbers.substr(0, dash));
  if (comma == text.npos || !token.has_value()) return std::nullopt;
  ListCursor cursor{Place{std::string(text.substr(comma + 1)), *token}};
  if (dash == numbers.npos) return cursor;
  cursor.read_at = ParseCursorRevision(numbers.substr(dash + 1));
  if (!cursor.read_at.has_value()) return std::nullopt;
  return cursor;
}

std::string ListCursor::ToParameter(raft::Version version) const {
  std::string text = absl::StrCat(after->revision.value());
  if (version >= kReadAtSince) absl::StrAppend(&text, "-", read_at->value());
  return absl::StrCat(text, ",", PercentEncoded(after->key));
}

// A list must not show two holders of a unique name:
//   1. A page ends with the name's holder.
//   2. The name passes to another holder, which has a higher token.
//   3. The next page begins with that holder.
// A reply does not state the kind of the registry, so the rest of the key is
// skipped in both kinds. Those holders all came after the list began.
bool ListCursor::Pass(const ReadReply& page) {
  if (page.keys.empty()) return true;
  if (read_at.has_value() && page.keys.front() == after->key &&
      page.registrations.front().revision > *read_at) {
    after->revision = Revision(UINT64_MAX);
    return false;
  }
  *this = {LastPlaceOf(page), page.revision};
  return true;
}

}  // namespace raregistry::registry
