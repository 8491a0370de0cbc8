// What a request asks for, and what takes one command. Registrations are in
// change_names.cc.
#include "net/http/change.h"

#include <algorithm>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "net/http/entries.h"
#include "net/http/words.h"

namespace raregistry::net {
namespace {

using registry::CallResult;
using registry::CommandReply;
using registry::RegistryKind;

constexpr uint32_t kRepeatsMax = 3;
// How long a name lasts after its connection, if the member dies first.
constexpr raft::Duration kLeaseOfConnection = raft::Millis(10'000);

bool IsNumber(std::string_view text) {
  return !text.empty() &&
         text.find_first_not_of("0123456789") == std::string_view::npos;
}

HttpAnswer NoSuchPath() {
  return Refusal(404,
                 "there is no such path; PUT, POST and DELETE know "
                 "/v1/names/REGISTRY/KEY, /v1/sessions/SESSION, "
                 "/v1/registries/REGISTRY and /v1/metadata/REGISTRY/KEY");
}

}  // namespace

std::variant<HttpChange, HttpAnswer> HttpChange::Of(const HttpRequest& request,
                                                    const HttpTarget& target,
                                                    std::string nonce) {
  const std::string what = target.path.size() > 1 ? target.path[1] : "";
  const bool puts = request.method == "PUT";
  const bool deletes = request.method == "DELETE";
  HttpChange change;
  change.fresh_ = std::move(nonce);
  change.nonce_ = change.fresh_;
  Parameters parameters(&target);
  if (!change.ReadWhere(target, &parameters)) return NoSuchPath();
  if (what == "names") {
    puts      ? change.ReadRegistration(request, &parameters)
    : deletes ? change.ReadRemoval(&parameters)
              : change.ReadUpdate(request, &parameters);
  } else if (what == "sessions" && puts) {
    parameters.Know({"ttl", "hold", "grace"});
    change.ReadSession(&parameters);
    change.begin_ = &HttpChange::AfterRenewal;
  } else if (what == "sessions" && deletes) {
    parameters.Know({});
    const bool number = IsNumber(change.key_);
    const absl::StatusOr<int64_t> session = ParseInteger(change.key_);
    if (number && !session.ok()) parameters.Refuse("there is no such session");
    if (number) {
      change.next_ = registry::Operation(registry::EndSession{
          registry::SessionId(static_cast<uint64_t>(session.value_or(0)))});
    } else {
      change.ReadSession(&parameters);
      change.next_ = registry::Operation(change.Acting(registry::EndSession{}));
    }
    change.begin_ = &HttpChange::AfterSessionEnd;
  } else if (what == "registries" && puts) {
    parameters.Know({"kind", "registry"});
    change.ReadKind("kind", &parameters);
    if (!change.create_.has_value()) {
      parameters.Refuse("which kind? kind=unique or kind=duplicate");
    }
    change.next_ = registry::Operation(registry::CreateRegistry{
        change.registry_, change.create_.value_or(RegistryKind::kUnique)});
    change.begin_ = &HttpChange::AfterRegistryChange;
  } else if (what == "registries" && deletes) {
    parameters.Know({"registry"});
    change.next_ =
        registry::Operation(registry::DropRegistry{change.registry_});
    change.begin_ = &HttpChange::AfterRegistryChange;
  } else if (what == "metadata" && (puts || deletes)) {
    parameters.Know({"integer", "registry", "key"});
    change.ReadValue(request, &parameters);
    registry::SetMetadata set{change.registry_, change.key_, std::nullopt};
    if (puts) set.value = change.value_;
    change.next_ = registry::Operation(std::move(set));
    change.begin_ = &HttpChange::AfterMetadata;
  } else {
    return NoSuchPath();
  }
  if (parameters.refusal().has_value()) return *parameters.refusal();
  return change;
}

// The registry and the key, or the session. False: nothing stands there.
bool HttpChange::ReadWhere(const HttpTarget& target, Parameters* parameters) {
  const std::vector<std::string>& path = target.path;  // "v1", what, ...
  if (path[0] != "v1" || path.size() < 2) return false;
  const bool session = path[1] == "sessions";
  if (path.size() > 2) (session ? key_ : registry_) = path[2];
  if (path.size() > 3) {
    if (session || path[1] == "registries") return false;
    key_ = path[3];
  }
  if (!session) {
    if (const auto* name = parameters->Text("registry")) registry_ = *name;
    if (const auto* key = parameters->Text("key")) key_ = *key;
  }
  return path[1] == "registries" ? !registry_.empty() : !key_.empty();
}

void HttpChange::ReadSession(Parameters* parameters) {
  const std::string* name =
      registry_.empty() ? &key_ : parameters->Text("session");
  named_ = name != nullptr;
  if (named_) nonce_ = *name;
  if (IsNumber(nonce_)) {
    parameters->Refuse(
        "digits alone are the number that the cluster gives a session; name "
        "it, as by $(cat /proc/sys/kernel/random/uuid)");
  } else if (nonce_.size() < registry::kNonceBytesMin ||
             nonce_.size() > registry::kNonceBytesMax) {
    parameters->Refuse(
        "a session is named by 8 to 64 bytes that nobody guesses, as "
        "$(cat /proc/sys/kernel/random/uuid)");
  }
  ttl_ = parameters->Time("ttl");
  hold_ = parameters->Has("hold");
  grace_ = parameters->Time("grace").value_or(raft::Duration(0));
  if (ttl_ == raft::Duration(0)) {
    parameters->Refuse("ttl: write a time, as 30s");
  }
  if (hold_ && !ttl_.has_value()) ttl_ = kLeaseOfConnection;
  if (parameters->Has("grace") && !(hold_ && named_)) {
    parameters->Refuse("grace needs hold, and a session to come back to");
  }
}

void HttpChange::ReadValue(const HttpRequest& request, Parameters* parameters) {
  value_ = request.body;
  if (!parameters->Has("integer")) return;
  std::string_view digits = request.body;
  while (digits.ends_with('\n') || digits.ends_with('\r')) {
    digits.remove_suffix(1);
  }
  const absl::StatusOr<int64_t> number = ParseInteger(digits);
  if (!number.ok()) {
    return parameters->Refuse(
        absl::StrCat("the body: ", number.status().message()));
  }
  value_ = *number;
}

void HttpChange::ReadKind(const std::string& name, Parameters* parameters) {
  const std::string* kind = parameters->Text(name);
  if (kind == nullptr) return;
  if (*kind == "unique") {
    create_ = RegistryKind::kUnique;
  } else if (*kind == "duplicate") {
    create_ = RegistryKind::kDuplicate;
  } else {
    parameters->Refuse(absl::StrCat(name, " is unique or duplicate"));
  }
}

void HttpChange::ReadRegistration(const HttpRequest& request,
                                  Parameters* parameters) {
  parameters->Know({"session", "ttl", "hold", "grace", "wait", "create",
                    "integer", "registry", "key"});
  ReadSession(parameters);
  ReadValue(request, parameters);
  ReadKind("create", parameters);
  wait_ = parameters->Time("wait");
  if (!named_ && !hold_) {
    parameters->Refuse(
        "whose name is it? session=TEXT&ttl=30s keeps it until nobody repeats "
        "this, hold as long as this connection (and put the URL into quotes: "
        "the shell cuts it at &)");
  }
  begin_ = &HttpChange::AfterRenewal;
}

void HttpChange::ReadUpdate(const HttpRequest& request,
                            Parameters* parameters) {
  for (const char* name : {"ttl", "hold", "grace", "wait"}) {
    if (!parameters->Has(name)) continue;
    parameters->Refuse(
        "POST changes the value of a name that somebody has; to register a "
        "name, add -X PUT");
  }
  parameters->Know({"add", "expect", "create", "integer", "session", "sequence",
                    "output", "registry", "key"});
  ReadValue(request, parameters);
  if (parameters->Has("session")) ReadSession(parameters);
  const std::optional<int64_t> add = parameters->Number("add");
  const std::optional<int64_t> expect = parameters->Count("expect");
  const std::optional<int64_t> sequence = parameters->Count("sequence");
  if (add.has_value() != request.body.empty()) {
    parameters->Refuse("the new value is the body, or add=NUMBER");
  }
  if (sequence.has_value() && !named_) {
    parameters->Refuse("a sequence belongs to a session: session=TEXT");
  }
  counter_ = parameters->Has("create");
  if (counter_ && !add.has_value()) parameters->Refuse("create needs add");
  if (const std::string* output = parameters->Text("output")) {
    bare_ = *output == "value";
    if (!bare_ && *output != "json") {
      parameters->Refuse("output is json or value here");
    }
  }
  update_ = {.registry = registry_, .key = key_, .any_owner = true};
  if (add.has_value()) {
    update_.change = registry::AddValue{*add};
  } else {
    update_.change = registry::SetValue{value_};
  }
  if (expect.has_value()) {
    update_.expected_modified =
        registry::Revision(static_cast<uint64_t>(*expect));
  }
  sequence_ = registry::Sequence(static_cast<uint64_t>(sequence.value_or(0)));
  begin_ = &HttpChange::AfterUpdate;
  next_ = registry::Operation(update_);
  if (named_) next_ = registry::Operation(Acting(update_));
}

void HttpChange::ReadRemoval(Parameters* parameters) {
  parameters->Know({"session", "force", "registry", "key"});
  const bool force = parameters->Has("force");
  if (force == parameters->Has("session")) {
    parameters->Refuse(
        "whose name is it? session=TEXT, or force, whoever has it");
  }
  const registry::Unregister remove{
      .registry = registry_, .key = key_, .any_owner = force};
  if (!force) ReadSession(parameters);
  next_ =
      force ? registry::Operation(remove) : registry::Operation(Acting(remove));
  begin_ = &HttpChange::AfterRemoval;
}

void HttpChange::Begin(raft::Time now) {
  now_ = asked_ = now;
  until_ = now + wait_.value_or(raft::Duration(0));
  then_ = begin_;
  if (begin_ != &HttpChange::AfterRenewal) return;
  if (id_ == registry::SessionId() || hold_) {
    Act();
  } else {
    next_ = registry::KeepAliveRequest{.session = id_};
  }
}

std::optional<HttpAnswer> HttpChange::Take(const CallResult& result,
                                           raft::Time now) {
  now_ = std::max(now, now_);
  return (this->*then_)(result);
}

HttpChange::Answer HttpChange::Ask(registry::CallBody body, Step then) {
  next_ = std::move(body);
  then_ = then;
  when_ = asked_ = now_;
  timeout_ = kAnswerWait;
  return std::nullopt;
}

registry::ActFor HttpChange::Acting(registry::ActFor::What what) const {
  return {.nonce = nonce_, .sequence = sequence_, .what = std::move(what)};
}

const CommandReply* HttpChange::ReplyOf(const CallResult& result,
                                        Answer* instead) {
  const auto* reply = std::get_if<CommandReply>(&result);
  if (reply != nullptr) return reply;
  const auto* failure = std::get_if<registry::Failure>(&result);
  const registry::Error error =
      failure == nullptr ? registry::Error::kUnavailable : failure->error;
  if (error == registry::Error::kSessionExpired && ++repeated_ < kRepeatsMax) {
    *instead = Ask(next_, then_);
  } else {
    *instead =
        ErrorAnswer(error, failure == nullptr ? "" : failure->detail, bare_);
  }
  return nullptr;
}

HttpAnswer HttpChange::Refused(const CommandReply& reply) const {
  return ErrorAnswer(reply.error, reply.detail, bare_, reply.current);
}

// ------------------------------------------------------------ one command each

HttpChange::Answer HttpChange::AfterUpdate(const CallResult& result) {
  Answer instead;
  const CommandReply* reply = ReplyOf(result, &instead);
  if (reply == nullptr) return instead;
  const bool missing = reply->error == registry::Error::kNotFound;
  if (missing && reply->detail == "session") return SessionOver();
  if (missing && std::exchange(counter_, false)) {
    return Ask(registry::Operation(
                   registry::CreateRegistry{registry_, RegistryKind::kUnique}),
               &HttpChange::AfterCounterRegistry);
  }
  if (reply->error != registry::Error::kOk || !reply->current.has_value()) {
    return Refused(*reply);
  }
  if (bare_) return ValueAnswer(reply->current->value);
  JsonWriter json;
  json.BeginObject();
  json.Key("registry").Text(registry_);
  json.Key("key").Text(key_);
  json.Key("registration");
  Write(*reply->current, &json);
  if (reply->previous.has_value()) json.Key("previous").Value(*reply->previous);
  json.EndObject();
  return JsonAnswer(&json);
}

// A counter belongs to nobody, so its session is permanent. Two who begin the
// same one at once add to what the first has made.
HttpChange::Answer HttpChange::AfterCounterRegistry(const CallResult& result) {
  Answer instead;
  const CommandReply* reply = ReplyOf(result, &instead);
  if (reply == nullptr) return instead;
  if (reply->error != registry::Error::kOk) return Refused(*reply);
  return Ask(registry::Operation(registry::ActFor{
                 .nonce = fresh_,
                 .ttl = raft::Duration(0),
                 .what = registry::Register{registry_, key_, int64_t{0}}}),
             &HttpChange::AfterCounter);
}

HttpChange::Answer HttpChange::AfterCounter(const CallResult& result) {
  Answer instead;
  const CommandReply* reply = ReplyOf(result, &instead);
  if (reply == nullptr) return instead;
  if (reply->error == registry::Error::kAlreadyRegistered) {
    return Ask(registry::Operation(registry::EndSession{reply->session}),
               &HttpChange::AfterCounterEnd);
  }
  if (reply->error != registry::Error::kOk) return Refused(*reply);
  return AfterCounterEnd(result);
}

HttpChange::Answer HttpChange::AfterCounterEnd(const CallResult&) {
  return Ask(named_ ? registry::Operation(Acting(update_))
                    : registry::Operation(update_),
             &HttpChange::AfterUpdate);
}

// What is gone already is no error: a clean-up may be repeated.
HttpChange::Answer HttpChange::AfterRemoval(const CallResult& result) {
  Answer instead;
  const CommandReply* reply = ReplyOf(result, &instead);
  if (reply == nullptr) return instead;
  const bool gone =
      reply->error == registry::Error::kNotFound && reply->detail != "registry";
  if (reply->error != registry::Error::kOk && !gone) return Refused(*reply);
  JsonWriter json;
  json.BeginObject();
  json.Key("registry").Text(registry_);
  json.Key("key").Text(key_);
  json.Key("revision").Unsigned(reply->revision.value());
  json.Key("removed").Unsigned(reply->removed);
  json.EndObject();
  return JsonAnswer(&json);
}

HttpChange::Answer HttpChange::AfterSessionEnd(const CallResult& result) {
  Answer instead;
  const CommandReply* reply = ReplyOf(result, &instead);
  if (reply == nullptr) return instead;
  const bool gone = reply->error == registry::Error::kNotFound;
  if (reply->error != registry::Error::kOk && !gone) return Refused(*reply);
  const auto* end =
      std::get_if<registry::EndSession>(&std::get<registry::Operation>(next_));
  JsonWriter json;
  json.BeginObject();
  json.Key("session").Unsigned(end == nullptr ? reply->session.value()
                                              : end->target.value());
  json.Key("revision").Unsigned(reply->revision.value());
  json.Key("removed").Unsigned(reply->removed);
  json.EndObject();
  id_ = {};
  return JsonAnswer(&json);
}

HttpChange::Answer HttpChange::AfterRegistryChange(const CallResult& result) {
  Answer instead;
  const CommandReply* reply = ReplyOf(result, &instead);
  if (reply == nullptr) return instead;
  const bool gone =
      reply->error == registry::Error::kNotFound && !create_.has_value();
  if (reply->error != registry::Error::kOk && !gone) return Refused(*reply);
  JsonWriter json;
  json.BeginObject();
  json.Key("registry").Text(registry_);
  if (create_.has_value()) json.Key("kind").Text(ToString(*create_));
  json.Key("revision").Unsigned(reply->revision.value());
  json.EndObject();
  return JsonAnswer(&json);
}

HttpChange::Answer HttpChange::AfterMetadata(const CallResult& result) {
  Answer instead;
  const CommandReply* reply = ReplyOf(result, &instead);
  if (reply == nullptr) return instead;
  if (reply->error != registry::Error::kOk) return Refused(*reply);
  JsonWriter json;
  json.BeginObject();
  json.Key("registry").Text(registry_);
  json.Key("key").Text(key_);
  json.Key("revision").Unsigned(reply->revision.value());
  if (reply->previous.has_value()) json.Key("previous").Value(*reply->previous);
  json.EndObject();
  return JsonAnswer(&json);
}

}  // namespace raregistry::net
