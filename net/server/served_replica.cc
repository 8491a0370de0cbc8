#include "net/server/served_replica.h"

#include <chrono>

#include "raregistry/registry/meters/top.pb.h"
#include "registry/protocol/counters.h"

namespace raregistry::net {
namespace {

void DescribeCertificates(const ServerGates& gates, top::Upkeep* out) {
  const int64_t now = std::chrono::system_clock::now().time_since_epoch() /
                      std::chrono::seconds(1);
  int64_t first_end = INT64_MAX;
  for (const auto& [listener, tls] : gates.figures()) {
    if (!tls.current) out->set_files_rejected(true);
    for (const auto& [end, renew_by] :
         {std::pair(tls.own_ends, tls.own_renew_by),
          std::pair(tls.trusted_ends, tls.trusted_renew_by)}) {
      if (end != 0 && now >= renew_by) first_end = std::min(first_end, end);
    }
  }
  if (first_end == INT64_MAX) return;
  out->set_certificate_seconds_left(first_end == now ? -1 : first_end - now);
}

// Other failed handshakes include the probes of load balancers.
uint64_t RejectedClientCertificates(const ServerGates& gates) {
  uint64_t count = 0;
  for (const auto& [listener, figures] : gates.figures()) {
    if (listener == "peer") continue;
    for (const Handshake result :
         {Handshake::kExpired, Handshake::kRevoked, Handshake::kUntrusted,
          Handshake::kWrongName}) {
      count += figures.handshakes[static_cast<size_t>(result)];
    }
  }
  return count;
}

}  // namespace

void ServedReplica::Measure(const TcpTransport* transport,
                            const DurationHistogram* syncs,
                            const std::unique_ptr<ServerGates>* gates,
                            std::vector<raft::Time> crashes) {
  const auto address_of = [transport](registry::ConnectionId client) {
    return transport->WhoIs(client).host;
  };
  const auto totals = [syncs] {
    return registry::NodeMeter::Durations{syncs->count(), syncs->sum_us()};
  };
  const auto upkeep = [this, gates](top::Upkeep* out) {
    out->set_files_rejected(!config_current_);
    DescribeCertificates(**gates, out);
    past_->Describe(out);
  };
  const auto rejections = [transport, gates] {
    const TcpCounters& counters = transport->counters();
    return registry::NodeMeter::Rejections{
        counters.accept_refused + counters.accept_failed,
        RejectedClientCertificates(**gates)};
  };
  top_ = registry::NodeMeter::Create(&replica_->node(),
                                     {.address_of = address_of,
                                      .syncs = totals,
                                      .upkeep = upkeep,
                                      .rejections = rejections,
                                      .crashes = std::move(crashes)},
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
