#include "net/config/config_file.h"

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstdio>
#include <memory>
#include <set>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/config/settings.h"
#include "net/server/posix_vfs.h"
#include "raft/storage/format/identity.h"

namespace raregistry::net {
namespace {

constexpr std::string_view kSpace = " \t\r";
constexpr size_t kFileBytesMax = 1 << 20;  // a device may never end
constexpr std::string_view kQuotes = "\"'";
// Any text will do for it, so that none can be wrong.
constexpr std::string_view kAnyText = "cluster_token";

absl::Status Wrong(std::string_view text) {
  return absl::InvalidArgumentError(std::string(text));
}

std::string_view Trimmed(std::string_view text) {
  const size_t first = text.find_first_not_of(kSpace);
  if (first == std::string_view::npos) return "";
  return text.substr(first, text.find_last_not_of(kSpace) - first + 1);
}

// ---------------------------------------------------------------- the file

absl::StatusOr<std::string> ReadAll(const std::string& path) {
  if (path.empty()) {
    return Wrong("--config is empty; give the path of a configuration file");
  }
  const auto failed = [&path](int error) {
    const std::string reason = error == EISDIR
                                   ? "it is a directory, not a file"
                                   : std::generic_category().message(error);
    return Wrong(absl::StrCat("cannot read ", path, ": ", reason));
  };
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(
      std::fopen(path.c_str(), "re"), std::fclose);
  if (file == nullptr) return failed(errno);
  std::string text;
  char buffer[4096];
  while (const size_t size =
             std::fread(buffer, 1, sizeof(buffer), file.get())) {
    text.append(buffer, size);
    if (text.size() > kFileBytesMax) {
      return Wrong(absl::StrCat(
          path, " is too large for a configuration file (the limit is 1 MiB)"));
    }
  }
  if (std::ferror(file.get()) != 0) return failed(errno);
  return text;
}

// The text without its byte order mark.
absl::StatusOr<std::string_view> CheckText(std::string_view text) {
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff") ||
      text.contains('\0')) {
    return Wrong("is not UTF-8 text (it may be UTF-16); save it as UTF-8");
  }
  if (text.find_first_not_of(" \t\r\n") == std::string_view::npos) {
    return Wrong("is empty; a configuration file needs `key = value` lines");
  }
  return text;
}

// --------------------------------------------------------------- one value

// Without its quotes and the comment behind it.
absl::StatusOr<std::string_view> WithoutQuotes(std::string_view text) {
  if (!text.empty() && kQuotes.find(text.front()) != std::string_view::npos) {
    const size_t end = text.find(text.front(), 1);
    if (end == std::string_view::npos) {
      return Wrong("a quote is not closed; add the closing quote");
    }
    const std::string_view rest = Trimmed(text.substr(end + 1));
    if (!rest.empty() && !rest.starts_with('#')) {
      return Wrong(absl::StrCat("unexpected text \"", std::string(rest),
                                "\" after the closing quote"));
    }
    return text.substr(1, end - 1);
  }
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '#') continue;
    if (i == 0 || kSpace.contains(text[i - 1])) {
      return Trimmed(text.substr(0, i));
    }
  }
  return text;
}

absl::StatusOr<std::string_view> TakeValue(std::string_view key,
                                           std::string_view written) {
  absl::StatusOr<std::string_view> value = WithoutQuotes(written);
  if (key == kAnyText) return value.ok() ? value : written;
  if (!value.ok()) return value;
  for (const char c : *value) {
    if (static_cast<unsigned char>(c) < 0x20 && c != '\t') {
      return Wrong(
          "the value contains a control character; remove it, or replace it "
          "with a newline if it separates two settings");
    }
  }
  return value;
}

// ---------------------------------------------------------------- one line

// `DATA-DIR` and `--data_dir` are misspellings of data_dir, too.
std::string HintFor(std::string_view word, const Flags& flags) {
  std::string plain;
  for (const char c : word) {
    plain += c == '-' ? '_' : static_cast<char>(std::tolower(c));
  }
  plain.erase(0, std::min(plain.find_first_not_of('_'), plain.size()));
  return Hint("", plain, flags.Names());
}

