#include "net/tls/secrets.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include <array>
#include <cstdlib>
#include <fstream>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "raft/base/check.h"

namespace raregistry::net {
namespace {

constexpr size_t kSecretBytes = 24;
constexpr size_t kHashBytes = 32;
constexpr size_t kSecretTextMax = 256;

// `docker run --env-file` hands quotation marks on, and files end with a
// newline.
std::string Trimmed(std::string_view text) {
  constexpr std::string_view kAround = " \t\r\n\"'";
  const size_t begin = text.find_first_not_of(kAround);
  if (begin == std::string_view::npos) return "";
  return std::string(
      text.substr(begin, text.find_last_not_of(kAround) + 1 - begin));
}

std::string Variable(const char* name) {
  const char* text = std::getenv(name);
  return text == nullptr ? "" : Trimmed(text);
}

}  // namespace

std::string Sha256(std::string_view text) {
  std::array<unsigned char, kHashBytes> hash;
  unsigned size = 0;
  CHECK_EQ(EVP_Digest(text.data(), text.size(), hash.data(), &size,
                      EVP_sha256(), nullptr),
           1);
  return {hash.begin(), hash.begin() + size};
}

std::string NewSecret() {
  std::array<unsigned char, kSecretBytes> bytes;
  CHECK_EQ(RAND_bytes(bytes.data(), static_cast<int>(bytes.size())), 1);
  return absl::StrCat(
      "rr_", absl::BytesToHexString(std::string(bytes.begin(), bytes.end())));
}

std::string SecretHashText(std::string_view sha256) {
  return absl::BytesToHexString(std::string(sha256));
}

absl::StatusOr<std::string> ParseSecretHash(std::string_view text) {
  constexpr std::string_view kDigits = "0123456789abcdefABCDEF";
  if (text.size() != 2 * kHashBytes ||
      text.find_first_not_of(kDigits) != text.npos) {
    return absl::InvalidArgumentError(
        text.starts_with("rr_")
            ? "the value is a secret, but this setting expects the secret's "
              "hash; `registryctl account secret --offline` generates both"
            : "expected a SHA-256 hash of 64 hexadecimal digits");
  }
  std::string bytes;
  for (size_t i = 0; i < text.size(); i += 2) {
    bytes += static_cast<char>(
        std::stoi(std::string(text.substr(i, 2)), nullptr, 16));
  }
  return bytes;
}

absl::StatusOr<std::string> ReadSecretOfEnvironment() {
  const std::string path = Variable("RAREGISTRY_SECRET_FILE");
  if (path.empty()) return Variable("RAREGISTRY_SECRET");
  std::ifstream file(path);
  if (!file.is_open() && path.starts_with("rr_")) {
    return absl::InvalidArgumentError(
        "RAREGISTRY_SECRET_FILE seems to contain a secret instead of a file "
        "name; use RAREGISTRY_SECRET for the secret itself");
  }
  std::string line;
  for (char c = 0;
       line.size() <= 2 * kSecretTextMax && file.get(c) && c != '\n';) {
    line += c;
  }
  // Windows PowerShell writes a byte order mark, by default that of UTF-16.
  if (line.starts_with("\xff\xfe") || line.starts_with("\xfe\xff") ||
      (line.size() > 1 && (line[0] == '\0') != (line[1] == '\0'))) {
    return absl::InvalidArgumentError(absl::StrCat(
        "RAREGISTRY_SECRET_FILE: ", path, " is UTF-16; save it as UTF-8"));
  }
  if (line.starts_with("\xef\xbb\xbf")) {
    line.erase(0, 3);
  }
  if (Trimmed(line).empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("RAREGISTRY_SECRET_FILE: ", path,
                     file.is_open() ? " has no secret in its first line"
                                    : " cannot be read; check that the file "
                                      "exists and that this user may read it"));
  }
  if (line.size() > kSecretTextMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "RAREGISTRY_SECRET_FILE: ", path, " does not contain a valid secret"));
  }
  return Trimmed(line);
}

std::string SecretOfEnvironment() {
  // `registryctl account secret NAME > FILE` empties the file before it writes.
  thread_local std::string last;
  absl::StatusOr<std::string> secret = ReadSecretOfEnvironment();
  if (secret.ok()) last = *std::move(secret);
  return last;
}

}  // namespace raregistry::net
