#include "tools/ctl/import/json_file.h"

#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tools/ctl/import/plain_entry.h"

namespace raregistry::tools::registryctl {

absl::StatusOr<bool> JsonFile::Read(NumberedLine* out) {
  while (true) {
    characters_->SkipMark();
    const int c = characters_->Peek();
    if (c == ' ' || c == '\t' || c == '\r' || c == '\n') {
      characters_->Next();
      continue;
    }
    if (c == Characters::kEnd && place_ == Place::kOutside) return false;
    if (absl::Status status = StepTo(c); !status.ok()) return status;
    if (c == '{') break;
    characters_->Next();
  }
  const size_t line = characters_->line();
  out->number = line;
  if (const size_t size =
          ParsePlainEntry(characters_->buffered(), &out->entry)) {
    characters_->Skip(size);
    return true;
  }
  const absl::StatusOr<std::string> object = ReadObject();
  if (!object.ok()) return object.status();
  absl::StatusOr<ImportLine> entry = ParseImportLine(*object, line);
  if (!entry.ok()) return entry.status();
  out->entry = *std::move(entry);
  return true;
}

// Between two objects.
absl::Status JsonFile::StepTo(int c) {
  const size_t line = characters_->line();
  if (c == Characters::kEnd) {
    return AtLine(line,
                  "the JSON array has no closing ]; the file may be truncated");
  }
  if (place_ == Place::kOutside) {
    if (c == '[') place_ = Place::kArrayBegins;
    if (c == '[' || c == '{') return absl::OkStatus();
    return AtLine(line, c == ',' ? "unexpected comma between objects; remove "
                                   "it, or enclose all objects in [ ]"
                                 : "not a JSON object");
  }
  if (place_ == Place::kBehindObject) {
    if (c != ',' && c != ']') {
      return AtLine(line, "missing comma between the objects of the array");
    }
    place_ = c == ',' ? Place::kBehindComma : Place::kOutside;
    return absl::OkStatus();
  }
  if (c == ']' && place_ == Place::kBehindComma) {
    return AtLine(line, "remove the comma after the last object of the array");
  }
  if (c != '{' && c != ']') return AtLine(line, "not a JSON object");
  place_ = c == '{' ? Place::kBehindObject : Place::kOutside;
  return absl::OkStatus();
}

absl::StatusOr<std::string> JsonFile::ReadObject() {
  const size_t line = characters_->line();
  std::string object;
  size_t depth = 0;
  do {
    const int c = characters_->Next();
    if (c == Characters::kEnd) {
      return AtLine(line, "the JSON object has no closing }");
    }
    if (object.size() > kEntryMax) {
      return AtLine(line,
                    "the JSON object exceeds the maximum entry size; check for "
                    "a missing }");
    }
    object.push_back(static_cast<char>(c));
    if (c == '{') ++depth;
    if (c == '}') --depth;
    if (c == '"') {
      if (auto status = ReadText(&object); !status.ok()) return status;
    }
  } while (depth > 0);
  return object;
}

// Behind the first quotation mark, up to and with the last one. A text ends on
// its line, so that a mark that is missing does not take the rest of the file.
absl::Status JsonFile::ReadText(std::string* object) {
  const size_t line = characters_->line();
  bool escaped = false;
  while (true) {
    const int c = characters_->Next();
    if (c == Characters::kEnd || c == '\n' || object->size() > kEntryMax) {
      return AtLine(line, "a string has no closing quote on this line");
    }
    object->push_back(static_cast<char>(c));
    if (!escaped) {
      if (c == '"') return absl::OkStatus();
      escaped = c == '\\';
      continue;
    }
    escaped = false;
    if (c == 0 || std::strchr("\"\\/bfnrtu", c) == nullptr) {
      return AtLine(line, absl::StrCat("invalid JSON escape \\",
                                       std::string(1, static_cast<char>(c)),
                                       "; write a backslash as \\\\"));
    }
  }
}

}  // namespace raregistry::tools::registryctl
