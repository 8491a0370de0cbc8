#include "registry/node/access/actor_work.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <variant>

namespace raregistry::registry {
namespace {

bool IsActorName(const Record& name) {
  return name.value() == ValueView(kActorValue);
}

// The type whose hosts `registry` would list, or "".
std::string_view TypeListedIn(std::string_view registry) {
  if (!registry.ends_with(kActorHostsSuffix)) return {};
  registry.remove_suffix(kActorHostsSuffix.size());
  return registry;
}

// Judges one request of an account. `session` is nullptr for a read.
class ActorWork {
 public:
  ActorWork(const StateMachine& state, AccountId account,
            const Session* session)
      : state_(state), account_(account), session_(session) {}

  template <typename Other>
  bool operator()(const Other&) const {
    return false;
  }

  // A host that starts, or returns with a new session, must not compete with
  // the handlers of the account's other hosts.
  bool operator()(const CreateRegistry& op) const {
    return (PermittedHostList(op.registry) != nullptr ||
            PermittedHostList(TypeListedIn(op.registry)) != nullptr) &&
           HostsAnyType();
  }
  // Only a session's first address is exempt.
  bool operator()(const SetHost&) const {
    return session_->host().empty() && AnyType([this](std::string_view type) {
             return PermittedHostList(type) != nullptr;
           });
  }
  // A host also replaces its entry when its health changes. While that command
  // waited, the session's window of replies would fill up with saves.
  bool operator()(const Register& op) const {
    if (const std::string_view type = TypeListedIn(op.registry);
        op.key == kActorHostsKey && PermittedHostList(type) != nullptr) {
      return account_ != AccountId() || Hosts(type);
    }
    const auto* value = std::get_if<std::string>(&op.value);
    return value != nullptr && *value == kActorValue && Hosts(op.registry);
  }
  // A listed host may not know yet that it has lost the name.
  bool operator()(const SaveRecord& op) const {
    if (op.token == Revision()) return false;
    const Record* holder = HolderOf(op.registry, op.key);
    if (holder != nullptr && !IsActorName(*holder)) return false;
    return Holds(op.registry, holder) || Hosts(op.registry);
  }
  bool operator()(const TakeMessages& op) const { return Hosts(op.registry); }
  bool operator()(const EndProcess& op) const {
    if (const Record* name = session_->FirstHolding(op.process)) {
      const std::string& registry = state_.NameOf(name->registry());
      return Holds(registry, name) || HasEntryIn(registry);
    }
    // Another host has taken the actor.
    return std::ranges::any_of(session_->counts(), [this](const auto& count) {
      return HasEntryIn(state_.NameOf(count.first));
    });
  }

  bool operator()(const ListRecords& op) const {
    return op.range.one() && Serves(op.registry, op.range.from);
  }
  bool operator()(const ListMessages& op) const {
    return op.token != Revision() && Serves(op.registry, op.range.from);
  }
  bool operator()(const CountHeld& op) const {
    return !op.names.empty() && Serves(op.registry, op.names.front().key);
  }
  bool operator()(const DueActors& op) const {
    return !op.explain && Hosts(op.registry);
  }
  // A host confirms a single token with a lookup, and its handlers look up the
  // actors that they call. The clients of `anonymous` are unrelated, so its
  // lookups are mostly those of plain readers.
  bool operator()(const Lookup& op) const {
    return account_ != AccountId() &&
           (Serves(op.registry, op.key) || ReadsHosts(op.registry, op.key) ||
            Routes(op.registry, op.key));
  }
  bool operator()(const List& op) const {
    return op.range.one() && ReadsHosts(op.registry, op.range.from);
  }
  bool operator()(const Changes& op) const {
    return op.range.one() && ReadsHosts(op.registry, op.range.from);
  }

  // Whether the session is the account's, and has published an address.
  bool TakesCalls(const Session* session) const {
    return session != nullptr && session->account() == account_ &&
           !session->host().empty();
  }

 private:
  bool May(const Need& need) const {
    return Allows(state_.accounts().at(account_).grants, need);
  }
  bool MayUse(const Registry* list, Right right) const {
    return list != nullptr &&
           May({right, list->name(),
                KeyRange::OfKey(std::string(kActorHostsKey))});
  }

  // The list of the type's hosts, or nullptr if `type` is no actor type.
  const Registry* HostListOf(std::string_view type) const {
    const Registry* actors = state_.FindRegistry(type);
    if (actors == nullptr || actors->kind() != RegistryKind::kUnique) {
      return nullptr;
    }
    // The registry exists, so its name fits. A string would allocate.
    std::array<char, kRegistryNameBytesMax + kActorHostsSuffix.size()> name;
    char* end = std::ranges::copy(type, name.data()).out;
    end = std::ranges::copy(kActorHostsSuffix, end).out;
    const Registry* list =
        state_.FindRegistry(std::string_view(name.data(), end));
    const bool valid =
        list != nullptr && list->kind() == RegistryKind::kDuplicate;
    return valid ? list : nullptr;
  }

