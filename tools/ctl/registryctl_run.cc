// registryctl: run, lock, wait, health.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <fstream>
#include <iostream>
#include <iterator>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/ascii.h"
#include "net/client.h"
#include "net/own_identity.h"
#include "net/runtime/address.h"
#include "registry/client/view.h"
#include "registry/protocol/counters.h"
#include "registry/text/plain_detail.h"
#include "tools/common/caller_path.h"
#include "tools/ctl/followed_names.h"
#include "tools/ctl/guard/foreground_process.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Error;
using registry::KeyRange;
using registry::ReadReply;

constexpr char kLocks[] = "locks";
constexpr raft::Duration kLease = raft::Millis(10'000);
// A service manager that starts a killed service five times in a second must
// not find its own name taken, and give up.
constexpr raft::Duration kRunTimeout = raft::Millis(15'000);
// How long a response may take before the user is told that the cluster is not
// responding.
constexpr raft::Duration kWait = raft::Millis(4'000);

// Keep-alives in a lease. The command of a lock is ended when a third of the
// lease is left, and before that another member must lead, and be found. With
// three, as clients have them otherwise, and a lease of 3 s:
//   0.0 s a keep-alive is answered; then the leader hangs
//   1.0 s the next one is sent; 2.0 s its link is given up
//   1.9 s the command is ended, although another member leads since 0.4 s
constexpr int64_t kKeepAlives = 6;
// Between two of them: less would give up members that are merely busy.
constexpr raft::Duration kKeepAliveMin = raft::Millis(200);

// Empty if the node is ready.
std::string WhyNotReady(const registry::StatusReply& status) {
  if (status.room == registry::Room::kNone) return " has a full disk";
  if (CounterValue(status, counters::kBehind) > 0) {
    return " has not caught up, or is not a voter yet";
  }
  if (CounterValue(status, counters::kDiskStalled) > 0) {
    return " has a stalled disk";
  }
  return "";
}

// Lookups work without any disk, so they do not show this.
bool ReportsStalledMajority(net::BlockingClient* client) {
  const registry::CallResult result =
      client->Call(registry::CallBody(registry::StatusRequest{}));
  const auto* status = std::get_if<registry::StatusReply>(&result);
  return status != nullptr &&
         CounterValue(*status, counters::kMajorityStalled) > 0;
}

// Waits until the only endpoint of `options` is not behind, by the rule of
// /readyz. Returns why the node is not ready at `until`.
std::optional<registry::Failure> AwaitCatchUp(
    const registry::ClientOptions& options, raft::Time until) {
  constexpr std::chrono::milliseconds kPollInterval(50);
  net::BlockingClient client({.client = options});
  while (true) {
    const registry::CallResult result =
        client.Call(registry::CallBody(registry::StatusRequest{}));
    const auto* status = std::get_if<registry::StatusReply>(&result);
    if (status == nullptr) return std::get<registry::Failure>(result);
    if (!status->members.empty() &&
        std::ranges::count(status->members, status->node,
                           &registry::MemberStatus::node) == 0) {
      return registry::Failure{.detail = raft::ToString(status->node) +
                                         " is not a member of the cluster"};
    }
    const std::string why = WhyNotReady(*status);
    if (why.empty()) return std::nullopt;
    if (net::Now() >= until) {
      return registry::Failure{.detail = raft::ToString(status->node) + why};
    }
    std::this_thread::sleep_for(kPollInterval);
  }
}

std::string Host() {
  std::array<char, 256> host = {};
  gethostname(host.data(), host.size() - 1);
  return host.data();
}

// The text of a file, without one newline at its end; nullopt: unreadable.
std::optional<std::string> ReadValue(const std::string& path) {
  std::string text;
  if (path == "-") {
    text.assign(std::istreambuf_iterator<char>(std::cin), {});
  } else {
    std::ifstream file(CallerPath(path), std::ios::binary);
    if (!file) return std::nullopt;
    text.assign(std::istreambuf_iterator<char>(file), {});
  }
  if (text.ends_with('\n')) text.pop_back();
  return text;
}

// Wrong usage has a code of its own here: 2 may be the command's.
int NotStarted(int code) { return code == kWrongUsage ? kNotStarted : code; }

struct Lease {
  std::optional<raft::Duration> ttl;
  void Declare(Flags* flags) {
    flags->Time("ttl", &ttl, "TIME",
                "length of the lease: the name is released if the cluster gets "
                "no keep-alive for this long (default: 10s)");
  }
};

// The flags of `run` that release the name of a running command.
struct InstanceFlags {
  void Declare(Flags* flags) {
    flags->Text("check", &command, "COMMAND",
                "hold the name only while this shell command succeeds");
    flags->Text("check-tcp", &address, "HOST:PORT",
                "hold the name only while this address accepts connections");
    flags->Time("check-interval", &interval, "TIME",
                "the pause between two checks (default: 1s)");
    flags->Time("check-timeout", &timeout, "TIME",
                "a check that takes longer has failed (default: 2s)");
    flags->Number(
        "check-failures", &failures, 1, 1'000, "N",
        "release the name after N failed checks in a row (default: 3)");
    flags->Time("drain", &pause, "TIME",
                "the pause between releasing the name and forwarding SIGTERM "
                "(default: 0s)");
    flags->Switch("own-key", &own_key,
                  "declare that KEY belongs to this instance alone, which "
                  "allows checks and draining in a unique registry");
  }

  // Returns null if the flags fit together.
  const char* ApplyTo(GuardedCommand* guarded) const {
    guarded->own_key = own_key;
    guarded->drain_pause = pause.value_or(raft::Duration());
    if (!command && !address) {
      return interval || timeout || failures
                 ? "--check-interval, --check-timeout and --check-failures "
                   "need --check or --check-tcp"
                 : nullptr;
    }
    if (command && address) return "use either --check or --check-tcp";
    if (command && absl::StripAsciiWhitespace(*command).empty()) {
      return "--check must not be empty; pass a shell command";
    }
    ReadinessCheck& check = guarded->check.emplace(
        ReadinessCheck{.command = command.value_or(""),
                       .interval = interval.value_or(raft::Millis(1'000)),
                       .timeout = timeout.value_or(raft::Millis(2'000)),
                       .failures_max = failures.value_or(3)});
    if (std::min(check.interval, check.timeout) < raft::Millis(10)) {
      return "--check-interval and --check-timeout must be at least 10ms";
    }
    if (!address) return nullptr;
    const auto parsed = net::ParseAddress(*address);
    if (!parsed.ok() || parsed->port == 0) {
      return "--check-tcp needs an address of the form HOST:PORT";
    }
    check.host = parsed->host;
    check.port = parsed->port;
    return nullptr;
  }

  std::optional<std::string> command;
  std::optional<std::string> address;
  std::optional<raft::Duration> interval;
  std::optional<raft::Duration> timeout;
  std::optional<int64_t> failures;
  std::optional<raft::Duration> pause;
  bool own_key = false;
};

// A unique name keeps a second copy of its command from starting only if it is
// held for as long as the command runs.
std::optional<registry::RegistryKind> KindForInstance(const Invocation& ctl,
                                                      bool own_key) {
  registry::ClientOptions options = ctl.ReadOptions();
  options.deadline =
      std::max(options.deadline, ctl.given_timeout().value_or(kRunTimeout));
  net::BlockingClient client({.client = options});
  const ReadReply all = client.Read(registry::ListRegistries{});
  if (all.error != Error::kOk) {
    ctl.Report(all);
    return std::nullopt;
  }
  const auto found = std::ranges::find(all.registries, ctl.word(0),
                                       &registry::RegistryInfo::name);
  const bool exists = found != all.registries.end();
  const auto kind = exists ? found->kind : registry::RegistryKind::kUnique;
  if (kind == registry::RegistryKind::kUnique && !own_key) {
    ctl.Refuse(
        "checks and --drain could run a singleton twice, because the "
        "registry " +
        Shown(ctl.word(0)) +
        (exists ? " is unique" : " would be created as unique") +
        "; use a duplicate registry, or pass --own-key if no other instance "
        "uses the key " +
        Shown(ctl.word(1)));
    return std::nullopt;
  }
  if (!exists) ctl.SayIfNew(ctl.word(0));
  return kind;
}

int Guarded(const Invocation& ctl, const Lease& lease, GuardedCommand command) {
  const raft::Duration ttl = lease.ttl.value_or(kLease);
  command.client = ctl.WriteOptions(ttl);
  command.client.identity = net::OwnIdentity({}, command.argv.front());
  const int64_t most = ttl.value() / kKeepAliveMin.value();
  command.client.keep_alives = static_cast<uint32_t>(
      std::clamp<int64_t>(most, command.client.keep_alives, kKeepAlives));
  std::string endpoints;
  for (const std::string& endpoint : ctl.endpoints()) {
    endpoints += (endpoints.empty() ? "" : ",") + endpoint;
  }
  setenv("RAREGISTRY_ENDPOINTS", endpoints.c_str(), 1);
  return RunGuarded(command);
}

void SayStillWaiting(const Invocation& ctl, const registry::Failure& why) {
  const std::string text =
      why.error == Error::kNotFound
          ? "there is no registry " + Shown(ctl.word(0)) + " yet; still waiting"
          : "still waiting: " +
                Shown(registry::PlainDetail(why.error, why.detail));
  std::fprintf(stderr, "registryctl wait: %s\n", text.c_str());
}

void PrintHolders(const Invocation& ctl, registry::Revision revision,
                  const registry::View::Registrations& holders) {
  std::vector<registry::Registration> all;
  for (const auto& [place, one] : holders) all.push_back(one);
  // A view does not know their hosts.
  ReadReply found;
  if (!all.empty() && !ctl.bare()) {
    net::BlockingClient client({.client = ctl.ReadOptions()});
    found = client.Read(registry::Lookup{ctl.word(0), ctl.word(1)});
  }
  PrintRegistrations(ctl, revision, all, found.hosts, found.identities);
}

}  // namespace

int RunRun(Invocation* ctl) {
  std::optional<std::string> value_from;
  Lease lease;
  lease.Declare(&ctl->flags());
  ctl->flags().Text(
      "value-from", &value_from, "FILE",
      "replaces the VALUE argument: read the value once from FILE, without its "
      "final newline; use - for standard input");
  InstanceFlags instance;
  instance.Declare(&ctl->flags());
  GuardedCommand command;
  command.argv = ctl->TakeCommand();
  if (auto code = ctl->Parse(2, 3)) return NotStarted(*code);
  if (const char* mistake = instance.ApplyTo(&command)) {
    return NotStarted(ctl->Usage(mistake));
  }
  if (command.argv.empty()) {
    return NotStarted(ctl->Usage("missing command after `--`"));
  }
  if ((ctl->words() == 3) == value_from.has_value()) {
    return NotStarted(ctl->Usage("pass exactly one of VALUE and --value-from"));
  }
  command.registry = ctl->word(0);
  command.key = ctl->word(1);
  if (value_from.has_value()) {
    const std::optional<std::string> text = ReadValue(*value_from);
    if (!text.has_value()) {
      return NotStarted(
          ctl->Usage("--value-from: cannot read the file " + *value_from));
    }
    command.value = *text;
  } else {
    command.value = ctl->word(2);
  }
  command.timeout = ctl->given_timeout().value_or(kRunTimeout);
  const bool needs_kind = command.check || instance.pause;
  command.before = [&]() -> std::optional<registry::RegistryKind> {
    if (needs_kind) return KindForInstance(*ctl, instance.own_key);
    ctl->SayIfNew(ctl->word(0));
    return registry::RegistryKind::kUnique;
  };
  return Guarded(*ctl, lease, std::move(command));
}

int RunLock(Invocation* ctl) {
  std::optional<std::string> value;
  Lease lease;
  lease.Declare(&ctl->flags());
  ctl->flags().Text("value", &value, "TEXT",
                    "value to store with the lock (default: HOST:PID)");
  GuardedCommand command;
  command.argv = ctl->TakeCommand();
  if (auto code = ctl->Parse(1, 1)) return NotStarted(*code);
  if (command.argv.empty()) {
    return NotStarted(ctl->Usage("missing command after `--`"));
  }
  command.registry = kLocks;
  command.key = ctl->word(0);
  if (value.has_value()) {
    command.value = *value;
  } else {
    command.host = Host();
    command.value = command.host + ":" + std::to_string(getpid());
  }
  command.lock = true;
  command.timeout = ctl->given_timeout();
  return Guarded(*ctl, lease, std::move(command));
}

int RunWait(Invocation* ctl) {
  bool gone = false;
  ctl->flags().Switch("gone", &gone, "wait until the name has no holder");
  if (auto code = ctl->Parse(2, 2)) return *code;
  const std::optional<raft::Duration> timeout = ctl->given_timeout();
  // The first check needs a response, however short the user's timeout is.
  const raft::Duration patience =
      timeout.has_value() ? std::max(*timeout, ctl->timeout()) : ctl->timeout();
  const raft::Time begun = net::Now();
  registry::ClientOptions options = ctl->ReadOptions();
  options.deadline = kWait;
  FollowedNames names(options, ctl->word(0), KeyRange::OfKey(ctl->word(1)));
  registry::View::Registrations holders;
  bool complete = false;
  bool told = false;
  bool missing = false;    // the last update found no registry
  bool not_found = false;  // the next update will find no registry
  raft::Time answer_by = begun + patience;
  registry::Failure hindered{Error::kUnavailable};
  while (true) {
    const raft::Time until = !timeout.has_value() ? raft::Time::Never()
                             : complete           ? begun + *timeout
                                                  : answer_by;
    const auto [news, failure] = names.Next(until);
    if (failure.has_value()) {
      hindered = *failure;
      not_found = failure->error == Error::kNotFound;
      if (!not_found && ExitCodeOf(failure->error) == kRefused) {
        return ctl->Report(failure->error, failure->detail);
      }
      // After the first list, FollowedNames reports outages.
      if ((not_found || !complete) && !std::exchange(told, true)) {
        SayStillWaiting(*ctl, *failure);
      }
    } else if (news.has_value()) {
      complete = true;
      missing = std::exchange(not_found, false);
      registry::Apply(*news, &holders);
      if (holders.empty() == gone) {
        PrintHolders(*ctl, news->revision, holders);
        return kDone;
      }
    } else if (!complete) {
      return ctl->Report(hindered.error, hindered.detail.empty()
                                             ? names.trouble()
                                             : hindered.detail);
    } else {
      // A watch that has lost the cluster is as silent as an unchanged name.
      net::BlockingClient client({.client = options});
      const registry::ReadReply last =
          client.Read(registry::Count{ctl->word(0), ctl->word(1)});
      if (last.error != Error::kOk && last.error != Error::kNotFound) {
        return ctl->Report(last.error, last.detail);
      }
      complete = (last.count == 0) != gone;
      answer_by = net::Now() + kWait;
      if (!complete) continue;  // The watch is about to report the change.
      return gone ? ctl->Report(Error::kAlreadyRegistered, "key",
                                holders.begin()->second)
                  : ctl->Report(Error::kNotFound, missing ? "registry" : "key");
    }
  }
}

int RunHealth(Invocation* ctl) {
  bool member = false;
  ctl->flags().Switch(
      "member", &member,
      "check only that the node responds; do not require a leader");
  if (auto code = ctl->Parse(0, 0)) return *code;
  const registry::ClientOptions options = ctl->ReadOptions();
  const raft::Time until = net::Now() + options.deadline;
  net::BlockingClient client({.client = options});
  registry::CallResult result =
      client.Call(member ? registry::CallBody(registry::StatusRequest{})
                         : registry::CallBody(registry::ReadOperation(
                               registry::Lookup{"health", "-"})));
  // Another node may have answered the lookup.
  if (!member && options.endpoints.size() == 1 &&
      !std::holds_alternative<registry::Failure>(result)) {
    if (auto unready = AwaitCatchUp(options, until)) result = *unready;
  }
  if (!member && !std::holds_alternative<registry::Failure>(result) &&
      ReportsStalledMajority(&client)) {
    result = registry::Failure{
        .detail = "too many voters have stalled, so no write can commit"};
  }
  // A refusal is a response too, and a container's health check has no secret.
  const auto* failure =
      member && registry::ErrorOf(result) == registry::Error::kPermissionDenied
          ? nullptr
          : std::get_if<registry::Failure>(&result);
  if (ctl->json()) {
    JsonWriter json;
    json.BeginObject();
    json.Key("healthy").Bool(failure == nullptr);
    if (failure != nullptr) registry::WriteDetail(failure->detail, &json);
    json.EndObject();
    PrintJson(&json);
  } else if (failure != nullptr) {
    std::fprintf(
        stderr, "registryctl health: %s\n",
        Shown(registry::PlainDetail(failure->error, failure->detail)).c_str());
    ctl->SayWhatHelps(*failure);
  } else if (const auto* status = std::get_if<registry::StatusReply>(&result)) {
    std::printf("%s is responding\n", raft::ToString(status->node).c_str());
  } else {
    std::printf("the %s is responding\n", member ? "node" : "leader");
  }
  return failure == nullptr ? kDone : kRefused;
}

}  // namespace raregistry::tools::registryctl
