#include "tools/debugger/reconstruction.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "registry/wire/command_codec.h"
#include "tools/common/overloaded.h"
#include "tools/debugger/redaction.h"
#include "tools/debugger/timeline.h"
#include "tools/debugger/turn.h"

namespace raregistry::tools {
namespace {

using registry::SessionId;

// Shorter ones happen in every run.
constexpr raft::Duration kPause = raft::Millis(100);
constexpr raft::Duration kStall = raft::Millis(100);
// A simulated client asks when a recorded member was asked, and its call takes
// some time.
constexpr int64_t kCallUs = 50'000;
// Between the last thing that happened and the heal.
constexpr int64_t kAfterUs = 500'000;
// A transfer of the leadership takes less than this.
constexpr int64_t kTransferUs = 500'000;
// A time that no recording covers shrinks to this.
constexpr int64_t kUnrecordedUs = 10'000'000;

// As scenarios write text.
std::string Quoted(std::string_view text) {
  constexpr char kHex[] = "0123456789abcdef";
  std::string out = "\"";
  for (const char c : text) {
    if (c >= 0x20 && c < 0x7f && c != '"' && c != '\\') {
      out += c;
    } else {
      const auto byte = static_cast<unsigned char>(c);
      out += {'\\', 'x', kHex[byte >> 4], kHex[byte & 15]};
    }
  }
  return out + "\"";
}

std::string Field(const registry::Value& value) {
  const auto* number = std::get_if<int64_t>(&value);
  return number != nullptr ? std::to_string(Shown(*number))
                           : Quoted(Shown(std::get<std::string>(value)));
}

template <typename T>
std::string Named(const T& what) {
  return absl::StrCat(std::string(what.kName),
                      " registry=", Quoted(what.registry),
                      " key=", Quoted(what.key));
}

std::string ProcessField(uint64_t process) {
  return process == 0 ? "" : absl::StrCat(" process=", process);
}

// What a client asks for, or nothing: it does that by itself, or not at all.
std::string Asked(const registry::Operation& operation) {
  return std::visit(
      Overloaded{
          [](const registry::CreateRegistry& what) {
            return absl::StrCat(
                "CreateRegistry registry=", Quoted(what.registry),
                " kind=", std::string(ToString(what.kind)));
          },
          [](const registry::Register& what) {
            return absl::StrCat(Named(what), " value=", Field(what.value),
                                ProcessField(what.process));
          },
          [](const registry::Claim& what) {
            return absl::StrCat(Named(what), " value=", Field(what.value),
                                ProcessField(what.process));
          },
          [](const registry::Unregister& what) {
            return absl::StrCat(Named(what), ProcessField(what.process),
                                what.any_owner ? " any_owner=yes" : "");
          },
          [](const registry::UpdateValue& what) {
            const auto* add = std::get_if<registry::AddValue>(&what.change);
            return absl::StrCat(
                Named(what),
                add != nullptr
                    ? absl::StrCat(" change=AddValue change.amount=",
                                   Shown(add->amount))
                    : absl::StrCat(
                          " change.value=",
                          Field(
                              std::get<registry::SetValue>(what.change).value)),
                ProcessField(what.process),
                what.any_owner ? " any_owner=yes" : "",
                what.expected_modified.has_value() ? " compare=yes" : "");
          },
          [](const registry::EndProcess& what) {
            return absl::StrCat("EndProcess process=", what.process);
          },
          [](const registry::EndSession& what) {
            return std::string(what.target == SessionId() ? "EndSession" : "");
          },
          [](const registry::DropRegistry& what) {
            return absl::StrCat("DropRegistry registry=",
                                Quoted(what.registry));
          },
          [](const auto&) { return std::string(); }},
      operation);
}

std::string Asked(const registry::ReadOperation& operation) {
  return std::visit(
      Overloaded{[](const registry::Lookup& what) { return Named(what); },
                 [](const registry::Count& what) {
                   return absl::StrCat(
                       "Count registry=", Quoted(what.registry),
                       what.key.has_value() ? " key=" + Quoted(*what.key) : "");
                 },
                 [](const registry::ListRegistries&) {
                   return std::string("ListRegistries");
                 },
                 [](const auto&) { return std::string(); }},
      operation);
}

std::string GuessOf(const NodePause& pause) {
  switch (pause.certainty) {
    case NodePause::Certainty::kLowerBound:
      return "it lasted at least this long";
    case NodePause::Certainty::kAmbiguous:
      return "the network may have held its messages instead";
    case NodePause::Certainty::kAmbiguousLowerBound:
      return "it lasted at least this long, or the network held its messages";
    case NodePause::Certainty::kExact:
      break;
  }
  return "";
}

class Builder {
 public:
  explicit Builder(raft::Time begin) : begin_(begin) {}

