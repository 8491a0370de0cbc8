#include "registry/state/session.h"

#include <utility>

#include "raft/base/check.h"

namespace raregistry::registry {
namespace {

// A map node with a reply, and the allocator's overhead.
constexpr uint64_t kKeptReplyBytes = 320;

}  // namespace

uint64_t TextBytesOf(const Value& value) {
  const auto* text = std::get_if<std::string>(&value);
  return text == nullptr ? 0 : text->size();
}

uint64_t TextBytesOf(const CommandReply& reply) {
  uint64_t bytes = reply.current ? TextBytesOf(reply.current->value) : 0;
  if (reply.previous) bytes += TextBytesOf(*reply.previous);
  for (const CallConflict& conflict : reply.conflicts) {
    bytes += sizeof(conflict) + conflict.response.size();
  }
  return bytes;
}

const CommandReply* Session::FindReply(Sequence sequence) const {
  if (replies_.empty() || replies_.rbegin()->first < sequence) return nullptr;
  const auto found = replies_.find(sequence);
  return found == replies_.end() ? nullptr : &found->second.reply;
}

void Session::KeepReply(Sequence sequence, const CommandReply& reply,
                        const StateDigest& digest) {
  CHECK_GE(sequence, low_water_);
  CHECK_LT(sequence - low_water_, kReplyWindow);
  const size_t kept = replies_.size();
  replies_.try_emplace(replies_.end(), sequence, KeptReply{reply, digest});
  CHECK_EQ(replies_.size(), kept + 1);
  replies_digest_ += digest;
  reply_bytes_ += kKeptReplyBytes + TextBytesOf(reply);
}

StateDigest Session::RaiseLowWater(Sequence mark) {
  StateDigest forgotten;
  if (mark <= low_water_) return forgotten;
  low_water_ = mark;
  while (KeepsReplyBelow(mark)) {
    reply_bytes_ -=
        kKeptReplyBytes + TextBytesOf(replies_.begin()->second.reply);
    forgotten += replies_.begin()->second.digest;
    replies_.erase(replies_.begin());
  }
  replies_digest_ -= forgotten;
  return forgotten;
}

void Session::CountIn(Revision registry, const StateDigest& share) {
  ++registration_count_;
  has_registered_ = true;
  registrations_digest_ += share;
  ++counts_[registry];
}

void Session::CountOut(Revision registry, const StateDigest& share) {
  const auto count = counts_.find(registry);
  CHECK(count != counts_.end());
  if (--count->second == 0) counts_.erase(count);
  --registration_count_;
  registrations_digest_ -= share;
}

void Session::ChangeShare(const StateDigest& before, const StateDigest& after) {
  registrations_digest_ -= before;
  registrations_digest_ += after;
}

void Session::AddHolding(Record* record) {
  // Programs often name things in order, and a snapshot is read in order.
  const size_t before = holdings_.size();
  holdings_.insert(holdings_.end(), {record->pid().local, record});
  CHECK_EQ(holdings_.size(), before + 1);
}

void Session::RemoveHolding(const Record& record) {
  const Bound bound{record.pid().local, record.registry(), record.key(),
                    record.revision()};
  CHECK_EQ(holdings_.erase(bound), 1u);
}

std::vector<Record*> Session::HoldingsUnder(uint64_t process, Revision registry,
                                            std::string_view key) const {
  std::vector<Record*> records;
  for (auto it =
           holdings_.lower_bound(Bound{process, registry, key, Revision(0)});
       it != holdings_.end() && it->process == process &&
       it->record->registry() == registry && it->record->key() == key;
       ++it) {
    records.push_back(it->record);
  }
  return records;
}

const Record* Session::FirstHolding(uint64_t process) const {
  const auto holding = holdings_.lower_bound(Bound{.process = process});
  return holding != holdings_.end() && holding->process == process
             ? holding->record
             : nullptr;
}

bool Session::IsActive(uint64_t process) const {
  if (FirstHolding(process) != nullptr) return true;
  const auto place = places_.lower_bound({.process = process});
  return place != places_.end() && place->process == process;
}

std::vector<Record*> Session::TakeHoldings(uint64_t process) {
  std::vector<Record*> records;
  const auto first = holdings_.lower_bound(Bound{.process = process});
  auto end = first;
  for (; end != holdings_.end() && end->process == process; ++end) {
    records.push_back(end->record);
  }
  holdings_.erase(first, end);
  return records;
}

bool Session::HoldsMoreThan(uint64_t process, uint64_t count) const {
  if (holdings_.size() <= count) return false;
  auto it = holdings_.lower_bound(Bound{.process = process});
  for (; it != holdings_.end() && it->process == process; ++it) {
    if (count-- == 0) return true;
  }
  return false;
}

std::pair<Session::Holdings::iterator, Session::Holdings::iterator>
Session::RangeOf(uint64_t process) {
  return {holdings_.lower_bound(Bound{.process = process}),
          holdings_.lower_bound(
              Bound{.process = process, .registry = Revision(UINT64_MAX)})};
}

void Session::MoveHoldings(Holdings::iterator first, Holdings::iterator end,
                           StateDigest (*share_of)(const Record&),
                           Session* to) {
  for (auto it = first; it != end; ++it) {
    const StateDigest share = share_of(*it->record);
    CountOut(it->record->registry(), share);
    to->CountIn(it->record->registry(), share);
    to->AddHolding(it->record);
  }
  holdings_.erase(first, end);
}

Session Session::SplitOff(uint64_t process,
                          StateDigest (*share_of)(const Record&)) {
  Session part("", ttl_);
  const auto [first, end] = RangeOf(process);
  auto own = first;
  for (auto other = holdings_.begin(); own != end; ++own, ++other) {
    if (other == first) other = end;
    if (other == holdings_.end()) break;
  }
  if (own == end) {
    MoveHoldings(first, end, share_of, &part);
    return part;
  }
  std::swap(holdings_, part.holdings_);
  std::swap(counts_, part.counts_);
  std::swap(registration_count_, part.registration_count_);
  std::swap(registrations_digest_, part.registrations_digest_);
  part.MoveHoldings(part.holdings_.begin(), part.RangeOf(process).first,
                    share_of, this);
  part.MoveHoldings(part.RangeOf(process).second, part.holdings_.end(),
                    share_of, this);
  return part;
}

Record* Session::TakeOne() {
  if (holdings_.empty()) return nullptr;
  Record* const record = holdings_.begin()->record;
  holdings_.erase(holdings_.begin());
  return record;
}

Session::Session(std::string nonce, raft::Duration ttl)
    : nonce_(std::move(nonce)), ttl_(ttl) {}

void Session::set_identity(ProgramIdentity identity) {
  identity_ = std::make_shared<const ProgramIdentity>(std::move(identity));
}

}  // namespace raregistry::registry
