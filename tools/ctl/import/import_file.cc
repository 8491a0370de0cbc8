#include "tools/ctl/import/import_file.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "registry/protocol/command.h"

namespace raregistry::tools::registryctl {
namespace {

absl::Status CheckLength(size_t line, const char* what, size_t size,
                         size_t most) {
  if (size <= most) return absl::OkStatus();
  return AtLine(line, absl::StrCat("the ", what, " has ", size,
                                   " bytes; at most ", most, " are allowed"));
}

absl::Status CheckMessageLimits(size_t at, const ImportLine& entry) {
  using Kind = registry::ActorMessage::Kind;
  const registry::ImportedMessage& message = *entry.message;
  const bool timer = message.kind == Kind::kTimer;
  const char* const source = timer ? "timer name" : "sender";
  if (message.method.empty()) {
    return AtLine(at, "the method is empty");
  }
  if (message.source.empty() && message.kind != Kind::kSingle) {
    return AtLine(at, absl::StrCat("the ", source, " is empty"));
  }
  absl::Status fits = CheckLength(
      at, "actor type", entry.registry.size(),
      registry::kRegistryNameBytesMax - registry::kActorHostsSuffix.size());
  fits.Update(CheckLength(at, "method", message.method.size(),
                          registry::kMethodBytesMax));
  fits.Update(CheckLength(at, "request", message.request.size(),
                          registry::kValueBytesMax));
  fits.Update(CheckLength(
      at, source, message.source.size(),
      timer ? registry::kTimerNameBytesMax
            : registry::kRegistryNameBytesMax + 1 + registry::kKeyBytesMax));
  return fits;
}

// Checks the limits in advance, because the cluster would refuse the entry only
// after other entries of the file were imported.
absl::Status CheckLimits(const NumberedLine& line) {
  const ImportLine& entry = line.entry;
  const size_t at = line.number;
  if (entry.registry.empty()) return AtLine(at, "the registry name is empty");
  absl::Status fits = CheckLength(at, "registry", entry.registry.size(),
                                  registry::kRegistryNameBytesMax);
  if (!fits.ok() || entry.kind.has_value()) return fits;
  if (entry.key.empty()) return AtLine(at, "the key is empty");
  fits = CheckLength(at, "key", entry.key.size(), registry::kKeyBytesMax);
  if (fits.ok() && entry.message.has_value()) {
    return CheckMessageLimits(at, entry);
  }
  const auto* text = std::get_if<std::string>(&entry.value);
  if (!fits.ok() || text == nullptr) return fits;
  return CheckLength(at, "value", text->size(), registry::kValueBytesMax);
}

absl::StatusOr<bool> ReadTableEntry(TableFile* table, NumberedLine* out) {
  absl::StatusOr<std::optional<NumberedLine>> next = table->Next();
  if (!next.ok()) return next.status();
  if (!next->has_value()) return false;
  *out = **std::move(next);
  return true;
}

}  // namespace

absl::StatusOr<std::optional<NumberedLine>> ImportReader::Next() {
  NumberedLine line;
  const absl::StatusOr<bool> more = Read(&line);
  if (!more.ok()) return more.status();
  if (!*more) return std::nullopt;
  return line;
}

absl::StatusOr<bool> ImportReader::Read(NumberedLine* out) {
  if (format_ == Format::kUnknown) {
    while (std::strchr(" \t\r\n", std::max(characters_.Peek(), 1)) != nullptr) {
      characters_.Next();
    }
    const int first = characters_.Peek();
    const bool json = first == '{' || first == '[' || first == Characters::kEnd;
    format_ = json ? Format::kJson : Format::kTable;
  }
  absl::StatusOr<bool> more =
      format_ == Format::kJson ? json_.Read(out) : ReadTableEntry(&table_, out);
  if (!characters_.status().ok()) return characters_.status();
  if (!more.ok() || !*more) return more;
  if (absl::Status fits = CheckLimits(*out); !fits.ok()) return fits;
  return true;
}

}  // namespace raregistry::tools::registryctl
