#include "sim/workloads/http/http_network.h"

#include <algorithm>
#include <utility>

#include "sim/world/random.h"

namespace raregistry::sim {

HttpConnection HttpNetwork::Connect(Process client, uint32_t node) {
  const HttpConnection id(uint64_t{client} * 1'000'000 + ++opened_[client]);
  connections_[id] = {.ends = {client, first_front_ + node}};
  return id;
}

void HttpNetwork::Send(Process from, HttpMessage message) {
  Connection& connection = connections_.at(message.connection);
  if (connection.broken) return;
  // A client that is cut off from a node is cut off from its HTTP port too.
  if (context_->network->Blocked(connection.ends[0],
                                 connection.ends[1] - first_front_)) {
    return Break(message.connection);
  }
  Draws draws(context_->seed, Stream::kFlight, from, message.connection.value(),
              ++connection.messages);
  int64_t delay_us = 200 + draws.Exponential(100);
  if (draws.Chance(60'000)) delay_us += draws.Between(0, 900'000);
  Deliver(from == connection.ends[0] ? 1 : 0, delay_us, std::move(message));
}

void HttpNetwork::Break(HttpConnection connection) {
  if (std::exchange(connections_.at(connection).broken, true)) return;
  Draws draws(context_->seed, Stream::kConnection, connection.value(), 1);
  for (const int end : {0, 1}) {
    const int64_t most_us = draws.Chance(700'000) ? 1'000 : 1'500'000;
    const int64_t delay_us = draws.Between(200, most_us);
    if (end == 1 && has_proxy_ && draws.Chance(700'000)) {
      Deliver(end, delay_us,
              {.kind = HttpMessage::Kind::kFin, .connection = connection});
    }
    Deliver(end, delay_us,
            {.kind = HttpMessage::Kind::kReset, .connection = connection});
  }
}

void HttpNetwork::Deliver(int end, int64_t delay_us, HttpMessage message) {
  Connection& connection = connections_.at(message.connection);
  const Instant at = std::max(context_->scheduler->now() + delay_us,
                              connection.last_arrival[end]);
  connection.last_arrival[end] = at;
  const Process to = connection.ends[end];
  inboxes_[to].emplace(at, std::move(message));
  context_->scheduler->At(at, {SimEvent::Kind::kClient, to, kMessagesArrived});
}

std::vector<HttpMessage> HttpNetwork::Receive(Process process) {
  std::vector<HttpMessage> arrived;
  auto& inbox = inboxes_[process];
  while (!inbox.empty() && inbox.begin()->first <= context_->scheduler->now()) {
    arrived.push_back(std::move(inbox.extract(inbox.begin()).mapped()));
  }
  return arrived;
}

}  // namespace raregistry::sim
