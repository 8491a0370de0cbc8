// registryctl: call.
#include <cstdio>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/caller.h"
#include "net/tls/program_tls.h"
#include "net/tls/secrets.h"
#include "net/tls/tls_gate.h"
#include "registry/text/plain_detail.h"
#include "registry/text/results.h"
#include "registry/text/secret_text.h"
#include "tools/common/output.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

// The lease of the session that an actor call opens.
constexpr raft::Duration kCallerLease = raft::Millis(10'000);
constexpr raft::Duration kReaderCheckInterval = raft::Millis(250);

net::Caller CallerOf(const Invocation& ctl, net::CallPolicy policy,
                     net::EventLoop* loop) {
  const std::shared_ptr<net::TlsGate> gate = net::GateForCalls(
      net::TlsDirectoryOfEnvironment(), policy, net::CallRole::kDirect);
  return {loop,
          ctl.WriteOptions(kCallerLease),
          {.dialled = net::TlsOfEnvironment(), .programs = gate},
          net::SecretOfEnvironment};
}

void PrintReply(const Invocation& ctl, const std::string& text) {
  if (ctl.json()) {
    JsonWriter json;
    json.BeginObject();
    json.Key("registry").Text(ctl.word(0));
    json.Key("key").Text(ctl.word(1));
    json.Key("reply").Text(text);
    json.EndObject();
    PrintJson(&json);
  } else if (ctl.bare()) {
    PrintBare(registry::Value(text));
  } else {
    std::printf("%s\n", ShownLines(text).c_str());
  }
}

// Reports a failed call. The error and the detail stay as scripts know them,
// even where they hide that the `call` permission is missing.
int ReportCall(const Invocation& ctl, const registry::MessageDone& done,
               bool to_actor) {
  using registry::Error;
  std::string denial = done.text;
  if (done.call_denied) {
    denial = registry::NeedOfCall(ctl.word(0), ctl.word(1));
  } else if (done.error == Error::kPermissionDenied) {
    denial = registry::DenialOfCall(done.text, to_actor);
  }
  if (denial == done.text) return ctl.Report(done.error, done.text);
  if (ctl.json()) {
    PrintJsonObject([&](JsonWriter* json) {
      registry::WriteErrorFields(
          ToString(done.error), registry::HideSecrets(done.text), {}, {}, json);
      json->Key("denial").Text(registry::HideSecrets(denial));
    });
  } else {
    ctl.Report(Error::kPermissionDenied, denial);
  }
  return ExitCodeOf(done.error);
}

// Like `watch`, it outlasts outages once it has had a response.
int WatchActor(const Invocation& ctl, net::CallPolicy policy,
               const std::string& method) {
  using Kind = registry::SubscriptionChanged::Kind;
  net::EventLoop loop;
  net::Caller caller = CallerOf(ctl, policy, &loop);
  std::deque<registry::SubscriptionChanged> results;
  caller.SetSubscriber(
      [&](const auto& changed) { results.push_back(changed); });
  caller.Subscribe({registry::SubscriptionId(1), ctl.word(0), ctl.word(1),
                    method, ctl.words() > 2 ? ctl.word(2) : ""});
  // A subscription names the cause of a wait just after the default timeout.
  raft::Time give_up = net::Now() + ctl.timeout() + kReaderCheckInterval;
  registry::MessageDone trouble{.error = registry::Error::kUnavailable,
                                .text = "the actor did not respond in time"};
  while (!ReaderHasGone() && OutputStillWorks()) {
    if (results.empty()) {
      if (net::Now() >= give_up) {
        return ctl.Report(trouble.error, trouble.text);
      }
      loop.Turn(net::Now() + kReaderCheckInterval);
      continue;
    }
    const registry::SubscriptionChanged next = std::move(results.front());
    results.pop_front();
    const registry::MessageDone& result = next.result;
    if (next.kind == Kind::kEnded) {
      return ReportCall(ctl, result, /*to_actor=*/true);
    }
    if (next.kind == Kind::kResponse) give_up = raft::Time::Never();
    if (result.error == registry::Error::kOk) {
      PrintReply(ctl, result.text);
    } else if (give_up != raft::Time::Never()) {
      trouble = result;
    } else {
      std::fprintf(stderr, "registryctl call: %s: %s\n",
                   result.from_handler ? "the actor refused" : "waiting",
                   Shown(result.text).c_str());
    }
  }
  return kNotPrinted;
}

registry::MessageDone CallServer(const Invocation& ctl, net::CallPolicy policy,
                                 const std::optional<std::string>& method) {
  net::EventLoop loop;
  net::Caller caller = CallerOf(ctl, policy, &loop);
  registry::MessageDone result;
  caller.Call({ctl.word(0), ctl.word(1), method},
              ctl.words() > 2 ? ctl.word(2) : "", ctl.timeout(),
              [&result](const registry::MessageDone& done) { result = done; });
  loop.RunUntil([&caller] { return caller.unfinished() == 0; });
  caller.Close(kEndTimeout);
  loop.RunUntil([&caller] { return caller.closed(); });
  return result;
}

}  // namespace

int RunCall(Invocation* ctl) {
  std::optional<std::string> method;
  ctl->flags().Text("method", &method, "NAME",
                    "call this method of an actor; REGISTRY is its type");
  bool watch = false;
  ctl->flags().Switch(
      "watch", &watch,
      "print a Read method's response now and after each change");
  if (auto code = ctl->Parse(2, 3)) return *code;
  if (method == "") return ctl->Usage("--method must not be empty");
  if (watch && !method.has_value()) {
    return ctl->Usage("--watch needs --method, a Read method of an actor");
  }
  if (!method.has_value() && ctl->words() < 3) {
    return ctl->Usage("MESSAGE is missing");
  }
  const absl::StatusOr<net::CallPolicy> policy =
      net::ReadCallPolicy({}, net::TlsDirectoryOfEnvironment());
  if (!policy.ok()) return ctl->Refuse(absl::StrCat(policy.status().message()));
  if (watch) return WatchActor(*ctl, *policy, *method);
  const registry::MessageDone reply = CallServer(*ctl, *policy, method);
  if (reply.error != registry::Error::kOk) {
    return ReportCall(*ctl, reply, method.has_value());
  }
  PrintReply(*ctl, reply.text);
  return kDone;
}

}  // namespace raregistry::tools::registryctl
