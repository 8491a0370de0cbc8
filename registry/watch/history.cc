#include "registry/watch/history.h"

#include <iterator>
#include <tuple>

#include "raft/base/check.h"
#include "raft/base/digest.h"

namespace raregistry::registry {
namespace {

using Change = std::pair<Revision, RegistrationChange>;  // and its registry

ChangeView AsView(const Change& change) {
  const RegistrationChange& of = change.second;
  ChangeView view{.registry = change.first,
                  .revision = of.revision,
                  .key = of.key,
                  .registration = ViewOf(of.registration),
                  .gone = of.gone};
  if (of.before.has_value()) view.before = ViewOf(*of.before);
  return view;
}

// Changes of one revision are told in this order: what is gone, then what
// stands, each in the order of processes, keys and revisions.
bool IsBefore(const Change& a, const Change& b) {
  const Registration& one = a.second.registration;
  const Registration& other = b.second.registration;
  const bool one_stands = a.second.gone == Reason::kNone;
  const bool other_stands = b.second.gone == Reason::kNone;
  return std::tie(one_stands, one.pid, a.first, a.second.key, one.revision) <
         std::tie(other_stands, other.pid, b.first, b.second.key,
                  other.revision);
}

uint64_t HashOf(Revision registry, std::string_view key) {
  raft::Digest digest;
  digest.Add(registry);
  digest.AddText(key);
  return digest.value();
}

}  // namespace

bool Matches(const Changes& asked, const ChangeView& change) {
  return asked.range.Has(change.key) &&
         (!asked.process || *asked.process == change.registration.pid);
}

// Two bits for each key: of 256 changes of other keys, one block in 270 says
// that it may have the key.
void History::Block::NoteKey(Revision registry, std::string_view key) {
  const uint64_t hash = HashOf(registry, key);
  for (const uint64_t bit : {hash % kBits, (hash >> 32) % kBits}) {
    keys_[bit / 64] |= uint64_t{1} << (bit % 64);
  }
}

bool History::Block::MayHave(Revision registry, std::string_view key) const {
  const uint64_t hash = HashOf(registry, key);
  const auto has = [this](uint64_t bit) {
    return (keys_[bit / 64] >> (bit % 64) & 1) != 0;
  };
  return has(hash % kBits) && has((hash >> 32) % kBits);
}

void History::Begin(Revision at) {
  *this = History(changes_max_, drops_max_, bytes_max_);
  begin_ = through_ = at;
}

void History::Append(const ChangeView& change) {
  CHECK_GT(change.revision, through_);
  if (blocks_.empty() || blocks_.back().changes.count() == kBlockChanges) {
    const size_t usual = blocks_.empty() ? 0 : blocks_.back().changes.bytes();
    blocks_.emplace_back().changes.Reserve(usual);
  } else if (blocks_.back().changes.bytes() + change.size() > kBlockBytes) {
    blocks_.emplace_back().changes.Reserve(kBlockBytes);
  }
  Block& block = blocks_.back();
  block.changes.Add(change);
  block.NoteKey(change.registry, change.key);
  ++size_;
  bytes_ += change.size();
}

std::vector<ChangeLog> History::Settle(const ChangeLog& changes,
                                       Revision through) {
  changes.ForEach([this](const ChangeView& change) {
    // Or it was forgotten before it was whole.
    if (change.revision > begin_) {
      CHECK_GT(change.revision, through_);
      Waiting& waiting = waiting_[change.revision];
      (change.early ? waiting.early : waiting.changes)
          .emplace_back(change.registry, change.ToChange());
      ++size_;
      bytes_ += change.size();
    }
    return true;
  });
  ForgetTooMany();
  std::vector<ChangeLog> settled;
  while (!waiting_.empty() && waiting_.begin()->first <= through) {
    settled.push_back(InOrder(std::move(waiting_.begin()->second)));
    waiting_.erase(waiting_.begin());
    settled.back().ForEach([this](const ChangeView& change) {
      --size_;  // until it is appended
      bytes_ -= change.size();
      return true;
    });
  }
  return settled;
}

ChangeLog History::InOrder(Waiting waiting) {
  std::sort(waiting.early.begin(), waiting.early.end(), IsBefore);
  std::vector<Change> all;
  all.reserve(waiting.changes.size() + waiting.early.size());
  std::merge(std::move_iterator(waiting.changes.begin()),
             std::move_iterator(waiting.changes.end()),
             std::move_iterator(waiting.early.begin()),
             std::move_iterator(waiting.early.end()), std::back_inserter(all),
             IsBefore);
  ChangeLog log;
  for (const Change& change : all) log.Add(AsView(change));
  return log;
}

void History::ForgetTooMany() {
  while (size_ > changes_max_ || (size_ > 0 && bytes() > bytes_max_)) {
    ForgetFirst();
  }
}

void History::AddEnded(const EndedIdentity& ended) {
  if (ended.ended <= begin_ ||
      !identities_.emplace(ended.session, ended.identity).second) {
    return;
  }
  ends_.emplace_back(ended.ended, ended.session);
  identity_bytes_ += ended.identity.bytes();
}

const ProgramIdentity* History::FindEnded(SessionId session) const {
  const auto found = identities_.find(session);
  return found == identities_.end() ? nullptr : &found->second;
}

// No change of a session is later than its end.
void History::ForgetIdentities() {
  while (!ends_.empty() && ends_.front().first <= begin_) {
    const auto found = identities_.find(ends_.front().second);
    identity_bytes_ -= found->second.bytes();
    identities_.erase(found);
    ends_.pop_front();
  }
}

const ProgramIdentity* History::IdentityFor(SessionId session,
                                            const FindIdentity& of_open) const {
  if (of_open == nullptr) return nullptr;
  const ProgramIdentity* const identity = of_open(session);
  return identity != nullptr ? identity : FindEnded(session);
}

// All changes of the first revision, or a watch that asks for it would get a
// part. AddDrop may have forgotten it already: begin_ never falls.
void History::ForgetFirst() {
  Revision first_revision;
  if (blocks_.empty()) {
    const auto first = waiting_.begin();
    for (const auto* changes : {&first->second.changes, &first->second.early}) {
      size_ -= changes->size();
      for (const Change& change : *changes) bytes_ -= AsView(change).size();
    }
    first_revision = first->first;
    waiting_.erase(first);
  } else {
    first_revision = blocks_.front().changes.first().revision;
    while (!blocks_.empty()) {
      ChangeLog& changes = blocks_.front().changes;
      const ChangeView first = changes.first();
      if (first.revision != first_revision) break;
      --size_;
      bytes_ -= first.size();
      changes.RemoveFirst();
      if (changes.empty()) blocks_.pop_front();
    }
  }
  begin_ = std::max(begin_, first_revision);
  through_ = std::max(through_, begin_);
  if (!ends_.empty()) ForgetIdentities();
}

void History::AddDrop(const std::string& name, Revision at) {
  dropped_[name] = at;
  if (dropped_.size() <= drops_max_) return;
  // A client that has not seen the oldest drop gets `compacted` and lists
  // again; otherwise that client would never learn of the drop.
  const auto oldest = std::min_element(
      dropped_.begin(), dropped_.end(),
      [](const auto& a, const auto& b) { return a.second < b.second; });
  begin_ = std::max(begin_, oldest->second);
  through_ = std::max(through_, begin_);
  dropped_.erase(oldest);
}

ReadReply History::Read(const Changes& asked, Revision registry,
                        size_t bytes_max, const FindIdentity& of_open) const {
  ReadReply reply;
  reply.revision = std::max(asked.after, through_);
  if (asked.after < begin_) {
    reply.error = Error::kCompacted;
    reply.detail = "changes";
    return reply;
  }
  size_t bytes = 0;
  uint64_t skip = asked.skip;
  size_t whole = 0;  // changes of whole revisions
  Revision at;       // the revision of the changes behind them
  SessionId last_session;
  // False: the answer is full.
  const auto take = [&](const ChangeView& change) {
    if (change.revision <= asked.after || change.registry != registry ||
        !Matches(asked, change)) {
      return true;
    }
    if (skip > 0) {
      --skip;
      return true;
    }
    if (change.revision != at) whole = reply.changes.size();
    at = change.revision;
    // An identity is counted again for each run of its session's changes.
    const SessionId session = change.registration.pid.session;
    if (std::exchange(last_session, session) != session) {
      const ProgramIdentity* const identity = IdentityFor(session, of_open);
      if (identity != nullptr) bytes += identity->bytes();
    }
    bytes += change.size();
    if (bytes <= bytes_max || reply.changes.empty()) {
      reply.changes.push_back(change.ToChange());
      return true;
    }
    // A revision goes into one answer, unless it alone is too much for it.
    if (whole > 0) {
      reply.changes.resize(whole);
      reply.revision = reply.changes.back().revision;
    } else {
      reply.more = true;
      reply.revision = at;
    }
    return false;
  };
  auto block = std::partition_point(
      blocks_.begin(), blocks_.end(),
      [&asked](const Block& one) { return one.changes.last() <= asked.after; });
  for (; block != blocks_.end(); ++block) {
    if (asked.range.one() && !block->MayHave(registry, asked.range.from)) {
      continue;
    }
    if (!block->changes.ForEach(take)) break;
  }
  for (const RegistrationChange& change : reply.changes) {
    const SessionId session = change.registration.pid.session;
    if (const ProgramIdentity* identity = IdentityFor(session, of_open)) {
      AddIdentity(session, *identity, &reply.identities);
    }
  }
  return reply;
}

void History::AddCause(Revision at, RemovalCause cause) {
  causes_.erase(causes_.begin(), causes_.upper_bound(begin_));
  causes_[at] = cause;
}

ReadReply History::ReadNewest(const Changes& asked, Revision registry,
                              size_t bytes_max,
                              const FindIdentity& of_open) const {
  constexpr size_t kNoteBytes = 16;
  ReadReply reply{.revision = through_,
                  .history = HistoryPage{.begin = begin_}};
  if (DroppedSince(asked.registry, begin_)) {
    reply.history->begin = dropped_.at(asked.registry);
  }
  const Revision through =
      asked.through == Revision() ? through_ : asked.through;
  const size_t limit = std::min(asked.newest, kHistoryPageMax);
  uint64_t skip = asked.skip;
  size_t bytes = 0;
  std::vector<ChangeView> matching;
  for (auto block = blocks_.rbegin(); block != blocks_.rend(); ++block) {
    if (block->changes.first().revision > through ||
        (asked.range.one() && !block->MayHave(registry, asked.range.from))) {
      continue;
    }
    block->changes.ForEach([&](const ChangeView& change) {
      if (change.revision > begin_ && change.revision <= through &&
          change.registry == registry && Matches(asked, change)) {
        matching.push_back(change);
      }
      return true;
    });
    const uint64_t skipped = std::min<uint64_t>(skip, matching.size());
    skip -= skipped;
    for (matching.resize(matching.size() - skipped); !matching.empty();
         matching.pop_back()) {
      const ChangeView& change = matching.back();
      const SessionId session = change.registration.pid.session;
      const ProgramIdentity* const identity = IdentityFor(session, of_open);
      bytes += change.size() + kNoteBytes +
               (identity != nullptr ? identity->bytes() : 0);
      reply.more = reply.changes.size() == limit ||
                   (bytes > bytes_max && !reply.changes.empty());
      if (reply.more) return reply;
      reply.changes.push_back(change.ToChange());
      const auto noted = change.gone == Reason::kSessionEnded
                             ? causes_.find(change.revision)
                             : causes_.end();
      reply.history->notes.push_back(
          {noted != causes_.end()
               ? noted->second
               : RemovalCauseOf(change.gone, /*by_holder=*/true)});
      if (identity != nullptr) {
        AddIdentity(session, *identity, &reply.identities);
      }
    }
  }
  return reply;
}

History::History(uint64_t changes_max, uint64_t drops_max, uint64_t bytes_max)
    : changes_max_(changes_max), drops_max_(drops_max), bytes_max_(bytes_max) {}

bool History::DroppedSince(const std::string& name, Revision after) const {
  const auto found = dropped_.find(name);
  return found != dropped_.end() && after < found->second;
}

}  // namespace raregistry::registry
