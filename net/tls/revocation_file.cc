#include "net/tls/revocation_file.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <optional>
#include <tuple>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "net/tls/fork_safe_mutex.h"
#include "net/tls/read_file.h"
#include "net/tls/secrets.h"

namespace raregistry::net {
namespace {

constexpr std::string_view kPemBegin = "-----BEGIN ";
constexpr std::string_view kPemDashes = "-----";
constexpr std::string_view kListLabel = "X509 CRL";

// Text outside of PEM blocks is a comment, unless it may be part of a list.
// Returns the offset of such a part.
size_t FindUnread(std::string_view text) {
  constexpr size_t kBase64Line = 64;
  size_t run = 0;
  bool hexadecimal = true;  // like a fingerprint
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    const bool base64 = absl::ascii_isalnum(c) || c == '+' || c == '/';
    hexadecimal = !base64 || (hexadecimal && absl::ascii_isxdigit(c));
    run = base64 ? run + 1 : 0;
    if ((absl::ascii_iscntrl(c) && !absl::ascii_isspace(c)) ||
        (run >= kBase64Line && !hexadecimal)) {
      return i;
    }
  }
  return std::min(text.find(kPemBegin), text.find("-----END "));
}

struct PemBlock {
  std::string_view label;
  std::string der;
  size_t size = 0;  // of its text
};

// `text` starts with kPemBegin. The lines may be indented.
std::optional<PemBlock> ReadPemBlock(std::string_view text) {
  const size_t label_end = text.find(kPemDashes, kPemBegin.size());
  if (label_end == std::string_view::npos) {
    return std::nullopt;
  }
  PemBlock block{text.substr(kPemBegin.size(), label_end - kPemBegin.size())};
  const std::string last = "-----END " + std::string(block.label) + "-----";
  const size_t begin = label_end + kPemDashes.size();
  const size_t end = text.find(kPemDashes, begin);
  if (end == std::string_view::npos || !text.substr(end).starts_with(last) ||
      (block.label == kListLabel &&
       !absl::Base64Unescape({text.data() + begin, end - begin}, &block.der))) {
    return std::nullopt;
  }
  block.size = end + last.size();
  return block;
}

// `text` starts with kPemBegin. Such a line may also be a comment.
bool StartsWithPemHeader(std::string_view text) {
  constexpr size_t kHeaderBytesMax = 256;
  std::string_view line = text.substr(0, kHeaderBytesMax);
  line = line.substr(0, line.find('\n'));
  return line.size() == text.size() ||
         line.find(kPemDashes, 1) != std::string_view::npos;
}

struct LoadedFile {
  std::string path;
  // Unset if the file was so new that its next change could have the same time.
  std::optional<std::tuple<dev_t, ino_t, off_t, int64_t>> version;
  std::string sha256;
  std::weak_ptr<const RevocationFile> file;
  bool corrupt = false;
};

}  // namespace

std::shared_ptr<RevocationFile> RevocationFile::Parse(std::string_view text) {
  auto file = std::make_shared<RevocationFile>();
  file->bytes = text.size();
  size_t unread = std::string_view::npos;
  for (size_t at = 0; at < text.size();) {
    const size_t begin = std::min(text.find(kPemBegin, at), text.size());
    if (const size_t found = FindUnread(text.substr(at, begin - at));
        found != std::string_view::npos) {
      unread = std::min(unread, at + found);
    }
    if (begin == text.size()) {
      break;
    }
    std::optional<PemBlock> block = ReadPemBlock(text.substr(begin));
    const bool is_list = block.has_value() && block->label == kListLabel;
    const auto list =
        is_list ? RevocationList::Parse(std::move(block->der)) : nullptr;
    if (list != nullptr) {
      file->lists.push_back(list);
    } else if (is_list || (!block && StartsWithPemHeader(text.substr(begin)))) {
      // Unless it was commented out, it is corrupt.
      if (begin == 0 || text[begin - 1] == '\n') {
        return nullptr;
      }
      const size_t before = text.find_last_not_of(" \t\xef\xbb\xbf", begin - 1);
      file->has_broken_list |=
          before == std::string_view::npos || text[before] == '\n';
    }
    if (list != nullptr ? list->has_trailing_bytes()
                        : !block || block->label != "CERTIFICATE") {
      unread = std::min(unread, begin);
    }
    at = begin + (block.has_value() ? block->size : kPemBegin.size());
  }
  const std::string_view last = text.substr(text.rfind('\n') + 1);
  if (file->lists.empty() || (!last.empty() && kPemBegin.starts_with(last))) {
    return nullptr;
  }
  if (unread != std::string_view::npos) {
    file->unread_line = 1 + std::ranges::count(text.substr(0, unread), '\n');
  }
  return file;
}

absl::StatusOr<std::shared_ptr<const RevocationFile>> ReadRevocationFile(
    const std::string& folder) {
  LoadedFile loaded{.path = folder + "/crl.pem"};
  struct stat status {};
  if (stat(loaded.path.c_str(), &status) != 0) {
    if (errno == ENOENT) {
      return nullptr;
    }
  } else if (const std::chrono::nanoseconds changed =
                 std::chrono::seconds(status.st_ctim.tv_sec) +
                 std::chrono::nanoseconds(status.st_ctim.tv_nsec);
             std::chrono::system_clock::now().time_since_epoch() - changed >
             std::chrono::milliseconds(status.st_ctim.tv_nsec == 0 ? 2'000
                                                                   : 20)) {
    loaded.version = {status.st_dev, status.st_ino, status.st_size,
                      changed.count()};
  }
  const std::lock_guard lock(ForkSafeMutex<RevocationFile>());
  static auto* const all = new std::vector<LoadedFile>;
  std::shared_ptr<const RevocationFile> file;
  const auto find = [&](const auto& matches) {
    if (const auto found = std::ranges::find_if(*all, matches);
        found != all->end()) {
      file = found->file.lock();
      loaded.corrupt = found->corrupt;
    }
    return file != nullptr || loaded.corrupt;
  };
  std::erase_if(*all, [](const LoadedFile& one) {
    return one.file.expired() && !one.corrupt;
  });
  if (!find([&loaded](const LoadedFile& one) {
        return one.version.has_value() && one.version == loaded.version;
      })) {
    const auto text = ReadTlsFile(loaded.path, kRevocationFileBytesMax);
    if (!text.ok()) {
      return text.status();
    }
    loaded.sha256 = Sha256(*text);
    if (!find([&](const auto& one) { return one.sha256 == loaded.sha256; })) {
      file = RevocationFile::Parse(*text);
    }
    loaded.file = file;
    loaded.corrupt = file == nullptr;
    std::erase_if(*all, [&loaded](const LoadedFile& one) {
      return one.path == loaded.path &&
             (one.corrupt || one.sha256 == loaded.sha256);
    });
    all->push_back(loaded);
  }
  if (loaded.corrupt) {
    return absl::InvalidArgumentError(
        loaded.path +
        ": has no certificate revocation list in PEM format, or is truncated");
  }
  return file;
}

// The old and the new lists, and the text or the copies for a verification.
uint64_t MemoryForRevocations(const std::string& folder) {
  struct stat status {};
  return !folder.empty() && stat((folder + "/crl.pem").c_str(), &status) == 0
             ? 4 * std::min<uint64_t>(status.st_size, kRevocationFileBytesMax)
             : 0;
}

}  // namespace raregistry::net
