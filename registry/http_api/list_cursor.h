// ListCursor: a position in a list of registrations that is read page by page.
// Its text is the parameter `from`.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_LIST_CURSOR_H_
#define RAREGISTRY_REGISTRY_HTTP_API_LIST_CURSOR_H_

#include <optional>
#include <string>
#include <string_view>

#include "registry/protocol/command.h"

namespace raregistry::registry {

struct ListCursor {
  std::optional<Place> after;       // for the next List
  std::optional<Revision> read_at;  // of the page that ended with `after`
  bool needs_kind = false;

  // "TOKEN,KEY" or "TOKEN-READ_AT,KEY".
  static std::optional<ListCursor> Parse(std::string_view text);
  // Percent-encoded text. Requires that a registration has been passed.
  std::string ToParameter() const;

  // The next read for `list`: a page or, rarely, the kinds of the registries.
  ReadOperation Next(List list) const;
  // Takes a reply to Next that has no error. Returns whether the reply is the
  // next page; if not, the caller must discard it and read again.
  [[nodiscard]] bool Pass(std::string_view registry, const ReadReply& reply);
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_LIST_CURSOR_H_
