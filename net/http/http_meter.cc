#include "net/http/http_meter.h"

#include <string>
#include <utility>

namespace raregistry::net {
namespace {

// The registry and the key are either in the path or in the query.
registry::RequestClass ClassOfApiRequest(std::string_view method,
                                         const registry::HttpTarget& target) {
  using registry::RequestClass;
  if (target.path[1] == "calls") return RequestClass::kCall;
  if (method != "GET" && method != "HEAD") return RequestClass::kWrite;
  // Only a lookup of one name needs its registry now. Watches begin with a
  // list.
  const bool looks_up =
      target.path[1] == "names" &&
      (target.path.size() > 3 || target.parameters.contains("key")) &&
      !target.parameters.contains("wait");
  return looks_up ? RequestClass::kRead : RequestClass::kWait;
}

std::string ScopeOf(std::string_view method,
                    const registry::HttpTarget& target) {
  std::string scope = target.path[1] + "/";
  if (target.path[1] == "sessions") {
    // Renewals keep failing only if those of one session do. Each Python
    // program that crashes tries one, to learn whether its session has ended.
    const bool renews = method == "PUT" && target.path.size() > 2 &&
                        !target.parameters.contains("ttl");
    return renews ? registry::Ranking::Shortened(scope + target.path[2])
                  : scope;
  }
  if (const auto name = target.parameters.find("registry");
      name != target.parameters.end()) {
    scope += name->second;
  } else if (target.path.size() > 2) {
    scope += target.path[2];
  }
  return registry::Ranking::Shortened(scope);
}

}  // namespace

HttpMeter::Request HttpMeter::OnRequest(const std::string& address,
                                        std::string_view account,
                                        std::string_view method,
                                        const registry::HttpTarget& target,
                                        bool turned_away) {
  Request request{{address, std::string(account)}};
  if (target.path.size() > 1 && target.path[0] == "v1") {
    request.counted_as = ClassOfApiRequest(method, target);
    request.sender.scope = ScopeOf(method, target);
  }
  const std::lock_guard lock(mutex_);
  ++load_.requests;
  load_.refused += turned_away ? 1 : 0;
  load_.clients.Add(address, 1, account);
  return request;
}

void HttpMeter::OnResponse(const Request& request,
                           const registry::HttpResponse& response) {
  using registry::Error;
  using top::FailingRequests;
  if (!request.counted_as.has_value()) return;
  const bool no_route =
      response.status == 404 && response.error == Error::kInvalid;
  if (response.error != Error::kOk && !no_route) {
    const Error error =
        response.status == 413 ? Error::kTooLarge : response.error;
    const registry::FailureCause cause =
        response.cause == kNoRoomForConnections
            ? FailingRequests::CONNECTIONS
            : registry::CauseOfFailure(error, response.cause,
                                       *request.counted_as);
    if (cause != FailingRequests::NONE) {
      ++failed_;
      Sender sender = request.sender;
      // No successes hide a denial or a refusal.
      if (cause != FailingRequests::WRITES && cause != FailingRequests::READS) {
        sender.scope.clear();
      }
      failures_.OnFailure(cause, sender, error, response.cause);
    }
  }
  if (failures_.idle()) return;
  const uint64_t writes =
      request.counted_as == registry::RequestClass::kWrite ? 1 : 0;
  failures_.OnRequests(request.sender, writes, 1 - writes);
}

// Other such requests come from misconfigured probes.
void HttpMeter::OnUnread(const std::string& address,
                         const registry::HttpResponse& response) {
  if (response.status != 413) return;
  OnResponse({{address, ""}, registry::RequestClass::kWrite}, response);
}

void HttpMeter::OnMemoryRefusal(const std::string& address, Request* request,
                                std::string_view why) {
  ++failed_;
  ++memory_refusals_;
  request->counted_as.reset();
  failures_.OnFailure(top::FailingRequests::HTTP_MEMORY,
                      {address, request->sender.account},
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
