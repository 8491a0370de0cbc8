#include "sim/workloads/limits/http_program.h"

#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "sim/scenario/accounts.h"

namespace raregistry::sim {

HttpProgram::HttpProgram(ClientContext* context, Process process,
                         std::function<void(Draws*)> act)
    : RequestProgram(context, process,
                     context->distance.Lease(raft::Millis(2'000)),
                     [this, act = std::move(act)](Draws* draws) {
                       Tick();
                       if (idle() && !on_response_) act(draws);
                     }),
      context_(context),
      process_(process),
      dispatcher_(static_cast<registry::RequestEntropy*>(this)) {}

raft::Time HttpProgram::Now() const {
  return raft::Time(context_->scheduler->now().value());
}

std::string HttpProgram::NewNonce() {
  return absl::StrCat("http-program-", process_, "-", ++nonces_);
}

registry::RequestEntropy::Secret HttpProgram::NewSecret() {
  const std::string text = "rr_" + NewNonce();
  return {text, HashOfSecret(text)};
}

void HttpProgram::Send(std::string method, const std::string& target,
                       std::string body, OnResponse on_response) {
  const registry::HttpRequest request{.method = std::move(method),
                                      .target = "/v1/" + target,
                                      .body = std::move(body)};
  context_->Narrate(process_, request.method + " " + target.substr(0, 200));
  const absl::StatusOr<registry::HttpTarget> parsed =
      registry::ParseTarget(request.target);
  CHECK(parsed.ok());
  on_response_ = std::move(on_response);
  dispatcher_->SetClusterVersion(context_->state().version());
  dispatcher_->OnRequest(++last_request_, request, *parsed, Now());
  PerformEffects();
}

void HttpProgram::Tick() {
  dispatcher_->OnTime(Now());
  PerformEffects();
}

void HttpProgram::PerformEffects() {
  for (registry::DispatcherEffect& effect : dispatcher_->TakeEffects()) {
    if (auto* start = std::get_if<registry::StartClusterCall>(&effect)) {
      Call(std::move(start->body),
           [this, call = start->call](const registry::CallResult& result) {
             dispatcher_->OnCallResult(call, result, Now());
             PerformEffects();
           });
    } else {
      // The callback may send the next request. No request begins a stream.
      std::exchange(on_response_,
                    nullptr)(std::get<registry::SendResponse>(effect).response);
    }
  }
}

void HttpProgram::Crash(bool power, int64_t down_us) {
  RequestProgram::Crash(power, down_us);
  dispatcher_.emplace(static_cast<registry::RequestEntropy*>(this));
  on_response_ = nullptr;
}

Finding HttpProgram::Unsettled() {
  Tick();
  if (!on_response_) return {};
  return {"answer_in_time",
          absl::StrCat("client ", process_, " has no HTTP response")};
}

}  // namespace raregistry::sim
