// The checks that begin from what clients suffer, whatever the cause.
#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "registry/meters/recent_events.h"
#include "registry/text/plain_detail.h"
#include "registry/text/utf8.h"
#include "registry/top/checks.h"
#include "registry/top/figures_text.h"

namespace raregistry::registry {
namespace {

using top::FailingRequests;

constexpr size_t kRepeatsMin = 3;
// Peers cannot tell a crash from an operator's restart.
constexpr size_t kSeenRestartsMin = 4;
// Events have stopped repeating after twice their gap, within these bounds.
constexpr uint64_t kQuietMicrosMin = 15'000'000;
constexpr uint64_t kQuietMicrosMax = 60'000'000;
// A wait that begins this soon after a node's start is part of catching up.
constexpr uint64_t kStartMicros = 10'000'000;
constexpr uint64_t kCatchUpMicros = 60'000'000;
constexpr uint64_t kUnansweredMicros = 3'000'000;
constexpr uint64_t kUnansweredMeanMicros = 2'000'000;

// Returns " 3 times in the last 12s", or "" unless the events keep repeating.
std::string RepeatsText(std::vector<uint64_t> ages, size_t count_min) {
  std::erase_if(ages, [](uint64_t age) {
    return std::cmp_greater(age, kEventMemory.value());
  });
  if (ages.size() < count_min) return "";
  std::ranges::sort(ages);
  const uint64_t gap = (ages[count_min - 1] - ages[0]) / (count_min - 1);
  if (ages[0] > std::clamp(2 * gap, kQuietMicrosMin, kQuietMicrosMax)) {
    return "";
  }
  return absl::StrCat(" ", ages.size(), " times in the last ",
                      TopTimeText(ages.back() + 1'000'000));
}

// The longest list that another node has of this node's events.
template <typename F>
std::vector<uint64_t> SeenByPeers(const ClusterView& view, const NodeView& node,
                                  const F& ages_in) {
  std::vector<uint64_t> longest;
  for (const NodeView& observer : view.nodes) {
    for (const top::Restarts& seen : observer.report.restarts()) {
      const auto& ages = ages_in(seen);
      if (seen.node() == node.member->member.node.slot &&
          std::cmp_greater(ages.size(), longest.size())) {
        longest.assign(ages.begin(), ages.end());
      }
    }
  }
  return longest;
}

// A rolling restart also restarts the observers, so none of them counts far.
void CheckRestartsOf(const ClusterView& view, const NodeView& node,
                     Findings* found) {
  const auto warns = [&](const char* what, std::vector<uint64_t> ages,
                         size_t count_min) {
    const std::string text = RepeatsText(std::move(ages), count_min);
    if (text.empty()) return false;
    found->Add(Condition::kNodeRestarts, node.name, what, text);
    return true;
  };
  const auto& crashes = node.report.crash_age_micros();
  const auto restarts = [](const auto& seen) { return seen.age_micros(); };
  const auto absences = [](const auto& seen) {
    return seen.absence_age_micros();
  };
  if (warns(" has crashed or been killed", {crashes.begin(), crashes.end()},
            kRepeatsMin) ||
      warns(" has restarted", SeenByPeers(view, node, restarts),
            kSeenRestartsMin)) {
    return;
  }
  warns(" has stopped responding to the leader",
        SeenByPeers(view, node, absences), kRepeatsMin);
}

void CheckUnplannedElections(const ClusterView& view, Findings* found) {
  std::map<uint64_t, uint64_t> age_of_term;
  for (const NodeView& node : view.nodes) {
    for (const top::Election& election : node.report.elections()) {
      // A node that was down learns of an election late.
      uint64_t& age = age_of_term[election.term()];
      age = std::max(age, election.age_micros());
    }
  }
  for (const NodeView& node : view.nodes) {
    for (const uint64_t term : node.report.transfer_terms()) {
      age_of_term.erase(term);
    }
  }
  std::vector<uint64_t> ages;
  ages.reserve(age_of_term.size());
  for (const auto& [term, age] : age_of_term) ages.push_back(age);
  const std::string text = RepeatsText(std::move(ages), kRepeatsMin);
  if (text.empty()) return;
  found->Add(Condition::kRepeatedElections, "The cluster has lost its leader",
             text);
}

// By the revision of the loss.
using ProgramLosses = std::map<uint64_t, const top::LostProgram::Loss*>;

void CheckLossesOf(const ClusterView& view, const std::string& name,
                   const ProgramLosses& losses, Findings* found) {
  std::vector<uint64_t> ages;
  const top::LostProgram::Loss* last = nullptr;
  for (const auto& [revision, loss] : losses) {
    // As in ProgramMeter, which sees only the terms of one leader.
    if (last != nullptr && loss->session() < last->revision()) continue;
    ages.push_back(loss->age_micros());
    last = loss;
  }
  const std::string text = RepeatsText(std::move(ages), kRepeatsMin);
  if (last == nullptr || text.empty()) return;
  found->Add(
      last->expired() ? Condition::kLostLeases : Condition::kProgramRestarts,
      view.Named("The program ", name, "A program"),
      last->expired() ? " has lost its lease" : " has died or been evicted",
      text, "; its last session was ", last->session());
}

void CheckLostPrograms(const ClusterView& view, Findings* found) {
  std::map<std::string, ProgramLosses> named;
  for (const NodeView& node : view.nodes) {
    for (const top::LostProgram& program : node.report.lost_programs()) {
      ProgramLosses losses;
      for (const auto& loss : program.losses()) losses[loss.revision()] = &loss;
      if (program.name().empty()) {
        CheckLossesOf(view, "", losses, found);
      } else {
        named[program.name()].merge(losses);
      }
    }
  }
  for (const auto& [name, losses] : named) {
    CheckLossesOf(view, name, losses, found);
  }
}

void CheckStuckLocks(const ClusterView& view, Findings* found) {
  if (view.leading == nullptr) return;
  for (const top::LockQueue& lock : view.leading->report.lock_queues()) {
    if (!lock.stuck()) continue;
    found->Add(
        Condition::kStuckLock,
        view.Named("The lock ", lock.registry() + "/" + lock.key(), "A lock"),
        " seems to be stuck: ", view.Named("", lock.holder(), "one holder"),
        " has held it for ", TopTimeText(lock.held_micros()), "; ",
        lock.waiters(), lock.waiters() == 1 ? " waiter is" : " waiters are",
        " in its queue");
  }
}

// This is only a notice, because a node cannot tell a slow heartbeat from a
// periodic job that leaves its lock to the TTL.
void CheckExpiringNames(const ClusterView& view, Findings* found) {
  if (view.leading == nullptr) return;
  for (const top::ExpiringName& row : view.leading->report.expiring_names()) {
    const std::string text = RepeatsText(
        {row.age_micros().begin(), row.age_micros().end()}, kRepeatsMin);
    if (text.empty()) continue;
    found->Add(Condition::kNameExpires,
               view.Named("The name ", row.name(), "A name"), " has expired",
               text, "; ", view.Named("", row.program(), "the same session"),
               " registers it again, but does not renew it within its TTL of ",
               TopTimeText(row.ttl_micros()));
  }
}

// Whether NodeReport::refused_per_second counts these refusals.
bool IsRefusalForLoad(const FailingRequests& row) {
  return row.cause() == FailingRequests::OVERLOAD ||
         row.cause() == FailingRequests::REQUEST_QUOTA ||
         (row.cause() == FailingRequests::CONNECTIONS && row.http());
}

bool RefusesForLoad(const top::NodeReport& report) {
  return report.refused_per_second() >= 1 &&
         std::ranges::any_of(report.failing(), IsRefusalForLoad);
}

void CheckLoad(const ClusterView& view, const NodeView& node, Findings* found) {
  const uint64_t total = std::max(Rate(node.report.requests_per_second()),
                                  Rate(node.report.http_requests_per_second()));
  const uint64_t commit = node.report.commit().mean_micros();
  const bool refuses = RefusesForLoad(node.report);
  const bool lags = commit >= kSlowMicros && total >= kFloodRequestsPerSecond &&
                    !found->Has(Condition::kSlowDisk) &&
                    !found->Has(Condition::kSlowLink);
  if (!refuses && !lags) return;
  const std::string harm =
      refuses
          ? absl::StrCat(node.name, " refuses ",
                         Rate(node.report.refused_per_second()), " requests/s")
          : absl::StrCat(node.name, " takes ", TopTimeText(commit),
                         " per commit");
  // Another node may pass its client's flood on to this one.
  const bool relayed =
      std::ranges::any_of(node.report.clients(), [total](const auto& one) {
        return one.indirect() && 2 * Rate(one.requests_per_second()) >= total;
      });
  // The HTTP front end retries refused requests, which multiplies its load.
  const uint64_t sent =
      relayed ? std::min(total, view.requests.Direct()) : total;
  std::string of_host;
  for (const auto& [via, client] : view.clients) {
    const uint64_t rate = Rate(client->requests_per_second());
    if (client->indirect() || (via != &node && !relayed) || 2 * rate < sent) {
      continue;
    }
    if (WorksForCallers(view, *client)) {
      of_host = ". " + HostLoadText(view, *client, rate);
      continue;
    }
    return found->Add(Condition::kFlood, view.Sends(*client, rate), ", and ",
                      harm);
  }
  found->Add(Condition::kOverloaded, harm, " because of its load",
             refuses ? " or an account's quota" : "", of_host);
}

const char* LimitText(FailingRequests::Cause cause) {
  switch (cause) {
    case FailingRequests::OVERLOAD:
      return "requests, because too many wait";
    case FailingRequests::REQUEST_QUOTA:
      return "requests at an account's requests_per_second";
    case FailingRequests::SESSION_QUOTA:
      return "sessions at an account's sessions_per_account";
    case FailingRequests::CONNECTIONS:
      return "connections, because too many are open";
    case FailingRequests::HTTP_MEMORY:
      return "requests, because the HTTP front end's memory is used up";
    case FailingRequests::WATCHES:
      return "watches, because it has too many";
    case FailingRequests::MESSAGES:
      return "messages, because a backlog has used up its share of the memory";
    case FailingRequests::STORAGE:
      return "writes for lack of disk space or memory";
    case FailingRequests::TOO_LARGE:
      return "writes that are too large";
    default:
      return "requests at a limit";
  }
}

std::string CommonestError(const ClusterView& view,
                           const FailingRequests& row) {
  if (row.error().empty()) return "";
  const Error error = ErrorFromString(row.error()).value_or(Error::kOk);
  const bool says_more =
      error != Error::kSessionExpired || row.detail() != "session";
  return "; the commonest error is " + EscapedForDisplay(row.error()) +
         (says_more ? view.Named(": ", PlainDetail(error, row.detail())) : "");
}

void ReportFailing(const ClusterView& view, const NodeView& node,
                   const FailingRequests& row, bool and_others,
                   Findings* found) {
  const std::string client =
      view.Named(row.http() ? "the HTTP client " : "the client ", row.client(),
                 row.http() ? "an HTTP client" : "a client") +
      // A node reports "?" if the credentials belong to no account.
      (row.account() == "?" ? ""
                            : view.Named(" of the account ", row.account()));
  const bool is_slow = row.per_second() < 1;
  const std::string pace =
      absl::StrCat(" (", Rate(row.per_second() * (is_slow ? 60.0F : 1.0F)),
                   is_slow ? "/min for " : "/s for ", row.seconds(), "s)");
  if (row.has_name()) {
    return found->Add(Condition::kRequestsFailing, "Clients keep asking ",
                      node.name, " in vain for ",
                      view.Named("the name ", row.name(), "a name"), pace,
                      view.Named(", because ", row.detail()),
                      "; start its service, or stop its clients");
  }
  // The rate of a limit's refusals is the node's. Other rates are one client's.
  const std::string others = and_others ? " and of others" : "";
  const std::string clients = and_others ? client + pace + others : client;
  const std::string sole_pace = and_others ? "" : pace;
  const std::string error = CommonestError(view, row);
  switch (row.cause()) {
    case FailingRequests::WRITES:
    case FailingRequests::READS:
      return found->Add(
          Condition::kRequestsFailing,
          row.cause() == FailingRequests::WRITES ? "Writes of " : "Reads of ",
          clients, " keep failing on ", node.name, sole_pace, error);
    case FailingRequests::DENIED:
      return found->Add(Condition::kDenied, node.name,
                        " keeps denying requests of ", clients, sole_pace,
                        error);
    case FailingRequests::CERTIFICATES:
      return found->Add(Condition::kDenied, node.name,
                        " keeps rejecting the certificates of clients", pace);
    default:
      return found->Add(Condition::kRefusals, node.name, " keeps refusing ",
                        LimitText(row.cause()), pace,
                        view.detailed && !row.client().empty()
                            ? ", such as those of " + client + others
                            : "",
                        error);
  }
}

void CheckUnanswered(const NodeView& node, Findings* found) {
  const top::NodeReport& report = node.report;
  const bool began_at_start =
      report.uptime_micros() < report.unanswered_read_micros() + kStartMicros;
  if (report.unanswered_write_micros() >= kUnansweredMicros) {
    found->Add(Condition::kUnanswered, "Writes have waited on ", node.name,
               " for ", TopTimeText(report.unanswered_write_micros()));
  } else if (report.commit().mean_micros() >= kUnansweredMeanMicros) {
    found->Add(Condition::kUnanswered, "Writes wait on ", node.name, " for ",
               TopTimeText(report.commit().mean_micros()), " on average");
  } else if (report.unanswered_read_micros() >=
             (began_at_start ? kCatchUpMicros : kUnansweredMicros)) {
    found->Add(Condition::kUnanswered, "Reads have waited on ", node.name,
               " for ", TopTimeText(report.unanswered_read_micros()));
  }
}

// Each error is reported once, with the node and the client that have it most.
void CheckFailing(const ClusterView& view, bool load_is_checked,
                  Findings* found) {
  using Row = std::pair<const NodeView*, const FailingRequests*>;
  std::multimap<uint64_t, Row, std::greater<>> worst;
  for (const NodeView& node : view.nodes) {
    const bool load_is_told = load_is_checked && RefusesForLoad(node.report);
    for (const FailingRequests& row : node.report.failing()) {
      if (load_is_told && IsRefusalForLoad(row)) continue;
      worst.emplace(Rate(row.per_second()), Row(&node, &row));
    }
  }
  const auto error_of = [](const FailingRequests& row) {
    return std::tuple(row.cause(), row.error(), row.detail(), row.name());
  };
  std::set<decltype(error_of({}))> told;
  for (const auto& [rate, one] : worst) {
    const FailingRequests& row = *one.second;
    if (!told.insert(error_of(row)).second) continue;
    const bool and_others = std::ranges::any_of(worst, [&](const auto& entry) {
      const FailingRequests& other = *entry.second.second;
      return other.client() != row.client() && error_of(other) == error_of(row);
    });
    ReportFailing(view, *one.first, row, and_others, found);
  }
}

}  // namespace

void CheckSymptoms(const ClusterView& view, Findings* found) {
  for (const NodeView& node : view.nodes) CheckRestartsOf(view, node, found);
  CheckUnplannedElections(view, found);
  CheckLostPrograms(view, found);
  CheckStuckLocks(view, found);
  CheckExpiringNames(view, found);
  // These explain the nodes' refusals, so no client is to blame.
  const bool explained = found->Has(Condition::kNoLeader) ||
                         found->Has(Condition::kMemory) ||
                         found->Has(Condition::kDiskFull);
  for (const NodeView& node : view.nodes) {
    if (!explained) CheckLoad(view, node, found);
    CheckUnanswered(node, found);
  }
  CheckFailing(view, !explained, found);
}

}  // namespace raregistry::registry
