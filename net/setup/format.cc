#include "net/setup/format.h"

#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "net/server/posix_vfs.h"
#include "net/setup/command_text.h"
#include "net/setup/data_directory.h"
#include "net/setup/new_directory.h"
#include "raft/base/check.h"
#include "raft/parts/quorum.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/storage.h"
#include "raft/storage/wal_recovery.h"
#include "registry/enrollment/applicant.h"
#include "registry/enrollment/founding_stall.h"

namespace raregistry::net {
namespace {

using raft::Refusal;
using registry::MemberStatus;

std::string FormatCommand(const RegistrydConfig& config,
                          std::string_view more = "") {
  return absl::StrCat(
      "registryd format --data_dir=", ShellWord(config.data_dir),
      " --node=", static_cast<int>(config.node.slot), std::string(more),
      " --cluster_token=", ShellWord(config.cluster_token),
      " --cluster=", ShellWord(FormatCluster(config.cluster)));
}

// Moves the files into a new subdirectory. The data directory itself stays,
// because it may be a mount point, and `format` takes the owner from it. If the
// command is repeated, mkdir fails and nothing is moved.
std::string MoveAway(const RegistrydConfig& config) {
  const std::string from =
      config.data_dir + (config.data_dir.ends_with('/') ? "" : "/");
  std::string to = from + "set-aside";
  std::error_code ignored;
  for (int i = 2; std::filesystem::exists(to, ignored); ++i) {
    to = absl::StrCat(from, "set-aside-", i);
  }
  return absl::StrCat("\n    mkdir ", ShellWord(to), " && find ",
                      ShellWord(from),
                      " -mindepth 1 -maxdepth 1 ! -name lost+found"
                      " ! -name 'set-aside*' -exec mv -t ",
                      ShellWord(to), " {} +");
}

// "2.3=PEER/CLIENT": this node, as member commands take it.
std::string MemberWord(const RegistrydConfig& config, uint32_t incarnation) {
  MemberStatus member = *OwnMember(config);
  member.node.incarnation = incarnation;
  return ShellWord(FormatCluster({member}));
}

// `member` joins as a new incarnation, because the old one may still run
// somewhere. `cluster` is the list with which it is formatted.
std::string JoinCommands(const RegistrydConfig& config,
                         const MemberStatus& member,
                         const std::vector<MemberStatus>& cluster) {
  if (config.rejoin == "auto" && FormatsAtStartup(config) &&
      cluster.size() > 1) {
    return absl::StrCat("\n  Start node ", int{member.node.slot},
                        " with an empty data directory, then add it to the "
                        "cluster:\n    registryctl --endpoints=",
                        ShellWord(OwnMember(config)->client_address),
                        " member add ", ShellWord(FormatCluster({member})));
  }
  RegistrydConfig other = config;
  other.node = member.node;
  other.cluster = cluster;
  if (other.cluster_token.empty()) other.cluster_token = "TOKEN";
  SetIncarnation(1, &other);
  const uint32_t next = member.node.incarnation + 1;
  return absl::StrCat(
      "\n  On the machine of node ", static_cast<int>(member.node.slot),
      ", format an empty data directory (adjust --data_dir):\n    ",
      FormatCommand(other, absl::StrCat(" --incarnation=", next)),
      "\n  Start that node, then add it to the cluster:\n    registryctl "
      "--endpoints=",
      ShellWord(OwnMember(config)->client_address), " member add ",
      MemberWord(other, next));
}

std::string WaitsFor(const RegistrydConfig& config,
                     const raft::Founding::Waits& waits) {
  std::string text;
  if (!waits.silent.empty()) {
    absl::StrAppend(
        &text,
        "a new cluster starts only when all initial members are running; still "
        "waiting for ",
        NodeNames(waits.silent));
  }
  if (!waits.silent.empty() && !UsesEnrollment(config) &&
      config.cluster.size() > 2) {
    absl::StrAppend(
        &text,
        ". If no cluster exists yet, you can start without the missing members "
        "by listing them in --absent=N, and add them later. Fewer than half of "
        "the members may be absent");
  }
  if (!waits.unanswered.empty()) {
    absl::StrAppend(
        &text, text.empty() ? "" : ". ", NodeNames(waits.unanswered),
        " can reach this node, but did not respond to this node's requests; "
        "check that every node has the correct addresses in `cluster`");
  }
  if (!waits.other_list.empty()) {
    absl::StrAppend(&text, text.empty() ? "" : ". ",
                    NodeNames(waits.other_list),
                    waits.other_list.size() == 1 ? " was" : " were",
                    " formatted with a different member list than this node: "
                    "use the same `cluster` setting on every node, then format "
                    "the data directories again");
  }
  return text;
}

std::string UnfinishedRestore(const std::string& data_dir) {
  return absl::StrCat(
      data_dir,
      " contains a restore that did not finish: repeat `registryd restore`, or "
      "delete the files in the directory");
}

absl::Status WriteFirstFiles(raft::storage::Vfs* vfs,
                             const RegistrydConfig& config, bool joins) {
  if (!joins && UsesEnrollment(config)) {
    const registry::DirectoryLabel label = registry::UnenrolledLabel(
        ClusterIdOf(config.cluster_token), config.node.slot, AnyDisk());
    return raft::storage::Format(vfs, config.data_dir, label.identity,
                                 label.disk);
  }
  raft::storage::Identity identity = IdentityOf(config);
  raft::DiskRecord disk{.disk = AnyDisk()};
  if (joins) {
    identity.initial_voters.clear();
  } else if (identity.initial_voters.size() == 1) {
    disk = raft::FoundedBy({{identity.node, disk.disk}}, identity.node);
  }
  return raft::storage::Format(vfs, config.data_dir, identity, disk);
}

std::string IoErrorText() {
  return ": " + std::generic_category().message(EIO);
}

// A list with one node is also the setting of a node that joined a cluster.
bool IsOnlyNode(const RegistrydConfig& config) {
  PosixVfs vfs;
  const auto identity = raft::storage::ReadIdentity(&vfs, config.data_dir);
  return config.cluster.size() == 1 &&
         (!identity.ok() || identity->initial_voters.size() == 1);
}

// The storage layer does not know the settings, so its message ends with the
// steps of a manual rejoin.
std::string ExplainCorruption(const RegistrydConfig& config,
                              const std::string& message) {
  const std::string cause =
      message.substr(0, message.find(" Move the files out of "));
  if (IsOnlyNode(config) &&
      cause.contains(raft::storage::kOnlyTheEndIsCorrupt)) {
    return absl::StrCat(
        cause,
        "\n  `cluster` lists no other node that has the data. To see what a "
        "recovery keeps and drops, run:\n    registryd recover --data_dir=",
        ShellWord(config.data_dir),
        " --cluster=", ShellWord(FormatCluster(config.cluster)),
        "\n  Then repeat the command with --go. If you have added members, see "
        "docs/recovery.md instead.");
  }
  if (IsOnlyNode(config)) {
    return absl::StrCat(
        cause,
        "\n  `cluster` lists no other node that has the data. Set the files "
        "aside:",
        MoveAway(config),
        "\n  Then run `registryd restore` with a backup. `registryd format` "
        "would instead create an empty cluster, which reuses fencing tokens. "
        "If you have no backup, or have added members, see docs/recovery.md.");
  }
  return absl::StrCat(
      config.rejoin == "auto" ? cause : message,
      "\n  To replace this node's data and rejoin the cluster, run:",
      LostDisk(config, /*moves=*/true));
}

std::string ExplainOtherDisk(const RegistrydConfig& config,
                             const registry::FoundingTrouble& trouble) {
  const std::string by = ToString(trouble.by);
  if (config.rejoin == "auto" &&
      registry::StartedOverTooLate(trouble.refusal, trouble.waits)) {
    return absl::StrCat(
        by,
        " has a different disk on record for this node: a disk was lost during "
        "the cluster's first election, and this node started over while a "
        "leader was elected. If the cluster stays without a leader although "
        "all nodes are running, stop all nodes, and run `registryd recover` "
        "on ",
        by,
        " (see docs/recovery.md). If the cluster has a leader, stop only this "
        "node, then run:",
        LostDisk(config, /*moves=*/true));
  }
  if (config.rejoin == "auto") {
    return absl::StrCat(
        by,
        " has a different disk on record for this node: the node has "
        "rejoined on another disk, so this data directory is obsolete. "
        "Stop the node, then reattach the newer disk or run:",
        LostDisk(config, /*moves=*/true));
  }
  const size_t lost = trouble.waits.blank.size() + 1;
  const size_t left = config.cluster.size() - lost;
  if (left < raft::MajorityOf(config.cluster.size())) {
    return absl::StrCat(
        by, " has a different disk on record for this node, and ",
        NodeNames(trouble.waits.blank),
        " lost its disk as well, so a majority of the cluster's disks is "
        "missing. Reattach one of the lost disks, or stop all nodes and "
        "run `registryd recover` on a surviving disk. A new cluster also "
        "reaches this state if a single disk was lost during its first "
        "election; run `registryd recover` on ",
        by, " then");
  }
  return absl::StrCat(
      by,
      " has a different disk on record for this node: this data directory "
      "is newly formatted or belongs to another node, so this node cannot "
      "take part in the cluster. If the original disk is not mounted yet, "
      "mount it and do nothing else. If the original disk is lost, the node "
      "must rejoin as a new member. Stop the node, then run:",
      LostDisk(config, /*moves=*/true));
}

}  // namespace

raft::DiskId AnyDisk() {
  uint64_t id = 0;
  CHECK_EQ(getrandom(&id, sizeof(id), 0), static_cast<ssize_t>(sizeof(id)));
  return raft::DiskId(std::max<uint64_t>(id, 1));
}

const MemberStatus* OwnMember(const RegistrydConfig& config) {
  for (const MemberStatus& member : config.cluster) {
    if (member.node.slot == config.node.slot) return &member;
  }
  return nullptr;
}

absl::Status MakeOwnDirectory(const std::string& data_dir) {
  absl::Status made = MakeDurableDirectory(data_dir);
  if (!made.ok()) return made;
  const std::string shared = SharedFileSystem(data_dir);
  if (shared.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(data_dir, " is on ", shared,
                   ", a network file system, where a second machine could "
                   "start this node on the same data; use a local disk"));
}

void WarnIfGroupCannotWrite(const std::string& data_dir) {
  const std::string nearest = NearestExisting(data_dir);
  struct stat about {};
  if (geteuid() != 0 || stat(nearest.c_str(), &about) != 0) return;
  const bool for_group = (about.st_mode & S_IWGRP) != 0 &&
                         (about.st_gid != 0 || (about.st_mode & S_ISGID) != 0);
  if (about.st_uid != 0 || !for_group) return;
  const std::string warning = absl::StrCat(
      "warning: ", nearest,
      " belongs to root, so root will own the new files, and group ",
      about.st_gid,
      " can only read them. Unless the node runs as root, run `chmod -R g+w ",
      ShellWord(data_dir), "` before you start it\n");
  std::fputs(warning.c_str(), stderr);
}

absl::Status CheckFormat(const RegistrydConfig& config) {
  const std::string nearest = NearestExisting(config.data_dir);
  if (std::error_code error; !std::filesystem::is_directory(nearest, error)) {
    return absl::FailedPreconditionError(
        absl::StrCat(nearest, " is not a directory or a link to one",
                     error ? ": " + error.message() : ""));
  }
  if (HasUnfinishedRestore(config.data_dir)) {
    return absl::FailedPreconditionError(UnfinishedRestore(config.data_dir));
  }
  PosixVfs vfs;
  const absl::Status read =
      raft::storage::ReadIdentity(&vfs, config.data_dir).status();
  if (absl::IsNotFound(read)) return absl::OkStatus();
  return read.ok() ? absl::FailedPreconditionError(config.data_dir +
                                                   ": is already formatted")
                   : read;
}

absl::Status FormatVacantDirectory(const PosixVfs& locked,
                                   const RegistrydConfig& config, bool joins) {
  return FillDirectory(locked, Creator::kFormat, [&](raft::storage::Vfs* vfs) {
    return WriteFirstFiles(vfs, config, joins);
  });
}

absl::Status FormatDirectory(const RegistrydConfig& config, bool joins,
                             const std::function<void()>& before_write) {
  const std::string& path = config.data_dir;
  absl::Status made = MakeOwnDirectory(path);
  if (!made.ok()) return made;
  absl::StatusOr<PosixVfs> locked = PosixVfs::Locked(path);
  if (!locked.ok()) return locked.status();
  if (IsVacant(path, Creator::kFormat)) {
    before_write();
    return FormatVacantDirectory(*locked, config, joins);
  }
  if (HasUnfinishedRestore(path)) {
    return absl::FailedPreconditionError(UnfinishedRestore(path));
  }
  // The directory has other files, so nothing in it may be deleted. Format
  // refuses a data directory.
  if (CheckFormat(config).ok()) before_write();
  return WriteFirstFiles(&*locked, config, joins);
}

void SetIncarnation(uint32_t incarnation, RegistrydConfig* config) {
  for (MemberStatus& member : config->cluster) {
    if (member.node.slot == config->node.slot) {
      member.node.incarnation = incarnation;
    }
  }
  config->node.incarnation = incarnation;
}

void TakeIncarnation(RegistrydConfig* config) {
  PosixVfs vfs;
  const absl::StatusOr<raft::storage::Identity> identity =
      raft::storage::ReadIdentity(&vfs, config->data_dir);
  if (identity.ok() && identity->node.slot == config->node.slot &&
      config->node.incarnation == 1) {
    SetIncarnation(identity->node.incarnation, config);
  }
}

// Formatted before that was refused.
void WarnOfFolder(const RegistrydConfig& config, const Log& log) {
  const std::string shared = SharedFileSystem(config.data_dir);
  if (shared.empty()) return;
  log.Warn(
      config.data_dir, " is on ", shared,
      ", a network file system: a second machine could start this node on the "
      "same data and corrupt it; move the data directory to a local disk");
}

void WarnOfVersion(const RegistrydConfig& config, const Log& log) {
  if (UsesEnrollment(config) && config.cluster_version != 0 &&
      config.cluster_version < raft::kEnrollmentVersion.value()) {
    log.Warn(
        "`rejoin = auto` and `joiners` need cluster version 4, which "
        "cluster_version = ",
        config.cluster_version, " does not allow");
  }
  PosixVfs vfs;
  const absl::StatusOr<raft::storage::Identity> identity =
      raft::storage::ReadIdentity(&vfs, config.data_dir);
  if (!identity.ok() || IsUnenrolled(identity->node) ||
      config.cluster_version == 0 ||
      config.cluster_version >= int64_t{identity->version.value()}) {
    return;
  }
  log.Warn(
      "the cluster already has version ", identity->version.value(),
      " and cannot be downgraded to --cluster_version=", config.cluster_version,
      ". The setting only blocks further upgrades; remove it to allow them");
}

std::string LostDisk(const RegistrydConfig& config, bool moves) {
  if (moves && config.rejoin == "auto" && FormatsAtStartup(config)) {
    return MoveAway(config) +
           "\n  Then start the node as usual. With `rejoin = auto`, it needs "
           "no other command.";
  }
  const uint32_t next = config.node.incarnation + 1;
  return absl::StrCat(
      moves ? MoveAway(config) : "", "\n    ",
      FormatCommand(config, absl::StrCat(" --incarnation=", next)), "\n    ",
      RegistryctlCommand(config), " member replace ", ToString(config.node),
      " ", MemberWord(config, next),
      "\n  Then start the node as usual. These steps require the remaining "
      "members to have a leader.");
}

std::string JoinRecovered(const RegistrydConfig& config,
                          const std::vector<MemberStatus>& unlisted) {
  std::string text;
  for (const MemberStatus& member : config.cluster) {
    if (member.node.slot == config.node.slot) continue;
    text += JoinCommands(config, member, config.cluster);
  }
  for (const MemberStatus& member : unlisted) {
    // During a replacement, two members have the same number.
    const bool replaced =
        std::ranges::any_of(unlisted, [&](const MemberStatus& other) {
          return other.node.slot == member.node.slot &&
                 other.node.incarnation > member.node.incarnation;
        });
    if (!replaced) text += JoinCommands(config, member, {member});
  }
  return text.empty() ? "" : " Then add each of the other nodes:" + text;
}

std::string WithoutData(const RegistrydConfig& config) {
  if (HasUnfinishedRestore(config.data_dir)) {
    return "\n  Do not format: " + UnfinishedRestore(config.data_dir);
  }
  std::string text = absl::StrCat(
      "\n  If this node has never run, format its data directory and start it "
      "again:\n    ",
      FormatCommand(config));
  const std::string restore =
      "\n  If a majority of the members have lost their disks, do not format "
      "this node: use `registryd "
      "recover` with a surviving disk, or `registryd restore` with a backup.";
  if (config.cluster.size() == 1) return text + restore;
  return absl::StrCat(
      text,
      "\n  If this node has run before, its data is lost, and it must rejoin "
      "as a new member:",
      LostDisk(config, /*moves=*/false),
      "\n  If this node has lost a disk before, increment its incarnation "
      "number: for example, if `registryctl status` shows n2.2, use 2.3 in "
      "these commands.",
      restore);
}

bool IsIoError(const absl::Status& status) {
  return absl::IsDataLoss(status) &&
         absl::StrContains(status.message(), IoErrorText());
}

std::string ExplainFailedStart(const RegistrydConfig& config,
                               const absl::Status& status) {
  std::string text(status.message());
  if (IsIoError(status)) {
    return text.substr(0, text.find(IoErrorText())) + IoErrorText() +
           ". The data may be intact, so start the node again when the disk "
           "works. If the error persists, treat the disk as lost; see "
           "docs/recovery.md";
  }
  if (absl::IsNotFound(status)) text += WithoutData(config);
  return absl::IsDataLoss(status) ? ExplainCorruption(config, text) : text;
}

std::string Explain(const RegistrydConfig& config,
                    const registry::FoundingTrouble& trouble) {
  const std::string by = ToString(trouble.by);
  switch (trouble.refusal) {
    case Refusal::kNone:
      if (!trouble.joins) return WaitsFor(config, trouble.waits);
      return absl::StrCat(
          "this node is waiting to be added to its cluster. If you have not "
          "added it yet, run:\n    ",
          RegistryctlCommand(config), " member add ",
          MemberWord(config, config.node.incarnation),
          "\n  If this node replaces an earlier member, use `member replace` "
          "instead");
    case Refusal::kOtherDisk:
      return ExplainOtherDisk(config, trouble);
    case Refusal::kStranger:
      return absl::StrCat(
          by,
          " belongs to an existing cluster, and this node is not a member of "
          "it. To join that cluster, stop this node, then run:",
          MoveAway(config), "\n    ", FormatCommand(config, " --join"),
          "\n    ", RegistryctlCommand(config), " member add ",
          MemberWord(config, config.node.incarnation),
          "\n  Then start the node as usual");
    case Refusal::kOtherCluster:
      if (trouble.by_recovered) {
        const uint32_t next = config.node.incarnation + 1;
        return absl::StrCat(
            by,
            " belongs to a cluster that was recovered without this node, so "
            "this node must join as a new member. Stop this node, then run:",
            MoveAway(config), "\n    ",
            FormatCommand(config, absl::StrCat(" --incarnation=", next)),
            "\n  Start the node, then add it to the cluster:\n    ",
            RegistryctlCommand(config), " member add ",
            MemberWord(config, next));
      }
      return absl::StrCat(
          by,
          " belongs to another cluster that has the same cluster_token. Give "
          "each cluster its own token, and check the addresses in `cluster`");
    case Refusal::kTooOld:
      return absl::StrCat(
          by,
          " runs a newer release, and the cluster uses a version that this "
          "node does not support: upgrade this node");
    case Refusal::kRunsTwice:
      break;  // the node stops, and says why
  }
  return "";
}

std::string Explain(const RegistrydConfig& config,
                    const registry::Rival& rival) {
  const uint32_t next = config.node.incarnation + 1;
  return absl::StrCat(
      ToString(rival.node), " at ", absl::CEscape(rival.address),
      rival.has_served
          ? " already runs a cluster that was restored or recovered"
          : " was restored or recovered too, and takes precedence because its "
            "node number is lower",
      ". With two clusters, two clients could hold the same lock, so this node "
      "will not "
      "start. Restore on one machine only. To join the other node's cluster as "
      "a new "
      "member, run:",
      MoveAway(config), "\n    ",
      FormatCommand(config, absl::StrCat(" --incarnation=", next)),
      "\n  Start the node, then add it to the cluster:\n    ",
      RegistryctlCommand(config), " member add ", MemberWord(config, next),
      "\n  To replace that cluster instead, stop all its nodes, and repeat the "
      "restore or recovery here.");
}

std::string Explain(const registry::RefusedPeer& refused) {
  // A client states no address of its own.
  if (refused.wrong_port && !refused.node.valid() && !refused.address.empty()) {
    return absl::StrCat("the node at ", absl::CEscape(refused.address),
                        " was restored or recovered, and is checking which "
                        "cluster this node belongs to");
  }
  if (refused.wrong_port && !refused.node.valid()) {
    return "a client connected to the peer port, which is only for nodes; "
           "clients must use the client address (the second address in each "
           "entry of the `cluster` setting)";
  }
  if (refused.wrong_port) {
    return absl::StrCat(ToString(refused.node), " at ", refused.address,
                        " connected to the client port instead of the peer "
                        "port: check that its `cluster` setting lists this "
                        "node as N=PEER_ADDRESS/CLIENT_ADDRESS");
  }
  std::string who =
      absl::StrCat(ToString(refused.node), " at ", refused.address);
  if (refused.other_token) {
    return who +
           " was rejected: it has a different cluster_token. All nodes of a "
           "cluster need the same token";
  }
  switch (refused.refusal) {
    case Refusal::kOtherDisk:
      return who +
             " was rejected: its data directory is not the one with which it "
             "joined the cluster. That node's diagnostic log explains how "
             "to rejoin";
    case Refusal::kStranger:
      return who +
             " was rejected: it is not a member, and was formatted to start a "
             "new cluster. That node's diagnostic log explains how to join";
    case Refusal::kOtherCluster:
      return who +
             " was rejected: it belongs to another cluster that has the same "
             "cluster_token";
    case Refusal::kTooOld:
      return who +
             " was rejected: its release is too old for this cluster; upgrade "
             "that node";
    case Refusal::kRunsTwice:
      return who +
             " was rejected: it is using a copy of a member's data directory, "
             "and the original member is still running";
    case Refusal::kNone:
      break;
  }
  return who;
}

}  // namespace raregistry::net
