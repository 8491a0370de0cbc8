// Reads the input as a plan or an undo file, and as the entries of one block.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "raft/base/check.h"
#include "raft/base/crc32c.h"
#include "raft/base/little_endian.h"
#include "registry/undo/undo_plan.h"

namespace raregistry::registry {
namespace {

void FuzzPlan(const raft::Bytes& file) {
  const absl::StatusOr<UndoPlan> plan = DecodePlan(file);
  size_t visits = 0;
  const absl::StatusOr<UndoPlan> visited = VisitPlan(
      [&file](uint64_t offset, size_t size) {
        offset = std::min(offset, file.size());
        return file.Slice(offset, std::min(size, file.size() - offset));
      },
      [&visits](const auto&...) { ++visits; });
  if (!plan.ok()) return;
  // A file that no release writes can repeat a key, or void a settled step.
  if (visited.ok()) CHECK_GE(visits, plan->steps.size());
  CHECK_LE(plan->intact_bytes, file.size());
  // Cutting off the torn tail must change nothing.
  const auto cut = DecodePlan(file.Slice(0, plan->intact_bytes));
  CHECK(cut.ok() && cut->id == plan->id && cut->finished == plan->finished &&
        cut->steps.size() == plan->steps.size());
}

// Lets mutations get past the checksum.
std::string AsOneBlock(std::string file) {
  constexpr size_t kEntries = 24;
  if (file.size() < kEntries) return file;
  raft::little_endian::PutAt(16, static_cast<uint32_t>(file.size() - kEntries),
                             &file);
  raft::little_endian::PutAt(20, raft::Crc32c(file.substr(kEntries)), &file);
  return file;
}

}  // namespace
}  // namespace raregistry::registry

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace registry = raregistry::registry;
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  registry::FuzzPlan(raregistry::raft::Bytes(bytes));
  registry::FuzzPlan(raregistry::raft::Bytes(registry::AsOneBlock(bytes)));
  return 0;
}
