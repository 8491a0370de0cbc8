#include "tools/server/disk/recover.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "net/server/posix_vfs.h"
#include "net/setup/data_directory.h"
#include "net/setup/format.h"
#include "registry/protocol/members.h"
#include "registry/recovery/survivor.h"
#include "tools/server/disk/new_cluster.h"
#include "tools/server/process/stop_signals.h"

namespace raregistry::tools {
namespace {

using raft::NodeId;
using registry::MemberStatus;
using registry::Survivor;

// When the log was written last; 0: not known.
std::time_t LastWritten(const std::string& data_dir) {
  std::time_t newest = 0;
  std::error_code error;
  for (const auto& file :
       std::filesystem::directory_iterator(data_dir + "/wal", error)) {
    struct stat status {};
    if (file.path().extension() == ".wal" &&
        stat(file.path().c_str(), &status) == 0) {
      newest = std::max(newest, status.st_mtime);
    }
  }
  return newest;
}

// Counts what is held by programs whose sessions need keep-alives.
struct Held {
  uint64_t sessions = 0;
  uint64_t names = 0;
};
Held HeldByPrograms(const registry::StateMachine& state) {
  Held held;
  registry::Sessions next;
  while (true) {
    const registry::ReadReply page = state.Read(next);
    for (const registry::SessionInfo& session : page.sessions) {
      if (session.ttl == raft::Duration(0)) continue;
      ++held.sessions;
      held.names += session.registrations;
    }
    if (!page.more) return held;
    next.after = page.sessions.back().session;
  }
}

// Logs are ranked by the term of their last entry, and then by its index.
std::string Rank(const Survivor& survivor) {
  return absl::StrFormat("%d%016d", survivor.last.term.value(),
                         survivor.last.index.value());
}

void PrintReport(const Survivor& survivor, const net::RegistrydConfig& config) {
  const registry::StateMachine& state = survivor.state;
  const Held held = HeldByPrograms(state);
  const raft::StateDigest digest = state.digest();
  const std::time_t written = LastWritten(config.data_dir);
  std::string members;
  for (const MemberStatus& member : config.cluster) {
    absl::StrAppend(&members, members.empty() ? "" : ", ",
                    ToString(member.node));
  }
  absl::PrintF("%s: node %s, members %s\n", config.data_dir,
               ToString(survivor.identity.node), members);
  absl::PrintF("  names         %d", state.registration_count());
  if (held.names > 0) {
    absl::PrintF("; %d of them depend on the leases of %d sessions", held.names,
                 held.sessions);
  }
  absl::PrintF("\n  last entry    index %d, term %d\n",
               survivor.last.index.value(), survivor.last.term.value());
  if (written != 0) absl::PrintF("  last written  %s\n", TimeText(written));
  absl::PrintF("  digest        %016x%016x\n", digest.high, digest.low);
  absl::PrintF("  rank          %s\n", Rank(survivor));
  if (!survivor.discarded.empty()) {
    absl::PrintF(
        "  drops         %s.\n                Those bytes may contain "
        "acknowledged writes.\n",
        survivor.discarded);
  }
  std::fflush(stdout);
}

// Fills in what the command line leaves out, as the disk knows it.
absl::Status TakeMembers(const Survivor& survivor,
                         net::RegistrydConfig* config) {
  const NodeId self = survivor.identity.node;
  if (config->node.valid() && config->node.slot != self.slot) {
    return absl::FailedPreconditionError(
        absl::StrCat(config->data_dir, " belongs to ", ToString(self),
                     ", not to ", ToString(config->node)));
  }
  if (!config->cluster_token.empty() &&
      net::ClusterIdOf(config->cluster_token) != survivor.identity.cluster) {
    return absl::FailedPreconditionError(
        absl::StrCat(config->data_dir,
                     " belongs to a cluster with a different cluster_token"));
  }
  config->node = self;
  std::vector<MemberStatus> known = registry::StatusOf(survivor.members);
  if (known.empty()) {
    for (const NodeId node : survivor.identity.initial_voters) {
      known.push_back({.node = node});
    }
  }
  if (config->cluster.empty()) config->cluster = known;
  for (MemberStatus& member : config->cluster) {
    const auto same = std::ranges::find_if(known, [&](const MemberStatus& one) {
      return one.node.slot == member.node.slot;
    });
    if (same != known.end()) member.node = same->node;
  }
  const MemberStatus* own = net::OwnMember(*config);
  if (own != nullptr && !own->peer_address.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      config->data_dir,
      " does not contain this node's addresses; pass the same --config=FILE or "
      "--cluster=LIST that you use to start the node"));
}

// Snapshots are never written to again, so that a second name will do.
void KeepFile(const std::filesystem::path& from,
              const std::filesystem::path& to, bool is_snapshot) {
  std::error_code error;
  if (is_snapshot) std::filesystem::create_hard_link(from, to, error);
  if (!is_snapshot || error) std::filesystem::copy_file(from, to);
}

// Other users may not enter it. Throws, like the calls around it.
void MakePrivateDirectory(const std::filesystem::path& path) {
  using std::filesystem::perms;
  if (!std::filesystem::create_directory(path)) return;
  std::filesystem::permissions(path, perms::group_write | perms::others_all,
                               std::filesystem::perm_options::remove);
}

void KeepFiles(const std::filesystem::path& from,
               const std::filesystem::path& to) {
  MakePrivateDirectory(to);
  for (const char* file : {"identity", "disk", "rolled_back", "recovery"}) {
    if (std::filesystem::exists(from / file)) {
      std::filesystem::copy_file(from / file, to / file);
    }
  }
  for (const std::string directory : {"wal", "snapshots"}) {
    if (!std::filesystem::exists(from / directory)) continue;
    MakePrivateDirectory(to / directory);
    for (const auto& file :
         std::filesystem::directory_iterator(from / directory)) {
      const std::string name = file.path().filename();
      if (name.starts_with("spare") || name == "reserve") continue;  // zeros
      if (name.ends_with(".tmp")) continue;  // never read
      if (name.ends_with(".old")) continue;  // the archive
      KeepFile(file.path(), to / directory / name, directory == "snapshots");
    }
  }
}

// Throws, like the calls around it.
void SyncCopy(const std::string& path) {
  const int directory = open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const int error = directory >= 0 && syncfs(directory) == 0 ? 0 : errno;
  if (directory >= 0) close(directory);
  if (error == 0) return;
  throw std::filesystem::filesystem_error(
      "cannot sync", path, std::error_code(error, std::generic_category()));
}

// Copies the current data into a separate directory, so that an operator who
// recovered from the wrong disk can go back. The copy gets its final name only
// when it is complete.
absl::StatusOr<std::string> KeepAside(const std::string& data_dir,
                                      uint64_t unix_seconds) {
  const std::string partial = data_dir + "/before-recovery.tmp";
  std::string to;
  try {
    do {
      to = absl::StrCat(data_dir, "/before-recovery-", unix_seconds++);
    } while (std::filesystem::exists(to));
    std::filesystem::remove_all(partial);
    KeepFiles(data_dir, partial);
    SyncCopy(partial);
    std::filesystem::rename(partial, to);
  } catch (const std::filesystem::filesystem_error& error) {
    std::error_code ignored;
    std::filesystem::remove_all(partial, ignored);
    return absl::ResourceExhaustedError(absl::StrCat(
        "cannot save a copy of ", data_dir,
        " before the recovery: ", error.what(),
        ". The copy needs at least as much free space as the files wal/*.wal"));
  }
  absl::Status synced = net::PosixVfs().SyncDir(data_dir);
  if (!synced.ok()) return synced;
  return to;
}

// The part of `recover --go` that writes.
absl::Status BeginWith(net::PosixVfs* locked, Survivor survivor,
                       const net::RegistrydConfig& config,
                       const std::vector<MemberStatus>& unlisted) {
  if (absl::Status same = locked->CheckPath(); !same.ok()) return same;
  const registry::NewCluster next = NewClusterOf(config, survivor.last.index);
  DeferStopSignals();
  const absl::StatusOr<std::string> aside =
      KeepAside(config.data_dir, next.unix_seconds);
  if (!aside.ok()) return aside.status();
  const absl::Status status =
      registry::BeginAnew(locked, config.data_dir, std::move(survivor), next);
  if (!status.ok()) {
    return absl::Status(
        status.code(),
        absl::StrCat(status.message(),
                     ". The recovery is not complete: repeat this command "
                     "before you start the node"));
  }
  absl::PrintF(
      "\n%s is now the only member of a new cluster. A copy of the previous "
      "data is in\n  %s\nStart the node as usual.%s\n",
      ToString(config.node), *aside, net::JoinRecovered(config, unlisted));
  return absl::OkStatus();
}

}  // namespace

