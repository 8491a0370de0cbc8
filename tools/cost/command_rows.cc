// A trial for each command.
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "net/tls/secrets.h"
#include "raft/base/check.h"
#include "tools/cost/rows.h"

namespace raregistry::cost {
namespace commands {
namespace {

using Action = Trial::Action;
using registry::Operation;

constexpr int kValueMax = registry::kValueBytesMax;
constexpr Size kValue{kValueMax, kValueMax};
constexpr Size kNames{20'000, 400'000};
constexpr Size kSessions{1'000, 10'000};
// Large values, of which the memory holds about a thousand.
constexpr Size kValueBurst{60, 2'000};

Action Sending(World* world, Client* client, const Operation& operation,
               const Expect& expect = {.or_no_space = true}) {
  return [=] { world->Send(client, operation, expect); };
}

// A client that holds a new name with a value of `bytes`.
std::pair<Client*, std::string> NewHolder(World* world, int bytes) {
  Client* const client = world->NewSession();
  const std::string key = world->NewKey();
  world->Do(client, registry::Register{kUnique, key, std::string(bytes, 'v')});
  return {client, key};
}

// Opens sessions that nobody renews, and lets time pass.
Action Silence(World* world, int sessions, raft::Duration ttl,
               raft::Duration time) {
  return [=, client = world->Connect()] {
    for (int i = 0; i < sessions; ++i) {
      world->Send(client, registry::OpenSession{world->NewKey(), ttl});
    }
    world->LetPass(time);
  };
}

Trial TrialOf(const registry::OpenSession& kind) {
  const auto prepare = [](World* world, int size) {
    const std::string name(size, 'n');
    return Sending(world, world->Connect(),
                   registry::OpenSession{
                       world->NewKey(), registry::kTtlMax, {name, name}});
  };
  return {kind.kName, prepare, {128, 128}, 128, {1'000, 9'000}};
}

Trial TrialOf(const registry::EndSession& kind) {
  const auto prepare = [](World* world, int size) {
    Client* const client = world->NewSession();
    AddNames(world, client, world->NewKey(), size);
    return Sending(world, client, registry::EndSession{});
  };
  return {kind.kName, prepare, kNames, 50};
}

Trial TrialOf(const registry::EndProcess& kind) {
  const auto prepare = [](World* world, int size) {
    Client* const client = world->NewSession();
    AddNames(world, client, world->NewKey(), size);
    world->Send(client, registry::Register{kUnique, world->NewKey(), "", 1});
    return Sending(world, client, registry::EndProcess{});
  };
  return {kind.kName, prepare, kNames, 50};
}

Trial TrialOf(const registry::ExpireSessions& kind) {
  const auto prepare = [](World* world, int size) {
    return Silence(world, size, registry::kTtlMin, raft::Millis(400));
  };
  return {kind.kName, prepare, kSessions, 3};
}

Trial TrialOf(const registry::MarkSessions& kind) {
  const auto prepare = [](World* world, int size) {
    return Silence(world, size, raft::Millis(400), raft::Millis(800));
  };
  return {kind.kName, prepare, kSessions, 3};
}

Trial TrialOf(const registry::CloseSessions& kind) {
  const auto prepare = [](World* world, int size) -> Action {
    Client* const client = world->Connect();
    for (int i = 0; i < size; ++i) {
      const registry::OpenSession open{world->NewKey(), registry::kTtlMax};
      world->Send(client, registry::KeepAliveRequest{
                              .session = world->Do(client, open).session,
                              .grace = raft::Duration(0)});
    }
    return [=] { world->Close(client); };
  };
  return {kind.kName, prepare, kSessions};
}

Trial TrialOf(const registry::ForgetReplies& kind) {
  const auto prepare = [](World* world, int size) -> Action {
    Client* const client = world->NewSession();
    client->acknowledges = false;
    AddNames(world, client, world->NewKey(), size);
    return [=] {
      world->Send(client,
                  registry::KeepAliveRequest{client->session, client->next});
    };
  };
  return {kind.kName, prepare, {1'000, 1'000}, 64, {100, 1'000}};
}

Trial TrialOf(const registry::CreateRegistry& kind) {
  const auto prepare = [](World* world, int size) {
    return Sending(
        world, world->NewSession(),
        registry::CreateRegistry{world->NewKey() + std::string(size, 'r')});
  };
  return {kind.kName, prepare, {240, 240}, 240, {300, 1'000}};
}

Trial TrialOf(const registry::DropRegistry& kind) {
  const auto prepare = [](World* world, int size) {
    Client* const client = world->NewSession();
    const std::string name = world->NewKey();
    world->Do(client, registry::CreateRegistry{name});
    for (int i = 0; i < size; ++i) {
      world->Send(client, registry::SetMetadata{name, std::to_string(i), ""});
    }
    return Sending(world, client, registry::DropRegistry{name});
  };
  return {kind.kName, prepare, {900, 900}, 10, {300, 1'000}};
}

Trial TrialOf(const registry::SetMetadata& kind) {
  const auto prepare = [](World* world, int size) {
    Client* const client = world->NewSession();
    const std::string name = world->NewKey();
    world->Do(client, registry::CreateRegistry{name});
    return Sending(world, client,
                   registry::SetMetadata{name, "k", std::string(size, 'v')});
  };
  return {kind.kName, prepare, {65'000, 65'000}, 65'000, {60, 1'000}};
}

Trial TrialOf(const registry::Register& kind) {
  const auto prepare = [](World* world, int size) {
    return Sending(
        world, world->NewSession(),
        registry::Register{kUnique, world->NewKey(), std::string(size, 'v')});
  };
  return {kind.kName, prepare, kValue, kValueMax, kValueBurst};
}

Trial TrialOf(const registry::Unregister& kind) {
  const auto prepare = [](World* world, int size) {
    const std::string key = world->NewKey();
    AddHolders(world, key, size, 8);
    return Sending(
        world, world->NewSession(),
        registry::Unregister{kDuplicate, key, 0, /*any_owner=*/true});
  };
  return {kind.kName, prepare, {5'000, 100'000}, 50, {100, 3'000}};
}

Trial TrialOf(const registry::UpdateValue& kind) {
  const auto prepare = [](World* world, int size) {
    const std::string key =
        world->Shared("updated" + std::to_string(size), [&](const auto& name) {
          world->Do(world->NewSession(), registry::Register{kUnique, name, ""});
        });
    return Sending(world, world->NewSession(),
                   registry::UpdateValue{
                       .registry = kUnique,
                       .key = key,
                       .change = registry::SetValue{std::string(size, 'w')},
                       .any_owner = true});
  };
  return {kind.kName, prepare, kValue, kValueMax, kValueBurst};
}

Trial TrialOf(const registry::Claim& kind) {
  const auto prepare = [](World* world, int size) {
    return Sending(world, world->NewSession(),
                   registry::Claim{kUnique, NewHolder(world, 8).second,
                                   std::string(size, 'v')});
  };
  return {kind.kName, prepare, kValue, kValueMax, kValueBurst};
}

Trial TrialOf(const registry::SetHost& kind) {
  const auto prepare = [](World* world, int size) {
    return Sending(world, world->NewSession(),
                   registry::SetHost{std::string(size, 'h')});
  };
  return {kind.kName, prepare, {255, 255}, 255};
}

Trial TrialOf(const registry::ActFor& kind) {
  const auto prepare = [](World* world, int size) {
    const std::string key = world->NewKey();
    return Sending(
        world, world->NewSession(),
        registry::ActFor{
            .nonce = key,
            .ttl = registry::kTtlMax,
            .what = registry::Register{kUnique, key, std::string(size, 'v'), 1},
            .fenced = true});
  };
  return {kind.kName, prepare, kValue, kValueMax, kValueBurst};
}

Trial TrialOf(const registry::ChangeAccount& kind) {
  const auto prepare = [](World* world, int size) {
    Client* const admin = world->NewSession(kAdminSecret);
    const std::string secret = world->NewKey();
    const std::string name = secret.substr(0, secret.size() - 1);
    world->Do(admin,
              registry::ChangeAccount{
                  name, registry::CreateAccount{{{registry::Right::kWrite}},
                                                net::Sha256(secret)}});
    Client* const user = world->Connect(secret);
    for (int i = 0; i < size; ++i) {
      world->Send(user,
                  registry::OpenSession{world->NewKey(), registry::kTtlMax});
    }
    return Sending(world, admin,
                   registry::ChangeAccount{name, registry::RemoveAccount{}});
  };
  return {kind.kName, prepare, kSessions, 10, {100, 1'000}};
}

Trial TrialOf(const registry::TakeAdminSecret& kind) {
  const auto prepare = [](World* world, int /*size*/) -> Action {
    return [=] { world->ConfigureSecret(world->NewKey()); };
  };
  return {kind.kName, prepare, {10, 10}, 1, {10, 10}};
}

// A chat room posts to its subscribers.
Trial TrialOf(const registry::SaveRecord& kind) {
  const auto prepare = [](World* world, int size) {
    Client* const client = world->NewSession();
    registry::SaveRecord save = NewActor(world, client);
    save.value = "state";
    save.calls = {{client->session, 0, registry::Sequence(1), false, "ok"}};
    for (int i = 0; i < size; ++i) {
      save.messages.outgoing.push_back(
          {.registry = kUnique, .key = Numbered("user/", i), .method = "m"});
    }
    return Sending(world, client, save);
  };
  return {kind.kName, prepare, {1'024, 1'024}, 200, {100, 300}};
}

Trial TrialOf(const registry::ForceRelease& kind) {
  const auto prepare = [](World* world, int size) {
    const auto [client, key] = NewHolder(world, 8);
    return Sending(
        world, client,
        registry::ForceRelease{kUnique, key, {}, std::string(size, 'v')});
  };
  return {kind.kName, prepare, kValue, kValueMax, kValueBurst};
}

Trial TrialOf(const registry::SendToActor& kind) {
  const auto prepare = [](World* world, int size) {
    return Sending(world, world->NewSession(),
                   registry::SendToActor{kUnique, world->NewKey(), "m",
                                         std::string(size, 'v')});
  };
  return {kind.kName, prepare, kValue, kValueMax, kValueBurst};
}

// Each actor has as many messages as one delivery takes.
Trial TrialOf(const registry::TakeMessages& kind) {
  const auto prepare = [](World* world, int size) {
    const std::string prefix = world->NewKey();
    AddMessages(world, prefix, size * int{registry::kDeliveryMessagesMax},
                size);
    registry::TakeMessages take{kUnique};
    for (int i = 0; i < size; ++i) {
      take.actors.push_back(
          {Numbered(prefix, i), static_cast<uint64_t>(i) + 1});
    }
    const auto check = [](const registry::ClientResponse& response) {
      CHECK(std::get<registry::CommandReply>(response.body).conflicts.empty());
    };
    return Sending(world, world->NewSession(), take, {.then = check});
  };
  return {kind.kName, prepare, {60, 64}, 4, {30, 200}};
}

Trial TrialOf(const registry::ResolveMessages& kind) {
  const auto prepare = [](World* world, int size) {
    const std::string prefix = world->NewKey();
    AddMessages(world, prefix, size, size);
    Client* const client = world->NewSession();
    registry::ResolveMessages resolve{kUnique};
    const auto take = [&](const registry::ClientResponse& response) {
      const auto& page = std::get<registry::ReadReply>(response.body);
      for (size_t i = 0; i < page.keys.size(); ++i) {
        resolve.messages.push_back(
            {page.keys[i], page.messages->messages[i].id});
      }
    };
    world->Read(
        client,
        registry::ListMessages{kUnique, registry::KeyRange::OfPrefix(prefix)},
        {.then = take});
    world->Wait();
    return Sending(world, client, resolve);
  };
  return {kind.kName, prepare, {128, 128}, 128, {50, 400}};
}

Trial TrialOf(const registry::ImportMessages& kind) {
  const auto prepare = [](World* world, int size) {
    constexpr char kType[] = "imported";
    Client* const client = world->NewSession();
    world->Do(client,
              registry::CreateRegistry{kType, registry::RegistryKind::kUnique});
    registry::ImportMessages all{kType, world->NewKey()};
    for (int i = 0; i < size; ++i) {
      all.messages.push_back({.key = Numbered(all.progress, i), .method = "m"});
    }
    return Sending(world, client, all);
  };
  return {kind.kName, prepare, {128, 128}, 128, {50, 400}};
}

template <typename... Kinds>
std::vector<Trial> TrialsOf(const std::variant<Kinds...>& /*any*/) {
  return {TrialOf(Kinds())...};
}

}  // namespace
}  // namespace commands

std::vector<Trial> CommandTrials() {
  return commands::TrialsOf(registry::Operation());
}

}  // namespace raregistry::cost
