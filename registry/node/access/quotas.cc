#include "registry/node/access/quotas.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "registry/node/access/actor_work.h"
#include "registry/node/access/pending_permissions.h"
#include "registry/protocol/life.h"
#include "registry/protocol/rules.h"

namespace raregistry::registry {

namespace {

// A node sends the commands of an account's HTTP clients in a relay session,
// whose nonce names this life (net/http/clients.cc). An account at its quota
// still gets one, or its clients could not renew at another node. Any client
// can send such a nonce, so these sessions are few and take no names.
constexpr std::string_view kRelayLife = "http-relay";
// An account has up to two secrets, and a node has a session for each. From
// cluster version 5, it has another for calls to actors.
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

// A wrong secret counts as none.
AccountId QuotaOwner(const StateMachine& state, std::optional<Revision> by) {
  return state.accounts()
      .OwnerOf(by.value_or(Revision()))
      .value_or(AccountId());
}

}  // namespace

bool IsRelaySession(const StateMachine& state, SessionId id) {
  const Session* session = state.FindSession(id);
  return session != nullptr && LifeIn(session->nonce()) == kRelayLife;
}

Quotas::Quotas(const raft::Config& config, uint64_t requests_per_second,
               uint64_t sessions_per_account)
    : requests_per_second_(requests_per_second),
      sessions_per_account_(sessions_per_account),
      current_rules_(HasAccessRulesOfVersion4(config)),
      exempts_actor_work_(requests_per_second_ > 0 &&
                          config.behavior.exempts_actor_work()) {}

bool Quotas::OpensAnonymousSession(const StateMachine& state,
                                   const Command& command) {
  return command.by == Revision() && OpensSession(state, command);
}

bool Quotas::WithinRate(const StateMachine& state, std::optional<Revision> by,
                        raft::Time now) {
  const uint64_t most = requests_per_second_;
  if (most == 0) return true;
  if (current_rules_ && IsFreeOfQuotas(state, QuotaOwner(state, by))) {
    return true;
  }
  if (now >= requests_until_) {
    requests_.clear();
    requests_until_ = now + raft::Millis(1'000);
  }
  return ++requests_[QuotaOwner(state, by)] <= most;
}

bool Quotas::WithinRate(const StateMachine& state, std::optional<Revision> by,
                        const ReadOperation& read, raft::Time now) {
  if (exempts_actor_work_ && by.has_value()) {
    const AccountId owner = QuotaOwner(state, by);
    if (!IsFreeOfQuotas(state, owner) && IsActorWork(state, owner, read)) {
      return true;
    }
  }
  return WithinRate(state, by, now);
}

Failure Quotas::TooManyRequests() const {
  return {.error = Error::kUnavailable,
          .detail = std::string(kTooManyRequests) +
                    std::to_string(requests_per_second_)};
}

// A repeated request for a session that is open is not refused:
//   the last session that is allowed opens; the response is lost
//   its client would be refused for the session that it has itself
Failure Quotas::Refusal(const StateMachine& state, const Command& command,
                        const Context& context) {
  const std::optional<Revision> by = context.by;
  if (current_rules_) {
    // A new leader may not know the caller's account yet; Sign refuses it.
    if (context.unverified || IsFreeOfQuotas(state, QuotaOwner(state, by)) ||
        RenewsOrReleases(state, command.operation)) {
      return {.error = Error::kOk};
    }
  }
  if (current_rules_ && context.leading && by == Revision() &&
      !AnonymousMayWrite(state) && OpensSession(state, command)) {
    // Those that are not applied yet count, or a burst would pass together.
    if (SessionsOfAccount(state, AccountId()) + context.count_opening() >=
        kSessionsWithoutWriteMax) {
      return {.error = Error::kPermissionDenied,
              .detail = std::string(kWithoutSecret) +
                        "needs write to have more than " +
                        std::to_string(kSessionsWithoutWriteMax) + " sessions"};
    }
  }
  const uint64_t most = sessions_per_account_;
  const uint64_t relays_max =
      current_rules_ ? kRelaysPerMember * context.members *
                           (state.version() >= raft::Version(5) ? 2 : 1)
                     : 0;
  if (most > 0 && ExceedsSessions(state, QuotaOwner(state, by), command, most,
                                  relays_max)) {
    return {.error = Error::kNoSpace,
            .detail = std::string(kTooManySessions) + std::to_string(most)};
  }
  if (exempts_actor_work_ && by.has_value() &&
      IsActorWork(state, QuotaOwner(state, by), command)) {
    return {.error = Error::kOk};
  }
  const bool counts = !std::holds_alternative<OpenSession>(command.operation) &&
                      !std::holds_alternative<EndSession>(command.operation);
  if (!counts || WithinRate(state, by, context.now)) {
    return {.error = Error::kOk};
  }
  if (current_rules_ && by.has_value() &&
      RepeatsRegistration(state, *by, command.operation)) {
    return {.error = Error::kOk};
  }
  return TooManyRequests();
}

}  // namespace raregistry::registry
