// SaveRecord, and the bookkeeping of records and receipts.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "registry/protocol/record_patch.h"
#include "registry/state/reply.h"
#include "registry/state/state_entries.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {
namespace {

// A map node, and the allocator's overhead for the node and two strings.
constexpr int64_t kSavedEntryBytes = 192;
constexpr uint64_t kBytesPerFreeingStep = 4 << 10;

constexpr raft::Version kCallersCheckedSince{5};
// The text names no key or permission, so that 64 copies stay small.
constexpr std::string_view kCallerDenied =
    "the caller's account lacks the `call` permission for this actor";

// The memory of a record (key and value) or a receipt (registry and response).
int64_t SavedBytes(std::string_view name, std::string_view content) {
  return kSavedEntryBytes + static_cast<int64_t>(name.size() + content.size());
}

// `holder` is nullptr if the name is free. The token prevents this:
//   A loses the name; B registers it and loads the record
//   A's save commits; B overwrites it
Error CheckToken(const Record* holder, SessionId session, Revision token) {
  if (token == Revision()) {
    return holder == nullptr ? Error::kOk : Error::kAlreadyRegistered;
  }
  const bool holds = holder != nullptr && holder->revision() == token &&
                     holder->pid().session == session;
  return holds ? Error::kOk : Error::kNotOwner;
}

// A host does not know the accounts of its callers. The check prevents this:
//   a caller connects to a host; its account loses the `call` permission
//   the caller keeps writing through the open connection
bool MayCall(const Accounts& accounts, AccountId caller,
             const SaveRecord& save) {
  const std::vector<Grant>& grants = accounts.at(caller).grants;
  // A permission for the whole type is usual, and needs no copy of the key.
  return Allows(grants, {Right::kCall, save.registry}) ||
         Allows(grants,
                {Right::kCall, save.registry, KeyRange::OfKey(save.key)});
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

CommandReply ConflictReply(raft::Index index,
                           std::vector<CallConflict> conflicts) {
  const bool only_duplicates =
      std::ranges::all_of(conflicts, [](const CallConflict& conflict) {
        return conflict.kind == CallConflict::Kind::kDuplicate;
      });
  CommandReply reply = Reply(index, Error::kConflict,
                             only_duplicates ? "duplicate" : "obsolete");
  reply.conflicts = std::move(conflicts);
  return reply;
}

}  // namespace

CommandReply StateMachine::Decide(const Context& at, SaveRecord&& operation) {
  const Registry* const registry = FindRegistry(operation.registry);
  if (registry == nullptr) {
    return Reply(at.index, Error::kNotFound, "registry");
  }
  if (registry->kind() != RegistryKind::kUnique) {
    return Reply(at.index, Error::kKindMismatch, ToString(registry->kind()));
  }
  const Record* const holder = FindHolder(*registry, operation.key);
  CommandReply reply =
      Reply(at.index, CheckToken(holder, at.session, operation.token));
  if (reply.error != Error::kOk) {
    if (holder != nullptr) reply.current = ToRegistration(holder->view());
    return reply;
  }
  std::vector<CallConflict> conflicts = ConflictsOf(operation);
  if (!conflicts.empty()) return ConflictReply(at.index, std::move(conflicts));
  if (operation.extended()) {
    auto refusal = ApplyExtension(at, registry->created(), &operation);
    if (refusal.has_value()) return *std::move(refusal);
  }

  RecordKey key(registry->created(), std::move(operation.key));
  if (operation.deletes()) {
    reply.removed = DeleteRecord(key) ? 1 : 0;
  } else if (operation.value.has_value()) {
    PutRecord(std::move(key), {*std::move(operation.value), at.index,
                               operation.base != Revision()});
  }
  for (SavedCall& call : operation.calls) {
    PutReceipt(
        {call.session, operation.registry, call.slot},
        {call.sequence, call.failed, std::move(call.response), at.index});
  }
  return reply;
}

// Applies a patch in place or replaces it with its result, and changes the
// messages. Nothing may refuse the save after that.
std::optional<CommandReply> StateMachine::ApplyExtension(const Context& at,
                                                         Revision type,
                                                         SaveRecord* save) {
  if (auto refusal = CheckMessages(at, type, *save)) return refusal;
  if (save->base != Revision()) {
    const auto old = saved_.records.find(std::tie(type, save->key));
    if (old == saved_.records.end() || old->second.modified != save->base) {
      return Reply(at.index, Error::kConflict, "base");
    }
    const std::string patch = std::exchange(save->value, {}).value_or("");
    if (!PatchInPlace(old->first, &old->second, patch, at.index)) {
      save->value = ApplyPatch(old->second.value, patch);
      if (!save->value) return Reply(at.index, Error::kInvalid, "patch");
    }
  }
  SaveMessages(type, save);
  return std::nullopt;
}

CommandReply StateMachine::Decide(const Context& at, ForceRelease&& operation) {
  Registry* const registry = FindRegistry(operation.registry);
  if (registry == nullptr) {
    return Reply(at.index, Error::kNotFound, "registry");
  }
  if (registry->kind() != RegistryKind::kUnique) {
    return Reply(at.index, Error::kKindMismatch, ToString(registry->kind()));
  }
  const Record* const holder = FindHolder(*registry, operation.key);
  const bool names_holder = operation.token != Revision();
  // A free name does not do: a later holder may have written the record.
  if (names_holder && holder == nullptr) {
    return Reply(at.index, Error::kNotFound, "key");
  }
  if (names_holder && holder->revision() != operation.token) {
    CommandReply reply = Reply(at.index, Error::kAlreadyRegistered, "token");
    reply.current = ToRegistration(holder->view());
    return reply;
  }
  RecordKey key(registry->created(), operation.key);
  CommandReply reply = Decide(at, Unregister{.registry = operation.registry,
                                             .key = operation.key,
                                             .any_owner = true});
  if (!operation.record.has_value()) return reply;
  if (operation.record->empty()) {
    DeleteRecord(key);
  } else {
    PutRecord(std::move(key), {*std::move(operation.record), at.index});
  }
  return reply.error == Error::kOk ? reply : Reply(at.index);
}

// A delayed copy of a committed call finds its own receipt, the receipt of a
// later call, or no session. A permanent session would keep receipts forever.
std::vector<CallConflict> StateMachine::ConflictsOf(
    const SaveRecord& save) const {
  using Kind = CallConflict::Kind;
  std::vector<CallConflict> conflicts;
  size_t room = kSavedResponsesBytesMax;
  for (uint32_t i = 0; i < save.calls.size(); ++i) {
    const SavedCall& call = save.calls[i];
    const auto caller = sessions_.find(call.session);
    if (caller == sessions_.end() ||
        caller->second.ttl() == raft::Duration(0)) {
      conflicts.push_back({.index = i, .kind = Kind::kNoSession});
      continue;
    }
    const auto found =
        saved_.receipts.find(std::tie(call.session, save.registry, call.slot));
    // A committed call must get its receipt, because a denial means no effect.
    const bool is_new = found == saved_.receipts.end() ||
                        call.sequence > found->second.sequence;
    if (is_new && version_ >= kCallersCheckedSince &&
        !MayCall(accounts_, caller->second.account(), save)) {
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

const StoredRecord* StateMachine::FindRecord(std::string_view registry,
                                             std::string_view key) const {
  const std::optional<Revision> created = CreatedOf(registry);
  if (!created.has_value()) return nullptr;
  const auto found = saved_.records.find(RecordKey(*created, key));
  return found == saved_.records.end() ? nullptr : &found->second;
}

bool StateMachine::HasRecords(const Registry& registry) const {
  const auto first =
      saved_.records.lower_bound(RecordKey(registry.created(), ""));
  return first != saved_.records.end() &&
         std::get<Revision>(first->first) == registry.created();
}

int64_t StateMachine::RecordGrowth(const SaveRecord& save) const {
  if (!save.value.has_value()) return 0;
  const StoredRecord* const old = FindRecord(save.registry, save.key);
  const auto size = static_cast<int64_t>(
      save.base == Revision() ? save.value->size() : PatchedSize(*save.value));
  return (save.deletes() ? 0 : SavedBytes(save.key, "") + size) -
         (old == nullptr ? 0 : SavedBytes(save.key, old->value));
}

bool StateMachine::PutRecord(RecordKey key, StoredRecord record) {
  work_ += WorkOf(1, record.value.size());
  ComputeDigest(key, &record);
  const auto [entry, added] = saved_.records.try_emplace(std::move(key));
  const auto& name = std::get<std::string>(entry->first);
  if (!added) {
    if (cut_) CutRecord(entry->first, entry->second);
    digest_ -= entry->second.digest;
    saved_.record_bytes -= SavedBytes(name, entry->second.value);
  }
  digest_ += record.digest;
  saved_.record_bytes += SavedBytes(name, record.value);
  // Assigning a short value would keep the buffer of a long one.
  std::swap(entry->second, record);
  return !added;
}

// Hashes only the changed bytes. Returns false, and changes nothing, if
// the patch needs ApplyPatch or the record has no word sum yet.
bool StateMachine::PatchInPlace(const RecordKey& key, StoredRecord* record,
                                std::string_view patch, Revision modified) {
  if (!record->patched) return false;
  const auto overwrites = OverwritesOf(record->value.size(), patch);
  if (!overwrites.has_value()) return false;
  if (cut_) CutRecord(key, *record);
  if (const size_t size = PatchedSize(patch); size != record->value.size()) {
    saved_.record_bytes += size - record->value.size();
    work_ += WorkOf(0, size);
    ResizePatched(size, record);
  }
  for (const auto& [offset, bytes] : *overwrites) {
    record->word_sum -= WordSumOf(record->value, offset, offset + bytes.size());
    bytes.copy(&record->value[offset], bytes.size());
    record->word_sum += WordSumOf(record->value, offset, offset + bytes.size());
  }
  record->modified = modified;
  digest_ -= record->digest;
  record->digest = DigestOf(key, *record);
  digest_ += record->digest;
  return true;
}

bool StateMachine::DeleteRecord(const RecordKey& key) {
  const auto entry = saved_.records.find(key);
  if (entry == saved_.records.end()) return false;
  if (cut_) CutRecord(key, entry->second);
  digest_ -= entry->second.digest;
  saved_.record_bytes -=
      SavedBytes(std::get<std::string>(key), entry->second.value);
  saved_.records.erase(entry);
  return true;
}

// ------------------------------------------------------------------ receipts

const Receipt* StateMachine::FindReceipt(SessionId session,
                                         std::string_view registry,
                                         uint32_t slot) const {
  if (!HasSession(session)) return nullptr;
  const auto found = saved_.receipts.find(ReceiptKey(session, registry, slot));
  return found == saved_.receipts.end() ? nullptr : &found->second;
}

uint64_t StateMachine::ReceiptCountOf(SessionId session) const {
  const auto found = saved_.totals.find(session);
  return found == saved_.totals.end() ? 0 : found->second.count;
}

int64_t StateMachine::ReceiptGrowth(const SaveRecord& save) const {
  int64_t growth = 0;
  for (const SavedCall& call : save.calls) {
    growth += SavedBytes(save.registry, call.response);
    const Receipt* old = FindReceipt(call.session, save.registry, call.slot);
    if (old != nullptr) growth -= SavedBytes(save.registry, old->response);
  }
  return growth;
}

bool StateMachine::PutReceipt(ReceiptKey key, Receipt receipt) {
  work_ += WorkOf(2, 0);
  receipt.digest = DigestOf(key, receipt);
  const auto [entry, added] = saved_.receipts.try_emplace(std::move(key));
  const auto& [session, registry, slot] = entry->first;
  SavedState::ReceiptTotals& totals = saved_.totals[session];
  if (added) {
    ++totals.count;
    ++saved_.receipt_count;
  } else {
    if (cut_) CutReceipt(entry->first, entry->second);
    digest_ -= entry->second.digest;
    totals.digest -= entry->second.digest;
    saved_.receipt_bytes -= SavedBytes(registry, entry->second.response);
  }
  digest_ += receipt.digest;
  totals.digest += receipt.digest;
  saved_.receipt_bytes += SavedBytes(registry, receipt.response);
  std::swap(entry->second, receipt);
  return !added;
}

void StateMachine::RetireReceipts(SessionId id) {
  const auto totals = saved_.totals.find(id);
  if (totals == saved_.totals.end()) return;
  digest_ -= totals->second.digest;
  saved_.receipt_count -= totals->second.count;
  saved_.totals.erase(totals);
}

// A running snapshot copies the receipt, so a large one counts as more work.
uint64_t StateMachine::FreeReceipt(SessionId id) {
  const auto entry = saved_.receipts.lower_bound(ReceiptKey(id, "", 0));
  if (entry == saved_.receipts.end()) return 0;
  const auto& [session, registry, slot] = entry->first;
  if (session != id) return 0;
  if (cut_) CutReceipt(entry->first, entry->second);
  saved_.receipt_bytes -= SavedBytes(registry, entry->second.response);
  const uint64_t work =
      1 + entry->second.response.size() / kBytesPerFreeingStep;
  work_ += WorkOf(1, entry->second.response.size());
  saved_.receipts.erase(entry);
  return work;
}

StateDigest StateMachine::RecomputeSavedDigest() const {
  StateDigest sum;
  for (auto [key, record] : saved_.records) {
    ComputeDigest(key, &record);
    sum += record.digest;
  }
  for (const auto& [key, receipt] : saved_.receipts) {
    if (HasSession(std::get<SessionId>(key))) sum += DigestOf(key, receipt);
  }
  return sum;
}

}  // namespace raregistry::registry
