#include "registry/http_api/response.h"

#include <variant>

#include "absl/strings/str_cat.h"
#include "registry/actors/refusal.h"
#include "registry/calls/calls.h"
#include "registry/http_api/call_sessions.h"
#include "registry/protocol/protocol.h"
#include "registry/text/plain_detail.h"
#include "registry/text/results.h"

namespace raregistry::registry {
namespace {

// Whether the request had no secret or a wrong one.
bool WantsSecret(std::string_view detail) {
  return detail.find(kWithoutSecret) != detail.npos ||
         detail.find(kWrongSecret) != detail.npos || detail == kNeedsAccount;
}

int StatusOf(Error error, std::string_view detail) {
  switch (error) {
    case Error::kPermissionDenied:
      return WantsSecret(detail) ? 401 : 403;
    case Error::kOk:
      return 200;
    case Error::kNotFound:
      return 404;
    case Error::kCompacted:
      return 410;
    case Error::kTooLarge:
      return 413;
    case Error::kUnavailable:
    case Error::kNotLeader:
      return 503;
    case Error::kOutcomeUnknown:
      return 504;
    case Error::kInvalid:
    case Error::kOutOfRange:
      return 400;
    case Error::kNoSpace:
      return 507;
    default:
      return 409;
  }
}

// The title for people that accompanies an error and its `detail`. Details are
// frozen (testdata/details), so the title is the place to explain them.
struct TitleRule {
  Error error;
  std::string_view equals = {};    // the whole detail; empty: any
  std::string_view contains = {};  // a part of the detail; empty: any
  std::string_view title;
};

// The first matching rule applies.
constexpr TitleRule kTitleRules[] = {
    {.error = Error::kNotFound,
     .contains = kNoServer,
     .title = "this name cannot be called, because its holder is not a server"},
    {.error = Error::kNotFound,
     .equals = "registry",
     .title = "the registry does not exist; create it, or register a name with "
              "create=unique"},
    {.error = Error::kNotFound,
     .equals = "account",
     .title = "the account does not exist"},
    {.error = Error::kNotFound,
     .equals = "metadata",
     .title = "the metadata entry does not exist"},
    {.error = Error::kNotFound,
     .equals = "session",
     .title = "the session does not exist"},
    {.error = Error::kNotFound,
     .contains = "is no voter",
     .title = "the requested node is not a voting member, so it cannot become "
              "the leader"},
    {.error = Error::kNotFound,
     .contains = "no other voter",
     .title =
         "the cluster has no other voting member that could become the leader"},
    {.error = Error::kNotFound,
     .equals = "record",
     .title = "the record does not exist"},
    {.error = Error::kNotFound,
     .equals = kTypeNotHosted,
     .title = "no program has ever hosted this actor type; check its name, or "
              "start a host first"},
    {.error = Error::kNotFound,
     .equals = kMessageGone,
     .title = "this actor has no message with this ID; the message may have "
              "run or been canceled"},
    {.error = Error::kNotFound, .title = "nobody holds this name"},
    {.error = Error::kCompacted,
     .title = "the changes since that revision are not available; list the "
              "names again"},
    {.error = Error::kUnavailable,
     .contains = kTooManyRequests,
     .title = "this account has exceeded its request rate limit; try again in "
              "a second"},
    {.error = Error::kUnavailable,
     .contains = kTooManyWatches,
     .title = "the node has no room for another watch; watch a common prefix "
              "instead of many keys, or use another node"},
    {.error = Error::kUnavailable,
     .contains = kNeedsVersion,
     .title = "the request needs a newer cluster version; `registryctl status` "
              "shows which node is blocking the upgrade"},
    {.error = Error::kUnavailable,
     .contains = kStatesDisputed,
     .title =
         "the cluster is rejecting writes because the members' copies of the "
         "state differ; run `registryctl status`"},
    {.error = Error::kUnavailable,
     .contains = "no room for more connections",
     .title = "this node has reached its connection limit; try again, or use "
              "another node"},
    {.error = Error::kUnavailable,
     .contains = "too many long messages",
     .title = "this node is handling too many large messages; try again"},
    {.error = Error::kUnavailable,
     .contains = kClientHoldsTooMuch,
     .title = "this client's requests, subscriptions and unread responses use "
              "too much of the node's memory; hold fewer or smaller ones, or "
              "use another node"},
    {.error = Error::kUnavailable,
     .contains = "starting: ",
     .title = "this node is still starting; try again, or use another node"},
    {.error = Error::kUnavailable,
     .contains = kNotRelayed,
     .title = "this node cannot relay calls right now; use another node"},
    {.error = Error::kUnavailable,
     .contains = "no majority answers",
     .title = "cannot change the membership, because a majority of the "
              "resulting voters would be unreachable"},
    {.error = Error::kUnavailable,
     .contains = "a learner that is to vote",
     .title =
         "the new member cannot vote until it has caught up; try again later"},
    {.error = Error::kUnavailable,
     .contains = kServerIsFull,
     .title = "the server that holds this name has too many queued messages; "
              "try again"},
    {.error = Error::kUnavailable,
     .contains = kServerRefused,
     .title = "the server that holds this name refused the call"},
    {.error = Error::kUnavailable,
     .equals = kServerGone,
     .title = "the server that holds this name is gone, but its lease still "
              "runs; try again after the name is released"},
    {.error = Error::kUnavailable,
     .equals = kServerStops,
     .title = "the server that holds this name is stopping; try again after "
              "the name is released"},
    {.error = Error::kUnavailable,
     .equals = kServerIsSilent,
     .title = "the server that holds this name has not replied to earlier "
              "calls; try again"},
    {.error = Error::kUnavailable,
     .contains = kServerUnreachable,
     .title = "this node cannot connect to the server that holds this name; "
              "try again"},
    {.error = Error::kUnavailable,
     .contains = "no room for more connections",
     .title = "this node's HTTP port has reached its limit on connections; see "
              "the setting max_connections"},
    {.error = Error::kUnavailable,
     .title = "the cluster cannot serve the request right now; try again"},
    {.error = Error::kTooLarge,
     .equals = "registrations",
     .title = "the name has too many holders to fit in one response"},
    {.error = Error::kTooLarge,
     .equals = "range",
     .title = "a count is limited to 100,000 names under a prefix, and a "
              "prefix to 1,024 bytes"},
    {.error = Error::kTooLarge,
     .equals = "method",
     .title = "the method name is longer than 64 bytes"},
    {.error = Error::kTooLarge,
     .equals = "delay",
     .title = "the delay is longer than 10 years"},
    {.error = Error::kTooLarge,
     .equals = "request",
     .title = "the request of a message is longer than 65,536 bytes"},
    {.error = Error::kTooLarge,
     .title = "a size limit was exceeded; the maximum is 1,024 bytes for a key "
              "and 65,536 bytes for a value"},
    {.error = Error::kAlreadyRegistered,
     .equals = "record",
     .title = "only the holder of the name can write its record; write as the "
              "holder, or use `force` to release the name first"},
    {.error = Error::kAlreadyRegistered,
     .equals = "token",
     .title = "the holder with this token is gone, and another program holds "
              "the name now"},
    {.error = Error::kAlreadyRegistered,
     .title = "another program holds this name"},
    {.error = Error::kInvalid,
     .equals = "value",
     .title =
         "cannot add to the value, because it is a string and not an integer"},
    {.error = Error::kInvalid,
     .equals = "ttl",
     .title =
         "the `ttl` parameter is out of range; it must be between 100ms and "
         "24h, and must not exceed the nodes' `session_ttl_ms` setting"},
    {.error = Error::kInvalid,
     .contains = "nobody would vote",
     .title = "the membership change would leave the cluster without a voting "
              "member"},
    {.error = Error::kInvalid,
     .contains = " vote and ",
     .title = "the membership change would exceed the maximum number of voters "
              "or learners"},
    {.error = Error::kInvalid,
     .contains = "a voter begins as a learner",
     .title = "a new member must join as a learner before it can vote"},
    {.error = Error::kInvalid,
     .contains = "no such change",
     .title = "the membership change is not valid for the current members"},
    {.error = Error::kInvalid, .title = "the request is invalid"},
    {.error = Error::kPermissionDenied,
     .contains = kWrongSecret,
     .title = kWrongSecret},
    {.error = Error::kPermissionDenied,
     .contains = kWithoutSecret,
     .title = "authentication is required; send the header Authorization: "
              "Bearer SECRET"},
    {.error = Error::kPermissionDenied,
     .contains = kNeedsAccount,
     .title =
         "managing accounts requires the `cluster` permission; authenticate "
         "with the header Authorization: Bearer SECRET"},
    {.error = Error::kPermissionDenied,
     .contains = kHostLacks,
     .title = "the actor's host does not have permission for the call"},
    {.error = Error::kPermissionDenied,
     .title = "this account does not have permission for the request"},
    {.error = Error::kOutOfRange,
     .title = "the sum does not fit in a signed 64-bit integer"},
    {.error = Error::kNotOwner, .title = "this session does not hold the name"},
    {.error = Error::kSessionExpired,
     .title =
         "the session has expired or was never opened, so it holds no names; "
         "open it with PUT /v1/sessions/SESSION?ttl=30s, or add ttl=30s when "
         "you register a name (in a shell, quote a URL that contains &)"},
    {.error = Error::kKindMismatch,
     .title = "the registry's kind (unique or duplicate) does not match the "
              "request"},
    {.error = Error::kOutcomeUnknown,
     .equals = kTypeNotHosted,
     .title = "no program has ever hosted this actor type; the outcome counts "
              "as unknown because a request without first=true is a repeat"},
    {.error = Error::kOutcomeUnknown,
     .equals = "sequence",
     .title = "this session has used a higher sequence number, or this number "
              "for a different request; only an earlier attempt can have taken "
              "effect"},
    {.error = Error::kOutcomeUnknown,
     .title = "the request may or may not have taken effect; check the current "
              "state, or retry if the request is safe to repeat"},
    {.error = Error::kNoSpace,
     .equals = kDiskFull,
     .title = "the leader's disk is full, or a member is low on memory; names "
              "can be looked up and released, but not added"},
    {.error = Error::kNoSpace,
     .contains = kTooManyMessages,
     .title = "too many messages are waiting; try again when the hosts have "
              "caught up, or see `registryctl messages list TYPE`"},
    {.error = Error::kNoSpace,
     .contains = kTooManySessions,
     .title = "this account has reached its session limit; end unused "
              "sessions, or raise sessions_per_account"},
    {.error = Error::kNoSpace,
     .equals = "registries",
     .title = "the cluster has reached its maximum number of registries; drop "
              "unused registries"},
    {.error = Error::kNoSpace,
     .equals = "accounts",
     .title = "the cluster has reached its maximum number of accounts; remove "
              "unused accounts"},
    {.error = Error::kNoSpace,
     .equals = "queue",
     .title =
         "too many clients are already waiting for this name; try again later"},
    {.error = Error::kNoSpace,
     .title =
         "a storage limit was reached; remove entries that you no longer need"},
    {.error = Error::kConflict,
     .equals = kProcessReleased,
     .title = "this process has already been released; use a new number in the "
              "`process` parameter"},
    {.error = Error::kConflict,
     .equals = "modified",
     .title = "the value has changed since the expected revision; read it "
              "again and retry"},
    {.error = Error::kConflict,
     .equals = "registrations",
     .title = "the registry cannot be dropped while it contains names"},
    {.error = Error::kConflict,
     .equals = "records",
     .title = "the registry cannot be dropped while it contains records; list "
              "them with GET /v1/records/REGISTRY, and delete them first"},
    {.error = Error::kConflict,
     .equals = "messages",
     .title = "the registry cannot be dropped while it has messages or timers; "
              "remove them with `registryctl messages discard TYPE`"},
    {.error = Error::kConflict,
     .equals = "sequence",
     .title = "this session has already used a higher sequence number, or has "
              "used this number for a different request; use a new number"},
    {.error = Error::kConflict,
     .equals = "last",
     .title = "this is the last account with the `cluster` permission; grant "
              "that permission to another account first"},
    {.error = Error::kConflict,
     .equals = "secret",
     .title = "another account already uses this secret or certificate name"},
    {.error = Error::kConflict,
     .title = "the request conflicts with the current state"},
};

std::string_view TitleOf(Error error, std::string_view detail) {
  if (error == Error::kNotLeader) error = Error::kUnavailable;
  const Shortage short_of = TakeShortage(&detail);
  if (error == Error::kNoSpace && short_of != Shortage::kUnknown) {
    return short_of == Shortage::kDisk
               ? "the leader's disk is full, or those of too many followers; "
                 "names can be looked up and released, but not added"
               : "a member has reached its memory limit, although the leader's "
                 "disk has space; names can be looked up and released";
  }
  for (const TitleRule& rule : kTitleRules) {
    if (rule.error == error && (rule.equals.empty() || rule.equals == detail) &&
        detail.find(rule.contains) != detail.npos) {
      return rule.title;
    }
  }
  return "the request was refused";
}

std::string AsciiOnly(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) {
    if (static_cast<unsigned char>(byte) < 0x80) {
      text += byte;
    } else {
      text += "\uFFFD";
    }
  }
  return text;
}

HttpResponse Problem(int status, std::string_view error,
                     std::string_view detail, std::string_view title,
                     const std::optional<Registration>& holder = {},
                     std::optional<raft::Duration> age = {},
                     const SessionIdentities& identities = {},
                     bool from_handler = false) {
  JsonWriter json;
  json.BeginObject();
  // RFC 9457 requires a string, but a handler's text can be any bytes.
  const bool is_text = IsValidUtf8(detail);
  WriteErrorFields(error, is_text ? std::string(detail) : AsciiOnly(detail),
                   holder, identities, &json);
  if (!is_text) json.Key("detail_bytes").Text(detail);
  json.Key("title").Text(IsValidUtf8(title) ? std::string(title)
                                            : AsciiOnly(title));
  json.Key("status").Number(status);
  json.Key("type").Text(absl::StrCat("/errors/", std::string(error)));
  if (from_handler) json.Key("from_handler").Bool(true);
  const std::optional<CodedRefusal> refusal = ParseRefusal(detail);
  if (refusal.has_value()) {
    json.Key("refusal_code").Text(refusal->code);
    json.Key("refusal_text")
        .Text(is_text ? std::string(refusal->text) : AsciiOnly(refusal->text));
  }
  WriteAge(age, &json);
  json.EndObject();
  HttpResponse response{.status = status, .type = "application/problem+json"};
  response.body = json.Take() + "\n";
  response.headers.emplace_back("Raregistry-Error", std::string(error));
  // `registryctl top` counts no refusal with a code as a failure.
  response.error = refusal.has_value()
                       ? Error::kOk
                       : ErrorFromString(error).value_or(Error::kInvalid);
  response.cause = detail.empty() ? title : detail;
  if (status == 401) {
    response.headers.emplace_back("WWW-Authenticate", "Bearer");
  }
  if (status == 503) response.headers.emplace_back("Retry-After", "1");
  return response;
}

// The detail names only the first check that has failed, so the title names the
// permissions of the whole call.
HttpResponse DeniedCall(std::string_view detail, bool to_actor) {
  constexpr Error kError = Error::kPermissionDenied;
  std::string title(TitleOf(kError, detail));
  const std::string denial = DenialOfCall(detail, to_actor);
  if (denial != detail) title += " (" + denial + ")";
  return Problem(StatusOf(kError, detail), ToString(kError), detail, title);
}

}  // namespace

