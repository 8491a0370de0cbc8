#include "registry/replica/boot_state.h"

#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/log_index.h"
#include "registry/node/access/pending_permissions.h"
#include "registry/node/kept_log.h"
#include "registry/ports/snapshot_worker.h"

namespace raregistry::registry {
namespace {

// The state of the snapshot that `reader` is at the beginning of.
absl::Status LoadSnapshot(const ReplicaOptions& options, const Ports& ports,
                          raft::Time now, raft::storage::SnapshotReader* reader,
                          BootState* boot) {
  absl::StatusOr<LoadedState> loaded =
      LoadState(reader, options.limits.leases_per_check, now,
                TracesState(ports) ? &boot->state_bytes : nullptr);
  if (!loaded.ok()) boot->state_bytes.clear();
  // What the disk did, storage judges.
  if (absl::IsDataLoss(loaded.status()) && !reader->damage().has_value() &&
      !reader->unreadable()) {
    const raft::storage::SnapshotHeader& header = reader->header();
    return absl::DataLossError(absl::StrCat(
        options.data_dir, "/snapshots: offset 0: the snapshot of index ",
        header.id.last.index.value(), ": ", loaded.status().message(), ". ",
        raft::storage::HowToComeBack(options.data_dir, header.owner.node)));
  }
  if (!loaded.ok()) return loaded.status();
  boot->loaded = *std::move(loaded);
  return absl::OkStatus();
}

// The result equals what Raft makes of the whole log by its first tick, so that
// a replay can start from the whole log.
absl::Status LoadLongLog(const raft::Limits& limits, BootState* boot) {
  const raft::storage::Recovered& recovered = boot->opened.recovered;
  const raft::Index applied =
      boot->loaded ? boot->loaded->state.applied() : raft::Index(0);
  raft::Log& log =
      boot->long_log.emplace(raft::Log({}, recovered.base, limits));
  return raft::storage::ForEachEntry(
      std::bind_front(&raft::storage::Storage::Read,
                      boot->opened.storage.get()),
      recovered.base.index, recovered.abridged_through.value_or(applied),
      [&](const raft::Entry& entry) {
        if (entry.index > applied && ChangesAccounts(entry)) {
          boot->account_change = entry.index;
        }
        log.Restore(entry, limits.cache_bytes);
      });
}

}  // namespace

absl::StatusOr<BootState> LoadBootState(const ReplicaOptions& options,
                                        const Ports& ports, raft::Time now,
                                        const raft::storage::Warn& warn) {
  BootState boot;
  raft::storage::StorageOptions storage = options.storage;
  storage.understands = options.versions.understands;
  const auto load = [&](raft::storage::SnapshotReader* reader) {
    return LoadSnapshot(options, ports, now, reader, &boot);
  };
  const bool reads_back = options.behavior.reads_log_back();
  // A full trace begins with the whole log.
  const uint64_t bytes_max = reads_back && !TracesState(ports)
                                 ? options.raft_limits.cache_bytes
                                 : UINT64_MAX;
  absl::StatusOr<raft::storage::OpenResult> opened = raft::storage::Open(
      ports.vfs, options.data_dir, storage, load, warn, bytes_max);
  if (!opened.ok()) return opened.status();
  boot.opened = *std::move(opened);
  raft::storage::Recovered& recovered = boot.opened.recovered;
  if (recovered.abridged_through.has_value()) {
    absl::Status status = LoadLongLog(options.raft_limits, &boot);
    if (!status.ok()) return status;
  } else if (!reads_back && recovered.snapshot.has_value()) {
    ForgetCoveredLog(recovered.snapshot->id.last.index,
                     options.limits.snapshot_bytes, &recovered.log,
                     &recovered.base);
  }
  return boot;
}

}  // namespace raregistry::registry
