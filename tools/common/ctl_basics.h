// What the commands of registryctl share with its guard process.
#ifndef RAREGISTRY_TOOLS_COMMON_CTL_BASICS_H_
#define RAREGISTRY_TOOLS_COMMON_CTL_BASICS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "raft/base/types.h"
#include "registry/protocol/identity.h"
#include "registry/protocol/values.h"

namespace raregistry::tools::registryctl {

// Documented in docs/reference/registryctl.md.
enum ExitCode : uint8_t {
  kDone = 0,
  kRefused = 1,     // the operation's own error: not_found, conflict, ...
  kWrongUsage = 2,  // nothing was asked of the cluster
  kNoAnswer = 3,    // unavailable or outcome_unknown
  kNotPrinted = 4,  // done, but standard output did not take all of it
};

// A short timeout is enough, because a session with a lease expires anyway.
inline constexpr raft::Duration kEndTimeout = raft::Millis(1000);

// Escapes unprintable bytes as \xNN, so that stored data cannot control the
// terminal.
std::string Shown(std::string_view text);
// Like Shown, for a message with several lines, parts of which may already be
// escaped.
std::string ShownLines(std::string_view text);
std::string ShownValue(
    const registry::Value& value);               // text in quotation marks
std::string ShownPid(const registry::Pid& pid);  // "12:0"
// "process 12:0 (app[1234] on host-a)", without the parts that are unknown.
std::string ShownHolder(const registry::Pid& pid,
                        const registry::ProgramIdentity& identity);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_COMMON_CTL_BASICS_H_
