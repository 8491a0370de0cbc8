// The table of all conditions that `registryctl status`, `registryctl top`,
// /v1/top and the status page report. conditions_test.cc ties it to the alert
// rules and to docs/reference/troubleshooting.md.
#ifndef RAREGISTRY_REGISTRY_TOP_CONDITIONS_H_
#define RAREGISTRY_REGISTRY_TOP_CONDITIONS_H_

#include <cstdint>
#include <span>
#include <string_view>

namespace raregistry::registry {

// A notice is no sign of trouble. kCritical means that requests fail, or that
// data is at risk.
enum class Severity : uint8_t { kNotice, kWarning, kCritical };

// Findings appear in this order, so causes precede their symptoms.
enum class Condition : uint8_t {
  kStatesDiffer,
  kDifferentClusters,
  kNoStatus,
  kUnreachable,
  kNoLeader,
  kSlowDisk,
  kSlowLink,
  kMemory,
  kDiskFull,
  kStalled,
  kClockSkew,
  kCertificateExpiry,
  kFilesRejected,
  kNodeRestarts,
  kRepeatedElections,
  kProgramRestarts,
  kLostLeases,
  kStuckLock,
  kNoHost,
  kHungHandler,
  kSlowHandler,
  kHotKey,
  kHostFull,
  kCallsFailing,
  kHostCrashes,
  kMessagesParked,
  kMessagesFailing,
  kMessagesWaiting,
  kTimersLate,
  kFlood,
  kOverloaded,
  kRefusals,
  kDenied,
  kRequestsFailing,
  kUnanswered,
  kMemberAway,
  kElection,
  kJoining,
  kVersionHeld,
  kReleasesDiffer,
  kInvalidFrames,
  kNotQueried,
  kRelayed,
  kOutOfReach,
  kPastCut,
  kNameExpires,
  kLongHandler,
  kMainClient,
};

struct ConditionSpec {
  Condition condition;
  std::string_view kind;  // Scripts depend on this name.
  Severity severity;
  // The finding is gone at most this long after its cause has ended.
  int window_seconds;
  // The names of the rules in alerts.yml, separated by spaces.
  std::string_view alerts;
  std::string_view no_alert;  // Why the condition has no rule.
  std::string_view remedy;
};

std::span<const ConditionSpec> AllConditions();
const ConditionSpec& SpecOf(Condition condition);
std::string_view SeverityName(Severity severity);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_CONDITIONS_H_
