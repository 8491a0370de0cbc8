// registryctl: transfer, member.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/client.h"
#include "net/config/cluster_list.h"
#include "net/runtime/event_loop.h"
#include "registry/protocol/members.h"
#include "registry/text/members.h"
#include "registry/text/results.h"
#include "tools/ctl/progress.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

using raft::MemberChange;
using raft::Standing;
using registry::MemberStatus;

// What the words after `member` ask for; the error is wrong usage.
// `added` gets the node of `add` and `replace`.
absl::StatusOr<std::vector<MemberChange>> ChangesOf(
    const Invocation& ctl, bool learner, std::optional<MemberStatus>* added) {
  const std::string& verb = ctl.word(0);
  const bool adds = verb == "add" || verb == "replace";
  const size_t wanted = verb == "replace" ? 3 : 2;
  if (!adds && verb != "promote" && verb != "demote" && verb != "remove") {
    return absl::InvalidArgumentError(
        "unknown subcommand " + Shown(verb) +
        "; expected add, promote, demote, remove or replace");
  }
  if (ctl.words() != wanted) {
    return absl::InvalidArgumentError("member " + verb + " takes " +
                                      (wanted == 3 ? "two nodes" : "one node"));
  }
  MemberChange change;
  if (adds) {
    const absl::StatusOr<std::vector<MemberStatus>> member =
        net::ParseCluster(ctl.word(wanted - 1));
    if (!member.ok()) return member.status();
    if (member->size() != 1) {
      return absl::InvalidArgumentError("only one node can be added at a time");
    }
    *added = member->front();
    change = {.node = member->front().node,
              .to = Standing::kLearner,
              .promote = !learner,
              .contact = registry::ContactOf(member->front())};
  } else {
    const absl::StatusOr<raft::NodeId> node = ParseNode(ctl.word(1));
    if (!node.ok()) return node.status();
    change.node = *node;
    if (verb == "promote") change.to = Standing::kVoter;
    if (verb == "demote") change.to = Standing::kLearner;
  }
  if (verb == "replace") {
    const absl::StatusOr<raft::NodeId> old = ParseNode(ctl.word(1));
    if (!old.ok()) return old.status();
    change.replaces = *old;
  }
  return std::vector<MemberChange>{change};
}

// The member that `node` names. The leader accepts a plain number for an
// incarnation that it has assigned.
const MemberStatus* NamedMember(raft::NodeId node,
                                const std::vector<MemberStatus>& members) {
  const auto found =
      std::ranges::find_if(members, [node](const MemberStatus& member) {
        return member.node == node ||
               (node.incarnation == 1 && member.node.slot == node.slot);
      });
  return found == members.end() ? nullptr : &*found;
}

// The member that keeps `change` from using its peer address, or null. Another
// incarnation of the node may have the address, and so may the node that it
// replaces.
const MemberStatus* AddressHolder(const MemberChange& change,
                                  const std::string& address,
                                  const std::vector<MemberStatus>& members) {
  const MemberStatus* holder = nullptr;
  if (registry::IsWildcard(address)) return holder;
  for (const MemberStatus& member : members) {
    if (!net::IsSameAddress(member.peer_address, address)) continue;
    if (member.node == change.node) return nullptr;  // The change is repeated.
    if (member.node.slot != change.node.slot &&
        &member != NamedMember(change.replaces, members)) {
      holder = &member;
    }
  }
  return holder;
}

// Asks for the members, and says why `added` cannot become one of them.
std::optional<registry::Failure> CheckAddressIsFree(net::BlockingClient* client,
                                                    const MemberChange& change,
                                                    const MemberStatus& added) {
  const registry::CallResult result =
      client->Call(registry::ChangeMembersRequest{});
  if (const auto* failure = std::get_if<registry::Failure>(&result)) {
    return *failure;
  }
  const MemberStatus* holder =
      AddressHolder(change, added.peer_address,
                    std::get<registry::ChangeMembersReply>(result).members);
  if (holder == nullptr) return std::nullopt;
  const std::string name = raft::ToString(holder->node);
  return registry::Failure{
      .error = registry::Error::kConflict,
      .detail =
          absl::StrCat(name, " has the peer address ", holder->peer_address,
                       "; use another address, or `member replace ",
                       name.substr(1), " ...`")};
}

std::string StandingText(const MemberStatus& member) {
  if (member.before != member.after) {
    return std::string(ToString(member.before)) + " -> " +
           std::string(ToString(member.after));
  }
  return std::string(ToString(member.after)) +
         (member.promote ? ", will vote" : "");
}

void Print(const Invocation& ctl, const registry::ChangeMembersReply& reply) {
  if (ctl.json()) {
    JsonWriter json;
    registry::Write(reply, &json);
    return PrintJson(&json);
  }
  std::vector<std::vector<std::string>> rows = {
      {"NODE", "STANDING", "PEER ADDRESS", "CLIENT ADDRESS"}};
  for (const MemberStatus& member : reply.members) {
    rows.push_back({raft::ToString(member.node), StandingText(member),
                    Shown(member.peer_address), Shown(member.client_address)});
  }
  PrintTable(rows);
}

// Nobody is on the way to vote.
bool Settled(const registry::ChangeMembersReply& reply) {
  return std::none_of(
      reply.members.begin(), reply.members.end(),
      [](const MemberStatus& member) { return member.promote; });
}

// Whether N was a member before `replace OLD N`: then nothing replaces OLD.
bool NothingReplaces(const MemberChange& change,
                     const registry::ChangeMembersReply& reply) {
  const MemberStatus* added = NamedMember(change.node, reply.members);
  const MemberStatus* old = NamedMember(change.replaces, reply.members);
  return old != nullptr && old != added && added != nullptr &&
         !added->promote && added->before == added->after;
}

