#include "sim/scenario/spelling.h"

#include <algorithm>
#include <cmath>
#include <initializer_list>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "sim/faults/fault_plan.h"
#include "sim/scenario/scenario_checks.h"
#include "sim/scenario/time_text.h"

namespace raregistry::sim {
namespace {

using field_text_internal::ReadWord;

constexpr uint32_t kTopologyPositions = 8;
constexpr int64_t kPartsPerPercent = 10'000;
constexpr std::string_view kClientPrefix = "client";

bool IsOneOf(std::string_view name,
             std::initializer_list<std::string_view> names) {
  return std::ranges::count(names, name) > 0;
}

template <typename Words>
auto* FindField(Words& fields, std::string_view name) {
  const auto found = std::ranges::find(fields, name, &Word::name);
  return found == fields.end() ? nullptr : &*found;
}

bool IsNumber(std::string_view text) {
  return text.find_first_not_of("0123456789") == text.npos;
}

bool IsPerMillion(std::string_view name) {
  return name.ends_with("_ppm") ||
         IsOneOf(name.substr(name.rfind('.') + 1),
                 {"tail", "split", "corrupt", "drop", "duplicate", "reorder"});
}

// The `first` of a Topology is a victim instead.
bool IsProcessNumber(const Word& stored) {
  return IsOneOf(stored.name, {"from", "to", "first", "second"}) &&
         IsNumber(stored.text);
}

absl::Status Expected(const Word& word, const std::string& what) {
  return absl::InvalidArgumentError("field \"" + word.name + "\" wants " +
                                    what + ", not " + word.text);
}

// Parses `text`, which is a part of `word`.
absl::StatusOr<std::vector<Victim>> ParseNodes(const Word& word,
                                               const std::string& text,
                                               char separator, uint32_t nodes,
                                               const std::string& expected) {
  std::vector<Victim> victims;
  for (const auto part : absl::StrSplit(text, separator)) {
    const std::optional<Victim> victim =
        ParseVictim(std::string(part.data(), part.size()));
    if (!victim.has_value()) return Expected(word, expected);
    const std::string why = WhyNoSuchNode(*victim, nodes);
    if (!why.empty()) return absl::InvalidArgumentError(why);
    victims.push_back(*victim);
  }
  return victims;
}

absl::Status ExpandList(Word* word, uint32_t nodes, std::vector<Word>* fields) {
  const bool is_side = word->name == "side";
  const std::string expected =
      is_side ? "a list without spaces, such as n1,n3 or leader,follower"
              : "a list of numbered nodes without spaces, such as n1,n3";
  auto listed = ParseNodes(*word, word->text, ',', nodes, expected);
  if (!listed.ok()) return listed.status();
  // The mask has no bit for `that`, so it must become `with`.
  const auto that = std::ranges::find(*listed, Victim{Victim::kThat});
  const bool has_that = that != listed->end();
  if (has_that) std::iter_swap(that, listed->begin());
  const bool adds_with = is_side && FindField(*fields, "with") == nullptr;
  if (has_that && !adds_with) return Expected(*word, expected);
  uint32_t mask = 0;
  for (const Victim& victim : *listed) {
    if (victim.is_role() && !is_side) return Expected(*word, expected);
    if (adds_with && victim == listed->front()) continue;
    mask |= Partition{.with = victim}.Listed();
  }
  word->text = std::to_string(mask);
  if (adds_with) fields->push_back({"with", VictimText(listed->front())});
  return absl::OkStatus();
}

absl::Status ExpandCuts(Word* word, uint32_t nodes, std::vector<Word>* fields) {
  const std::string expected =
      "links between numbered nodes (n1>n2,n3>n1) or between roles "
      "(leader>follower), of the same kind as `first`";
  const Word* given = FindField(*fields, "first");
  const Victim usual{word->text.starts_with('n') ? 0 : Victim::kLeader};
  const Victim first =
      given == nullptr ? usual : ParseVictim(given->text).value_or(usual);
  uint64_t cuts = 0;
  for (const auto link : absl::StrSplit(word->text, ',')) {
    const auto ends = ParseNodes(*word, std::string(link.data(), link.size()),
                                 '>', nodes, expected);
    if (!ends.ok()) return ends.status();
    if (ends->size() != 2) return Expected(*word, expected);
    uint32_t bit = 0;
    for (const Victim& end : *ends) {
      if (end.is_role() != first.is_role() || end.node == Victim::kThat ||
          first.node == Victim::kThat) {
        return Expected(*word, expected);
      }
      const uint32_t position = (end.node + nodes - first.node) % nodes;
      if (position >= kTopologyPositions) {
        return Expected(*word, "links among the first eight nodes");
      }
      bit = bit * kTopologyPositions + position;
    }
    cuts |= uint64_t{1} << bit;
  }
  word->text = std::to_string(cuts);
  if (given == nullptr) fields->push_back({"first", VictimText(first)});
  return absl::OkStatus();
}

absl::Status ExpandProcess(Word* word, uint32_t nodes) {
  uint16_t client = 0;
  if (word->text.starts_with(kClientPrefix) &&
      ReadWord(word->text.substr(kClientPrefix.size()), &client)) {
    word->text = std::to_string(nodes + client);
    return absl::OkStatus();
  }
  const std::optional<Victim> victim = ParseVictim(word->text);
  if (!victim.has_value() || victim->node >= Victim::kThat) {
    return Expected(*word, "a numbered node (n1) or a client (client0)");
  }
  const std::string why = WhyNoSuchNode(*victim, nodes);
  word->text = std::to_string(victim->node);
  return why.empty() ? absl::OkStatus() : absl::InvalidArgumentError(why);
}

// Returns nothing if a name cannot express the mask.
std::string ListText(uint64_t mask, std::optional<Victim> with,
                     uint32_t nodes) {
  std::vector<std::string> names;
  if (with.has_value()) names.push_back(VictimText(*with));
  for (uint32_t bit = 0; mask != 0; ++bit, mask >>= 1) {
    const Victim victim{bit < Partition::kFirstRoleBit || !with.has_value()
                            ? bit
                            : Victim::kLeader + bit - Partition::kFirstRoleBit};
    if ((mask & 1) == 0 || victim == with) continue;
    if (!WhyNoSuchNode(victim, nodes).empty()) return "";
    names.push_back(VictimText(victim));
  }
  return absl::StrJoin(names, ",");
}

std::string CutsText(uint64_t cuts, Victim first, uint32_t nodes) {
  const uint32_t base = first.is_role() ? Victim::kLeader : 0;
  const auto name = [&](uint32_t position) {
    return VictimText({base + (first.node - base + position) % nodes});
  };
  std::vector<std::string> links;
  for (uint32_t bit = 0; cuts != 0; ++bit, cuts >>= 1) {
    const uint32_t from = bit / kTopologyPositions;
    const uint32_t to = bit % kTopologyPositions;
    if ((cuts & 1) == 0) continue;
    if (std::max(from, to) >= nodes || first.node == Victim::kThat) return "";
    links.push_back(name(from) + ">" + name(to));
  }
  return absl::StrJoin(links, ",");
}

}  // namespace

std::string VictimText(Victim victim) {
  if (victim.node == Victim::kThat) return "that";
  if (victim.node == Victim::kLeader) return "leader";
  if (victim.node == Victim::kFollower) return "follower";
  return victim.is_role()
             ? absl::StrCat("follower", victim.node - Victim::kLeader)
             : absl::StrCat("n", victim.node + 1);
}

std::optional<Victim> ParseVictim(std::string_view text) {
  if (text == "that") return Victim{Victim::kThat};
  if (text == "leader") return Victim{Victim::kLeader};
  if (text == "follower") return Victim{Victim::kFollower};
  for (const auto& [prefix, first] :
       {std::pair<std::string_view, uint32_t>("n", 0),
        {"follower", Victim::kFollower}}) {
    uint32_t number = 0;
    if (text.starts_with(prefix) &&
        ReadWord(text.substr(prefix.size()), &number) && number > 0 &&
        number <= Victim::kLeader && first + number - 1 != Victim::kThat) {
      return Victim{first + number - 1};
    }
  }
  return std::nullopt;
}

absl::Status ExpandFaultName(std::string* name, std::vector<Word>* fields) {
  if (absl::EqualsIgnoreCase(*name, "heal")) {
    return absl::InvalidArgumentError(
        "write `heal TIME` on a line of its own to end all faults; a single "
        "fault ends after its `length`");
  }
  for (const auto& [theirs, similar] :
       {std::pair("Reset", "ResetLink"),
        {"Slow", "NodeWeather, SlowNode or SlowDisk"},
        {"Vanish", "Power"},
        {"Silence", "Freeze or Isolate"}}) {
    if (!absl::EqualsIgnoreCase(*name, theirs)) continue;
    return absl::InvalidArgumentError(
        *name + " exists only in the fault tests of applications; use " +
        similar);
  }
  if (absl::EqualsIgnoreCase(*name, "Power")) {
    fields->push_back({"power", "yes"});
  }
  for (const auto& [theirs, ours] : {std::pair("Kill", "Crash"),
                                     {"Power", "Crash"},
                                     {"Stop", "CleanStop"},
                                     {"Freeze", "Pause"}}) {
    if (absl::EqualsIgnoreCase(*name, theirs)) *name = ours;
  }
  return absl::OkStatus();
}

absl::Status ExpandFaultFields(const std::vector<Word>& known, uint32_t nodes,
                               std::vector<Word>* fields) {
  const auto has = [&known](std::string_view name) {
    return FindField(known, name) != nullptr;
  };
  for (Word& word : *fields) {
    if (std::string text; Unquote(word.text, &text)) word.text = text;
    // In a written mask, the bits of roles have never meant anything.
    if (uint32_t mask = 0; word.name == "side" && ReadWord(word.text, &mask)) {
      word.text = std::to_string(mask % (1U << Partition::kFirstRoleBit));
    }
    if (word.name == "program" && has("victim")) word.name = "victim";
    if (word.name == "direction" && has("way")) word.name = "way";
    if (IsOneOf(word.name, {"length", "length_us"}) && has("down_us") &&
        !has("length_us")) {
      int64_t us = 0;
      if (!ReadTime(word.text, &us) ||
          (word.name == "length" && us != 0 && !HasTimeUnit(word.text))) {
        return Expected(word, kTimeForms);
      }
      word.name = "down_us";
    }
  }
  absl::Status status;
  for (const Word& stored : known) {
    Word* word = FindField(*fields, stored.name);
    if (word == nullptr || IsNumber(word->text)) continue;
    if (IsProcessNumber(stored)) {
      status.Update(ExpandProcess(word, nodes));
    } else if (IsOneOf(stored.name, {"side", "members"})) {
      status.Update(ExpandList(word, nodes, fields));
    } else if (stored.name == "cuts") {
      status.Update(ExpandCuts(word, nodes, fields));
    }
  }
  return status;
}

absl::Status ExpandPercentages(bool has_units, std::vector<Word>* fields) {
  for (Word& word : *fields) {
    if (!IsPerMillion(word.name)) continue;
    const bool is_rate = word.name.ends_with("_ppm");
    double percent = 0;
    int64_t parts = 0;
    if (word.text.ends_with('%') &&
        absl::SimpleAtod(word.text.substr(0, word.text.size() - 1), &percent) &&
        (is_rate ? std::abs(percent) <= 1e6 : percent >= 0 && percent <= 100)) {
      word.text = std::to_string(std::llround(percent * kPartsPerPercent));
    } else if (!ReadWord(word.text, &parts) ||
               (has_units && !is_rate && parts > 0 && parts <= 100)) {
      return Expected(word, "a percentage such as 2.5%");
    }
  }
  return absl::OkStatus();
}

std::optional<raft::Release> RemoveFormerLimits(std::vector<Word>* fields) {
  std::optional<raft::Release> oldest;
  std::erase_if(*fields, [&oldest](const Word& word) {
    std::string_view name = word.name;
    if (name.ends_with("_us")) name.remove_suffix(3);
    if (name == "bounds.node.attach_kinds") return true;
    const bool removed = IsOneOf(
        name, {"bounds.node.holder_wait", "bounds.node.snapshot_attempts"});
    int64_t value = 0;
    if (!ReadTime(word.text, &value) || value != 0) return removed;
    if (name == "bounds.node.work_per_turn") {
      oldest = raft::Release::k1_4;
    } else if (removed || IsOneOf(name, {"bounds.raft.read_fallback",
                                         "bounds.node.frame_progress_bytes"})) {
      oldest = oldest.value_or(raft::Release::k1_5);
    } else {
      return false;
    }
    return true;
  });
  return oldest;
}

bool IsEssentialField(std::string_view name) {
  return IsOneOf(name,
                 {"victim", "side", "members", "cuts", "from", "to", "first",
                  "second", "cut_us", "up_us", "length_us", "type"});
}

void MakeUnitsReadable(std::vector<Word>* fields) {
  for (auto& [name, text] : *fields) {
    int64_t number = 0;
    if (!ReadWord(text, &number)) continue;
    if (name.ends_with("_us")) {
      text = TimeText(number);
      // `tail` is another field.
      if (!name.ends_with("tail_us")) name.resize(name.size() - 3);
    } else if (IsPerMillion(name) && !name.ends_with("_ppm") &&
               number <= 100 * kPartsPerPercent) {
      text = absl::StrCat(static_cast<double>(number) / kPartsPerPercent, "%");
    }
  }
}

void MakeNodesReadable(uint32_t nodes, std::vector<Word>* fields) {
  const auto victim = [fields](std::string_view name) {
    const Word* word = FindField(*fields, name);
    return word == nullptr ? std::nullopt : ParseVictim(word->text);
  };
  bool lists_with = false;
  for (Word& word : *fields) {
    uint64_t number = 0;
    if (!ReadWord(word.text, &number)) continue;
    std::string text;
    if (IsProcessNumber(word)) {
      text = number < nodes ? absl::StrCat("n", number + 1)
                            : absl::StrCat("client", number - nodes);
    } else if (IsOneOf(word.name, {"side", "members"})) {
      text = ListText(number, victim("with"), nodes);
      lists_with = !text.empty();
    } else if (word.name == "cuts") {
      text = CutsText(number, victim("first").value_or(Victim()), nodes);
    }
    if (!text.empty()) word.text = text;
  }
  std::erase_if(*fields, [lists_with](const Word& word) {
    return lists_with && word.name == "with";
  });
}

}  // namespace raregistry::sim
