#include "net/http/question.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/http/entries.h"
#include "net/http/json.h"
#include "net/http/parameters.h"
#include "net/http/words.h"

namespace raregistry::net {
namespace {

using registry::Error;
using registry::KeyRange;
using registry::ReadReply;
using registry::Revision;

constexpr raft::Duration kWaitUsual = raft::Millis(30'000);
// So often a stream says something, or programs on the way take its connection
// for dead.
constexpr raft::Duration kStreamWait = raft::Millis(10'000);
// What output=value gathers before it is sent.
constexpr size_t kValuesBytesMax = 64 << 20;

// Also U+0080 to U+009F, which terminals obey, and U+2028 and U+2029, at which
// Python and JavaScript end a line.
bool HasControl(std::string_view text) {
  unsigned char before = 0;
  for (const unsigned char c : text) {
    if (c < 0x20 || c == 0x7f) return true;
    if (std::exchange(before, c) == 0xc2 && c >= 0x80 && c < 0xa0) return true;
  }
  return text.find("\xe2\x80\xa8") != text.npos ||
         text.find("\xe2\x80\xa9") != text.npos;
}

// Of a state that need not be the newest; null: the member cannot tell.
void AddAge(raft::Duration age, HttpAnswer* answer) {
  const size_t end = answer->body.rfind('}');
  if (end == std::string::npos) return;
  answer->body.insert(
      end, absl::StrCat(",\"age_ms\":",
                        age == registry::kAgeUnknown
                            ? "null"
                            : std::to_string((age.value() + 999) / 1000)));
}

}  // namespace

std::variant<HttpQuestion, HttpAnswer> HttpQuestion::Of(
    const HttpRequest& request, const HttpTarget& target, raft::Time now) {
  const std::vector<std::string>& path = target.path;  // "v1", what, ...
  const std::string what = path.size() > 1 && path[0] == "v1" ? path[1] : "";
  HttpQuestion question;
  std::vector<std::string> known = {"max_age", "at_least"};
  const auto allow = [&known](std::initializer_list<const char*> more) {
    known.insert(known.end(), more.begin(), more.end());
  };
  const bool names = what == "names" || what == "changes" || what == "queue" ||
                     what == "metadata" || what == "keys";
  Parameters parameters(&target);
  if (names) {
    if (path.size() > 2) question.registry_ = path[2];
    if (path.size() > 3) question.key_ = path[3];
    if (const auto* name = parameters.Text("registry")) {
      question.registry_ = *name;
    }
    if (const auto* key = parameters.Text("key")) question.key_ = *key;
    allow({"registry", "key"});
  }
  const bool in_registry = !question.registry_.empty();
  if (what == "registries" && path.size() == 2) {
    allow({"output"});
  } else if (what == "sessions" && path.size() == 2) {
    question.kind_ = Kind::kSessions;
  } else if (what == "names" && in_registry) {
    question.kind_ = question.key_.has_value() ? Kind::kLookup : Kind::kList;
    allow({"output"});
    question.key_.has_value() ? allow({"wait", "gone"})
                              : allow({"prefix", "limit", "from", "count"});
  } else if (what == "queue" && question.key_.has_value()) {
    question.kind_ = Kind::kQueue;
  } else if (what == "keys" && in_registry && !question.key_.has_value()) {
    question.kind_ = Kind::kKeys;
    allow({"prefix", "process"});
  } else if (what == "metadata" && in_registry) {
    question.kind_ = Kind::kMetadata;
  } else if (what == "changes" && in_registry) {
    question.kind_ = Kind::kChanges;
    allow({"prefix", "after", "wait", "output"});
  } else {
    return Refusal(
        404,
        "there is no such path; GET /v1/registries, "
        "/v1/names/REGISTRY/KEY, /v1/changes/REGISTRY, /v1/sessions, "
        "/livez, /readyz and /metrics are");
  }
  if (parameters.Has("session") || parameters.Has("ttl")) {
    parameters.Refuse("this only reads; to register a name, add -X PUT");
  }
  parameters.Know(known);
  if (parameters.refusal().has_value()) return *parameters.refusal();
  if (auto refused = question.ReadParameters(target, now)) {
    return *std::move(refused);
  }
  const auto after = target.parameters.find("after");
  if (question.kind_ == Kind::kChanges) {
    if (request.accept.starts_with("text/event-stream")) {
      question.streams_ = true;
    }
    auto refused = question.ReadAfter(
        request, after == target.parameters.end() ? "" : after->second);
    if (refused.has_value()) return *std::move(refused);
  }
  question.Begin();
  return question;
}

HttpQuestion::Refused HttpQuestion::ReadParameters(const HttpTarget& target,
                                                   raft::Time now) {
  Parameters parameters(&target);
  if (const std::string* prefix = parameters.Text("prefix")) prefix_ = *prefix;
  gone_ = parameters.Has("gone");
  if (parameters.Has("count")) kind_ = Kind::kCount;
  if (const std::string* output = parameters.Text("output")) {
    bare_ = *output == "value" && kind_ != Kind::kChanges;
    streams_ = *output == "stream" && kind_ == Kind::kChanges;
    if (!bare_ && !streams_ && *output != "json") {
      parameters.Refuse(kind_ == Kind::kChanges
                            ? "output is json or stream here"
                            : "output is json or value here");
    }
  }
  if (const auto wait = parameters.Time("wait")) {
    wait_ = std::min(*wait, registry::kChangesWaitMax);
  }
  freshness_.max_age = parameters.Time("max_age");
  if (const auto limit = parameters.Count("limit")) {
    limit_ = static_cast<uint32_t>(
        std::min<int64_t>(*limit, registry::kKeysPageMax));
  }
  if (const auto revision = parameters.Count("at_least")) {
    freshness_.at_least = Revision(static_cast<uint64_t>(*revision));
  }
  if (const std::string* from = parameters.Text("from")) {
    const size_t comma = std::min(from->find(','), from->size());
    const absl::StatusOr<int64_t> revision =
        ParseInteger(from->substr(0, comma));
    if (revision.ok() && *revision >= 0 && comma < from->size()) {
      from_ = registry::Place{from->substr(comma + 1),
                              Revision(static_cast<uint64_t>(*revision))};
    } else {
      parameters.Refuse("from is what the page before says in `next`");
    }
  }
  if (const std::string* process = parameters.Text("process")) {
    const size_t colon = std::min(process->find(':'), process->size());
    const auto session = ParseInteger(process->substr(0, colon));
    const auto local = ParseInteger(
        colon < process->size() ? process->substr(colon + 1) : "0");
    if (!session.ok() || !local.ok() || *session < 0 || *local < 0) {
      parameters.Refuse("process is SESSION:PROCESS, as 5:0");
    } else {
      process_ = {registry::SessionId(static_cast<uint64_t>(*session)),
                  static_cast<uint64_t>(*local)};
    }
  }
  until_ = now + wait_.value_or(raft::Duration(0));
  return parameters.refusal();
}

void HttpQuestion::Begin() {
  const KeyRange range =
      key_.has_value() ? KeyRange::OfKey(*key_) : KeyRange::OfPrefix(prefix_);
  next_.freshness = freshness_;
  switch (kind_) {
    case Kind::kRegistries:
      next_.operation = registry::ListRegistries{};
      return;
    case Kind::kSessions:
      next_.operation = registry::Sessions{
          .after = sessions_.empty() ? registry::SessionId()
                                     : sessions_.back().session};
      return;
    case Kind::kCount:
      next_.operation = registry::CountRange{registry_, range};
      return;
    case Kind::kLookup:
      next_.operation = registry::Lookup{registry_, *key_};
      return;
    case Kind::kQueue:
      next_.operation = registry::Queue{.registry = registry_, .key = *key_};
      return;
    case Kind::kMetadata:
      next_.operation = registry::Metadata{registry_};
      return;
    case Kind::kKeys: {
      registry::Keys keys{.registry = registry_, .process = process_};
      if (!keys_.empty()) keys.after = keys_.back();
      next_.operation = std::move(keys);
      return;
    }
    case Kind::kChanges:
      // First whether the cluster has come as far as `after`, which may be of
      // an earlier one: to wait for it would look like "nothing changes".
      if (checks_after_) {
        next_ = {.operation = registry::List{
                     .registry = registry_, .range = range, .limit = 1}};
        return;
      }
      if (!lists_) {
        next_ = {
            .operation = registry::Changes{
                .registry = registry_,
                .range = range,
                .after = after_,
                .skip = skip_,
                .wait = streams_ ? kStreamWait : wait_.value_or(kWaitUsual)}};
        return;
      }
      [[fallthrough]];
    case Kind::kList:
      next_.operation = registry::List{.registry = registry_,
                                       .range = range,
                                       .after = from_,
                                       .limit = limit_};
      return;
  }
}

raft::Duration HttpQuestion::timeout() const {
  const auto* changes = std::get_if<registry::Changes>(&next_.operation);
  return changes == nullptr ? kAnswerWait : kAnswerWait + changes->wait.value();
}

std::optional<HttpAnswer> HttpQuestion::Take(const registry::CallResult& result,
                                             raft::Time now) {
  const auto* reply = std::get_if<ReadReply>(&result);
  if (reply == nullptr) {
    const auto* failure = std::get_if<registry::Failure>(&result);
    return ErrorAnswer(
        failure == nullptr ? Error::kUnavailable : failure->error,
        failure == nullptr ? "" : failure->detail, bare_);
  }
  std::optional<HttpAnswer> answer = TakeReply(*reply, now);
  if (answer.has_value() && !bare_ && !freshness_.linearizable()) {
    AddAge(reply->age.value_or(raft::Duration(0)), &*answer);
  }
  return answer;
}

std::optional<HttpAnswer> HttpQuestion::TakeReply(const ReadReply& reply,
                                                  raft::Time now) {
  if (std::exchange(checks_after_, false) &&
      (reply.error == Error::kOk || reply.error == Error::kNotFound)) {
    if (reply.revision < after_) {
      return TakeReply({.error = Error::kCompacted, .detail = "changes"}, now);
    }
    Begin();
    return std::nullopt;
  }
  const bool waits = std::holds_alternative<registry::Changes>(next_.operation);
  if (kind_ == Kind::kLookup && waits) {
    if (reply.changes.empty()) until_ = now;  // the time is over
    Begin();
    return std::nullopt;
  }
  if (streams_) return TakeStreamed(reply);
  if (kind_ == Kind::kLookup) return TakeLookup(reply, now);
  if (reply.error != Error::kOk) {
    return ErrorAnswer(reply.error, reply.detail, bare_);
  }
  if (kind_ == Kind::kList) return TakeList(reply);
  if (kind_ == Kind::kKeys) return TakeKeys(reply);
  if (kind_ == Kind::kSessions) return TakeSessions(reply);
  if (kind_ == Kind::kChanges) return TakeChanges(reply, now);
  JsonWriter json;
  if (kind_ == Kind::kRegistries && bare_) {
    for (const auto& info : reply.registries) AddValue(info.name);
    return Values();
  }
  if (kind_ == Kind::kRegistries) {
    WriteRegistries(reply, &json);
  } else if (kind_ == Kind::kCount) {
    json.BeginObject();
    json.Key("registry").Text(registry_);
    json.Key("revision").Unsigned(reply.revision.value());
    json.Key("count").Unsigned(reply.count);
    json.EndObject();
  } else {
    WriteAbout(reply, &json);
  }
  return JsonAnswer(&json);
}

std::optional<HttpAnswer> HttpQuestion::TakeSessions(const ReadReply& reply) {
  sessions_.insert(sessions_.end(), reply.sessions.begin(),
                   reply.sessions.end());
  if (reply.more && !reply.sessions.empty()) {
    Begin();
    return std::nullopt;
  }
  JsonWriter json;
  json.BeginObject();
  json.Key("revision").Unsigned(reply.revision.value());
  json.Key("sessions").BeginArray();
  for (const registry::SessionInfo& info : sessions_) {
    Write(info, &json);
  }
  json.EndArray().EndObject();
  return JsonAnswer(&json);
}

std::optional<HttpAnswer> HttpQuestion::TakeKeys(const ReadReply& reply) {
  revisions_.push_back(reply.revision);
  keys_.insert(keys_.end(), reply.keys.begin(), reply.keys.end());
  if (reply.more && !reply.keys.empty()) {
    Begin();
    return std::nullopt;
  }
  JsonWriter json;
  json.BeginObject();
  json.Key("registry").Text(registry_);
  json.Key("revisions").BeginArray();
  for (const Revision revision : revisions_) json.Unsigned(revision.value());
  json.EndArray();
  json.Key("keys").BeginArray();
  for (const std::string& key : keys_) {
    if (key.starts_with(prefix_)) json.Text(key);
  }
  json.EndArray().EndObject();
  return JsonAnswer(&json);
}

// Who waits for the name, the next one first; or what stands about a registry.
void HttpQuestion::WriteAbout(const ReadReply& reply, JsonWriter* json) const {
  const bool queue = kind_ == Kind::kQueue;
  json->BeginObject();
  json->Key("registry").Text(registry_);
  if (queue) json->Key("key").Text(*key_);
  json->Key("revision").Unsigned(reply.revision.value());
  json->Key(queue ? "waiting" : "metadata").BeginArray();
  for (size_t i = 0; i < reply.registrations.size(); ++i) {
    if (queue) {
      Write(reply.registrations[i], json);
      continue;
    }
    json->BeginObject();
    json->Key("key").Text(reply.keys[i]);
    json->Key("value").Value(reply.registrations[i].value);
    json->Key("modified").Unsigned(reply.registrations[i].modified.value());
    json->EndObject();
  }
  json->EndArray().EndObject();
}

// With `wait` it goes on until somebody has the name, or nobody has.
std::optional<HttpAnswer> HttpQuestion::TakeLookup(const ReadReply& reply,
                                                   raft::Time now) {
  const bool free = reply.error == Error::kNotFound;
  if (reply.error != Error::kOk && !free) {
    return ErrorAnswer(reply.error, reply.detail, bare_);
  }
  if (free != gone_ && now < until_) {
    AskForChanges(reply.revision, now);
    return std::nullopt;
  }
  if (free && !gone_) return ErrorAnswer(reply.error, reply.detail, bare_);
  if (bare_) {
    for (const auto& one : reply.registrations) AddValue(one.value);
    return Values();
  }
  JsonWriter json;
  WriteHolders(registry_, *key_, reply, &json);
  return JsonAnswer(&json);
}

void HttpQuestion::AskForChanges(Revision after, raft::Time now) {
  next_ = {.operation = registry::Changes{.registry = registry_,
                                          .range = KeyRange::OfKey(*key_),
                                          .after = after,
                                          .wait = until_ - now}};
}

std::string HttpQuestion::NextPage(const ReadReply& reply) const {
  std::string next =
      absl::StrCat("/v1/names/", PercentEncoded(registry_),
                   "?from=", reply.registrations.back().revision.value(), ",",
                   PercentEncoded(reply.keys.back()));
  if (!prefix_.empty()) {
    absl::StrAppend(&next, "&prefix=", PercentEncoded(prefix_));
  }
  if (limit_ > 0) absl::StrAppend(&next, "&limit=", limit_);
  return next;
}

// As values, it is whole or refused.
std::optional<HttpAnswer> HttpQuestion::TakeList(const ReadReply& reply) {
  if (bare_) {
    for (const auto& one : reply.registrations) AddValue(one.value);
    if (values_.size() > kValuesBytesMax) {
      return Refusal(413, "these are too many values: ask for a prefix");
    }
    if (!reply.more || limit_ > 0) return Values();
    from_ =
        registry::Place{reply.keys.back(), reply.registrations.back().revision};
    Begin();
    return std::nullopt;
  }
  JsonWriter json;
  json.BeginObject();
  json.Key("registry").Text(registry_);
  json.Key("revision").Unsigned(reply.revision.value());
  json.Key("registrations").BeginArray();
  for (size_t i = 0; i < reply.registrations.size(); ++i) {
    json.BeginObject();
    json.Key("key").Text(reply.keys[i]);
    json.Key("registration");
    Write(reply.registrations[i], &json);
    json.EndObject();
  }
  json.EndArray();
  json.Key("next");
  reply.more ? json.Text(NextPage(reply)) : json.Null();
  json.EndObject();
  return JsonAnswer(&json);
}

// A large revision comes in parts.
std::optional<HttpAnswer> HttpQuestion::TakeChanges(const ReadReply& reply,
                                                    raft::Time) {
  changes_.insert(changes_.end(), reply.changes.begin(), reply.changes.end());
  if (reply.more) {
    std::get<registry::Changes>(next_.operation).skip += reply.changes.size();
    return std::nullopt;
  }
  JsonWriter json;
  json.BeginObject();
  json.Key("registry").Text(registry_);
  json.Key("revision").Unsigned(reply.revision.value());
  json.Key("changes").BeginArray();
  for (const registry::RegistrationChange& change : changes_) {
    Write(change, &json);
  }
  json.EndArray().EndObject();
  return JsonAnswer(&json);
}

// One program must not write lines into the configuration of others.
void HttpQuestion::AddValue(const registry::Value& value) {
  const auto* text = std::get_if<std::string>(&value);
  if (text != nullptr && kind_ != Kind::kLookup && HasControl(*text)) {
    ++left_out_;
    return;
  }
  absl::StrAppend(
      &values_,
      text != nullptr ? *text : std::to_string(std::get<int64_t>(value)), "\n");
}

HttpAnswer HttpQuestion::Values() {
  HttpAnswer answer{.type = std::string(kTextType), .body = std::move(values_)};
  if (left_out_ > 0) {
    answer.headers.emplace_back("Raregistry-Left-Out",
                                std::to_string(left_out_));
  }
  return answer;
}

}  // namespace raregistry::net
