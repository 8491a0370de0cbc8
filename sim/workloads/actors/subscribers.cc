#include "sim/workloads/actors/subscribers.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <variant>
#include <vector>

#include "registry/actors/subscriptions.h"
#include "sim/workloads/actors/application.h"

namespace raregistry::sim {
namespace {

constexpr size_t kSubscribersMax = 5;

}  // namespace

Subscribers::Subscribers(HostingContext* context, registry::ProgramLink* link,
                         const registry::ProgramOptions& options)
    : context_(context),
      link_(link),
      name_(options.client.nonce),
      lease_(options.client.session_ttl),
      crashes_max_(options.actors.host_crashes_max) {}

// Replacing a subscription by one with another request is what a chat does.
void Subscribers::Act(Draws* draws) {
  std::optional<registry::SubscriptionId> leaving;
  if (subscribers_.size() > draws->Below(2 * kSubscribersMax) ||
      subscribers_.size() >= kSubscribersMax) {
    leaving = std::next(subscribers_.begin(),
                        static_cast<int64_t>(draws->Below(subscribers_.size())))
                  ->first;
  }
  if (!leaving.has_value() || draws->Chance(500'000)) {
    const char* type = draws->Chance(850'000) ? kDurableType : kVolatileType;
    const uint64_t keys = context_->options.full_hosts ? 1 : kActorKeys;
    const std::string key = ActorKey(draws->Below(1 + draws->Below(keys)));
    const uint64_t what = draws->Below(20);
    const char* method = what == 0 ? kAppend : kGet;
    if (what == 1) method = kUnknownMethod;
    Subscribe(context_->history.RequestOfWatch(type, key, method,
                                               /*variant=*/draws->Below(2)),
              leaving.value_or(registry::SubscriptionId()));
  }
  if (leaving.has_value()) link_->Do(registry::Unsubscribe{*leaving});
}

void Subscribers::Subscribe(uint64_t request,
                            registry::SubscriptionId leaving) {
  const CallHistory::Target target = context_->history.TargetOf(request);
  const bool replaces =
      subscribers_.contains(leaving) && target.method == kGet &&
      context_->history.TargetOf(subscribers_.at(leaving).request).key ==
          target.key;
  const registry::SubscriptionId id(++last_id_);
  subscribers_[id] = {request, target.summaries.size() - 1};
  link_->Do(registry::Subscribe{
      id, target.type, target.key, target.method, std::to_string(request),
      replaces ? leaving : registry::SubscriptionId()});
}

void Subscribers::UnsubscribeAll() {
  while (!subscribers_.empty()) {
    link_->Do(registry::Unsubscribe{subscribers_.begin()->first});
  }
}

void Subscribers::Observe(const registry::ProgramEvent& event,
                          const registry::ProgramEffects& effects) {
  OnEvent(event);
  for (const registry::ProgramEffect& effect : effects) {
    if (const auto* changed =
            std::get_if<registry::SubscriptionChanged>(&effect)) {
      for (const auto id : changed->subscriptions) OnChanged(*changed, id);
    } else if (const auto* send =
                   std::get_if<registry::SendActorRequest>(&effect)) {
      CheckPoll(*send);
    }
  }
  CheckHosting(event, effects);
}

void Subscribers::OnEvent(const registry::ProgramEvent& event) {
  if (const auto* tick = std::get_if<raft::Tick>(&event)) {
    now_ = std::max(now_, tick->now);
  } else if (const auto* end = std::get_if<registry::Unsubscribe>(&event)) {
    subscribers_.erase(end->subscription);
  } else if (const auto* received =
                 std::get_if<registry::ResponseReceived>(&event)) {
    OnResponse(received->response);
  } else if (const auto* link = std::get_if<registry::ActorLinkEvent>(&event)) {
    if (link->channel == registry::ActorChannel::kPolls) OnPollLink(*link);
  } else if (const auto* call =
                 std::get_if<registry::ActorRequestReceived>(&event)) {
    const auto& poll = call->request.actor->poll;
    if (!poll.has_value()) return;
    if (!call->request.actor->activate.empty()) return;
    held_[{call->ticket.connection, call->ticket.id}] = {
        std::stoull(call->request.text), poll->digest, call->request.process};
  }
}

void Subscribers::OnPollLink(const registry::ActorLinkEvent& event) {
  if (const auto* got = std::get_if<registry::MessageAnswered>(&event.what)) {
    fresh_[got->address].erase(got->message.value());
  } else if (const auto* end = std::get_if<registry::HostClosed>(&event.what)) {
    for (const auto& [id, request] : fresh_[end->address]) ++cut_off_[request];
    fresh_.erase(end->address);
    lost_a_host_ = true;
  }
}

void Subscribers::OnResponse(const registry::ClientResponse& response) {
  if (const auto* read = std::get_if<registry::ReadReply>(&response.body)) {
    if (read->registrations.empty() || read->hosts.empty()) return;
    looked_up_[read->registrations.front().pid] = now_;
  } else if (const auto* reply =
                 std::get_if<registry::CommandReply>(&response.body)) {
    const auto save = context_->versions.find(reply->revision);
    if (reply->error != registry::Error::kOk ||
        save == context_->versions.end()) {
      return;
    }
    const auto& [key, version] = save->second;
    saved_[key] = std::max(saved_[key], version);
  }
}

void Subscribers::OnChanged(const registry::SubscriptionChanged& changed,
                            registry::SubscriptionId id) {
  using Kind = registry::SubscriptionChanged::Kind;
  const auto found = subscribers_.find(id);
  if (found == subscribers_.end()) {
    return Fail("watch_ends_for_cause", "gets a result after the end");
  }
  Subscriber& subscriber = found->second;
  const bool reads = context_->history.MethodOf(subscriber.request) == kGet;
  const registry::Error error = changed.result.error;
  WatchCounts& counts = context_->watches;
  if (changed.kind == Kind::kWaiting) {
    ++counts.waits;
    subscriber.response.reset();
  } else if (changed.kind == Kind::kResponse) {
    ++counts.responses;
    if (!reads) return Fail("watch_ends_for_cause", "watches a Write method");
    CheckResponse(&subscriber, changed.result.text);
  } else {
    ++counts.ends;
    context_->world->violations->Judged("watch_ends_for_cause");
    const bool may_deny = context_->options.accounts;
    const bool blamed = error == registry::Error::kUnavailable &&
                        changed.result.text != registry::kProgramEnds;
    if ((error == registry::Error::kInvalid && reads) ||
        (blamed && cut_off_[subscriber.request] < crashes_max_) ||
        (error == registry::Error::kPermissionDenied && !may_deny)) {
      Fail("watch_ends_for_cause",
           "loses a subscription: " + changed.result.text);
    }
    subscribers_.erase(found);
  }
}

// A volatile actor starts empty in each activation.
void Subscribers::CheckResponse(Subscriber* subscriber,
                                const std::string& response) {
  const CallHistory::Target target =
      context_->history.TargetOf(subscriber->request);
  const std::string what = "a response of " + target.key;
  if (std::exchange(subscriber->response, response) == response) {
    return Fail("watch_linearizable", "gets " + what + " twice");
  }
  if (target.type != kDurableType) return;
  context_->world->violations->Judged("watch_linearizable");
  const std::vector<std::string>& all = target.summaries;
  const auto version =
      std::find(all.begin() + static_cast<int64_t>(subscriber->version),
                all.end(), response);
  if (version == all.end()) {
    return Fail("watch_linearizable",
                "gets " + what + " that is stale or not committed");
  }
  subscriber->version = version - all.begin();
}

void Subscribers::CheckPoll(const registry::SendActorRequest& send) {
  const registry::CallRequest& poll = send.request;
  if (!poll.actor.has_value() || !poll.actor->poll.has_value()) return;
  if (!poll.actor->activate.empty()) return;
  if (poll.actor->poll->digest == 0) {
    fresh_[send.address][poll.id] = std::stoull(poll.text);
  }
  context_->world->violations->Judged("watch_rechecks");
  if (now_ + poll.actor->poll->wait <= looked_up_[poll.process] + lease_) {
    return;
  }
  Fail("watch_rechecks", "polls for longer than a lease after its lookup");
}

void Subscribers::CheckHosting(const registry::ProgramEvent& event,
                               const registry::ProgramEffects& effects) {
  std::set<registry::Pid> refused;
  for (const registry::ProgramEffect& effect : effects) {
    if (const auto* answer = std::get_if<registry::AnswerMessage>(&effect)) {
      const auto poll =
          held_.extract({answer->ticket.connection, answer->ticket.id});
      if (poll.empty()) continue;
      if (answer->outcome == registry::CallOutcome::kNoProcess) {
        refused.insert(poll.mapped().actor);
      } else if (answer->outcome == registry::CallOutcome::kUnchanged &&
                 std::holds_alternative<raft::Tick>(event)) {
        CheckParked(poll.mapped());
      }
    } else if (const auto* stop = std::get_if<registry::RunStop>(&effect)) {
      // A host that needs room stops idle actors on other events.
      if (std::holds_alternative<raft::Tick>(event) &&
          stop->reason == registry::ActorStopReason::kIdle &&
          refused.contains(stop->process)) {
        Fail("watch_writes_nothing", "stops the watched " + stop->key);
      }
    } else if (const auto* batch = std::get_if<registry::RunBatch>(&effect)) {
      for (const registry::ActorRequest& request : batch->requests) {
        if (request.session.value() < registry::kFirstPollSession) continue;
        context_->world->violations->Judged("watch_writes_nothing");
        if (request.read_only) continue;
        Fail("watch_writes_nothing", "runs a poll as a write");
      }
    }
  }
}

void Subscribers::CheckParked(const HeldPoll& poll) {
  const CallHistory::Target target = context_->history.TargetOf(poll.request);
  if (target.type != kDurableType) return;
  ++context_->watches.parked_to_the_end;
  context_->world->violations->Judged("parked_is_current");
  for (size_t i = saved_[target.key]; i < target.summaries.size(); ++i) {
    if (registry::DigestOfResponse(false, target.summaries[i]) == poll.digest) {
      return;
    }
  }
  Fail("parked_is_current",
       "has kept a poll of " + target.key + " parked after a change");
}

bool Subscribers::MayWaitForVoter() const {
  return crashes_max_ == 1 && lost_a_host_ && context_->majority_needs_all;
}

std::string Subscribers::WhyBehind() const {
  for (const auto& [id, subscriber] : subscribers_) {
    if (!subscriber.response.has_value() && MayWaitForVoter()) continue;
    const CallHistory::Target target =
        context_->history.TargetOf(subscriber.request);
    const registry::Lookup holder{target.type, target.key};
    if (context_->options.full_hosts &&
        context_->world->state().Read(holder).registrations.empty()) {
      return name_ + " watches the inactive " + target.key;
    }
    if (target.type == kDurableType
            ? subscriber.response != target.summaries.back()
            : !subscriber.response.has_value()) {
      return name_ + " lacks the current response of " + target.type + "/" +
             target.key;
    }
  }
  return "";
}

void Subscribers::Fail(const char* checker, const std::string& text) const {
  context_->world->violations->Add(Violation::Kind::kSafety, checker,
                                   name_ + " " + text);
}

}  // namespace raregistry::sim
