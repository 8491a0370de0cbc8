#include "net/http/answer.h"

#include <variant>

#include "absl/strings/str_cat.h"
#include "net/http/entries.h"
#include "registry/calls/calls.h"
#include "registry/protocol/protocol.h"

namespace raregistry::net {
namespace {

using registry::Error;

std::string_view PhraseOf(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 408:
      return "Request Timeout";
    case 409:
      return "Conflict";
    case 410:
      return "Gone";
    case 413:
      return "Content Too Large";
    case 421:
      return "Misdirected Request";
    case 431:
      return "Request Header Fields Too Large";
    case 503:
      return "Service Unavailable";
    case 504:
      return "Gateway Timeout";
    case 507:
      return "Insufficient Storage";
    default:
      return "Error";
  }
}

// Who shows nothing, or what no account has, can do better with a secret.
bool WantsSecret(std::string_view detail) {
  return detail.find(registry::kWithoutSecret) != detail.npos ||
         detail.find(registry::kWrongSecret) != detail.npos ||
         detail == registry::kNeedsAccount;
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

std::string_view TitleOf(Error error, std::string_view detail) {
  switch (error) {
    case Error::kNotFound:
      if (detail.find(registry::kNoServer) != detail.npos) {
        return "this name is held, but not by a server";
      }
      return detail == "registry" ? "there is no such registry; PUT of a name "
                                    "with create=unique "
                                    "makes it"
                                  : "nobody holds this name";
    case Error::kCompacted:
      return "changes since then are not known any more: list again";
    case Error::kUnavailable:
    case Error::kNotLeader:
      if (detail.find(registry::kTooManyRequests) != detail.npos) {
        return "this account asks too often: try again in a second";
      }
      return detail.find(registry::kNeedsVersion) == detail.npos
                 ? "the cluster does not answer now: try again"
                 : "a node of an older release holds the cluster back: "
                   "`registryctl status` says which";
    case Error::kTooLarge:
      return "this is longer than the registry allows: a key has up to 1,024 "
             "bytes, a value up to 65,536";
    case Error::kAlreadyRegistered:
      return "another program holds this name";
    case Error::kInvalid:
      return detail == "value" ? "the value is a text, and only an integer can "
                                 "be added to"
             : detail == "ttl" ? "ttl is from 100ms to 24h, or what "
                                 "session_ttl_ms of the nodes allows"
                               : "the request was refused";
    case Error::kPermissionDenied:
      if (detail.find(registry::kWrongSecret) != detail.npos) {
        return registry::kWrongSecret;
      }
      return WantsSecret(detail)
                 ? "show the secret of an account: Authorization: Bearer SECRET"
                 : "this account may not do that";
    case Error::kOutOfRange:
      return "the sum does not fit into 64 bits";
    case Error::kNotOwner:
      return "this session does not hold the name";
    case Error::kSessionExpired:
      return "no such session is open, and its names are free. "
             "PUT /v1/sessions/SESSION?ttl=30s opens it, and so does ttl=30s "
             "when "
             "a name is registered (put a URL with & into quotes)";
    case Error::kKindMismatch:
      return "the registry is of the other kind";
    case Error::kOutcomeUnknown:
      return "this may be done or not: repeat it, or look";
    case Error::kNoSpace:
      return detail == registry::kDiskFull
                 ? "the disk is full: names can be looked up and removed, not "
                   "added"
                 : "there is no room for more of these";
    case Error::kConflict:
      return detail == "modified"        ? "it was changed since that revision"
             : detail == "registrations" ? "names are held there"
             : detail == "sequence"
                 ? "a later sequence of this session was done already"
                 : "the request was refused";
    default:
      return "the request was refused";
  }
}

std::string Head(int status, std::string_view type, std::string_view node) {
  return absl::StrCat("HTTP/1.1 ", status, " ", std::string(PhraseOf(status)),
                      "\r\nContent-Type: ", std::string(type),
                      "\r\nCache-Control: no-store\r\nRaregistry-Node: ",
                      std::string(node), "\r\n");
}

HttpAnswer Problem(int status, std::string_view error, std::string_view detail,
                   std::string_view title,
                   const std::optional<registry::Registration>& holder = {}) {
  JsonWriter json;
  json.BeginObject();
  json.Key("error").Text(error);
  json.Key("detail").Text(detail);
  if (holder.has_value()) {
    json.Key("holder");
    Write(*holder, &json);
  }
  json.Key("title").Text(title);
  json.Key("status").Number(status);
  json.Key("type").Text(absl::StrCat("/errors/", std::string(error)));
  json.EndObject();
  HttpAnswer answer{.status = status, .type = "application/problem+json"};
  answer.body = json.Take() + "\n";
  answer.headers.emplace_back("Raregistry-Error", std::string(error));
  if (status == 503) answer.headers.emplace_back("Retry-After", "1");
  return answer;
}

}  // namespace

HttpAnswer JsonAnswer(JsonWriter* json) {
  return {.body = json->Take() + "\n"};
}

HttpAnswer ValueAnswer(const registry::Value& value) {
  const auto* text = std::get_if<std::string>(&value);
  return {.type = std::string(kTextType),
          .body = (text != nullptr ? *text
                                   : std::to_string(std::get<int64_t>(value))) +
                  "\n"};
}

HttpAnswer ErrorAnswer(Error error, std::string_view detail, bool bare,
                       const std::optional<registry::Registration>& holder) {
  if (error == Error::kNotLeader) error = Error::kUnavailable;
  HttpAnswer answer = Problem(StatusOf(error, detail), ToString(error), detail,
                              TitleOf(error, detail), holder);
  if (answer.status == 401) {
    answer.headers.emplace_back("WWW-Authenticate", "Bearer");
  }
  if (bare) answer.body.clear();
  return answer;
}

HttpAnswer ExplainError(std::string_view name) {
  const std::optional<Error> error = registry::ErrorFromString(name);
  if (!error.has_value() || *error == Error::kOk) {
    return Refusal(404, "there is no such error");
  }
  const int status = StatusOf(*error, "");
  const std::string_view again =
      status == 503   ? "nothing was done: the same request may succeed later"
      : status == 504 ? "PUT and DELETE may be repeated"
                      : "the same request will be refused again";
  return {.type = std::string(kTextType),
          .body = absl::StrCat(std::string(name), ": ",
                               std::string(TitleOf(*error, "")), "\nstatus ",
                               status, "; ", std::string(again), "\n")};
}

HttpAnswer Refusal(int status, std::string_view title) {
  return Problem(status, status == 403 ? "permission_denied" : "invalid", "",
                 title);
}

std::string Encode(const HttpAnswer& answer, std::string_view node,
                   bool keep_alive, bool with_body) {
  std::string out = Head(answer.status, answer.type, node);
  for (const auto& [name, value] : answer.headers) {
    absl::StrAppend(&out, name, ": ", value, "\r\n");
  }
  absl::StrAppend(&out, "Content-Length: ", answer.body.size(), "\r\n",
                  // HTTP/1.0 goes on only where it is said.
                  "Connection: ", keep_alive ? "keep-alive" : "close",
                  "\r\n\r\n");
  if (with_body) out += answer.body;
  return out;
}

std::string EncodeStream(std::string_view node) {
  return Head(200, "text/event-stream", node) +
         "X-Accel-Buffering: no\r\nConnection: close\r\n\r\n";
}

std::string EncodeHeld(const HttpAnswer& answer, std::string_view node) {
  return Head(answer.status, answer.type, node) +
         "X-Accel-Buffering: no\r\nTransfer-Encoding: chunked\r\n\r\n" +
         EncodeChunk(answer.body);
}

std::string EncodeChunk(std::string_view text) {
  return absl::StrCat(absl::Hex(text.size()), "\r\n", std::string(text),
                      "\r\n");
}

}  // namespace raregistry::net
