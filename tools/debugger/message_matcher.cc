#include "tools/debugger/message_matcher.h"

#include <algorithm>
#include <cstdlib>
#include <unordered_map>
#include <variant>

#include "raft/base/digest.h"

namespace raregistry::tools {

namespace {

// The sender's recording has only the checksums of a snapshot's slices.
uint64_t Fingerprint(const raft::Message& message) {
  const auto* whole = std::get_if<raft::SnapshotRequest>(&message);
  if (whole == nullptr) return raft::DigestOf(message);
  raft::SnapshotRequest piece = *whole;
  piece.payload = {};
  for (raft::SnapshotSlice& slice : piece.more) slice.payload = {};
  return raft::DigestOf(piece);
}

// Maps each digest to its letter, or to null if several letters have it.
template <typename Letter>
auto UniqueLetters(const std::vector<Letter>& letters) {
  std::unordered_map<uint64_t, const Letter*> unique;
  for (const Letter& letter : letters) {
    const auto [found, added] = unique.try_emplace(letter.digest, &letter);
    if (!added) found->second = nullptr;
  }
  return unique;
}

}  // namespace

void MessageMatcher::OnStep(const Place& place, raft::Time at,
                            const registry::Event& event,
                            const registry::Effects& effects) {
  Counts& counts = counts_[place.member];
  if (const auto* receive = std::get_if<raft::Receive>(&event)) {
    links_[{receive->from, place.member}].received.push_back(
        {Fingerprint(receive->message), counts.received++, place, at,
         std::holds_alternative<raft::AppendRequest>(receive->message)});
    const auto note = [&](const auto* beat) {
      if (beat == nullptr) return;
      heartbeats_[place.member].try_emplace({beat->term, beat->round}, at);
    };
    note(std::get_if<raft::Heartbeat>(&receive->message));
    note(std::get_if<raft::HeartbeatReply>(&receive->message));
  }
  for (const registry::Effect& effect : effects) {
    const auto* send = std::get_if<raft::Send>(&effect);
    if (send == nullptr) continue;
    links_[{place.member, send->to}].sent.push_back(
        {Fingerprint(send->message), counts.sent++, place, at});
  }
}

// Messages get lost, and only an append can be overtaken.
template <typename F>
void MessageMatcher::ForEachArrived(const Link& link, F&& f) {
  std::unordered_map<uint64_t, std::vector<size_t>> places;
  for (size_t i = link.sent.size(); i > 0; --i) {
    places[link.sent[i - 1].digest].push_back(i - 1);
  }
  size_t next_append = 0;
  size_t next_other = 0;
  for (const Letter& received : link.received) {
    const auto found = places.find(received.digest);
    if (found == places.end()) continue;
    std::vector<size_t>& rest = found->second;  // the first one is the last
    const bool overtaken =
        received.append && !rest.empty() && rest.front() < next_other;
    const size_t next = overtaken ? next_append : next_other;
    while (!rest.empty() && rest.back() < next) rest.pop_back();
    while (rest.size() > 1 && link.sent[rest.back()].at < received.earliest) {
      rest.pop_back();
    }
    if (rest.empty() || link.sent[rest.back()].at > received.latest) continue;
    next_other = std::max(next_other, rest.back() + 1);
    if (received.append) next_append = rest.back() + 1;
    f(link.sent[rest.back()], received);
  }
}

std::map<raft::NodeId, Matches> MessageMatcher::Match() const {
  std::map<raft::NodeId, Matches> matches;
  for (const auto& [member, counts] : counts_) {
    matches[member].arrived.resize(counts.sent);
    matches[member].sent.resize(counts.received);
  }
  for (const auto& [ends, link] : links_) {
    Matches& from = matches[ends.first];
    Matches& to = matches[ends.second];
    ForEachArrived(link, [&](const Letter& sent, const Letter& received) {
      from.arrived[sent.number] = received.place;
      to.sent[received.number] = sent.place;
    });
  }
  return matches;
}

// A message is compared with the fastest one on its link, so neither the
// clocks' offset nor the distance counts.
void MessageMatcher::AddWaits(std::map<raft::NodeId, Matches>* matches) const {
  for (const auto& [ends, link] : links_) {
    int64_t fastest_us = INT64_MAX;
    ForEachArrived(link, [&](const Letter& sent, const Letter& received) {
      fastest_us = std::min(fastest_us, (received.at - sent.at).value());
    });
    Matches& to = (*matches)[ends.second];
    to.waited.resize(to.sent.size());
    ForEachArrived(link, [&](const Letter& sent, const Letter& received) {
      to.waited[received.number] =
          raft::Duration((received.at - sent.at).value() - fastest_us);
    });
  }
}

std::map<std::pair<raft::NodeId, raft::NodeId>, raft::Duration>
MessageMatcher::Shortest() const {
  std::map<std::pair<raft::NodeId, raft::NodeId>, raft::Duration> shortest;
  for (const auto& [ends, link] : links_) {
    auto sent = UniqueLetters(link.sent);
    for (const auto& [digest, received] : UniqueLetters(link.received)) {
      if (received == nullptr || sent[digest] == nullptr) continue;
      const raft::Duration took = received->at - sent[digest]->at;
      const auto [found, added] = shortest.try_emplace(ends, took);
      if (!added) found->second = std::min(found->second, took);
    }
  }
  return shortest;
}

void MessageMatcher::UseTimes(Clocks clocks, const Starts& starts) {
  constexpr raft::Duration kDrift = raft::Millis(10);
  for (auto& [ends, link] : links_) {
    const auto& [from, to] = ends;
    if (!starts.contains(to)) continue;
    const raft::Duration shift(clocks.ahead[from].value() -
                               clocks.ahead[to].value());
    const std::set<raft::Time>& begins = starts.at(to);
    auto sent = UniqueLetters(link.sent);
    auto received = UniqueLetters(link.received);
    for (Letter& letter : link.received) {
      if (sent[letter.digest] && received[letter.digest]) continue;
      letter.latest = letter.at + shift + clocks.error + kDrift;
      const auto next = begins.upper_bound(letter.at);
      if (next != begins.begin()) letter.earliest = *std::prev(next) + shift;
    }
  }
}

MessageMatcher::LastDeliveries MessageMatcher::FindLastDeliveries() const {
  LastDeliveries all;
  for (const auto& [ends, link] : links_) {
    Place& last = all[ends];
    ForEachArrived(
        link, [&](const Letter& sent, const Letter&) { last = sent.place; });
  }
  return all;
}

// Two followers exchange no messages, but hear each heartbeat at about the same
// time.
void MessageMatcher::AlignByHeartbeats(raft::NodeId from, raft::NodeId to,
                                       Clocks* clocks) const {
  constexpr int64_t kSameClockUs = 50'000;
  if (!clocks->ahead.contains(from) || clocks->ahead.contains(to)) return;
  const auto& theirs = heartbeats_.at(to);
  std::vector<int64_t> differences;
  for (const auto& [beat, at] : heartbeats_.at(from)) {
    const auto found = theirs.find(beat);
    if (found == theirs.end()) continue;
    // A round that was already under way says nothing about the clocks.
    const std::pair before(beat.first, raft::Round(beat.second.value() - 1));
    if (!theirs.contains(before) || !heartbeats_.at(from).contains(before)) {
      continue;
    }
    differences.push_back((found->second - at).value());
  }
  if (differences.empty()) return;
  std::ranges::sort(differences);
  const int64_t median = differences[differences.size() / 2];
  clocks->ahead[to] =
      clocks->ahead[from] + (std::abs(median) < kSameClockUs ? 0 : median);
}

// A message takes the same time either way, more or less:
//   n1 -> n2: 5.1 ms by their clocks; n2 -> n1: -4.9 ms
//   n2's clock is 5 ms ahead, and that may be wrong by 0.1 ms
MessageMatcher::Clocks MessageMatcher::Align(bool by_heartbeats) const {
  Clocks clocks;
  if (counts_.empty()) return clocks;
  const auto shortest = Shortest();
  std::vector<raft::NodeId> reached = {counts_.begin()->first};
  clocks.ahead[reached.front()] = raft::Duration(0);
  for (size_t i = 0; i < reached.size(); ++i) {
    const raft::NodeId from = reached[i];
    for (const auto& [to, counts] : counts_) {
      const auto there = shortest.find({from, to});
      const auto back = shortest.find({to, from});
      if (clocks.ahead.contains(to) || there == shortest.end() ||
          back == shortest.end()) {
        continue;
      }
      const int64_t ahead = (there->second.value() - back->second.value()) / 2;
      const int64_t error = (there->second.value() + back->second.value()) / 2;
      clocks.error = std::max(clocks.error, raft::Duration(error));
      // One clock, as on one machine: what they say is better than the guess.
      clocks.ahead[to] =
          clocks.ahead[from] + (std::abs(ahead) <= error ? 0 : ahead);
      reached.push_back(to);
    }
  }
  clocks.rough = reached.size() < counts_.size();
  if (!by_heartbeats) return clocks;
  for (size_t pass = reached.size(); pass < counts_.size(); ++pass) {
    for (const auto& from : heartbeats_) {
      for (const auto& to : heartbeats_) {
        AlignByHeartbeats(from.first, to.first, &clocks);
      }
    }
  }
  return clocks;
}

}  // namespace raregistry::tools