absl::Status RunRecover(net::RegistrydConfig config, const BeginOptions& how,
                        bool check) {
  if (config.data_dir.empty()) {
    return absl::InvalidArgumentError(
        "data_dir is missing: add --data_dir=DIR or --config=FILE");
  }
  absl::Status status = net::ActAsOwnerOf(config.data_dir);
  if (!status.ok()) return status;
  absl::StatusOr<net::PosixVfs> lock = net::PosixVfs::Locked(config.data_dir);
  if (absl::IsFailedPrecondition(lock.status())) {
    return absl::FailedPreconditionError(
        config.data_dir + ": this node is running; stop it first");
  }
  if (!lock.ok()) return lock.status();
  absl::StatusOr<Survivor> survivor =
      registry::ReadSurvivor(&*lock, config.data_dir);
  if (!survivor.ok()) return survivor.status();
  absl::Status addressed = TakeMembers(*survivor, &config);
  if (!addressed.ok() && (how.go || !absl::IsInvalidArgument(addressed))) {
    return addressed;
  }
  const std::vector<MemberStatus> unlisted =
      UnlistedMembers(config, survivor->members);
  net::RegistrydConfig with_all = config;
  with_all.cluster.insert(with_all.cluster.end(), unlisted.begin(),
                          unlisted.end());
  PrintReport(*survivor, with_all);
  if (!how.go) {
    absl::PrintF(
        "\nNothing was changed. If a majority of the members is permanently "
        "lost, run this command on\nevery surviving disk. Then repeat it on "
        "the disk with the highest rank, with --go%s.\nAny writes stored only "
        "on the lost disks are gone, and there is no way to tell how many.\n",
        addressed.ok() ? "" : "\nand with --config=FILE or --cluster=LIST");
    return absl::OkStatus();
  }
  if (survivor->last.index == raft::Index(0)) {
    return absl::FailedPreconditionError(
        config.data_dir +
        " has no Raft log entries, so there is nothing to recover; use another "
        "disk or a backup");
  }
  status = RefuseWhileMembersRun(with_all, /*own_too=*/false);
  if (!status.ok()) return status;
  WarnOfUnlisted(unlisted, "disk");
  if (check) {
    absl::PrintF(
        "\nThe data on this disk can be recovered into a new cluster. Nothing "
        "was changed.\n");
    return absl::OkStatus();
  }
  net::WarnIfGroupCannotWrite(config.data_dir);
  if (!how.now) WaitForLeases(survivor->state);
  return BeginWith(&*lock, *std::move(survivor), config, unlisted);
}

}  // namespace raregistry::tools
