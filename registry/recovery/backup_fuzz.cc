// Reads a file as `registryd restore` reads a backup. Checksums would keep a
// fuzzer out of the state's decoder, so the input is also read as the content
// of a file whose checksums are correct, and likewise as each small file of a
// data directory.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/base/check.h"
#include "raft/storage/format/disk_record.h"
#include "raft/storage/format/head_checksum.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/format/little_endian.h"
#include "raft/storage/format/snapshot_format.h"
#include "raft/storage/format/vfs.h"
#include "raft/storage/snapshot_reader.h"
#include "registry/ports/snapshot_worker.h"
#include "registry/recovery/recovery_record.h"

namespace raregistry::registry {
namespace {

class ReadOnlyFile : public raft::storage::File {
 public:
  explicit ReadOnlyFile(std::string_view content) : content_(content) {}
  absl::Status Read(uint64_t offset, size_t size, std::string* out) override {
    *out = content_.substr(std::min<uint64_t>(offset, content_.size()), size);
    return absl::OkStatus();
  }
  absl::StatusOr<uint64_t> Size() override { return content_.size(); }
  absl::Status Write(uint64_t, std::string_view) override { return Refuse(); }
  absl::Status Sync() override { return Refuse(); }
  absl::Status Preallocate(uint64_t) override { return Refuse(); }
  absl::Status Truncate(uint64_t) override { return Refuse(); }

 private:
  static absl::Status Refuse() {
    return absl::PermissionDeniedError("the file is read-only");
  }

  const std::string_view content_;
};

absl::StatusOr<LoadedState> ReadBackup(std::string_view content) {
  raft::storage::SnapshotReader reader(std::make_unique<ReadOnlyFile>(content),
                                       "backup");
  absl::Status status = reader.ReadHeader();
  if (!status.ok()) return status;
  return LoadState(&reader, kLeasesPerCheckMax, raft::Time(), nullptr);
}

std::string FileOf(const raft::storage::SnapshotHeader& header,
                   std::string_view state) {
  constexpr size_t kChunkBytes = 100;
  std::string file = EncodeSnapshotHeader(header);
  raft::SnapshotPlace at = FirstChunk(header);
  while (!state.empty()) {
    const std::string_view payload = state.substr(0, kChunkBytes);
    state.remove_prefix(payload.size());
    const raft::storage::SnapshotChunk chunk{
        .at = at,
        .checksum = ChunkChecksum(header.owner, header.id, at, payload),
        .payload = std::string(payload)};
    file += EncodeSnapshotChunk(chunk);
    at = After(chunk);
  }
  return file + EncodeSnapshotFooter(header, at);
}

void FuzzBackup(std::string_view bytes) {
  ReadBackup(bytes).IgnoreError();

  const absl::StatusOr<LoadedState> direct =
      LoadState(bytes, kLeasesPerCheckMax, raft::Time());
  raft::storage::SnapshotHeader header{
      .owner = {.cluster = raft::ClusterId(1), .node = {1, 1}},
      .id = {.last = {.index = raft::Index(1), .term = raft::Term(1)},
             .origin = {1, 1}}};
  if (direct.ok() && direct->state.applied() > raft::Index(0)) {
    header.id.last.index = direct->state.applied();
    header.id.digest = direct->state.digest();
    header.version = direct->state.version();
    const std::string file = FileOf(header, bytes);
    CHECK(ReadBackup(file).ok());
    // A file that is cut short anywhere is no backup.
    const size_t cut = header.id.digest.low % file.size();
    CHECK(!ReadBackup(std::string_view(file).substr(0, cut)).ok());
  } else {
    CHECK(!ReadBackup(FileOf(header, bytes)).ok());
  }
}

// The files share a header: magic, version, checksum and size.
template <typename Record, typename Decode>
void FuzzSmallFile(std::string_view bytes, std::string (*encode)(const Record&),
                   Decode decode) {
  namespace storage = raft::storage;
  constexpr size_t kMagicBytes = 8;
  constexpr size_t kSizeAt = 16;
  decode(bytes).IgnoreError();
  if (bytes.size() < kSizeAt + sizeof(uint32_t)) return;
  std::string file(bytes);
  file.replace(0, kMagicBytes, encode(Record()), 0, kMagicBytes);
  storage::PutAt<uint32_t>(kSizeAt, static_cast<uint32_t>(file.size()), &file);
  storage::PutAt<uint32_t>(storage::kHeadChecksumAt,
                           storage::HeadChecksum(file), &file);
  const absl::StatusOr<Record> record = decode(file);
  if (record.ok()) CHECK(decode(encode(*record)) == record);
}

void FuzzSmallFiles(std::string_view bytes) {
  namespace storage = raft::storage;
  FuzzSmallFile(bytes, EncodeRecoveryRecord, DecodeRecoveryRecord);
  FuzzSmallFile(bytes, storage::EncodeDiskRecord, storage::DecodeDiskRecord);
  FuzzSmallFile(bytes, storage::EncodeIdentity, [](std::string_view file) {
    return storage::DecodeIdentity(file);
  });
}

}  // namespace
}  // namespace raregistry::registry

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  raregistry::registry::FuzzBackup(bytes);
  raregistry::registry::FuzzSmallFiles(bytes);
  return 0;
}
