#include "tools/ctl/followed_names.h"

#include <cstdio>
#include <utility>
#include <variant>

#include "net/client.h"
#include "net/tls/secrets.h"
#include "net/tls/tls_gate.h"
#include "raft/base/check.h"
#include "registry/text/plain_detail.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {

FollowedNames::FollowedNames(registry::ClientOptions options,
                             const std::string& registry,
                             const registry::KeyRange& range)
    : transport_(&loop_, {.gates = {.dialled = net::TlsOfEnvironment()},
                          .secret = net::SecretOfEnvironment}),
      link_({net::WithEntropy(std::move(options)), {}}, &transport_, net::Now(),
            [this](registry::ProgramEffect effect) {
              OnEffect(std::move(effect));
            }),
      turns_(&link_) {
  CHECK(transport_.Start(&turns_).ok());  // it listens nowhere
  const registry::WatchNames watch{
      .view = registry::ViewId(1), .registry = registry, .range = range};
  loop_.Post([this, watch] { link_.Do(watch); });
}

FollowedNames::Heard FollowedNames::Next(raft::Time until) {
  while (heard_.empty()) {
    if (net::Now() >= until) return {};
    loop_.Turn(until);
  }
  Heard heard = std::move(heard_.front());
  heard_.pop_front();
  return heard;
}

void FollowedNames::OnEffect(registry::ProgramEffect effect) {
  if (auto* news = std::get_if<registry::ViewResponse>(&effect)) {
    if (news->gap && news->news.has_value()) {
      std::fprintf(stderr,
                   "registryctl: changes may have been missed, because %s\n",
                   std::string(Explain(news->news->reload)).c_str());
    }
    if (news->news.has_value()) {
      listed_ = true;
      std::fputs(notices_.OnUpdate().c_str(), stderr);
    }
    overtaken_ = overtaken_ && news->listing;
    // A listing that only repeats itself must not keep a timeout from expiring.
    if (overtaken_ && !news->advanced) return;
    heard_.push_back({.news = std::move(news->news)});
  } else if (auto* hindered = std::get_if<registry::ViewHindered>(&effect)) {
    const registry::Failure& why = hindered->why;
    if (listed_ && ExitCodeOf(why.error) == kNoAnswer) {
      const std::string cause =
          Shown(registry::PlainDetail(why.error, why.detail));
      std::fputs(notices_.OnFailure(cause).c_str(), stderr);
    }
    if (why.error != registry::Error::kCompacted) {
      heard_.push_back({.failure = std::move(hindered->why)});
    } else if (!std::exchange(overtaken_, true)) {
      std::fputs(
          "registryctl: the names change faster than they can be listed; "
          "starting over\n",
          stderr);
    }
  } else if (auto* warning =
                 std::get_if<registry::EndpointsDisagree>(&effect)) {
    std::fprintf(stderr, "registryctl: warning: %s\n", warning->text.c_str());
  } else if (const auto* over = std::get_if<registry::ViewOver>(&effect)) {
    const auto* reply = std::get_if<registry::ReadReply>(&over->why);
    heard_.push_back(
        {.failure = reply != nullptr
                        ? registry::Failure{reply->error, reply->detail}
                        : std::get<registry::Failure>(over->why)});
  }
}

}  // namespace raregistry::tools::registryctl
