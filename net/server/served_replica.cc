#include "net/server/served_replica.h"

#include "registry/protocol/counters.h"

namespace raregistry::net {

void ServedReplica::Measure(const TcpTransport* transport,
                            const DurationHistogram* syncs) {
  const auto address_of = [transport](registry::ConnectionId client) {
    return transport->WhoIs(client).host;
  };
  const auto totals = [syncs] {
    return registry::NodeMeter::Durations{syncs->count(), syncs->sum_us()};
  };
  top_ = registry::NodeMeter::Create(&replica_->node(), {address_of, totals},
                                     Now());
  replica_->SetMeter(top_.get());
}

void ServedReplica::AddHealthTo(registry::StatusReply* status) const {
  health_->AddTo(status);
  // A long turn delays the readings of the clocks, which then seem to differ.
  std::erase_if(status->counters, [this](const auto& counter) {
    return counter.first == counters::kClockSkewMs.name &&
           logger_->long_turns().Explain(
               raft::Millis(static_cast<int64_t>(counter.second)), turn_begun_);
  });
}

bool ServedReplica::PermissionsPending(const registry::StatusReply& status) {
  return CounterValue(status, counters::kPermissionsPending) > 0;
}

}  // namespace raregistry::net
