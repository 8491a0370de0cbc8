#include "registry/past/past_reader.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "raft/storage/archive/archive_view.h"
#include "raft/storage/format/disk_record.h"
#include "raft/storage/snapshot_store.h"
#include "raft/storage/wal_reader.h"
#include "registry/ports/snapshot_worker.h"

namespace raregistry::registry {
namespace {

using raft::SnapshotName;
using raft::storage::Mark;
using raft::storage::SnapshotReader;
using raft::storage::SnapshotStore;
using raft::storage::WalPart;

constexpr uint64_t kEntriesPerProgress = 1024;

// The functions in PastContents share this.
struct PastDirectory {
  explicit PastDirectory(raft::storage::Vfs* vfs) : view(vfs) {}

  raft::storage::ArchiveView view;
  std::unique_ptr<SnapshotStore> store;
  std::vector<WalPart> parts;
};

absl::StatusOr<PastState> LoadPast(SnapshotReader* reader) {
  reader->Seek(FirstChunk(reader->header()));
  auto loaded = LoadState(reader, kLeasesPerCheckMax, raft::Time(), nullptr);
  if (!loaded.ok()) return loaded.status();
  return PastState{std::move(loaded->state), reader->header().id.last.term,
                   reader->header().configuration};
}

absl::Status VerifyChunks(SnapshotReader* reader) {
  raft::storage::SnapshotChunk chunk;
  absl::StatusOr<bool> more = true;
  while (more.value_or(false)) more = reader->Next(&chunk);
  return more.status();
}

// Returns the empty state, and the snapshots whose checksums are right.
absl::StatusOr<std::vector<SnapshotName>> IntactSnapshots(
    const SnapshotStore& store, std::vector<std::string>* problems) {
  std::vector<SnapshotName> snapshots(1);
  const absl::StatusOr<std::vector<Revision>> indexes = store.List();
  if (absl::IsNotFound(indexes.status())) return snapshots;
  if (!indexes.ok()) return indexes.status();
  for (const Revision index : *indexes) {
    const auto reader = store.Read(index);
    const absl::Status status =
        reader.ok() ? VerifyChunks(reader->get()) : reader.status();
    if (status.ok()) {
      snapshots.push_back((*reader)->header().id);
    } else if (!absl::IsNotFound(status)) {
      problems->emplace_back(status.message());
    }
  }
  return snapshots;
}

// Whether an applied entry proves that the part is committed up to its index.
// The index alone does not:
//   n1 has 8 and 9 from a deposed leader; it gets and applies the real 8 and 9
//   the power fails; the mark for 9 has reached the disk, but the log has not
bool Proves(raft::EntryId applied, const WalPart& part) {
  const raft::Term term = part.TermAt(applied.index);
  return term != raft::Term(0) && term == applied.term;
}

// Adds the range that begins at `start`. Only a single part of the log may
// continue it, because the entries between two parts are unknown, and may have
// replaced the end of the earlier part.
void AddRange(const SnapshotName& start, const std::vector<SnapshotName>& all,
              const std::shared_ptr<PastDirectory>& files,
              PastContents* contents) {
  const Revision first = start.last.index;
  PastRange range{first, first, first, {start}};
  WalPart* part = nullptr;
  for (WalPart& one : files->parts) {
    if (one.log.before() == first || Proves(start.last, one)) part = &one;
  }
  if (part != nullptr) {
    range.last = part->log.state().last_index;
    range.read = [files, part](Revision after, Revision through,
                               const PastRange::Visit& visit) {
      return part->log.Read(after, through, visit);
    };
    range.last_term = part->TermAt(range.last);
    for (const SnapshotName& later : all) {
      if (later.last.index <= first || !Proves(later.last, *part)) continue;
      range.snapshots.push_back(later);
      range.committed = later.last.index;
    }
    for (const Mark& mark : contents->marks) {
      if (!Proves(mark.applied, *part)) continue;
      range.committed = std::max(range.committed, mark.applied.index);
    }
  } else if (first == Revision(0)) {
    return;
  }
  if (!contents->ranges.empty()) {
    PastRange& previous = contents->ranges.back();
    if (first <= previous.committed && range.last <= previous.last &&
        range.committed <= previous.committed) {
      return;
    }
    previous.last = std::min(previous.last, first - 1);
    previous.committed = std::min(previous.committed, previous.last);
  }
  contents->ranges.push_back(std::move(range));
}

void ApplyPast(const raft::Entry& entry, const PastReader::Visitor& visitor,
               PastState* state) {
  if (visitor.before) visitor.before(entry);
  StateMachine& machine = state->machine;
  const CommandReply reply = machine.Apply(entry);
  // These would otherwise grow with the log.
  machine.FreeEnded(UINT64_MAX);
  machine.TakeSessionChanges();
  machine.TakeDrops();
  machine.ClearChanges();
  state->term = entry.term;
  if (entry.kind == raft::EntryKind::kConfig) {
    state->members = entry.payload.view();
  }
  if (visitor.after) visitor.after(entry, reply);
}

}  // namespace

absl::StatusOr<PastReader> PastReader::OpenDirectory(raft::storage::Vfs* vfs,
                                                     const std::string& dir,
                                                     const Progress& progress) {
  const auto identity = raft::storage::ReadIdentity(vfs, dir);
  if (absl::IsNotFound(identity.status())) {
    return absl::InvalidArgumentError(
        dir + " is not a data directory: it has no identity file");
  }
  if (!identity.ok()) return identity.status();
  return OpenDirectoryOf(*identity, vfs, dir, progress);
}

absl::StatusOr<PastReader> PastReader::OpenDirectoryOf(
    const raft::storage::Identity& identity, raft::storage::Vfs* vfs,
    const std::string& dir, const Progress& progress) {
  const auto disk = raft::storage::ReadDiskRecord(vfs, dir);
  if (!disk.ok()) return disk.status();
  // The log is read last, so that it reaches the marks and the snapshots.
  auto marks = raft::storage::ReadMarks(vfs, dir, identity.cluster);
  if (!marks.ok()) return marks.status();
  PastContents contents{.cluster = identity.cluster,
                        .founding = disk->cluster,
                        .node = identity.node,
                        .marks = *std::move(marks)};
  const raft::storage::WalOwner owner{identity.cluster, identity.node};
  const auto files = std::make_shared<PastDirectory>(vfs);
  files->store = SnapshotStore::OpenToRead(&files->view, dir, owner);
  const auto snapshots = IntactSnapshots(*files->store, &contents.problems);
  if (!snapshots.ok()) return snapshots.status();
  auto parts = raft::storage::WalReader(&files->view, dir + "/wal", owner)
                   .ScanParts(&contents.problems, progress);
  if (!parts.ok()) return parts.status();
  files->parts = *std::move(parts);
  for (const SnapshotName& start : *snapshots) {
    AddRange(start, *snapshots, files, &contents);
  }
  contents.load = [files](Revision index) -> absl::StatusOr<PastState> {
    if (index == Revision(0)) return PastState();
    const auto reader = files->store->Read(index);
    if (!reader.ok()) return reader.status();
    return LoadPast(reader->get());
  };
  return PastReader(std::move(contents), progress);
}

absl::StatusOr<PastReader> PastReader::OpenBackup(raft::storage::Vfs* vfs,
                                                  const std::string& path) {
  std::optional<SnapshotReader::Damage> damage;
  auto opened = SnapshotReader::Open(vfs, path, &damage);
  if (!opened.ok()) return opened.status();
  const std::shared_ptr<SnapshotReader> reader = *std::move(opened);
  absl::Status status = VerifyChunks(reader.get());
  if (!status.ok()) return status;
  const raft::storage::SnapshotHeader& header = reader->header();
  if (header.version > raft::kNewestVersion) {
    return absl::FailedPreconditionError(
        path + " is from a newer release; use that release's registryctl");
  }
  const Revision index = header.id.last.index;
  const auto taken = static_cast<int64_t>(header.taken * 1000);
  return PastReader(
      {.cluster = header.owner.cluster,
       .node = header.owner.node,
       .ranges = {{index, index, index, {header.id}}},
       .marks = {{header.id.last, taken, taken, taken != 0}},
       .load = [reader](Revision) { return LoadPast(reader.get()); }});
}

// A mark may lie beyond the log that was read. If it has the term of the last
// entry, one leader wrote both, so the logs agree up to the earlier of the two.
void PastReader::UpdateMarks(std::vector<Mark> marks) {
  contents_.marks = std::move(marks);
  if (contents_.ranges.empty()) return;
  PastRange& range = contents_.ranges.back();
  for (const Mark& mark : contents_.marks) {
    if (mark.applied.term != range.last_term) continue;
    range.committed =
        std::clamp(mark.applied.index, range.committed, range.last);
  }
}

absl::StatusOr<const PastRange*> PastReader::RangeOf(Revision revision) const {
  std::string earlier;
  std::string later;
  for (const PastRange& range : ranges()) {
    if (revision < range.first) {
      later =
          absl::StrCat("; the nearest later revision is ", range.first.value());
      break;
    }
    if (revision <= EndOf(range)) return &range;
    if (revision <= range.last) {
      return absl::OutOfRangeError(absl::StrCat(
          "revision ", revision.value(),
          " is in the Raft log, but only the revisions up to ",
          range.committed.value(),
          " are known to be committed; pass --uncommitted to read it anyway"));
    }
    earlier = absl::StrCat("; the nearest earlier revision is ",
                           EndOf(range).value());
  }
  return absl::OutOfRangeError(
      absl::StrCat("revision ", revision.value(), " is not available", earlier,
                   later, "; another member or a backup may have it"));
}

absl::StatusOr<PastState> PastReader::StateAt(Revision revision) const {
  const absl::StatusOr<const PastRange*> range = RangeOf(revision);
  if (!range.ok()) return range.status();
  const std::vector<SnapshotName>& snapshots = (*range)->snapshots;
  absl::StatusOr<PastState> state;
  // The node may have deleted a snapshot that an older one can replace.
  for (size_t i = snapshots.size(); i > 0 && !state.ok(); --i) {
    const Revision index = snapshots[i - 1].last.index;
    if (index <= revision) state = contents_.load(index);
  }
  if (!state.ok()) return state;
  absl::Status status = Advance(&*state, revision);
  if (!status.ok()) return status;
  return state;
}

absl::Status PastReader::Advance(PastState* state, Revision through,
                                 const Visitor& visitor) const {
  const Revision after = state->machine.applied();
  if (through <= after) return absl::OkStatus();
  const absl::StatusOr<const PastRange*> found = RangeOf(through);
  if (!found.ok()) return found.status();
  const PastRange& range = **found;
  if (after < range.first) {
    return absl::OutOfRangeError(absl::StrCat(
        "the history after revision ", after.value(),
        " has a gap, and resumes at revision ", range.first.value(),
        "; another member may have all of it"));
  }
  absl::Status status;
  auto next = std::ranges::find_if(range.snapshots, [after](const auto& one) {
    return one.last.index > after;
  });
  status.Update(range.read(after, through, [&](const raft::Entry& entry) {
    if (!status.ok()) return;
    ApplyPast(entry, visitor, state);
    if (progress_ && entry.index.value() % kEntriesPerProgress == 0) {
      progress_(entry.index);
    }
    if (next == range.snapshots.end() || next->last.index != entry.index) {
      return;
    }
    if (next->digest != state->machine.digest()) {
      status = absl::DataLossError(absl::StrCat(
          "the Raft log and the snapshot disagree about revision ",
          entry.index.value(), "; read another member's data directory"));
    }
    ++next;
  }));
  return status;
}

}  // namespace raregistry::registry
