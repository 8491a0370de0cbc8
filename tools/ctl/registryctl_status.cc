// registryctl status: every endpoint's own view of itself and the cluster.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "registry/protocol/counters.h"
#include "registry/text/members.h"
#include "tools/ctl/ask_members.h"
#include "tools/ctl/cluster_comparison.h"
#include "tools/ctl/message_sweep.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::StatusReply;

constexpr std::string_view kRefusedPrefix = counters::kFramesRefused.name;

uint64_t FramesRefused(const StatusReply& status) {
  uint64_t sum = 0;
  for (const auto& [name, count] : status.counters) {
    if (name.starts_with(kRefusedPrefix)) sum += count;
  }
  return sum;
}

// The first endpoint before `answer` that belongs to another cluster, or null.
// With such a list, a client finds one name here and another there.
const Answer* EarlierStranger(const std::vector<Answer>& answers,
                              const Answer& answer) {
  if (answer.status() == nullptr) return nullptr;
  for (const Answer* other = answers.data(); other != &answer; ++other) {
    if (other->status() != nullptr &&
        InDifferentClusters(*other->status(), *answer.status())) {
      return other;
    }
  }
  return nullptr;
}

bool SpansClusters(const std::vector<Answer>& answers) {
  return std::ranges::any_of(answers, [&](const Answer& answer) {
    return EarlierStranger(answers, answer) != nullptr;
  });
}

// Members that applied the same entries to different ends: the worst there is.
// And a list of endpoints that belongs to two clusters.
std::vector<std::string> Disagreements(const std::vector<Answer>& answers) {
  std::map<std::pair<raft::ClusterId, raft::Index>, const Answer*> seen;
  std::vector<std::string> found;
  for (const Answer& answer : answers) {
    const StatusReply* status = answer.status();
    if (status == nullptr) continue;
    if (const Answer* stranger = EarlierStranger(answers, answer)) {
      found.push_back(stranger->endpoint + " and " + answer.endpoint +
                      " are members of different clusters");
    }
    const auto [it, fresh] =
        seen.emplace(std::pair(status->cluster, status->applied), &answer);
    if (fresh || registry::DigestText(*it->second->status()) ==
                     registry::DigestText(*status)) {
      continue;
    }
    if (InDifferentClusters(*it->second->status(), *status)) continue;
    found.push_back(it->second->endpoint + " and " + answer.endpoint +
                    " disagree about the state at index " +
                    std::to_string(status->applied.value()));
  }
  return found;
}

// By the newest membership, because a removed node may still list itself.
std::set<raft::NodeId> VotersOf(const std::vector<Answer>& answers) {
  const StatusReply* newest = nullptr;
  for (const Answer& answer : answers) {
    const StatusReply* status = answer.status();
    if (status != nullptr &&
        (newest == nullptr || status->commit > newest->commit)) {
      newest = status;
    }
  }
  std::set<raft::NodeId> voters;
  if (newest == nullptr) {
    return voters;
  }
  for (const registry::MemberStatus& member : newest->members) {
    if (member.before == raft::Standing::kVoter ||
        member.after == raft::Standing::kVoter) {
      voters.insert(member.node);
    }
  }
  return voters;
}

std::set<std::string> VotersWithoutLeader(const std::vector<Answer>& answers) {
  const std::set<raft::NodeId> voters = VotersOf(answers);
  std::set<std::string> found;
  for (const Answer& answer : answers) {
    const StatusReply* status = answer.status();
    if (status != nullptr && !status->leader.valid() &&
        voters.contains(status->node)) {
      found.insert(raft::ToString(status->node));
    }
  }
  return found;
}

// The voters that have stalled by their own report, or that no leader reaches.
// Stopping another voter could then cost the majority.
std::set<std::string> StalledVoters(const std::vector<Answer>& answers) {
  const std::set<raft::NodeId> voters = VotersOf(answers);
  std::set<std::string> stalled = VotersWithoutLeader(answers);
  for (const Answer& answer : answers) {
    const StatusReply* status = answer.status();
    if (status == nullptr) {
      continue;
    }
    for (const raft::NodeId voter : voters) {
      const std::string node = raft::ToString(voter);
      if (CounterValue(*status, counters::kStalled, node) > 0) {
        stalled.insert(node);
      }
    }
  }
  return stalled;
}