// Why `--wait` has given up. The usual slip is a number without its
// incarnation: the cluster then waits for n3, while n3.2 runs at that address.
void SayWhoDoesNotVote(const registry::ChangeMembersReply& reply) {
  for (const MemberStatus& member : reply.members) {
    if (!member.promote) continue;
    const std::string node = raft::ToString(member.node);
    std::fprintf(
        stderr,
        "registryctl member: %s is not a voter yet.\n  If it is still catching "
        "up, keep waiting with `registryctl member --wait`.\n  Otherwise, "
        "check that the node at %s is running and that its diagnostic log\n  "
        "identifies it as %s. If the log shows a different node number, add "
        "the node again\n  with that number, and run `registryctl member "
        "remove %s`.\n",
        node.c_str(), Shown(member.peer_address).c_str(), node.c_str(),
        node.substr(1).c_str());
  }
}

// A change of members or a transfer waits for several syncs, and is never
// repeated after a silence.
registry::ClientOptions PatientOptions(const Invocation& ctl) {
  registry::ClientOptions options = ctl.ReadOptions();
  options.attempt_timeout = raft::Millis(12'000);
  return options;
}

// To change nothing is to ask: the leader answers when nothing is under way.
registry::CallResult AskUntilSettled(net::BlockingClient* client,
                                     raft::Time until) {
  constexpr auto kPause = std::chrono::milliseconds(50);
  Progress progress;
  const raft::Time begun = net::Now();
  while (true) {
    registry::CallResult result =
        client->Call(registry::ChangeMembersRequest{});
    const auto* reply = std::get_if<registry::ChangeMembersReply>(&result);
    const bool settled = reply != nullptr && Settled(*reply);
    if (settled || net::Now() >= until) return result;
    progress.Show([&] {
      std::string text;
      for (const MemberStatus& member :
           reply != nullptr ? reply->members : std::vector<MemberStatus>()) {
        if (member.promote) {
          absl::StrAppend(&text, raft::ToString(member.node),
                          " is catching up before it becomes a voter; ");
        }
      }
      const int64_t seconds = (net::Now() - begun).value() / 1'000'000;
      return absl::StrCat(text, seconds, " s");
    });
    std::this_thread::sleep_for(kPause);
  }
}

}  // namespace

int RunMember(Invocation* ctl) {
  bool learner = false;
  bool wait = false;
  ctl->flags().Switch("learner", &learner,
                      "with `add`, keep the new node as a non-voting learner");
  ctl->flags().Switch(
      "wait", &wait,
      "wait until joining nodes have caught up and become voters");
  if (auto code = ctl->Parse(0, 3)) return *code;
  registry::ChangeMembersRequest request;
  std::optional<MemberStatus> added;
  if (ctl->words() > 0 && !(ctl->words() == 1 && ctl->word(0) == "list")) {
    auto changes = ChangesOf(*ctl, learner, &added);
    if (!changes.ok()) {
      return ctl->Usage(std::string(changes.status().message()));
    }
    request.changes = *std::move(changes);
  }
  const raft::Time until = net::Now() + ctl->timeout();
  net::BlockingClient client({.client = PatientOptions(*ctl)});
  if (added.has_value()) {
    const std::optional<registry::Failure> refusal =
        CheckAddressIsFree(&client, request.changes.front(), *added);
    if (refusal.has_value()) {
      return ctl->Report(refusal->error, refusal->detail);
    }
  }
  registry::CallResult result = client.Call(request, until - net::Now());
  if (wait && registry::ErrorOf(result) == registry::Error::kOk) {
    registry::CallResult settled = AskUntilSettled(&client, until);
    // The change has begun, so a failed listing must not look like a refusal.
    if (auto* failure = std::get_if<registry::Failure>(&settled);
        failure != nullptr && !request.changes.empty()) {
      failure->error = registry::Error::kOutcomeUnknown;
    }
    result = std::move(settled);
  }
  if (const auto* failure = std::get_if<registry::Failure>(&result)) {
    return ctl->Report(failure->error, failure->detail);
  }
  const auto& reply = std::get<registry::ChangeMembersReply>(result);
  Print(*ctl, reply);
  if (!request.changes.empty() && NothingReplaces(request.changes[0], reply)) {
    const std::string old = raft::ToString(request.changes[0].replaces);
    std::fprintf(stderr,
                 "registryctl member replace: %s was already a member, so %s "
                 "was not replaced. To remove the old member, run `registryctl "
                 "member remove %s`.\n",
                 raft::ToString(request.changes[0].node).c_str(), old.c_str(),
                 old.substr(1).c_str());
    return kRefused;
  }
  if (!wait || Settled(reply)) return kDone;
  SayWhoDoesNotVote(reply);
  return kNoAnswer;
}

int RunTransfer(Invocation* ctl) {
  if (auto code = ctl->Parse(0, 1)) return *code;
  registry::TransferRequest request;
  if (ctl->words() == 1) {
    const absl::StatusOr<raft::NodeId> to = ParseNode(ctl->word(0));
    if (!to.ok()) return ctl->Usage(std::string(to.status().message()));
    request.to = *to;
  }
  net::BlockingClient client({.client = PatientOptions(*ctl)});
  const registry::CallResult result = client.Call(request);
  if (const auto* failure = std::get_if<registry::Failure>(&result)) {
    return ctl->Report(failure->error, failure->detail);
  }
  const raft::NodeId leader = std::get<registry::TransferReply>(result).leader;
  if (ctl->json()) {
    JsonWriter json;
    registry::WriteTransferred(leader, &json);
    PrintJson(&json);
  } else {
    std::printf("%s is now the leader\n", raft::ToString(leader).c_str());
  }
  return kDone;
}

}  // namespace raregistry::tools::registryctl
