#include "registry/program/program_link.h"

#include <algorithm>
#include <type_traits>
#include <utility>
#include <variant>

namespace raregistry::registry {
namespace {

// Converts the events of connections.
auto PassTo(ProgramLink* link) {
  const auto pass = [link]<typename Event>(Event& event) {
    if constexpr (std::is_constructible_v<ProgramEvent, Event>) {
      link->Do(std::move(event));
    }
  };
  return [pass](auto&& event) { std::visit(pass, event); };
}

}  // namespace

ProgramLink::ProgramLink(const ProgramOptions& options, Transport* transport,
                         raft::Time now, Told told)
    : told_(std::move(told)),
      calls_transport_(transport, options.calls.congested_bytes),
      now_(now),
      program_(options, now),
      members_(program_.client().options(), transport, PassTo(this)),
      hosts_(options.client.nonce, &calls_transport_, PassTo(this)),
      receiver_(
          &calls_transport_, now,
          [this](const CallTicket& ticket, CallRequest request) {
            OnRequest(ticket, std::move(request));
          },
          options.calls.congested_bytes) {}

ProgramLink::~ProgramLink() = default;

void ProgramLink::SetObserver(Observer observer) {
  observer_ = std::move(observer);
}

void ProgramLink::SetWitness(ProgramWitness* witness) {
  witness_ = witness;
  program_.SetWitness(witness);
  calls_transport_.ObserveSends(
      std::bind_front(&ProgramWitness::OnSent, witness));
}

void ProgramLink::SetActorAdmission(ActorAdmission admission) {
  admission_ = std::move(admission);
}

void ProgramLink::OnRequest(const CallTicket& ticket, CallRequest&& request) {
  // The caller's previous connection may have messages that are held back.
  PassCongestion();
  if (!request.actor.has_value()) {
    return Do(MessageReceived{ticket, request.process, std::move(request.text),
                              request.timeout});
  }
  std::string refusal = admission_ ? admission_(ticket.connection) : "";
  if (!refusal.empty()) {
    return receiver_.Answer(ticket, CallOutcome::kFull, std::move(refusal));
  }
  Do(ActorRequestReceived{ticket, std::move(request)});
}

// Each channel has its own program name, because a receiver keeps only the
// newest connection of a name.
HostConnections& ProgramLink::ConnectionsOf(ActorChannel channel) {
  while (actor_hosts_.size() <= static_cast<size_t>(channel)) {
    const auto added = static_cast<ActorChannel>(actor_hosts_.size());
    const auto forward = [this, added](CallsEvent event) {
      if (auto* response = std::get_if<MessageAnswered>(&event)) {
        Do(ActorLinkEvent{added, std::move(*response)});
      } else if (const auto* opened = std::get_if<HostOpened>(&event)) {
        Do(ActorLinkEvent{added, *opened});
      } else {
        Do(ActorLinkEvent{added, std::get<HostClosed>(event)});
      }
    };
    actor_hosts_.push_back(std::make_unique<HostConnections>(
        HostIdentityOf(program_.client().options().nonce) + "/" +
            std::to_string(actor_hosts_.size()),
        &calls_transport_, forward));
    actor_hosts_.back()->OnTime(now_);
  }
  return *actor_hosts_[static_cast<size_t>(channel)];
}

void ProgramLink::Do(ProgramEvent event) {
  if (stepping_) {
    waiting_.push_back(std::move(event));
    return;
  }
  stepping_ = true;
  Step(std::move(event));
  for (; !waiting_.empty(); waiting_.pop_front()) {
    Step(std::move(waiting_.front()));
  }
  stepping_ = false;
}

void ProgramLink::Step(ProgramEvent&& event) {
  if (std::holds_alternative<HostActors>(event)) {
    receiver_.set_identity(HostIdentityOf(program_.client().options().nonce));
  } else if (const auto* listening = std::get_if<Listening>(&event)) {
    if (own_calls_skip_socket_ && !listening->address.empty()) {
      calls_transport_.set_address(listening->address);
    }
  } else if (const auto* end = std::get_if<EndProgram>(&event)) {
    end_by_ = end->deadline;
    hosts_.StopPacing();
    for (const auto& hosts : actor_hosts_) hosts->StopPacing();
  }
  effects_.clear();
  if (observer_ || witness_ != nullptr) {
    program_.Step(ProgramEvent(event), &effects_);
    if (witness_ != nullptr) witness_->OnProgramStep(event, effects_);
    if (observer_) observer_(event, effects_);
  } else {
    program_.Step(std::move(event), &effects_);
  }
  members_.Follow(program_.client().vote());
  for (ProgramEffect& effect : effects_) Perform(&effect);
}

void ProgramLink::Perform(ProgramEffect* effect) {
  if (auto* send = std::get_if<SendMessage>(effect)) {
    hosts_.Perform(std::move(*send));
  } else if (auto* answer = std::get_if<AnswerMessage>(effect)) {
    receiver_.Answer(answer->ticket, answer->outcome, std::move(answer->text));
    PassCongestion();
  } else if (const auto* request = std::get_if<SendRequest>(effect)) {
    members_.Perform(*request);
  } else if (const auto* open = std::get_if<OpenLink>(effect)) {
    members_.Perform(*open);
  } else if (const auto* close = std::get_if<CloseLink>(effect)) {
    members_.Perform(*close);
  } else if (const auto* dial = std::get_if<OpenHost>(effect)) {
    hosts_.Perform(*dial);
  } else if (const auto* hang = std::get_if<CloseHost>(effect)) {
    hosts_.Perform(*hang);
  } else if (auto* call = std::get_if<SendActorRequest>(effect)) {
    ConnectionsOf(call->channel).Send(call->address, std::move(call->request));
  } else if (const auto* link = std::get_if<SetActorLink>(effect)) {
    HostConnections& connections = ConnectionsOf(link->channel);
    if (!link->open) return connections.Perform(CloseHost{link->address});
    connections.set_cluster(members_.cluster());
    connections.Perform(OpenHost{link->address});
  } else {
    // The callers of its servers hear that nothing was begun of what has no
    // answer, unless something was.
    if (std::holds_alternative<ProgramEnded>(*effect)) {
      receiver_.StopPacing();
      if (program_.running() == 0) receiver_.Finish();
    }
    told_(std::move(*effect));
  }
}

// ------------------------------------------------------------------- turns

void ProgramLink::OnTime(raft::Time now) {
  hosts_.set_cluster(members_.cluster());
  receiver_.set_cluster(members_.cluster());
  now_ = std::max(now_, now);
  hosts_.OnTime(now_);
  for (const auto& hosts : actor_hosts_) hosts->OnTime(now_);
  receiver_.OnTime(now);
  Do(raft::Tick{now});
  PassCongestion();
}

void ProgramLink::PassCongestion() {
  for (const CallerCongested& change : receiver_.TakeCongestion()) Do(change);
}

void ProgramLink::OnAccepted(ConnectionId connection, Listener listener) {
  calls_transport_.OnAccepted(connection);
  receiver_.OnAccepted(connection, listener);
}

void ProgramLink::OnOpened(ConnectionId connection) {
  members_.OnOpened(connection);
  hosts_.OnOpened(connection);
  for (const auto& hosts : actor_hosts_) hosts->OnOpened(connection);
}

void ProgramLink::OnBytes(ConnectionId connection, std::string_view bytes) {
  if (witness_ != nullptr) witness_->OnReceived(connection, bytes, true);
  calls_transport_.OnBytes(connection, bytes);
  PassBytes(connection, bytes);
}

void ProgramLink::PassBytes(ConnectionId connection, std::string_view bytes) {
  if (members_.Owns(connection)) {
    members_.OnBytes(connection, bytes);
  } else if (hosts_.Owns(connection)) {
    hosts_.OnBytes(connection, bytes);
  } else {
    for (const auto& hosts : actor_hosts_) hosts->OnBytes(connection, bytes);
    receiver_.OnBytes(connection, bytes);
    PassCongestion();
  }
}

void ProgramLink::OnClosed(ConnectionId connection) {
  calls_transport_.OnClosed(connection);
  members_.OnClosed(connection);
  hosts_.OnClosed(connection);
  for (const auto& hosts : actor_hosts_) hosts->OnClosed(connection);
  receiver_.OnClosed(connection);
}

void ProgramLink::OnRefused(ConnectionId connection) {
  for (const auto& hosts : actor_hosts_) {
    hosts->OnClosed(connection, /*refused=*/true);
  }
  OnClosed(connection);
}

// Only one round is delivered, so that the program's own calls cannot prolong a
// turn without end.
void ProgramLink::OnTurnEnd() {
  Flush();
  if (calls_transport_.HasQueued()) {
    calls_transport_.Deliver([this](ConnectionId id, std::string_view bytes) {
      if (witness_ != nullptr) witness_->OnReceived(id, bytes, false);
      PassBytes(id, bytes);
    });
    Flush();
  }
  if (witness_ != nullptr) witness_->OnTurnEnd();
}

void ProgramLink::Flush() {
  bool slow = hosts_.TakeSlowTransfer();
  for (const auto& hosts : actor_hosts_) slow |= hosts->TakeSlowTransfer();
  if (receiver_.TakeSlowTransfer() || slow) Do(SlowCallAdvanced{});
  members_.OnTurnEnd();
  hosts_.OnTurnEnd();
  for (const auto& hosts : actor_hosts_) hosts->OnTurnEnd();
  receiver_.OnTurnEnd();
}

raft::Time ProgramLink::LingerUntil() const {
  return std::min(end_by_, receiver_.AwaitsEchoUntil());
}

raft::Time ProgramLink::NextDeadline() const {
  if (calls_transport_.HasQueued()) return now_;
  const bool lingers = program_.ended() && !ended();
  return std::min(lingers ? LingerUntil() : program_.NextDeadline(),
                  receiver_.NextDeadline());
}

}  // namespace raregistry::registry
