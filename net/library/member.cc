// Implements the exported functions for a Member (raregistry/member_inline.h).
#include <raregistry/client.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "net/config/sources.h"
#include "net/config/variables.h"
#include "net/library/endpoints.h"
#include "net/library/member_log.h"
#include "net/library/memory_cluster.h"
#include "net/library/protobuf_check.h"
#include "net/library/result.h"
#include "net/library/server_threads.h"
#include "net/library/settings.h"
#include "net/library/worker.h"
#include "net/member/embedded_node.h"
#include "net/member/facts.h"
#include "net/member/start.h"
#include "registry/text/secret_text.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

struct MemberSettings {
  net::MemberSources sources;
  MemberLog::Callback log;
};

struct Member {
  const pid_t process = getpid();
  // The thread shares these three, because it outlives the Member if a disk
  // hangs.
  std::shared_ptr<MemberLog> log;
  std::shared_ptr<net::EmbeddedNode> node;
  std::shared_ptr<Offer> offer;
  std::thread thread;
  std::shared_ptr<MemoryCluster> memory;
};

namespace {

Answer AnswerOf(const net::MemberState& state) {
  using Kind = net::MemberState::Kind;
  const std::string message =
      registry::HideSecrets(net::OnOneLine(state.message));
  switch (state.kind) {
    case Kind::kRuns:
      return {};
    case Kind::kWaits:
      return Problem(Code::kWaiting, message);
    case Kind::kNoNode:
      return Problem(Code::kNotFound, message);
    case Kind::kRefused:
      return Problem(Code::kInvalid, message);
    case Kind::kFailed:
      break;
  }
  return Problem(Code::kUnavailable, message);
}

EndpointChoice ChoiceOf(const net::MemberPlan& plan) {
  if (plan.role != net::MemberRole::kRefused) {
    return {.endpoints = plan.endpoints,
            .refusal = plan.client_refusal,
            .is_default = plan.development};
  }
  return {.refusal = registry::HideSecrets(net::RefusalOf(plan))};
}

// `other`: the offer of the newest Member before this one, or null.
void MakeOffer(Member* member, std::shared_ptr<Offer> other) {
  const net::MemberPlan& plan = member->node->plan();
  if (plan.follows_member) {
    member->offer = std::move(other);
    return;
  }
  const EndpointChoice choice = ChoiceOf(plan);
  std::function<void()> settle;
  if (plan.development) {  // Another user's cluster may have the address.
    settle = [node = member->node, process = member->process] {
      if (process == getpid()) node->WaitForStart();
    };
  }
  member->offer = std::make_shared<Offer>(std::move(settle));
  member->offer->Set(choice);
  if (choice.refusal.empty() && !choice.is_default && HasDefaultClient()) {
    member->log->Write(
        net::Severity::kError,
        "A Client was constructed before this Member, so it uses the "
        "development cluster instead of this Member's cluster. As a result, a "
        "lock can have two holders. Construct the Member before any Client.");
  }
}

void StartMember(Member* member) {
  const net::MemberPlan& plan = member->node->plan();
  if (plan.role == net::MemberRole::kMemory) {
    std::string trouble;
    member->memory = MemoryCluster::Open(plan.endpoints.front(), &trouble);
    if (member->memory == nullptr) {
      member->node->Fail("The in-memory cluster could not start: " + trouble +
                         ".");
    }
  } else if (member->node->needs_thread()) {
    // The node receives none of the program's signals, and SIGPIPE and SIGXFSZ
    // become errors of the calls that cause them.
    sigset_t all;
    sigfillset(&all);
    member->thread = StartThread(
        "rareg-node", all, [node = member->node, offer = member->offer] {
          node->Run(
              [&](const net::MemberPlan& now) { offer->Set(ChoiceOf(now)); });
        });
    if (!member->thread.joinable()) {
      member->node->Fail(
          "The node could not create its thread. Check the limits of the "
          "process (ulimit -u).");
    }
  }
}

}  // namespace

MemberSettings* NewMemberSettings() noexcept { return new MemberSettings; }
void SetMemberKey(MemberSettings* settings, std::string_view key,
                  std::string_view value) noexcept {
  settings->sources.options[std::string(key)] = value;
}
void SetMemberFile(MemberSettings* settings, std::string_view path) noexcept {
  settings->sources.file = path;
}
void SetMemberLog(MemberSettings* settings,
                  void (*log)(void*, int, std::string_view),
                  std::shared_ptr<void> context) noexcept {
  settings->log = [log, context = std::move(context)](int level,
                                                      std::string_view text) {
    log(context.get(), level, text);
  };
}

Member* OpenMember(MemberSettings* settings) noexcept {
  const std::unique_ptr<MemberSettings> taken(settings);
  net::MemberSources& sources = taken->sources;
  sources.environment = net::ReadEnvironment();
  sources.endpoints = SplitEndpoints(EndpointsVariable());
  sources.cluster_variable_empty = ClusterVariable() == "";
  std::shared_ptr<Offer> other = NewestOffer();
  sources.other_member = other != nullptr && !other->choice().is_default;
  if (!taken->log) sources.default_log_level = MemberLog::kQuietLevel;
  const std::string unusable = net::WhyProtobufIsUnusable();
  const absl::StatusOr<net::MemberFacts> facts =
      unusable.empty() ? net::ReadMemberFacts(sources)
                       : absl::InvalidArgumentError(unusable);
  auto member = std::make_unique<Member>();
  member->log = std::make_shared<MemberLog>(
      std::move(taken->log),
      facts.ok() ? facts->config.log_level : sources.default_log_level);
  for (const std::string& warning :
       net::WarningsOfVariables(sources.environment, net::NodeVariables())) {
    member->log->Write(net::Severity::kWarning, warning);
  }
  member->node = std::make_shared<net::EmbeddedNode>(
      facts, net::Log(std::bind_front(&MemberLog::Write, member->log)));
  MakeOffer(member.get(), std::move(other));
  if (member->node->plan().role != net::MemberRole::kMemory) {
    AddPossibleNode(member.get(), [node = member->node] {
      return node->state().kind != net::MemberState::Kind::kNoNode;
    });
  }
  StartMember(member.get());
  PublishOffer(member->offer);
  return member.release();
}

// A forked child has none of the threads, and their mutexes may be locked.
void CloseMember(Member* member) noexcept {
  if (member->process != getpid()) return;
  WithdrawOffer(member->offer);
  if (member->thread.joinable()) {
    if (member->node->Stop()) {
      member->thread.join();
    } else {
      member->log->Write(
          net::Severity::kWarning,
          "The node did not stop in time. Its data directory stays locked "
          "until the node stops or the process exits.");
      member->thread.detach();
    }
  }
  RemovePossibleNode(member);
  member->log->Finish();
  delete member;
}

bool WaitForMember(const Member* member, int64_t timeout) noexcept {
  if (member->process != getpid()) return false;
  const LibraryWait waiting;
  if (timeout >= kTimeoutMaxMs) return member->node->WaitUntilReady({});
  return member->node->WaitUntilReady(
      std::chrono::milliseconds(std::max<int64_t>(timeout, 0)));
}

const Answer* ErrorOfMember(const Member* member) noexcept {
  if (member->process == getpid()) {
    return new Answer(AnswerOf(member->node->state()));
  }
  return new Answer(Problem(Code::kUnavailable,
                            "This Member belongs to the parent process and "
                            "does not run a node in a forked child. Construct "
                            "the Member after fork() or daemon()."));
}

std::string_view EndpointsOfMember(const Member* member) noexcept {
  return member->offer->text();
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
