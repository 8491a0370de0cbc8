#include "registry/http_api/change_cursor.h"

#include "absl/strings/str_cat.h"
#include "registry/text/parse.h"

namespace raregistry::registry {

std::optional<ChangeCursor> ChangeCursor::Parse(std::string_view text) {
  // In a query string, a + has been decoded as a space.
  const size_t plus = text.find_first_of("+ ");
  const auto revision = ParseInteger(text.substr(0, plus));
  const auto known =
      ParseInteger(plus == text.npos ? "0" : text.substr(plus + 1));
  if (!revision.ok() || *revision < 0 || !known.ok() || *known < 0) {
    return std::nullopt;
  }
  return ChangeCursor{Revision(static_cast<uint64_t>(*revision)),
                      static_cast<uint64_t>(*known)};
}

std::string ChangeCursor::ToString() const {
  return skip == 0 ? absl::StrCat(after.value())
                   : absl::StrCat(after.value(), "+", skip);
}

Changes ChangeCursor::Next(const ReadQuery& query, raft::Duration wait) const {
  return {.registry = query.registry,
          .range = query.range(),
          .after = after,
          .skip = skip,
          .wait = wait};
}

// Each change has a position of its own:
//   a session with three names ends; the connection breaks after the second
//   with the previous revision as its id, the reader would get those two again
void ChangeCursor::Pass(const ReadReply& reply, size_t index) {
  const Revision revision = reply.changes[index].revision;
  const bool last = index + 1 == reply.changes.size();
  if (last ? reply.more : reply.changes[index + 1].revision == revision) {
    ++skip;
  } else {
    *this = {.after = last ? reply.revision : revision};
  }
}

// In the middle of a revision, an empty reply comes from a node that has not
// applied that revision yet.
void ChangeCursor::PassEmpty(const ReadReply& reply) {
  if (skip == 0 && reply.revision > after) after = reply.revision;
}

List CurrentRevisionProbe(const ReadQuery& query) {
  return {.registry = query.registry, .range = query.range(), .limit = 1};
}

}  // namespace raregistry::registry
