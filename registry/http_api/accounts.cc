#include "registry/http_api/accounts.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "registry/http_api/parameters.h"
#include "registry/text/entries.h"
#include "registry/text/results.h"
#include "registry/text/secret_text.h"

namespace raregistry::registry {
namespace {

std::vector<std::string> SplitAtCommas(const std::string& text) {
  std::vector<std::string> parts(1);
  for (const char c : text) {
    if (c == ',') {
      parts.emplace_back();
    } else {
      parts.back() += c;
    }
  }
  return parts;
}

std::vector<Grant> AllowedBy(const HttpRequest& request,
                             Parameters* parameters) {
  const std::string* text = parameters->Text("allow");
  if (text == nullptr || text->empty()) {
    parameters->Refuse(
        request.body.empty()
            ? "the `allow` parameter is missing; list the account's "
              "permissions "
              "as allow=PERMISSION,PERMISSION, or use allow=none"
            : "permissions belong in the query string, not in the body; use "
              "?allow=PERMISSION,PERMISSION");
    return {};
  }
  auto grants = ReadGrants(SplitAtCommas(*text));
  if (grants.ok()) return *std::move(grants);
  parameters->Refuse(absl::StrCat("allow: ", grants.status().message()));
  return {};
}

}  // namespace

bool HttpAccounts::IsMeant(const HttpTarget& target) {
  return target.path.size() > 1 && target.path[0] == "v1" &&
         target.path[1] == "accounts";
}

std::variant<HttpAccounts, HttpResponse> HttpAccounts::Of(
    const HttpRequest& request, const HttpTarget& target,
    const std::string& secret, const std::string& sha256) {
  const std::string& method = request.method;
  const bool one = target.path.size() == 3;
  HttpAccounts made;
  made.has_secret_ = !request.secret.empty();
  Parameters parameters(&target);
  if (!one && target.path.size() == 2 &&
      (method == "GET" || method == "HEAD")) {
    parameters.Know({});
    made.next_ = ReadOperation(ListAccounts{});
  } else if (one &&
             (method == "PUT" || method == "POST" || method == "DELETE")) {
    // A name enters the replicated log and the audit log.
    if (ContainsSecret(target.path[2])) {
      return Refusal(400,
                     "the path contains a secret instead of an account name; "
                     "send secrets only in the Authorization header");
    }
    made.account_ = target.path[2];
    if (method == "PUT") {
      parameters.Know({"allow", "certificate"});
      made.allowed_ = made.grants_ = AllowedBy(request, &parameters);
      CreateAccount create{.grants = *made.grants_};
      if (const std::string* names = parameters.Text("certificate")) {
        create.certificates = SplitAtCommas(*names);
        made.certificates_.insert(create.certificates.begin(),
                                  create.certificates.end());
      } else {
        create.secret_sha256 = sha256;
        made.secret_ = secret;
      }
      made.next_ = Operation(ChangeAccount{made.account_, std::move(create)});
    } else if (method == "POST") {
      parameters.Know({});
      made.secret_ = secret;
      made.next_ = Operation(ChangeAccount{made.account_, RenewSecret{sha256}});
    } else {
      parameters.Know({});
      made.next_ = Operation(ChangeAccount{made.account_, RemoveAccount{}});
    }
  } else {
    return Refusal(404,
                   "unknown path or method; use GET /v1/accounts, or PUT, POST "
                   "or DELETE /v1/accounts/NAME");
  }
  if (parameters.refusal().has_value()) return *parameters.refusal();
  return made;
}

std::optional<HttpResponse> HttpAccounts::Take(const CallResult& result,
                                               raft::Time) {
  if (const auto* failure = std::get_if<Failure>(&result)) {
    return Fail(failure->error, failure->detail);
  }
  if (const auto* read = std::get_if<ReadReply>(&result)) {
    return TakeList(*read);
  }
  const auto* reply = std::get_if<CommandReply>(&result);
  if (reply == nullptr) return ErrorResponse(Error::kUnavailable, "");
  // An existing account gets the new permissions, and keeps its secret.
  if (reply->error == Error::kConflict && reply->detail == "account" &&
      grants_.has_value()) {
    secret_.clear();
    if (certificates_.empty()) return ChangeGrants();
    next_ = ReadOperation(ListAccounts{});
    return std::nullopt;
  }
  if (reply->error != Error::kOk) return Fail(reply->error, reply->detail);
  JsonWriter json;
  WriteAccountChanged(account_, allowed_, secret_, reply->revision, &json);
  return JsonResponse(&json);
}

std::optional<HttpResponse> HttpAccounts::TakeList(const ReadReply& reply) {
  if (reply.error != Error::kOk) return Fail(reply.error, reply.detail);
  listed_.insert(listed_.end(), reply.accounts.begin(), reply.accounts.end());
  if (reply.more) {
    next_ = ReadOperation(ListAccounts{listed_.back().name});
    return std::nullopt;
  }
  if (!certificates_.empty()) return CompareCertificates();
  JsonWriter json;
  WriteAccounts(reply.revision, listed_, &json);
  return JsonResponse(&json);
}

// No command changes the certificates of an account, so a PUT may only repeat
// them.
std::optional<HttpResponse> HttpAccounts::CompareCertificates() {
  const auto found = std::ranges::find(listed_, account_, &AccountInfo::name);
  if (found == listed_.end()) return Fail(Error::kNotFound, "account");
  const std::set<std::string> names(found->certificates.begin(),
                                    found->certificates.end());
  if (names == certificates_) return ChangeGrants();
  return Fail(Error::kConflict,
              "the account exists with other certificates: remove it first");
}

std::optional<HttpResponse> HttpAccounts::ChangeGrants() {
  next_ = Operation(ChangeAccount{
      account_, AllowAccount{*std::exchange(grants_, std::nullopt)}});
  return std::nullopt;
}

// Members refuse `anonymous` and an account without `cluster` in the same
// words. Only the first is a matter of authentication.
HttpResponse HttpAccounts::Fail(Error error, std::string_view detail) const {
  if (detail != kNeedsAccount || !has_secret_) {
    return ErrorResponse(error, detail);
  }
  return ErrorResponse(
      error, "needs the secret of an account that has the right cluster");
}

}  // namespace raregistry::registry
