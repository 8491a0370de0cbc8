#include "tools/ctl/top_screen.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <optional>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "registry/top/status_checks.h"
#include "tools/ctl/screen_text.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Severity;

// Parameters of the terminal's "select graphic rendition" sequence.
constexpr char kPlainStyle[] = "";
constexpr char kHeaderStyle[] = "1";
constexpr char kHealthyStyle[] = "32";

const char* StyleOf(Severity severity) {
  switch (severity) {
    case Severity::kCritical:
      return "1;31";
    case Severity::kWarning:
      return "33";
    case Severity::kNotice:
      return "36";
  }
  return kPlainStyle;
}

// The order in which the parts of the screen get their lines.
enum ScreenRank : size_t {
  kFirstCriticalRank,  // "First" refers to the findings of one kind.
  kFirstWarningRank,
  kTitleRank,
  kNodeRank,
  kFirstNoticeRank,
  kCriticalRemedyRank,
  kSecondFindingRank,
  kRemedyRank,
  kFirstRowRank,
  kSecondRowRank,
  kGapRank,
  kFurtherRank,  // From here on, the tables and kinds take turns.
};

struct ScreenLine {
  std::string text;
  const char* style = kPlainStyle;
};

// Lines that are shown together or not at all.
struct ScreenPart {
  std::vector<ScreenLine> lines;
  size_t rank;
  std::string noun = {};  // under which the last line counts it, if any
  std::optional<size_t> needs = std::nullopt;  // a part of no later rank
  bool shown = false;
};

struct ScreenColumn {
  std::vector<std::string> cells;  // The first is the header.
  size_t width = 0;
  bool numeric = false;
  bool empty = true;

  // The width if text is shortened to `text_max`.
  size_t Shortened(size_t text_max) const {
    return numeric ? width
                   : std::min(width, std::max(text_max, cells[0].size()));
  }
};

ScreenColumn ColumnOf(const registry::TopTable& table, size_t index) {
  const std::string name(table.columns[index]);
  ScreenColumn column;
  column.cells.push_back(absl::AsciiStrToUpper(
      absl::StrReplaceAll(name + '.', {{"_per_second.", "/s"},
                                       {"_us.", ""},
                                       {"_bytes.", "s"},
                                       {"_", "-"},
                                       {".", ""}})));
  for (const auto& row : table.rows) {
    std::string cell;
    if (const auto* text = std::get_if<std::string>(&row[index])) {
      cell = *text;
    } else if (const auto* number = std::get_if<uint64_t>(&row[index])) {
      column.numeric = true;
      cell = std::to_string(*number);
      if (name.ends_with("_us")) cell = registry::TopTimeText(*number);
      if (name.ends_with("_bytes")) cell = registry::TopSizeText(*number);
    }
    column.empty = column.empty && cell.empty();
    column.cells.push_back(cell.empty() ? "-" : cell);
  }
  for (const std::string& cell : column.cells) {
    column.width = std::max(column.width, ScreenWidth(cell));
  }
  return column;
}

size_t TableWidth(const std::vector<ScreenColumn>& columns, size_t text_max,
                  size_t gap) {
  size_t width = 0;
  for (const ScreenColumn& column : columns) {
    width += column.Shortened(text_max) + gap;
  }
  return width - std::min(width, gap);
}

class ScreenLayout {
 public:
  ScreenLayout(const registry::TopSummary& summary, const TopWindow& window)
      : window_(window), width_(std::max<size_t>(window.width, 10)) {
    if (!window.title.empty()) AddTitle();
    AddFindings(summary.warnings, "warnings");
    if (summary.warnings.empty()) {
      parts_.push_back(
          {Wrap("No warnings.", kHealthyStyle), kFirstWarningRank});
    }
    AddFindings(summary.notices, "notices");
    if (!summary.detailed) {
      parts_.push_back({Wrap("Hosts, keys, clients and registries need the "
                             "`cluster` permission."),
                        kFirstNoticeRank});
    }
    for (const registry::TopTable& table : summary.tables) {
      AddTable(table);
      const auto* spare = std::get_if<uint64_t>(&summary.spare_voters);
      if (table.name == "nodes" && spare != nullptr) {
        parts_.push_back(
            {Wrap(registry::SpareVotersText(*spare)), kFirstNoticeRank});
      }
    }
  }

