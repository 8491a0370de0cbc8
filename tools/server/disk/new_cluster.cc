#include "tools/server/disk/new_cluster.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <string>
#include <thread>
#include <variant>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "net/client.h"
#include "net/setup/format.h"
#include "net/tls/probe.h"
#include "registry/protocol/members.h"
#include "registry/recovery/lease_wait.h"

namespace raregistry::tools {
namespace {

using registry::MemberStatus;

// The default lease of programs, which may have opened sessions that this state
// does not contain.
constexpr raft::Duration kUsualLease = raft::Millis(10'000);
constexpr raft::Duration kAnswerWait = raft::Millis(1'500);

}  // namespace

std::vector<MemberStatus> UnlistedMembers(const net::RegistrydConfig& config,
                                          const raft::Membership& members) {
  std::vector<MemberStatus> unlisted = registry::StatusOf(members);
  std::erase_if(unlisted, [&](const MemberStatus& member) {
    return std::ranges::any_of(config.cluster, [&](const MemberStatus& listed) {
      return listed.node.slot == member.node.slot;
    });
  });
  return unlisted;
}

void WarnOfUnlisted(const std::vector<MemberStatus>& unlisted,
                    const char* source) {
  if (unlisted.empty()) return;
  std::fflush(stdout);
  absl::FPrintF(
      stderr,
      "warning: the %s lists members that are missing from the `cluster` "
      "setting: %s. At its first start, this node cannot check whether they "
      "were also restored or recovered. If they were, there will be two "
      "clusters, and two clients could hold the same lock. If those machines "
      "belong to this cluster, add them to "
      "`cluster` before you start the node\n",
      source, absl::CEscape(net::FormatCluster(unlisted)));
}

absl::Status RefuseWhileMembersRun(const net::RegistrydConfig& config,
                                   bool own_too) {
  for (const MemberStatus& member : config.cluster) {
    const bool own = member.node.slot == config.node.slot;
    if ((own && !own_too) || member.client_address.empty()) continue;
    const auto listens = [&member] {
      return net::Listens(member.peer_address, kAnswerWait) ||
             net::Listens(member.client_address, kAnswerWait);
    };
    if (!listens()) continue;
    registry::ClientOptions options = net::OneMember(member.client_address);
    options.cluster = raft::ClusterId();  // The variable is for clients.
    net::BlockingClient client({.client = options});
    const registry::CallResult answer =
        client.Call(registry::StatusRequest{}, kAnswerWait);
    const auto* status = std::get_if<registry::StatusReply>(&answer);
    // A member that is well gives no status without TLS or a secret, and would
    // be stopped by the new cluster.
    if (status == nullptr) {
      if (!listens()) continue;  // it was ending
      return absl::FailedPreconditionError(absl::StrCat(
          ToString(member.node), " at ", member.client_address,
          " accepts connections, so it seems to be running; stop it first. To "
          "query its status, this command may need RAREGISTRY_TLS and "
          "RAREGISTRY_SECRET_FILE. If another program listens at that address, "
          "give this member a different address in --cluster"));
    }
    if (status->node.slot != member.node.slot) continue;
    const std::string who = absl::StrCat(ToString(status->node), " at ",
                                         member.client_address, " is running");
    if (status->leader.valid()) {
      return absl::FailedPreconditionError(
          absl::StrCat(who,
                       ", and its cluster has a leader, so no recovery is "
                       "needed. To replace a node that has lost its disk, use "
                       "`registryctl member replace`"));
    }
    return absl::FailedPreconditionError(absl::StrCat(
        who,
        ". Stop that node and run `registryd recover` on its data directory "
        "too. The command prints a rank that shows how up to date a disk is; "
        "recover from the disk with the highest rank"));
  }
  return absl::OkStatus();
}

void WaitForLeases(const registry::StateMachine& state) {
  const int64_t seconds =
      registry::LeaseWait(state, kUsualLease).value() / 1'000'000 + 1;
  std::fflush(stdout);
  absl::FPrintF(
      stderr,
      "waiting %d s for all leases to expire, because programs may still "
      "assume that they hold their names. If all members have already been "
      "down for longer than that, you can skip the wait with --now\n",
      seconds);
  std::this_thread::sleep_for(std::chrono::seconds(seconds));
}

registry::NewCluster NewClusterOf(const net::RegistrydConfig& config,
                                  raft::Index last) {
  // No two beginnings share a second.
  const auto second =
      std::chrono::ceil<std::chrono::seconds>(std::chrono::system_clock::now());
  std::this_thread::sleep_until(second);
  const auto now = static_cast<uint64_t>(second.time_since_epoch().count());
  if (!registry::ClockIsPast(last, now)) {
    absl::FPrintF(
        stderr,
        "warning: the clock of this machine (%s) is earlier than the time at "
        "which this data was last restored or recovered. New fencing tokens "
        "will still be higher than the existing ones, but if you later restore "
        "a different backup, tokens may go backward\n",
        TimeText(static_cast<std::time_t>(now)));
  }
  return {.disk = net::AnyDisk(),
          .unix_seconds = now,
          .contact = registry::ContactOf(*net::OwnMember(config))};
}

std::string TimeText(std::time_t time) {
  std::tm parts{};
  char text[32];
  gmtime_r(&time, &parts);
  return {text,
          std::strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S UTC", &parts)};
}

}  // namespace raregistry::tools
