// Checks the actor hosts and their calls.
#include <algorithm>
#include <string>

#include "registry/top/checks.h"
#include "registry/top/figures_text.h"

namespace raregistry::registry {
namespace {

constexpr uint64_t kLongWaitMicros = 250'000;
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
  return key.handler_micros() >= (key.wait_micros() >= kLongWaitMicros
                                      ? kDelayingHandlerMicros
                                      : kSlowMicros);
}

void CheckHandler(const ClusterView& view, const top::Host& host,
                  const top::KeyLoad& key, Findings* found) {
  const std::string handler = "The handler" + view.Named(" ", key.method()) +
                              " of " + view.Actor(host, key);
  if (key.hung_micros() > 0) {
    found->Add(Condition::kHungHandler, handler, " has not returned for ",
               TopTimeText(key.hung_micros()));
  } else if (IsSlow(key)) {
    found->Add(Condition::kSlowHandler, handler, " takes ",
               TopTimeText(key.handler_micros()),
               view.Named("; its main caller is ", key.caller()));
  }
}

void CheckHost(const ClusterView& view, const top::Host& host,
               Findings* found) {
  const top::HostReport& report = host.report();
  const bool refuses = report.refused_per_second() > 0;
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

}  // namespace

void CheckHosts(const ClusterView& view, Findings* found) {
  for (const std::string& type : view.hostless) {
    found->Add(Condition::kNoHost, "Calls or messages wait for ",
               view.Named("the type ", type, "an actor type"),
               ", which has no live host");
  }
  for (const KeyView& one : view.keys) {
    CheckHandler(view, *one.host, *one.key, found);
  }
  for (const top::Host* host : view.hosts) CheckHost(view, *host, found);
}

void NoteMainClient(const ClusterView& view, Findings* found) {
  const uint64_t total = view.requests.Direct();
  for (const auto& [node, client] : view.clients) {
    if (client->indirect()) continue;
    uint64_t rate = 0;  // To all nodes.
    for (const auto& [via, other] : view.clients) {
      if (other == client ||
          (view.detailed && other->name() == client->name() &&
           other->http() == client->http())) {
        rate += Rate(other->requests_per_second());
      }
    }
    if (rate < kFloodRequestsPerSecond || 2 * rate <= total) continue;
    return found->Add(Condition::kMainClient, view.Sends(*client, rate), ", ",
                      100 * rate / std::max(rate, total), "% of all requests");
  }
}

// A call can cost a registration, a load, a save and a release.
bool WorksForCallers(const ClusterView& view, const top::ClientLoad& client) {
  constexpr uint64_t kRequestsPerCallMax = 4;
  uint64_t calls = 0;
  for (const top::Host* host : view.hosts) {
    if (host->name().empty() || host->name() != client.name()) continue;
    calls += Rate(host->report().calls_per_second());
  }
  return calls > 0 &&
         Rate(client.requests_per_second()) <= kRequestsPerCallMax * calls;
}

}  // namespace raregistry::registry