  std::vector<std::string> Lines() {
    std::vector<ScreenLine> last;
    size_t reserved = 0;
    // The last line takes room from the parts that it counts.
    do {
      reserved = last.size();
      Choose(window_.height - std::min(window_.height, reserved));
      last = DescribeHidden();
    } while (last.size() > reserved);
    std::vector<std::string> lines;
    for (const ScreenPart& part : parts_) {
      if (part.shown) Paint(part.lines, &lines);
    }
    Paint(last, &lines);
    lines.resize(std::min(lines.size(), window_.height));
    return lines;
  }

 private:
  // No single text takes more than half of the window, or than `lines_max`.
  std::vector<ScreenLine> Wrap(const std::string& text,
                               const char* style = kPlainStyle,
                               size_t lines_max = SIZE_MAX) const {
    lines_max = std::min(lines_max, window_.height / 2);
    std::vector<ScreenLine> lines;
    for (std::string& line : WrappedLines(text, width_)) {
      if (!lines.empty() && lines.size() >= lines_max) {
        lines.back().text =
            FittingPrefix(lines.back().text, width_ - 3) + "...";
        break;
      }
      lines.push_back({std::move(line), style});
    }
    return lines;
  }

  void AddTitle() {
    const std::string time = FittingPrefix("  " + window_.time, width_);
    const std::string title =
        FittedCell(window_.title, width_ - ScreenWidth(time));
    parts_.push_back({{{title + time, kHeaderStyle}}, kTitleRank});
  }

  // The findings of one kind are adjacent, and their remedy follows them.
  void AddFindings(const std::vector<registry::TopWarning>& findings,
                   const char* noun) {
    size_t first = 0;  // the part of the kind's first finding
    for (size_t i = 0; i < findings.size(); ++i) {
      const registry::TopWarning& finding = findings[i];
      const Severity severity = finding.severity();
      if (i == 0 || findings[i - 1].condition != finding.condition) {
        first = parts_.size();
      }
      const size_t place = parts_.size() - first;
      parts_.push_back({Wrap(Prefix(finding) + finding.text, StyleOf(severity)),
                        RankOfFinding(severity, place), noun});
      const std::string remedy(SpecOf(finding.condition).remedy);
      if (remedy.empty() || (i + 1 < findings.size() &&
                             findings[i + 1].condition == finding.condition)) {
        continue;
      }
      parts_.push_back({Wrap("  Remedy: " + remedy), RankOfRemedy(severity),
                        "remedies", first});
    }
  }

  std::string Prefix(const registry::TopWarning& finding) const {
    if (finding.severity() == Severity::kNotice) return "";
    const bool twice =
        finding.severity() == Severity::kCritical && !window_.title.empty();
    return (twice ? "!! " : "! ") + std::string(finding.kind()) + ": ";
  }

  static size_t RankOfFinding(Severity severity, size_t place) {
    if (place == 1) return kSecondFindingRank;
    if (place > 1) return kFurtherRank + place;
    if (severity == Severity::kNotice) return kFirstNoticeRank;
    return severity == Severity::kCritical ? kFirstCriticalRank
                                           : kFirstWarningRank;
  }

  static size_t RankOfRemedy(Severity severity) {
    if (severity == Severity::kNotice) return kFurtherRank + 5;
    return severity == Severity::kCritical ? kCriticalRemedyRank : kRemedyRank;
  }

  static size_t RankOfRow(const registry::TopTable& table, size_t row) {
    if (table.name == "nodes") return kNodeRank;
    if (row == 0) return kFirstRowRank;
    return row == 1 ? kSecondRowRank : kFurtherRank + row;
  }

  void AddTable(const registry::TopTable& table) {
    if (table.rows.empty()) return;
    const std::vector<std::string> lines = TableLines(table);
    const std::string noun =
        absl::StrReplaceAll(std::string(table.name), {{"_", " "}});
    tables_[noun] = &table;
    parts_.push_back({{ScreenLine()}, kGapRank, "", parts_.size() + 1});
    parts_.push_back(
        {{{lines[0], kHeaderStyle}, {lines[1]}}, RankOfRow(table, 0), noun});
    for (size_t row = 1; row < table.rows.size(); ++row) {
      parts_.push_back({{ScreenLine{lines[row + 1]}},
                        RankOfRow(table, row),
                        noun,
                        parts_.size() - 1});
    }
  }

