// ApplicantHost runs a registry::Applicant on the node's event loop, and
// reports why the node has not enrolled yet.
#ifndef RAREGISTRY_NET_SERVER_APPLICANT_HOST_H_
#define RAREGISTRY_NET_SERVER_APPLICANT_HOST_H_

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "net/runtime/event_loop.h"
#include "net/runtime/tcp_transport.h"
#include "registry/enrollment/applicant.h"
#include "registry/replica/replica.h"

namespace raregistry::net {

class ApplicantHost : public TurnHandler {
 public:
  using Report = std::function<void(const registry::EnrollmentWait&)>;

  // `loop` and `replica` outlive this object.
  ApplicantHost(registry::Applicant::Options options, EventLoop* loop,
                const Gates& gates, const registry::Replica* replica,
                Report report)
      : transport_(loop, {.gates = gates}),
        applicant_(std::move(options), &transport_),
        replica_(replica),
        report_(std::move(report)) {}

  absl::Status Start() { return transport_.Start(this); }
  void SetGates(const Gates& gates) { transport_.SetGates(gates); }
  const registry::Applicant& applicant() const { return applicant_; }

  void OnTime(raft::Time now) override { applicant_.OnTime(now); }
  void OnAccepted(registry::ConnectionId, registry::Listener) override {}
  void OnOpened(registry::ConnectionId connection) override {
    applicant_.OnOpened(connection);
  }
  void OnBytes(registry::ConnectionId connection,
               std::string_view bytes) override {
    applicant_.OnBytes(connection, bytes);
  }
  void OnClosed(registry::ConnectionId connection) override {
    applicant_.OnClosed(connection);
  }
  void OnTurnEnd() override {
    applicant_.OnTurnEnd(replica_->introduction(),
                         replica_->node().raft().term());
    if (!applicant_.finished() &&
        IsUnenrolled(replica_->node().raft().config().self))
      ReportLastingWait();
  }
  raft::Time NextDeadline() const override { return applicant_.NextDeadline(); }

 private:
  // An ordinary election must not be reported as a lost majority.
  void ReportLastingWait() {
    const registry::EnrollmentWait wait = applicant_.wait();
    if (std::exchange(wait_, wait) != wait) {
      const raft::Duration election = replica_->node().raft().config().election;
      report_at_ =
          Now() + raft::Millis(1'000) + raft::Duration(3 * election.value());
    } else if (Now() >= report_at_) {
      report_at_ = raft::Time::Never();
      if (report_) report_(wait);
    }
  }

  TcpTransport transport_;
  registry::Applicant applicant_;
  const registry::Replica* const replica_;
  const Report report_;
  std::optional<registry::EnrollmentWait> wait_;
  raft::Time report_at_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_APPLICANT_HOST_H_
