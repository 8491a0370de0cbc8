#include "tools/ctl/guard/guard.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "net/client.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/program_life.h"
#include "net/runtime/tcp_transport.h"
#include "net/tls/secrets.h"
#include "net/tls/tls_gate.h"
#include "raft/base/check.h"
#include "registry/program/program_link.h"
#include "registry/text/plain_detail.h"
#include "tools/common/ctl_basics.h"
#include "tools/ctl/guard/descendants.h"
#include "tools/ctl/guard/enclosing_lock.h"
#include "tools/ctl/guard/guard_report.h"
#include "tools/ctl/guard/helper_process.h"
#include "tools/ctl/guard/instance_name.h"

namespace raregistry::tools::registryctl {
namespace {

using raft::Millis;
using registry::Error;

constexpr registry::HeldId kHeld{1};
// The interval between two checks of the processes and the lease.
constexpr raft::Duration kGuardLook = Millis(50);
// The delay before the guard reports what it is waiting for, and the interval
// between two lookups of the holder.
constexpr raft::Duration kAsk = Millis(1'000);
// This variable lists the names held for a command and its enclosing commands,
// as CLUSTER:SESSION:PROCESS, separated by spaces.
constexpr char kHeldVariable[] = "RAREGISTRY_HELD";
constexpr char kUnchecked[] =
    "the helper process that ran the check was killed";
constexpr char kWardenKilled[] = "the helper process command-warden was killed";

// Other programs end a session when the processes in its life have exited. The
// guard's own life would therefore not do for a singleton:
//   1. The guard is killed, and the warden has not yet killed the command.
//   2. Another `run` on this machine finds the guard gone, and takes the name.
// See net/runtime/program_life.cc for the format.
std::string LifeWith(const Warden& warden) {
  std::string own;
  std::string other;
  if (!absl::WebSafeBase64Unescape(net::OwnLife(), &own) || own.empty() ||
      !absl::WebSafeBase64Unescape(warden.life, &other) || other.empty()) {
    return "";
  }
  // Both begin with the same system.
  return absl::WebSafeBase64Escape(own + other.substr(sizeof(uint64_t)));
}

// The process that holds the name.
class Guard {
 public:
  Guard(const GuardedCommand& command, const Origin& origin,
        const Warden& warden, int parent, int news, Launcher* launcher,
        Checker* checker)
      : command_(command),
        first_process_(origin.process == 1),
        warden_(warden.process),
        parent_(parent),
        news_(news),
        launcher_(launcher),
        checker_(checker),
        transport_(&loop_, {.gates = {.dialled = net::TlsOfEnvironment()},
                            .secret = net::SecretOfEnvironment}),
        link_({OptionsOf(command, warden), {}}, &transport_, net::Now(),
              [this](const registry::ProgramEffect& effect) {
                OnEffect(effect);
              }),
        turns_(&link_) {
    CHECK(transport_.Start(&turns_).ok());   // it opens no port
    loop_.OnSignals({SIGCHLD}, [](int) {});  // only wakes the loop
    const char* held = std::getenv(kHeldVariable);
    if (held != nullptr) around_ = held;
  }

  void Run(registry::RegistryKind kind) {
    registry::HoldName hold{.held = kHeld,
                            .registry = command_.registry,
                            .kind = kind,
                            .key = command_.key,
                            .value = command_.value,
                            .deadline = raft::Time::Never(),
                            .lock = command_.lock,
                            .waits = kind == registry::RegistryKind::kUnique};
    const raft::Time begun = net::Now();
    // An enclosing command may hold the name, so check the holder immediately.
    ask_at_ = around_.empty() ? begun + kAsk : begun;
    tell_at_ = begun + kAsk;
    if (command_.timeout == raft::Duration(0)) {
      hold.waits = false;
      hold.deadline = begun + command_.client.deadline;
      ask_at_ = raft::Time::Never();
    } else if (command_.timeout.has_value()) {
      hold.deadline = begun + *command_.timeout;
    }
    hold_ = hold;
    if (checker_ == nullptr) loop_.Post([this] { link_.Do(hold_); });
    while (!checker_ && !held_ && !result_.has_value() && !ParentHasGone() &&
           !WardenHasGone()) {
      LookUpHolder();
      Turn();
    }
    ask_at_ = raft::Time::Never();
    if (WardenHasGone()) {
      result_ = {kNotStarted, std::string(kWardenKilled) +
                                  ", so the command was not started"};
    } else if ((held_ || (checker_ && !ParentHasGone())) && Start()) {
      while (Reap()) {
        if (instance_.has_value()) TendInstance();
        if (!ending_) ending_ = WhyEnd();
        if (ending_) End();
        ReportLease();
        LookUpHolder();
        PublishRemainingProcess();
        Turn();
      }
    }
    GiveBack();
  }

 private:
  struct Result {
    int code = GuardReport::kAsCommand;
    std::string text;
  };

  static registry::ClientOptions OptionsOf(const GuardedCommand& command,
                                           const Warden& warden) {
    registry::ClientOptions options = net::WithEntropy(command.client);
    options.life = net::OwnLife();  // A lock's session includes none.
    if (!command.own_key && !command.lock) {
      options.life = LifeWith(warden);
      // The longer life must fit into the nonce. 88 random bits remain.
      options.nonce = options.nonce.substr(0, 22);
    }
    options.read_identities = true;  // Messages name the holder's program.
    return options;
  }

  bool unique() const { return hold_.kind == registry::RegistryKind::kUnique; }

  void Turn() { loop_.Turn(net::Now() + kGuardLook); }

  void TendInstance() {
    instance_->Tend(/*stops=*/ending_);
    if (instance_->TakeRemoval()) OnLost({});
    if (!instance_->registered()) lapsed_ = false;
  }

  // Sends the final result to registryctl. Later calls have no effect.
  void Return(const Result& result) {
    if (std::exchange(returned_, true)) return;
    Tell(news_, GuardReport::Kind::kReturn, result.code, result.text);
  }

  // Releases the name. If no process of the command is left, this happens
  // before registryctl returns, because its caller may want the name next, and
  // because all processes of a container die with the first process. A hung
  // member delays registryctl by a second. The guard then tries other members
  // until the lease expires.
  void GiveBack() {
    const raft::Time now = net::Now();
    loop_.Post([this, now] {
      link_.Do(registry::EndProgram{
          now + std::max(kEndTimeout, command_.client.session_ttl)});
    });
    Turn();
    while (!link_.program().ended()) {
      if (net::Now() - now >= kEndTimeout) Return(result_.value_or(Result{}));
      Turn();
    }
    Return(result_.value_or(Result{}));
  }

  void OnEffect(const registry::ProgramEffect& effect) {
    if (instance_.has_value() && instance_->OnEffect(effect)) return;
    if (const auto* seen = std::get_if<registry::SessionSeen>(&effect)) {
      if (seen->of_locks == command_.lock) {
        valid_until_ = seen->valid_until;
        leased_session_ = seen->session;
      }
      if (seen->of_locks && seen->session != registry::SessionId()) {
        lock_sessions_.insert(seen->session);
      }
    } else if (const auto* held = std::get_if<registry::NameHeld>(&effect)) {
      held_ = true;
      session_ = held->session;
      token_ = held->token;
    } else if (const auto* judge =
                   std::get_if<registry::JudgeProgram>(&effect)) {
      link_.Do(
          registry::ProgramJudged{judge->session, net::IsGone(judge->life)});
    } else if (const auto* lost = std::get_if<registry::NameLost>(&effect)) {
      lost->was_held ? OnLost(*lost) : OnRefused(*lost);
    } else if (const auto* answer =
                   std::get_if<registry::RequestCompleted>(&effect)) {
      OnAnswer(answer->result);
    } else if (const auto* warning =
                   std::get_if<registry::EndpointsDisagree>(&effect)) {
      Tell(news_, GuardReport::Kind::kSays, 0, "warning: " + warning->text);
    }
  }

  void OnRefused(const registry::NameLost& lost) {
    if (result_.has_value()) return;
    if (lost.error == Error::kKindMismatch && !command_.lock && unique()) {
      hold_.kind = registry::RegistryKind::kDuplicate;
      hold_.waits = false;
      ++hold_.held;
      return link_.Do(hold_);
    }
    const bool taken = lost.error == Error::kAlreadyRegistered;
    std::string text(ToString(lost.error));
    const std::string plain = registry::PlainDetail(lost.error, lost.detail);
    if (!plain.empty()) text += ": " + Shown(plain);
    if (taken && lost.holder.has_value()) {
      text = HolderText(*lost.holder, lost.identity);
    } else if (const std::string trouble = Trouble(); !trouble.empty()) {
      text += "; " + trouble;
    }
    result_ = {taken ? kNotFree : kNotStarted,
               Shown(command_.key) +
                   (taken ? " did not become free before the timeout: "
                          : " could not be acquired: ") +
                   text};
  }

  // An operator who removes a service's name wants to stop new callers. The
  // service may finish its work, as long as no other program holds the name. A
  // removed lock, however, is free for the next holder.
  void OnLost(const registry::NameLost& lost) {
    given_up_ = true;
    if (!unique()) {
      return Tell(news_, GuardReport::Kind::kSays, 0,
                  Shown(command_.key) +
                      " is no longer registered; the command keeps running");
    }
    if (command_.lock || lost.holder.has_value() ||
        lost.error == Error::kNotOwner) {
      lost_ = true;
      return;
    }
    removed_ = true;
    ask_at_ = net::Now();
    Tell(news_, GuardReport::Kind::kSays, 0,
         Shown(command_.key) +
             " was unregistered by an operator; the command keeps running "
             "unless another program registers the name");
  }

  // The command of `run` outlasts its lease, but callers may no longer find it.
  void ReportLease() {
    if (command_.lock || ending_ || given_up_ || returned_) return;
    if (instance_.has_value() && !instance_->registered()) return;
    const bool lapsed =
        leased_session_ != session_ || net::Now() >= valid_until_;
    if (std::exchange(lapsed_, lapsed) == lapsed) return;
    Tell(news_, GuardReport::Kind::kSays, 0,
         Shown(command_.key) +
             (lapsed ? " may no longer be registered, because its lease could "
                       "not be renewed; the command keeps running"
                     : " is registered again"));
  }

  static std::string HolderText(const registry::Registration& holder,
                                const registry::ProgramIdentity& identity) {
    return "held by " + ShownHolder(holder.pid, identity) + " with the value " +
           ShownValue(holder.value);
  }

  // The last connection errors; empty if there were none.
  std::string Trouble() const {
    return registry::PlainDetail(Error::kOk,
                                 link_.program().client().trouble());
  }

  void LookUpHolder() {
    const raft::Time now = net::Now();
    if (now < ask_at_) return;
    ask_at_ = raft::Time::Never();  // until the response arrives
    loop_.Post([this, now] {
      link_.Do(registry::AskAboutName{
          .question = registry::QuestionId(++questions_),
          .registry = command_.registry,
          .key = command_.key,
          .body = registry::ReadOperation(
              registry::Lookup{command_.registry, command_.key}),
          .deadline = now + kAsk});
    });
  }

  void OnAnswer(const registry::CallResult& result) {
    const raft::Time now = net::Now();
    const auto* reply = std::get_if<registry::ReadReply>(&result);
    const registry::Registration* holder =
        reply != nullptr && !reply->registrations.empty() && unique()
            ? &reply->registrations.front()
            : nullptr;
    if (removed_) {
      if (holder != nullptr) lost_ = true;
      ask_at_ = now + kAsk;
      return;
    }
    if (held_ || result_.has_value()) return;
    if (holder != nullptr && IsAround(holder->pid)) {
      result_ = {kNotStarted,
                 Shown(command_.key) +
                     " is already held by an enclosing `registryctl lock` or "
                     "`registryctl run`, so waiting for it would deadlock"};
      return;
    }
    ask_at_ = std::max(now + kAsk, tell_at_);
    if (now < tell_at_) return;
    if (holder != nullptr) {
      Tell(news_, GuardReport::Kind::kSays, 0,
           "waiting for " + Shown(command_.key) + ", " +
               HolderText(*holder,
                          IdentityOf(reply->identities, holder->pid.session)));
      ask_at_ = raft::Time::Never();
    } else if (reply == nullptr && !std::exchange(told_trouble_, true)) {
      Tell(news_, GuardReport::Kind::kSays, 0,
           "waiting for " + Shown(command_.key) +
               ", but the cluster is not responding; " + Trouble());
    }
  }

  std::string HeldText(const registry::Pid& pid) const {
    return std::to_string(link_.cluster().value()) + ":" + ShownPid(pid);
  }
  bool IsAround(const registry::Pid& pid) const {
    return (" " + around_ + " ").find(" " + HeldText(pid) + " ") !=
           std::string::npos;
  }

  int ParentEvents() const {
    pollfd parent{.fd = parent_, .events = POLLIN, .revents = 0};
    return poll(&parent, 1, 0) > 0 ? parent.revents : 0;
  }
  bool ParentHasGone() const { return ParentEvents() != 0; }
  // The state of the command cannot tell this: SIGKILL to the process group
  // ends the command too, but not its children in other groups.
  bool ParentWasKilled() const { return ParentEvents() == POLLHUP; }
  bool WardenHasGone() const { return getppid() != warden_; }

  // This must match Program::WantSessionFor and Client::NonceOf.
  std::string LockNonce() const {
    std::string nonce = link_.program().client().options().nonce + "+";
    if (lock_sessions_.size() == 1) return nonce;
    return nonce + "~" + std::to_string(lock_sessions_.size() - 1);
  }

  std::vector<std::string> Variables() const {
    if (checker_ != nullptr) return {"RAREGISTRY_TOKEN"};
    const std::string held = HeldText({session_, hold_.held.value()});
    std::vector<std::string> variables = {
        "RAREGISTRY_TOKEN=" + std::to_string(token_.value()),
        std::string(kHeldVariable) + "=" +
            (around_.empty() ? held : around_ + " " + held)};
    if (command_.lock) {
      variables.push_back(WithEnclosingLock(
          command_.registry, command_.key,
          {link_.cluster().value(), token_.value(), LockNonce()}));
    }
    return variables;
  }

  // The command inherits the terminal, files and process group of registryctl.
  bool Start() {
    if (!unique() || command_.own_key) {
      instance_.emplace(command_, hold_, session_, &loop_, &link_, checker_,
                        news_);
    }
    // Notify registryctl first. Otherwise the command could announce that it
    // runs, and registryctl would treat a SIGHUP for it as the end of its wait.
    if (launcher_->process() != 0) {
      launcher_->JoinGroup();
      Tell(news_,
           instance_ ? GuardReport::Kind::kStartedInstance
                     : GuardReport::Kind::kStarted,
           launcher_->process());
    }
    const int error = launcher_->Begin(Variables());
    // Close the guard's copies, so that an output pipe ends with the command.
    const int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
    for (const int file : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
      dup2(nothing, file);
    }
    if (error == 0) {
      child_ = launcher_->process();
      if (checker_ != nullptr) checker_->Begin();
      return true;
    }
    result_ = {
        error == ENOENT ? kNoSuchCommand : kCannotRun,
        "cannot run " + Shown(command_.argv[0]) + ": " + std::strerror(error)};
    return false;
  }

  // Reaps exited processes. Returns false if the command has no process left.
  bool Reap() {
    int status = 0;
    while (true) {
      const pid_t ended = waitpid(-1, &status, WNOHANG);
      if (ended == 0) break;
      if (ended < 0) {
        // Report the loss only now, because the caller may assume that no
        // process of the command is still running.
        if (name_is_gone_) {
          result_ = {kNameLost, WhyLost() + ", so the command was stopped"};
        }
        return false;
      }
      if (ended == named_) named_ = 0;
      if (ended != child_) continue;
      child_ = 0;
      Tell(news_, GuardReport::Kind::kEnded, status);
    }
    // Processes that the command left behind continue without registryctl.
    if (child_ == 0 && !name_is_gone_ && !first_process_ && !result_) {
      Return({});
    }
    return true;
  }

  std::string WhyLost() const {
    std::string why = lost_ ? "it was unregistered, or another program holds it"
                            : "its lease could not be renewed";
    if (!lost_ && !Trouble().empty()) why += "; " + Trouble();
    return "the name " + Shown(command_.key) + " was lost (" + why + ")";
  }

  raft::Duration Left() const { return valid_until_ - net::Now(); }
  raft::Duration Tenth() const {
    return raft::Duration(command_.client.session_ttl.value() / 10);
  }

  // Under a lock, the command gets SIGTERM when a third of the lease is left,
  // and SIGKILL when a tenth is left.
  bool WhyEnd() {
    const raft::Duration lease = command_.client.session_ttl;
    name_is_gone_ =
        lost_ || (command_.lock && Left() < raft::Duration(lease.value() / 3));
    if (instance_.has_value() && instance_->unchecked()) killed_ = kUnchecked;
    if (WardenHasGone()) killed_ = kWardenKilled;
    if (!killed_.empty()) {
      result_ = {kNameLost, killed_ + ", so the command was stopped too"};
    }
    const bool abandoned = !killed_.empty() || ParentWasKilled();
    // When the first process of a container exits, the kernel kills all others.
    // The guard would die before it could release the name.
    const bool last = child_ == 0 && first_process_;
    if (!name_is_gone_ && !abandoned && !last) return false;
    kill_at_ = net::Now();
    if (last) return true;
    kill_at_ = kill_at_ + kStopPatience;
    descendants_.Signal(SIGTERM, child_);
    descendants_.Signal(SIGCONT, child_);  // a stopped process cannot exit
    return true;
  }

  void End() {
    const raft::Time now = net::Now();
    if (command_.lock && (lost_ || Left() < Tenth())) {
      kill_at_ = std::min(kill_at_, now);
    }
    if (now < kill_at_ || now < kill_again_at_) return;
    std::vector<pid_t> left = descendants_.Signal(SIGKILL, child_);
    // Processes of other users cannot be killed. The others no longer run, but
    // a busy machine may need a moment to remove them.
    if (left.empty() && now - kill_at_ < kStopPatience) return;
    kill_again_at_ = now + kAsk;
    if (returned_) return;
    // The kernel ends the rest when the first process of a container exits.
    if (!name_is_gone_ && !result_.has_value()) return Return({});
    if (left.empty()) left = descendants_.Find(child_);
    Return({kNameLost, NotStoppedText(name_is_gone_ ? WhyLost() : killed_, left,
                                      name_is_gone_)});
  }

  // Stores a process ID in the value, so that `list locks` shows which process
  // keeps a lock from being released.
  void PublishRemainingProcess() {
    if (command_.host.empty() || named_ != 0 || lost_ || !ParentHasGone()) {
      return;
    }
    const std::vector<pid_t> left = descendants_.Find(child_);
    named_ = left.empty() ? getpid() : left.front();
    loop_.Post([this] {
      link_.Do(registry::UpdateName{
          kHeld, command_.host + ":" + std::to_string(named_)});
    });
  }

  const GuardedCommand& command_;
  registry::HoldName hold_;
  std::set<registry::SessionId> lock_sessions_;  // including those that ended
  const bool first_process_;  // registryctl is process 1 of a container
  const pid_t warden_;
  const int parent_;
  const int news_;
  Launcher* const launcher_;
  Checker* const checker_;
  const Descendants descendants_;
  net::EventLoop loop_;
  net::TcpTransport transport_;
  registry::ProgramLink link_;
  net::TurnAdapter<registry::ProgramLink> turns_;
  std::optional<InstanceName> instance_;  // unless the command is a singleton
  std::string around_;     // the inherited value of RAREGISTRY_HELD
  bool given_up_ = false;  // the name will not be registered again
  bool lapsed_ = false;    // as ReportLease last said
  registry::SessionId leased_session_;  // to which valid_until_ applies
  raft::Time valid_until_;
  bool held_ = false;     // the name was held at some time
  bool removed_ = false;  // by an operator; the command continues
  bool lost_ = false;     // permanently
  registry::SessionId session_;
  registry::Revision token_;
  std::optional<Result> result_;  // unset: use the command's result
  bool returned_ = false;         // registryctl has received the result

  uint64_t questions_ = 0;
  raft::Time ask_at_;   // the next lookup of the holder
  raft::Time tell_at_;  // the earliest report of the wait
  bool told_trouble_ = false;

  pid_t child_ = 0;  // 0 once the command has exited
  pid_t named_ = 0;  // the process in the value; 0 means registryctl
  bool name_is_gone_ = false;
  std::string killed_;  // says which helper process was killed, if any
  bool ending_ = false;
  raft::Time kill_at_;
  raft::Time kill_again_at_;
};

// The guard must not keep the files that the command inherits, because a pipe's
// reader waits until the last writer has closed the pipe.
void CloseInheritedFiles() {
  constexpr int kFilesMax = 1024;
  for (int file = STDERR_FILENO + 1; file < kFilesMax; ++file) {
    const int flags = fcntl(file, F_GETFD);
    if (flags >= 0 && (flags & FD_CLOEXEC) == 0) close(file);
  }
}

}  // namespace

void RunGuard(const GuardedCommand& command, const Origin& origin,
              const Warden& warden, int parent, int news, Checker* checker) {
  LeaveSignalsToCommand();  // which may need time to exit
  Launcher launcher(command.argv, origin);
  sigset_t exits;
  sigemptyset(&exits);
  sigaddset(&exits, SIGCHLD);
  sigprocmask(SIG_UNBLOCK, &exits, nullptr);
  CloseInheritedFiles();
  AdoptOrphans();
  const auto kind =
      command.before ? command.before() : registry::RegistryKind::kUnique;
  if (!kind) return Tell(news, GuardReport::Kind::kReturn, kNotStarted);
  Guard(command, origin, warden, parent, news, &launcher, checker).Run(*kind);
}

}  // namespace raregistry::tools::registryctl
