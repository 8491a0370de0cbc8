// The file that `past export`, `past backup` or `past plan` writes.
#ifndef RAREGISTRY_TOOLS_CTL_PAST_PAST_OUTPUT_H_
#define RAREGISTRY_TOOLS_CTL_PAST_PAST_OUTPUT_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "tools/ctl/past/past_source.h"
#include "tools/ctl/target_file.h"

namespace raregistry::tools::registryctl {

// Writes to the target within the space that the source's node can spare.
class PastOutput {
 public:
  PastOutput(PastSource* source, const std::string& path, TargetFile* target)
      : room_(source->RoomFor(path)), target_(*target) {}

  absl::Status Write(std::string_view bytes) {
    // A few records must be readable even while the disk is nearly full.
    constexpr uint64_t kAlwaysAllowedBytes = 1 << 20;
    if (target_.bytes_written() + bytes.size() > kAlwaysAllowedBytes) {
      absl::Status status =
          room_.ok() ? room_->Check(bytes.size()) : room_.status();
      if (!status.ok()) return status;
    }
    return target_.Write(bytes);
  }
  absl::Status Finish() { return target_.Finish(); }

 private:
  const absl::StatusOr<registry::NodeRoom> room_;
  TargetFile& target_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_PAST_PAST_OUTPUT_H_
