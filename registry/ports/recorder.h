// Recorder keeps a replica's most recent event-loop iterations in a block of
// memory. If the block is shared memory, it survives a killed process without
// any cleanup.
//
// The block holds the replica's startup data and a ring of parts. When it is
// full, the oldest part is overwritten. A part begins with a checkpoint, from
// which a replay can start. If no checkpoint can be taken, as during a
// snapshot, the part only continues the previous one. Only a program that knows
// the block's version can read it.
//
// The recorder pauses until its next checkpoint instead of overwriting its only
// checkpoint, or a part that is being copied.
#ifndef RAREGISTRY_REGISTRY_PORTS_RECORDER_H_
#define RAREGISTRY_REGISTRY_PORTS_RECORDER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/base/types.h"
#include "registry/ports/ports.h"

namespace raregistry::registry {

inline constexpr size_t kRecorderBytesMin = 256 << 10;

// The wire::TraceRecord records in a block. The views point into the block.
struct LastTurns {
  std::string_view header;
  // Contiguous parts, oldest first. Not every part has a checkpoint.
  std::vector<std::string_view> parts;
  bool paused = false;  // the node has had further turns
};
// Takes constant time. Returns NotFound if the block has no turn, and DataLoss
// if it is not a block of this version.
absl::StatusOr<LastTurns> ReadLastTurns(std::string_view block);
// Removes the first record from a part, unless the part has ended.
std::optional<std::string_view> TakeRecord(std::string_view* part);
void AppendRecords(std::string_view part, TraceSink* out);

class Recorder : public TraceSink {
 public:
  class Host {
   public:
    virtual ~Host() = default;
    // Called once, for the first record.
    virtual std::span<char> TakeBlock() = 0;
    // The data() of the oldest of LastTurns::parts that another thread still
    // reads, or null. That part and the later ones are not overwritten.
    virtual const char* PartInUse() const = 0;
  };

  // Overwrites the block. It must have at least kRecorderBytesMin bytes, be
  // aligned to 8 bytes, and outlive this object.
  explicit Recorder(std::span<char> block);
  explicit Recorder(Host* host) : host_(host) {}

  bool keeps_last_turns() const override { return true; }
  size_t checkpoint_bytes(uint64_t uncommitted) const override;
  void Append(std::string_view record) override;
  void AppendCheckpoint(raft::Time now, std::string_view record) override;
  void OnCheckpointTooLarge(uint64_t uncommitted) override;
  void Skip() override;

  // How many bytes can be replayed, and from which time. 0 bytes: nothing.
  struct Kept {
    uint64_t bytes = 0;
    raft::Time since;
  };
  Kept kept() const;
  absl::StatusOr<LastTurns> last_turns() const {
    return ReadLastTurns({block_.data(), block_.size()});
  }

 private:
  struct Part;
  void Format(std::span<char> block);
  bool NextPartIsInUse() const;
  Part* PartAt(size_t number) const;
  Part* BeginPart(raft::Time since, bool continues);

  Host* const host_ = nullptr;
  std::span<char> block_;
  size_t part_bytes_ = 0;
  bool begun_ = false;      // the header is there
  bool recording_ = false;  // else a checkpoint is missing
  size_t newest_ = 0;       // the part that is written
  uint64_t sequence_ = 0;   // ... and its number
  uint64_t told_ = 0;    // bytes of records, also of those that were left out
  uint64_t ask_at_ = 0;  // then a checkpoint is wanted
  // A checkpoint is also wanted while fewer entries than this are uncommitted.
  uint64_t ask_below_ = 0;
  size_t checkpoint_part_ = 0;  // the part with the newest checkpoint
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PORTS_RECORDER_H_
