#include "net/http/clients.h"

#include <utility>

#include "net/http/eviction.h"
#include "net/tls/secrets.h"
#include "raft/wire/secret.h"

namespace raregistry::net {
namespace {

constexpr raft::Duration kEvictEvery = raft::Millis(1'000);
constexpr std::string_view kNoRoomForSecret =
    "too many secrets that this node cannot verify are in use";

// Neither the node's certificate nor its environment may identify a caller.
std::function<std::string()> SecretToSend(const std::string& secret) {
  return [sent = std::string(secret.empty() ? raft::kStayAnonymous : secret)] {
    return sent;
  };
}

}  // namespace

HttpClients::HttpClients(EventLoop* loop, registry::ClientOptions options,
                         std::shared_ptr<Gate> gate, const std::string& folder,
                         const SecretChecks* secrets)
    : loop_(loop),
      options_(std::move(options)),
      secrets_(secrets),
      gate_(std::move(gate)),
      folder_(folder),
      to_programs_(GateForRelayedCalls(folder)) {}

void HttpClients::Start(const std::string& secret, bool in_session,
                        registry::CallBody body, AsyncClient::Done done,
                        raft::Duration timeout) {
  Waiting call{secret, in_session, std::move(body), std::move(done), timeout};
  const auto found = entries_.find(secret);
  if (found != entries_.end()) return Ask(&found->second, std::move(call));
  waiting_.push_back(std::move(call));
}

void HttpClients::Ask(Entry* entry, Waiting call) {
  entry->last_used = Now();
  // The first change opens the session with which this member acts: a caller
  // that only reads needs none.
  if (call.in_session && !std::exchange(entry->has_session, true)) {
    entry->client->link().Want(
        {.nonce = WithEntropy({}).nonce, .grace = raft::Duration(0)});
  }
  entry->client->Start(std::move(call.body), std::move(call.done),
                       call.timeout);
}

void HttpClients::SendNow(Message message) {
  Entry* entry = FindOrAdd(message.secret);
  if (entry == nullptr) {
    return loop_->Post([done = std::move(message.done)] {
      done({.error = registry::Error::kUnavailable,
            .text = std::string(kNoRoomForSecret)});
    });
  }
  if (entry->caller == nullptr) {
    entry->caller = std::make_unique<Caller>(
        loop_, options_, Gates{.dialled = gate_, .programs = to_programs_},
        SecretToSend(message.secret));
  }
  entry->last_used = Now();
  entry->caller->Call(std::move(message.registry), std::move(message.key),
                      std::move(message.text), message.timeout,
                      std::move(message.done));
}

void HttpClients::SetTls(std::shared_ptr<Gate> gate,
                         const std::string& folder) {
  gate_ = std::move(gate);
  if (std::exchange(folder_, folder) != folder) {
    to_programs_ = GateForRelayedCalls(folder);
  }
  for (auto& [secret, entry] : entries_) {
    entry.client->SetGate(gate_);
    if (entry.caller == nullptr) continue;
    entry.caller->SetGates({.dialled = gate_, .programs = to_programs_});
  }
}

bool HttpClients::IsVerified(const std::string& sha256) const {
  const SecretStatus status = secrets_->StatusOf(sha256);
  return status == SecretStatus::kNone || status == SecretStatus::kAccount;
}

// Returns whether there is room for the new client.
bool HttpClients::Evict(bool adds_unverified) {
  const raft::Time now = Now();
  std::vector<decltype(entries_)::iterator> entries;
  std::vector<ClientUse> uses;
  for (auto it = entries_.begin(); it != entries_.end(); ++it) {
    Entry& entry = it->second;
    const bool busy =
        entry.client->unfinished() > 0 ||
        (entry.caller != nullptr && entry.caller->unfinished() > 0);
    if (busy) entry.last_used = now;
    entries.push_back(it);
    uses.push_back({.verified = IsVerified(entry.sha256),
                    .busy = busy,
                    .last_used = entry.last_used});
  }
  const Eviction plan = PlanEviction(uses, adds_unverified, now);
  for (const size_t index : plan.close) entries_.erase(entries[index]);
  evict_at_ = now + kEvictEvery;
  return plan.has_room;
}

// Returns null if there is no room.
HttpClients::Entry* HttpClients::FindOrAdd(const std::string& secret) {
  const auto found = entries_.find(secret);
  if (found != entries_.end()) return &found->second;
  std::string sha256 = secret.empty() ? "" : Sha256(secret);
  if (!IsVerified(sha256) && !Evict(/*adds_unverified=*/true)) return nullptr;
  Entry& entry = entries_[secret];
  entry.sha256 = std::move(sha256);
  entry.client = std::make_unique<AsyncClient>(loop_, options_, gate_,
                                               SecretToSend(secret));
  return &entry;
}

void HttpClients::Sweep() {
  for (Waiting& call : std::exchange(waiting_, {})) {
    if (Entry* entry = FindOrAdd(call.secret)) {
      Ask(entry, std::move(call));
      continue;
    }
    // Answered within a turn, as every call.
    loop_->Post([done = std::move(call.done)] {
      done(registry::Failure{.error = registry::Error::kUnavailable,
                             .detail = std::string(kNoRoomForSecret)});
    });
  }
  for (Message& message : std::exchange(messages_, {})) {
    SendNow(std::move(message));
  }
  if (Now() >= evict_at_) Evict(/*adds_unverified=*/false);
}

}  // namespace raregistry::net
