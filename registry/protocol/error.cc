#include "registry/protocol/error.h"

#include <array>

#include "registry/protocol/command.h"
#include "registry/protocol/history_page.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {
namespace {

// In the order of the enum's numbers.
constexpr std::array<std::string_view, 18> kNames = {
    "ok",
    "not_found",
    "already_registered",
    "kind_mismatch",
    "not_owner",
    "no_process",
    "moved",
    "not_leader",
    "unavailable",
    "outcome_unknown",
    "session_expired",
    "out_of_range",
    "invalid",
    "too_large",
    "no_space",
    "compacted",
    "permission_denied",
    "conflict",
};

}  // namespace

std::string_view ToString(Error error) {
  const auto number = static_cast<size_t>(error);
  return number < kNames.size() ? kNames[number] : "unknown_error";
}

std::optional<Error> ErrorFromString(std::string_view name) {
  for (size_t i = 0; i < kNames.size(); ++i) {
    if (kNames[i] == name) return static_cast<Error>(i);
  }
  return std::nullopt;
}

std::string_view ToString(Room room) {
  switch (room) {
    case Room::kEnough:
      return "enough";
    case Room::kShort:
      return "short";
    case Room::kNone:
      return "none";
  }
  return "unknown";
}

std::string_view ToString(RegistryKind kind) {
  return kind == RegistryKind::kUnique ? "unique" : "duplicate";
}

std::string_view ToString(Reason reason) {
  switch (reason) {
    case Reason::kNone:
      return "none";
    case Reason::kUnregistered:
      return "unregistered";
    case Reason::kProcessEnded:
      return "process_ended";
    case Reason::kSessionEnded:
      return "session_ended";
    case Reason::kLeaseRanOut:
      return "lease_ran_out";
    case Reason::kTakenAway:
      return "taken_away";
    case Reason::kConnectionClosed:
      return "connection_closed";
    case Reason::kUnknown:
      break;
  }
  return "unknown";
}

std::string_view ToString(RemovalCause cause) {
  switch (cause) {
    case RemovalCause::kNone:
      return "none";
    case RemovalCause::kReleased:
      return "released";
    case RemovalCause::kExited:
      return "exited";
    case RemovalCause::kDisconnected:
      return "disconnected";
    case RemovalCause::kExpired:
      return "expired";
    case RemovalCause::kEvicted:
      return "evicted";
    case RemovalCause::kUnknown:
      break;
  }
  return "unknown";
}

}  // namespace raregistry::registry
