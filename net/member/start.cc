#include "net/member/start.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "net/config/cluster_list.h"
#include "net/config/development.h"
#include "net/setup/format.h"
#include "raft/founding/enrollment.h"

namespace raregistry::net {
namespace {

using raft::storage::Identity;

// The ports of a killed process may outlive its lock for a moment.
constexpr raft::Duration kPortsLinger = raft::Millis(1'000);

absl::Status JudgeIdentity(const RegistrydConfig& config,
                           const Identity& identity) {
  if (IsUnenrolled(identity.node) && UsesEnrollment(config)) {
    return absl::OkStatus();  // It has no data, and follows the settings.
  }
  const std::string& path = config.data_dir;
  if (identity.cluster != ClusterIdOf(config.cluster_token)) {
    RegistrydConfig development;
    MakeDevelopmentCluster(&development);
    if (identity.cluster == ClusterIdOf(development.cluster_token)) {
      return absl::FailedPreconditionError(
          path +
          " belongs to a development cluster, which ran without the `cluster` "
          "and `cluster_token` settings. Choose a different `data_dir`, or "
          "delete this directory if you do not need its data");
    }
    return absl::FailedPreconditionError(
        path +
        " was formatted with a different cluster_token. Use the same "
        "cluster_token as the other processes in this cluster");
  }
  // Incarnation 1 in the settings stands for any.
  if (identity.node.slot != config.node.slot ||
      (config.node.incarnation != 1 && identity.node != config.node)) {
    return absl::FailedPreconditionError(
        absl::StrCat(path, " belongs to node ", ToString(identity.node),
                     ", not to ", ToString(config.node)));
  }
  return absl::OkStatus();
}

// A list with one node is also the setting of a node that joins a cluster.
absl::Status JudgeFounding(const MemberPlan& plan) {
  const RegistrydConfig& config = plan.config;
  if (config.cluster.size() > 1 ||
      (config.node.slot == 1 && !plan.endpoints_elsewhere)) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(absl::StrCat(
      config.data_dir, " is not formatted, and `cluster` lists only this node",
      plan.endpoints_elsewhere
          ? ", while RAREGISTRY_ENDPOINTS lists other addresses"
          : ", whose number is not 1",
      ". These settings suggest that the node should join an existing cluster, "
      "so it was not formatted automatically. To join an "
      "existing cluster, run `registryd format --join` with the same "
      "`data_dir`, `node`, `cluster` and `cluster_token` settings, restart "
      "this program, and run `registryctl member add ",
      FormatCluster(config.cluster),
      "`. To create a new cluster, run `registryd format` without --join"));
}

}  // namespace

absl::Status JudgeDirectory(const MemberPlan& plan,
                            const std::optional<Identity>& identity,
                            bool seen_formatted) {
  if (identity.has_value()) return JudgeIdentity(plan.config, *identity);
  if (!seen_formatted && plan.config.format != "never") {
    return JudgeFounding(plan);
  }
  return absl::UnavailableError(absl::StrCat(
      plan.config.data_dir,
      seen_formatted ? " was moved or emptied" : " is not formatted",
      "; this process will not format it, and is waiting for you to run "
      "`registryd format` or `registryd restore`"));
}

absl::Status JudgeLockHolder(const MemberPlan& plan,
                             const std::string& recorded) {
  const auto list = ParseCluster(recorded);
  if (!plan.default_directory || !list.ok()) return absl::OkStatus();
  const auto same = [](const std::string& a, const std::string& b) {
    return a == b || IsSameAddress(a, b);
  };
  const registry::MemberStatus& own = *OwnMember(plan.config);
  for (const registry::MemberStatus& holder : *list) {
    if (holder.node.slot == own.node.slot &&
        !(same(holder.peer_address, own.peer_address) &&
          same(holder.client_address, own.client_address))) {
      return absl::FailedPreconditionError(absl::StrCat(
          plan.config.data_dir, " is in use by the node ",
          FormatCluster({holder}), ", but this node is ", FormatCluster({own}),
          ". If these are two clusters, give this one its own "
          "RAREGISTRY_DATA_DIR. If the address has changed, stop the other "
          "process, then restart this one"));
    }
  }
  return absl::OkStatus();
}

std::string OtherListWarning(const MemberPlan& plan,
                             const std::string& recorded) {
  if (!plan.default_directory || recorded.empty() ||
      recorded == FormatCluster(plan.config.cluster)) {
    return "";
  }
  return absl::StrCat(
      plan.config.data_dir,
      " was last used with another `cluster` setting: ", recorded,
      ". If that is a different cluster, stop this program, and give it its "
      "own RAREGISTRY_DATA_DIR.");
}

DirectoryKind KindOfDirectory(const MemberPlan& plan,
                              const std::optional<Identity>& identity) {
  if (!identity.has_value()) return DirectoryKind::kBlank;
  const bool joined = identity->initial_voters.empty();
  return plan.config.cluster.size() == 1 && !joined
             ? DirectoryKind::kOnlyNode
             : DirectoryKind::kOneOfSeveral;
}

StartRetry AfterFailedStart(absl::StatusCode code, raft::Duration failing,
                            DirectoryKind directory) {
  switch (code) {
    case absl::StatusCode::kAlreadyExists:
      // A port is in use, perhaps by another cluster. A node that took the port
      // later, and needed no other node, would silently replace that cluster.
      if (directory == DirectoryKind::kBlank) return {};
      if (failing < kPortsLinger) {
        return {.retries = true, .reports = false, .pause = raft::Millis(20)};
      }
      if (directory == DirectoryKind::kOnlyNode) return {};
      return {.retries = true, .pause = raft::Millis(1'000)};
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kPermissionDenied:
    case absl::StatusCode::kNotFound:
    case absl::StatusCode::kDataLoss:
      return {};
    default:
      return {
          .retries = true,
          .pause = std::clamp(failing, raft::Millis(100), raft::Millis(5'000))};
  }
}

bool IsFinalRefusal(raft::Refusal refusal, bool by_recovered) {
  // Otherwise the other node may be the one that is at the wrong address.
  if (refusal == raft::Refusal::kOtherCluster) return by_recovered;
  return refusal == raft::Refusal::kOtherDisk ||
         refusal == raft::Refusal::kStranger ||
         refusal == raft::Refusal::kTooOld;
}

std::string WithVariables(const std::string& explanation) {
  return absl::StrReplaceAll(explanation,
                             {{"--absent=N", "RAREGISTRY_ABSENT=N"}});
}

std::string OnOneLine(const std::string& explanation) {
  std::vector<std::string> lines = absl::StrSplit(explanation, '\n');
  for (std::string& line : lines) {
    const bool command = line.starts_with("    ");
    absl::StripLeadingAsciiWhitespace(&line);
    if (command) line = absl::StrCat("`", line, "`");
  }
  return absl::StrJoin(lines, " ");
}

}  // namespace raregistry::net
