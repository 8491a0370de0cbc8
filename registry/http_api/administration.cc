#include "registry/http_api/administration.h"

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "registry/protocol/members.h"
#include "registry/text/address.h"
#include "registry/text/members.h"
#include "registry/text/parse.h"
#include "registry/text/results.h"

namespace raregistry::registry {
namespace {

// The node that `text` names.
raft::NodeId ReadNode(const std::string& text, Parameters* parameters) {
  const absl::StatusOr<raft::NodeId> node = ParseNode(text);
  if (!node.ok()) parameters->Refuse(absl::StrCat(node.status().message()));
  return node.value_or(raft::NodeId());
}

std::string ReadAddress(const char* name, Parameters* parameters) {
  const std::string* text = parameters->Text(name);
  if (text == nullptr) return "";
  const absl::StatusOr<HostAndPort> address = ParseHostAndPort(*text);
  if (!address.ok()) {
    parameters->Refuse(absl::StrCat(name, ": ", address.status().message()));
  }
  return *text;
}

}  // namespace

bool HttpAdministration::IsMeant(const HttpTarget& target) {
  return target.path.size() > 1 && target.path[0] == "v1" &&
         (target.path[1] == "members" || target.path[1] == "transfer");
}

std::variant<HttpAdministration, HttpResponse> HttpAdministration::Of(
    const HttpRequest& request, const HttpTarget& target) {
  const std::vector<std::string>& path = target.path;
  const std::string& method = request.method;
  const bool one = path.size() == 3;
  HttpAdministration made;
  Parameters parameters(&target);
  if (path[1] == "transfer" && path.size() == 2 && method == "POST") {
    made.ReadTransfer(&parameters);
  } else if (path[1] == "members" && path.size() == 2 &&
             (method == "GET" || method == "HEAD")) {
    parameters.Know({});
    made.next_ = ChangeMembersRequest{};  // to change nothing is to ask
  } else if (path[1] == "members" && one && method == "PUT") {
    made.ReadPut(path[2], &parameters);
  } else if (path[1] == "members" && one && method == "DELETE") {
    parameters.Know({});
    made.next_ =
        ChangeMembersRequest{{{.node = ReadNode(path[2], &parameters)}}};
  } else {
    return Refusal(404,
                   "unknown path or method; use GET /v1/members, PUT or DELETE "
                   "/v1/members/NODE, or POST /v1/transfer");
  }
  if (parameters.refusal().has_value()) return *parameters.refusal();
  return made;
}

// With addresses it is a new member; without, one that changes its standing.
void HttpAdministration::ReadPut(const std::string& node,
                                 Parameters* parameters) {
  parameters->Know({"peer", "client", "learner", "replaces"});
  const bool learner = parameters->Flag("learner");
  const std::string peer = ReadAddress("peer", parameters);
  const std::string client = ReadAddress("client", parameters);
  if (peer.empty() != client.empty()) {
    parameters->Refuse("a new member needs peer=ADDRESS and client=ADDRESS");
  }
  raft::MemberChange change{.node = ReadNode(node, parameters)};
  if (peer.empty()) {
    change.to = learner ? raft::Standing::kLearner : raft::Standing::kVoter;
  } else {
    change.to = raft::Standing::kLearner;
    change.promote = !learner;
    change.contact =
        ContactOf({.peer_address = peer, .client_address = client});
  }
  if (const std::string* old = parameters->Text("replaces")) {
    if (peer.empty()) {
      parameters->Refuse(
          "the `replaces` parameter is valid only when adding a member; also "
          "pass peer=ADDRESS and client=ADDRESS");
    }
    change.replaces = ReadNode(*old, parameters);
  }
  next_ = ChangeMembersRequest{{std::move(change)}};
}

void HttpAdministration::ReadTransfer(Parameters* parameters) {
  parameters->Know({"to"});
  TransferRequest transfer;
  if (const std::string* to = parameters->Text("to")) {
    transfer.to = ReadNode(*to, parameters);
  }
  next_ = transfer;
}

std::optional<HttpResponse> HttpAdministration::Take(const CallResult& result,
                                                     raft::Time) {
  JsonWriter json;
  if (const auto* reply = std::get_if<ChangeMembersReply>(&result)) {
    Write(*reply, &json);
    return JsonResponse(&json);
  }
  if (const auto* reply = std::get_if<TransferReply>(&result)) {
    WriteTransferred(reply->leader, &json);
    return JsonResponse(&json);
  }
  const auto* failure = std::get_if<Failure>(&result);
  return ErrorResponse(
      failure == nullptr ? Error::kUnavailable : failure->error,
      failure == nullptr ? "" : failure->detail);
}

}  // namespace raregistry::registry
