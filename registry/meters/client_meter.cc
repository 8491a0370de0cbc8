#include "registry/meters/client_meter.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <variant>

#include "registry/meters/program_meter.h"
#include "registry/protocol/forwarded.h"

namespace raregistry::registry {
namespace {

constexpr size_t kClientRowsMax = 20;

bool MayWait(const ReadOperation& read) {
  return std::holds_alternative<Changes>(read) ||
         std::holds_alternative<DueActors>(read);
}

}  // namespace

void ClientMeter::OnConnected(ConnectionId client, std::string_view name,
                              std::string address) {
  Connection& added = connections_[client];
  if (IsForwarded(client)) {
    added.kind = Kind::kForwarded;
    added.name = "forwarded by n" + std::to_string(ForwarderOf(client));
    added.sender.name = added.name;
    return;
  }
  added.address = std::move(address);
  if (name == kHttpFrontEndName) added.kind = Kind::kFrontEnd;
  if (name.empty()) name = added.address;
  added.name = Ranking::Shortened(name.empty() ? "unnamed" : name);
  added.sender.name = WithoutProcessId(added.name);
}

void ClientMeter::OnClosed(ConnectionId client) {
  auto closed = connections_.extract(client);
  if (!closed.empty()) Rank(client, &closed.mapped());
  last_ = connections_.end();
}

ClientMeter::Connection* ClientMeter::Find(ConnectionId client) {
  if (last_ == connections_.end() || last_->first != client) {
    last_ = connections_.find(client);
  }
  return last_ == connections_.end() ? nullptr : &last_->second;
}

std::string_view ClientMeter::NameOf(ConnectionId client) const {
  const auto found = connections_.find(client);
  if (found == connections_.end()) return {};
  return found->second.name;
}

const FailureMeter::Sender& ClientMeter::SenderOf(ConnectionId client,
                                                  Connection* connection) {
  if (!std::exchange(connection->account_is_fresh, true)) {
    connection->sender.account = node_.AccountOf(client);
  }
  return connection->sender;
}

ClientMeter::Connection* ClientMeter::OnRequest(
    const ClientReceived& received) {
  Connection* const connection = Find(received.connection);
  if (connection == nullptr) return nullptr;
  const RequestBody& body = received.request.body;
  const bool writes = std::holds_alternative<CommandRequest>(body);
  last_request_ = {received.connection, received.request.id, writes};
  ++(writes ? connection->writes : connection->reads);
  connection->has_written |= writes;
  if (const auto* read = std::get_if<ReadRequest>(&body)) {
    connection->has_waited |= MayWait(read->operation);
  }
  return connection;
}

// A client probes with keep-alives for no session, so their replies say
// nothing.
void ClientMeter::OnResponse(const Reply& reply) {
  const auto look = [&](const auto* result) {
    if (result != nullptr && result->error != Error::kOk) {
      OnError(reply, result->error, result->detail);
    }
    return result != nullptr;
  };
  const ResponseBody& body = reply.response.body;
  if (look(std::get_if<ReadReply>(&body))) return;
  if (look(std::get_if<CommandReply>(&body))) return;
  look(std::get_if<Failure>(&body));
}

// A Failure does not name its request. Most follow that request at once.
RequestClass ClientMeter::ClassOf(const Reply& reply,
                                  const Connection& connection) const {
  bool writes = std::holds_alternative<CommandReply>(reply.response.body);
  if (const auto* failure = std::get_if<Failure>(&reply.response.body)) {
    writes = last_request_.client == reply.connection &&
                     last_request_.id == reply.response.id
                 ? last_request_.writes
                 : connection.has_written && failure->detail != kNoReadIndex;
  }
  if (writes) return RequestClass::kWrite;
  return connection.has_waited ? RequestClass::kWait : RequestClass::kRead;
}

void ClientMeter::OnError(const Reply& reply, Error error,
                          std::string_view detail) {
  // The library then reads the holders in pages.
  if (error == Error::kTooLarge && detail == "registrations") return;
  Connection* const connection = Find(reply.connection);
  if (connection == nullptr) return;
  // `registryctl run` learns a registry's kind by trying.
  if (error == Error::kKindMismatch &&
      !std::exchange(connection->has_tried_kind, true)) {
    return;
  }
  const FailureCause cause =
      CauseOfFailure(error, detail, ClassOf(reply, *connection));
  if (cause == top::FailingRequests::NONE) return;
  const bool for_load = cause == top::FailingRequests::OVERLOAD ||
                        cause == top::FailingRequests::REQUEST_QUOTA;
  current_.refused += for_load ? 1 : 0;
  // The front end counts what its clients get, but it retries these refusals.
  if (connection->kind == Kind::kFrontEnd && !for_load) return;
  // Programs create a registry after they have found it missing.
  const Revision changed = node_.state().registries_changed();
  if (error == Error::kNotFound &&
      std::exchange(registries_changed_, changed) != changed) {
    return;
  }
  current_.failed += connection->kind == Kind::kFrontEnd ? 0 : 1;
  failures_.OnFailure(cause, SenderOf(reply.connection, connection), error,
                      detail);
}

void ClientMeter::OnRejected(FailureCause cause, std::string_view name,
                             uint64_t count) {
  current_.failed += count;
  failures_.OnFailure(cause, {Ranking::Shortened(name), ""}, Error::kOk, "",
                      count);
}

void ClientMeter::Add(const HttpLoad& load) {
  current_.http_requests += load.requests;
  current_.refused += load.refused;
  current_.failed += load.failed;
  Ranking& clients = current_.clients[static_cast<size_t>(Kind::kHttp)];
  for (const Ranking::Row& row : load.clients.Top(kClientRowsMax)) {
    clients.Add(row.key, row.weight, row.label);
  }
  if (load.failing.has_value()) http_failing_ = *load.failing;
}

void ClientMeter::Rank(ConnectionId client, Connection* connection) {
  const uint64_t writes = std::exchange(connection->writes, 0);
  const uint64_t reads = std::exchange(connection->reads, 0);
  if (writes + reads == 0) return;
  const FailureMeter::Sender& sender = SenderOf(client, connection);
  current_.requests += writes + reads;
  current_.clients[static_cast<size_t>(connection->kind)].Add(
      connection->name, writes + reads, sender.account, client.value());
  if (!failures_.idle()) failures_.OnRequests(sender, writes, reads);
  connection->account_is_fresh = false;
}

void ClientMeter::Collect() {
  for (auto& [client, connection] : connections_) Rank(client, &connection);
}

void ClientMeter::OnSecond(raft::Time now) {
  if (!failures_.idle()) Collect();
  failures_.Advance(now);
}

void ClientMeter::BeginWindow(raft::Time now) {
  Collect();
  previous_ = std::exchange(current_, Window{.begun = now});
}

float ClientMeter::PerSecond(uint64_t count, raft::Time now) const {
  const raft::Duration span =
      std::max(now - previous_.begun, raft::Millis(1'000));
  return static_cast<float>(count) * 1e6F / static_cast<float>(span.value());
}

void ClientMeter::AddClients(raft::Time now, top::NodeReport* out) const {
  std::multimap<uint64_t, top::ClientLoad, std::greater<>> busiest;
  for (size_t i = 0; i < current_.clients.size(); ++i) {
    std::vector<Ranking::Row> rows = current_.clients[i].Top(kClientRowsMax);
    for (Ranking::Row& row : previous_.clients[i].Top(kClientRowsMax)) {
      const auto same = std::ranges::find(rows, row.key, &Ranking::Row::key);
      if (same == rows.end()) {
        rows.push_back(std::move(row));
      } else {
        same->weight += row.weight;
      }
    }
    const auto kind = static_cast<Kind>(i);
    for (const Ranking::Row& row : rows) {
      auto& client = busiest.emplace(row.weight, top::ClientLoad())->second;
      client.set_name(row.key);
      client.set_account(row.label);
      client.set_http(kind == Kind::kHttp);
      client.set_indirect(kind == Kind::kForwarded || kind == Kind::kFrontEnd);
      client.set_requests_per_second(PerSecond(row.weight, now));
      const auto open = connections_.find(ConnectionId(row.caller));
      if (open != connections_.end()) client.set_address(open->second.address);
      if (kind == Kind::kHttp) client.set_address(row.key);
      if (busiest.size() > kClientRowsMax) busiest.erase(--busiest.end());
    }
  }
  for (auto& [weight, load] : busiest) *out->add_clients() = std::move(load);
}

void ClientMeter::AddTo(raft::Time now, top::NodeReport* out) {
  Collect();
  const auto rate = [&](uint64_t Window::*count) {
    return PerSecond(previous_.*count + current_.*count, now);
  };
  out->set_requests_per_second(rate(&Window::requests));
  out->set_refused_per_second(rate(&Window::refused));
  out->set_http_requests_per_second(rate(&Window::http_requests));
  out->set_failed_per_second(rate(&Window::failed));
  AddClients(now, out);
  for (top::FailingRequests& row : failures_.Sustained()) {
    *out->add_failing() = std::move(row);
  }
  for (const top::FailingRequests& row : http_failing_) {
    (*out->add_failing() = row).set_http(true);
  }
}

}  // namespace raregistry::registry
