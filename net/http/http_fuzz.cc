// Bytes from a browser, a script or a scanner, in pieces: the first byte says
// how large. Whatever comes, the reader gives requests or refuses; what it
// gives is answered in one head and one body; and a target means the same when
// it is written once more.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include "net/http/access_checks.h"
#include "net/http/calls.h"
#include "net/http/encode.h"
#include "net/http/header_checks.h"
#include "net/http/request.h"
#include "raft/base/check.h"
#include "registry/http_api/dispatcher.h"
#include "registry/http_api/memory_claim.h"
#include "registry/wire/command_codec.h"

namespace raregistry::net {
namespace {

class FixedEntropy : public registry::RequestEntropy {
  std::string NewNonce() override { return "a fresh nonce"; }
  Secret NewSecret() override { return {"rr_x", std::string(32, 'x')}; }
};

// A header that a client could write would end the head early.
void CheckResponse(const registry::HttpResponse& response) {
  const std::string text = EncodeResponse(response, {.node = "n1"},
                                          /*keep_alive=*/true, /*head=*/false);
  CHECK_EQ(text.find("\r\n\r\n") + 4 + response.body.size(), text.size());
}

// The node sends only commands whose form the cluster accepts.
void CheckCall(const registry::CallBody& body) {
  const auto* operation = std::get_if<registry::Operation>(&body);
  if (operation == nullptr) return;
  std::string detail;
  registry::ValidateCommand({.session = registry::SessionId(1),
                             .sequence = registry::Sequence(1),
                             .operation = *operation},
                            &detail);
  CHECK(detail != "operation" && detail != "nonce" && detail != "session");
}

void CheckRoundTrip(const registry::HttpTarget& target) {
  std::string again;
  for (const std::string& part : target.path) {
    again += "/" + registry::PercentEncoded(part);
  }
  const auto same = registry::ParseTarget(again);
  // But for "." and "..", which may have come as %2E.
  CHECK(same.ok() ? same->path == target.path : again.find("/.") != again.npos);
}

// The front end reads these parts of a request before the dispatcher does.
void CheckFrontEnd(const registry::HttpRequest& request,
                   const registry::HttpTarget& target) {
  const auto kind = KindOfClaim(request, target, request.body.size());
  if (registry::RenewalOfHold(request).has_value()) {
    CHECK(kind == registry::MemoryClaim::Kind::kHold);
  }
  if (!registry::IsCall(target)) return;
  const auto parsed = ParseCall(request, target, /*has_account=*/false);
  if (const auto* call = std::get_if<HttpCall>(&parsed)) {
    CHECK(call->timeout > raft::Duration(0));
    CHECK(!call->subscribes || call->target.method.has_value());
  } else {
    CheckResponse(std::get<registry::HttpResponse>(parsed));
  }
}

void Serve(const ReceivedRequest& received) {
  const registry::HttpRequest& request = received.request;
  const auto target = registry::ParseTarget(request.target);
  if (!target.ok()) return;
  CheckRoundTrip(*target);
  CheckFrontEnd(request, *target);
  for (const auto& refusal :
       {net::RefuseBrowser({"node1"}, request, false, SecretStatus::kNone),
        RefuseUnsupportedHeaders(received)}) {
    if (refusal.has_value()) CheckResponse(*refusal);
  }
  FixedEntropy entropy;
  registry::RequestDispatcher dispatcher(&entropy);
  dispatcher.SetClusterVersion(raregistry::raft::kNewestVersion);
  dispatcher.OnRequest(registry::HttpRequestId(1), request, *target,
                       raregistry::raft::Time());
  const auto effects = dispatcher.TakeEffects();
  CHECK_EQ(effects.size(), size_t{1});
  if (const auto* send = std::get_if<registry::SendResponse>(&effects[0])) {
    CheckResponse(send->response);
  } else {
    CheckCall(std::get<registry::StartClusterCall>(effects[0]).body);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const size_t piece = data[0] + size_t{1};
  std::string_view stream(reinterpret_cast<const char*>(data) + 1, size - 1);
  RequestReader reader;
  ReceivedRequest received;
  while (!stream.empty()) {
    const std::string_view fed = stream.substr(0, piece);
    stream.remove_prefix(fed.size());
    reader.Feed(fed);
    RequestReader::Result result;
    while ((result = reader.Next(&received)) ==
           RequestReader::Result::kRequest) {
      Serve(received);
    }
    if (result == RequestReader::Result::kRefused) {
      CHECK(reader.refusal().status >= 400);
      CheckResponse(reader.refusal());
      break;
    }
  }
  return 0;
}

}  // namespace raregistry::net
