// RevocationFile is a parsed crl.pem. All gates of a process share one copy.
#ifndef RAREGISTRY_NET_TLS_REVOCATION_FILE_H_
#define RAREGISTRY_NET_TLS_REVOCATION_FILE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "net/tls/revocation_list.h"

namespace raregistry::net {

inline constexpr size_t kRevocationFileBytesMax = 64 << 20;

struct RevocationFile {
  // Returns null if the text has no list, or is corrupt or truncated.
  static std::shared_ptr<RevocationFile> Parse(std::string_view text);

  std::vector<std::shared_ptr<const RevocationList>> lists;
  size_t bytes = 0;
  // The first line that is neither part of a list nor a comment; 0: none.
  size_t unread_line = 0;
  // An indented list is truncated or corrupt. That must not stop a start,
  // because other programs take indented text for a comment.
  bool has_broken_list = false;
};

// Returns null if the directory has no crl.pem. While a result is in use, a
// file with the same bytes yields the same object.
absl::StatusOr<std::shared_ptr<const RevocationFile>> ReadRevocationFile(
    const std::string& folder);

// The peak memory for the directory's crl.pem, which is reached while a new
// version replaces it.
uint64_t MemoryForRevocations(const std::string& folder);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_REVOCATION_FILE_H_
