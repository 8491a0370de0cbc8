// Reads one file of a TLS directory.
#ifndef RAREGISTRY_NET_TLS_READ_FILE_H_
#define RAREGISTRY_NET_TLS_READ_FILE_H_

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"

namespace raregistry::net {

// A missing file is returned as empty.
absl::StatusOr<std::string> ReadTlsFile(const std::string& path,
                                        size_t bytes_max);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_READ_FILE_H_
