// registryctl status: every endpoint's own view of itself and the cluster.
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "registry/protocol/counters.h"
#include "registry/text/members.h"
#include "registry/top/status_checks.h"
#include "tools/ctl/ask_members.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Condition;
using registry::StatusReply;
using registry::TopWarning;

constexpr std::string_view kRefusedPrefix = counters::kFramesRefused.name;

uint64_t FramesRefused(const StatusReply& status) {
  uint64_t sum = 0;
  for (const auto& [name, count] : status.counters) {
    if (name.starts_with(kRefusedPrefix)) sum += count;
  }
  return sum;
}

registry::EndpointStatuses StatusesOf(const std::vector<Answer>& answers) {
  registry::EndpointStatuses statuses;
  for (const Answer& answer : answers) {
    statuses.push_back({answer.endpoint, answer.status(),
                        registry::ErrorOf(answer.result) ==
                            registry::Error::kPermissionDenied});
  }
  return statuses;
}

bool IsDisagreement(const TopWarning& finding) {
  return finding.condition == Condition::kStatesDiffer ||
         finding.condition == Condition::kDifferentClusters;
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
    if (Clock::now() >= until ||
        VotersWithoutLeader(StatusesOf(answers)).empty() ||
        !std::ranges::all_of(answers, &Answer::status)) {
      return answers;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

void PrintAsJson(const std::vector<Answer>& answers,
                 const std::vector<TopWarning>& findings) {
  const registry::EndpointStatuses statuses = StatusesOf(answers);
  JsonWriter json;
  json.BeginObject();
  json.Key("endpoints").BeginArray();
  for (const Answer& answer : answers) {
    json.BeginObject();
    json.Key("endpoint").Text(answer.endpoint);
    if (const StatusReply* status = answer.status()) {
      registry::WriteFields(*status, &json);
      json.Key("learner").Bool(IsLearner(statuses, status->node));
    } else {
      const auto& failure = std::get<registry::Failure>(answer.result);
      json.Key("error").Text(ToString(failure.error));
      json.Key("detail").Text(failure.detail);
    }
    json.EndObject();
  }
  json.EndArray();
  json.Key("disagreements").BeginArray();
  registry::Findings sentences;
  for (const TopWarning& finding : findings) {
    if (IsDisagreement(finding)) json.Text(finding.text);
    sentences.Add(AsSentence(finding));
  }
  json.EndArray();
  std::set<std::string> stalled;
  for (const raft::NodeId voter : StalledVoters(statuses)) {
    stalled.insert(raft::ToString(voter));
  }
  json.Key("stalled_voters").BeginArray();
  for (const std::string& node : stalled) json.Text(node);
  json.EndArray();
  json.Key("spare_voters").Unsigned(SpareVoters(statuses).value_or(0));
  json.Key("different_clusters")
      .Bool(sentences.Has(Condition::kDifferentClusters));
  WriteFindings("warnings", sentences.Warnings(), &json);
  WriteFindings("notices", sentences.Notices(), &json);
  json.EndObject();
  PrintJson(&json);
}

void PrintFinding(const TopWarning& finding) {
  if (finding.condition == Condition::kUnreachable) return;  // See the table.
  // These two have several lines, and no text from outside.
  const bool plain = finding.condition == Condition::kNoLeader ||
                     finding.condition == Condition::kVersionHeld;
  std::printf("%s%s\n", IsDisagreement(finding) ? "ALARM: " : "",
              (plain ? finding.text : Shown(finding.text)).c_str());
}

void PrintAsTable(const std::vector<Answer>& answers,
                  const std::vector<TopWarning>& findings) {
  const registry::EndpointStatuses statuses = StatusesOf(answers);
  std::vector<std::vector<std::string>> rows = {
      {"ENDPOINT", "NODE", "ROLE", "LEADER", "TERM", "COMMIT", "APPLIED",
       "SESSIONS", "NAMES", "REFUSED", "DIGEST", "RELEASE"}};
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
         IsLearner(statuses, status->node)
             ? "learner"
             : std::string(registry::RoleName(status->role)),
         status->leader.valid() ? raft::ToString(status->leader) : "-",
         std::to_string(status->term.value()),
         std::to_string(status->commit.value()),
         std::to_string(status->applied.value()),
         std::to_string(status->sessions),
         std::to_string(status->registrations),
         std::to_string(FramesRefused(*status)),
         registry::DigestText(*status).substr(0, 12),
         Shown(registry::ReleaseText(status->release))});
  }
  PrintTable(rows);
  for (const TopWarning& finding : findings) PrintFinding(finding);
  // Scripts expect only the table from a healthy cluster.
  const std::optional<uint64_t> spare = SpareVoters(statuses);
  const bool learner_matters =
      spare == 0U && std::ranges::any_of(statuses, [&](const auto& one) {
        return one.status != nullptr && IsLearner(statuses, one.status->node);
      });
  if (spare.has_value() && (learner_matters || isatty(STDOUT_FILENO) == 1)) {
    std::printf("%s\n", registry::SpareVotersText(*spare).c_str());
  }
}

}  // namespace

int RunStatus(Invocation* ctl) {
  if (auto code = ctl->Parse(0, 0)) return *code;
  const std::vector<Answer> answers = AskAfterElection(*ctl);
  const registry::EndpointStatuses statuses = StatusesOf(answers);
  const std::vector<TopWarning> findings = CheckStatuses(statuses);
  if (ctl->json()) {
    PrintAsJson(answers, findings);
  } else {
    PrintAsTable(answers, findings);
  }
  if (std::ranges::any_of(findings, IsDisagreement)) return kRefused;
  const auto silent = std::ranges::find_if(
      answers, [](const Answer& answer) { return answer.status() == nullptr; });
  if (silent == answers.end()) {
    return StalledVoters(statuses).empty() ? kDone : kRefused;
  }
  for (const Answer& answer : answers) {
    if (IsOfAnotherCluster(answer.result)) {
      std::fprintf(stderr, "  %s\n", Shown(DetailOf(answer.result)).c_str());
    }
  }
  ctl->SayWhatHelps(std::get<registry::Failure>(silent->result));
  return kNoAnswer;
}

}  // namespace raregistry::tools::registryctl
