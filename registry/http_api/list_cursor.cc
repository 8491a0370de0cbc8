#include "registry/http_api/list_cursor.h"

#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "registry/http_api/read_exchange.h"
#include "registry/http_api/request.h"
#include "registry/text/parse.h"

namespace raregistry::registry {
namespace {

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

std::string ListCursor::ToParameter() const {
  return absl::StrCat(after->revision.value(), "-", read_at->value(), ",",
                      PercentEncoded(after->key));
}

ReadOperation ListCursor::Next(List list) const {
  if (needs_kind) return ListRegistries{};
  list.after = after;
  return list;
}

// A list must not show two holders of a unique name:
//   1. A page ends with the name's holder.
//   2. The name passes to another holder, which has a higher token.
//   3. The next page begins with that holder.
// In a duplicate registry, such a registration must be shown, because it may be
// the updated value of a holder that has not been listed yet.
bool ListCursor::Pass(std::string_view registry, const ReadReply& reply) {
  if (std::exchange(needs_kind, false)) {
    read_at.reset();
    for (const RegistryInfo& info : reply.registries) {
      if (info.name == registry && info.kind == RegistryKind::kUnique) {
        after->revision = Revision(UINT64_MAX);
      }
    }
    return false;
  }
  if (reply.keys.empty()) return true;
  needs_kind = read_at.has_value() && reply.keys.front() == after->key &&
               reply.registrations.front().revision > *read_at;
  if (needs_kind) return false;
  *this = {LastPlaceOf(reply), reply.revision};
  return true;
}

}  // namespace raregistry::registry
