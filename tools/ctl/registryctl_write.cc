// registryctl: create, register, unregister, update, end-session.
#include <signal.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdio>
#include <latch>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "net/client.h"
#include "raft/base/check.h"
#include "registry/text/results.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::CommandReply;
using registry::Error;

constexpr raft::Duration kShortTtl = raft::Millis(10'000);
// Between two looks at a lease that is held.
constexpr raft::Duration kLook = raft::Millis(20);

// Page by page, many at once. Names that come meanwhile may stay.
CommandReply UnregisterAll(const Invocation& ctl, const std::string& prefix) {
  net::BlockingClient client({.client = ctl.WriteOptions(kShortTtl)});
  registry::List list{.registry = ctl.word(0),
                      .range = registry::KeyRange::OfPrefix(prefix)};
  CommandReply sum;
  while (sum.error == Error::kOk) {
    const registry::ReadReply page = ctl.Read(&client, list);
    if (page.error != Error::kOk) {
      sum.error = page.error;
      sum.detail = page.detail;
    }
    if (sum.removed == 0) sum.revision = page.revision;
    if (page.error != Error::kOk || page.keys.empty()) break;
    const std::set<std::string> keys(page.keys.begin(), page.keys.end());
    std::mutex mutex;
    std::latch answered(static_cast<std::ptrdiff_t>(keys.size()));
    for (const std::string& key : keys) {
      client.StartTransfer(
          registry::Operation(registry::Unregister{
              .registry = ctl.word(0), .key = key, .any_owner = true}),
          [&](const registry::CallResult& result) {
            const auto* reply = std::get_if<CommandReply>(&result);
            const Error error = registry::ErrorOf(result);
            const std::lock_guard lock(mutex);
            if (reply != nullptr && error == Error::kOk) {
              sum.removed += reply->removed;
              sum.revision = std::max(sum.revision, reply->revision);
            } else if (error != Error::kNotFound) {  // it is gone
              sum.error = error;
            }
            answered.count_down();
          });
    }
    answered.wait();
  }
  client.Do(registry::EndSession{}, kEndTimeout);
  return sum;
}

// A counter belongs to nobody, so its session is permanent. Two who begin the
// same one at once add to what the first has made.
CommandReply BeginCounter(const Invocation& ctl,
                          const registry::UpdateValue& update) {
  ctl.SayIfNew(update.registry);
  net::BlockingClient client({.client = ctl.WriteOptions(raft::Duration(0))});
  client.Do(registry::CreateRegistry{update.registry,
                                     registry::RegistryKind::kUnique});
  const CommandReply begun = client.Do(registry::Register{
      .registry = update.registry, .key = update.key, .value = int64_t{0}});
  if (begun.error == Error::kAlreadyRegistered) {
    client.Do(registry::EndSession{}, kEndTimeout);
  } else if (begun.error != Error::kOk) {
    return begun;
  }
  return DoOnce(ctl, update);
}

absl::StatusOr<registry::Value> MakeValue(const std::string& text,
                                          bool integer) {
  if (!integer) return registry::Value(text);
  const absl::StatusOr<int64_t> number = ParseInteger(text);
  if (!number.ok()) return number.status();
  return registry::Value(*number);
}

// Signals that end the process, blocked in every thread that starts after this.
class Signals {
 public:
  Signals() {
    sigemptyset(&set_);
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
      // What was ignored at the start stays so: nohup.
      struct sigaction now = {};
      sigaction(number, nullptr, &now);
      if (now.sa_handler != SIG_IGN) sigaddset(&set_, number);
    }
    Hold(true);
  }
  // Of this thread alone: whether one waits for Came or ends the process.
  void Hold(bool hold) const {
    const int how = hold ? SIG_BLOCK : SIG_UNBLOCK;
    CHECK_EQ(pthread_sigmask(how, &set_, nullptr), 0);
  }
  // Whether one came, or comes within `patience`.
  bool Came(raft::Duration patience) const {
    const timespec time{.tv_sec = patience.value() / 1'000'000,
                        .tv_nsec = patience.value() % 1'000'000 * 1000};
    return sigtimedwait(&set_, nullptr, &time) > 0;
  }

 private:
  sigset_t set_;
};

// Nobody tells a holder that its name was taken away, so it asks as often as it
// renews its lease.
class NameLook {
 public:
  NameLook(net::BlockingClient* client, std::string registry, std::string key,
           registry::Pid holder, raft::Duration lease)
      : client_(client),
        key_(std::move(key)),
        keys_{.registry = std::move(registry), .process = holder},
        every_(lease.value() / 3),
        next_(net::Now() + every_) {}