  std::vector<std::string> TableLines(const registry::TopTable& table) {
    constexpr size_t kReadableText = 24;
    constexpr size_t kShortestText = 11;  // as in "unreachable"
    std::vector<ScreenColumn> columns;
    for (size_t i = 0; i < table.columns.size(); ++i) {
      columns.push_back(ColumnOf(table, i));
    }
    if (!window_.title.empty() &&
        TableWidth(columns, kReadableText, 2) > width_) {
      std::erase_if(columns, [](const auto& column) { return column.empty; });
    }
    const size_t gap = TableWidth(columns, kShortestText, 2) > width_ ? 1 : 2;
    while (columns.size() > 1 &&
           TableWidth(columns, kShortestText, gap) > width_) {
      const std::string& header = columns.back().cells[0];
      if (std::ranges::count(dropped_, header) == 0) dropped_.push_back(header);
      columns.pop_back();
    }
    size_t text_max = width_;
    while (text_max > kShortestText &&
           TableWidth(columns, text_max, gap) > width_) {
      --text_max;
    }
    std::vector<std::string> lines(table.rows.size() + 1);
    for (size_t row = 0; row < lines.size(); ++row) {
      for (const ScreenColumn& column : columns) {
        lines[row] += FittedCell(column.cells[row], column.Shortened(text_max));
        lines[row].append(gap, ' ');
      }
      absl::StripTrailingAsciiWhitespace(&lines[row]);
      lines[row] = FittingPrefix(lines[row], width_);
    }
    return lines;
  }

  void Choose(size_t room) {
    std::vector<size_t> order(parts_.size());
    std::iota(order.begin(), order.end(), 0);
    std::ranges::stable_sort(order, {},
                             [this](size_t i) { return parts_[i].rank; });
    for (const size_t i : order) {
      ScreenPart& part = parts_[i];
      part.shown = part.lines.size() <= room &&
                   (!part.needs.has_value() || parts_[*part.needs].shown);
      if (part.shown) room -= part.lines.size();
    }
  }

  std::vector<ScreenLine> DescribeHidden() const {
    struct Count {
      std::string noun;
      uint64_t hidden;
      uint64_t all;
    };
    std::vector<Count> counts;
    for (const ScreenPart& part : parts_) {
      if (part.noun.empty()) continue;
      auto count = std::ranges::find(counts, part.noun, &Count::noun);
      if (count == counts.end()) {
        const uint64_t omitted = tables_.contains(part.noun)
                                     ? tables_.at(part.noun)->rows_omitted
                                     : 0;
        count = counts.insert(count, {part.noun, omitted, omitted});
      }
      count->hidden += !part.shown;
      ++count->all;
    }
    std::vector<std::string> items;
    for (const auto& [noun, hidden, all] : counts) {
      const bool capped = tables_.contains(noun) && tables_.at(noun)->capped;
      if (hidden == all && all > 1) {
        items.push_back(absl::StrCat(all, capped ? "+ " : " ", noun));
      } else if (hidden > 0) {
        items.push_back(
            absl::StrCat(hidden, " of ", all, capped ? "+ " : " ", noun));
      } else if (capped) {
        items.push_back("any further " + noun);
      }
    }
    if (!dropped_.empty()) {
      items.push_back((dropped_.size() == 1 ? "column " : "columns ") +
                      absl::StrJoin(dropped_, " "));
    }
    if (items.empty()) return {};
    return Wrap("Not shown: " + absl::StrJoin(items, ", ") + ".", kPlainStyle,
                window_.height / 4);
  }

  void Paint(const std::vector<ScreenLine>& lines,
             std::vector<std::string>* out) const {
    for (const auto& [text, style] : lines) {
      out->push_back(window_.color && *style != '\0'
                         ? absl::StrCat("\x1b[", style, "m", text, "\x1b[0m")
                         : text);
    }
  }

  const TopWindow& window_;
  const size_t width_;
  std::vector<ScreenPart> parts_;  // from top to bottom
  std::map<std::string, const registry::TopTable*> tables_;  // by noun
  std::vector<std::string> dropped_;  // headers of columns
};

}  // namespace

std::vector<std::string> TopScreen(const registry::TopSummary& summary,
                                   const TopWindow& window) {
  return ScreenLayout(summary, window).Lines();
}

}  // namespace raregistry::tools::registryctl
