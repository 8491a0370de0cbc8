// HolderPages reads all holders of a key together with their addresses. One
// lookup usually suffices, but a response has limited room for both. It does no
// I/O: the caller sends its requests and passes in the responses.
#ifndef RAREGISTRY_REGISTRY_CLIENT_HOLDER_PAGES_H_
#define RAREGISTRY_REGISTRY_CLIENT_HOLDER_PAGES_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "registry/protocol/command.h"

namespace raregistry::registry {

// The pages have different revisions. They contain every registration that
// exists from the first page to the last.
class HolderPages {
 public:
  // A page of this size has room for every address.
  static constexpr uint32_t kShortPage =
      kHostsBytesMax / (kRegistrationBytes + kHostBytesMax);

  explicit HolderPages(Lookup key) : key_(std::move(key)) {}

  // After the last page, this requests the holders that have come since.
  ReadOperation Next() const;
  // Takes a response, and reduces it to the holders whose addresses it would
  // have named. Sets its `more` if another page is needed. Returns false, and
  // changes nothing, if the response is an error other than "no holder".
  bool Take(ReadReply* reply);

  const Lookup& key() const { return key_; }
  Revision last() const { return last_; }  // of the newest holder so far
  static bool IsShort(const List& list) {
    return list.range.one() && list.limit == kShortPage;
  }

 private:
  Lookup key_;
  uint32_t limit_ = 0;  // of the next page; 0: a lookup
  Revision last_;
};

// Joins the pages into the response that a lookup without limits would give.
class AllHolders {
 public:
  explicit AllHolders(Lookup key) : pages_(std::move(key)) {}

  ReadOperation Next() const { return pages_.Next(); }
  // Returns the result, which may be an error, after the last page.
  std::optional<ReadReply> Take(ReadReply page);

 private:
  HolderPages pages_;
  ReadReply all_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_HOLDER_PAGES_H_