  bool IsGone() {
    if (net::Now() >= next_) {
      next_ = net::Now() + every_;
      client_->Start(registry::ReadOperation(keys_), [gone = gone_, key = key_](
                                                         const auto& result) {
        const auto* reply = std::get_if<registry::ReadReply>(&result);
        if (reply == nullptr) return;
        // The registry may have been dropped after the name was removed.
        if (reply->error == Error::kNotFound ||
            (reply->error == Error::kOk &&
             std::ranges::find(reply->keys, key) == reply->keys.end())) {
          *gone = true;
        }
      });
    }
    return *gone_;
  }

 private:
  net::BlockingClient* const client_;
  const std::string key_;
  const registry::Keys keys_;
  const raft::Duration every_;
  raft::Time next_;
  const std::shared_ptr<std::atomic<bool>> gone_ =
      std::make_shared<std::atomic<bool>>(false);
};

}  // namespace

void PrintRegistered(const Invocation& ctl,
                     const registry::Registration& registration,
                     std::optional<raft::Duration> ttl, bool hold) {
  if (ctl.json()) {
    JsonWriter json;
    registry::WriteRegistered(ctl.word(0), ctl.word(1), registration, ttl, hold,
                              &json);
    PrintJson(&json);
  } else {
    std::printf("registered %s for process %s at revision %s\n",
                Shown(ctl.word(1)).c_str(), ShownPid(registration.pid).c_str(),
                std::to_string(registration.revision.value()).c_str());
    if (hold) {
      std::printf("held until Ctrl-C\n");
    } else if (ttl.has_value()) {
      std::printf("the lease expires in %lld ms\n",
                  static_cast<long long>(ttl->value() / 1000));
    }
  }
  std::fflush(stdout);  // who holds may be read through a pipe
}

int RunCreate(Invocation* ctl) {
  std::string kind;
  ctl->flags().Choice("kind", &kind, {"unique", "duplicate"},
                      "allow one holder per key, or several (required)");
  if (auto code = ctl->Parse(1, 1)) return *code;
  if (kind.empty())
    return ctl->Usage("missing --kind: pass --kind=unique or --kind=duplicate");
  ctl->WarnOfSpaces(ctl->word(0));
  const registry::CreateRegistry create{
      ctl->word(0), kind == "unique" ? registry::RegistryKind::kUnique
                                     : registry::RegistryKind::kDuplicate};
  const CommandReply reply = DoOnce(*ctl, create);
  if (reply.error != Error::kOk) return ctl->Report(reply);
  if (ctl->json()) {
    JsonWriter json;
    registry::WriteRegistryChanged(create.registry, create.kind, reply.revision,
                                   &json);
    PrintJson(&json);
  } else {
    std::printf("registry %s exists (created at revision %s)\n",
                Shown(ctl->word(0)).c_str(),
                std::to_string(reply.revision.value()).c_str());
  }
  return kDone;
}

