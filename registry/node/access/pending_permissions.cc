#include "registry/node/access/pending_permissions.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <variant>

#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

// Fields of Command in registry.proto, and the wire types of Protobuf.
constexpr uint32_t kChangeAccountField = 21;
constexpr uint32_t kTakeAdminSecretField = 22;
constexpr uint32_t kVarintType = 0;
constexpr uint32_t kBytesType = 2;

uint64_t TakeVarint(std::string_view* bytes) {
  uint64_t value = 0;
  for (unsigned shift = 0; !bytes->empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(bytes->front());
    bytes->remove_prefix(1);
    if (shift < 64) value |= uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) break;
  }
  return value;
}

// Every entry passes here, so this reads only the tags. If an encoding is
// unusual, the decoder decides.
bool MayHaveAccountField(std::string_view payload) {
  while (!payload.empty()) {
    const auto tag = static_cast<uint32_t>(TakeVarint(&payload));
    const uint32_t field = tag >> 3;
    const uint32_t type = tag & 7;
    if (field == kChangeAccountField || field == kTakeAdminSecretField ||
        (type != kVarintType && type != kBytesType)) {
      return true;
    }
    const uint64_t number = TakeVarint(&payload);
    if (type == kVarintType) continue;
    if (number > payload.size()) return true;
    payload.remove_prefix(number);
  }
  return false;
}

// A ChangeAccount without a signature is always denied, and changes nothing.
// With stray fields, the meaning of an entry depends on the version at its
// index, which is not known here. So any version counts.
std::optional<Operation> AccountChangeIn(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand ||
      !MayHaveAccountField(entry.payload.view())) {
    return std::nullopt;
  }
  for (raft::Version version = ChangeAccount::kSince;
       version <= raft::kNewestVersion; ++version) {
    const auto command = DecodeEntry(entry.payload.view(), version);
    if (command.has_value() &&
        (std::holds_alternative<TakeAdminSecret>(command->operation) ||
         (std::holds_alternative<ChangeAccount>(command->operation) &&
          command->by != Revision()))) {
      return command->operation;
    }
  }
  return std::nullopt;
}

// The newest one in (after, through] that is in memory; 0: none.
raft::Index AccountChangeBetween(const raft::Raft& raft, raft::Index after,
                                 raft::Index through) {
  after = std::max(after, raft.evicted());
  for (raft::Index index = std::min(through, raft.last_index()); index > after;
       index = index - 1) {
    if (AccountChangeIn(raft.entry(index)).has_value()) return index;
  }
  return raft::Index();
}

}  // namespace

bool ChangesAccounts(const raft::Entry& entry) {
  return AccountChangeIn(entry).has_value();
}

raft::Index FindAccountChange(const raft::Raft& raft, raft::Index applied,
                              raft::Index otherwise) {
  if (!HasAccessRulesOfVersion4(raft.config())) return otherwise;
  return std::max(otherwise,
                  AccountChangeBetween(raft, applied, raft.last_index()));
}

raft::Index TrackAccountChange(const raft::Raft& raft, const raft::Input& input,
                               raft::Index applied, raft::Index newest) {
  if (!HasAccessRulesOfVersion4(raft.config())) return newest;
  const raft::Index last = raft.last_index();
  if (const auto* propose = std::get_if<raft::Propose>(&input)) {
    const uint64_t count = std::min(last.value(), propose->payloads.size());
    return std::max(newest, AccountChangeBetween(
                                raft, std::max(applied, last - count), last));
  }
  // A new leader may have replaced the entry.
  const auto* receive = std::get_if<raft::Receive>(&input);
  const auto* append =
      receive == nullptr ? nullptr
                         : std::get_if<raft::AppendRequest>(&receive->message);
  const bool appends = append != nullptr && !append->entries.empty();
  if (newest > std::max(applied, raft.evicted()) &&
      (newest > last || (appends && !ChangesAccounts(raft.entry(newest))))) {
    const bool unknown = raft.evicted() > std::max(applied, raft.base().index);
    return std::max(unknown ? raft.evicted() : raft::Index(),
                    AccountChangeBetween(raft, applied, last));
  }
  if (!appends) return newest;
  const raft::Index first =
      std::max(append->entries.front().index, applied + 1);
  return std::max(newest, AccountChangeBetween(raft, first - 1,
                                               append->entries.back().index));
}

bool PermissionsAreOutdated(const raft::Raft& raft, raft::Index applied,
                            raft::Index newest) {
  if (newest <= applied) return false;
  const bool in_flight =
      raft.leader().valid() && raft.committable() == applied &&
      raft.KnowsTermAt(applied + 1) && raft.TermAt(applied + 1) == raft.term();
  return !in_flight;
}

bool MayAffectAdministrator(const raft::Raft& raft, raft::Index applied,
                            std::string_view secret_sha256) {
  if (applied < raft.evicted()) return true;
  for (raft::Index index = applied + 1; index <= raft.last_index(); ++index) {
    const std::optional<Operation> change = AccountChangeIn(raft.entry(index));
    if (!change.has_value()) continue;
    const auto* take = std::get_if<TakeAdminSecret>(&*change);
    if (take != nullptr
            ? take->secret_sha256 != secret_sha256
            : std::get<ChangeAccount>(*change).account == kAdministrator) {
      return true;
    }
  }
  return false;
}

}  // namespace raregistry::registry
