#include "sim/checkers/derived_log.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <utility>

#include "sim/checkers/log/checker_text.h"

namespace raregistry::sim {
namespace {

// A value that is in force from each index on.
template <typename T>
using FromIndex = std::map<raft::Index, T>;

// Returns nullptr if nothing is known of that index.
template <typename T>
const T* InForceAt(const FromIndex<T>& values, raft::Index index) {
  const auto later = values.upper_bound(index);
  return later == values.begin() ? nullptr : &std::prev(later)->second;
}

// Collects the private fields of Raft that follow from its log, as a checkpoint
// visits them.
struct DerivedFields {
  static constexpr bool kReads = false;
  static uint32_t layout() { return UINT32_MAX; }

  void operator()(const auto& /*commit_or_uncommitted_entries*/) {}
  void operator()(const raft::Membership& /*first_members*/, bool /*founded*/,
                  const auto& configured, bool is_joint, bool voted_before,
                  bool votes, bool has_promotable, bool /*may_campaign*/,
                  const auto& set_versions, const auto&... /*others*/) {
    for (const auto& one : configured) members[one.index] = one.members;
    for (const auto& one : set_versions) versions[one.index] = one.version;
    joint = is_joint;
    votes_before = voted_before;
    votes_after = votes;
    promotable = has_promotable;
  }

  FromIndex<raft::Membership> members;
  FromIndex<raft::Version> versions;
  bool joint = false;
  bool votes_before = false;
  bool votes_after = false;
  bool promotable = false;
};

std::string WhyWrongFlags(const raft::Raft& raft, const DerivedFields& fields) {
  const raft::Membership& members = raft.members();
  const raft::Member* found = members.Find(raft.config().self);
  const raft::Member self = found == nullptr ? raft::Member() : *found;
  if (fields.joint != members.joint()) return "whether a change is joint";
  if (fields.votes_before != (self.before == raft::Standing::kVoter) ||
      fields.votes_after != (self.after == raft::Standing::kVoter)) {
    return "whether it votes";
  }
  if (fields.promotable !=
      std::ranges::any_of(members.members, &raft::Member::promote)) {
    return "whether a learner awaits its promotion";
  }
  return "";
}

// The members of the previous configuration stay peers, without a standing,
// while Raft keeps that configuration.
std::string WhyWrongPeers(const raft::Raft& raft, const DerivedFields& fields) {
  std::map<raft::NodeId, raft::Member> peers;
  bool may_campaign = false;
  for (const auto& [index, members] : fields.members) {
    for (const raft::Member& member : members.members) {
      raft::Member& peer = peers[member.node] = member;
      may_campaign |= member.node == raft.config().self &&
                      (member.before == raft::Standing::kVoter ||
                       member.after == raft::Standing::kVoter);
      if (index == raft.members_index()) continue;
      peer.before = peer.after = raft::Standing::kNone;
    }
  }
  if (raft.may_campaign() != (may_campaign && raft.config().founded)) {
    return "whether it may campaign";
  }
  peers.erase(raft.config().self);
  const auto same = [](const raft::Peer& peer, const auto& expected) {
    const raft::Member& member = expected.second;
    return peer.id == member.node && peer.before == member.before &&
           peer.after == member.after && peer.contact == member.contact;
  };
  return std::ranges::equal(raft.peers(), peers, same) ? "" : "its peers";
}

// A truncation can end the log at any index from the commit index on, so the
// values at all those indexes matter.
template <typename T>
bool AgreeFrom(raft::Index first, const FromIndex<T>& kept,
               const FromIndex<T>& rebuilt) {
  const auto agree_at = [&](const auto& change) {
    const raft::Index index = std::max(first, change.first);
    const T* expected = InForceAt(rebuilt, index);
    const T* found = InForceAt(kept, index);
    return expected == nullptr || (found != nullptr && *found == *expected);
  };
  return std::ranges::all_of(kept, agree_at) &&
         std::ranges::all_of(rebuilt, agree_at);
}

std::string WrongPartOf(const raft::Raft& raft, const LogPrefix& prefix,
                        const LoggedEntries& logged, raft::Index committed) {
  const raft::Index base = raft.base().index;
  FromIndex<raft::Membership> members;
  if (prefix.members.has_value()) members[base] = *prefix.members;
  FromIndex<raft::Version> versions = {{base, prefix.version}};
  for (raft::Index i = base + 1; i <= raft.last_index(); ++i) {
    const raft::Entry& entry = logged.At(raft, i);
    if (entry.index != i || entry.term != raft.TermAt(i)) {
      return "the term at index " + Text(i);
    }
    if (entry.kind == raft::EntryKind::kConfig) {
      members[i] = raft::DecodeMembership(entry.payload.view()).value();
    } else if (entry.kind == raft::EntryKind::kVersion) {
      const raft::Version before = versions.rbegin()->second;
      versions[i] =
          std::max(before, raft::DecodeVersion(entry.payload.view()).value());
    }
  }
  DerivedFields fields;
  raft::Raft copy = raft;
  copy.EachField(fields);
  // A snapshot omits members that equal the initial members, and a node that
  // has joined does not know those.
  const auto& [first, oldest] = *fields.members.begin();
  if (oldest.members.empty() && raft.config().members.members.empty()) {
    members.erase(members.begin(), members.upper_bound(first));
  }
  // After a restart, the node's commit index lags behind the configurations
  // that it keeps. The oldest of them must be committed.
  if (first > committed ||
      !AgreeFrom(std::max(raft.commit(), first), fields.members, members)) {
    return "the members";
  }
  if (!AgreeFrom(std::max(raft.commit(), raft.snapshot().index),
                 fields.versions, versions)) {
    return "the cluster version";
  }
  const std::string flag = WhyWrongFlags(raft, fields);
  return flag.empty() ? WhyWrongPeers(raft, fields) : flag;
}

}  // namespace

std::string WhyNotOfLog(const raft::Raft& raft, const LogPrefix& prefix,
                        const LoggedEntries& logged, raft::Index committed) {
  const std::string part = WrongPartOf(raft, prefix, logged, committed);
  return part.empty() ? "" : "its Raft log contradicts it about " + part;
}

}  // namespace raregistry::sim
