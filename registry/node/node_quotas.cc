// How much one account may ask for, so that a program that runs wild does not
// take the cluster from the others. Each member judges by its own limits,
// before the log. Renewals are never refused: no name is lost for a quota. An
// account with the permission `cluster` has no quota, because it must be able
// to repair what a quota blocks.
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "registry/node/node.h"
#include "registry/node/pending_permissions.h"
#include "registry/protocol/life.h"
#include "registry/protocol/rules.h"

namespace raregistry::registry {
namespace {

// A node sends the commands of an account's HTTP clients in a relay session,
// whose nonce names this life (net/http/clients.cc). An account at its quota
// still gets one, or its clients could not renew at another node. Any client
// can send such a nonce, so these sessions are few and take no names.
constexpr std::string_view kRelayLife = "http-relay";
// An account has up to two secrets, and a node has a session for each.
constexpr uint64_t kRelaysPerMember = 2;

// The sessions of an `anonymous` that may not write anywhere, with or without a
// quota. They can hold nothing, but a client with `open_session` asks for one
// even if it only reads. Its reads still work if it gets no session.
constexpr uint64_t kSessionsWithoutWriteMax = 256;

// The nonce of the session that the operation opens if none has it; or nullptr.
const std::string* NonceToOpen(const Operation& operation) {
  if (const auto* open = std::get_if<OpenSession>(&operation)) {
    return &open->nonce;
  }
  const auto* act = std::get_if<ActFor>(&operation);
  return act != nullptr && act->ttl.has_value() ? &act->nonce : nullptr;
}

uint64_t SessionsOfAccount(const StateMachine& state, AccountId id) {
  if (id != AccountId()) return state.accounts().at(id).sessions.size();
  uint64_t anonymous = state.session_count();
  state.accounts().ForEachAfter("", [&](AccountId, const Account& account) {
    anonymous -= account.sessions.size();
    return true;
  });
  return anonymous;
}

bool AnonymousMayWrite(const StateMachine& state) {
  return std::ranges::any_of(
      state.accounts().at(AccountId()).grants,
      [](const Grant& grant) { return grant.right >= Right::kWrite; });
}

bool IsRelaySession(const StateMachine& state, SessionId id) {
  if (!state.HasSession(id)) return false;
  const ReadReply reply = state.Read(Sessions{.after = id - 1, .limit = 1});
  return !reply.sessions.empty() && reply.sessions[0].life == kRelayLife;
}

// O(sessions of the account); for `anonymous`, O(sessions).
uint64_t RelaysOfAccount(const StateMachine& state, AccountId id) {
  uint64_t relays = 0;
  if (id != AccountId()) {
    for (const SessionId session : state.accounts().at(id).sessions) {
      relays += IsRelaySession(state, session) ? 1 : 0;
    }
    return relays;
  }
  state.ForEachLeasedSession([&](SessionId session, raft::Duration, uint32_t) {
    const bool anonymous = state.MayRenew(Revision(), session);
    relays += anonymous && IsRelaySession(state, session) ? 1 : 0;
  });
  return relays;
}

bool OpensRelaySession(const Operation& operation) {
  const auto* open = std::get_if<OpenSession>(&operation);
  return open != nullptr && open->ttl > raft::Duration(0) &&
         LifeIn(open->nonce) == kRelayLife;
}

bool TakesNameInRelaySession(const StateMachine& state,
                             const Command& command) {
  const auto takes_name = [](const auto& operation) {
    return std::holds_alternative<Register>(operation) ||
           std::holds_alternative<Claim>(operation);
  };
  if (const auto* act = std::get_if<ActFor>(&command.operation)) {
    return takes_name(act->what) && LifeIn(act->nonce) == kRelayLife;
  }
  return takes_name(command.operation) &&
         IsRelaySession(state, command.session);
}

// Whether the command would open a session that does not exist yet.
bool OpensSession(const StateMachine& state, const Command& command) {
  const std::string* nonce = NonceToOpen(command.operation);
  return nonce != nullptr && !state.HasNonce(*nonce) &&
         !state.HasReply(command.session, command.sequence);
}

// `relays_max` is 0 for a node that emulates an older release.
bool ExceedsSessions(const StateMachine& state, AccountId id,
                     const Command& command, uint64_t most,
                     uint64_t relays_max) {
  if (OpensSession(state, command)) {
    const uint64_t sessions = SessionsOfAccount(state, id);
    if (sessions < most) return false;
    if (!OpensRelaySession(command.operation)) return true;
    // An anonymous reader must not make the leader scan all sessions.
    if (id == AccountId() && !AnonymousMayWrite(state)) {
      return sessions - most >= relays_max;
    }
    return RelaysOfAccount(state, id) >= relays_max;
  }
  return relays_max > 0 && TakesNameInRelaySession(state, command) &&
         !state.HasReply(command.session, command.sequence) &&
         SessionsOfAccount(state, id) > most;
}

// An HTTP client renews its session by repeating the PUT of a name: a session
// that the caller may renew already holds the name with this value.
bool RepeatsRegistration(const StateMachine& state, Revision by,
                         const Operation& operation) {
  const auto* act = std::get_if<ActFor>(&operation);
  if (act == nullptr || !state.HasNonce(act->nonce)) return false;
  // Without this check, the response would reveal the value of any name.
  if (!state.WhyDenied(by, RulesOf(*act).permission.need()).empty()) {
    return false;
  }
  const auto is_held = [&](const auto& name) {
    return std::ranges::any_of(
        state.Read(Lookup{name.registry, name.key}).registrations,
        [&](const Registration& held) {
          return held.pid.local == name.process && held.value == name.value &&
                 state.MayRenew(by, held.pid.session);
        });
  };
  if (const auto* claim = std::get_if<Claim>(&act->what)) {
    return is_held(*claim);
  }
  const auto* name = std::get_if<Register>(&act->what);
  return name != nullptr && is_held(*name);
}

// An HTTP client renews or releases what it has.
bool RenewsOrReleases(const StateMachine& state, const Operation& operation) {
  const auto* act = std::get_if<ActFor>(&operation);
  if (act == nullptr || !state.HasNonce(act->nonce)) return false;
  if (const auto* unregister = std::get_if<Unregister>(&act->what)) {
    return !unregister->any_owner;
  }
  return std::holds_alternative<StayOpen>(act->what) ||
         std::holds_alternative<EndSession>(act->what) ||
         std::holds_alternative<EndProcess>(act->what);
}

bool IsFreeOfQuotas(const StateMachine& state, AccountId id) {
  return id != AccountId() && state.accounts().at(id).MayAll();
}

}  // namespace

// A wrong secret counts as none.
AccountId Node::QuotaOwner(ConnectionId connection) const {
  const Revision by = SignatureOf(connection).value_or(Revision());
  return state_.accounts().OwnerOf(by).value_or(AccountId());
}

bool Node::WithinRate(ConnectionId connection) {
  const uint64_t most = config_.limits.requests_per_second;
  if (most == 0) return true;
  if (HasAccessRulesOfVersion4(config_.raft) &&
      IsFreeOfQuotas(state_, QuotaOwner(connection))) {
    return true;
  }
  if (now_ >= requests_until_) {
    requests_.clear();
    requests_until_ = now_ + raft::Millis(1'000);
  }
  return ++requests_[QuotaOwner(connection)] <= most;
}

Failure Node::TooManyRequests() const {
  return {.error = Error::kUnavailable,
          .detail = std::string(kTooManyRequests) +
                    std::to_string(config_.limits.requests_per_second)};
}

// A repeated request for a session that is open is not refused:
//   the last session that is allowed opens; the answer is lost
//   its client would be refused for the session that it has itself
Failure Node::RefusalForQuota(ConnectionId connection, const Command& command) {
  const bool current_rules = HasAccessRulesOfVersion4(config_.raft);
  if (current_rules) {
    // A new leader may not know the caller's account yet; Sign refuses it.
    const bool unknown = !leases_.leading() && callers_.contains(connection);
    if (unknown || IsFreeOfQuotas(state_, QuotaOwner(connection)) ||
        RenewsOrReleases(state_, command.operation)) {
      return {.error = Error::kOk};
    }
  }
  if (current_rules && leases_.leading() &&
      SignatureOf(connection) == Revision() && !AnonymousMayWrite(state_) &&
      OpensSession(state_, command)) {
    // Those that are not applied yet count, or a burst would pass together.
    const auto opens = [this](const PendingEntry& entry) {
      return entry.command.by == Revision() &&
             OpensSession(state_, entry.command);
    };
    const auto opening = std::ranges::count_if(batch_, opens) +
                         std::ranges::count_if(pending_, opens);
    if (SessionsOfAccount(state_, AccountId()) +
            static_cast<uint64_t>(opening) >=
        kSessionsWithoutWriteMax) {
      return {.error = Error::kPermissionDenied,
              .detail = std::string(kWithoutSecret) +
                        "needs write to have more than " +
                        std::to_string(kSessionsWithoutWriteMax) + " sessions"};
    }
  }
  const uint64_t most = config_.limits.sessions_per_account;
  const uint64_t relays_max =
      current_rules ? kRelaysPerMember * raft_.members().members.size() : 0;
  if (most > 0 && ExceedsSessions(state_, QuotaOwner(connection), command, most,
                                  relays_max)) {
    return {.error = Error::kNoSpace,
            .detail = std::string(kTooManySessions) + std::to_string(most)};
  }
  const bool counts = !std::holds_alternative<OpenSession>(command.operation) &&
                      !std::holds_alternative<EndSession>(command.operation);
  if (!counts || WithinRate(connection)) return {.error = Error::kOk};
  const std::optional<Revision> by = SignatureOf(connection);
  if (current_rules && by.has_value() &&
      RepeatsRegistration(state_, *by, command.operation)) {
    return {.error = Error::kOk};
  }
  return TooManyRequests();
}

}  // namespace raregistry::registry