  void Add(const Stop& stop);
  void Skip(const Turn& turn) { ended_.erase(turn.place.member); }
  void End(raft::NodeId member, raft::Time at) { ended_[member] = Since(at); }
  Reconstruction Take(const std::string& seen, size_t voters);

 private:
  // The scenario numbers the voters from 1, and has no learners.
  struct NodeFault {
    int64_t at = 0;
    int64_t length = 0;
    std::string kind;
    size_t node = 0;
    Place place;
    std::string guess;
  };

  int64_t Since(raft::Time at) const { return (at - begin_).value(); }
  // The simulated members elect a leader first, perhaps at the second attempt.
  int64_t ElectionUs() const { return 4 * election_us_; }
  size_t LeaderAt(int64_t at) const;
  void AddNodeFault(NodeFault fault);
  void WriteNodeFaults(size_t voters);
  void WriteOverlapping(std::span<const NodeFault> faults, int64_t calm_since,
                        size_t voters);
  void Fault(int64_t at, const std::string& what, const Place& place,
             const std::string& guess = "");
  void AddRequest(const Turn& turn, const registry::ClientReceived& received);
  void AddFaults(const Turn& turn);
  void AddSilence();
  size_t ClientOf(registry::ConnectionId connection, SessionId session);

  struct Line {
    int64_t at = 0;
    std::string word;  // before the time
    std::string rest;
  };

  // A client that was not heard of again.
  struct Silent {
    int64_t since = 0;
    size_t client = 0;
    Place place;
  };