HttpResponse JsonResponse(JsonWriter* json) {
  return {.body = json->Take() + "\n"};
}

HttpResponse ValueResponse(const Value& value) {
  const auto* text = std::get_if<std::string>(&value);
  return {.type = std::string(kTextType),
          .body = (text != nullptr ? *text
                                   : std::to_string(std::get<int64_t>(value))) +
                  "\n"};
}

void WriteAge(std::optional<raft::Duration> age, JsonWriter* json) {
  if (!age.has_value()) return;
  json->Key("age_ms");
  *age == kAgeUnknown ? json->Null()
                      : json->Number((age->value() + 999) / 1000);
}

HttpResponse ErrorResponse(Error error, std::string_view detail, bool bare,
                           const std::optional<Registration>& holder,
                           std::optional<raft::Duration> age,
                           const SessionIdentities& identities) {
  if (error == Error::kNotLeader) error = Error::kUnavailable;
  HttpResponse response =
      Problem(StatusOf(error, detail), ToString(error), detail,
              TitleOf(error, detail), holder, age, identities);
  if (bare) response.body.clear();
  return response;
}

HttpResponse ReloadResponse(ReloadCause cause,
                            std::optional<raft::Duration> age) {
  constexpr Error kError = Error::kCompacted;
  return Problem(StatusOf(kError, "changes"), ToString(kError), "changes",
                 "the changes since that revision are not available, because " +
                     std::string(Explain(cause)) + "; list the names again",
                 std::nullopt, age, {});
}