int RunRegister(Invocation* ctl) {
  std::optional<raft::Duration> ttl;
  bool hold = false;
  bool integer = false;
  ctl->flags().Time("ttl", &ttl, "TIME",
                    "length of the session's lease (default with --hold: 10s)");
  ctl->flags().Switch("hold", &hold, "hold the name until you press Ctrl-C");
  ctl->flags().Switch("integer", &integer,
                      "store VALUE as an integer instead of a string");
  std::optional<std::string> session;
  ctl->flags().Text("session", &session, "TEXT",
                    "use the session named TEXT (a secret of 8 to 64 bytes)");
  if (auto code = ctl->Parse(3, 3)) return *code;
  if (session.has_value() && hold) {
    return ctl->Usage("--hold and --session cannot be used together");
  }
  if (!ttl.has_value() && !hold && !session.has_value()) {
    return ctl->Usage(
        "missing --hold or --ttl; without either, the name would be released "
        "at once\n  pass --hold to keep the name until Ctrl-C, or --ttl=10s to "
        "keep it for 10 seconds");
  }
  const absl::StatusOr<registry::Value> value =
      MakeValue(ctl->word(2), integer);
  if (!value.ok()) {
    return ctl->Usage("VALUE: " + std::string(value.status().message()));
  }
  const raft::Duration lease = ttl.value_or(kShortTtl);
  if (lease == raft::Duration(0)) {
    return ctl->Usage(
        "--ttl must not be zero; use `import` for permanent names");
  }
  if (session.has_value()) {
    return RegisterInSession(*ctl, *session, ttl, *value);
  }

  const Signals signals;
  net::BlockingClient client({.client = ctl->WriteOptions(lease, !hold)});
  signals.Hold(false);
  const CommandReply reply = client.Do(registry::Register{
      .registry = ctl->word(0), .key = ctl->word(1), .value = *value});
  signals.Hold(true);
  if (reply.error != Error::kOk || !reply.current.has_value()) {
    const int code = ctl->Report(reply);
    if (client.session() != registry::SessionId()) {
      client.Do(registry::EndSession{}, kEndTimeout);
    }
    return code;
  }
  PrintRegistered(*ctl, *reply.current, lease, hold);
  if (!hold) return kDone;
  // Also where the cluster cannot be asked: whoever uses the name as a lock
  // must know before somebody else can have it.
  NameLook look(&client, ctl->word(0), ctl->word(1), reply.current->pid, lease);
  while (!signals.Came(kLook)) {
    if (look.IsGone()) {
      client.Do(registry::EndSession{}, kEndTimeout);
      return ctl->Report(Error::kNotFound, "the name was taken away");
    }
    if (!client.SessionAlive()) {
      return ctl->Report(Error::kSessionExpired,
                         "the session is over, and the registration with it");
    }
  }
  const CommandReply end = client.Do(registry::EndSession{});
  if (end.error == Error::kOk || end.error == Error::kSessionExpired) {
    return kDone;
  }
  return ctl->Report(end);
}

int RunUnregister(Invocation* ctl) {
  bool force = false;
  std::optional<std::string> session;
  std::optional<std::string> prefix;
  std::optional<int64_t> token;
  ctl->flags().Number("token", &token, 1, INT64_MAX, "TOKEN",
                      "with --force, release only the holder with this fencing "
                      "token, which `lookup` shows as REVISION");
  ctl->flags().Switch("force", &force,
                      "release the name no matter which program holds it");
  ctl->flags().Text("session", &session, "TEXT",
                    "release a name held by the session named TEXT");
  ctl->flags().Text(
      "prefix", &prefix, "PREFIX",
      "release all keys that start with PREFIX (requires --force)");
  if (auto code = ctl->Parse(1, 2)) return *code;
  if ((ctl->words() == 2) == prefix.has_value()) {
    return ctl->Usage("pass exactly one of KEY and --prefix");
  }
  if (token.has_value() && (!force || prefix || session)) {
    return ctl->Usage("--token requires --force and one key");
  }
  if (prefix.has_value() && !force) {
    return ctl->Usage(
        "--prefix requires --force, because it releases names that other "
        "programs hold");
  }
  if (prefix.has_value() && prefix->empty()) {
    return ctl->Usage(
        "--prefix must not be empty, because that would release every name in "
        "the registry");
  }
  const CommandReply reply =
      prefix.has_value() ? UnregisterAll(*ctl, *prefix)
      : token.has_value()
          ? DoOnce(*ctl, registry::ForceRelease{ctl->word(0), ctl->word(1),
                                                registry::Revision(*token)})
      : session.has_value()
          ? UnregisterInSession(*ctl, *session)
          : DoOnce(*ctl, registry::Unregister{.registry = ctl->word(0),
                                              .key = ctl->word(1),
                                              .any_owner = force});
  if (reply.error != Error::kOk) {
    const int code = ctl->Report(reply);
    if (reply.error == Error::kNotOwner && !ctl->json()) {
      std::fprintf(stderr, "  pass --force to release the name anyway\n");
    }
    return code;
  }
  if (ctl->json()) {
    JsonWriter json;
    registry::WriteRemoved(ctl->word(0),
                           prefix.has_value() ? *prefix : ctl->word(1),
                           prefix.has_value(), reply, &json);
    PrintJson(&json);
  } else {
    std::printf("removed %s at revision %s\n",
                std::to_string(reply.removed).c_str(),
                std::to_string(reply.revision.value()).c_str());
  }
  return kDone;
}

