// registryctl: call.
#include <cstdio>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "net/caller.h"
#include "net/tls/program_tls.h"
#include "net/tls/secrets.h"
#include "net/tls/tls_gate.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

// The lease of the session that an actor call opens.
constexpr raft::Duration kCallerLease = raft::Millis(10'000);

registry::MessageDone CallServer(const Invocation& ctl, net::CallPolicy policy,
                                 const std::optional<std::string>& method) {
  const std::shared_ptr<net::TlsGate> gate = net::GateForCalls(
      net::TlsDirectoryOfEnvironment(), policy, net::CallRole::kDirect);
  net::EventLoop loop;
  net::Caller caller(&loop, ctl.WriteOptions(kCallerLease),
                     {.dialled = net::TlsOfEnvironment(), .programs = gate},
                     net::SecretOfEnvironment);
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
  if (auto code = ctl->Parse(2, 3)) return *code;
  if (method == "") return ctl->Usage("--method must not be empty");
  if (!method.has_value() && ctl->words() < 3) {
    return ctl->Usage("MESSAGE is missing");
  }
  const absl::StatusOr<net::CallPolicy> policy =
      net::ReadCallPolicy({}, net::TlsDirectoryOfEnvironment());
  if (!policy.ok()) return ctl->Refuse(absl::StrCat(policy.status().message()));
  const registry::MessageDone reply = CallServer(*ctl, *policy, method);
  if (reply.error != registry::Error::kOk) {
    const int code = ctl->Report(reply.error, reply.text);
    if (reply.text == registry::kNoServer) {
      std::fprintf(stderr,
                   "  the holder is not a server, or your account lacks the "
                   "`call` permission\n");
    }
    return code;
  }
  if (ctl->json()) {
    JsonWriter json;
    json.BeginObject();
    json.Key("registry").Text(ctl->word(0));
    json.Key("key").Text(ctl->word(1));
    json.Key("reply").Text(reply.text);
    json.EndObject();
    PrintJson(&json);
  } else if (ctl->bare()) {
    PrintBare(registry::Value(reply.text));
  } else {
    std::printf("%s\n", ShownLines(reply.text).c_str());
  }
  return kDone;
}

}  // namespace raregistry::tools::registryctl
