// RegistrationExchange: PUT of a name or of a session, until its response.
//
//   a known session:  renew, look up; nothing is written if nothing changes
//   otherwise:        register, [create the registry]
//   then:             [take the session for `hold`], [renew], [read the lease]
//   in the queue:     wait for a change, [renew], [read the queue], look up
#ifndef RAREGISTRY_REGISTRY_HTTP_API_REGISTRATION_H_
#define RAREGISTRY_REGISTRY_HTTP_API_REGISTRATION_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "raft/base/types.h"
#include "registry/http_api/held_connection.h"
#include "registry/http_api/node_knowledge.h"
#include "registry/http_api/write_exchange.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

struct NameRequest {
  std::string registry;
  std::string key;
  Value value;
  uint64_t process = 0;  // any other than 0 is fenced
  std::optional<RegistryKind> create;
  std::optional<raft::Duration> wait;
};

class RegistrationExchange : public WriteExchange {
 public:
  // Without a name, it opens or renews the session. `knowledge` outlives it.
  RegistrationExchange(SessionRequest session, std::optional<NameRequest> name,
                       NodeKnowledge* knowledge, raft::Time now);

  bool waited() const override {
    return session_.hold || name_.wait.has_value();
  }
  bool holds() const override { return session_.hold; }
  void ReleaseOnlyByLease() override { lease_only_ = true; }
  std::unique_ptr<HttpExchange> TakeSuccessor() override {
    return std::move(successor_);
  }
  void OnHalfClose() override { half_closed_ = true; }
  std::optional<Cleanup> CleanupAfter(ExchangeEnd end) const override {
    if (denied_) return std::nullopt;
    return HoldCleanup(session_, lease_, end);
  }

 private:
  using Step = Outcome (RegistrationExchange::*)(const CallResult&);

  Outcome OnReply(const CallResult& reply, raft::Time now) override;
  bool OnFailure(const Failure& failure, raft::Time now) override;
  Outcome Call(CallBody body, Step then, raft::Duration timeout = kCallTimeout);
  Outcome Read(ReadOperation operation, Step then);
  Pid self() const { return {.session = lease_.id, .local = name_.process}; }
  const Registration* FindOwn(const ReadReply& reply) const;
  HttpResponse SessionExpired();

  // registration.cc
  Outcome OnKnownSessionRenewed(const CallResult& result);
  Outcome OnKnownNameRead(const CallResult& result);
  Outcome CreateTheRegistry();
  Outcome OnRegistryCreated(const CallResult& result);
  bool HoldsSession() const;
  bool HoldsWithFirstCommand() const;
  Outcome OnSessionTaken(const CallResult& result);
  Outcome Act();
  Outcome OnActed(const CallResult& result);
  void AdoptSession(const CommandReply& reply);
  Outcome Proceed();
  Outcome Renew(Step then);
  std::optional<HttpResponse> TakeRenewal(const CallResult& result);
  Outcome OnRenewed(const CallResult& result);
  Outcome OnLeaseRead(const CallResult& result);
  HttpResponse Respond();

  // registration_queue.cc
  Outcome WaitInQueue();
  Outcome OnQueueChanged(const CallResult& result);
  Outcome OnRenewedInQueue(const CallResult& result);
  Outcome CheckPosition();
  Outcome ReadQueueAfter(Revision after);
  Outcome OnQueueRead(const CallResult& result);
  Outcome OnHolderRead(const CallResult& result);
  Outcome OnFenceProbed(const CallResult& result);
  HttpResponse NotGranted() const;

  const SessionRequest session_;
  const bool has_name_;
  const NameRequest name_;
  NodeKnowledge* const knowledge_;
  const raft::Time wait_until_;

  Step then_ = nullptr;
  raft::Time now_;
  raft::Time called_;  // when the last call was named
  SessionLease lease_;
  std::optional<Removals> removals_;  // of the last renewal
  bool lease_only_ = false;
  bool acted_ = false;   // the state machine has told the session's number
  bool denied_ = false;  // before the log, so there is no session to end
  uint32_t creations_ = 0;
  bool half_closed_ = false;
  std::optional<Registration> registration_;
  std::unique_ptr<HttpExchange> successor_;

  // While the process is in the queue.
  std::optional<Registration> holder_;
  SessionIdentities holder_identities_;
  Revision seen_;      // the name was not the process's at this revision
  Revision position_;  // of the process in the queue; 0: not known yet
  bool left_queue_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_REGISTRATION_H_