  raft::Time begin_;
  int64_t election_us_ = 0;
  std::vector<NodeFault> node_faults_;
  std::map<raft::NodeId, size_t> numbers_;  // 0 for a learner
  std::map<int64_t, size_t> leaders_;       // by the time of their election
  raft::Term led_term_;
  bool has_transfers_ = false;
  std::vector<Silent> silent_;
  std::vector<Line> lines_;
  std::string report_;
  std::string timers_;
  std::string lease_;  // of a client that was silent
  int64_t end_ = 0;
  size_t operations_ = 0;
  size_t faults_ = 0;
  size_t guesses_ = 0;
  std::map<std::string, size_t> left_out_;
  std::map<raft::NodeId, int64_t> ended_;
  std::map<SessionId, size_t> clients_;
  std::map<std::pair<raft::NodeId, registry::ConnectionId>, size_t> readers_;
  size_t client_count_ = 0;
  raft::NodeId member_;  // of the turn
  std::set<std::pair<SessionId, registry::Sequence>> commands_;
  std::map<raft::NodeId, Place> last_;                    // turn
  std::map<SessionId, std::pair<int64_t, Place>> alive_;  // sign of life
};

void Builder::Fault(int64_t at, const std::string& what, const Place& place,
                    const std::string& guess) {
  ++faults_;
  guesses_ += !guess.empty();
  const std::string comment = guess.empty() ? "" : "  # a guess: " + guess;
  lines_.push_back({std::max<int64_t>(at, 0), "at", what + comment});
  absl::StrAppend(&report_, "  ", what, "  (", ToString(place), ")", comment,
                  "\n");
}

// Returns 0 if the leader is unknown.
size_t Builder::LeaderAt(int64_t at) const {
  const auto next = leaders_.upper_bound(at);
  return next == leaders_.begin() ? 0 : std::prev(next)->second;
}

void Builder::AddNodeFault(NodeFault fault) {
  if (!fault.place.valid()) return;  // It ended before --from.
  fault.node = numbers_[fault.place.member];
  if (fault.node == 0) {
    ++left_out_["faults of members without a vote"];
  } else {
    node_faults_.push_back(std::move(fault));
  }
}

// The seed decides who wins an election. A role therefore means the recorded
// node only until the leader or the majority is lost: afterwards, `follower`
// may be a node that is down. If more faults follow, all of them use names, and
// a transfer first gives the leadership to the recorded leader.
void Builder::WriteOverlapping(std::span<const NodeFault> faults,
                               int64_t calm_since, size_t voters) {
  const size_t leader = LeaderAt(faults.front().at);
  std::set<size_t> hit;
  size_t known = 0;  // This many faults begin under that leader.
  while (known < faults.size() && leader != 0 && !hit.contains(leader) &&
         voters - std::min(voters, hit.size()) > voters / 2 &&
         LeaderAt(faults[known].at) == leader) {
    hit.insert(faults[known++].node);
  }
  const bool roles = known == faults.size();
  if (!roles && leader != 0) {
    has_transfers_ = true;
    lines_.push_back({calm_since, "op",
                      absl::StrCat("client=", client_count_,
                                   " TransferRequest to=n", leader)});
  }
  for (size_t i = 0; i < faults.size(); ++i) {
    const NodeFault& fault = faults[i];
    const size_t distance = (fault.node + voters - leader) % voters;
    std::string victim = absl::StrCat("n", fault.node);
    if (roles) victim = distance == 0 ? "leader" : "follower";
    if (roles && distance > 1) absl::StrAppend(&victim, distance);
    std::string guess = fault.guess;
    if (i >= known) {
      absl::StrAppend(&guess, guess.empty() ? "" : "; ",
                      "the seed decides whether ", victim, " leads by then");
    }
    Fault(fault.at,
          absl::StrCat(fault.kind, " victim=", victim,
                       fault.kind == "Crash" ? " down_us=" : " length_us=",
                       fault.length),
          fault.place, guess);
  }
}

// Two faults overlap unless the cluster has time to elect a leader in between.
void Builder::WriteNodeFaults(size_t voters) {
  std::ranges::stable_sort(node_faults_, {}, &NodeFault::at);
  int64_t calm = -kTransferUs;
  for (auto next = node_faults_.begin(); next != node_faults_.end();) {
    const auto first = next;
    const int64_t calm_since = calm;
    do {
      calm = std::max(calm, next->at + next->length + ElectionUs());
    } while (++next != node_faults_.end() && next->at < calm + kTransferUs);
    WriteOverlapping({first, next}, calm_since, voters);
  }
}

// One simulated client for each session, and one for each connection that only
// reads.
size_t Builder::ClientOf(registry::ConnectionId connection, SessionId session) {
  const std::pair reader(member_, connection);
  if (session == SessionId()) {
    const auto known = readers_.find(reader);
    return known != readers_.end() ? known->second
                                   : readers_[reader] = client_count_++;
  }
  const auto [client, added] = clients_.try_emplace(session, client_count_);
  client_count_ += added;
  readers_[reader] = client->second;
  return client->second;
}

void Builder::AddRequest(const Turn& turn,
                         const registry::ClientReceived& received) {
  std::string asked;
  SessionId session;
  const auto& body = received.request.body;
  if (const auto* command = std::get_if<registry::CommandRequest>(&body)) {
    const auto decoded = registry::DecodeCommand(command->command.view());
    if (!decoded.has_value()) {
      ++left_out_["bytes that are no request"];
      return;
    }
    session = decoded->session;
    // It is sent again until it is answered, to this member or another.
    if (session != SessionId() &&
        !commands_.emplace(session, decoded->sequence).second) {
      return;
    }
    asked = Asked(decoded->operation);
    if (std::holds_alternative<registry::OpenSession>(decoded->operation)) {
      return;  // clients do that by themselves
    }
  } else if (const auto* read = std::get_if<registry::ReadRequest>(&body)) {
    asked = Asked(read->operation);
  } else if (std::holds_alternative<registry::KeepAliveRequest>(body)) {
    return;
  }
  if (asked.empty()) {
    ++left_out_["requests of other kinds"];
    return;
  }
  ++operations_;
  lines_.push_back(
      {Since(turn.at), "op",
       absl::StrCat("client=", ClientOf(received.connection, session), " ",
                    asked)});
}

void Builder::AddFaults(const Turn& turn) {
  const int64_t at = Since(turn.at);
  const raft::NodeId member = turn.place.member;
  if (const auto ended = ended_.extract(member); !ended.empty()) {
    const int64_t since = ended.mapped();
    const Absence absence =
        turn.absence.value_or(Absence{raft::Duration(at - since)});
    AddNodeFault({.at = since,
                  .length = absence.length.value(),
                  .kind = "Crash",
                  .place = last_.try_emplace(member, turn.place).first->second,
                  .guess = absence.guessed
                               ? "no recording shows when it came back"
                               : ""});
  } else if (turn.paused.length >= kPause || turn.disk_took >= kStall) {
    const bool paused = turn.paused.length >= kPause;
    const int64_t length =
        (paused ? turn.paused.length : turn.disk_took).value();
    AddNodeFault({.at = at - length,
                  .length = length,
                  .kind = paused ? "Pause" : "DiskStall",
                  .place = turn.place,
                  .guess = paused ? GuessOf(turn.paused) : ""});
  }
  if (turn.outage.has_value()) {
    AddNodeFault({.at = std::max<int64_t>(Since(turn.outage->begin), 0),
                  .length = (turn.outage->end - turn.outage->begin).value(),
                  .kind = "Crash",
                  .place = turn.place,
                  .guess = "no recording shows how its process ended"});
  }
  for (const SessionEnd& end : turn.ends) {
    const auto client = clients_.find(end.session);
    const auto alive = alive_.find(end.session);
    if (end.reason != registry::Reason::kLeaseRanOut ||
        client == clients_.end() || alive == alive_.end()) {
      continue;
    }
    const auto& [since, place] = alive->second;
    silent_.push_back({since, client->second, place});
    lease_ = absl::StrCat(" lease_us=", (at - since) * 8 / 9);
  }
}

void Builder::Add(const Stop& stop) {
  const Turn& turn = stop.turn;
  member_ = turn.place.member;
  const int64_t excess = Since(turn.at) - end_ - kUnrecordedUs;
  if (turn.mid_process && excess > 0 && !last_.empty()) {
    begin_ = begin_ + raft::Duration(excess);
    alive_.clear();
    ++left_out_["unrecorded periods"];
  }
  end_ = std::max(end_, Since(turn.at));
  const auto number = [&](raft::NodeId node) -> size_t {
    const auto found = std::ranges::find(turn.voters, node);
    return found == turn.voters.end() ? 0 : found - turn.voters.begin() + 1;
  };
  numbers_[member_] = number(member_);
  if (turn.after.leader.valid() && turn.after.term > led_term_) {
    led_term_ = turn.after.term;
    leaders_[Since(turn.at)] = number(turn.after.leader);
  }
  const raft::Config& config = stop.node.raft().config();
  timers_ = absl::StrCat(" heartbeat_us=", config.heartbeat.value(),
                         " election_us=", config.election.value());
  election_us_ = config.election.value();
  AddFaults(turn);
  last_[member_] = turn.place;
  for (const registry::ClientReceived& received : turn.requests) {
    AddRequest(turn, received);
  }
  for (const SessionId session : turn.sessions) {
    alive_[session] = {Since(turn.at), turn.place};
  }
}

void Builder::AddSilence() {
  for (const Silent& silent : silent_) {
    Fault(silent.since + kCallUs,
          absl::StrCat("ClientPause client=", silent.client,
                       " length_us=", end_ - silent.since),
          silent.place, "its lease ran out; it may have died");
  }
}

Reconstruction Builder::Take(const std::string& seen, size_t voters) {
  AddSilence();
  for (const auto& [member, since] : ended_) {
    if (since + kAfterUs / 5 >= end_) continue;  // the recording ended
    AddNodeFault({.at = since,
                  .length = end_ - since,
                  .kind = "Crash",
                  .place = last_[member],
                  .guess = "its trace ends, and it never came back"});
  }
  WriteNodeFaults(voters);
  std::ranges::stable_sort(lines_, {}, &Line::at);
  // Requests before the first leader would all be done at once, in an order of
  // their own.
  const int64_t start = ElectionUs() + kTransferUs;
  const int64_t heal = start + end_ + kAfterUs;
  std::string scenario = absl::StrCat(
      "# Made from a recording. What it leaves open, the seed decides.\n",
      "seed 1\nconfig nodes=", voters,
      " clients=", std::max<size_t>(client_count_ + has_transfers_, 1),
      " length_us=", heal, timers_, lease_, "\n");
  for (const auto& [at, word, rest] : lines_) {
    absl::StrAppend(&scenario, word, " ", start + at, " ", rest, "\n");
  }
  absl::StrAppend(&scenario, "heal ", heal, "\nexpect ",
                  seen.empty() ? "ok" : "seen " + seen, "\n");
  std::string left_out;
  for (const auto& [what, count] : left_out_) {
    absl::StrAppend(&left_out, left_out.empty() ? "" : ", ", Grouped(count),
                    " ", what);
  }
  return {
      .scenario = std::move(scenario),
      .report = absl::StrCat(
          Seconds(raft::Duration(end_)), ", ", voters, " members, ",
          client_count_, " clients, ", Grouped(operations_), " operations, ",
          Grouped(faults_), " faults\n", report_, "  guessed: ",
          guesses_ == 0 ? "nothing" : absl::StrCat(guesses_, " faults"),
          "     left out: ", left_out.empty() ? "nothing" : left_out, "\n")};
}

}  // namespace

Reconstruction Reconstruct(const Run& run, const ShowOptions& options,
                           const std::string& seen) {
  Builder builder(run.begin());
  bool begun = false;
  Walk(
      run, {.names = false, .requests = true},
      [&](const Stop& stop) {
        begun = begun || options.from.Reached(stop.turn, run.begin());
        if (begun) {
          builder.Add(stop);
        } else {
          builder.Skip(stop.turn);
        }
        return !(options.until.has_value() &&
                 options.until->Reached(stop.turn, run.begin()));
      },
      [&](raft::NodeId member, raft::Time at) { builder.End(member, at); });
  return builder.Take(seen, run.voters());
}

}  // namespace raregistry::tools
