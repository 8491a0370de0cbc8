// The checks of actor hosts, and of the calls that programs make.
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "registry/protocol/error.h"
#include "registry/top/checks.h"
#include "registry/top/figures_text.h"

namespace raregistry::registry {
namespace {

constexpr uint64_t kBacklogWaitMicros = 1'000;
constexpr uint64_t kSaturatedMicrosPerSecond = 700'000;

// On an overloaded host, a quick key goes first. It then waits no longer than
// the slow handlers of other keys take, and is not the cause of the overload.
bool WaitsOnlyForAThread(const top::HostReport& host, const top::KeyLoad& key) {
  return std::ranges::any_of(host.keys(), [&](const top::KeyLoad& other) {
    return other.key() != key.key() &&
           other.handler_micros() >= key.wait_micros() / 2;
  });
}

bool IsSlow(const top::KeyLoad& key) {
  return key.handler_micros() >=
         (DelaysWork(key) ? kDelayingHandlerMicros : kSlowMicros);
}

bool KeepsRefusing(const top::HostReport& report) {
  return report.refusals() == top::HostReport::UNKNOWN
             ? report.refused_per_second() > 0
             : report.refusals() == top::HostReport::LASTING;
}

// The HTTP front end reports this. Without `cluster`, the type is unknown.
bool CallersGiveUp(const ClusterView& view, const top::Host& host) {
  for (const NodeView& node : view.nodes) {
    for (const top::FailingRequests& row : node.report.failing()) {
      if (row.http() && row.client().empty() &&
          row.error() == ToString(Error::kOutcomeUnknown) &&
          (!view.detailed || row.detail().ends_with(" " + host.type()))) {
        return true;
      }
    }
  }
  return false;
}

// A method may simply take long. That matters if calls suffer, or if its key is
// so busy that they are about to.
bool MayHarmCallers(const ClusterView& view, const KeyView& one) {
  const auto is_of_type = [&](const FailureView& failure) {
    return failure.registry == one.host->type();
  };
  const double busy_micros = static_cast<double>(one.key->handler_micros()) *
                             one.key->calls_per_second();
  return DelaysWork(*one.key) || busy_micros >= kSaturatedMicrosPerSecond ||
         KeepsRefusing(one.host->report()) ||
         std::ranges::any_of(view.failures, is_of_type) ||
         CallersGiveUp(view, *one.host);
}

std::string HandlerText(const ClusterView& view, const KeyView& one) {
  return "The handler" + view.Named(" ", one.key->method()) + " of " +
         view.Actor(*one.host, *one.key);
}

// A slow method is slow for many keys, so its worst key stands for all.
void CheckHandlers(const ClusterView& view, Findings* found) {
  using Method = std::pair<std::string, std::string>;
  std::map<Method, size_t> counts;
  std::vector<KeyView> worst;
  std::map<Method, KeyView> harmless;
  for (const KeyView& one : view.keys) {
    if (IsHarmlessJob(one)) continue;
    if (one.key->hung_micros() > 0) {
      found->Add(Condition::kHungHandler, HandlerText(view, one),
                 " has not returned for ", TopTimeText(one.key->hung_micros()));
    } else if (IsSlow(*one.key)) {
      const Method method(one.host->type(), one.key->method());
      if (!MayHarmCallers(view, one)) {
        harmless.emplace(method, one);
      } else if (++counts[method] == 1) {
        worst.push_back(one);
      }
    }
  }
  for (const auto& [method, one] : harmless) {
    if (counts.contains(method)) continue;
    found->Add(Condition::kLongHandler, HandlerText(view, one), " takes ",
               TopTimeText(one.key->handler_micros()));
  }
  for (const KeyView& one : worst) {
    const top::KeyLoad& key = *one.key;
    const bool many = counts[{one.host->type(), key.method()}] > 1;
    found->Add(Condition::kSlowHandler, HandlerText(view, one), " takes ",
               TopTimeText(key.handler_micros()),
               many ? ", and is slow for other keys too" : "",
               CallersGiveUp(view, *one.host) ? "; HTTP callers give up" : "",
               key.message_wait_micros() >= kLongMessageWaitMicros
                   ? "; messages wait " + TopTimeText(key.message_wait_micros())
                   : view.Named("; its main caller is ", key.caller()));
  }
}

void CheckServers(const ClusterView& view, Findings* found) {
  for (const top::CallerReport* program : view.callers) {
    for (const top::HungServer& hung : program->hung()) {
      const std::string name =
          hung.registry().empty() ? "" : hung.registry() + "/" + hung.key();
      found->Add(Condition::kHungHandler, "The code of ",
                 view.Named("the server ", name, "a server"),
                 view.Named(" in ", program->name()), " has not returned for ",
                 TopTimeText(hung.micros()));
    }
  }
}

void CheckHost(const ClusterView& view, const top::Host& host,
               Findings* found) {
  const top::HostReport& report = host.report();
  const bool refuses = KeepsRefusing(report);
  const std::string refusal =
      absl::StrCat(" refuses ", Rate(report.refused_per_second()), " calls/s",
                   view.Named(": ", report.refusal_cause()));
  for (const top::KeyLoad& key : report.keys()) {
    const uint64_t calls = Rate(key.calls_per_second());
    // A key without a backlog harms nobody, however busy it is.
    if (calls < 2 || key.wait_micros() < kBacklogWaitMicros ||
        key.handler_micros() >= kSlowMicros) {
      continue;
    }
    const bool saturated =
        calls * key.handler_micros() >= kSaturatedMicrosPerSecond;
    const bool dominates = 2 * calls >= Rate(report.calls_per_second()) &&
                           !(refuses && WaitsOnlyForAThread(report, key));
    const bool harms = refuses || key.wait_micros() >= kLongWaitMicros;
    if (!harms || !(saturated || dominates)) continue;
    return found->Add(Condition::kHotKey, calls, " calls/s",
                      view.Named(" mostly from ", key.caller()), " saturate ",
                      view.Actor(host, key),
                      refuses ? ", and the host" + refusal : "");
  }
  if (refuses) {
    found->Add(Condition::kHostFull,
               view.Named("The host ", host.name(), "A host"),
               view.Named(" of ", host.type()), refusal);
  }
}

// Hosts and callers may report the same calls. A caller's report is preferred,
// because it names the caller.
const FailureView& WithCommonestError(
    const std::vector<const FailureView*>& all) {
  std::map<std::string, uint64_t> rates;
  for (const FailureView* one : all) rates[one->error] += one->rate;
  return **std::ranges::max_element(all, {}, [&](const FailureView* one) {
    return std::pair(rates[one->error], one->caller != nullptr);
  });
}

// `all` are the reports about one actor type or registry.
void CheckFailures(const ClusterView& view,
                   const std::vector<const FailureView*>& all,
                   Findings* found) {
  const FailureView& worst = WithCommonestError(all);
  std::set<const top::CallerReport*> callers;
  std::set<const top::Host*> hosts;
  for (const FailureView* one : all) {
    if (one->caller != nullptr) callers.insert(one->caller);
    if (one->host != nullptr && one->error == worst.error) {
      hosts.insert(one->host);
    }
  }
  std::string from;
  if (worst.caller != nullptr) {
    callers.erase(worst.caller);
    from = view.Named(" from ", worst.caller->name(), " from a program") +
           view.Named(" of the account ", worst.caller->account());
  }
  const uint64_t failed = worst.calls->failed();
  const uint64_t calls = std::max<uint64_t>({worst.calls->calls(), failed, 1});
  found->Add(
      Condition::kCallsFailing, 100 * failed / calls, "% of the calls", from,
      view.Named(" to ", worst.target), " keep failing",
      hosts.size() == 1 ? view.Named(" on ", (*hosts.begin())->name()) : "",
      hosts.size() > 1 ? absl::StrCat(" on ", hosts.size(), " hosts") : "",
      callers.empty() ? ""
                      : absl::StrCat(", as do those of ", callers.size(),
                                     callers.size() == 1 ? " other program"
                                                         : " other programs"),
      "; the commonest error is ", ErrorNameOf(*worst.calls),
      view.Named(": ", worst.error));
}

// The hosts in this client's program.
std::vector<const top::HostReport*> HostsOf(const ClusterView& view,
                                            const top::ClientLoad& client) {
  std::vector<const top::HostReport*> hosts;
  for (const top::Host* host : view.hosts) {
    if (!host->name().empty() && host->name() == client.name()) {
      hosts.push_back(&host->report());
    }
  }
  return hosts;
}

std::string MainCallerOf(const std::vector<const top::HostReport*>& hosts) {
  std::map<std::string, uint64_t> rates;
  uint64_t total = 0;
  const auto add = [&](const auto& load) {
    rates[load.caller()] += Rate(load.calls_per_second());
    total += Rate(load.calls_per_second());
  };
  for (const top::HostReport* host : hosts) {
    if (host->caller_session() == 0 || !host->caller().empty()) {
      add(*host);
    } else {
      std::ranges::for_each(host->keys(), add);
    }
  }
  for (const auto& [caller, rate] : rates) {
    if (2 * rate > total) return caller;
  }
  return "";
}

}  // namespace

void CheckHosts(const ClusterView& view, Findings* found) {
  for (const std::string& type : view.hostless) {
    found->Add(Condition::kNoHost, "Calls or messages wait for ",
               view.Named("the type ", type, "an actor type"),
               ", which has no live host");
  }
  CheckHandlers(view, found);
  CheckServers(view, found);
  for (const top::Host* host : view.hosts) CheckHost(view, *host, found);
  // A denied program must not hide the error that the others get.
  const auto group = [](const FailureView& one) {
    return std::pair(one.registry,
                     HasError(*one.calls, Error::kPermissionDenied));
  };
  std::map<std::pair<std::string, bool>, std::vector<const FailureView*>>
      groups;
  for (const FailureView& one : view.failures) {
    groups[group(one)].push_back(&one);
  }
  for (const FailureView& one : view.failures) {
    const std::vector<const FailureView*>& all = groups[group(one)];
    if (all.front() == &one) CheckFailures(view, all, found);
  }
}

// A call can cost a registration, a load, a save and a release.
bool WorksForCallers(const ClusterView& view, const top::ClientLoad& client) {
  constexpr uint64_t kRequestsPerCallMax = 4;
  uint64_t calls = 0;
  for (const top::HostReport* host : HostsOf(view, client)) {
    calls += Rate(host->calls_per_second());
  }
  return calls > 0 &&
         Rate(client.requests_per_second()) <= kRequestsPerCallMax * calls;
}

std::string HostLoadText(const ClusterView& view, const top::ClientLoad& client,
                         uint64_t rate) {
  const std::string caller = MainCallerOf(HostsOf(view, client));
  return absl::StrCat(view.Named("Most calls come from ", caller,
                                 "Calls come from many callers"),
                      " to ", view.Named("the host ", client.name(), "a host"),
                      ", which sends ", rate, " requests/s");
}

void NoteMainClient(const ClusterView& view, Findings* found) {
  const uint64_t total = view.requests.Direct();
  for (const ClientView& one : view.clients) {
    const top::ClientLoad& client = *one.client;
    if (client.indirect()) continue;
    uint64_t rate = 0;  // To all nodes.
    for (const ClientView& other : view.clients) {
      if (other.client == &client ||
          (view.detailed && other.client->name() == client.name() &&
           other.client->http() == client.http())) {
        rate += Rate(other.client->requests_per_second());
      }
    }
    if (rate < kFloodRequestsPerSecond || 2 * rate <= total) continue;
    return found->Add(
        Condition::kMainClient,
        WorksForCallers(view, client) ? HostLoadText(view, client, rate)
                                      : view.Sends(client, rate),
        ", ", 100 * rate / std::max(rate, total), "% of all requests");
  }
}

}  // namespace raregistry::registry
