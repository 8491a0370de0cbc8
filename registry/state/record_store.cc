#include "registry/state/record_store.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "registry/protocol/record_patch.h"
#include "registry/scheduling/turn_budget.h"
#include "registry/state/state_entries.h"

namespace raregistry::registry {
namespace {

// A map node, and the allocator's overhead for the node and two strings.
constexpr int64_t kSavedEntryBytes = 192;
constexpr uint64_t kBytesPerFreeingStep = 4 << 10;

// The text names no key or permission, so that 64 copies stay small.
constexpr std::string_view kCallerDenied =
    "the caller's account lacks the `call` permission for this actor";

// The memory of a record (key and value) or a receipt (registry and response).
int64_t SavedBytes(std::string_view name, std::string_view content) {
  return kSavedEntryBytes + static_cast<int64_t>(name.size() + content.size());
}

void ComputeDigest(const RecordKey& key, StoredRecord* record) {
  if (record->patched) {
    record->word_sum = WordSumOf(record->value, 0, record->value.size());
  }
  record->digest = DigestOf(key, *record);
}

// A new buffer has exactly the size that the memory limit counts.
void ResizePatched(size_t size, StoredRecord* record) {
  const size_t kept = std::min(size, record->value.size());
  std::string resized(size, '\0');
  record->value.copy(resized.data(), kept);
  record->word_sum -= WordSumOf(record->value, kept, record->value.size());
  record->word_sum += WordSumOf(resized, kept, size);
  record->value.swap(resized);
}

}  // namespace

// A delayed copy of a committed call finds its own receipt, the receipt of a
// later call, or no session. A permanent session would keep receipts forever.
std::vector<CallConflict> RecordStore::ConflictsOf(
    const SaveRecord& save,
    const std::function<Caller(SessionId)>& caller_of) const {
  using Kind = CallConflict::Kind;
  std::vector<CallConflict> conflicts;
  size_t room = kSavedResponsesBytesMax;
  for (uint32_t i = 0; i < save.calls.size(); ++i) {
    const SavedCall& call = save.calls[i];
    const Caller caller = caller_of(call.session);
    if (caller == Caller::kWithoutLease) {
      conflicts.push_back({.index = i, .kind = Kind::kNoSession});
      continue;
    }
    const auto found =
        receipts_.find(std::tie(call.session, save.registry, call.slot));
    // A committed call must get its receipt, because a denial means no effect.
    const bool is_new =
        found == receipts_.end() || call.sequence > found->second.sequence;
    if (is_new && caller == Caller::kDenied) {
      conflicts.push_back({.index = i,
                           .kind = Kind::kNoSession,
                           .response = std::string(kCallerDenied)});
    }
    if (is_new) continue;
    const Receipt& receipt = found->second;
    if (call.sequence < receipt.sequence) {
      conflicts.push_back({.index = i, .kind = Kind::kObsolete});
    } else if (call.sequence == receipt.sequence &&
               receipt.response.size() <= room) {
      // The first duplicate always fits, so the save is always refused.
      static_assert(kValueBytesMax <= kSavedResponsesBytesMax);
      room -= receipt.response.size();
      conflicts.push_back(
          {i, Kind::kDuplicate, receipt.failed, receipt.response});
    }
  }
  return conflicts;
}

// ------------------------------------------------------------------- records

const StoredRecord* RecordStore::FindRecord(Revision type,
                                            std::string_view key) const {
  const auto found = records_.find(RecordKey(type, key));
  return found == records_.end() ? nullptr : &found->second;
}

bool RecordStore::HasRecords(Revision type) const {
  const auto first = records_.lower_bound(RecordKey(type, ""));
  return first != records_.end() && std::get<Revision>(first->first) == type;
}

uint64_t RecordStore::RecordBytesOf(Revision type) const {
  const auto found = bytes_by_type_.find(type);
  return found == bytes_by_type_.end() ? 0 : found->second;
}

void RecordStore::CountBytes(const RecordKey& key, int64_t growth) {
  if (growth == 0) return;
  record_bytes_ += growth;
  const auto sum = bytes_by_type_.try_emplace(std::get<Revision>(key)).first;
  sum->second += growth;
  if (sum->second == 0) bytes_by_type_.erase(sum);
}

int64_t RecordStore::RecordGrowth(Revision type, const SaveRecord& save) const {
  if (!save.value.has_value()) return 0;
  const StoredRecord* const old = FindRecord(type, save.key);
  const auto size = static_cast<int64_t>(
      save.base == Revision() ? save.value->size() : PatchedSize(*save.value));
  return (save.deletes() ? 0 : SavedBytes(save.key, "") + size) -
         (old == nullptr ? 0 : SavedBytes(save.key, old->value));
}

bool RecordStore::PutRecord(RecordKey key, StoredRecord record,
                            const StateUpdate& update) {
  update.work += WorkOf(1, record.value.size());
  ComputeDigest(key, &record);
  const auto [entry, added] = records_.try_emplace(std::move(key));
  const auto& name = std::get<std::string>(entry->first);
  if (!added) {
    if (update.cut != nullptr) {
      update.cut->CopyRecord(entry->first, entry->second);
    }
    update.digest -= entry->second.digest;
  }
  update.digest += record.digest;
  const int64_t before = added ? 0 : SavedBytes(name, entry->second.value);
  CountBytes(entry->first, SavedBytes(name, record.value) - before);
  // Assigning a short value would keep the buffer of a long one.
  std::swap(entry->second, record);
  return !added;
}

Error RecordStore::Patch(Revision type, SaveRecord* save,
                         const StateUpdate& update) {
  const auto old = records_.find(std::tie(type, save->key));
  if (old == records_.end() || old->second.modified != save->base) {
    return Error::kConflict;
  }
  const std::string patch = std::exchange(save->value, {}).value_or("");
  if (PatchInPlace(old->first, &old->second, patch, update)) return Error::kOk;
  save->value = ApplyPatch(old->second.value, patch);
  return save->value.has_value() ? Error::kOk : Error::kInvalid;
}

// Hashes only the changed bytes. Returns false, and changes nothing, if
// the patch needs ApplyPatch or the record has no word sum yet.
bool RecordStore::PatchInPlace(const RecordKey& key, StoredRecord* record,
                               std::string_view patch,
                               const StateUpdate& update) {
  if (!record->patched) return false;
  const auto overwrites = OverwritesOf(record->value.size(), patch);
  if (!overwrites.has_value()) return false;
  if (update.cut != nullptr) update.cut->CopyRecord(key, *record);
  if (const size_t size = PatchedSize(patch); size != record->value.size()) {
    CountBytes(key, static_cast<int64_t>(size) - std::ssize(record->value));
    update.work += WorkOf(0, size);
    ResizePatched(size, record);
  }
  for (const auto& [offset, bytes] : *overwrites) {
    record->word_sum -= WordSumOf(record->value, offset, offset + bytes.size());
    bytes.copy(&record->value[offset], bytes.size());
    record->word_sum += WordSumOf(record->value, offset, offset + bytes.size());
  }
  record->modified = update.revision;
  update.digest -= record->digest;
  record->digest = DigestOf(key, *record);
  update.digest += record->digest;
  return true;
}

bool RecordStore::DeleteRecord(const RecordKey& key,
                               const StateUpdate& update) {
  const auto entry = records_.find(key);
  if (entry == records_.end()) return false;
  if (update.cut != nullptr) update.cut->CopyRecord(key, entry->second);
  update.digest -= entry->second.digest;
  CountBytes(key, -SavedBytes(std::get<std::string>(key), entry->second.value));
  records_.erase(entry);
  return true;
}

// ------------------------------------------------------------------ receipts

const Receipt* RecordStore::FindReceipt(SessionId session,
                                        std::string_view registry,
                                        uint32_t slot) const {
  if (!totals_.contains(session)) return nullptr;
  const auto found = receipts_.find(ReceiptKey(session, registry, slot));
  return found == receipts_.end() ? nullptr : &found->second;
}

uint64_t RecordStore::ReceiptCountOf(SessionId session) const {
  const auto found = totals_.find(session);
  return found == totals_.end() ? 0 : found->second.count;
}

int64_t RecordStore::ReceiptGrowth(const SaveRecord& save) const {
  int64_t growth = 0;
  for (const SavedCall& call : save.calls) {
    growth += SavedBytes(save.registry, call.response);
    const Receipt* old = FindReceipt(call.session, save.registry, call.slot);
    if (old != nullptr) growth -= SavedBytes(save.registry, old->response);
  }
  return growth;
}

bool RecordStore::PutReceipt(ReceiptKey key, Receipt receipt,
                             const StateUpdate& update) {
  update.work += WorkOf(2, 0);
  receipt.digest = DigestOf(key, receipt);
  const auto [entry, added] = receipts_.try_emplace(std::move(key));
  const auto& [session, registry, slot] = entry->first;
  ReceiptTotals& totals = totals_[session];
  if (added) {
    ++totals.count;
    ++receipt_count_;
  } else {
    if (update.cut != nullptr) {
      update.cut->CopyReceipt(entry->first, entry->second);
    }
    update.digest -= entry->second.digest;
    totals.digest -= entry->second.digest;
    receipt_bytes_ -= SavedBytes(registry, entry->second.response);
  }
  update.digest += receipt.digest;
  totals.digest += receipt.digest;
  receipt_bytes_ += SavedBytes(registry, receipt.response);
  std::swap(entry->second, receipt);
  return !added;
}

void RecordStore::RetireReceipts(SessionId id, const StateUpdate& update) {
  const auto totals = totals_.find(id);
  if (totals == totals_.end()) return;
  update.digest -= totals->second.digest;
  receipt_count_ -= totals->second.count;
  totals_.erase(totals);
}

// A running snapshot copies the receipt, so a large one counts as more work.
uint64_t RecordStore::FreeReceipt(SessionId id, raft::Index ended,
                                  const StateUpdate& update) {
  const auto entry = receipts_.lower_bound(ReceiptKey(id, "", 0));
  if (entry == receipts_.end()) return 0;
  const auto& [session, registry, slot] = entry->first;
  if (session != id) return 0;
  if (update.cut != nullptr && ended > update.cut->index) {
    update.cut->CopyReceipt(entry->first, entry->second);
  }
  receipt_bytes_ -= SavedBytes(registry, entry->second.response);
  const uint64_t work =
      1 + entry->second.response.size() / kBytesPerFreeingStep;
  update.work += WorkOf(1, entry->second.response.size());
  receipts_.erase(entry);
  return work;
}

StateDigest RecordStore::RecomputeDigest(
    const std::function<bool(SessionId)>& is_open) const {
  StateDigest sum;
  for (auto [key, record] : records_) {
    ComputeDigest(key, &record);
    sum += record.digest;
  }
  for (const auto& [key, receipt] : receipts_) {
    if (is_open(std::get<SessionId>(key))) sum += DigestOf(key, receipt);
  }
  return sum;
}

}  // namespace raregistry::registry
