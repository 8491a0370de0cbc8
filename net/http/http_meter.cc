#include "net/http/http_meter.h"

#include <string>
#include <utility>

namespace raregistry::net {

std::optional<registry::RequestClass> HttpMeter::ClassOf(
    const registry::HttpRequest& request) {
  using registry::RequestClass;
  const std::string_view target = request.target;
  if (!target.starts_with("/v1/")) return std::nullopt;
  if (target.starts_with("/v1/calls/")) return RequestClass::kCall;
  if (request.method != "GET" && request.method != "HEAD") {
    return RequestClass::kWrite;
  }
  // Only a lookup of one name needs its registry now. Watches begin with a
  // list, and the status page tries lists that may not exist.
  constexpr std::string_view kNames = "/v1/names/";
  const size_t query = target.find('?');
  const bool looks_up = target.starts_with(kNames) &&
                        target.find('/', kNames.size()) < query &&
                        target.find("wait", query) == std::string_view::npos;
  return looks_up ? RequestClass::kRead : RequestClass::kWait;
}

void HttpMeter::OnRequest(std::string_view address, std::string_view account,
                          bool turned_away) {
  const std::lock_guard lock(mutex_);
  ++load_.requests;
  load_.refused += turned_away ? 1 : 0;
  load_.clients.Add(address, 1, account);
}

void HttpMeter::OnResponse(const Sender& sender, registry::RequestClass request,
                           const registry::HttpResponse& response) {
  if (response.error != registry::Error::kOk) {
    const registry::Error error =
        response.status == 413 ? registry::Error::kTooLarge : response.error;
    const registry::FailureCause cause =
        response.cause == kNoRoomForConnections
            ? top::FailingRequests::CONNECTIONS
            : registry::CauseOfFailure(error, response.cause, request);
    if (cause != top::FailingRequests::NONE) {
      ++failed_;
      failures_.OnFailure(cause, sender, error, response.cause);
    }
  }
  if (failures_.idle() || request == registry::RequestClass::kCall) return;
  const uint64_t writes = request == registry::RequestClass::kWrite ? 1 : 0;
  failures_.OnRequests(sender, writes, 1 - writes);
}

void HttpMeter::OnMemoryRefusal(const Sender& sender, std::string_view why) {
  ++failed_;
  ++memory_refusals_;
  failures_.OnFailure(top::FailingRequests::HTTP_MEMORY, sender,
                      registry::Error::kUnavailable, why);
}

void HttpMeter::Publish(uint64_t refused_connections) {
  const uint64_t refused =
      refused_connections -
      std::exchange(refused_connections_, refused_connections);
  if (refused > 0) {
    failed_ += refused;
    failures_.OnFailure(top::FailingRequests::CONNECTIONS, {},
                        registry::Error::kOk, "", refused);
  }
  const std::lock_guard lock(mutex_);
  load_.failed += std::exchange(failed_, 0);
  load_.memory_refusals += std::exchange(memory_refusals_, 0);
  load_.failing = failures_.Sustained();
}

registry::HttpLoad HttpMeter::TakeLoad() {
  // The node's thread never waits; it gets these requests the next time.
  const std::unique_lock lock(mutex_, std::try_to_lock);
  return lock ? std::exchange(load_, {}) : registry::HttpLoad();
}

}  // namespace raregistry::net
