#include "sim/workloads/http/simulated_front.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "raft/base/check.h"
#include "sim/workloads/http/response_fields.h"

namespace raregistry::sim {
namespace {

// How soon a front follows the death or the start of its node.
constexpr int64_t kNodePollUs = 20'000;

}  // namespace

SimulatedFront::SimulatedFront(HttpContext* http, Process process,
                               uint32_t node)
    : http_(http),
      context_(http->actors),
      process_(process),
      node_(node),
      self_(context_->seed, process, context_->scheduler, context_->network,
            DrawProcessClock(context_->seed, process)) {}

std::string SimulatedFront::NewNonce() {
  return absl::StrCat("front-", process_, "-nonce-", ++draws_);
}

registry::RequestEntropy::Secret SimulatedFront::NewSecret() {
  CHECK(false);  // No simulated HTTP client manages accounts.
}

void SimulatedFront::Start() {
  self_.RestartAfter(1);
  context_->scheduler->After(kNodePollUs, {SimEvent::Kind::kClient, process_});
}

void SimulatedFront::Boot() {
  Draws draws(context_->seed, Stream::kClient, process_, self_.life() + 1);
  registry::ClientOptions options;
  options.endpoints = context_->endpoints;
  options.open_session = false;
  options.learn_members = false;
  options.session_ttl = raft::Millis(draws.Between(800, 3'000));
  options.attempt_timeout = raft::Millis(draws.Between(150, 500));
  options.dial_timeout = options.attempt_timeout;
  options.backoff_max = raft::Millis(draws.Between(50, 300));
  options.seed = draws.Next();
  context_->distance.Adapt(&options);
  has_session_ = frozen_ = false;
  dispatcher_ = std::make_unique<registry::RequestDispatcher>(
      static_cast<registry::RequestEntropy*>(this), http_->lease_only);
  self_.Begin(options);
  self_->SetCompletion(
      [this](registry::CallId call, const registry::CallResult& result) {
        context_->trail->writes().OnResponse(context_->scheduler->now(), result,
                                             {process_, self_.life()});
        dispatcher_->OnCallResult(registry::ClusterCallId(call.value()), result,
                                  now_);
        PerformEffects();
      });
  self_.Wake();
}

void SimulatedFront::Crash(bool power, int64_t down_us) {
  if (!self_.up()) return;
  self_.Die(power);
  for (const auto& [connection, served] : served_) {
    http_->network.Break(connection);
  }
  dispatcher_.reset();
  served_.clear();
  closed_holds_.clear();
  slow_readers_.clear();
  self_.RestartAfter(down_us);
}

void SimulatedFront::Pause(int64_t length_us) {
  if (!self_.up()) return;
  frozen_ = true;
  self_.Pause(length_us);
  self_.Wake();
}

// An ongoing pause would delay the timeouts of the remaining requests.
void SimulatedFront::Rest() {
  rests_ = true;
  self_.turns().Resume();
}

void SimulatedFront::OnEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kRestart) {
    if (!self_.MustRestart(event)) return;
    if (http_->is_node_up(node_)) return Boot();
    context_->scheduler->After(kNodePollUs, event);
  } else if (event.kind != SimEvent::Kind::kClient) {
    if (self_.TakesTurn(event)) RunTurn();
  } else if (event.arg != HttpNetwork::kMessagesArrived) {
    if (!http_->is_node_up(node_)) Crash(/*power=*/false, kNodePollUs);
    context_->scheduler->After(kNodePollUs, event);
  } else if (self_.up()) {
    self_.Wake();
  } else {
    for (const HttpMessage& message : http_->network.Receive(process_)) {
      http_->network.Break(message.connection);
    }
  }
}

void SimulatedFront::RunTurn() {
  frozen_ = false;
  now_ = self_.now();
  dispatcher_->SetClusterVersion(context_->state().version());
  self_->OnTime(now_);
  dispatcher_->OnTime(now_);
  std::erase_if(slow_readers_, [this](const auto& slow) {
    if (slow.second <= now_) dispatcher_->SetPaused(slow.first, false, now_);
    return slow.second <= now_;
  });
  PerformEffects();
  const std::vector<HttpMessage> messages = http_->network.Receive(process_);
  for (const HttpMessage& message : messages) OnMessage(message);
  self_.ReadInput();
  self_->OnTurnEnd();
  context_->trail->OnStep(
      context_->scheduler->now(), process_, messages, std::exchange(sent_, {}),
      [this] { return absl::StrCat("life ", self_.life()); });
  CheckHolds(/*after_turn=*/true);
  raft::Time deadline = dispatcher_->NextDeadline();
  for (const auto& [id, until] : slow_readers_) {
    deadline = std::min(deadline, until);
  }
  self_.Sleep(deadline);
}

void SimulatedFront::OnMessage(const HttpMessage& message) {
  const HttpConnection id = message.connection;
  if (http_->network.has_proxy()) KeepBeliefAfterClose(id);
  if (message.kind == HttpMessage::Kind::kRequest) {
    const absl::StatusOr<registry::HttpTarget> target =
        registry::ParseTarget(message.request.target);
    CHECK(target.ok());
    served_[id].target = *target;
    served_[id].last_part = served_[id].renewed = now_;
    context_->ShowCall(process_, std::to_string(id.value()),
                       message.request.method + " " + message.request.target);
    http_->rules.OnRequest(id, message.request, *target);
    registry::HttpRequest request = message.request;
    request.indirect = http_->proxied;
    dispatcher_->OnRequest(id, request, *target, now_);
  } else if (message.kind == HttpMessage::Kind::kFin) {
    dispatcher_->OnHalfClose(id, now_);
  } else {
    served_.erase(id);
    dispatcher_->OnConnectionLost(id, now_);
  }
  PerformEffects();
}

// Any message after the request ends the connection.
void SimulatedFront::KeepBeliefAfterClose(HttpConnection connection) {
  closed_holds_.erase(closed_holds_.begin(), closed_holds_.upper_bound(now_));
  const auto found = served_.find(connection);
  if (found == served_.end()) return;
  const Served& served = found->second;
  if (!served.hold.has_value() || !served.hold->belief.has_value()) return;
  closed_holds_.emplace(
      served.renewed + raft::Micros(served.hold->ttl_us * 19 / 20),
      *served.hold->belief);
}

void SimulatedFront::PerformEffects() {
  for (registry::DispatcherEffect& effect : dispatcher_->TakeEffects()) {
    std::visit([this](auto& one) { Perform(one); }, effect);
  }
}

void SimulatedFront::Perform(registry::StartClusterCall& effect) {
  if (std::holds_alternative<registry::Operation>(effect.body)) {
    context_->trail->writes().OnSent(context_->scheduler->now(),
                                     {process_, self_.life()});
    if (!std::exchange(has_session_, true)) {
      self_->Want({.nonce = NewNonce(), .grace = raft::Duration(0)});
    }
  }
  self_->Call(registry::CallId(effect.call.value()), std::move(effect.body),
              now_ + effect.timeout);
}

void SimulatedFront::Perform(registry::SendResponse& effect) {
  CHECK(effect.routed);  // Simulated clients send only valid requests.
  served_.erase(effect.request);
  http_->rules.OnResponse(effect.request, effect.response);
  Send(HttpMessage::Kind::kResponse, effect.request,
       std::move(effect.response));
}

void SimulatedFront::Perform(registry::BeginStream& effect) {
  Served& served = served_.at(effect.request);
  const std::string& body = effect.first.body;
  if (effect.kind == registry::StreamKind::kHold) {
    ++holds_;
    Hold& hold = served.hold.emplace(Hold{});
    hold.session = registry::SessionId(NumberField(body, "session"));
    hold.ttl_us = static_cast<int64_t>(NumberField(body, "ttl_ms")) * 1'000;
    const std::vector<std::string>& path = served.target.path;
    for (const ContendedName& name : http_->names) {
      if (!served.names_session() && name.registry == path[2] &&
          name.kind == registry::RegistryKind::kUnique && !name.kind_changes) {
        hold.belief = {process_, path[2], path[3],
                       RegistrationIn(body).revision};
      }
    }
  }
  http_->rules.OnResponse(effect.request, effect.first);
  Send(HttpMessage::Kind::kStreamBegin, effect.request,
       std::move(effect.first));
}

void SimulatedFront::Perform(registry::SendStreamPart& effect) {
  const bool lists = effect.bytes.starts_with("id: list");
  Served& served = served_.at(effect.request);
  served.renewed = std::exchange(served.last_part, now_);
  Send(HttpMessage::Kind::kStreamPart, effect.request,
       {.body = std::move(effect.bytes)});
  // A slow reader makes the pages of a list differ in their revisions.
  Draws draws(context_->seed, Stream::kRead, process_, ++draws_, 1);
  if (rests_ || !draws.Chance(lists ? 700'000 : 100'000)) return;
  dispatcher_->SetPaused(effect.request, true, now_);
  slow_readers_[effect.request] = now_ + raft::Millis(draws.Between(1, 500));
}

void SimulatedFront::Perform(registry::EndStream& effect) {
  holds_ended_ += served_.at(effect.request).hold.has_value();
  served_.erase(effect.request);
  Send(HttpMessage::Kind::kFin, effect.request);
}

void SimulatedFront::Perform(registry::DropRequest& effect) {
  served_.erase(effect.request);
  Send(HttpMessage::Kind::kFin, effect.request);
}

void SimulatedFront::Send(HttpMessage::Kind kind, HttpConnection connection,
                          registry::HttpResponse response) {
  if (context_->calls && kind != HttpMessage::Kind::kFin) {
    context_->ShowResult(
        process_, std::to_string(connection.value()),
        response.status == 200 ? "ok" : TextField(response.body, "error"));
  }
  sent_.push_back({.kind = kind,
                   .connection = connection,
                   .response = std::move(response)});
  http_->network.Send(process_, sent_.back());
}

void SimulatedFront::CheckHolds(bool after_turn) const {
  for (const auto& [connection, served] : served_) {
    if (!served.hold.has_value()) continue;
    context_->violations->Judged("hold_ends_in_time");
    const auto end = http_->rules.EndOf(served.hold->session);
    if (!end.has_value()) continue;
    const bool overdue = after_turn && context_->scheduler->now() >
                                           end->at + served.hold->ttl_us;
    if (overdue || (end->expired && !served.names_session())) {
      http_->Violate("hold_ends_in_time", process_,
                     absl::StrCat("still serves a hold of the ended session ",
                                  served.hold->session.value()));
    }
  }
}

void SimulatedFront::AddBeliefs(std::vector<Belief>* beliefs) const {
  if (frozen_) return;  // A node that does not run cannot end anything.
  CheckHolds(/*after_turn=*/false);
  for (const auto& [connection, served] : served_) {
    if (served.hold.has_value() && served.hold->belief.has_value()) {
      beliefs->push_back(*served.hold->belief);
    }
  }
  for (const auto& [until, belief] : closed_holds_) {
    if (self_.now() < until) beliefs->push_back(belief);
  }
}

Finding SimulatedFront::Unsettled() {
  if (!self_.up()) return {};
  const auto streams =
      static_cast<size_t>(std::ranges::count_if(served_, [](const auto& one) {
        return one.second.target.path[1] == "changes";
      }));
  if (dispatcher_->unfinished() == streams && served_.size() == streams) {
    return {};
  }
  return {"keeps_little",
          absl::StrCat("the front of n", node_ + 1, " has ",
                       dispatcher_->unfinished(), " unfinished requests")};
}

void SimulatedFront::Count(Counters* counters) const {
  AddCounter("http_holds", holds_, counters);
  AddCounter("http_holds_ended", holds_ended_, counters);
}

}  // namespace raregistry::sim