absl::Status NoKeyValue(std::string_view line, const Flags& flags) {
  const std::string word(Trimmed(line.substr(0, line.find_first_of(": \t"))));
  const std::vector<std::string> names = flags.Names();
  if (!std::ranges::contains(names, word)) {
    return Wrong(
        absl::StrCat("expected `key = value`, or a comment that begins with #",
                     HintFor(word, flags)));
  }
  return Wrong(absl::StrCat("expected `key = value`; write ", word, " = ..."));
}

absl::Status ReadLine(std::string_view line, const Flags& flags,
                      std::set<std::string>* seen, TakenValues* taken) {
  line = Trimmed(line);
  if (line.empty() || line.starts_with('#')) return absl::OkStatus();
  const size_t equals = line.find('=');
  // `cluster: 1=a:7101/a:7201` has a = too.
  if (equals == std::string_view::npos || line.find(':') < equals) {
    return NoKeyValue(line, flags);
  }
  const std::string key(Trimmed(line.substr(0, equals)));
  const std::vector<std::string> names = flags.Names();
  if (!std::ranges::contains(names, key)) {
    return Wrong(
        absl::StrCat("unknown key \"", key, "\"", HintFor(key, flags)));
  }
  if (!seen->insert(key).second) {
    return Wrong(key + " is given twice; remove one of the lines");
  }
  const std::string_view written = Trimmed(line.substr(equals + 1));
  const absl::StatusOr<std::string_view> value = TakeValue(key, written);
  if (!value.ok()) {
    return Wrong(absl::StrCat(key, ": ", value.status().message()));
  }
  if (*value != written) {
    (*taken)[key] = {std::string(*value), std::string(written)};
  }
  return flags.Set(key, *value);
}

// Quotes a value that ReadConfigFile would otherwise misread.
std::string Written(std::string_view key, const std::string& value) {
  const absl::StatusOr<std::string_view> read = TakeValue(key, value);
  if (read.ok() && *read == value && Trimmed(value) == value) return value;
  const char quote = value.contains('"') ? '\'' : '"';
  return quote + value + quote;
}

}  // namespace

absl::StatusOr<TakenValues> ReadConfigFile(const std::string& path,
                                           const Flags& flags) {
  const absl::StatusOr<std::string> all = ReadAll(path);
  if (!all.ok()) return all.status();
  const absl::StatusOr<std::string_view> text = CheckText(*all);
  if (!text.ok()) {
    return Wrong(absl::StrCat(path, " ", text.status().message()));
  }
  std::set<std::string> seen;
  TakenValues taken;
  std::string_view rest = *text;
  // Lines end with CR if there is no LF, or only the one that an editor
  // appends.
  if (rest.ends_with('\n')) rest.remove_suffix(1);
  const char line_end = rest.find('\n') == rest.npos ? '\r' : '\n';
  for (int number = 1; !rest.empty(); ++number) {
    const size_t end = std::min(rest.find(line_end), rest.size());
    const absl::Status read =
        ReadLine(rest.substr(0, end), flags, &seen, &taken);
    if (!read.ok()) {
      return Wrong(absl::StrCat(path, ":", number, ": ", read.message()));
    }
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  return taken;
}

void KeepWhatWasFormatted(const TakenValues& taken, RegistrydConfig* config) {
  PosixVfs vfs;
  const auto dir = taken.find("data_dir");
  if (dir != taken.end() && dir->second.value == config->data_dir &&
      raft::storage::ReadIdentity(&vfs, dir->second.written).ok()) {
    config->data_dir = dir->second.written;
  }
  const auto token = taken.find("cluster_token");
  if (token == taken.end() || token->second.value != config->cluster_token) {
    return;
  }
  const auto identity = raft::storage::ReadIdentity(&vfs, config->data_dir);
  if (identity.ok() &&
      identity->cluster == ClusterIdOf(token->second.written)) {
    config->cluster_token = token->second.written;
  }
}

std::string EffectiveConfig(const RegistrydConfig& config) {
  std::string out;
  for (const auto& [key, value] : SettingValues(config)) {
    // Empty values are commented out, so that the output is a valid file.
    absl::StrAppend(&out, value.empty() ? "# " : "", key, " = ",
                    Written(key, value), "\n");
  }
  return out;
}

}  // namespace raregistry::net
