// The part of a PUT that waits in the queue of a name. Unless the request
// names a process, the node renews the session meanwhile, because its client is
// waiting for this response.
#include <algorithm>
#include <variant>

#include "registry/http_api/registration.h"

namespace raregistry::registry {

WriteExchange::Outcome RegistrationExchange::WaitInQueue() {
  // The position stays, for the client's next request.
  if (now_ >= wait_until_) return NotGranted();
  const raft::Duration wait = std::min(wait_until_ - now_, lease_.Interval());
  return Call(
      ReadRequest{.operation = Changes{.registry = name_.registry,
                                       .range = KeyRange::OfKey(name_.key),
                                       .process = self(),
                                       .after = seen_,
                                       .wait = wait}},
      &RegistrationExchange::OnQueueChanged, kCallTimeout + wait.value());
}

WriteExchange::Outcome RegistrationExchange::OnQueueChanged(
    const CallResult& result) {
  // A change of this process means that it has got the name.
  left_queue_ = !std::get<ReadReply>(result).changes.empty();
  // A client that has sent FIN is probably dead, and its lease must run out. A
  // process shares its session with others:
  //   a client holds one lock, waits for a second one, and freezes
  //   renewals by this node would keep the first lock for the whole wait
  if (half_closed_ || name_.process != 0) return CheckPosition();
  return Renew(&RegistrationExchange::OnRenewedInQueue);
}

WriteExchange::Outcome RegistrationExchange::OnRenewedInQueue(
    const CallResult& result) {
  if (auto refusal = TakeRenewal(result)) return refusal;
  return CheckPosition();
}

// The queue is read before the holder. A process moves only from the queue to
// the name, so one that is found in neither has lost both.
WriteExchange::Outcome RegistrationExchange::CheckPosition() {
  if (left_queue_) {
    return Read(Lookup{name_.registry, name_.key},
                &RegistrationExchange::OnHolderRead);
  }
  return ReadQueueAfter(position_ == Revision() ? Revision() : position_ - 1);
}

WriteExchange::Outcome RegistrationExchange::ReadQueueAfter(Revision after) {
  return Read(Queue{.registry = name_.registry,
                    .key = name_.key,
                    .after = after,
                    .limit = position_ == Revision() ? 0u : 1u},
              &RegistrationExchange::OnQueueRead);
}

WriteExchange::Outcome RegistrationExchange::OnQueueRead(
    const CallResult& result) {
  const auto& reply = std::get<ReadReply>(result);
  if (const Registration* own = FindOwn(reply)) {
    position_ = own->revision;
  } else if (position_ == Revision() && reply.more &&
             !reply.registrations.empty()) {
    return ReadQueueAfter(reply.registrations.back().revision);
  } else {
    left_queue_ = true;
  }
  return Read(Lookup{name_.registry, name_.key},
              &RegistrationExchange::OnHolderRead);
}

WriteExchange::Outcome RegistrationExchange::OnHolderRead(
    const CallResult& result) {
  const auto& reply = std::get<ReadReply>(result);
  if (reply.error != Error::kOk && reply.error != Error::kNotFound) {
    return Fail(reply.error, reply.detail);
  }
  if (const Registration* own = FindOwn(reply)) {
    registration_ = *own;
    // For a named session, a check counts as a renewal (HeldConnection).
    if (session_.named) lease_.renewed = called_;
    return Respond();
  }
  seen_ = reply.revision;
  if (!reply.registrations.empty()) {
    holder_ = reply.registrations.front();
    holder_identities_ = reply.identities;
    if (!left_queue_) return WaitInQueue();
  }
  // Either the client has cancelled, or an operator has taken the name as soon
  // as it came. No client can cancel in a session that it has not named.
  if (!session_.named) return Act();
  if (name_.process == 0) return NotGranted();
  // Not even a fenced claim is safe here:
  //   the client cancels, and ends its session; a late renewal with `ttl` opens
  //   the session again, without fences; then the new claim arrives
  // This update tells whether the process is released. It cannot succeed,
  // because no registration was modified at revision 0.
  const UpdateValue probe{.registry = name_.registry,
                          .key = name_.key,
                          .expected_modified = Revision(),
                          .process = name_.process};
  return Call(
      Operation(ActFor{.nonce = session_.name, .what = probe, .fenced = true}),
      &RegistrationExchange::OnFenceProbed);
}

WriteExchange::Outcome RegistrationExchange::OnFenceProbed(
    const CallResult& result) {
  const auto& reply = std::get<CommandReply>(result);
  if (IsSessionMissing(reply)) return SessionExpired();
  if (reply.error == Error::kConflict && reply.detail == kProcessReleased) {
    return ErrorResponse(reply.error, reply.detail);
  }
  return NotGranted();
}

HttpResponse RegistrationExchange::NotGranted() const {
  return ErrorResponse(Error::kAlreadyRegistered, "", /*bare=*/false, holder_,
                       /*age=*/std::nullopt, holder_identities_);
}

}  // namespace raregistry::registry