int RunUpdate(Invocation* ctl) {
  std::optional<std::string> set;
  std::optional<int64_t> add;
  std::optional<int64_t> expect;
  bool integer = false;
  bool create = false;
  ctl->flags().Switch(
      "create", &create,
      "with --add, first create a missing counter as a permanent name with the "
      "value 0; also creates a missing registry");
  ctl->flags().Text("set", &set, "VALUE", "replace the value with VALUE");
  ctl->flags().Number("add", &add, INT64_MIN, INT64_MAX, "NUMBER",
                      "add NUMBER to the current integer value");
  ctl->flags().Number("expect", &expect, 1, INT64_MAX, "REVISION",
                      "update only if the value was last modified at REVISION, "
                      "which `lookup` shows as MODIFIED");
  ctl->flags().Switch(
      "integer", &integer,
      "store the --set value as an integer instead of a string");
  if (auto code = ctl->Parse(2, 2)) return *code;
  if (set.has_value() == add.has_value()) {
    return ctl->Usage("pass exactly one of --set and --add");
  }
  if (create && !add.has_value()) return ctl->Usage("--create requires --add");
  registry::UpdateValue update{
      .registry = ctl->word(0), .key = ctl->word(1), .any_owner = true};
  if (set.has_value()) {
    const absl::StatusOr<registry::Value> value = MakeValue(*set, integer);
    if (!value.ok()) {
      return ctl->Usage("--set: " + std::string(value.status().message()));
    }
    update.change = registry::SetValue{*value};
  } else {
    update.change = registry::AddValue{*add};
  }
  if (expect.has_value()) {
    update.expected_modified = raft::Index(static_cast<uint64_t>(*expect));
  }
  CommandReply reply = DoOnce(*ctl, update);
  if (create && reply.error == Error::kNotFound) {
    reply = BeginCounter(*ctl, update);
  }
  if (reply.error != Error::kOk || !reply.current.has_value()) {
    return ctl->Report(reply);
  }
  if (ctl->bare()) {
    PrintBare(reply.current->value);
    return kDone;
  }
  if (ctl->json()) {
    JsonWriter json;
    registry::WriteUpdated(ctl->word(0), ctl->word(1), reply, &json);
    PrintJson(&json);
  } else {
    std::printf(
        "%s -> %s at revision %s\n",
        reply.previous.has_value() ? ShownValue(*reply.previous).c_str() : "?",
        ShownValue(reply.current->value).c_str(),
        std::to_string(reply.current->modified.value()).c_str());
    if (reply.previous.has_value() && reply.previous->index() == 1 &&
        reply.current->value.index() == 0) {
      std::fprintf(stderr,
                   "warning: the value was an integer and is now a string; "
                   "pass --integer to store an integer\n");
    }
  }
  return kDone;
}

CommandReply DoOnce(const Invocation& ctl, registry::Operation operation) {
  net::BlockingClient client({.client = ctl.WriteOptions(kShortTtl)});
  const CommandReply reply = client.Do(std::move(operation));
  if (client.session() != registry::SessionId()) {
    client.Do(registry::EndSession{}, kEndTimeout);
  }
  return reply;
}

int RunDrop(Invocation* ctl) {
  if (auto code = ctl->Parse(1, 1)) return *code;
  const CommandReply reply = DoOnce(*ctl, registry::DropRegistry{ctl->word(0)});
  if (reply.error != Error::kOk) return ctl->Report(reply);
  if (ctl->json()) {
    JsonWriter json;
    registry::WriteRegistryChanged(ctl->word(0), /*kind=*/std::nullopt,
                                   reply.revision, &json);
    PrintJson(&json);
  } else {
    std::printf("dropped\n");
  }
  return kDone;
}

int RunEndSession(Invocation* ctl) {
  if (auto code = ctl->Parse(1, 1)) return *code;
  const absl::StatusOr<int64_t> session = ParseInteger(ctl->word(0));
  if (!session.ok() || *session <= 0) {
    const std::string& given = ctl->word(0);
    const std::string before = given.substr(0, given.find(':'));
    const bool is_process =
        before.size() < given.size() && ParseInteger(before).ok();
    return ctl->Usage(
        "SESSION: \"" + Shown(given) + "\" is not a session number" +
        (is_process ? "; this process belongs to session " + before : ""));
  }
  const registry::SessionId target(static_cast<uint64_t>(*session));
  const CommandReply reply = DoOnce(*ctl, registry::EndSession{target});
  if (reply.error != Error::kOk) return ctl->Report(reply);
  if (ctl->json()) {
    JsonWriter json;
    registry::WriteSessionEnded(target, /*process=*/std::nullopt, reply, &json);
    PrintJson(&json);
  } else {
    std::printf("ended the session; registrations removed: %s\n",
                std::to_string(reply.removed).c_str());
  }
  return kDone;
}

}  // namespace raregistry::tools::registryctl
