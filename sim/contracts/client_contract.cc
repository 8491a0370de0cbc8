#include "sim/contracts/client_contract.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "registry/actors/actor_environment.h"
#include "registry/wire/command_codec.h"

namespace raregistry::sim {
namespace {

using registry::Error;

constexpr size_t kSessionsOfProgram = 3;

// Other rules check that the nodes are right to refuse these requests.
bool NamesLimit(const registry::ResponseBody& body) {
  const Error error = registry::ErrorOf(body);
  const auto* failure = std::get_if<registry::Failure>(&body);
  return error == Error::kNoSpace || error == Error::kPermissionDenied ||
         (failure != nullptr &&
          (failure->detail.starts_with(registry::kTooManySessions) ||
           failure->detail.starts_with(registry::kTooManyWatches) ||
           failure->detail.starts_with(registry::kNeedsVersion)));
}

}  // namespace

void ClientContract::OnClientStep(const registry::Client& client,
                                  const registry::ClientEvent& event,
                                  const registry::ClientEffects& effects) {
  const auto* tick = std::get_if<raft::Tick>(&event);
  if (tick != nullptr) {
    now_ = std::max(now_, tick->now);
  } else if (const auto* start = std::get_if<registry::StartCall>(&event)) {
    OnStart(client, *start);
  } else if (const auto* link = std::get_if<registry::LinkOpened>(&event)) {
    met_old_release_ |= link->version < raft::kNewestVersion;
    foundings_.insert(link->founding);
  } else if (std::holds_alternative<registry::LinkClosed>(event)) {
    calm_->OnLinkClosed();
  } else if (const auto* got =
                 std::get_if<registry::ResponseReceived>(&event)) {
    OnResponse(got->response);
  }
  const bool canceled = std::holds_alternative<registry::CancelRead>(event) ||
                        std::holds_alternative<registry::CloseClient>(event);
  for (const registry::ClientEffect& effect : effects) {
    if (const auto* send = std::get_if<registry::SendRequest>(&effect)) {
      OnSent(client, send->request);
    } else if (const auto* done = std::get_if<registry::CallDone>(&effect)) {
      OnDone(*done, canceled);
    } else if (std::holds_alternative<registry::EndpointsDisagree>(effect)) {
      if (foundings_.size() - foundings_.count(raft::FoundingId()) < 2) {
        Fail("client", "warns of a second cluster that it has not met");
      }
    } else if (const auto* open = std::get_if<registry::SessionOpened>(&effect);
               open != nullptr && opened_.has_value()) {
      leases_[open->session] = *opened_;
    }
  }
  opened_.reset();
  if (tick != nullptr && !deadlines_.empty() &&
      deadlines_.begin()->first <= now_) {
    Fail("client",
         absl::StrCat("has no result of call ",
                      deadlines_.begin()->second.value(), " at its deadline"));
  }
  for (size_t which = 0; which < kSessionsOfProgram; ++which) {
    if (client.session(which) != registry::SessionId()) {
      CheckBelief(client.session(which), client.session_valid_until(which));
    }
  }
}

void ClientContract::OnStart(const registry::Client& client,
                             const registry::StartCall& start) {
  const auto* operation = std::get_if<registry::Operation>(&start.body);
  const auto* read = std::get_if<registry::ReadOperation>(&start.body);
  Call call{.began = calm_->now(),
            .deadline = start.deadline.value_or(raft::Time::Never()),
            .session = start.session};
  if (calm_->begun() && (operation != nullptr || read != nullptr)) {
    const registry::ReadRequest request{read ? *read
                                             : registry::ReadOperation()};
    const raft::Duration wait = client.PatienceOf(&request);
    const raft::Duration timeout = start.deadline.has_value()
                                       ? *start.deadline - (now_ + wait)
                                       : client.options().deadline;
    call.waits = wait > raft::Duration(0) &&
                 !std::holds_alternative<registry::Backup>(request.operation);
    call.must_succeed = timeout.value() >= calm_->least_timeout_us();
  }
  if (operation != nullptr) {
    call.operation = *operation;
    unsent_.insert(start.call);
  }
  if (!start.extendable) {
    deadlines_.emplace(call.deadline, start.call);
  }
  calls_[start.call] = std::move(call);
}

void ClientContract::OnSent(const registry::Client& client,
                            const registry::ClientRequest& request) {
  calm_->OnRequest();
  if (const auto* alive =
          std::get_if<registry::KeepAliveRequest>(&request.body)) {
    keep_alives_[request.id] = {alive->session, now_};
  }
  const auto* bytes = std::get_if<registry::CommandRequest>(&request.body);
  if (bytes == nullptr) {
    return;
  }
  const auto command = registry::DecodeCommand(bytes->command.view());
  if (!command.has_value()) {
    Fail("client", "sends a command that cannot be decoded");
  } else if (command->session != registry::SessionId()) {
    OnCommandSent(client, request.id, *command);
  } else if (const auto* open =
                 std::get_if<registry::OpenSession>(&command->operation)) {
    opens_[request.id] = {
        open->ttl, first_opens_.try_emplace(open->nonce, now_).first->second};
  }
}

// Equal commands of one session are first sent in the order of their IDs.
void ClientContract::OnCommandSent(const registry::Client& client,
                                   uint64_t request,
                                   const registry::Command& command) {
  violations_->Judged("client");
  const CommandName name(command.session, command.sequence);
  if (!sent_.contains(name)) {
    const auto first = std::ranges::find_if(unsent_, [&](registry::CallId id) {
      const Call& call = calls_.at(id);
      return client.session(call.session) == command.session &&
             call.operation == command.operation;
    });
    if (first == unsent_.end()) {
      return Fail("client", "sends a command that no open call has issued: " +
                                raft::Describe(command));
    }
    sent_[name] = *first;
    calls_.at(*first).sent_as = name;
    unsent_.erase(first);
  }
  Call& call = calls_.at(sent_.at(name));
  if (call.operation != command.operation) {
    Fail("client", "changes a command in a retry: " + raft::Describe(command));
  }
  ++call.attempts;
  attempts_[request] = sent_.at(name);
}

void ClientContract::OnResponse(const registry::ClientResponse& response) {
  if (NamesLimit(response.body)) {
    calm_->Disturb();
  }
  const auto* failure = std::get_if<registry::Failure>(&response.body);
  if (failure != nullptr && failure->detail == registry::kOverloaded) {
    overloaded_at_ = calm_->now();
  }
  const Error error = registry::ErrorOf(response.body);
  if (const auto attempt = attempts_.extract(response.id)) {
    const auto call = calls_.find(attempt.mapped());
    if (call != calls_.end() && error != Error::kOutcomeUnknown) {
      --call->second.attempts;
    }
  } else if (const auto alive = keep_alives_.extract(response.id)) {
    const auto lease = leases_.find(alive.mapped().first);
    if (lease != leases_.end() && error == Error::kOk) {
      raft::Time& alive_at = lease->second.alive_at;
      alive_at = std::max(alive_at, alive.mapped().second);
    }
  } else if (const auto open = opens_.extract(response.id)) {
    opened_ = open.mapped();
  }
}

void ClientContract::OnDone(const registry::CallDone& done, bool canceled) {
  const auto found = calls_.extract(done.call);
  if (found.empty()) {
    return Fail("client", absl::StrCat("has a second result of call ",
                                       done.call.value()));
  }
  const Call& call = found.mapped();
  deadlines_.erase({call.deadline, done.call});
  unsent_.erase(done.call);
  if (call.sent_as.has_value()) {
    sent_.erase(*call.sent_as);
  }
  const Error error = registry::ErrorOf(done.result);
  const auto what = [&] {
    return absl::StrCat(
        "call ", done.call.value(), " (",
        call.operation ? raft::Describe(*call.operation) : "a read", ") after ",
        (calm_->now() - call.began) / kMillisecond,
        " ms: ", std::string(ToString(error)), ", ",
        registry::CauseOf(done.result).detail);
  };
  if (error == Error::kUnavailable && call.attempts > 0) {
    Fail("client", "denies any effect of the unanswered " + what());
  }
  const bool unsupported =
      met_old_release_ && error == Error::kUnavailable &&
      registry::CauseOf(done.result).detail.ends_with("too old for this");
  // Its search for a newer member has grown the back-off of the other calls.
  if (unsupported) {
    calm_->Disturb();
  }
  // A client leaves an overloaded node, and its long polls then start over.
  const bool restarted =
      call.waits && overloaded_at_ > call.began && now_ >= call.deadline;
  if (!call.must_succeed || canceled || restarted ||
      !calm_->Covers(call.began, Calm::kClientsSettleUs)) {
    return;
  }
  violations_->Judged("untouched_requests_succeed");
  if (error == Error::kUnavailable || error == Error::kOutcomeUnknown) {
    violations_->Add(Violation::Kind::kLiveness, "untouched_requests_succeed",
                     absl::StrCat("all nodes are healthy, but client ",
                                  process_, " fails ", what()));
  }
}

void ClientContract::CheckBelief(registry::SessionId session,
                                 raft::Time valid_until) {
  const auto found = leases_.find(session);
  if (found == leases_.end()) {
    return Fail("lease_belief", "relies on a session that was never opened");
  }
  const auto [ttl, alive_at] = found->second;
  if (ttl == raft::Duration(0)) {
    return;
  }
  violations_->Judged("lease_belief");
  const raft::Time until = alive_at + (ttl + (-ttl.value() / 20));
  if (valid_until > until) {
    Fail("lease_belief",
         absl::StrCat("relies on the lease of session ", session.value(),
                      " for ", (valid_until - until).value(), " us too long"));
  }
}

void ClientContract::Fail(const char* rule, const std::string& text) {
  violations_->Add(Violation::Kind::kSafety, rule,
                   absl::StrCat("client ", process_, " ", text));
}

}  // namespace raregistry::sim