  // Also nullptr if the account cannot be a host of the type.
  const Registry* PermittedHostList(std::string_view type) const {
    const Registry* list = HostListOf(type);
    return MayUse(list, Right::kWrite) && May({Right::kWrite, type}) ? list
                                                                     : nullptr;
  }

  bool IsListed(const Session* session, const Registry* list) const {
    return list != nullptr && TakesCalls(session) &&
           session->counts().contains(list->created());
  }

  // Whether `registry` is a list of hosts that has the command's session.
  bool HasEntryIn(std::string_view registry) const {
    return IsListed(session_, PermittedHostList(TypeListedIn(registry)));
  }

  bool ReadsHosts(std::string_view registry, std::string_view key) const {
    const std::string_view type = TypeListedIn(registry);
    return account_ != AccountId() && key == kActorHostsKey &&
           (Hosts(type) || (IsCallable(type) && HostsAnyType()));
  }

  // Whether the type has a host, and the account may get its address.
  bool IsCallable(std::string_view type) const {
    const Registry* list = HostListOf(type);
    return MayUse(list, Right::kCall) && list->registrations() > 0;
  }

  // Whether a host looks for an actor of another type that a handler calls.
  bool Routes(std::string_view type, const std::string& key) const {
    if (!IsCallable(type)) return false;
    const Record* holder = HolderOf(type, key);
    return (holder == nullptr || IsActorName(*holder)) &&
           May({Right::kCall, type, KeyRange::OfKey(key)}) && HostsAnyType();
  }

  // Tests the types that the account may write, so only `write:*` costs a
  // search of the registries. Never true for `anonymous`.
  template <typename Test>
  bool AnyType(Test test) const {
    const auto lists_hosts = [&test](const auto& one) {
      const std::string_view type = TypeListedIn(one.second.name());
      return !type.empty() && test(type);
    };
    const auto grants_a_type = [&](const Grant& grant) {
      if (grant.right < Right::kWrite || !grant.prefix.empty()) return false;
      return grant.registry.empty()
                 ? std::ranges::any_of(state_.registries(), lists_hosts)
                 : test(grant.registry);
    };
    return account_ != AccountId() &&
           std::ranges::any_of(state_.accounts().at(account_).grants,
                               grants_a_type);
  }
  bool HostsAnyType() const {
    const auto takes_calls = [this](SessionId id) {
      return TakesCalls(state_.FindSession(id));
    };
    const auto& own = state_.accounts().at(account_).sessions;
    const bool only_calls = own.size() <= state_.registries().size() &&
                            std::ranges::none_of(own, takes_calls);
    return !only_calls &&
           AnyType([this](std::string_view type) { return Hosts(type); });
  }

  const Record* HolderOf(std::string_view type, std::string_view key) const {
    const Revision created = state_.TypeOf(type);
    return created == Revision() ? nullptr : state_.HolderOf(created, key);
  }

  // Whether `name` is an active actor of the account.
  bool Holds(std::string_view type, const Record* name) const {
    return name != nullptr && IsActorName(*name) &&
           TakesCalls(state_.FindSession(name->pid().session)) &&
           PermittedHostList(type) != nullptr;
  }

  // A follower may get a read before it has applied the actor's registration.
  bool Serves(std::string_view type, std::string_view key) const {
    return (account_ != AccountId() && Hosts(type)) ||
           Holds(type, HolderOf(type, key));
  }

  // Searches the account's sessions or the type's hosts, whichever are fewer.
  // If all hosts share an account, the first of them ends the search.
  bool Hosts(std::string_view type) const {
    const Registry* list = PermittedHostList(type);
    if (list == nullptr) return false;
    if (IsListed(session_, list)) return true;
    const auto is_listed = [&](SessionId id) {
      return IsListed(state_.FindSession(id), list);
    };
    const auto& own = state_.accounts().at(account_).sessions;
    if (account_ != AccountId() && own.size() <= list->registrations()) {
      return std::ranges::any_of(own, is_listed);
    }
    bool found = false;
    list->ForEachFrom("", Revision(), [&](const Record& entry) {
      found = is_listed(entry.pid().session);
      return !found;
    });
    return found;
  }

  const StateMachine& state_;
  AccountId account_;
  const Session* session_;
};

}  // namespace

bool IsActorWork(const StateMachine& state, AccountId account,
                 const Command& command) {
  if (state.accounts().size() == 1) return false;
  const Session* session = state.FindSession(command.session);
  const ActorWork work(state, account, session);
  // These commands precede the address.
  const bool starts =
      session != nullptr && session->account() == account &&
      (std::holds_alternative<CreateRegistry>(command.operation) ||
       std::holds_alternative<SetHost>(command.operation));
  return (starts || work.TakesCalls(session)) &&
         std::visit(work, command.operation);
}

bool IsActorWork(const StateMachine& state, AccountId account,
                 const ReadOperation& read) {
  return state.accounts().size() > 1 &&
         std::visit(ActorWork(state, account, nullptr), read);
}

}  // namespace raregistry::registry
