#include "sim/workloads/http/http_caller.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"

namespace raregistry::sim {

HttpConnection HttpCaller::Start(HttpCall call) {
  const ClientContext& context = *http_->actors;
  Draws draws(context.seed, Stream::kConnection, process_, ++started_, 2);
  const size_t nodes = context.endpoints.size();
  const auto failed = failed_at_.find(call.target);
  const auto node = static_cast<uint32_t>(failed == failed_at_.end()
                                              ? draws.Below(nodes)
                                              : (failed->second + 1) % nodes);
  const HttpConnection id = http_->network.Connect(process_, node);
  if (context.narrator) {
    context.Narrate(
        process_, absl::StrCat("#", id.value(), " to n", node + 1, ": ",
                               call.method, " ", call.target, " ", call.body));
  }
  http_->network.Send(process_,
                      {.kind = HttpMessage::Kind::kRequest,
                       .connection = id,
                       .request = {.method = call.method,
                                   .target = "/v1/" + call.target,
                                   .last_event_id = call.last_event_id,
                                   .body = call.body}});
  const raft::Time deadline = now_ + context.distance.Timeout(call.timeout);
  open_.emplace(id, Open{std::move(call), deadline, node});
  return id;
}

void HttpCaller::Close(HttpConnection connection) {
  const auto closed = open_.extract(connection);
  if (closed.empty()) return;
  if (!closed.mapped().call.holds_session) {
    http_->network.Send(
        process_, {.kind = HttpMessage::Kind::kFin, .connection = connection});
  }
  // A system answers further bytes of a stream with a reset.
  if (closed.mapped().call.holds_session || closed.mapped().call.on_part) {
    http_->network.Break(connection);
  }
}

void HttpCaller::BreakOne(Draws* draws) {
  if (open_.empty()) return;
  const auto steps = static_cast<int64_t>(draws->Below(open_.size()));
  http_->network.Break(std::next(open_.begin(), steps)->first);
}

void HttpCaller::Die(bool power) {
  for (const auto& [connection, open] : std::exchange(open_, {})) {
    if (!power) {
      http_->network.Send(process_, {.kind = HttpMessage::Kind::kFin,
                                     .connection = connection});
    }
    http_->network.Break(connection);
  }
}

void HttpCaller::RunCallbacks() {
  for (const HttpMessage& message : http_->network.Receive(process_)) {
    OnMessage(message);
  }
  while (true) {
    const auto late = std::ranges::find_if(
        open_, [&](const auto& one) { return one.second.deadline <= now_; });
    if (late == open_.end()) return;
    const Open open = late->second;
    Close(late->first);
    Respond(open, nullptr);
  }
}

void HttpCaller::Respond(const Open& open,
                         const registry::HttpResponse* response) {
  if (response == nullptr || response->status >= 500) {
    failed_at_[open.call.target] = open.node;
  } else {
    failed_at_.erase(open.call.target);
  }
  open.call.on_response(response);
}

// A callback may close the connection, so each one is called on a copy.
void HttpCaller::OnMessage(const HttpMessage& message) {
  const auto found = open_.find(message.connection);
  if (found == open_.end()) return;
  const Open open = found->second;
  const HttpCall& call = open.call;
  const bool begun = found->second.deadline == raft::Time::Never();
  if (http_->actors->narrator) {
    http_->actors->Narrate(process_, raft::Describe(message));
  }
  switch (message.kind) {
    case HttpMessage::Kind::kStreamPart:
      if (call.on_part) call.on_part(message.response.body);
      return;
    case HttpMessage::Kind::kStreamBegin:
      found->second.deadline = raft::Time::Never();
      return Respond(open, &message.response);
    case HttpMessage::Kind::kResponse:
      open_.erase(found);
      return Respond(open, &message.response);
    default:
      open_.erase(found);
      if (!begun) return Respond(open, nullptr);
      if (call.on_end) call.on_end();
  }
}

raft::Time HttpCaller::NextDeadline() const {
  raft::Time next = raft::Time::Never();
  for (const auto& [id, open] : open_) next = std::min(next, open.deadline);
  return next;
}

}  // namespace raregistry::sim
