#include "tools/ctl/import/table_file.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "registry/text/json.h"
#include "tools/common/args.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::IsValidUtf8;

constexpr std::array<std::string_view, 3> kTitles = {"registry", "key",
                                                     "value"};
constexpr std::string_view kNoHeading =
    "expected JSON, or a CSV header with the columns registry, key and value";

std::string_view Trimmed(std::string_view text, std::string_view what = " \t") {
  const size_t first = text.find_first_not_of(what);
  if (first == text.npos) return "";
  return text.substr(first, text.find_last_not_of(what) - first + 1);
}

std::vector<std::string> Cells(std::string_view line, char between) {
  std::vector<std::string> cells;
  for (const auto& cell :
       absl::StrSplit(absl::string_view(line.data(), line.size()), between)) {
    cells.push_back(absl::AsciiStrToLower(
        std::string(Trimmed({cell.data(), cell.size()}, " \t\""))));
  }
  return cells;
}

// Between the titles of a heading; '\0': the line is none.
char SeparatorOf(std::string_view line) {
  for (const char between : {',', ';', '\t'}) {
    const std::vector<std::string> cells = Cells(line, between);
    if (std::ranges::all_of(kTitles, [&cells](std::string_view title) {
          return std::ranges::contains(cells, title);
        })) {
      return between;
    }
  }
  return '\0';
}

// “web” instead of "web", as word processors write it.
bool HasTypographicQuotes(std::string_view text) {
  const bool begins = text.starts_with("\u201c") ||
                      text.starts_with("\u201d") || text.starts_with("\u201e");
  return begins && (text.ends_with("\u201c") || text.ends_with("\u201d"));
}

}  // namespace

// -------------------------------------------------------------------- heading

// Lines above the heading count as a title, unless they could be a row with a
// name.
absl::Status TableFile::FindHeading() {
  constexpr size_t kAboveMax = 20;
  std::vector<std::pair<size_t, std::string>> above;
  while (characters_->Peek() != Characters::kEnd && above.size() < kAboveMax) {
    characters_->SkipMark();
    const std::string line(characters_->Line());
    between_ = SeparatorOf(line);
    if (between_ != '\0') break;
    // Excel's line for the separator: the heading tells it, too.
    const bool hint = line.starts_with("sep=") && line.size() <= 5;
    if (!hint && !Trimmed(line).empty()) {
      above.emplace_back(characters_->line(), line);
    }
    const size_t number = characters_->line();
    for (size_t length = 0; characters_->line() == number &&
                            characters_->Next() != Characters::kEnd;) {
      if (++length > kEntryMax) {
        return AtLine(number, absl::StrCat("the line is longer than 1 MiB; ",
                                           std::string(kNoHeading)));
      }
    }
  }
  if (between_ == '\0') {
    return AtLine(above.empty() ? 1 : above[0].first, kNoHeading);
  }
  for (const auto& [number, line] : above) {
    const std::vector<std::string> cells = Cells(line, between_);
    if (std::ranges::count(cells, "") + 1 <
        static_cast<ptrdiff_t>(cells.size())) {
      return AtLine(
          number, absl::StrCat(
                      "this row comes before the CSV header, which is on line ",
                      characters_->line()));
    }
  }
  return absl::OkStatus();
}

absl::Status TableFile::ReadHeading() {
  if (absl::Status found = FindHeading(); !found.ok()) return found;
  const absl::StatusOr<std::optional<Row>> heading = NextRow();
  if (!heading.ok()) return heading.status();
  return TakeTitles(**heading);
}

