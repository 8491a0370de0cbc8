// registryctl: names of a session that lives on after the command, and is
// called by a text that its owner chose.
#include <cstdio>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "net/client.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::CommandReply;
using registry::Error;

constexpr raft::Duration kOwnTtl = raft::Millis(10'000);

// In a session of this command's own, which ends with it.
CommandReply Act(const Invocation& ctl, net::BlockingClient* client,
                 const registry::ActFor& act) {
  CommandReply reply = client->Do(act, ctl.timeout());
  if (reply.error == Error::kNotFound && reply.detail == "session") {
    reply.error = Error::kSessionExpired;
    reply.detail = "no such session is open; --ttl=TIME opens one";
  }
  return reply;
}

}  // namespace

int RegisterInSession(const Invocation& ctl, const std::string& session,
                      std::optional<raft::Duration> ttl,
                      registry::Value value) {
  net::BlockingClient client({.client = ctl.WriteOptions(kOwnTtl)});
  const CommandReply reply = Act(
      ctl, &client,
      {.nonce = session,
       .ttl = ttl,
       .what = registry::Register{ctl.word(0), ctl.word(1), std::move(value)}});
  int code = kDone;
  if (reply.error != Error::kOk || !reply.current.has_value()) {
    code = ctl.Report(reply);
  } else {
    // Registering again also renews the session's lease.
    const registry::CallResult alive =
        client.Call(registry::KeepAliveRequest{.session = reply.session});
    if (registry::ErrorOf(alive) != Error::kOk) {
      code =
          ctl.Report(registry::ErrorOf(alive), "the session was not renewed");
    } else {
      PrintRegistered(ctl, *reply.current, ttl, /*hold=*/false);
    }
  }
  client.Do(registry::EndSession{}, kEndTimeout);
  return code;
}

CommandReply UnregisterInSession(const Invocation& ctl,
                                 const std::string& session) {
  net::BlockingClient client({.client = ctl.WriteOptions(kOwnTtl)});
  CommandReply reply =
      Act(ctl, &client,
          {.nonce = session,
           .what = registry::Unregister{ctl.word(0), ctl.word(1)}});
  client.Do(registry::EndSession{}, kEndTimeout);
  return reply;
}

}  // namespace raregistry::tools::registryctl