// An election is no fault, so a voter gets some time to find a leader.
std::vector<Answer> AskAfterElection(const Invocation& ctl) {
  using Clock = std::chrono::steady_clock;
  const auto until =
      Clock::now() + std::chrono::microseconds(
                         std::min(ctl.timeout(), raft::Millis(5'000)).value());
  while (true) {
    std::vector<Answer> answers =
        AskMembers(ctl.endpoints(), {}, ctl.timeout());
    if (Clock::now() >= until || VotersWithoutLeader(answers).empty() ||
        !std::ranges::all_of(answers, &Answer::status)) {
      return answers;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

void PrintAsJson(const std::vector<Answer>& answers,
                 const std::vector<std::string>& disagreements) {
  JsonWriter json;
  json.BeginObject();
  json.Key("endpoints").BeginArray();
  for (const Answer& answer : answers) {
    json.BeginObject();
    json.Key("endpoint").Text(answer.endpoint);
    if (const StatusReply* status = answer.status()) {
      registry::WriteFields(*status, &json);
    } else {
      const auto& failure = std::get<registry::Failure>(answer.result);
      json.Key("error").Text(ToString(failure.error));
      json.Key("detail").Text(failure.detail);
    }
    json.EndObject();
  }
  json.EndArray();
  json.Key("disagreements").BeginArray();
  for (const std::string& text : disagreements) json.Text(text);
  json.EndArray();
  json.Key("stalled_voters").BeginArray();
  for (const std::string& node : StalledVoters(answers)) {
    json.Text(node);
  }
  json.EndArray();
  json.Key("different_clusters").Bool(SpansClusters(answers));
  json.EndObject();
  PrintJson(&json);
}

// Members that are known to those who answered, but were not asked.
void PrintNotAsked(const std::vector<Answer>& answers) {
  std::set<std::string> nodes;
  for (const Answer& answer : answers) {
    if (answer.status() != nullptr) {
      nodes.insert(raft::ToString(answer.status()->node));
    }
  }
  std::set<std::string> told;
  for (const Answer& answer : answers) {
    if (answer.status() == nullptr) continue;
    for (const registry::MemberStatus& member : answer.status()->members) {
      const std::string node = raft::ToString(member.node);
      const bool asked =
          std::any_of(answers.begin(), answers.end(), [&](const Answer& other) {
            return other.endpoint == member.client_address;
          });
      if (asked || nodes.contains(node) || !told.insert(node).second) continue;
      std::printf(
          "%s at %s is a member, but was not queried because it is not in "
          "--endpoints\n",
          node.c_str(), Shown(member.client_address).c_str());
    }
  }
}

void PrintWithoutRoom(const std::vector<Answer>& answers) {
  for (const Answer& answer : answers) {
    const StatusReply* status = answer.status();
    if (status == nullptr || status->room == registry::Room::kEnough) continue;
    if (status->short_of_memory) {
      std::printf(
          "%s: the stored data has reached the memory limit of at least one "
          "voter; while this node is the leader, it accepts only writes that "
          "remove data\n",
          raft::ToString(status->node).c_str());
      continue;
    }
    std::printf("%s: the disk is full; %s\n",
                raft::ToString(status->node).c_str(),
                status->room == registry::Room::kShort
                    ? "while this node is the leader, it accepts only writes "
                      "that remove data"
                    : "this node cannot write its Raft log or acknowledge "
                      "writes until you free disk space");
  }
}

void PrintStalled(const std::vector<Answer>& answers) {
  std::set<std::string> stalled = StalledVoters(answers);
  for (const Answer& answer : answers) {
    if (answer.status() == nullptr) {
      continue;
    }
    const std::string node = raft::ToString(answer.status()->node);
    if (CounterValue(*answer.status(), counters::kStalled, node) == 0 ||
        stalled.erase(node) == 0) {
      continue;
    }
    if (answer.status()->room != registry::Room::kNone) {
      std::printf(
          "%s: this node does not keep up with the cluster, so do not stop "
          "another voter; see its diagnostic log\n",
          node.c_str());
    }
  }
  const std::set<std::string> leaderless = VotersWithoutLeader(answers);
  for (const std::string& node : stalled) {
    std::printf("%s: %s, so do not stop another voter\n", node.c_str(),
                leaderless.contains(node)
                    ? "this voter knows no leader"
                    : "the leader cannot reach this voter, or it has stalled");
  }
}

void PrintWaitingToJoin(const std::vector<Answer>& answers) {
  for (const Answer& answer : answers) {
    const StatusReply* status = answer.status();
    if (status == nullptr || !status->members.empty()) continue;
    std::printf("%s is waiting to join the cluster; see its diagnostic log\n",
                raft::ToString(status->node).c_str());
  }
}

void PrintMessageTrouble(const std::vector<Answer>& answers) {
  const StatusReply* newest = nullptr;
  uint64_t skew_ms = 0;  // nodes report it only above 1 s
  for (const Answer& answer : answers) {
    if (const StatusReply* status = answer.status()) {
      skew_ms =
          std::max(skew_ms, CounterValue(*status, counters::kClockSkewMs));
      if (newest == nullptr || status->applied > newest->applied) {
        newest = status;
      }
    }
  }
  if (skew_ms > 0) {
    std::printf(
        "the voters' clocks differ by %.1f s, so timers may run early or late; "
        "synchronize the clocks\n",
        static_cast<double>(skew_ms) / 1000);
  }
  if (newest != nullptr &&
      CounterValue(*newest, counters::kMessagesCautious) > 0) {
    std::puts(
        newest->version < registry::kSchedulingSince
            ? "hosts of an actor type have crashed while they ran messages, so "
              "only one host at a time takes them, until a minute passes "
              "without a crash"
            : "hosts of an actor type have crashed while they ran messages; "
              "until 30 s pass without a crash, only one of the hosts that "
              "embed a node takes them, and last runs wait");
  }
  const uint64_t parked =
      newest == nullptr ? 0 : CounterValue(*newest, counters::kMessagesParked);
  if (parked > 0) {
    std::printf(
        "%s %s parked after repeatedly crashing or losing a host; see "
        "`registryctl messages list TYPE --failing`\n",
        std::to_string(parked).c_str(),
        parked == 1 ? "message is" : "messages are");
  }
  const uint64_t late =
      newest == nullptr
          ? 0
          : CounterValue(*newest, counters::kMessagesSentInFuture);
  std::fputs(SentInFutureText(late, "TYPE").c_str(), stdout);
}

// Then every other command waits, and fails.
void PrintNobodyLeads(const std::vector<Answer>& answers) {
  const StatusReply* one = nullptr;
  for (const Answer& answer : answers) {
    if (answer.status() == nullptr || answer.status()->members.empty())
      continue;
    one = answer.status();
    if (one->leader.valid()) return;
  }
  if (one == nullptr) return;
  const auto voters = std::ranges::count_if(
      one->members, [](const registry::MemberStatus& member) {
        return member.after == raft::Standing::kVoter;
      });
  std::printf(
      "the cluster has no leader: names cannot be read or changed until %td of "
      "the %td voters are running and can reach each other\n",
      voters / 2 + 1, voters);
  if (std::ranges::count_if(answers, &Answer::status) > voters / 2) {
    std::printf("if this lasts, the nodes' diagnostic logs say why\n");
  }
}

// In the middle of an upgrade, or where an operator holds it.
void PrintVersionHeld(const std::vector<Answer>& answers) {
  for (const Answer& answer : answers) {
    const StatusReply* status = answer.status();
    if (status == nullptr || status->version_held.empty()) continue;
    std::printf("the cluster version cannot advance beyond %u because:\n",
                status->version.value());
    for (const raft::VersionHeld& held : status->version_held) {
      const std::string_view reason =
          registry::ReasonOf(held.versions, status->version);
      const char* why = "runs an older release";
      if (reason == "silent") why = "has not responded to the leader";
      if (reason == "configured")
        why = "limits the cluster version with its `cluster_version` setting";
      std::printf("  %s %s\n", raft::ToString(held.node).c_str(), why);
    }
  }
}

void PrintAsTable(const std::vector<Answer>& answers,
                  const std::vector<std::string>& disagreements) {
  std::vector<std::vector<std::string>> rows = {
      {"ENDPOINT", "NODE", "ROLE", "LEADER", "TERM", "COMMIT", "APPLIED",
       "SESSIONS", "NAMES", "REFUSED", "DIGEST"}};
  for (const Answer& answer : answers) {
    const StatusReply* status = answer.status();
    if (status == nullptr) {
      const bool denied = registry::ErrorOf(answer.result) ==
                          registry::Error::kPermissionDenied;
      rows.push_back({Shown(answer.endpoint), "-",
                      denied ? "permission denied" : "no answer"});
      continue;
    }
    rows.push_back(
        {Shown(answer.endpoint), raft::ToString(status->node),
         std::string(registry::RoleName(status->role)),
         status->leader.valid() ? raft::ToString(status->leader) : "-",
         std::to_string(status->term.value()),
         std::to_string(status->commit.value()),
         std::to_string(status->applied.value()),
         std::to_string(status->sessions),
         std::to_string(status->registrations),
         std::to_string(FramesRefused(*status)),
         registry::DigestText(*status).substr(0, 12)});
  }
  PrintTable(rows);
  PrintWaitingToJoin(answers);
  PrintNobodyLeads(answers);
  for (const Answer& answer : answers) {
    const StatusReply* status = answer.status();
    if (status == nullptr) continue;
    for (const auto& [name, count] : status->counters) {
      if (!name.starts_with(kRefusedPrefix) || count == 0) continue;
      std::printf("%s rejected %s invalid network messages: %s\n",
                  raft::ToString(status->node).c_str(),
                  std::to_string(count).c_str(),
                  Shown(name.substr(kRefusedPrefix.size())).c_str());
    }
  }
  PrintWithoutRoom(answers);
  PrintStalled(answers);
  PrintMessageTrouble(answers);
  PrintVersionHeld(answers);
  PrintNotAsked(answers);
  for (const std::string& text : disagreements) {
    std::printf("ALARM: %s\n", Shown(text).c_str());
  }
}

}  // namespace

int RunStatus(Invocation* ctl) {
  if (auto code = ctl->Parse(0, 0)) return *code;
  const std::vector<Answer> answers = AskAfterElection(*ctl);
  const std::vector<std::string> disagreements = Disagreements(answers);
  if (ctl->json()) {
    PrintAsJson(answers, disagreements);
  } else {
    PrintAsTable(answers, disagreements);
  }
  if (!disagreements.empty()) return kRefused;
  const auto silent = std::ranges::find_if(
      answers, [](const Answer& answer) { return answer.status() == nullptr; });
  if (silent == answers.end()) {
    return StalledVoters(answers).empty() ? kDone : kRefused;
  }
  ctl->SayWhatHelps(std::get<registry::Failure>(silent->result));
  return kNoAnswer;
}

}  // namespace raregistry::tools::registryctl