HttpResponse ServerErrorResponse(Error error, std::string_view detail) {
  if (error == Error::kUnavailable &&
      detail.ends_with("it is an actor, so the call must name a method")) {
    return Problem(400, ToString(Error::kInvalid), detail,
                   "the `method` parameter is missing");
  }
  if (error == Error::kPermissionDenied) {
    return DeniedCall(detail, /*to_actor=*/false);
  }
  // The name of an inactive actor is free.
  if (error == Error::kNotFound && detail == "key") {
    return Problem(
        404, ToString(error), detail,
        "nobody holds this name; to call an actor, add the `method` parameter");
  }
  return ErrorResponse(error, detail);
}

HttpResponse ActorErrorResponse(Error error, std::string_view detail) {
  std::string_view title = "the actor call failed and had no effect";
  if (error == Error::kPermissionDenied) {
    return DeniedCall(detail, /*to_actor=*/true);
  }
  if (error == Error::kNotFound) title = "no program hosts this actor type";
  if (error == Error::kOutcomeUnknown) {
    title =
        "the actor call took effect once or not at all; repeating the request "
        "is a new call unless it has `session` and `sequence`";
  }
  return Problem(StatusOf(error, detail), ToString(error), detail, title);
}

HttpResponse HandlerRefusal(std::string_view text) {
  return Problem(400, ToString(Error::kInvalid), text,
                 "the actor refused the call", {}, {}, {},
                 /*from_handler=*/true);
}

HttpResponse ExplainError(std::string_view name) {
  const std::optional<Error> error = ErrorFromString(name);
  if (!error.has_value() || *error == Error::kOk) {
    return Refusal(404, "unknown error code");
  }
  const int status = StatusOf(*error, "");
  const std::string_view again =
      status == 503
          ? "the request had no effect and may succeed if you retry it later"
      : status == 504 ? "retry `force` only with `token`, and POST only with "
                        "`sequence`"
                      : "retrying will fail until the cause is fixed";
  return {.type = std::string(kTextType),
          .body = absl::StrCat(std::string(name), ": ",
                               std::string(TitleOf(*error, "")), "\nstatus ",
                               status, "; ", std::string(again), "\n")};
}

HttpResponse Refusal(int status, std::string_view title) {
  return Problem(status, status == 403 ? "permission_denied" : "invalid", "",
                 title);
}

HttpResponse MethodRefusal(std::string_view allowed) {
  HttpResponse refusal = Refusal(
      405, absl::StrCat("this path does not accept this method; it accepts ",
                        std::string(allowed)));
  refusal.headers.emplace_back("Allow", allowed);
  return refusal;
}

}  // namespace raregistry::registry
