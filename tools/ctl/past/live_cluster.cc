#include "tools/ctl/past/live_cluster.h"

#include <string>
#include <utility>
#include <variant>

#include "registry/undo/record_undo.h"
#include "tools/ctl/bulk_records.h"

namespace raregistry::tools::registryctl {
namespace {

registry::ClientOptions ForWholeBatches(registry::ClientOptions options) {
  options.in_flight_max = 2 * registry::UndoOptions().batch_keys;
  return options;
}

}  // namespace

LiveCluster::LiveCluster(registry::ClientOptions options)
    : client(&loop, ForWholeBatches(std::move(options))) {}

LiveCluster::~LiveCluster() {
  if (client.client().session() == registry::SessionId()) return;
  client.Start(
      registry::Operation(registry::EndSession{}),
      [](const registry::CallResult&) {}, kEndTimeout);
  Call({});
}

std::vector<registry::CallResult> LiveCluster::Call(
    std::vector<registry::CallBody> calls) {
  std::vector<registry::CallResult> results(calls.size());
  for (size_t i = 0; i < calls.size(); ++i) {
    client.StartTransfer(std::move(calls[i]),
                         [&results, i](const auto& got) { results[i] = got; });
  }
  if (client.unfinished() > 0) {
    loop.RunUntil([this] { return client.unfinished() == 0; });
  }
  return results;
}

std::optional<int> LiveCluster::Identify(const Invocation& ctl,
                                         registry::PlanHeader* header) {
  const registry::CallResult result = Call({registry::StatusRequest{}})[0];
  const auto* status = std::get_if<registry::StatusReply>(&result);
  if (status == nullptr) return ctl.Report(AsCommandReply(result));
  header->cluster = status->cluster;
  header->founding = client.client().founding();
  return std::nullopt;
}

}  // namespace raregistry::tools::registryctl
