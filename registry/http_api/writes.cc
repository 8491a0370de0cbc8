#include "registry/http_api/writes.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "registry/http_api/message_exchanges.h"
#include "registry/http_api/one_command.h"
#include "registry/http_api/parameters.h"
#include "registry/http_api/record_exchanges.h"
#include "registry/http_api/registration.h"
#include "registry/http_api/value_update.h"
#include "registry/text/json.h"
#include "registry/text/parse.h"

namespace raregistry::registry {
namespace {

// How long a name outlives its connection if the node dies first.
constexpr raft::Duration kDefaultHoldLease = raft::Millis(10'000);

bool IsDigits(std::string_view text) {
  return !text.empty() &&
         text.find_first_not_of("0123456789") == std::string_view::npos;
}

// Each method returns the exchange of one route. It is valid only if
// `parameters_` has no refusal afterwards.
class WriteParser {
 public:
  WriteParser(const HttpRequest& request, const HttpTarget& target,
              RequestEntropy* entropy, NodeKnowledge* knowledge, raft::Time now)
      : request_(request),
        path_(target.path),
        parameters_(&target),
        entropy_(entropy),
        knowledge_(knowledge),
        now_(now) {}

  HttpRoute Route() {
    Exchange exchange = ReadPath() ? Choose() : nullptr;
    if (exchange == nullptr) {
      return Refusal(
          404,
          "unknown path or method; use PUT, POST or DELETE with "
          "/v1/names/REGISTRY/KEY, or PUT or DELETE with /v1/sessions/SESSION, "
          "/v1/registries/REGISTRY, /v1/records/REGISTRY/KEY or "
          "/v1/metadata/REGISTRY/KEY, or POST or DELETE with "
          "/v1/messages/TYPE/KEY");
    }
    if (const auto& refusal = parameters_.refusal()) return *refusal;
    return exchange;
  }

 private:
  using Exchange = std::unique_ptr<HttpExchange>;

  // Reads the registry and the key, or the session. False: one is missing.
  bool ReadPath() {
    if (path_[0] != "v1" || path_.size() < 2) return false;
    if (path_[1] == "sessions") return path_.size() == 3 && !path_[2].empty();
    if (path_.size() > 2) registry_ = path_[2];
    if (path_.size() > 3) key_ = path_[3];
    if (const auto* name = parameters_.Text("registry")) registry_ = *name;
    if (const auto* key = parameters_.Text("key")) key_ = *key;
    if (path_[1] == "registries") return path_.size() < 4 && !registry_.empty();
    return !key_.empty();
  }

  Exchange Choose() {
    const std::string& resource = path_[1];
    const bool put = request_.method == "PUT";
    if (request_.method == "POST") {
      if (resource == "messages") {
        return PostMessage();
      }
      return resource == "names" ? PostName() : nullptr;
    }
    if (resource == "names") return put ? PutName() : DeleteName();
    if (resource == "sessions") return put ? PutSession() : DeleteSession();
    if (resource == "registries") return put ? PutRegistry() : DeleteRegistry();
    if (resource == "records") return ChangeRecord(put);
    if (resource == "messages" && !put) {
      return DeleteMessage();
    }
    return resource == "metadata" ? ChangeMetadata(put) : nullptr;
  }

  std::string CheckedSession(const std::string& name) {
    parameters_.CheckSessionName(name);
    return name;
  }

  std::optional<std::string> ReadSession() {
    const std::string* name = parameters_.Text("session");
    if (name == nullptr) return std::nullopt;
    return CheckedSession(*name);
  }

  uint64_t ReadProcess(bool has_session) {
    const int64_t process = parameters_.Count("process").value_or(0);
    if (process > kJsonIntegerMax) {
      parameters_.Refuse("the `process` parameter must be less than 2^53");
    } else if (process != 0 && !has_session) {
      parameters_.Refuse(
          "the `process` parameter requires a named session; add session=NAME");
    }
    return static_cast<uint64_t>(process);
  }

  // With `force`, token=0 from an unset variable would release any holder.
  Revision ReadToken() {
    const std::optional<int64_t> token = parameters_.Count("token");
    if (token == 0 && parameters_.Flag("force")) {
      parameters_.Refuse(
          "the `token` parameter must be the `revision` field of the holder's "
          "registration, which is never 0");
    }
    return Revision(static_cast<uint64_t>(token.value_or(0)));
  }

  Value ReadValue() {
    if (!parameters_.Flag("integer")) return request_.body;
    std::string_view digits = request_.body;
    while (digits.ends_with('\n') || digits.ends_with('\r')) {
      digits.remove_suffix(1);
    }
    const absl::StatusOr<int64_t> number = ParseInteger(digits);
    if (!number.ok()) {
      parameters_.Refuse(
          absl::StrCat("invalid request body: ", number.status().message()));
    }
    return number.value_or(0);
  }

  std::optional<RegistryKind> ReadKind(const std::string& name) {
    const std::string* kind = parameters_.Text(name);
    if (kind == nullptr) return std::nullopt;
    if (*kind == "unique") return RegistryKind::kUnique;
    if (*kind == "duplicate") return RegistryKind::kDuplicate;
    parameters_.Refuse(
        absl::StrCat("`", name, "` must be `unique` or `duplicate`"));
    return std::nullopt;
  }

  std::string ReadIdentityField(const std::string& name) {
    const std::string* text = parameters_.Text(name);
    if (text == nullptr) return "";
    if (text->size() > kIdentityFieldBytesMax) {
      parameters_.Refuse(absl::StrCat("`", name, "` has ", text->size(),
                                      " bytes; at most ",
                                      kIdentityFieldBytesMax, " are allowed"));
    }
    return *text;
  }

  SessionRequest ReadLease(const std::optional<std::string>& name) {
    SessionRequest session{
        .name = name.has_value() ? *name : entropy_->NewNonce(),
        .named = name.has_value(),
        .ttl = parameters_.Time("ttl"),
        .hold = parameters_.Flag("hold"),
        .grace = parameters_.Time("grace").value_or(raft::Duration(0)),
        .secret = request_.secret,
        .identity = {.machine = ReadIdentityField("machine"),
                     .program = ReadIdentityField("program")}};
    if (session.ttl == raft::Duration(0)) {
      parameters_.Refuse(
          "the `ttl` parameter must be a duration greater than zero, such as "
          "30s");
    }
    if (session.hold && !session.ttl) session.ttl = kDefaultHoldLease;
    if (parameters_.Has("grace") && !(session.hold && session.named)) {
      parameters_.Refuse(
          "the `grace` parameter requires the `hold` parameter and a named "
          "session");
    }
    return session;
  }

  Exchange PutName() {
    parameters_.Know({"session", "process", "ttl", "hold", "grace", "wait",
                      "create", "integer", "registry", "key", "machine",
                      "program"});
    SessionRequest session = ReadLease(ReadSession());
    NameRequest name{.registry = registry_,
                     .key = key_,
                     .value = ReadValue(),
                     .process = ReadProcess(session.named),
                     .create = ReadKind("create"),
                     .wait = parameters_.Time("wait")};
    session.process = name.process;
    if (name.process != 0 && parameters_.Has("grace")) {
      parameters_.Refuse(
          "the `grace` and `process` parameters cannot be used together");
    }
    if (!session.named && !session.hold) {
      parameters_.Refuse(
          "the request needs a session: add session=NAME&ttl=30s to hold the "
          "name with a lease, or add the `hold` parameter to hold it while "
          "this connection is open (in a shell, quote a URL that contains &)");
    }
    return std::make_unique<RegistrationExchange>(
        std::move(session), std::move(name), knowledge_, now_);
  }

  Exchange PostName() {
    if (parameters_.Has("ttl") || parameters_.Has("grace") ||
        parameters_.Has("wait") || parameters_.Flag("hold")) {
      parameters_.Refuse(
          "POST only changes the value of a registered name; to register a "
          "name, use PUT (curl -X PUT)");
    }
    parameters_.Know({"add", "expect", "create", "integer", "session",
                      "process", "sequence", "output", "registry", "key"});
    Value value = ReadValue();
    UpdateRequest update{.session = ReadSession()};
    const uint64_t process = ReadProcess(update.session.has_value());
    update.command = {.registry = registry_,
                      .key = key_,
                      .change = SetValue{std::move(value)},
                      .process = process,
                      .any_owner = process == 0};
    const std::optional<int64_t> add = parameters_.Number("add");
    if (add.has_value()) update.command.change = AddValue{*add};
    if (const auto expect = parameters_.Count("expect")) {
      update.command.expected_modified =
          Revision(static_cast<uint64_t>(*expect));
    }
    const std::optional<int64_t> sequence = parameters_.Count("sequence");
    update.sequence = Sequence(static_cast<uint64_t>(sequence.value_or(0)));
    if (add.has_value() != request_.body.empty()) {
      parameters_.Refuse(
          "send either the new value as the body or add=NUMBER, but not both");
    }
    if (sequence.has_value() && !update.session.has_value()) {
      parameters_.Refuse(
          "the `sequence` parameter requires a named session; add "
          "session=NAME");
    }
    if (CreatesCounter()) {
      if (!add.has_value()) {
        parameters_.Refuse(
            "with POST, the `create` parameter requires add=NUMBER");
      }
      if (process != 0) {
        parameters_.Refuse(
            "the `create` and `process` parameters cannot be used together");
      }
      update.counter_session = entropy_->NewNonce();
    }
    if (const std::string* output = parameters_.Text("output")) {
      update.bare = *output == "value";
      if (!update.bare && *output != "json") {
        parameters_.Refuse(
            "the `output` parameter must be `json` or `value` for this path");
      }
    }
    return std::make_unique<ValueUpdateExchange>(std::move(update));
  }

  // A counter is always in a unique registry, so `create=unique` means on.
  bool CreatesCounter() {
    const std::string* create = parameters_.Text("create");
    return create != nullptr &&
           (*create == "unique" || parameters_.Flag("create"));
  }

  Exchange DeleteName() {
    parameters_.Know(
        {"session", "process", "force", "token", "registry", "key"});
    const bool force = parameters_.Flag("force");
    if (force == parameters_.Has("session")) {
      parameters_.Refuse(
          "pass either `session=NAME` to release a name that your session "
          "holds, or `force` to release it regardless of its holder, but not "
          "both");
    }
    const std::optional<std::string> session = ReadSession();
    const uint64_t process = ReadProcess(session.has_value());
    if (const Revision token = ReadToken(); token != Revision()) {
      if (!force) parameters_.Refuse("the `token` parameter requires `force`");
      return ForceReleaseExchange({registry_, key_, token});
    }
    return UnregisterExchange({.registry = registry_,
                               .key = key_,
                               .process = process,
                               .any_owner = force},
                              session);
  }

  Exchange PutSession() {
    parameters_.Know(
        {"ttl", "hold", "grace", "machine", "program", "removed_after"});
    SessionRequest session = ReadLease(CheckedSession(path_[2]));
    session.removed_after = Revision(
        static_cast<uint64_t>(parameters_.Count("removed_after").value_or(0)));
    return std::make_unique<RegistrationExchange>(
        std::move(session), std::nullopt, knowledge_, now_);
  }

  Exchange DeleteSession() {
    parameters_.Know({"process"});
    const std::string& session = path_[2];
    const uint64_t process = ReadProcess(!IsDigits(session));
    if (IsDigits(session)) {
      const int64_t number = ParseInteger(session).value_or(0);
      // Number 0 would mean the session with which this node writes.
      if (number == 0) {
        parameters_.Refuse(
            "the session number is invalid; GET /v1/sessions lists the "
            "sessions");
      }
      return EndSessionExchange(SessionId(static_cast<uint64_t>(number)));
    }
    if (process == 0) knowledge_->ForgetSession(session);
    return EndSessionExchange(CheckedSession(session), process);
  }

  Exchange PutRegistry() {
    parameters_.Know({"kind", "registry"});
    const std::optional<RegistryKind> kind = ReadKind("kind");
    if (!kind.has_value()) {
      parameters_.Refuse(
          "the `kind` parameter is missing; add kind=unique or kind=duplicate");
    }
    return CreateRegistryExchange(
        {registry_, kind.value_or(RegistryKind::kUnique)});
  }

  Exchange DeleteRegistry() {
    parameters_.Know({"registry"});
    return DropRegistryExchange({registry_});
  }

  Exchange ChangeMetadata(bool put) {
    parameters_.Know({"integer", "registry", "key"});
    SetMetadata set{registry_, key_, ReadValue()};
    if (!put) set.value.reset();
    return MetadataExchange(set);
  }

  Exchange ChangeRecord(bool put) {
    parameters_.Know(
        {"session", "token", "sequence", "force", "registry", "key"});
    const int64_t sequence = parameters_.Count("sequence").value_or(0);
    RecordWriteRequest write{
        .save = {.registry = registry_,
                 .key = key_,
                 .token = ReadToken(),
                 .value = put ? request_.body : ""},
        .force = parameters_.Flag("force"),
        .session = ReadSession(),
        .sequence = Sequence(static_cast<uint64_t>(sequence))};
    const bool as_holder = write.session.has_value();
    if (!write.force && as_holder != (write.save.token != Revision())) {
      parameters_.Refuse(
          "to write as the holder of the name, pass both session=NAME and "
          "token=N, where N is the `revision` field of the registration");
    } else if (as_holder && write.force) {
      parameters_.Refuse(
          "the `force` and `session` parameters cannot be used together");
    } else if (!as_holder && parameters_.Has("sequence")) {
      parameters_.Refuse(
          "the `sequence` parameter requires session=NAME and token=N");
    } else if (put && request_.body.empty()) {
      parameters_.Refuse(
          "a record cannot be empty; send the value as the body, or use DELETE "
          "to remove the record");
    }
    return NewRecordWrite(std::move(write));
  }

  Exchange PostMessage() {
    parameters_.Know({"method", "delay", "session", "session_number",
                      "sequence", "first", "registry", "key"});
    const std::string* method = parameters_.Text("method");
    if (method == nullptr || method->empty()) {
      parameters_.Refuse(
          "the `method` parameter is missing; name the actor's method with "
          "method=NAME");
    }
    SendToActor send{
        .registry = registry_,
        .key = key_,
        .method = method == nullptr ? "" : *method,
        .request = request_.body,
        .delay = parameters_.Time("delay").value_or(raft::Duration(0))};
    return NewMessageSend(std::move(send),
                          ReadCallIdentity(request_.secret, &parameters_));
  }

  Exchange DeleteMessage() {
    parameters_.Know({"id", "registry", "key"});
    const int64_t id = parameters_.Count("id").value_or(0);
    if (id == 0) {
      parameters_.Refuse(
          "the `id` parameter is missing or 0; pass the `id` that was returned "
          "when the message was sent or listed");
    }
    return NewMessageCancel(registry_,
                            {key_, ActorMessageId(static_cast<uint64_t>(id))});
  }

  const HttpRequest& request_;
  const std::vector<std::string>& path_;  // "v1", the resource, ...
  Parameters parameters_;
  RequestEntropy* const entropy_;
  NodeKnowledge* const knowledge_;
  const raft::Time now_;
  std::string registry_;
  std::string key_;
};

}  // namespace

HttpRoute RouteWrite(const HttpRequest& request, const HttpTarget& target,
                     RequestEntropy* entropy, NodeKnowledge* knowledge,
                     raft::Time now) {
  return WriteParser(request, target, entropy, knowledge, now).Route();
}

}  // namespace raregistry::registry
