#include "sim/workloads/actors/top_viewer.h"

#include <functional>
#include <string>
#include <variant>

#include "raregistry/registry/meters/top.pb.h"

namespace raregistry::sim {

TopViewer::TopViewer(ClientContext* world, Process process)
    : RequestProgram(
          world, process, raft::Duration(0), [this](Draws*) { Ask(); },
          /*open_session=*/false),
      world_(world) {}

void TopViewer::Count(Counters* counters) const {
  AddCounter("top_keys", keys_, counters);
  AddCounter("top_clients", clients_, counters);
}

void TopViewer::Ask() {
  if (!idle()) return;
  Call(registry::StatusRequest{.top = true},
       std::bind_front(&TopViewer::Check, this));
}

void TopViewer::Check(const registry::CallResult& result) {
  constexpr uint64_t kIntervalsMax = 4;
  const auto* status = std::get_if<registry::StatusReply>(&result);
  if (status == nullptr) return;
  const auto fail = [&](const std::string& text) {
    world_->violations->Add(Violation::Kind::kSafety, "top_is_current",
                            ToString(status->node) + " " + text);
  };
  top::NodeReport summary;
  if (status->top.empty() || !summary.ParseFromString(status->top)) {
    return fail("has no readable summary");
  }
  clients_ += summary.clients_size();
  for (const top::Host& host : summary.hosts()) {
    if (!host.has_report()) continue;
    world_->violations->Judged("top_is_current");
    const top::HostReport& report = host.report();
    keys_ += report.keys_size();
    if (!summary.redacted() &&
        (report.session() != host.session() || report.type() != host.type())) {
      fail("shows another host's report for " + host.name());
    }
    if (host.age_micros() / 1'000 > kIntervalsMax * report.interval_millis()) {
      fail("shows an expired report of " + host.name());
    }
  }
}

}  // namespace raregistry::sim
