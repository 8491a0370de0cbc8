#include "net/library/actor_metrics.h"

#include <cstdint>

#include "absl/strings/str_cat.h"
#include "registry/text/utf8.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

std::string AsSeconds(int64_t us) {
  return absl::StrCat(us / 1'000'000, ".",
                      absl::Dec(us % 1'000'000, absl::kZeroPad6));
}

// All samples of a metric must be adjacent.
struct Family {
  Family(const char* suffix, const char* type, const char* help)
      : name(absl::StrCat("raregistry_host_", suffix)),
        text(absl::StrCat("# HELP ", name, " ", help, "\n# TYPE ", name, " ",
                          type, "\n")) {}
  void Add(const std::string& labels, const absl::AlphaNum& value,
           const char* suffix = "") {
    absl::StrAppend(&text, name, suffix, "{", labels, "} ", value, "\n");
  }
  std::string name;
  std::string text;
};

}  // namespace

std::string ActorMetrics(const CountsByType& counts) {
  if (counts.empty()) return "";
  Family calls("calls_total", "counter", "Answered calls to actors.");
  Family queued("queued_calls", "gauge", "Calls that wait, run or commit.");
  Family polls("subscriptions", "gauge",
               "Subscriptions; the equal ones of a program count once.");
  Family handlers("handler_seconds_total", "counter", "Time in handlers.");
  Family latency("call_seconds", "histogram", "Time from arrival to response.");
  for (const auto& [type, methods] : counts) {
    for (const registry::MethodCounts& one : methods) {
      const std::string labels =
          absl::StrCat(registry::EscapedLabel("type", type), ",",
                       registry::EscapedLabel("method", one.method));
      calls.Add(labels + ",result=\"succeeded\"", one.succeeded);
      calls.Add(labels + ",result=\"failed\"", one.failed);
      calls.Add(labels + ",result=\"refused\"", one.refused);
      queued.Add(labels, one.queued);
      polls.Add(labels, one.polls);
      handlers.Add(labels, AsSeconds(one.handler_us));
      const auto& bounds = registry::kActorLatencyBoundsUs;
      uint64_t total = 0;
      for (size_t i = 0; i < one.latencies.size(); ++i) {
        total += one.latencies[i];
        const std::string bound =
            i < bounds.size()
                ? absl::StrCat(static_cast<double>(bounds[i]) / 1e6)
                : "+Inf";
        latency.Add(absl::StrCat(labels, ",le=\"", bound, "\""), total,
                    "_bucket");
      }
      latency.Add(labels, AsSeconds(one.latency_us), "_sum");
      latency.Add(labels, total, "_count");
    }
  }
  return calls.text + queued.text + polls.text + handlers.text + latency.text;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
