#include "tools/ctl/import/characters.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"

namespace raregistry::tools::registryctl {
namespace {

constexpr size_t kBlock = 64 << 10;
constexpr std::string_view kMark = "\xef\xbb\xbf";

void AppendUtf8(uint32_t character, std::string* out) {
  if (character < 0x80) {
    out->push_back(static_cast<char>(character));
    return;
  }
  const int more = character < 0x800 ? 1 : character < 0x10000 ? 2 : 3;
  constexpr std::array<uint32_t, 4> kLead = {0, 0xc0, 0xe0, 0xf0};
  out->push_back(static_cast<char>(kLead[static_cast<size_t>(more)] |
                                   character >> (6 * more)));
  for (int i = more - 1; i >= 0; --i) {
    out->push_back(static_cast<char>(0x80 | (character >> (6 * i) & 0x3f)));
  }
}

}  // namespace

absl::Status AtLine(size_t line, std::string_view what) {
  return absl::InvalidArgumentError(
      absl::StrCat(line, ": ", absl::string_view(what.data(), what.size())));
}

absl::Status NoUtf8(size_t line, std::string_view text) {
  constexpr size_t kShownMax = 60;
  return AtLine(
      line,
      absl::StrCat("\"", std::string(text.substr(0, kShownMax)),
                   "\" is not valid UTF-8; if the file uses a Windows code "
                   "page, save it as \"CSV UTF-8\", or convert it with "
                   "iconv -f WINDOWS-1252 -t UTF-8"));
}

int Characters::Peek() {
  if (at_ == text_.size() && !Read()) return kEnd;
  return static_cast<unsigned char>(text_[at_]);
}

int Characters::Next() {
  const int c = Peek();
  if (c == kEnd) return kEnd;
  ++at_;
  if (c == '\n' || (c == '\r' && Peek() != '\n')) ++line_;
  return c;
}

void Characters::TakePlain(char separator, std::string* out) {
  const std::string_view text = buffered();
  const auto end = std::find_if(text.begin(), text.end(), [separator](char c) {
    return c == separator || c == '"' || c == '\n' || c == '\r';
  });
  const auto size = static_cast<size_t>(end - text.begin());
  out->append(text.data(), size);
  Skip(size);
}

std::string_view Characters::Line() {
  while (text_.find_first_of("\r\n", at_) == std::string::npos &&
         text_.size() - at_ < kBlock && Read()) {
  }
  const std::string_view all = text_;
  const std::string_view rest = all.substr(at_);
  return rest.substr(0, rest.find_first_of("\r\n"));
}

void Characters::SkipMark() {
  if (Peek() != static_cast<unsigned char>(kMark[0])) return;
  while (text_.size() - at_ < kMark.size() && Read()) {
  }
  if (text_.compare(at_, kMark.size(), kMark) == 0) at_ += kMark.size();
}

bool Characters::Read() {
  if (!status_.ok()) return false;
  text_.erase(0, std::exchange(at_, 0));
  const size_t before = text_.size();
  while (text_.size() == before && status_.ok()) {
    std::array<char, kBlock> block;
    const size_t size = std::fread(block.data(), 1, block.size(), file_);
    if (size == 0) {
      if (std::ferror(file_) != 0) {
        status_ = AtLine(line_, std::strerror(errno));
      } else if (!raw_.empty()) {
        status_ =
            AtLine(line_, "the file ends in the middle of a UTF-16 character");
      }
      return false;
    }
    raw_.append(block.data(), size);
    if (encoding_ == Encoding::kUnknown) FindEncoding();
    if (encoding_ == Encoding::kUtf8) {
      text_ += raw_;
      raw_.clear();
    } else {
      DecodeUtf16();
    }
  }
  return text_.size() > before;
}

// A byte order mark is not part of the names. Text without a mark is UTF-16 if
// every other byte of its first characters is 0.
void Characters::FindEncoding() {
  encoding_ = Encoding::kUtf8;
  if (raw_.starts_with("PK\x03\x04")) {
    status_ = AtLine(1,
                     "spreadsheet files cannot be imported; save the sheet as "
                     "\"CSV UTF-8\"");
  } else if (raw_.starts_with(kMark)) {
    raw_.erase(0, kMark.size());
  } else if (raw_.starts_with("\xff\xfe")) {
    encoding_ = Encoding::kUtf16Little;
    raw_.erase(0, 2);
  } else if (raw_.starts_with("\xfe\xff")) {
    encoding_ = Encoding::kUtf16Big;
    raw_.erase(0, 2);
  } else if (raw_.size() >= 2 && raw_[0] != '\0' && raw_[1] == '\0') {
    encoding_ = Encoding::kUtf16Little;
  } else if (raw_.size() >= 2 && raw_[0] == '\0') {
    encoding_ = Encoding::kUtf16Big;
  }
}

// Leaves half a character in raw_, for the next block to complete.
void Characters::DecodeUtf16() {
  const auto unit = [this](size_t i) {
    const auto first = static_cast<unsigned char>(raw_[i]);
    const auto second = static_cast<unsigned char>(raw_[i + 1]);
    return encoding_ == Encoding::kUtf16Little ? uint32_t{second} << 8 | first
                                               : uint32_t{first} << 8 | second;
  };
  size_t i = 0;
  for (; raw_.size() - i >= 2; i += 2) {
    uint32_t character = unit(i);
    if (character >= 0xd800 && character < 0xe000) {
      if (raw_.size() - i < 4) break;
      const uint32_t low = unit(i + 2);
      if (character >= 0xdc00 || low < 0xdc00 || low >= 0xe000) {
        status_ = AtLine(
            line_, "invalid UTF-16: the line contains an unpaired surrogate");
        break;
      }
      character = 0x10000 + ((character - 0xd800) << 10) + (low - 0xdc00);
      i += 2;
    }
    AppendUtf8(character, &text_);
  }
  raw_.erase(0, i);
}

}  // namespace raregistry::tools::registryctl
