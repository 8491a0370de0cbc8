#include "tools/cost/world.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <variant>

#include "raft/base/check.h"
#include "registry/wire/command_codec.h"
#include "registry/wire/protocol_codec.h"

namespace raregistry::cost {
namespace {

using registry::Error;

constexpr uint64_t kCommandsInFlight = 256;
constexpr raft::Duration kRetryPauseMax = raft::Millis(1'000);
constexpr raft::Duration kPatience = raft::Millis(50'000);

Error ErrorIn(const registry::ResponseBody& body) {
  return std::visit(
      [](const auto& reply) {
        if constexpr (requires { reply.error; }) return reply.error;
        return Error::kOk;
      },
      body);
}

std::string FrameOf(const registry::ClientRequest& request) {
  std::string frame;
  raft::AppendFrame(raft::FrameType::kClientRequest,
                    registry::EncodeClientRequest(request), &frame);
  return frame;
}

}  // namespace

void World::Fail(const std::string& why) {
  std::fflush(stdout);
  std::fprintf(stderr, "FAILED: %s\n", why.substr(0, 500).c_str());
  std::_Exit(1);
}

void World::Prepare() {
  progress_at_ = now();
  Client* const client = NewSession();
  Do(client,
     registry::CreateRegistry{kUnique, registry::RegistryKind::kUnique});
  Do(client,
     registry::CreateRegistry{kDuplicate, registry::RegistryKind::kDuplicate});
  Do(client, registry::ResolveMessages{kUnique});
}

Client* World::ConnectWithoutHello() {
  Client* const client = &clients_.emplace_back();
  client->link = clients_.size() - 1;
  OpenLink();
  return client;
}

Client* World::Connect(std::string_view secret) {
  Client* const client = ConnectWithoutHello();
  std::string hello;
  raft::EncodeHello(HelloWith(secret), &hello);
  std::string frame;
  raft::AppendFrame(raft::FrameType::kHello, hello, &frame);
  WriteTo(client->link, std::move(frame));
  return client;
}

Client* World::NewSession(std::string_view secret) {
  Client* const client = Connect(secret);
  client->session =
      Do(client, registry::OpenSession{NewKey(), registry::kTtlMax}).session;
  return client;
}

void World::Close(Client* client) {
  CHECK(client->unanswered.empty());
  CloseLink(client->link);
}

std::string World::NewKey() {
  return "k" + std::to_string(100'000'000 + ++last_key_) + "/";
}

std::string World::Shared(const std::string& what,
                          const std::function<void(const std::string&)>& make) {
  const auto [found, is_new] = shared_.try_emplace(what, NewKey());
  if (is_new) {
    make(found->second);
    Wait();
  }
  return found->second;
}

void World::Send(Client* client, registry::Operation operation, Expect expect) {
  registry::Command command{.operation = std::move(operation)};
  if (!IsSessionless(command.operation)) {
    while (client->acknowledges && !client->unanswered.empty() &&
           client->next - *client->unanswered.begin() >= kCommandsInFlight) {
      Step();
    }
    command.session = client->session;
    command.sequence = client->next;
    ++client->next;
    client->unanswered.insert(command.sequence);
    if (client->acknowledges) {
      command.acknowledged = *client->unanswered.begin();
    }
  }
  Start(client, command.sequence,
        registry::CommandRequest{raft::Bytes(EncodeCommand(command))},
        std::move(expect));
}

void World::Send(Client* client, registry::RequestBody body, Expect expect) {
  Start(client, registry::Sequence(), std::move(body), std::move(expect));
}

void World::Read(Client* client, registry::ReadOperation read, Expect expect) {
  Start(client, registry::Sequence(), registry::ReadRequest{std::move(read)},
        std::move(expect));
}

void World::Start(Client* client, registry::Sequence sequence,
                  registry::RequestBody body, Expect expect) {
  const uint64_t id = ++last_request_;
  Request& request = requests_[id];
  awaited_ += expect.awaited ? 1 : 0;
  request = {client, sequence, FrameOf({id, std::move(body)}),
             std::move(expect)};
  WriteTo(client->link, request.frame);
}

void World::Cancel(uint64_t id, registry::Changes watch) {
  Request& request = requests_.at(id);
  awaited_ += std::exchange(request.expect.awaited, true) ? 0 : 1;
  watch.wait = raft::Duration(0);
  request.frame = FrameOf({id, registry::ReadRequest{std::move(watch)}});
  WriteTo(request.client->link, request.frame);
}

registry::CommandReply World::Do(Client* client,
                                 registry::Operation operation) {
  registry::CommandReply reply;
  Send(client, std::move(operation),
       {.then = [&reply](const registry::ClientResponse& response) {
         reply = std::get<registry::CommandReply>(response.body);
       }});
  while (awaited_ > 0) Step();
  return reply;
}

void World::Wait() {
  progress_at_ = now();
  while (Step() || awaited_ > 0 || now() < until_) {
  }
}

double World::TakeAttempts() {
  const uint64_t requests =
      last_request_ - std::exchange(counted_requests_, last_request_);
  return 1 + static_cast<double>(std::exchange(refusals_, 0)) /
                 static_cast<double>(std::max<uint64_t>(requests, 1));
}

bool World::Step() {
  for (; !retries_.empty() && retries_.begin()->first <= now();
       retries_.erase(retries_.begin())) {
    const Request& request = requests_.at(retries_.begin()->second);
    WriteTo(request.client->link, request.frame);
  }
  if (now() - progress_at_ > kPatience) {
    Fail("no progress; " + std::to_string(awaited_) + " requests wait");
  }
  return Poll();
}

void World::OnBytes(size_t link, std::string_view bytes) {
  if (clients_[link].relay) return clients_[link].relay(bytes);
  raft::FrameDecoder& decoder = clients_[link].decoder;
  decoder.Feed(bytes);
  for (raft::Frame frame;
       decoder.Next(&frame) == raft::FrameDecoder::Result::kFrame;) {
    if (frame.type != raft::FrameType::kClientResponse) continue;
    registry::ClientResponse response;
    CHECK(DecodeClientResponse(frame.payload, &response));
    OnResponse(response);
  }
}

void World::OnResponse(const registry::ClientResponse& response) {
  if (!requests_.contains(response.id)) {
    Fail("a second response " + raft::Describe(response));
  }
  const Error error = ErrorIn(response.body);
  if (error == Error::kUnavailable) {
    raft::Duration& pause = requests_.at(response.id).pause;
    retries_.emplace(now() + pause, response.id);
    pause = std::min(raft::Duration(2 * pause.value()), kRetryPauseMax);
    ++refusals_;
    return;
  }
  progress_at_ = now();
  const Request request = std::move(requests_.extract(response.id).mapped());
  request.client->unanswered.erase(request.sequence);
  awaited_ -= request.expect.awaited ? 1 : 0;
  if (error == Error::kNoSpace && request.expect.or_no_space) return;
  if (error != request.expect.error) {
    Fail("unexpected response " + raft::Describe(response));
  }
  if (const auto* reply = std::get_if<registry::CommandReply>(&response.body)) {
    revision_ = std::max(revision_, reply->revision);
  }
  if (request.expect.then) request.expect.then(response);
}

}  // namespace raregistry::cost
