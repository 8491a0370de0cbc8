// Plans and undo files, which share one format (FORMAT.md).
#ifndef RAREGISTRY_REGISTRY_UNDO_UNDO_PLAN_H_
#define RAREGISTRY_REGISTRY_UNDO_UNDO_PLAN_H_

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/base/bytes.h"
#include "raft/base/disk.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

inline constexpr std::string_view kPlanMagic = "RARPLAN1";  // FORMAT
// The writer of a plan ends a block once it has this size.
inline constexpr size_t kPlanBlockBytes = 1 << 20;

struct PlanHeader {
  raft::ClusterId cluster;
  raft::FoundingId founding;
  std::string registry;
  Revision planned;      // the cluster's revision when the plan was made
  uint64_t reverts = 0;  // in an undo file, the `id` of its plan
  // In a plan for doubtful records, the `id` of the file that it finishes.
  uint64_t continues = 0;
};

// The change of one record.
struct PlanStep {
  raft::Bytes value;            // the wanted value; empty: no record
  Revision modified;            // of the record to replace; 0: no record
  uint32_t replaced_bytes = 0;  // the size of that record
  // These are set in an undo file while the outcome of a save is unknown.
  // `modified` then belongs to `value`. A plan for doubtful records sets only
  // the token, which identifies the save in doubt.
  Revision token = {};
  uint64_t saved_digest = 0;

  bool uncertain() const { return token != Revision(); }
};

struct UndoPlan {
  PlanHeader header;
  std::map<std::string, PlanStep> steps;  // by key
  std::set<std::string> finished;         // only in an undo file
  // By key, the other values of an undo file's steps that later steps replaced.
  std::map<std::string, std::vector<raft::Bytes>> older;
  uint64_t id = 0;  // a digest of the intact bytes
  uint64_t intact_bytes = 0;
  bool complete = false;  // whether the intact bytes end with PlanWriter::End
};

// Never returns 0.
uint64_t PlanDigest(std::string_view bytes);

// Accepts a torn tail only in an undo file. The values share `file`'s memory.
absl::StatusOr<UndoPlan> DecodePlan(const raft::Bytes& file);

// Returns `size` bytes of a file, or fewer at its end. The file must not grow.
using PlanSource =
    std::function<absl::StatusOr<raft::Bytes>(uint64_t offset, size_t size)>;
using PlanVisitor = std::function<void(
    const PlanHeader& header, const std::string& key, const PlanStep& step)>;

// Visits the steps that DecodePlan would return, but keeps only one block and
// the uncertain steps in memory. The result has no steps and no `id`. Steps
// that precede an error are visited.
absl::StatusOr<UndoPlan> VisitPlan(const PlanSource& read,
                                   const PlanVisitor& visit);

// A plan consists of Header, any number of Steps, and End.
class PlanWriter {
 public:
  // `offset` is the size of the file so far.
  explicit PlanWriter(uint64_t offset = 0) : offset_(offset) {}

  void Header(const PlanHeader& header);
  void Step(std::string_view key, const PlanStep& step);
  void Finished(std::string_view key, Revision modified);
  void Refused(std::string_view key);
  void End();

  size_t buffered() const { return entries_.size(); }
  // Returns the bytes to append to the file, which may be none.
  std::string Take();

 private:
  uint64_t offset_;
  std::string entries_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_UNDO_UNDO_PLAN_H_
