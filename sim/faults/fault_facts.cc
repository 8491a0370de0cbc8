#include "sim/faults/fault_facts.h"

#include <cstdlib>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"

namespace raregistry::sim {
namespace {

std::string Grouped(uint64_t number) {
  std::string digits = std::to_string(number);
  for (size_t i = digits.size(); i > 3; i -= 3) digits.insert(i - 3, ",");
  return digits;
}

std::string PercentWords(int64_t ppm) {
  const double percent = static_cast<double>(ppm) / 1e4;
  return percent < 10 ? absl::StrFormat("%.2g%%", percent)
                      : absl::StrFormat("%.0f%%", percent);
}

}  // namespace

std::string FaultWords::Time(int64_t us) {
  const auto time = static_cast<double>(us);
  if (us >= 999'500) return absl::StrFormat("%.1f s", time / 1e6);
  return absl::StrFormat("%.3g ms", time / 1e3);
}

std::string FaultWords::Counted(uint64_t count, const std::string& noun) {
  return Grouped(count) + " " + noun + (count == 1 ? "" : "s");
}

std::string FaultWords::Longer(int64_t percent) {
  return absl::StrCat(static_cast<double>(percent) / 100, " times as long");
}

std::string FaultWords::Rate(int64_t ppm) {
  if (ppm <= -1'000'000) return " stands still";
  if (ppm == 0) return " runs normally";
  return " runs " + PercentWords(std::abs(ppm)) + (ppm > 0 ? " fast" : " slow");
}

std::string FaultWords::Cut(const std::string& side, const std::string& others,
                            Way way) {
  if (way == Way::kOut) return side + " cannot send to " + others;
  if (way == Way::kIn) return others + " cannot send to " + side;
  return side + " cannot exchange messages with " + others;
}

std::string FaultWords::Link(const LinkProfile& link) {
  std::vector<std::string> parts;
  const auto add = [&parts](int64_t amount, const std::string& text) {
    if (amount > 0) parts.push_back(text);
  };
  add(link.delay_us, Time(link.delay_us) + " more delay");
  add(link.jitter_us, Time(link.jitter_us) + " jitter");
  add(link.bytes_per_second,
      Grouped(static_cast<uint64_t>(link.bytes_per_second)) + " bytes/s");
  add(link.tail,
      PercentWords(link.tail) + " up to " + Time(link.tail_us) + " late");
  add(link.drop, PercentWords(link.drop) + " lost");
  add(link.corrupt, PercentWords(link.corrupt) + " corrupted");
  add(link.duplicate, PercentWords(link.duplicate) + " duplicated");
  add(link.reorder, PercentWords(link.reorder) + " reordered");
  add(link.split, PercentWords(link.split) + " fragmented");
  return parts.empty() ? "" : ": " + absl::StrJoin(parts, ", ");
}

std::string FaultWords::Nodes(uint32_t bits) const {
  bits &= (1U << nodes_) - 1;
  std::string text;
  for (uint32_t node = 0; node < nodes_; ++node) {
    if ((bits >> node & 1) == 0) continue;
    if (!text.empty()) text += bits >> node == 1 ? " and " : ", ";
    text += Who(node);
  }
  return text;
}

std::string FaultWords::Who(Process process) const {
  return process < nodes_ ? absl::StrCat("n", process + 1)
                          : absl::StrCat("client ", process - nodes_);
}

}  // namespace raregistry::sim
