// The rows for work that is not one operation: watches, snapshots, followers
// that catch up, floods, and the ends of sessions and connections.
#include <functional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "raft/base/check.h"
#include "raregistry/registry/meters/top.pb.h"
#include "registry/protocol/record_patch.h"
#include "tools/cost/rows.h"

namespace raregistry::cost {
namespace {

using registry::KeyRange;

// A session with `size` names ends, beside a third as many watches.
void EndBesideWatches(World* world, int size, const std::string& watched) {
  Client* const client = world->NewSession();
  AddNames(world, client, "name/", size);
  world->Wait();
  Client* watcher = nullptr;
  for (int i = 0; i < size / 3; ++i) {
    if (i % 100 == 0) watcher = world->Connect();
    Watch(world, watcher, kUnique,
          KeyRange::OfPrefix(Numbered(watched, 3 * i)));
  }
  world->Measure();
  world->Send(client, registry::EndSession{});
  world->LetPass(raft::Millis(20));
}

void OtherPrefixes(World* world, int size) {
  EndBesideWatches(world, size, "other/");
}

void MatchingPrefixes(World* world, int size) {
  EndBesideWatches(world, size, "name/");
}

// The end has more changes than a registry keeps. A watch of another registry
// must not be told to reload.
void LargeSessionEnd(World* world, int size) {
  Client* const client = world->NewSession();
  Client* const other = world->NewSession();
  AddNames(world, client, "name/", size);
  world->Wait();
  Watch(world, other, kDuplicate, KeyRange());
  world->Measure();
  world->Do(client, registry::EndSession{});
  world->Wait();
  world->Do(other, registry::Register{kDuplicate, "key", "v"});
  world->LetPass(raft::Millis(20));
}

void CancelAllTimers(World* world, int size) {
  using Kind = registry::OutgoingMessage::Kind;
  Client* const client = world->NewSession();
  registry::SaveRecord save = NewActor(world, client);
  for (int i = 1; i <= size; ++i) {
    save.messages.outgoing.push_back({.kind = Kind::kSetTimer,
                                      .timer = std::to_string(i),
                                      .method = "m",
                                      .delay = registry::kDelayMax});
    if (i % 512 == 0 || i == size) {
      world->Do(client, save);
      save.messages = {};
    }
  }
  world->Measure();
  save.messages.outgoing = {{.kind = Kind::kCancelTimers}};
  world->Send(client, save);
}

// The list begins among the names that are not freed yet.
void ListsDuringAnEnd(World* world, int size) {
  Client* const client = world->NewSession();
  AddNames(world, client, "name/", size);
  Client* const reader = world->Connect();
  world->Measure();
  world->Do(client, registry::EndSession{});
  for (int i = 0; i < 20; ++i) world->Read(reader, registry::List{kUnique});
}

// One entry passes each name of a session to its first waiter.
void HandOver(World* world, int size) {
  Client* const holder = world->NewSession();
  Client* const waiter = world->NewSession();
  AddNames(world, holder, "lock/", size);
  world->Wait();
  for (int i = 0; i < size; ++i) {
    world->Send(waiter, registry::Claim{kUnique, Numbered("lock/", i), "v"});
  }
  world->Measure();
  world->Send(holder, registry::EndSession{});
}

// Returns the connections of `size` watches of one key.
std::vector<Client*> WatchOneKey(World* world, int size, int per_connection) {
  std::vector<Client*> clients;
  for (int i = 0; i < size; ++i) {
    if (i % per_connection == 0) clients.push_back(world->Connect());
    Watch(world, clients.back(), kUnique, KeyRange::OfKey("key"));
  }
  world->LetPass(raft::Millis(20));
  return clients;
}

void Fanout(World* world, int size, size_t value_bytes, int per_connection) {
  Client* const client = world->NewSession();
  WatchOneKey(world, size, per_connection);
  world->Measure();
  world->Send(client, registry::Register{kUnique, "key",
                                         std::string(value_bytes, 'v')});
}

void ManyWatchesWake(World* world, int size) { Fanout(world, size, 8, 100); }
void LargeChangeWakes(World* world, int size) {
  Fanout(world, size, registry::kValueBytesMax, 1);
}

void WatchingClientCloses(World* world, int size) {
  const std::vector<Client*> clients = WatchOneKey(world, size, size);
  world->Measure();
  world->Close(clients[0]);
}

// The change at the end would cause a second response to a remaining watch.
void WatchesAreCanceled(World* world, int size) {
  Client* const writer = world->NewSession();
  Client* const client = world->Connect();
  const registry::Changes watch{.registry = kUnique,
                                .range = KeyRange::OfKey("key"),
                                .after = world->revision()};
  const uint64_t first = world->last_request() + 1;
  for (int i = 0; i < size; ++i) Watch(world, client, kUnique, watch.range);
  world->Measure();
  for (int i = 0; i < size; ++i) world->Cancel(first + i, watch);
  world->Wait();
  world->Send(writer, registry::Register{kUnique, "key", "v"});
}

void ListPages(World* world, int size, int readers) {
  AddNames(world, world->NewSession(), "name/", size);
  std::vector<Client*> clients(readers);
  for (Client*& client : clients) client = world->Connect();
  world->Measure();
  const auto check = [](const registry::ClientResponse& response) {
    CHECK(!std::get<registry::ReadReply>(response.body).more);
  };
  for (Client* client : clients) {
    world->Read(
        client,
        registry::List{.registry = kUnique, .limit = registry::kListPageMax},
        {.then = check});
  }
}

void LargestPage(World* world, int size) { ListPages(world, size, 1); }
void LargestPages(World* world, int size) {
  ListPages(world, registry::kListPageMax, size);
}

// An operator has removed `size` names of one session.
void KeepAliveReportsRemovals(World* world, int size) {
  Client* const holder = world->NewSession();
  for (int i = 0; i < size; ++i) {
    world->Send(holder, registry::Register{kDuplicate, "key", "",
                                           static_cast<uint64_t>(i)});
  }
  world->Wait();
  const registry::KeepAliveRequest request{.session = holder->session,
                                           .removed_after = world->revision()};
  world->Do(world->NewSession(),
            registry::Unregister{
                .registry = kDuplicate, .key = "key", .any_owner = true});
  world->Measure();
  const auto check = [size](const registry::ClientResponse& response) {
    const auto& reply = std::get<registry::KeepAliveReply>(response.body);
    CHECK(reply.removals.has_value() &&
          std::ssize(reply.removals->processes) == size);
  };
  world->Send(holder, request, {.then = check});
}

// The leader searches all sessions for those of the killed program.
void EmbeddedPeerIsKilled(World* world, int size) {
  Client* const client = world->Connect();
  for (int i = 0; i < size; ++i) {
    world->Send(client,
                registry::OpenSession{world->NewKey(), registry::kTtlMax});
    if (i % 256 == 0) world->Wait();
  }
  world->Measure();
  world->StopFollower();
  world->LetPass(raft::Millis(700));  // The leader first waits for the holders.
}

// Large records each change one byte during a backup.
void PatchesDuringBackup(World* world, int size) {
  Client* const client = world->NewSession();
  const std::string before(60'000, 'v');
  const std::string patch =
      *registry::MakePatch(before, "w" + before.substr(1));
  std::vector<registry::SaveRecord> patches;
  for (int i = 0; i < size; ++i) {
    registry::SaveRecord save{kUnique, Numbered("actor/", i), {}, before};
    save.base = world->Do(client, save).revision;
    save.value = patch;
    patches.push_back(std::move(save));
  }
  world->Measure();
  // Its response comes when the snapshot is complete.
  world->Read(world->Connect(), registry::Backup{}, {.awaited = false});
  world->Do(client, registry::SetHost{"backup has begun"});
  for (auto save = patches.rbegin(); save != patches.rend(); ++save) {
    world->Send(client, *save);
  }
}

// Up to a snapshot's threshold the follower gets the log, and then a snapshot.
void FollowerCatchesUp(World* world, int size, size_t value_bytes) {
  Client* const client = world->NewSession();
  world->StopFollower();
  AddNames(world, client, "name/", size, value_bytes);
  world->Measure();
  world->StartFollower();
}

void CatchUpFromLog(World* world, int size) {
  FollowerCatchesUp(world, size, 8);
}

// The backup's snapshot evicts the entries, and the disk still has them.
void CatchUpFromDisk(World* world, int size) {
  Client* const client = world->NewSession();
  world->StopFollower();
  AddNames(world, client, "name/", size, 1'000);
  world->LetPass(raft::Millis(1'000));
  world->Wait();
  world->Read(client, registry::Backup{});
  world->Measure();
  world->StartFollower();
}

void CatchUpFromSnapshot(World* world, int size) {
  Client* const client = world->NewSession();
  world->StopFollower();
  // Enough of the log for two snapshots, at any size.
  for (int i = 0; i < 300; ++i) {
    world->Do(client, registry::SaveRecord{
                          kUnique, "record", {}, std::string(60'000, 'v')});
  }
  FollowerCatchesUp(world, size, 1'000);
}

// 64 connections each send a 64th of the requests at once.
void Flood(World* world, int size,
           const std::function<void(Client*, int i)>& send) {
  std::vector<Client*> clients(64);
  for (Client*& client : clients) client = world->NewSession();
  world->Do(clients[0], registry::Register{kUnique, "key", "v"});
  world->Measure();
  for (int i = 0; i < size; ++i) send(clients[i % clients.size()], i);
}

void LookupFlood(World* world, int size) {
  Flood(world, size, [=](Client* client, int) {
    world->Read(client, registry::Lookup{kUnique, "key"});
  });
}

void RegistrationFlood(World* world, int size) {
  Flood(world, size, [=](Client* client, int i) {
    world->Send(client, registry::Register{kUnique, Numbered("name/", i), "v"});
  });
}

void KeepAliveFlood(World* world, int size) {
  Flood(world, size, [=](Client* client, int) {
    world->Send(client, registry::KeepAliveRequest{client->session});
  });
}

void StatusFlood(World* world, int size) {
  Flood(world, size, [=](Client* client, int) {
    world->Send(client, registry::StatusRequest{});
  });
}

// Every host reports long keys, and 64 viewers then ask at once.
void ReportsAndViewers(World* world, int size) {
  std::vector<Client*> hosts(size);
  for (Client*& host : hosts) {
    host = world->NewSession();
    world->Send(host,
                registry::Register{kDuplicate,
                                   std::string(registry::kActorHostsKey), "v"});
  }
  top::HostReport report;
  report.set_type(kUnique);
  report.set_interval_millis(5'000);
  for (char letter = 'a'; letter < 'm'; ++letter) {
    report.add_keys()->set_key(std::string(96, letter));
  }
  world->Measure();
  for (Client* host : hosts) {
    report.set_session(host->session.value());
    world->Send(host, registry::StatusRequest{.host_report =
                                                  report.SerializeAsString()});
  }
  world->Wait();
  const auto has_report = [](const registry::ClientResponse& response) {
    top::NodeReport summary;
    CHECK(summary.ParseFromString(
        std::get<registry::StatusReply>(response.body).top));
    CHECK(summary.hosts_size() > 0 && summary.hosts(0).has_report());
  };
  for (int i = 0; i < 64; ++i) {
    world->Send(hosts[i], registry::StatusRequest{.top = true},
                {.then = has_report});
  }
}

// Every lock has a waiter, and the last one has two. Reports must find that
// lock within a few seconds, without visiting all queues in one turn.
void LockQueuesAndViewer(World* world, int size) {
  Client* holder = world->NewSession();
  Client* waiter = world->NewSession();
  std::vector<std::string> keys(size);
  for (std::string& key : keys) {
    key = world->NewKey();
    world->Send(holder, registry::Register{kUnique, key, "v"});
  }
  world->Wait();
  for (const std::string& key : keys) {
    world->Send(waiter, registry::Claim{kUnique, key, "v"});
  }
  world->Send(waiter, registry::Claim{kUnique, keys.back(), "v", 1});
  world->Measure();
  // An idle node has no turns of its own, so it searches when a viewer asks.
  for (int second = 0; second < 16; ++second) {
    world->Send(holder, registry::StatusRequest{.top = true});
    world->LetPass(raft::Millis(1'000));
    world->Wait();
  }
  const auto has_longest = [](const registry::ClientResponse& response) {
    top::NodeReport report;
    CHECK(report.ParseFromString(
        std::get<registry::StatusReply>(response.body).top));
    CHECK(report.lock_queues_size() > 0 &&
          report.lock_queues(0).waiters() == 2);
  };
  world->Send(holder, registry::StatusRequest{.top = true},
              {.then = has_longest});
}

// The meter follows each of these failures.
void FailingWrites(World* world, int size) {
  Flood(world, size, [=](Client* client, int) {
    world->Send(client, registry::Register{"missing", "k", "v"},
                {registry::Error::kNotFound});
  });
}

// Each short command has the holder's value in its reply, which is kept.
void LargeReplies(World* world, int size) {
  world->Do(world->NewSession(),
            registry::Register{kUnique, "taken",
                               std::string(registry::kValueBytesMax, 'v')});
  Flood(world, size, [=](Client* client, int) {
    world->Send(client, registry::Register{kUnique, "taken", "v"},
                {registry::Error::kAlreadyRegistered, /*or_no_space=*/true});
  });
}

// Any member answers these at once, without a read index.
void StaleLookups(World* world, int size) {
  AddHolders(world, "pool", 5'000, 60);
  Flood(world, size, [=](Client* client, int) {
    world->Send(client,
                registry::ReadRequest{registry::Lookup{kDuplicate, "pool"},
                                      {.at_least = registry::Revision(1)}});
  });
}

}  // namespace

std::vector<Row> OtherRows() {
  constexpr int kMibForAllWatches = 2'048;
  constexpr int kPage = registry::kListPageMax;
  return {
      {"end/other_prefixes", OtherPrefixes, {9'000, 45'000}},
      {"end/matching_prefixes", MatchingPrefixes, {9'000, 45'000}},
      {"end/large_session", LargeSessionEnd, {105'000, 400'000}},
      {"end/lists", ListsDuringAnEnd, {30'000, 400'000}},
      {"end/waiters", HandOver, {3'000, 65'536}},
      {"timers/cancel_all", CancelAllTimers, {4'096, 4'096}},
      {"watches/wake",
       ManyWatchesWake,
       {10'000, 65'536},
       "",
       1,
       kMibForAllWatches},
      {"watches/close",
       WatchingClientCloses,
       {10'000, 65'536},
       "",
       1,
       kMibForAllWatches},
      {"watches/cancel",
       WatchesAreCanceled,
       {5'000, 65'536},
       "",
       1,
       kMibForAllWatches},
      {"watches/large_change", LargeChangeWakes, {500, 5'000}},
      {"pages/largest", LargestPage, {kPage, kPage}},
      {"pages/burst", LargestPages, {30, 500}},
      {"keep_alive/removals", KeepAliveReportsRemovals, {20'000, 65'536}},
      {"peer/killed", EmbeddedPeerIsKilled, {5'000, 50'000}, "PeerLife", 3},
      {"snapshot/patches", PatchesDuringBackup, {1'250, 1'250}},
      {"follower/log", CatchUpFromLog, {10'000, 60'000}, "", 3},
      {"follower/disk", CatchUpFromDisk, {5'000, 5'000}, "", 3},
      {"follower/snapshot", CatchUpFromSnapshot, {5'000, 60'000}, "", 3},
      {"flood/lookups", LookupFlood, {30'000, 300'000}},
      {"flood/registrations", RegistrationFlood, {16'000, 300'000}},
      {"flood/keep_alives", KeepAliveFlood, {30'000, 300'000}},
      {"flood/status", StatusFlood, {2'000, 20'000}},
      {"flood/top", ReportsAndViewers, {1'500, 5'000}},
      {"flood/failures", FailingWrites, {10'000, 100'000}},
      {"top/lock_queues", LockQueuesAndViewer, {10'000, 60'000}},
      {"flood/large_replies", LargeReplies, {1'000, 10'000}},
      {"flood/stale_lookups", StaleLookups, {100, 1'000}},
  };
}

}  // namespace raregistry::cost
