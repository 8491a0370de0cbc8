#include "registry/http_api/registration.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "registry/text/results.h"

namespace raregistry::registry {
namespace {

// Another client may drop the registry each time that this one has created it.
constexpr uint32_t kCreationsMax = 3;
// A renewal waits this long for a lookup that the account's rate holds up.
constexpr raft::Duration kFirstLookupTimeout = raft::Millis(1'000);

}  // namespace

RegistrationExchange::RegistrationExchange(SessionRequest session,
                                           std::optional<NameRequest> name,
                                           NodeKnowledge* knowledge,
                                           raft::Time now)
    : session_(std::move(session)),
      has_name_(name.has_value()),
      name_(std::move(name).value_or(NameRequest())),
      knowledge_(knowledge),
      wait_until_(now + name_.wait.value_or(raft::Duration(0))),
      now_(now) {
  const auto known = knowledge_->FindSession(session_.name, session_.secret);
  if (known.has_value()) lease_ = {.id = known->id, .ttl = known->ttl};
  // The log must record which connection holds a session.
  if (known.has_value() && !session_.hold) {
    Renew(&RegistrationExchange::OnKnownSessionRenewed);
  } else {
    Act();
  }
}

WriteExchange::Outcome RegistrationExchange::OnReply(const CallResult& reply,
                                                     raft::Time now) {
  now_ = now;
  return (this->*then_)(reply);
}

bool RegistrationExchange::OnFailure(const Failure& failure, raft::Time now) {
  now_ = now;
  denied_ = !acted_ && failure.error == Error::kPermissionDenied;
  if (then_ != &RegistrationExchange::OnKnownNameRead ||
      timeout() != kFirstLookupTimeout ||
      failure.error != Error::kUnavailable) {
    return false;
  }
  // The leader accepts a repeated registration beyond the rate.
  if (failure.detail.contains(kTooManyRequests)) {
    return !Act().has_value();
  }
  return !Call(next(), then_,
               raft::Duration(kCallTimeout - kFirstLookupTimeout))
              .has_value();
}

WriteExchange::Outcome RegistrationExchange::Call(CallBody body, Step then,
                                                  raft::Duration timeout) {
  then_ = then;
  called_ = now_;
  return WriteExchange::Call(std::move(body), timeout);
}

WriteExchange::Outcome RegistrationExchange::Read(ReadOperation operation,
                                                  Step then) {
  return Call(ReadRequest{.operation = std::move(operation)}, then);
}

const Registration* RegistrationExchange::FindOwn(
    const ReadReply& reply) const {
  const auto found =
      std::ranges::find(reply.registrations, self(), &Registration::pid);
  return found == reply.registrations.end() ? nullptr : &*found;
}

// Whatever this request has changed is gone with the session.
HttpResponse RegistrationExchange::SessionExpired() {
  knowledge_->ForgetSession(session_.name);
  return ErrorResponse(Error::kSessionExpired, "session");
}

// ------------------------------------------------- a PUT that changes nothing

WriteExchange::Outcome RegistrationExchange::OnKnownSessionRenewed(
    const CallResult& result) {
  // The client may have opened it again through another node.
  if (std::get<KeepAliveReply>(result).error != Error::kOk) {
    knowledge_->ForgetSession(session_.name);
    lease_ = {};
    return Act();
  }
  lease_.renewed = called_;
  removals_ = std::get<KeepAliveReply>(result).removals;
  if (!has_name_) return Respond();
  return Call(ReadRequest{.operation = Lookup{name_.registry, name_.key}},
              &RegistrationExchange::OnKnownNameRead, kFirstLookupTimeout);
}

WriteExchange::Outcome RegistrationExchange::OnKnownNameRead(
    const CallResult& result) {
  const Registration* own = FindOwn(std::get<ReadReply>(result));
  if (own == nullptr || own->value != name_.value) return Act();
  if (name_.create.has_value() &&
      !knowledge_->HasKind(name_.registry, *name_.create, own->revision)) {
    return Act();
  }
  registration_ = *own;
  return Respond();
}

// ------------------------------------------------------------------ the write

WriteExchange::Outcome RegistrationExchange::CreateTheRegistry() {
  if (++creations_ > kCreationsMax) {
    return Fail(Error::kUnavailable, "registry");
  }
  return Call(
      Operation(CreateRegistry{name_.registry,
                               name_.create.value_or(RegistryKind::kUnique)}),
      &RegistrationExchange::OnRegistryCreated);
}

WriteExchange::Outcome RegistrationExchange::OnRegistryCreated(
    const CallResult& result) {
  const auto& reply = std::get<CommandReply>(result);
  return reply.error == Error::kOk ? Act() : Fail(reply);
}

// Whether the connection is to hold the whole session.
bool RegistrationExchange::HoldsSession() const {
  return session_.hold && session_.process == 0;
}

// `holds` takes the session from its earlier connection even if the command is
// refused. So a named session is taken only after the name is registered. A
// waiter takes it with its claim, so that its death frees its queue position.
bool RegistrationExchange::HoldsWithFirstCommand() const {
  return HoldsSession() &&
         (!session_.named || !has_name_ || name_.wait.has_value());
}

WriteExchange::Outcome RegistrationExchange::OnSessionTaken(
    const CallResult& result) {
  const auto& reply = std::get<CommandReply>(result);
  if (IsSessionMissing(reply)) return SessionExpired();
  if (reply.error != Error::kOk) return Fail(reply);
  if (reply.session != lease_.id) return SessionExpired();  // and reopened
  lease_.held = reply.revision;
  return Proceed();
}

WriteExchange::Outcome RegistrationExchange::Act() {
  ActFor act{.nonce = session_.name, .holds = HoldsWithFirstCommand()};
  // Only the first command may open the session. A later one would undo a
  // DELETE with which the client has cancelled this request.
  if (!acted_) act.ttl = session_.ttl;
  if (act.ttl.has_value()) act.identity = session_.identity;
  if (has_name_) {
    if (name_.wait.has_value()) {
      act.what = Claim{name_.registry, name_.key, name_.value, name_.process};
    } else {
      act.what =
          Register{name_.registry, name_.key, name_.value, name_.process};
    }
    act.kind = name_.create;
    act.fenced = name_.process != 0;
  }
  return Call(Operation(std::move(act)), &RegistrationExchange::OnActed);
}

void RegistrationExchange::AdoptSession(const CommandReply& reply) {
  acted_ = true;
  if (reply.session != lease_.id) lease_ = {.id = reply.session};
  // A session's number is the revision that opened it.
  if (reply.session.value() == reply.revision.value()) {
    lease_.ttl = session_.ttl;
    lease_.renewed = called_;
  }
  if (HoldsWithFirstCommand()) lease_.held = reply.revision;
}

WriteExchange::Outcome RegistrationExchange::OnActed(const CallResult& result) {
  const auto& reply = std::get<CommandReply>(result);
  if (IsSessionMissing(reply)) return SessionExpired();
  if (reply.session != SessionId()) AdoptSession(reply);
  if (reply.error == Error::kNotFound && name_.create.has_value()) {
    return CreateTheRegistry();
  }
  if (reply.error != Error::kOk) return Fail(reply);
  if (name_.create.has_value()) {
    knowledge_->RememberKind(name_.registry, *name_.create, reply.revision);
  }
  if (reply.current.has_value()) {
    MarkChanged();
    (reply.current->pid == self() ? registration_ : holder_) = reply.current;
    holder_identities_ = reply.identities;
    seen_ = reply.revision;
    position_ = Revision();
  }
  return Proceed();
}

// ------------------------------------------------------ the lease, and the end

WriteExchange::Outcome RegistrationExchange::Proceed() {
  if (HoldsSession() && lease_.held == Revision()) {
    return Call(Operation(ActFor{.nonce = session_.name, .holds = true}),
                &RegistrationExchange::OnSessionTaken);
  }
  if (!lease_.renewed.has_value()) {
    return Renew(&RegistrationExchange::OnRenewed);
  }
  if (!lease_.ttl.has_value()) {
    return Read(Sessions{.after = lease_.id - 1, .limit = 1},
                &RegistrationExchange::OnLeaseRead);
  }
  if (session_.named) {
    knowledge_->RememberSession(session_.name,
                                {lease_.id, *lease_.ttl, session_.secret});
  }
  if (has_name_ && !registration_.has_value()) return WaitInQueue();
  return Respond();
}

WriteExchange::Outcome RegistrationExchange::Renew(Step then) {
  return Call(KeepAliveRequest{.session = lease_.id,
                               .removed_after = session_.removed_after},
              then);
}

// Returns the response if the renewal was refused.
std::optional<HttpResponse> RegistrationExchange::TakeRenewal(
    const CallResult& result) {
  const Error error = std::get<KeepAliveReply>(result).error;
  if (error == Error::kSessionExpired) return SessionExpired();
  if (error != Error::kOk) return Fail(error, "session");
  lease_.renewed = called_;
  removals_ = std::get<KeepAliveReply>(result).removals;
  return std::nullopt;
}

WriteExchange::Outcome RegistrationExchange::OnRenewed(
    const CallResult& result) {
  if (auto refusal = TakeRenewal(result)) return refusal;
  return Proceed();
}

WriteExchange::Outcome RegistrationExchange::OnLeaseRead(
    const CallResult& result) {
  const auto& reply = std::get<ReadReply>(result);
  if (reply.error != Error::kOk) return Fail(reply.error, reply.detail);
  if (reply.sessions.empty() || reply.sessions[0].session != lease_.id) {
    return SessionExpired();
  }
  lease_.ttl = reply.sessions[0].ttl;
  return Proceed();
}

HttpResponse RegistrationExchange::Respond() {
  // The client of a `hold` relies on the name from the response on, and the
  // calls may have taken the whole lease.
  if (session_.hold && now_ >= lease_.ValidUntil()) {
    return Fail(Error::kUnavailable, "session");
  }
  const raft::Duration ttl = lease_.ttl.value_or(raft::Duration(0));
  std::optional<HeldConnection::Name> held;
  JsonWriter json;
  if (registration_.has_value()) {
    held = {name_.registry, name_.key, registration_->revision};
    WriteRegistered(name_.registry, name_.key, *registration_, ttl,
                    session_.hold, &json);
  } else {
    WriteSessionRenewed(lease_.id, ttl, session_.hold,
                        session_.hold && lease_only_,
                        knowledge_->cluster_version(), removals_, &json);
  }
  if (session_.hold) {
    successor_ = std::make_unique<HeldConnection>(session_, lease_,
                                                  std::move(held), now_);
  }
  return JsonResponse(&json);
}

}  // namespace raregistry::registry
