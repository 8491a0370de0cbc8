#include "tools/server/disk/restore.h"

#include <unistd.h>

#include <cstdint>
#include <ctime>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "net/server/posix_vfs.h"
#include "raft/storage/snapshot_reader.h"
#include "registry/ports/snapshot_worker.h"
#include "registry/recovery/survivor.h"
#include "tools/server/disk/data_folder.h"
#include "tools/server/disk/first_steps.h"
#include "tools/server/disk/new_cluster.h"

namespace raregistry::tools {
namespace {

using raft::storage::SnapshotReader;

// A pipe is read once, and what is in it may be larger than the memory.
absl::Status Spool(const std::string& path) {
  net::PosixVfs vfs;
  auto file = vfs.Open(path, raft::storage::OpenMode::kCreate);
  if (!file.ok()) return file.status();
  std::string bytes(1 << 20, '\0');
  uint64_t size = 0;
  while (true) {
    const ssize_t got = read(STDIN_FILENO, bytes.data(), bytes.size());
    if (got == 0) return absl::OkStatus();
    if (got < 0) return absl::UnavailableError("standard input cannot be read");
    const auto more = static_cast<size_t>(got);
    const std::string_view piece(bytes.data(), more);
    absl::Status written = (*file)->Write(size, piece);
    if (!written.ok()) return written;
    size += more;
  }
}

struct Backup {
  raft::storage::SnapshotHeader header;
  registry::StateMachine state;
};

absl::StatusOr<Backup> ReadBackup(const std::string& path) {
  net::PosixVfs vfs;
  std::optional<SnapshotReader::Damage> damage;
  absl::StatusOr<std::unique_ptr<SnapshotReader>> reader =
      SnapshotReader::Open(&vfs, path, &damage);
  if (!reader.ok()) return reader.status();
  absl::StatusOr<registry::LoadedState> loaded = registry::LoadState(
      reader->get(), registry::kLeasesPerCheckMax, raft::Time(), nullptr);
  if (!loaded.ok()) return loaded.status();
  return Backup{(*reader)->header(), std::move(loaded->state)};
}

// It may be a data directory that has lost its identity file.
absl::Status CheckEmpty(const std::string& data_dir) {
  std::error_code error;
  if (std::filesystem::is_empty(data_dir, error) || error) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(absl::StrCat(
      data_dir,
      " is not empty: restore into a new folder, or move this one away"));
}

absl::StatusOr<Backup> ReadFrom(const std::string& backup,
                                const std::string& data_dir) {
  if (backup != "-") return ReadBackup(backup);
  const std::string spooled = data_dir + "/restored.tmp";
  const absl::Status status = Spool(spooled);
  absl::StatusOr<Backup> read = status.ok() ? ReadBackup(spooled) : status;
  unlink(spooled.c_str());
  return read;
}

// Why the backup cannot be used, and what is left to try.
absl::Status Unreadable(const std::string& backup, const absl::Status& why) {
  const std::string what = backup == "-" ? "standard input" : backup;
  if (!absl::IsDataLoss(why)) {
    return absl::Status(why.code(), absl::StrCat(what, ": ", why.message()));
  }
  return absl::DataLossError(absl::StrCat(
      what, " is no backup of `registryctl backup`, or it is damaged (",
      why.message(), "). Nothing was changed; try another one"));
}

// A backup brings back the accounts of its time, and may be older than the
// closing of the cluster.
void PrintAccounts(const registry::Accounts& accounts) {
  absl::PrintF(
      "Accounts, secrets and rights are those of the backup; repeat any later "
      "change:\n");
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
        "The cluster is open: everybody may do everything until `registryctl "
        "account allow anonymous` says otherwise.\n");
  }
}

absl::StatusOr<registry::StateMachine> StateToRestore(
    const RegistrydConfig& config, const std::string& backup) {
  absl::StatusOr<Backup> read = ReadFrom(backup, config.data_dir);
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
  return std::move(read->state);
}

}  // namespace

absl::Status RunRestore(const RegistrydConfig& config,
                        const std::string& backup, const BeginOptions& how) {
  const bool existed = access(config.data_dir.c_str(), F_OK) == 0;
  absl::Status status = MakeOwnFolder(config.data_dir);
  if (status.ok()) status = CheckEmpty(config.data_dir);
  if (!status.ok()) return status;
  ActAsOwnerOf(config.data_dir);
  absl::StatusOr<registry::StateMachine> state = registry::StateMachine();
  if (!how.empty) state = StateToRestore(config, backup);
  status = state.ok() ? RefuseWhileMembersRun(config, /*own_too=*/true)
                      : state.status();
  if (!status.ok()) {
    if (!existed) rmdir(config.data_dir.c_str());
    return status;
  }
  if (!how.now) WaitForLeases(*state);
  const registry::NewCluster next = NewClusterOf(config, state->applied());
  net::PosixVfs vfs;
  status = registry::BeginElsewhere(&vfs, config.data_dir, IdentityOf(config),
                                    *std::move(state), next);
  if (!status.ok()) return status;
  if (how.empty) {
    absl::PrintF(
        "No names, and no accounts: everybody may do everything until "
        "`registryctl account allow anonymous` says otherwise.\n");
  }
  absl::PrintF(
      "\n%s is the only member of a new cluster now. Start it. Then, for each "
      "other machine:%s\n",
      ToString(config.node), JoinRecovered(config));
  return absl::OkStatus();
}

}  // namespace raregistry::tools
