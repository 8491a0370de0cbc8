// Bytes from a browser, a script or a scanner, in pieces: the first byte says
// how large. Whatever comes, the reader gives requests or refuses; what it
// gives is answered in one head and one body; and a target means the same when
// it is written once more.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include "net/http/accounts.h"
#include "net/http/administration.h"
#include "net/http/answer.h"
#include "net/http/change.h"
#include "net/http/question.h"
#include "net/http/request.h"
#include "net/http/visitors.h"
#include "raft/base/check.h"
#include "registry/wire/command_codec.h"

namespace {

using raregistry::net::HttpAccounts;
using raregistry::net::HttpAdministration;
using raregistry::net::HttpAnswer;
using raregistry::net::HttpChange;
using raregistry::net::HttpQuestion;
using raregistry::net::HttpRequest;
using raregistry::net::RequestReader;

void Answer(const HttpRequest& request) {
  const auto target = raregistry::net::ParseTarget(request.target);
  if (!target.ok()) return;
  std::string again;
  for (const std::string& part : target->path) {
    again += "/" + raregistry::net::PercentEncoded(part);
  }
  const auto same = raregistry::net::ParseTarget(again);
  // But for "." and "..", which may have come as %2E.
  CHECK(same.ok() ? same->path == target->path
                  : again.find("/.") != again.npos);
  const auto check = [&request](const HttpAnswer& answer) {
    const std::string text =
        raregistry::net::Encode(answer, "n1", request.keep_alive, true);
    // A header that a client could write would end the head early.
    CHECK_EQ(text.find("\r\n\r\n") + 4 + answer.body.size(), text.size());
  };
  const auto question =
      HttpQuestion::Of(request, *target, raregistry::raft::Time());
  if (const auto* answer = std::get_if<HttpAnswer>(&question)) check(*answer);
  if (HttpAdministration::IsMeant(*target)) {
    const auto made = HttpAdministration::Of(request, *target);
    if (const auto* answer = std::get_if<HttpAnswer>(&made)) check(*answer);
  }
  if (HttpAccounts::IsMeant(*target)) {
    const auto made =
        HttpAccounts::Of(request, *target, "rr_x", std::string(32, 'x'));
    if (const auto* answer = std::get_if<HttpAnswer>(&made)) check(*answer);
  }
  if (const auto answer =
          raregistry::net::RefuseBrowser({"node1"}, request, false)) {
    check(*answer);
  }
  auto change = HttpChange::Of(request, *target, "a fresh nonce");
  if (const auto* answer = std::get_if<HttpAnswer>(&change)) {
    check(*answer);
    return;
  }
  // What is sent to the cluster is what the cluster takes.
  auto& made = std::get<HttpChange>(change);
  made.Begin(raregistry::raft::Time());
  const auto call = made.next();
  const auto* operation = std::get_if<raregistry::registry::Operation>(&call);
  if (operation == nullptr) return;
  std::string detail;
  raregistry::registry::ValidateCommand(
      {.session = raregistry::registry::SessionId(1),
       .sequence = raregistry::registry::Sequence(1),
       .operation = *operation},
      &detail);
  CHECK(detail != "operation" && detail != "nonce" && detail != "session");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const size_t piece = data[0] + size_t{1};
  std::string_view stream(reinterpret_cast<const char*>(data) + 1, size - 1);
  RequestReader reader;
  HttpRequest request;
  while (!stream.empty()) {
    const std::string_view fed = stream.substr(0, piece);
    stream.remove_prefix(fed.size());
    reader.Feed(fed);
    RequestReader::Result result;
    while ((result = reader.Next(&request)) ==
           RequestReader::Result::kRequest) {
      Answer(request);
    }
    if (result == RequestReader::Result::kRefused) {
      CHECK(reader.refusal() >= 400);
      break;
    }
  }
  return 0;
}
