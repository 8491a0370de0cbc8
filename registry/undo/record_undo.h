// RecordUndo applies a plan while the cluster serves. It makes every decision,
// and its host performs the I/O:
//
//   truncate the undo file to undo.intact_bytes(), and sync it
//   while (auto round = undo.Next()) {
//     append round->append to the undo file, and sync it; stop on failure
//     undo.Take(the results of round->calls, which run in any order, session);
//   }
//   end the session
//
// All calls use one new session with a lease. The host may die at any point.
#ifndef RAREGISTRY_REGISTRY_UNDO_RECORD_UNDO_H_
#define RAREGISTRY_REGISTRY_UNDO_RECORD_UNDO_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "registry/client/client_io.h"
#include "registry/undo/undo_plan.h"

namespace raregistry::registry {

struct UndoOptions {
  bool overwrite = false;  // also replaces records written since the plan
  // The names of a batch are held together. The bytes count old and new values.
  uint32_t batch_keys = 256;
  uint64_t batch_bytes = 1 << 20;
};

enum class UndoOutcome : uint8_t {
  kRestored,
  kUnchanged,  // already had the wanted value
  kEarlier,    // finished by an earlier run
  // The other outcomes mean that the key was skipped.
  kWritten,   // since the plan
  kHeld,      // by a process that is not an actor
  kDoubtful,  // an earlier run may have restored it before a later write
};

struct UndoRound {
  std::string append;           // may be empty
  std::vector<CallBody> calls;  // may be empty
};

class RecordUndo {
 public:
  // `undo_file` is empty in the first run. Fails if that file is corrupt, or
  // belongs to another plan. A plan for doubtful records needs the undo file of
  // the plan that it continues.
  static absl::StatusOr<RecordUndo> Start(UndoPlan plan,
                                          const raft::Bytes& undo_file,
                                          const UndoOptions& options);
  uint64_t intact_bytes() const { return earlier_.intact_bytes; }

  // Returns nullopt at the end.
  std::optional<UndoRound> Next();
  // Takes one result for each call of the round, in the order of the calls.
  void Take(const std::vector<CallResult>& results, SessionId session);
  // Ends the run after the current batch.
  void Stop() { plan_.steps.clear(); }

  // A run that ends early leaves keys without an outcome.
  const std::map<std::string, UndoOutcome>& outcomes() const {
    return outcomes_;
  }
  const std::optional<Failure>& failure() const { return failure_; }
  // Whether earlier runs had finished, or this run found unchanged, every key.
  bool HadNothingToDo() const { return keys_with_work_ == 0; }
  // Returns the file of a plan for the doubtful records, or an empty string if
  // this run found none. That plan restores them only with `overwrite`.
  std::string DoubtfulPlan() const;

 private:
  enum class Phase : uint8_t { kCheck, kClaim, kRelease, kRead, kSave, kEnd };
  struct Item {
    std::string key;
    PlanStep step;
    std::optional<PlanStep> attempt;  // an earlier run's uncertain save
    Revision token;                   // 0 until this run holds the name
    Revision rival;                   // the token to release
    Revision attempt_fenced;  // when this run released the token of `attempt`
    uint32_t releases = 0;
    std::optional<raft::Bytes> current;  // the record, once it has been read
    Revision modified;
  };

  RecordUndo() = default;
  void FillBatch();
  Phase NextPhase() const;
  std::optional<CallBody> CallFor(const Item& item);
  std::optional<UndoOutcome> WhyNotSave(const Item& item) const;
  void TakeResult(const CallResult& result, Item* item);
  void OnClaim(const CommandReply& reply, Item* item);
  void OnSave(const CallResult& result, const Item& item);
  void Fail(const CallResult& result);

  UndoOptions options_;
  UndoPlan plan_;     // without the steps that have entered a batch
  UndoPlan earlier_;  // the undo file at the start
  PlanWriter writer_;
  Phase phase_ = Phase::kCheck;
  bool checked_ = false;
  SessionId session_;
  uint64_t process_ = 0;  // each batch has its own
  std::vector<Item> batch_;
  std::vector<size_t> called_;  // the items of the round's last calls
  std::map<std::string, UndoOutcome> outcomes_;
  std::map<std::string, PlanStep> doubtful_;
  size_t keys_with_work_ = 0;
  std::optional<Failure> failure_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_UNDO_RECORD_UNDO_H_
