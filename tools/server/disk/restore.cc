#include "tools/server/disk/restore.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <ctime>
#include <memory>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "net/server/posix_vfs.h"
#include "net/setup/data_directory.h"
#include "net/setup/format.h"
#include "net/setup/new_directory.h"
#include "raft/io/membership.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/snapshot_reader.h"
#include "registry/ports/snapshot_worker.h"
#include "registry/recovery/survivor.h"
#include "tools/server/disk/backup_input.h"
#include "tools/server/disk/new_cluster.h"
#include "tools/server/process/stop_signals.h"

namespace raregistry::tools {
namespace {

using raft::storage::SnapshotReader;

struct Backup {
  raft::storage::SnapshotHeader header;
  registry::StateMachine state;
};

absl::StatusOr<Backup> ReadBackup(const std::string& path) {
  auto input = OpenBackupInput(path);
  if (!input.ok()) return input.status();
  SnapshotReader reader(*std::move(input), path);
  absl::Status header = reader.ReadHeader();
  if (!header.ok()) return header;
  absl::StatusOr<registry::LoadedState> loaded = registry::LoadState(
      &reader, registry::kLeasesPerCheckMax, raft::Time(), nullptr);
  if (!loaded.ok()) return loaded.status();
  return Backup{reader.header(), std::move(loaded->state)};
}

// It may be a data directory that has lost its identity file. A directory that
// cannot be listed passes here, and fails with its own error when it is locked.
absl::Status CheckVacant(const std::string& data_dir) {
  net::PosixVfs vfs;
  if (net::IsVacant(data_dir, net::Creator::kRestore) ||
      !vfs.List(data_dir).ok()) {
    return absl::OkStatus();
  }
  const bool complete = raft::storage::ReadIdentity(&vfs, data_dir).ok();
  return absl::FailedPreconditionError(
      absl::StrCat(data_dir, " is not empty",
                   complete ? " (it is a complete data directory)" : "",
                   ": restore into a new directory, or move the files out of "
                   "this directory"));
}

// Creates and locks the directory, as its owner. The lock keeps a node with
// `format = if_empty`, and a second restore, out of it during the wait.
absl::StatusOr<net::PosixVfs> ClaimDirectory(const std::string& data_dir) {
  absl::Status status = net::ActAsOwnerOf(data_dir);
  if (!status.ok()) return status;
  net::WarnIfGroupCannotWrite(data_dir);
  status = net::MakeOwnDirectory(data_dir);
  if (!status.ok()) return status;
  if (faccessat(AT_FDCWD, data_dir.c_str(), W_OK, AT_EACCESS) != 0) {
    const std::string reason = std::generic_category().message(errno);
    return absl::PermissionDeniedError(
        absl::StrCat("cannot write to ", data_dir, ": ", reason));
  }
  auto lock = net::PosixVfs::Locked(data_dir);
  status = lock.ok() ? CheckVacant(data_dir) : lock.status();
  if (!status.ok()) return status;
  return lock;
}

// Why the backup cannot be used, and what is left to try.
absl::Status Unreadable(const std::string& backup, const absl::Status& why) {
  const std::string what = backup == "-" ? "standard input" : backup;
  if (!absl::IsDataLoss(why)) {
    return absl::Status(why.code(), absl::StrCat(what, ": ", why.message()));
  }
  return absl::DataLossError(absl::StrCat(
      what, " is not a backup from `registryctl backup`, or it is damaged (",
      why.message(), "). Nothing was changed; try another backup"));
}

// A backup brings back the accounts of its time, and may be older than the
// closing of the cluster.
void PrintAccounts(const registry::Accounts& accounts) {
  absl::PrintF(
      "The backup contains the following accounts and permissions. Reapply any "
      "changes made to accounts or secrets since the backup was taken:\n");
  accounts.ForEachAfter(
      "", [](registry::AccountId, const registry::Account& account) {
        absl::PrintF("  %s: %s\n", account.name,
                     account.grants.empty()
                         ? "none"
                         : absl::Utf8SafeCEscape(ToString(account.grants)));
        return true;
      });
  if (accounts.anonymous_may_all()) {
    absl::PrintF(
        "Unauthenticated clients have all permissions until you restrict them "
        "with `registryctl account allow anonymous`.\n");
  }
}

absl::StatusOr<Backup> ReadAndDescribe(const std::string& backup) {
  absl::StatusOr<Backup> read = ReadBackup(backup);
  if (!read.ok()) return Unreadable(backup, read.status());
  const raft::SnapshotName& id = read->header.id;
  absl::PrintF(
      "%s: the state at revision %d%s, %d names, digest %016x%016x\n",
      backup == "-" ? "standard input" : backup, id.last.index.value(),
      read->header.taken == 0
          ? ""
          : " of " + TimeText(static_cast<std::time_t>(read->header.taken)),
      read->state.registration_count(), id.digest.high, id.digest.low);
  PrintAccounts(read->state.accounts());
  return read;
}

}  // namespace

absl::Status VerifyBackup(const std::string& backup) {
  absl::Status status = ReadAndDescribe(backup).status();
  if (status.ok()) {
    absl::PrintF("This backup can be restored. Nothing was changed.\n");
  }
  return status;
}

absl::Status RunRestore(const net::RegistrydConfig& config,
                        const std::string& backup, const BeginOptions& how) {
  absl::Status status = CheckVacant(config.data_dir);
  if (!status.ok()) return status;
  // The backup, and the credentials for asking the members, may be root's
  // alone. So they are read before the process changes its user.
  absl::StatusOr<Backup> read = Backup();
  if (!how.empty) read = ReadAndDescribe(backup);
  status = read.ok() ? RefuseWhileMembersRun(config, /*own_too=*/true)
                     : read.status();
  if (!status.ok()) return status;
  // These members are never contacted: the backup may be restored for a test,
  // while its cluster runs.
  const std::vector<registry::MemberStatus> unlisted =
      UnlistedMembers(config, raft::DecodeMembership(read->header.configuration)
                                  .value_or(raft::Membership()));
  WarnOfUnlisted(unlisted, "backup");
  const auto lock = ClaimDirectory(config.data_dir);
  if (!lock.ok()) return lock.status();
  if (!how.now) WaitForLeases(read->state);
  const registry::NewCluster next = NewClusterOf(config, read->state.applied());
  DeferStopSignals();
  status = net::FillDirectory(
      *lock, net::Creator::kRestore, [&](raft::storage::Vfs* vfs) {
        return registry::BeginElsewhere(vfs, config.data_dir,
                                        net::IdentityOf(config),
                                        std::move(read->state), next);
      });
  if (!status.ok()) return status;
  if (how.empty) {
    absl::PrintF(
        "The new cluster has no names and no accounts. Unauthenticated clients "
        "have all permissions until you restrict them with `registryctl "
        "account allow anonymous`.\n");
  }
  absl::PrintF(
      "\n%s is now the only member of a new cluster. Start the node.%s\n",
      ToString(config.node), net::JoinRecovered(config, unlisted));
  return absl::OkStatus();
}

}  // namespace raregistry::tools
