#include "tools/ctl/top_screen.h"

#include <algorithm>
#include <numeric>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace raregistry::tools::registryctl {
namespace {

// An upper bound that needs no locale: every wide character has at least three
// bytes in UTF-8. A character's first byte carries its width.
size_t ScreenWidth(std::string_view text) {
  size_t width = 0;
  for (const unsigned char byte : text) {
    width += byte >= 0xe0 ? 2 : (byte & 0xc0) != 0x80;
  }
  return width;
}

std::string FittingPrefix(std::string_view text, size_t width) {
  size_t size = 0;
  for (size_t used = 0; size < text.size(); ++size) {
    used += ScreenWidth(text.substr(size, 1));
    if (used > width) break;
  }
  return std::string(text.substr(0, size));
}

// Omits the middle, because keys and machines often differ only at the end.
std::string FittedCell(std::string text, size_t width) {
  if (ScreenWidth(text) > width) {
    const std::string head = FittingPrefix(text, (width - 3) / 2) + "...";
    const size_t excess = ScreenWidth(head + text) - width;
    text = head + text.substr(FittingPrefix(text, excess + 1).size());
  }
  return text.append(width - ScreenWidth(text), ' ');
}

void AddWrapped(std::string text, size_t width, std::vector<std::string>* out) {
  while (ScreenWidth(text) > width) {
    std::string line = FittingPrefix(text, width);
    const size_t blank = line.rfind(' ');
    if (blank != line.npos && blank > 2) line.resize(blank);
    text = "  " + text.substr(line.size() + (text[line.size()] == ' '));
    out->push_back(line);
  }
  out->push_back(text);
}

std::string TopCellText(const registry::TopCell& cell,
                        std::string_view column) {
  if (const auto* number = std::get_if<uint64_t>(&cell)) {
    if (column.ends_with("_us")) return registry::TopTimeText(*number);
    if (column.ends_with("_bytes")) return registry::TopSizeText(*number);
    return absl::StrCat(*number);
  }
  const auto* text = std::get_if<std::string>(&cell);
  return text == nullptr || text->empty() ? "-" : *text;
}

void AddTopTable(const registry::TopTable& table, size_t rows, size_t width,
                 std::vector<std::string>* out) {
  std::vector<std::vector<std::string>> cells(1 + rows);
  std::vector<size_t> widths(table.columns.size());
  for (size_t i = 0; i < widths.size(); ++i) {
    cells[0].push_back(absl::AsciiStrToUpper(absl::StrReplaceAll(
        std::string(table.columns[i]),
        {{"_per_second", "/s"}, {"_us", ""}, {"_bytes", "s"}, {"_t", "-t"}})));
    for (size_t row = 0; row < rows; ++row) {
      cells[row + 1].push_back(
          TopCellText(table.rows[row][i], table.columns[i]));
    }
    for (const auto& row : cells) {
      widths[i] = std::max(widths[i], ScreenWidth(row[i]));
    }
  }
  const size_t gaps = 2 * (widths.size() - 1);
  while (std::accumulate(widths.begin(), widths.end(), gaps) > width &&
         std::ranges::max(widths) > 8) {
    --*std::ranges::max_element(widths);
  }
  for (const auto& row : cells) {
    std::string line;
    for (size_t i = 0; i < row.size(); ++i) {
      line += FittedCell(row[i], widths[i]) + "  ";
    }
    absl::StripTrailingAsciiWhitespace(&line);
    out->push_back(FittingPrefix(line, width));
  }
}

}  // namespace

std::vector<std::string> TopScreen(const registry::TopSummary& summary,
                                   size_t width, size_t height) {
  width = std::clamp<size_t>(width, 10, 100);
  std::vector<std::string> head;
  for (const registry::TopWarning& one : summary.warnings) {
    AddWrapped("! " + std::string(one.kind()) + ": " + one.text, width, &head);
  }
  if (head.empty()) AddWrapped("No warnings.", width, &head);
  for (const auto& one : summary.notices) AddWrapped(one.text, width, &head);
  if (!summary.detailed) {
    AddWrapped(
        "Hosts, keys, clients and registries need the `cluster` permission.",
        width, &head);
  }
  std::vector<std::string> lines;
  for (size_t rows_max = 8; rows_max > 0; --rows_max) {
    lines = head;
    for (const registry::TopTable& table : summary.tables) {
      const size_t rows = table.rows.size();
      if (rows == 0) continue;
      if (rows_max > 2) lines.emplace_back();
      AddTopTable(table,
                  table.name == "nodes" ? rows : std::min(rows, rows_max),
                  width, &lines);
    }
    if (lines.size() <= height) return lines;
  }
  lines.resize(height);
  return lines;
}

}  // namespace raregistry::tools::registryctl
