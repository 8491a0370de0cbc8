// The terms that the commands and the reads of the message model share.
#ifndef RAREGISTRY_REGISTRY_CHECKER_MODEL_MESSAGE_TERMS_H_
#define RAREGISTRY_REGISTRY_CHECKER_MODEL_MESSAGE_TERMS_H_

#include <map>
#include <utility>
#include <vector>

#include "registry/protocol/messages.h"

namespace raregistry::registry::checker {

using MessageKind = ActorMessage::Kind;
using MessagesById = std::map<ActorMessageId, ActorMessage>;
using MessageList = std::vector<ActorMessage>;

inline constexpr int kParkedAt = 3;

inline bool HasQueue(const ActorMessage& one) {
  return one.kind == MessageKind::kFromActor ||
         one.kind == MessageKind::kFromSession;
}
inline bool InOneQueue(const ActorMessage& a, const ActorMessage& b) {
  return HasQueue(a) && a.kind == b.kind && a.source == b.source;
}
inline bool HasFailed(const ActorMessage& one) {
  return one.failures != 0 || one.interruptions != 0;
}
inline bool IsTaken(const ActorMessage& one) { return one.token != Revision(); }
inline bool IsImmediate(const ActorMessage& one) {
  return one.due.micros() == 0;
}

inline bool WaitsLonger(const ActorMessage& a, const ActorMessage& b) {
  return std::pair(IsImmediate(a) ? a.sent : a.due, a.id) <
         std::pair(IsImmediate(b) ? b.sent : b.due, b.id);
}

}  // namespace raregistry::registry::checker

#endif  // RAREGISTRY_REGISTRY_CHECKER_MODEL_MESSAGE_TERMS_H_
