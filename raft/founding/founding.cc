#include "raft/founding/founding.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"
#include "raft/base/digest.h"

namespace raregistry::raft {
namespace {

bool Contains(const std::vector<NodeId>& nodes, NodeId node) {
  return std::ranges::contains(nodes, node);
}

bool Names(const Founders& founders, NodeId node, DiskId disk) {
  const Founder* founder = FindFounder(founders, node);
  return founder != nullptr && founder->disk == disk;
}

}  // namespace

Founding::Founding(Options options, DiskRecord record)
    : options_(std::move(options)), record_(std::move(record)) {
  CHECK(Contains(options_.list, options_.self));
  Advance();
}

DiskId Founding::AnotherDisk() const {
  const uint64_t id =
      Mix(options_.boot, record_.disk.value(), questions_, options_.self.slot);
  return DiskId(std::max<uint64_t>(id, 1));
}

void Founding::Stored() {
  CHECK(storing_.has_value());
  if (storing_->founders != record_.founders) hold_.clear();
  if (storing_->disk != record_.disk) agreed_.clear();
  record_ = *std::exchange(storing_, std::nullopt);
  question_ = 0;
  asks_.clear();
  Advance();
}

FounderSays Founding::Say() const {
  FounderSays says{.disk = record_.disk,
                   .list = options_.list,
                   .founders = record_.founders,
                   .question = question_,
                   .asks = asks_,
                   .absent = options_.absent,
                   .founded = founded()};
  for (const auto& [node, question] : agreed_) {
    says.agrees.push_back({node, question});
  }
  return says;
}

void Founding::Hear(NodeId from, const FounderSays& says) {
  if (ended_ || from == options_.self) return;
  heard_[from] = {.says = says};
  if (says.question != 0 && Agrees(says)) agreed_[from] = says.question;
  if (Names(record_.founders, from, says.disk) &&
      says.founders == record_.founders && !Contains(hold_, from)) {
    hold_.push_back(from);  // which stays true
  }
  if (says.founded) HearFounded(IdOf(says.founders));
  Advance();
}

void Founding::HearBlankOldRelease(NodeId from) {
  if (ended_ || heard_.contains(from)) return;
  heard_[from] = {.says = {.list = options_.list}, .old_release = true};
  Advance();
}

void Founding::HearFounded(FoundingId cluster) {
  if (ended_ || record_.founded || storing_.has_value() ||
      record_.founders.empty() || cluster != record_.cluster) {
    return;
  }
  storing_ = record_;
  storing_->founded = true;
}

void Founding::Lose(NodeId node) { heard_.erase(node); }

void Founding::Miss(NodeId node) {
  if (!Contains(options_.absent, node) || Contains(missed_, node)) return;
  missed_.push_back(node);
  Advance();
}

// A node that is about to store another set agrees to nothing, because its
// response would refer to a set that it no longer holds.
bool Founding::Agrees(const FounderSays& says) const {
  if (storing_.has_value() || stands_ ||
      !Names(says.asks, options_.self, record_.disk)) {
    return false;
  }
  if (!record_.founders.empty()) {
    return !says.founders.empty() || says.asks == record_.founders;
  }
  return says.list == options_.list &&
         std::ranges::all_of(options_.list, [&says](NodeId node) {
           return FindFounder(says.asks, node) != nullptr ||
                  Contains(says.absent, node);
         });
}

// The disks that are currently present, or nullopt if a listed node is missing.
std::optional<Founders> Founding::Candidates() const {
  Founders founders;
  for (const NodeId node : options_.list) {
    if (node == options_.self) {
      founders.push_back({node, record_.disk});
      continue;
    }
    const auto heard = heard_.find(node);
    if (heard == heard_.end()) {
      // A set that is stored is not made smaller by the operator's word.
      if (record_.founders.empty() && Contains(missed_, node)) continue;
      return std::nullopt;
    }
    founders.push_back({node, heard->second.says.disk});
  }
  return founders;
}

bool Founding::Answered(const Founder& founder) const {
  if (founder.node == options_.self) return true;
  const auto heard = heard_.find(founder.node);
  if (heard == heard_.end() || heard->second.says.disk != founder.disk) {
    return false;
  }
  const FounderSays::Agreement agreement{options_.self, question_};
  return heard->second.old_release ||
         std::ranges::contains(heard->second.says.agrees, agreement);
}

// A node of release 1.0 holds no set; that it was blank is all there is.
bool Founding::AllHold() const {
  return std::ranges::all_of(record_.founders, [this](const Founder& founder) {
    return founder.node == options_.self || founder.disk == DiskId(0) ||
           Contains(hold_, founder.node);
  });
}

void Founding::Advance() {
  if (ended_ || stands_ || storing_.has_value()) return;
  if (record_.founders.empty()) {
    for (const auto& [node, heard] : heard_) {
      const Founders& founders = heard.says.founders;
      if (!Names(founders, options_.self, record_.disk)) continue;
      storing_ = DiskRecord{.disk = record_.disk,
                            .cluster = IdOf(founders),
                            .founders = founders};
      return;
    }
  } else if (!record_.founded && AllHold()) {
    storing_ = record_;
    storing_->founded = true;
    return;
  }
  Ask();
}

void Founding::Ask() {
  const std::optional<Founders> candidates = Candidates();
  if (!candidates.has_value() || *candidates == record_.founders) {
    question_ = 0;
    asks_.clear();
    return;
  }
  if (asks_ != *candidates) {
    asks_ = *candidates;
    // A new number keeps responses to an earlier proposal of the same set from
    // counting for this proposal.
    question_ = std::max<uint64_t>(Mix(options_.boot, ++questions_), 1);
  }
  if (!std::ranges::all_of(
          asks_, [this](const Founder& one) { return Answered(one); })) {
    return;
  }
  if (record_.founders.empty()) {
    storing_ = DiskRecord{
        .disk = record_.disk, .cluster = IdOf(asks_), .founders = asks_};
  } else {
    storing_ = DiskRecord{.disk = AnotherDisk()};
  }
}

Founding::Waits Founding::waits() const {
  Waits waits;
  if (ended_ || founded()) return waits;
  for (const NodeId node : options_.list) {
    if (node == options_.self || Contains(options_.absent, node)) continue;
    const auto heard = heard_.find(node);
    if (heard == heard_.end()) {
      waits.silent.push_back(node);
    } else if (heard->second.says.list != options_.list) {
      waits.other_list.push_back(node);
    }
    if (heard != heard_.end() && heard->second.says.founders.empty() &&
        !heard->second.old_release) {
      waits.blank.push_back(node);
    }
    if (heard != heard_.end() && question_ != 0 &&
        !Answered({node, heard->second.says.disk})) {
      waits.unanswered.push_back(node);
    }
  }
  return waits;
}

}  // namespace raregistry::raft
