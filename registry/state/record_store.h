// RecordStore holds the records that SaveRecord writes, and the receipts that
// make each saved call take effect once. A type is identified by the revision
// that created its registry.
#ifndef RAREGISTRY_REGISTRY_STATE_RECORD_STORE_H_
#define RAREGISTRY_REGISTRY_STATE_RECORD_STORE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <vector>

#include "registry/protocol/command.h"
#include "registry/state/saved_state.h"
#include "registry/state/state_update.h"

namespace raregistry::registry {

class RecordStore {
 public:
  // A B-tree would keep moving these large entries.
  using Records = std::map<RecordKey, StoredRecord, std::less<>>;
  using Receipts = std::map<ReceiptKey, Receipt, std::less<>>;
  // What the end of a session subtracts at once.
  struct ReceiptTotals {
    uint64_t count = 0;
    StateDigest digest;
  };
  // What the state knows about the session of a saved call.
  enum class Caller : uint8_t { kAllowed, kDenied, kWithoutLease };

  // These return nullptr if there is none. The next change invalidates the
  // result.
  const StoredRecord* FindRecord(Revision type, std::string_view key) const;
  const Receipt* FindReceipt(SessionId session, std::string_view registry,
                             uint32_t slot) const;
  bool HasRecords(Revision type) const;
  uint64_t ReceiptCountOf(SessionId session) const;
  // How much `save` would add to the bytes of records and of receipts. Either
  // may be negative.
  int64_t RecordGrowth(Revision type, const SaveRecord& save) const;
  int64_t ReceiptGrowth(const SaveRecord& save) const;
  std::vector<CallConflict> ConflictsOf(
      const SaveRecord& save,
      const std::function<Caller(SessionId)>& caller_of) const;

  // These three return whether the key had an entry.
  bool PutRecord(RecordKey key, StoredRecord record, const StateUpdate& update);
  bool DeleteRecord(const RecordKey& key, const StateUpdate& update);
  bool PutReceipt(ReceiptKey key, Receipt receipt, const StateUpdate& update);
  // Applies the save's patch in place, or replaces the patch with its result.
  // After an error, the store is unchanged.
  Error Patch(Revision type, SaveRecord* save, const StateUpdate& update);
  // Removes a session's receipts from the state. FreeReceipt later frees them
  // one at a time, and returns the steps that this took: 0 when none is left.
  void RetireReceipts(SessionId id, const StateUpdate& update);
  uint64_t FreeReceipt(SessionId id, raft::Index ended,
                       const StateUpdate& update);

  const Records& records() const { return records_; }
  // Includes the receipts of ended sessions until they are freed.
  const Receipts& receipts() const { return receipts_; }
  // Of the open sessions that have receipts.
  const std::map<SessionId, ReceiptTotals>& totals() const { return totals_; }
  uint64_t record_count() const { return records_.size(); }
  uint64_t receipt_count() const { return receipt_count_; }  // of open sessions
  uint64_t record_bytes() const { return record_bytes_; }
  uint64_t RecordBytesOf(Revision type) const;
  uint64_t receipt_bytes() const { return receipt_bytes_; }
  StateDigest RecomputeDigest(
      const std::function<bool(SessionId)>& is_open) const;

 private:
  void CountBytes(const RecordKey& key, int64_t growth);
  bool PatchInPlace(const RecordKey& key, StoredRecord* record,
                    std::string_view patch, const StateUpdate& update);

  Records records_;
  Receipts receipts_;
  std::map<SessionId, ReceiptTotals> totals_;
  uint64_t receipt_count_ = 0;
  uint64_t record_bytes_ = 0;
  std::map<Revision, uint64_t> bytes_by_type_;  // without zeros
  uint64_t receipt_bytes_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_RECORD_STORE_H_
