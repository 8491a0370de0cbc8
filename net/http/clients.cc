#include "net/http/clients.h"

#include <algorithm>
#include <utility>

#include "net/http/eviction.h"
#include "net/tls/secrets.h"
#include "raft/wire/secret.h"
#include "registry/http_api/client_memory.h"
#include "registry/protocol/life.h"

namespace raregistry::net {
namespace {

// An AsyncClient or a Caller, without its connections.
constexpr uint64_t kClusterClientBytes = 8 << 10;
constexpr raft::Duration kEvictEvery = raft::Millis(1'000);
// The leader recognizes a relay session by this life, and opens it even if the
// account is at its quota (registry/node/access/quotas.cc).
constexpr char kRelaySessionLife[] = "http-relay";
constexpr std::string_view kNotConnectedYet =
    "this node is still connecting to the cluster for other accounts";

// Neither the node's certificate nor its environment may identify a caller.
std::function<std::string()> SecretToSend(const std::string& secret) {
  return [sent = std::string(secret.empty() ? raft::kStayAnonymous : secret)] {
    return sent;
  };
}

}  // namespace

HttpClients::HttpClients(EventLoop* loop, registry::ClientOptions options,
                         std::shared_ptr<Gate> gate,
                         const std::string& directory,
                         const SecretChecks* secrets)
    : loop_(loop),
      options_(std::move(options)),
      secrets_(secrets),
      gate_(std::move(gate)),
      folder_(directory),
      to_programs_(GateForRelayedCalls(directory)) {}

void HttpClients::Start(const std::string& secret, bool in_session,
                        registry::CallBody body, AsyncClient::Done done,
                        raft::Duration timeout) {
  Waiting call{secret, in_session, std::move(body), std::move(done), timeout};
  if (HasLinkFor(call)) return Ask(&entries_.at(secret), std::move(call));
  call.waits_until = Now() + kWaitForDialMax;
  call.verified = secret.empty() || IsVerified(Sha256(secret));
  waiting_.push_back(std::move(call));
}

bool HttpClients::HasLinkFor(const Waiting& call) const {
  const auto found = entries_.find(call.secret);
  return found != entries_.end() &&
         (gate_ == nullptr || found->second.link_used[LinkFor(call.body)]);
}

void HttpClients::Ask(Entry* entry, Waiting call) {
  entry->last_used = Now();
  if (!std::exchange(entry->link_used[LinkFor(call.body)], true)) {
    pacer_.OnAdmitted(Now());
  }
  // The first change opens the session with which this member acts: a caller
  // that only reads needs none.
  if (call.in_session && !std::exchange(entry->has_session, true)) {
    entry->client->link().Want(
        {.nonce = registry::WithLife(WithEntropy({}).nonce, kRelaySessionLife),
         .grace = raft::Duration(0)});
  }
  entry->client->Start(std::move(call.body), std::move(call.done),
                       call.timeout);
}

Caller* HttpClients::CallerOf(const std::string& secret) {
  Entry* entry = FindOrAdd(secret);
  if (entry == nullptr) return nullptr;
  if (entry->caller == nullptr) {
    registry::ClientOptions options = options_;
    options.identity.program = "http-actor-calls";
    // Callers that the quota leaves without a session depend on this session.
    options.life = kRelaySessionLife;
    entry->caller = std::make_unique<Caller>(
        loop_, std::move(options),
        Gates{.dialled = gate_, .programs = to_programs_},
        SecretToSend(secret));
    entry->caller->SetSubscriber(each_);
  }
  entry->last_used = Now();
  return entry->caller.get();
}

void HttpClients::SendNow(Message message) {
  if (Caller* caller = CallerOf(message.secret)) {
    return caller->Call(std::move(message.target), std::move(message.text),
                        message.timeout, std::move(message.done));
  }
  loop_->Post([done = std::move(message.done)] {
    done({.error = registry::Error::kUnavailable,
          .text = std::string(kNoRoomForSecret)});
  });
}

// A wrong secret is not worth a Caller.
void HttpClients::CountDenial(const std::string& secret, CallTarget target) {
  if (!secret.empty() && !IsVerified(Sha256(secret))) return;
  target.denied = true;
  Send({.secret = secret,
        .target = std::move(target),
        .done = [](const registry::MessageDone&) {}});
}

void HttpClients::Subscribe(std::string secret, registry::Subscribe subscribe) {
  const registry::SubscriptionId id = subscribe.subscription;
  subscriptions_[id] = {std::move(secret), std::move(subscribe)};
}

void HttpClients::SubscribeNow(const std::string& secret,
                               registry::Subscribe subscribe) {
  if (Caller* caller = CallerOf(secret)) {
    return caller->Subscribe(std::move(subscribe));
  }
  loop_->Post([this, id = subscribe.subscription] {
    each_({{id},
           registry::SubscriptionChanged::Kind::kEnded,
           {.error = registry::Error::kUnavailable,
            .text = std::string(kNoRoomForSecret)}});
  });
}

void HttpClients::Unsubscribe(const std::string& secret,
                              registry::SubscriptionId id) {
  const auto entry = entries_.find(secret);
  if (subscriptions_.erase(id) == 0 && entry != entries_.end() &&
      entry->second.caller != nullptr) {
    entry->second.caller->Unsubscribe(id);
  }
}

void HttpClients::SetTls(std::shared_ptr<Gate> gate,
                         const std::string& directory) {
  gate_ = std::move(gate);
  if (std::exchange(folder_, directory) != directory) {
    to_programs_ = GateForRelayedCalls(directory);
  }
  for (auto& [secret, entry] : entries_) {
    entry.client->SetGate(gate_);
    if (entry.caller == nullptr) continue;
    entry.caller->SetGates({.dialled = gate_, .programs = to_programs_});
  }
}

uint64_t HttpClients::LimitMemory(uint64_t wanted) {
  const uint64_t link = registry::kIdleConnectionBytes +
                        (gate_ == nullptr ? 0 : registry::kOpenTlsBytes);
  uint64_t bytes = 0;
  for (const auto& [secret, entry] : entries_) {
    bytes += kClusterClientBytes;
    for (const bool used : entry.link_used) bytes += used ? link : 0;
    // A Caller is connected to a member and to a host.
    if (entry.caller != nullptr) bytes += kClusterClientBytes + 2 * link;
  }
  short_of_memory_ = bytes > wanted;
  return bytes;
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
    const bool busy = entry.busy();
    if (busy) entry.last_used = now;
    entries.push_back(it);
    uses.push_back({.verified = IsVerified(entry.sha256),
                    .busy = busy,
                    .last_used = entry.last_used});
  }
  const Eviction plan =
      PlanEviction(uses, adds_unverified, now,
                   short_of_memory_ ? kClientIdleMin : kClientIdleMax);
  for (const size_t index : plan.close) {
    pacer_.OnClientClosed(entries[index]->second.number);
    entries_.erase(entries[index]);
  }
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
  registry::ClientOptions options = options_;
  // The leader checks of all accounts would be a burst of unpaced handshakes.
  if (gate_ != nullptr && !secret.empty()) {
    options.leader_check = raft::Duration();
  }
  entry.client = std::make_unique<AsyncClient>(loop_, std::move(options), gate_,
                                               SecretToSend(secret));
  entry.number = ++last_entry_;
  entry.client->link().SetObserver(
      [this, number = entry.number](const registry::ClientEvent& event,
                                    const registry::ClientEffects& effects) {
        pacer_.OnStep(number, event, effects);
      });
  return &entry;
}

// Without TLS a dial costs too little to wait for.
bool HttpClients::MayDial() const {
  return gate_ == nullptr || pacer_.MayDial(Now());
}

// Answers within a turn, as every call is answered.
void HttpClients::Refuse(AsyncClient::Done done, std::string_view why) {
  loop_->Post([done = std::move(done), detail = std::string(why)] {
    done(registry::Failure{.error = registry::Error::kUnavailable,
                           .detail = detail});
  });
}

// Accounts come first, in the order of their arrival.
void HttpClients::StartWaitingCalls() {
  std::vector<Waiting> calls = std::exchange(waiting_, {});
  std::stable_partition(calls.begin(), calls.end(),
                        [](const Waiting& call) { return call.verified; });
  bool may_open = true;
  for (Waiting& call : calls) {
    // Once false it stays so, or a call could overtake one of the same secret.
    may_open = may_open && MayDial();
    if (!may_open && !HasLinkFor(call)) {
      if (Now() < call.waits_until) {
        waiting_.push_back(std::move(call));
      } else {
        Refuse(std::move(call.done), kNotConnectedYet);
      }
    } else if (Entry* entry = FindOrAdd(call.secret)) {
      Ask(entry, std::move(call));
    } else {
      Refuse(std::move(call.done), kNoRoomForSecret);
    }
  }
}

void HttpClients::CloseAll() {
  for (Waiting& call : std::exchange(waiting_, {})) {
    Refuse(std::move(call.done), kNotConnectedYet);
  }
  for (auto& [secret, entry] : std::exchange(entries_, {})) {
    entry.client->link().SetObserver(nullptr);
    pacer_.OnClientClosed(entry.number);
    entry.client->Close();
    if (entry.caller != nullptr) entry.caller->Close(raft::Duration());
    closing_.push_back(std::move(entry));
  }
}

void HttpClients::Sweep() {
  if (!waiting_.empty() && MayDial()) StartWaitingCalls();
  for (Message& message : std::exchange(messages_, {})) {
    SendNow(std::move(message));
  }
  for (auto& [id, begun] : std::exchange(subscriptions_, {})) {
    SubscribeNow(begun.first, std::move(begun.second));
  }
  if (std::exchange(cluster_changed_, false)) CloseAll();
  std::erase_if(closing_, [](const Entry& entry) { return !entry.busy(); });
  if (Now() >= evict_at_) Evict(/*adds_unverified=*/false);
}

}  // namespace raregistry::net
