// A trial for each read.
#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "net/tls/secrets.h"
#include "raft/base/check.h"
#include "registry/recovery/backup_file.h"
#include "tools/cost/rows.h"

namespace raregistry::cost {
namespace reads {
namespace {

using registry::KeyRange;
using registry::ReadOperation;

constexpr Size kPage{1'000, 1'000};
constexpr Size kReaders{50, 500};

// `make` prepares `size` things under a name, once for all clients. `read`
// returns the request for them.
Trial Reading(
    std::string_view operation, Size size, int burst_size, Size burst,
    const std::function<void(World*, const std::string&, int size)>& make,
    const std::function<ReadOperation(const std::string&, uint32_t size)>&
        read) {
  const auto prepare = [=](World* world, int count) -> Trial::Action {
    const std::string name =
        world->Shared(std::string(operation) + std::to_string(count),
                      [&](const std::string& key) { make(world, key, count); });
    return [world, client = world->Connect(), request = read(name, count)] {
      world->Read(client, request);
    };
  };
  return {operation, prepare, size, burst_size, burst};
}

auto Names(size_t value_bytes) {
  return [=](World* world, const std::string& prefix, int size) {
    AddNames(world, world->NewSession(), prefix, size, value_bytes);
  };
}

auto Holders(size_t value_bytes) {
  return [=](World* world, const std::string& key, int size) {
    AddHolders(world, key, size, value_bytes);
  };
}

Trial TrialOf(const registry::Lookup& kind) {
  return Reading(kind.kName, {6'000, 6'000}, 5'000, {400, 500}, Holders(60),
                 [](const std::string& key, uint32_t) {
                   return registry::Lookup{kDuplicate, key};
                 });
}

Trial TrialOf(const registry::Count& kind) {
  return Reading(kind.kName, {20'000, 100'000}, 10'000, kReaders, Holders(0),
                 [](const std::string& key, uint32_t) {
                   return registry::Count{kDuplicate, key};
                 });
}

Trial TrialOf(const registry::CountRange& kind) {
  return Reading(
      kind.kName, {20'000, 100'000}, 10'000, kReaders, Names(0),
      [](const std::string& prefix, uint32_t) {
        return registry::CountRange{kUnique, KeyRange::OfPrefix(prefix)};
      });
}

Trial TrialOf(const registry::Keys& kind) {
  const auto make = [](World* world, const std::string& prefix, int size) {
    AddNames(world, world->NewSession(), prefix + std::string(1'000, 'k'),
             size);
  };
  return Reading(kind.kName, kPage, 1'000, kReaders, make,
                 [](const std::string& prefix, uint32_t size) {
                   return registry::Keys{kUnique, std::nullopt, prefix, size};
                 });
}

Trial TrialOf(const registry::List& kind) {
  return Reading(kind.kName, kPage, 1'000, kReaders, Names(680),
                 [](const std::string& prefix, uint32_t) {
                   return registry::List{kUnique, KeyRange::OfPrefix(prefix)};
                 });
}

Trial TrialOf(const registry::ListRegistries& kind) {
  const auto make = [](World* world, const std::string& prefix, int size) {
    Client* const client = world->NewSession();
    for (int i = 0; i < size; ++i) {
      world->Send(client, registry::CreateRegistry{Numbered(prefix, i) +
                                                   std::string(230, 'r')});
    }
  };
  return Reading(
      kind.kName, kPage, 1'000, kReaders, make,
      [](const std::string&, uint32_t) { return registry::ListRegistries{}; });
}

Trial TrialOf(const registry::Changes& kind) {
  const auto prepare = [](World* world, int size) -> Trial::Action {
    const std::string after = world->Shared(
        "Changes" + std::to_string(size), [&](const auto& prefix) {
          AddNames(world, world->NewSession(), prefix, size);
        });
    const registry::Changes changes{
        .registry = kUnique,
        .range = KeyRange::OfPrefix(after),
        .after = world->revision() -
                 std::min<uint64_t>(world->revision().value(), size + 1)};
    return [=, client = world->Connect()] { world->Read(client, changes); };
  };
  return {kind.kName, prepare, {8'000, 90'000}, 8'000, kReaders};
}

Trial TrialOf(const registry::Queue& kind) {
  const auto make = [](World* world, const std::string& key, int size) {
    Client* const client = world->NewSession();
    for (int i = 0; i <= size; ++i) {
      world->Send(client, registry::Claim{kUnique, key, std::string(680, 'v'),
                                          static_cast<uint64_t>(i)});
    }
  };
  return Reading(kind.kName, kPage, 1'000, kReaders, make,
                 [](const std::string& key, uint32_t) {
                   return registry::Queue{kUnique, key};
                 });
}

Trial TrialOf(const registry::Metadata& kind) {
  const auto make = [](World* world, const std::string& name, int size) {
    Client* const client = world->NewSession();
    world->Do(client, registry::CreateRegistry{name});
    for (int i = 0; i < size; ++i) {
      world->Send(client, registry::SetMetadata{name, std::to_string(i), ""});
    }
  };
  return Reading(kind.kName, {900, 900}, 900, kReaders, make,
                 [](const std::string& name, uint32_t) {
                   return registry::Metadata{name};
                 });
}

Trial TrialOf(const registry::Sessions& kind) {
  const auto make = [](World* world, const std::string&, int size) {
    Client* const client = world->Connect();
    for (int i = 0; i < size; ++i) {
      world->Send(client,
                  registry::OpenSession{world->NewKey(), registry::kTtlMax});
    }
  };
  return Reading(kind.kName, kPage, 1'000, kReaders, make,
                 [](const std::string&, uint32_t size) {
                   return registry::Sessions{.limit = size};
                 });
}

void Download(World* world, Client* client,
              const std::shared_ptr<registry::BackupFile>& file) {
  const auto next = [=](const registry::ClientResponse& response) {
    const registry::BackupPiece& piece =
        *std::get<registry::ReadReply>(response.body).backup;
    const auto into =
        file != nullptr
            ? file
            : std::make_shared<registry::BackupFile>(
                  piece, 0, [](std::string_view) { return absl::OkStatus(); });
    CHECK(file == nullptr || into->Add(piece).ok());
    if (!into->whole()) Download(world, client, into);
  };
  world->Read(client, file == nullptr ? registry::Backup() : file->next(),
              {.then = next});
}

// Its cost is that of the whole state, so `size` means little beside other
// state.
Trial TrialOf(const registry::Backup& kind) {
  const auto prepare = [](World* world, int size) -> Trial::Action {
    world->Shared("Backup" + std::to_string(size), [&](const auto& prefix) {
      AddNames(world, world->NewSession(), prefix, size, 64);
    });
    return [=, client = world->Connect()] { Download(world, client, nullptr); };
  };
  return {kind.kName, prepare, {20'000, 300'000}, 5'000, {30, 100}};
}

Trial TrialOf(const registry::ListAccounts& kind) {
  const auto prepare = [](World* world, int size) -> Trial::Action {
    world->Shared("Accounts" + std::to_string(size), [&](const auto&) {
      Client* const admin = world->NewSession(kAdminSecret);
      const std::vector<registry::Grant> grants(
          registry::kGrantsMax, {registry::Right::kRead, "registry"});
      for (int i = 0; i < size; ++i) {
        const std::string name = world->NewKey().substr(0, 10);
        world->Send(admin, registry::ChangeAccount{
                               name, registry::CreateAccount{
                                         grants, net::Sha256(name)}});
      }
    });
    return [=, client = world->Connect(kAdminSecret)] {
      world->Read(client, registry::ListAccounts{});
    };
  };
  return {kind.kName, prepare, kPage, 1'000, kReaders};
}

Trial TrialOf(const registry::ListRecords& kind) {
  const auto make = [](World* world, const std::string& prefix, int size) {
    Client* const client = world->NewSession();
    for (int i = 0; i < size; ++i) {
      world->Send(client,
                  registry::SaveRecord{
                      kUnique, Numbered(prefix, i), {}, std::string(680, 'v')});
    }
  };
  return Reading(
      kind.kName, kPage, 1'000, kReaders, make,
      [](const std::string& prefix, uint32_t) {
        return registry::ListRecords{kUnique, KeyRange::OfPrefix(prefix)};
      });
}

// Hosts ask while `size` actors have a message each.
Trial TrialOf(const registry::DueActors& kind) {
  const auto prepare = [](World* world, int size) -> Trial::Action {
    const std::string type =
        world->Shared("Due" + std::to_string(size), [&](const auto& name) {
          Client* const host = world->NewSession();
          world->Do(host, registry::CreateRegistry{name});
          world->Do(host,
                    registry::CreateRegistry{
                        name + ".hosts", registry::RegistryKind::kDuplicate});
          AddMessages(world, name, size, size, name);
          // A new leader offers nothing at first, which would be cheap.
          const auto check = [](const registry::ClientResponse& response) {
            CHECK(!std::get<registry::ReadReply>(response.body)
                       .messages->due.empty());
          };
          world->Read(
              host,
              registry::DueActors{name, host->session, raft::Millis(10'000)},
              {.then = check});
          world->LetPass(raft::Millis(20));
        });
    return [=, client = world->NewSession()] {
      world->Read(client,
                  registry::DueActors{type, client->session, raft::Millis(20)});
    };
  };
  return {kind.kName, prepare, {5'000, 50'000}, 1'000, {300, 1'000}};
}

Trial TrialOf(const registry::ListMessages& kind) {
  const auto make = [](World* world, const std::string& prefix, int size) {
    AddMessages(world, prefix, size, size);
  };
  return Reading(
      kind.kName, kPage, 1'000, kReaders, make,
      [](const std::string& prefix, uint32_t) {
        return registry::ListMessages{kUnique, KeyRange::OfPrefix(prefix)};
      });
}

Trial TrialOf(const registry::CountHeld& kind) {
  return Reading(
      kind.kName, {64, 64}, 64, {300, 3'000}, Names(8),
      [](const std::string& prefix, uint32_t size) {
        registry::CountHeld held{kUnique, registry::SessionId(1)};
        for (uint32_t i = 0; i < size; ++i) {
          held.names.push_back(
              {Numbered(prefix, static_cast<int>(i)), registry::Revision(1)});
        }
        return held;
      });
}

template <typename... Kinds>
std::vector<Trial> TrialsOf(const std::variant<Kinds...>& /*any*/) {
  return {TrialOf(Kinds())...};
}

}  // namespace
}  // namespace reads

std::vector<Trial> ReadTrials() {
  return reads::TrialsOf(registry::ReadOperation());
}

}  // namespace raregistry::cost
