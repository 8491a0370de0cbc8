#include "registry/client/client_link.h"

#include <utility>
#include <variant>

#include "registry/client/in_place.h"

namespace raregistry::registry {

ClientLink::ClientLink(ClientOptions options, Transport* transport,
                       raft::Time now)
    : client_(std::move(options), now),
      now_(now),
      connections_(client_.options(), transport,
                   [this](ClientEvent&& event) { Step(std::move(event)); }) {}

ClientLink::~ClientLink() = default;

void ClientLink::SetCompletion(Completion completion) {
  completion_ = std::move(completion);
}
void ClientLink::SetSessionOpened(SessionChanged opened) {
  opened_ = std::move(opened);
}
void ClientLink::SetSessionLost(SessionChanged lost) {
  lost_ = std::move(lost);
}
void ClientLink::SetObserver(Observer observer) {
  observer_ = std::move(observer);
}

void ClientLink::Call(CallId call, CallBody body,
                      std::optional<raft::Time> deadline) {
  const auto start = [&] { return StartCall{call, std::move(body), deadline}; };
  Step(ClientEvent(std::in_place_type<StartCall>, InPlace{start}));
}

void ClientLink::Call(StartCall start) { Step(std::move(start)); }

void ClientLink::Close() { Step(CloseClient{}); }

void ClientLink::OnTime(raft::Time now) {
  now_ = now;
  Step(raft::Tick{now});
}

bool ClientLink::Owns(ConnectionId connection) const {
  return connections_.Owns(connection);
}

void ClientLink::OnAccepted(ConnectionId, Listener) {}  // listens nowhere
void ClientLink::OnOpened(ConnectionId id) { connections_.OnOpened(id); }
void ClientLink::OnBytes(ConnectionId id, std::string_view bytes) {
  connections_.OnBytes(id, bytes);
}
void ClientLink::OnClosed(ConnectionId id) { connections_.OnClosed(id); }

// The client appends its effects to notices_, so that results are not moved.
void ClientLink::Step(ClientEvent&& event) {
  size_t kept = notices_.size();
  if (observer_ || witness_ != nullptr) {
    ClientEffects effects;
    client_.Step(event, &effects);
    if (witness_ != nullptr) witness_->OnClientStep(client_, event, effects);
    if (observer_) observer_(event, effects);
    kept = notices_.size();  // the observer may have started a call
    for (ClientEffect& effect : effects) notices_.push_back(std::move(effect));
  } else {
    client_.Step(std::move(event), &notices_);
  }
  connections_.Follow(client_.vote());
  for (size_t i = kept; i < notices_.size(); ++i) {
    ClientEffect& effect = notices_[i];
    if (const auto* send = std::get_if<SendRequest>(&effect)) {
      connections_.Perform(*send);
    } else if (const auto* open = std::get_if<OpenLink>(&effect)) {
      connections_.Perform(*open);
    } else if (const auto* close = std::get_if<CloseLink>(&effect)) {
      connections_.Perform(*close);
    } else {
      if (kept != i) notices_[kept] = std::move(effect);
      ++kept;
    }
  }
  notices_.resize(kept);
}

void ClientLink::Notify(const ClientEffect& notice) {
  if (const auto* done = std::get_if<CallDone>(&notice)) {
    if (completion_) completion_(done->call, done->result);
  } else if (const auto* opened = std::get_if<SessionOpened>(&notice)) {
    if (opened_) opened_(opened->session);
  } else if (const auto* lost = std::get_if<SessionLost>(&notice)) {
    if (lost_) lost_(lost->session);
  } else if (const auto* warning = std::get_if<EndpointsDisagree>(&notice)) {
    if (warned_) warned_(warning->text);
  }
}

// Calls that a completion starts go out with this turn's batch. If one fails at
// once, its own completion waits for the next turn, so that a caller who
// repeats a refused call does not spin in here.
void ClientLink::OnTurnEnd() {
  ClientEffects notices = std::exchange(notices_, std::move(spare_notices_));
  for (const ClientEffect& notice : notices) Notify(notice);
  notices.clear();
  // An idle client does not keep the memory of a burst.
  if (notices.capacity() > 4 * (client_.unfinished_calls() + 1))
    notices.shrink_to_fit();
  spare_notices_ = std::move(notices);
  connections_.OnTurnEnd();
}

raft::Time ClientLink::NextDeadline() const {
  return notices_.empty() ? client_.NextDeadline() : now_;
}

void ClientLink::Want(const WantSession& session) { Step(session); }

}  // namespace raregistry::registry
