#include "raft/storage/format/disk_record.h"

#include <memory>

#include "absl/strings/str_cat.h"
#include "raft/base/check.h"
#include "raft/base/limits.h"
#include "raft/storage/format/head_checksum.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/format/little_endian.h"

namespace raregistry::raft::storage {
namespace {

// FORMAT
constexpr std::string_view kDiskMagic = "RaRegDSK";
constexpr uint32_t kVersion = 1;
constexpr size_t kDiskFixedBytes = 48;
constexpr size_t kFounderBytes = 16;
constexpr size_t kBytesMax = kDiskFixedBytes + kFounderBytes * kVotersMax;
constexpr uint32_t kFounded = 1;  // a flag

std::string DiskRecordPath(const std::string& dir) { return dir + "/disk"; }
std::string RollbackPath(const std::string& dir) {
  return dir + "/rolled_back";
}

}  // namespace

std::string EncodeDiskRecord(const DiskRecord& record) {
  CHECK_LE(record.founders.size(), size_t{kVotersMax});
  std::string out(kDiskMagic);
  Put<uint32_t>(kVersion, &out);
  Put<uint32_t>(0, &out);  // checksum, below
  Put<uint32_t>(static_cast<uint32_t>(kDiskFixedBytes +
                                      kFounderBytes * record.founders.size()),
                &out);
  Put<uint32_t>(record.founded ? kFounded : 0, &out);
  Put<uint64_t>(record.disk.value(), &out);
  Put<uint64_t>(record.cluster.value(), &out);
  Put<uint32_t>(static_cast<uint32_t>(record.founders.size()), &out);
  Put<uint32_t>(0, &out);
  CHECK_EQ(out.size(), kDiskFixedBytes);
  for (const Founder& founder : record.founders) {
    PutNode(founder.node, &out);
    Put<uint64_t>(founder.disk.value(), &out);
  }
  PutAt<uint32_t>(kHeadChecksumAt, HeadChecksum(out), &out);
  return out;
}

absl::StatusOr<DiskRecord> DecodeDiskRecord(std::string_view bytes) {
  if (bytes.size() < kDiskFixedBytes || !bytes.starts_with(kDiskMagic) ||
      Get<uint32_t>(bytes, 16) != bytes.size() ||
      Get<uint32_t>(bytes, kHeadChecksumAt) != HeadChecksum(bytes)) {
    return absl::DataLossError("the file that identifies this disk is corrupt");
  }
  if (const uint32_t version = Get<uint32_t>(bytes, 8); version != kVersion) {
    return absl::FailedPreconditionError(absl::StrCat(
        "format version ", version, "; this program reads ", kVersion));
  }
  DiskRecord record{.disk = DiskId(Get<uint64_t>(bytes, 24)),
                    .cluster = FoundingId(Get<uint64_t>(bytes, 32)),
                    .founded = (Get<uint32_t>(bytes, 20) & kFounded) != 0};
  const uint32_t founders = Get<uint32_t>(bytes, 40);
  if (founders > kVotersMax ||
      kDiskFixedBytes + kFounderBytes * founders != bytes.size()) {
    return absl::DataLossError(
        "the size of the disk file does not match its list of initial members");
  }
  for (size_t at = kDiskFixedBytes; at < bytes.size(); at += kFounderBytes) {
    record.founders.push_back(
        {GetNode(bytes, at), DiskId(Get<uint64_t>(bytes, at + 8))});
  }
  return record;
}

absl::StatusOr<DiskRecord> ReadDiskRecord(Vfs* vfs, const std::string& dir) {
  const std::string path = DiskRecordPath(dir);
  absl::StatusOr<std::unique_ptr<File>> file = vfs->Open(path, OpenMode::kRead);
  if (absl::IsNotFound(file.status())) return DiskRecord();
  if (!file.ok()) return file.status();
  std::string bytes;
  const absl::Status read = (*file)->Read(0, kBytesMax + 1, &bytes);
  if (!read.ok()) return read;
  absl::StatusOr<DiskRecord> record = DecodeDiskRecord(bytes);
  if (record.ok()) return record;
  return absl::Status(
      record.status().code(),
      absl::StrCat(path, ": offset 0: ", record.status().message()));
}

absl::Status WriteDiskRecord(Vfs* vfs, const std::string& dir,
                             const DiskRecord& record) {
  return ReplaceFile(vfs, dir, "disk", EncodeDiskRecord(record));
}

absl::Status RecordRollback(Vfs* vfs, const std::string& dir) {
  const auto file = vfs->Open(RollbackPath(dir), OpenMode::kCreate);
  const absl::Status status = file.ok() ? (*file)->Sync() : file.status();
  return status.ok() ? vfs->SyncDir(dir) : status;
}

absl::Status ForgetRollback(Vfs* vfs, const std::string& dir) {
  if (CheckNoRollback(vfs, dir).ok()) return absl::OkStatus();
  const absl::Status status = RemoveIfThere(vfs, RollbackPath(dir));
  return status.ok() ? vfs->SyncDir(dir) : status;
}

absl::Status CheckNoRollback(Vfs* vfs, const std::string& dir) {
  const auto file = vfs->Open(RollbackPath(dir), OpenMode::kRead);
  if (absl::IsNotFound(file.status())) return absl::OkStatus();
  if (!file.ok()) return file.status();
  return absl::DataLossError(
      dir +
      " was rolled back: this node found earlier that it lacks writes "
      "that it had acknowledged, for example after a disk snapshot was "
      "restored. If no majority is left, `registryd recover` still accepts it");
}

}  // namespace raregistry::raft::storage
