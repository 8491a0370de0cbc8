#include "registry/http_api/dispatcher.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "raft/base/digest.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kCleanupRetry = raft::Millis(200);
constexpr std::string_view kEventStreamType = "text/event-stream";
constexpr raft::Duration kVersionTimeout = raft::Millis(2'000);
// The Python client gives up after 5 s by default.
constexpr raft::Duration kFirstVersionTimeout = raft::Millis(4'500);

// A command waits for the cluster version that it needs. If a member holds the
// version back, the client must learn that before its own timeout. The first
// version gets the longest wait, because every new cluster begins with it.
raft::Duration TimeoutOf(const CallBody& body, raft::Duration usual,
                         raft::Version known) {
  const auto* operation = std::get_if<Operation>(&body);
  if (operation == nullptr || VersionOf(*operation) <= known) return usual;
  return known > raft::kFirstVersion ? kVersionTimeout
                                     : std::min(usual, kFirstVersionTimeout);
}

}  // namespace

// The readers of a node that dies must not all reconnect at the same moment.
BeginStream BeginEventStream(HttpRequestId id) {
  const uint64_t retry_ms = 500 + raft::Mix(id.value()) % 2'500;
  return {id,
          StreamKind::kEvents,
          {.type = std::string(kEventStreamType),
           .body = absl::StrCat("retry: ", retry_ms, "\n\n")}};
}

void RequestDispatcher::OnRequest(HttpRequestId id, const HttpRequest& request,
                                  const HttpTarget& target, raft::Time now) {
  HttpRoute route = RouteOf(request, target, entropy_, &knowledge_, now);
  if (auto* refusal = std::get_if<HttpResponse>(&route)) {
    effects_.emplace_back(SendResponse{
        .request = id, .response = std::move(*refusal), .routed = false});
    return;
  }
  Request& added = requests_[id];
  added.exchange = std::get<std::unique_ptr<HttpExchange>>(std::move(route));
  added.secret = request.secret;
  added.begun = now;
  added.lease_only = lease_only_ || request.indirect;
  if (added.lease_only) added.exchange->ReleaseOnlyByLease();
  added.head = request.method == "HEAD";
  Advance(id, &added, now);
}

// Starts the next call if it is due, and sets the timer.
void RequestDispatcher::Advance(HttpRequestId id, Request* request,
                                raft::Time now) {
  const HttpExchange& exchange = *request->exchange;
  raft::Time wake = exchange.expires();
  if (now >= wake) {
    effects_.emplace_back(EndStream{id});
    return Finish(id, ExchangeEnd::kResponded, now);
  }
  if (!request->call.has_value() && !request->paused) {
    if (exchange.when() > now) {
      wake = std::min(wake, exchange.when());
    } else {
      request->call = StartCall({.secret = request->secret,
                                 .body = exchange.next(),
                                 .timeout = exchange.timeout(),
                                 .request = id,
                                 .kept_bytes = exchange.kept_bytes()});
      request_of_call_.emplace(*request->call, id);
    }
  }
  SetWake(id, request, wake);
}

void RequestDispatcher::SetWake(HttpRequestId id, Request* request,
                                raft::Time at) {
  wakes_.erase({request->wake, id});
  request->wake = at;
  if (at != raft::Time::Never()) wakes_.emplace(at, id);
}

ClusterCallId RequestDispatcher::StartCall(StartClusterCall start) {
  start.call = ++last_call_;
  start.timeout =
      TimeoutOf(start.body, start.timeout, knowledge_.cluster_version());
  effects_.emplace_back(std::move(start));
  return last_call_;
}

void RequestDispatcher::OnCallResult(ClusterCallId call,
                                     const CallResult& result, raft::Time now) {
  if (auto cleanup = running_cleanups_.extract(call)) {
    // No client is left to repeat it.
    if (!std::holds_alternative<CommandReply>(result) &&
        now < cleanup.mapped().until) {
      due_cleanups_.emplace(now + kCleanupRetry, std::move(cleanup.mapped()));
    }
  } else if (const auto request = request_of_call_.extract(call)) {
    OnExchangeResult(request.mapped(), result, now);
  }
}

void RequestDispatcher::OnExchangeResult(HttpRequestId id,
                                         const CallResult& result,
                                         raft::Time now) {
  Request& request = requests_.at(id);
  request.call.reset();
  HttpExchange& exchange = *request.exchange;
  std::optional<HttpResponse> response = exchange.Take(result, now);
  if (exchange.streams() && !request.streaming) {
    if (request.head && !response.has_value()) {
      response = HttpResponse{.type = std::string(kEventStreamType)};
    } else if (!request.head &&
               (!response.has_value() || response->status >= 500)) {
      // A browser gives up after any status but 200. That is right for a
      // refusal, and wrong for an outage.
      request.streaming = true;
      effects_.emplace_back(BeginEventStream(id));
    }
  }
  if (request.streaming) {
    std::string bytes = exchange.TakeParts();
    if (!bytes.empty()) {
      effects_.emplace_back(SendStreamPart{id, std::move(bytes)});
    }
  }
  if (!response.has_value()) return Advance(id, &request, now);
  if (request.streaming) {
    effects_.emplace_back(EndStream{id});
  } else if (auto successor = exchange.TakeSuccessor()) {
    effects_.emplace_back(BeginStream{
        id, StreamKind::kHold, *std::move(response), successor->silence_max()});
    request.exchange = std::move(successor);
    request.streaming = true;
    return Advance(id, &request, now);
  } else {
    SendResponse send{.request = id, .response = *std::move(response)};
    if (!exchange.waited()) send.latency = now - request.begun;
    effects_.emplace_back(std::move(send));
  }
  Finish(id, ExchangeEnd::kResponded, now);
}

void RequestDispatcher::Finish(HttpRequestId id, ExchangeEnd end,
                               raft::Time now) {
  auto finished = requests_.extract(id);
  Request& request = finished.mapped();
  SetWake(id, &request, raft::Time::Never());
  if (request.call.has_value()) request_of_call_.erase(*request.call);
  if (request.lease_only && end != ExchangeEnd::kResponded &&
      request.exchange->holds()) {
    // A proxy may have closed the connection of a client that still relies on
    // its name. Before the response, nobody can rely on an unnamed session, and
    // the client's retry should not have to wait for that session's lease.
    if (request.streaming) return;
    end = ExchangeEnd::kConnectionLost;
  }
  if (auto cleanup = request.exchange->CleanupAfter(end)) {
    const raft::Time due = now + cleanup->delay;
    due_cleanups_.emplace(
        due, Cleanup{std::move(request.secret), std::move(cleanup->operation),
                     due + cleanup->retry_for});
  }
}

void RequestDispatcher::OnHalfClose(HttpRequestId id, raft::Time now) {
  const auto found = requests_.find(id);
  if (found == requests_.end()) return;
  if (!found->second.exchange->holds()) {
    return found->second.exchange->OnHalfClose();
  }
  if (found->second.streaming) {
    effects_.emplace_back(EndStream{id});
  } else {
    effects_.emplace_back(DropRequest{id});
  }
  Finish(id, ExchangeEnd::kClientClosed, now);
}

void RequestDispatcher::OnConnectionLost(HttpRequestId id, raft::Time now) {
  if (requests_.contains(id)) Finish(id, ExchangeEnd::kConnectionLost, now);
}

void RequestDispatcher::SetPaused(HttpRequestId id, bool paused,
                                  raft::Time now) {
  const auto found = requests_.find(id);
  if (found == requests_.end() || found->second.exchange->holds()) return;
  found->second.paused = paused;
  Advance(id, &found->second, now);
}

void RequestDispatcher::OnTime(raft::Time now) {
  while (!wakes_.empty() && wakes_.begin()->first <= now) {
    const HttpRequestId id = wakes_.begin()->second;
    Advance(id, &requests_.at(id), now);
  }
  while (!due_cleanups_.empty() && due_cleanups_.begin()->first <= now) {
    Cleanup cleanup =
        std::move(due_cleanups_.extract(due_cleanups_.begin()).mapped());
    const ClusterCallId call = StartCall({.secret = cleanup.secret,
                                          .body = cleanup.operation,
                                          .timeout = kCallTimeout});
    running_cleanups_.emplace(call, std::move(cleanup));
  }
}

raft::Time RequestDispatcher::NextDeadline() const {
  return std::min(wakes_.empty() ? raft::Time::Never() : wakes_.begin()->first,
                  due_cleanups_.empty() ? raft::Time::Never()
                                        : due_cleanups_.begin()->first);
}

}  // namespace raregistry::registry