absl::Status TableFile::TakeTitles(const Row& heading) {
  std::array<int, kTitles.size()> found = {};
  for (size_t i = 0; i < heading.fields.size(); ++i) {
    const std::string& written = heading.fields[i].text;
    const std::string_view title = Trimmed(written);
    if (title.empty()) continue;
    width_ = i + 1;
    padded_ = padded_ || title.size() < written.size();
    const std::string lower = absl::AsciiStrToLower(std::string(title));
    for (size_t k = 0; k < kTitles.size(); ++k) {
      if (lower != kTitles[k]) continue;
      columns_[k] = i;
      ++found[k];
    }
  }
  for (size_t k = 0; k < kTitles.size(); ++k) {
    if (found[k] == 1) continue;
    return AtLine(heading.line,
                  found[k] == 0
                      ? std::string(kNoHeading)
                      : absl::StrCat("the CSV header has two columns named ",
                                     std::string(kTitles[k])));
  }
  return absl::OkStatus();
}

// ----------------------------------------------------------------------- rows

absl::StatusOr<std::optional<NumberedLine>> TableFile::Next() {
  if (between_ == '\0') {
    if (absl::Status read = ReadHeading(); !read.ok()) return read;
  }
  absl::StatusOr<std::optional<Row>> next = NextRow();
  if (!next.ok()) return next.status();
  if (!next->has_value()) return std::nullopt;
  Row& row = **next;
  if (absl::Status right = CheckRow(row); !right.ok()) return right;
  absl::StatusOr<std::string> registry = Name(row, 0);
  if (!registry.ok()) return registry.status();
  absl::StatusOr<std::string> key = Name(row, 1);
  if (!key.ok()) return key.status();
  std::string& value = row.fields[columns_[2]].text;
  ImportLine entry{.registry = *std::move(registry), .key = *std::move(key)};
  if (integers_) {
    const auto number = ParseInteger(value);
    if (!number.ok()) {
      return AtLine(row.line, std::string{number.status().message()});
    }
    entry.value = *number;
  } else {
    entry.value = std::move(value);
  }
  return NumberedLine{row.line, std::move(entry)};
}

absl::StatusOr<std::optional<TableFile::Row>> TableFile::NextRow() {
  while (characters_->Peek() != Characters::kEnd) {
    characters_->SkipMark();
    Row row{.line = characters_->line()};
    row.fields.reserve(kTitles.size());
    size_t bytes = 0;
    do {
      if (absl::Status read = ReadField(&row); !read.ok()) return read;
      bytes += row.fields.back().text.size();
      if (bytes > kEntryMax) {
        return AtLine(row.line, "the row exceeds the maximum entry size");
      }
    } while (characters_->Next() == between_);  // else the row has ended
    if (characters_->Peek() == '\n') characters_->Next();  // of \r\n
    // Spreadsheets write columns that were never used.
    while (row.fields.size() > std::max<size_t>(width_, 1) &&
           row.fields.back().text.empty()) {
      row.fields.pop_back();
    }
    const bool blank = std::ranges::all_of(row.fields, [](const Field& field) {
      return Trimmed(field.text).empty();
    });
    if (!blank) return row;
  }
  return std::nullopt;
}

bool TableFile::AtEndOfField() {
  const int c = characters_->Peek();
  return c == between_ || c == '\n' || c == '\r' || c == Characters::kEnd;
}

void TableFile::SkipBlanks() {
  while (!AtEndOfField() &&
         (characters_->Peek() == ' ' || characters_->Peek() == '\t')) {
    characters_->Next();
  }
}

// Up to what ends it.
absl::Status TableFile::ReadField(Row* row) {
  const size_t line = characters_->line();
  Field& field = row->fields.emplace_back();
  while (!AtEndOfField()) {
    const int c = characters_->Next();
    if (c == '"' && Trimmed(field.text).empty()) {
      field = {.quoted = true};
      if (absl::Status read = ReadQuoted(&field.text); !read.ok()) return read;
      SkipBlanks();
      if (AtEndOfField()) break;
      return AtLine(line,
                    "unexpected text after the closing quote of a field; check "
                    "for a missing quote on this line or a later one. To "
                    "include a quote in a field, write two quotes");
    }
    field.text.push_back(static_cast<char>(c));
    characters_->TakePlain(between_, &field.text);
    if (field.text.size() > kEntryMax) {
      return AtLine(line, "the row exceeds the maximum entry size");
    }
  }
  if (row->fields.size() > kEntryMax) {
    return AtLine(line, "the row exceeds the maximum entry size");
  }
  if (padded_ && !field.quoted) field.text = std::string(Trimmed(field.text));
  return absl::OkStatus();
}

