#include "net/tls/read_file.h"

#include <array>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "net/runtime/descriptors.h"

namespace raregistry::net {

absl::StatusOr<std::string> ReadTlsFile(const std::string& path,
                                        size_t bytes_max) {
  std::error_code error;
  if (!std::filesystem::exists(path, error) && !error) {
    return "";
  }
  const uintmax_t size = std::filesystem::file_size(path, error);
  bool too_large = !error && size > bytes_max;
  ReserveStandardDescriptors();
  std::ifstream file(path, std::ios::binary);
  if (!file.is_open() && IsDescriptorShortage(errno)) {
    return absl::UnavailableError(
        path + ": cannot be read, because no file descriptor is free");
  }
  std::string text;
  text.reserve(error || too_large ? 0 : size);
  for (std::array<char, 4096> piece; file.good() && !too_large;) {
    file.read(piece.data(), piece.size());
    text.append(piece.data(), static_cast<size_t>(file.gcount()));
    too_large = text.size() > bytes_max;
  }
  if (too_large) {
    return absl::InvalidArgumentError(
        absl::StrCat(path, ": the file is too large; the limit is ",
                     bytes_max >> 20, " MiB"));
  }
  if (file.bad() || !file.eof()) {
    return absl::InvalidArgumentError(
        path + ": cannot be read; check the file's owner and permissions");
  }
  // Editors on Windows begin a file with a byte order mark.
  if (text.starts_with("\xef\xbb\xbf")) {
    text.erase(0, 3);
  }
  return text;
}

}  // namespace raregistry::net
