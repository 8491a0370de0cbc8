// The decisions around the start of an embedded node, as pure functions:
// whether the data directory can be used or formatted, what follows a failure,
// and how it is reported.
#ifndef RAREGISTRY_NET_MEMBER_START_H_
#define RAREGISTRY_NET_MEMBER_START_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "net/member/plan.h"
#include "raft/base/disk.h"
#include "raft/base/types.h"
#include "raft/storage/format/identity.h"

namespace raregistry::net {

// `identity` is the directory's current identity, or empty if the directory is
// missing or unformatted. `seen_formatted` means that this process has seen an
// identity there before. Returns:
//   - OK if the node may run on the directory or format it
//   - Unavailable if it must wait until the directory is formatted
//   - FailedPrecondition if it can never run
absl::Status JudgeDirectory(
    const MemberPlan& plan,
    const std::optional<raft::storage::Identity>& identity,
    bool seen_formatted);

// `recorded` is the `cluster` setting with which the data directory was last
// used, or empty. Both functions apply only to a default directory, which
// unrelated applications may share by accident.
//
// Returns FailedPrecondition if the running node has other addresses.
absl::Status JudgeLockHolder(const MemberPlan& plan,
                             const std::string& recorded);
// Returns a warning if the lists differ, and otherwise an empty string.
std::string OtherListWarning(const MemberPlan& plan,
                             const std::string& recorded);

// What the data directory was before a start.
enum class DirectoryKind : uint8_t {
  kBlank,
  kOnlyNode,  // of a cluster with one node
  kOneOfSeveral,
};

DirectoryKind KindOfDirectory(
    const MemberPlan& plan,
    const std::optional<raft::storage::Identity>& identity);

struct StartRetry {
  bool retries = false;
  bool reports = true;  // in the log and in Member::error
  raft::Duration pause = {};
  bool operator==(const StartRetry&) const = default;
};

// `failing`: the time since the first of the consecutive failures.
StartRetry AfterFailedStart(absl::StatusCode code, raft::Duration failing,
                            DirectoryKind directory);

// Whether the cluster will never admit this node with this directory and
// release. `by_recovered`: the refusal comes from a recovered cluster.
bool IsFinalRefusal(raft::Refusal refusal, bool by_recovered);

// Replaces the flags that an explanation recommends with variables.
std::string WithVariables(const std::string& explanation);

// Joins the lines of an explanation, and puts its commands in backticks.
std::string OnOneLine(const std::string& explanation);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_MEMBER_START_H_
