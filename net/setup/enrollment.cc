#include "net/setup/enrollment.h"

#include <algorithm>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "net/server/posix_vfs.h"
#include "net/setup/command_text.h"
#include "net/setup/format.h"
#include "net/setup/new_directory.h"
#include "raft/storage/format/disk_record.h"
#include "raft/storage/relabel.h"
#include "registry/enrollment/founding_stall.h"

namespace raregistry::net {
namespace {

std::string OtherNodes(const registry::EnrollmentWait& wait) {
  std::string text;
  if (!wait.without_data.empty()) {
    absl::StrAppend(&text,
                    " Other nodes without data: ", NodeNames(wait.without_data),
                    ".");
  }
  if (!wait.unreachable.empty()) {
    absl::StrAppend(&text,
                    " Nodes that are unreachable, or have other cluster_token "
                    "or TLS settings: ",
                    NodeNames(wait.unreachable), ".");
  }
  return text;
}

std::string WithoutLeader(const RegistrydConfig& config,
                          const registry::EnrollmentWait& wait) {
  const std::string recovery =
      " If a majority of the disks is lost, stop all nodes, and run `registryd "
      "recover` on a surviving disk or `registryd restore` with a backup (see "
      "docs/recovery.md)";
  const std::vector<registry::MemberStatus> initial = registry::InitialMembers(
      config.cluster, EnrollmentSettingsOf(config).joiners);
  if (wait.cluster_exists) {
    const bool none_left =
        wait.without_data.size() + 1 == config.cluster.size();
    return absl::StrCat(
        "this node has no data, and cannot rejoin while the cluster has no "
        "leader.",
        OtherNodes(wait), recovery,
        registry::FoundersLackData(wait, config.node, initial)
            ? ". A new cluster also needs these steps if a single disk was "
              "lost during its first election, because it will not start by "
              "itself"
            : "",
        none_left ? ". To create an empty cluster instead, stop all nodes, and "
                    "empty all their data directories"
                  : "");
  }
  if (initial.empty()) {
    return "this node has no data, and has not found a cluster. No new cluster "
           "will start, because `joiners` lists every node." +
           OtherNodes(wait);
  }
  return absl::StrCat(
      "this node has no data, and has not found a cluster. A new cluster "
      "starts only when all nodes in `cluster` are running and have no data.",
      OtherNodes(wait), " If the cluster exists, start its members");
}

}  // namespace

registry::EnrollmentSettings EnrollmentSettingsOf(
    const RegistrydConfig& config) {
  registry::EnrollmentSettings settings{
      .rejoin = config.rejoin == "auto",
      .silence = raft::Millis(config.rejoin_after_ms)};
  for (const raft::NodeId node : config.joiners) {
    settings.joiners.push_back(node.slot);
  }
  return settings;
}

absl::Status ApplyLabel(PosixVfs* locked, const registry::DirectoryLabel& label,
                        const Log& log) {
  absl::Status status = raft::storage::Relabel(locked, locked->root(),
                                               label.identity, label.disk);
  if (!status.ok()) return status;
  if (IsUnenrolled(label.identity.node)) {
    log.Info("the cluster exists already; this node will ask to rejoin it");
  } else if (label.identity.initial_voters.empty()) {
    log.Warn("this node had no data, and joins the cluster as ",
             ToString(label.identity.node));
  } else {
    log.Warn(
        "no listed node has data, so this node creates a new cluster. This is "
        "expected only at the first start");
  }
  return status;
}

absl::Status FinishLabel(PosixVfs* locked, const RegistrydConfig& config) {
  const std::string& dir = config.data_dir;
  absl::Status status = raft::storage::FinishRelabel(locked, dir);
  if (!status.ok() || !UsesEnrollment(config)) return status;
  const auto identity = raft::storage::ReadIdentity(locked, dir);
  if (!identity.ok() || !IsUnenrolled(identity->node)) return status;
  const auto disk = raft::storage::ReadDiskRecord(locked, dir);
  if (!disk.ok()) return status;  // The boot explains the error.
  const registry::DirectoryLabel label = registry::UnenrolledLabel(
      ClusterIdOf(config.cluster_token), config.node.slot, disk->disk);
  if (label.identity == *identity) return status;
  return raft::storage::Relabel(locked, dir, label.identity, *disk);
}

bool CountsAsEmpty(const RegistrydConfig& config) {
  if (IsVacant(config.data_dir, Creator::kFormat)) return true;
  const auto names = PosixVfs().List(config.data_dir);
  return config.rejoin == "auto" && names.ok() &&
         std::ranges::all_of(*names, [](const std::string& name) {
           return name == "lost+found" || name.starts_with("set-aside");
         });
}

std::string Explain(const RegistrydConfig& config,
                    const registry::EnrollmentWait& wait) {
  using enum raft::EnrollmentVerdict;
  registry::MemberStatus own = *OwnMember(config);
  own.node.incarnation = 1;
  const std::string add =
      absl::StrCat("\n    ", RegistryctlCommand(config), " member add ",
                   ShellWord(FormatCluster({own})));
  const std::string address = absl::CEscape(wait.response.address);
  switch (wait.response.verdict) {
    case kNone:
    case kBlank:
    case kLostData:
    case kNoMajority:
      return WithoutLeader(config, wait);
    case kNotLeader:
      return absl::StrCat(
          "this node has no data, and cannot reach the leader at ", address,
          "; check the network and the TLS settings");
    case kOldVersion:
      if (!wait.cluster_exists) {
        return "a new cluster with `rejoin = auto` or `joiners` needs release "
               "1.3 or later on every node; upgrade the other nodes";
      }
      return "this node cannot join automatically, because the cluster has not "
             "reached cluster version 4 (release 1.3). Stop the node, empty "
             "its data directory, and follow the manual steps for one lost "
             "disk in docs/recovery.md, or for a new member in "
             "docs/operating.md";
    case kNotMember:
      return "this node's number is not a member of the cluster: it was never "
             "added, it was removed, or another node is replacing it. To add "
             "it once no replacement is pending, run:" +
             add;
    case kWrongAddress:
      return absl::StrCat(
          "the cluster has the peer address ", address,
          " on record for this node's number, not ", own.peer_address,
          ". Correct the `cluster` setting or, if the node has moved, replace "
          "the member as docs/recovery.md describes for one lost disk");
    case kNeedsRejoin:
      return "this node has no data, but its number is a voting member. "
             "Reattach the node's disk or, if the disk is lost, restart the "
             "node with `rejoin = auto`";
    case kNotSilent:
      return absl::StrCat(
          "this node has no data, and will rejoin when its earlier incarnation "
          "has been silent for ",
          std::max(config.rejoin_after_ms, 2 * config.election_ms),
          " ms. If the wait does not end, another machine is running with this "
          "node's number");
    case kNotAtAddress:
      return absl::StrCat(
          "this node cannot join, because the leader does not reach it at ",
          own.peer_address, "; check that this address leads to this machine");
    case kLimitReached:
      return "this node cannot join, because the cluster has too many "
             "learners, or the node's incarnation has reached its maximum; "
             "remove a learner, or use another node number";
    case kInProgress:
    case kAssigned:
      break;
  }
  return "this node is waiting for a membership change to be committed";
}

}  // namespace raregistry::net
