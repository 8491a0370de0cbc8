// Describes the operations on durable messages and timers.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_DURABLE_TEXT_H_
#define RAREGISTRY_TOOLS_DEBUGGER_DURABLE_TEXT_H_

#include <cstddef>
#include <string>

#include "registry/protocol/messages.h"

namespace raregistry::tools {

// A longer list ends with "and N more".
inline constexpr size_t kListShown = 5;

// Continues the description of a SaveRecord.
std::string ChangeWords(const registry::MessageChanges& changes);

std::string OperationWords(const registry::SendToActor& send);
std::string OperationWords(const registry::TakeMessages& take);
std::string OperationWords(const registry::ResolveMessages& resolve);
std::string OperationWords(const registry::ImportMessages& all);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_DURABLE_TEXT_H_
