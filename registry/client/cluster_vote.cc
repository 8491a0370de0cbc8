#include "registry/client/cluster_vote.h"

#include <algorithm>
#include <functional>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "raft/base/digest.h"

namespace raregistry::registry {
namespace {

bool IsFounded(const ClusterIds& ids) {
  return ids.founding != raft::FoundingId();
}

std::string Describe(const ClusterIds& ids) {
  return absl::StrCat("cluster ",
                      absl::Hex(ids.cluster.value(), absl::kZeroPad16),
                      " with the founding ID ",
                      absl::Hex(ids.founding.value(), absl::kZeroPad16));
}

}  // namespace

ClusterVote::ClusterVote(const ClientOptions& options)
    : dial_timeout_(options.dial_timeout),
      pause_{options.backoff_min,
             raft::Duration(options.backoff_max.value() / 2)},
      election_max_(
          std::min(kElectionMax, raft::Duration(options.deadline.value() / 2))),
      seed_(options.seed) {
  if (!options.compares_endpoints) {
    return;
  }
  Learn(options.endpoints, {});
  endpoints_ = voters_.size();
  if (endpoints_ < 2) {
    voters_.clear();
  }
}

void ClusterVote::Learn(const std::vector<std::string>& addresses,
                        raft::FoundingId founding) {
  learned_ = founding;
  for (const std::string& address : addresses) {
    if (!address.empty() &&
        !std::ranges::contains(voters_, address, &Voter::address)) {
      voters_.push_back({address});
    }
  }
}

bool ClusterVote::HasLost(raft::FoundingId founding) const {
  return std::ranges::any_of(voters_, [founding](const Voter& voter) {
    return voter.lost && voter.ids->founding == founding;
  });
}

raft::Time ClusterVote::NextDeadline(bool wanted) const {
  const raft::Time expiry =
      probes_.empty() ? raft::Time::Never() : probes_.begin()->second.until;
  if (!open() || (!in_round() && !wanted)) {
    return expiry;
  }
  return std::min(expiry, in_round() ? round_end_ : next_round_);
}

bool ClusterVote::Advance(raft::Time now, bool wanted, LinkId* last_link,
                          ClientEffects* effects) {
  while (!probes_.empty() && probes_.begin()->second.until <= now) {
    effects->push_back(CloseLink{probes_.extract(probes_.begin()).key()});
  }
  if (!open()) {
    return false;
  }
  if (!in_round()) {
    if (wanted && now >= next_round_) {
      BeginRound(now, last_link, effects);
    }
    return false;
  }
  const std::vector<Candidate> candidates = Count();
  if (Wins(now, candidates)) {
    choice_ = candidates.front().ids;
    address_ = candidates.front().addresses.front();
    trouble_.clear();
    ReportLosers(effects);
    return true;
  }
  if (now >= round_end_) {
    EndRound(now, candidates);
  }
  return false;
}

void ClusterVote::BeginRound(raft::Time now, LinkId* last_link,
                             ClientEffects* effects) {
  // A TLS handshake with a distant node can outlast the usual timeout.
  const raft::Time until = now + raft::Duration(4 * dial_timeout_.value());
  // A contender that has stopped responding may only be restarting, so it
  // counts as being in an election.
  const bool contested = Count().size() > 1;
  for (size_t i = 0; i < voters_.size(); ++i) {
    voters_[i] = {.address = std::move(voters_[i].address),
                  .ids = contested ? voters_[i].ids : std::nullopt};
    probes_[++*last_link] = {i, until};
    effects->push_back(OpenLink{*last_link, voters_[i].address, /*probe=*/true,
                                /*only_identifies=*/true});
  }
  round_end_ = now + dial_timeout_;
}

void ClusterVote::EndRound(raft::Time now,
                           const std::vector<Candidate>& candidates) {
  const int64_t pause = pause_.Doubled(rounds_++).value();
  const uint64_t jitter = raft::Mix(seed_, rounds_) % (pause / 2 + 1);
  next_round_ = now + raft::Duration(pause - static_cast<int64_t>(jitter));
  round_end_ = raft::Time::Never();
  const size_t most = candidates.empty() ? 0 : candidates.front().votes;
  // Otherwise a later election in one cluster would end a tie at once.
  if (most == 0 || (candidates.size() > 1 && candidates[1].votes == most)) {
    election_end_ = raft::Time::Never();
  }
  leaderless_ = most == 0 && std::ranges::all_of(candidates, [&](auto& one) {
                  return one.ids.Matches(candidates.front().ids);
                });
  if (leaderless_) {
    trouble_ = candidates.empty()
                   ? ""
                   : candidates.front().addresses.front() + " knows no leader";
    return;
  }
  trouble_ = "the endpoints lead to different clusters, and none has the most";
  for (const Candidate& candidate : candidates) {
    absl::StrAppend(&trouble_, "; ", Describe(candidate.ids), " is at ",
                    absl::StrJoin(candidate.addresses, ", "));
  }
  trouble_ += "; correct the endpoints";
}

void ClusterVote::OnOpened(raft::Time now, const LinkOpened& event,
                           ClientEffects* effects) {
  if (leaderless_ && !event.leaderless) {
    leaderless_ = false;
    next_round_ = now;
    if (!probes_.contains(event.link)) {
      round_end_ = raft::Time::Never();  // Its results are outdated.
    }
  }
  const auto probe = probes_.extract(event.link);
  if (probe.empty()) {
    return;
  }
  effects->push_back(CloseLink{event.link});
  // The wait for the others begins with the first response, and again with the
  // first response that counts.
  const bool first = std::ranges::none_of(voters_, [&](const Voter& other) {
    return other.ids.has_value() && (other.has_leader || event.leaderless);
  });
  if (first && in_round()) {
    round_end_ = now + kSilenceMax;
  }
  if (!event.leaderless) {
    election_end_ = std::min(election_end_, now + election_max_);
  }
  Voter& voter = voters_[probe.mapped().voter];
  if (!voter.lost) {
    voter.ids = ClusterIds{event.cluster, event.founding};
    voter.has_leader = !event.leaderless;
  }
  Settle(now, &voter);
  if (choice_.has_value()) {
    ReportLosers(effects);
  }
}

void ClusterVote::OnClosed(raft::Time now, const LinkClosed& event) {
  if (const auto probe = probes_.extract(event.link); !probe.empty()) {
    Settle(now, &voters_[probe.mapped().voter]);
  }
}

void ClusterVote::Settle(raft::Time now, Voter* voter) {
  voter->settled = true;
  if (in_round() && std::ranges::all_of(voters_, &Voter::settled)) {
    round_end_ = now;
  }
}

void ClusterVote::Close(ClientEffects* effects) {
  for (const auto& [link, probe] : std::exchange(probes_, {})) {
    effects->push_back(CloseLink{link});
  }
}

std::vector<ClusterVote::Candidate> ClusterVote::Count() const {
  const std::span<const Voter> all(voters_);
  // A node has no founding ID while it is empty, or if release 1.0 created its
  // cluster. An empty node of release 1.8 claims to know a leader.
  const auto is_empty = [all](const Voter& voter) {
    return !IsFounded(*voter.ids) &&
           std::ranges::any_of(all, [&voter](const Voter& other) {
             return other.has_leader && IsFounded(*other.ids) &&
                    other.ids->Matches(*voter.ids);
           });
  };
  std::vector<Candidate> candidates;
  const auto candidate_of = [&candidates](const Voter& voter) {
    const auto found =
        std::ranges::find(candidates, *voter.ids, &Candidate::ids);
    return found != candidates.end() ? found
                                     : candidates.insert(found, {*voter.ids});
  };
  for (const Voter& voter : all.first(endpoints_)) {
    if (voter.ids.has_value() && !is_empty(voter)) {
      const auto candidate = candidate_of(voter);
      candidate->addresses.push_back(voter.address);
      candidate->votes += voter.has_leader ? 1 : 0;
    }
  }
  for (const Voter& member : all.subspan(endpoints_)) {
    if (member.has_leader && member.ids->founding == learned_) {
      const auto candidate = candidate_of(member);
      if (candidate->addresses.empty()) {
        candidate->addresses.push_back(member.address);
      }
      candidate->votes = std::max<size_t>(candidate->votes, 1);
    }
  }
  std::ranges::stable_sort(candidates, std::greater(), &Candidate::votes);
  return candidates;
}

bool ClusterVote::Wins(raft::Time now,
                       const std::vector<Candidate>& candidates) const {
  if (candidates.empty()) {
    return false;
  }
  const Candidate& best = candidates.front();
  // If all endpoints agree, no leader could change the result.
  if (IsFounded(best.ids) &&
      (2 * best.votes > endpoints_ || best.addresses.size() == endpoints_)) {
    return true;
  }
  const auto contends = [&](const Candidate& other) {
    return other.votes == best.votes ||
           (IsFounded(other.ids) && other.addresses.size() >= best.votes &&
            now < election_end_);
  };
  return now >= round_end_ && best.votes > 0 &&
         std::none_of(candidates.begin() + 1, candidates.end(), contends);
}

void ClusterVote::ReportLosers(ClientEffects* effects) {
  for (Voter& voter : std::span(voters_).first(endpoints_)) {
    if (voter.ids.has_value() && !voter.ids->Matches(*choice_) &&
        !std::exchange(voter.lost, true)) {
      effects->push_back(EndpointsDisagree{absl::StrCat(
          "the endpoints lead to different clusters: this client uses the "
          "cluster at ",
          address_, ", but ", voter.address,
          " belongs to another; correct the endpoints, and set "
          "RAREGISTRY_CLUSTER_ID")});
    }
  }
}

}  // namespace raregistry::registry
