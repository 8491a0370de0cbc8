// Reads the input as marks and as a packed segment, and packs it.
#include <cstdint>
#include <string>

#include "raft/base/check.h"
#include "raft/storage/archive/archive_view.h"
#include "raft/storage/archive/marks.h"
#include "raft/storage/format/identity.h"
#include "sim/disk/sim_disk.h"

namespace raregistry::raft::storage {
namespace {

// Reads the second part first, to exercise seeking.
std::string Expand(const std::string& packed, size_t split) {
  sim::SimDisk disk;
  CHECK(disk.MakeDir("d").ok());
  CHECK(ReplaceFile(&disk, "d", "000000000001.wal.old", packed).ok());
  auto file = ArchiveView(&disk).Open("d/000000000001.wal", OpenMode::kRead);
  CHECK(file.ok());
  std::string head;
  std::string tail;
  (*file)->Read(split, split + 4096, &tail).IgnoreError();
  (*file)->Read(0, split, &head).IgnoreError();
  return head + tail;
}

void Fuzz(const std::string& bytes) {
  constexpr ClusterId kCluster{193};
  const auto marks = DecodeMarks(bytes, kCluster);
  for (const Mark& mark : marks) {
    CHECK(bytes.find(EncodeMark(mark, kCluster)) != std::string::npos);
    CHECK(ChooseMark(marks, mark.until_ms).value_or(mark) == mark);
  }
  Expand(bytes, bytes.size());
  CHECK(Expand(PackedHeader(bytes.size()) + PackZeros(bytes),
               bytes.size() / 2) == bytes);
}

}  // namespace
}  // namespace raregistry::raft::storage

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  raregistry::raft::storage::Fuzz({reinterpret_cast<const char*>(data), size});
  return 0;
}