// Behind the first quotation mark, up to and with the last one.
absl::Status TableFile::ReadQuoted(std::string* text) {
  const size_t line = characters_->line();
  while (true) {
    const int c = characters_->Next();
    if (c == Characters::kEnd || text->size() > kEntryMax) {
      return AtLine(line, "a quoted field has no closing quote");
    }
    if (c == '"' && characters_->Peek() != '"') return absl::OkStatus();
    if (c == '"') characters_->Next();
    text->push_back(static_cast<char>(c));
    characters_->TakePlain('"', text);
  }
}

// --------------------------------------------------------------------- checks

absl::Status TableFile::CheckRow(const Row& row) const {
  if (absl::Status right = CheckQuotes(row); !right.ok()) return right;
  if (row.fields.size() != width_) {
    return AtLine(row.line,
                  absl::StrCat("the row has ", row.fields.size(),
                               " fields, but the header has ", width_));
  }
  const bool heading = std::ranges::all_of(columns_, [&](const size_t& column) {
    return absl::AsciiStrToLower(row.fields[column].text) ==
           kTitles[static_cast<size_t>(&column - columns_.data())];
  });
  if (heading) {
    return AtLine(row.line, "the CSV header is repeated here; remove this row");
  }
  for (const size_t column : columns_) {
    const Field& field = row.fields[column];
    if (!IsValidUtf8(field.text)) return NoUtf8(row.line, field.text);
    if (!field.quoted && HasTypographicQuotes(field.text)) {
      return AtLine(row.line,
                    absl::StrCat(field.text,
                                 " has typographic quotation marks; CSV fields "
                                 "need straight double quotes"));
    }
  }
  return absl::OkStatus();
}

// A file with a missing quotation mark can still be a valid table:
//   services,a,"1
//   services,b,2"      the value `1, line break, services,b,2`
// In a row with quoted fields, a mark in an unquoted field is also unmatched.
absl::Status TableFile::CheckQuotes(const Row& row) const {
  const bool quotes = std::ranges::any_of(row.fields, &Field::quoted);
  if (!quotes) return absl::OkStatus();
  for (const Field& field : row.fields) {
    if (!field.quoted && field.text.find('"') != field.text.npos) {
      return AtLine(row.line,
                    absl::StrCat(field.text,
                                 " contains a quote; enclose the field in "
                                 "quotes and write the inner quote as \"\""));
    }
    size_t begin = field.text.find('\n');
    while (field.quoted && begin != field.text.npos) {
      const size_t end = field.text.find('\n', ++begin);
      const std::string_view line =
          std::string_view{field.text}.substr(begin, end - begin);
      if (SeemsARow(line, row)) {
        return AtLine(row.line,
                      "a quoted field contains what looks like another row; "
                      "check for a missing closing quote");
      }
      begin = end;
    }
  }
  return absl::OkStatus();
}

bool TableFile::SeemsARow(std::string_view line, const Row& row) const {
  const std::vector<std::string> cells = Cells(line, between_);
  return cells.size() == width_ && columns_[0] < row.fields.size() &&
         cells[columns_[0]] ==
             absl::AsciiStrToLower(row.fields[columns_[0]].text);
}

// Spaces around a value may be intended, but they would hide a name from
// lookups.
absl::StatusOr<std::string> TableFile::Name(const Row& row,
                                            size_t column) const {
  const Field& field = row.fields[columns_[column]];
  if (field.quoted || Trimmed(field.text).size() == field.text.size()) {
    return field.text;
  }
  return AtLine(
      row.line,
      absl::StrCat("the ", std::string(kTitles[column]), " \"", field.text,
                   "\" starts or ends with a space; remove the space, or "
                   "enclose the field in quotes to keep it"));
}

}  // namespace raregistry::tools::registryctl
