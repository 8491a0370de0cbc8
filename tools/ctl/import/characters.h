// Characters reads a UTF-8 or UTF-16 file, and returns its text as UTF-8.
#ifndef RAREGISTRY_TOOLS_CTL_IMPORT_CHARACTERS_H_
#define RAREGISTRY_TOOLS_CTL_IMPORT_CHARACTERS_H_

#include <cstddef>
#include <cstdio>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace raregistry::tools::registryctl {

// The size limit of one object or row, several times the longest valid entry. A
// file of the wrong kind is rejected before it fills the memory.
inline constexpr size_t kEntryMax = 1 << 20;

// Returns InvalidArgument with the message "LINE: WHAT".
absl::Status AtLine(size_t line, std::string_view what);
// The error for text that is not UTF-8. Nobody could look up such a name.
absl::Status NoUtf8(size_t line, std::string_view text);

class Characters {
 public:
  static constexpr int kEnd = -1;

  explicit Characters(std::FILE* file) : file_(file) {}

  // These return kEnd at the end of the file, or after an error (see status()).
  int Peek();
  int Next();
  // The text that has been read from the file but not consumed. It may end
  // anywhere, and is valid until the next call.
  std::string_view buffered() const {
    return std::string_view(text_).substr(at_);
  }
  // Consumes a prefix of buffered() that has no line break.
  void Skip(size_t bytes) { at_ += bytes; }
  // Appends buffered characters to *out, up to the first quote, line break or
  // `separator`.
  void TakePlain(char separator, std::string* out);
  // What is left of this line, up to 64 KiB.
  std::string_view Line();
  // Skips a byte order mark. Concatenated files have them in the middle too.
  void SkipMark();
  size_t line() const { return line_; }  // of the next character, from 1
  const absl::Status& status() const { return status_; }

 private:
  enum class Encoding { kUnknown, kUtf8, kUtf16Little, kUtf16Big };

  // Appends another block to the unread text. Returns false if there is none.
  bool Read();
  void FindEncoding();
  void DecodeUtf16();

  std::FILE* const file_;
  Encoding encoding_ = Encoding::kUnknown;
  std::string raw_;   // half a character of UTF-16
  std::string text_;  // from at_ on, what comes next
  size_t at_ = 0;
  size_t line_ = 1;
  absl::Status status_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_IMPORT_CHARACTERS_H_
