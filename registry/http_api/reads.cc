#include "registry/http_api/reads.h"

#include <algorithm>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "registry/http_api/accept.h"
#include "registry/http_api/event_stream.h"
#include "registry/http_api/history_read.h"
#include "registry/http_api/listings.h"
#include "registry/http_api/long_poll.h"
#include "registry/http_api/lookup.h"
#include "registry/http_api/message_exchanges.h"
#include "registry/http_api/parameters.h"
#include "registry/http_api/record_exchanges.h"
#include "registry/text/parse.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kLongPollWaitDefault = raft::Millis(30'000);

// Parses one request. A method that meets a wrong parameter notes the refusal
// and continues; Route then discards the exchange.
class ReadRouter {
 public:
  ReadRouter(const HttpRequest* request, const HttpTarget* target)
      : request_(request), path_(&target->path), parameters_(target) {}

  HttpRoute Route(raft::Time now) {
    std::unique_ptr<HttpExchange> exchange = Choose(now);
    if (const auto& refusal = parameters_.refusal()) return *refusal;
    if (exchange != nullptr) return exchange;
    return Refusal(
        404,
        "unknown path; try /v1/registries, /v1/names/REGISTRY/KEY or "
        "/v1/changes/REGISTRY, or see /v1/openapi.json for all paths");
  }

 private:
  std::unique_ptr<HttpExchange> Choose(raft::Time now) {
    const std::vector<std::string>& path = *path_;
    if (path.size() < 2 || path[0] != "v1") return nullptr;
    const std::string& resource = path[1];
    if (resource == "registries" && path.size() == 2) {
      Allow({"output"});
      ParseValueOutput();
      return NewRegistriesRead(query_);
    }
    if (resource == "sessions" && path.size() == 2) {
      Allow({});
      return NewSessionsRead(query_);
    }
    ParseName();
    const bool has_key = query_.key.has_value();
    if (resource == "queue" && has_key) {
      Allow({"registry", "key"});
      return NewQueueRead(query_);
    }
    if (query_.registry.empty()) return nullptr;
    if (resource == "names" && TextOr("output", "") == "prometheus") {
      Allow({"registry", "key", "output", "prefix"});
      if (has_key && !query_.prefix.empty()) {
        parameters_.Refuse(
            "a key cannot be combined with the `prefix` parameter");
      }
      return NewTargetsRead(query_);
    }
    if (resource == "names") return has_key ? RouteName(now) : RouteNames();
    if (resource == "keys" && !has_key) return RouteKeys();
    if (resource == "records") return has_key ? RouteRecord() : RouteRecords();
    if (resource == "messages") {
      return RouteMessages();
    }
    if (resource == "changes") return RouteChanges();
    if (resource == "history") return RouteHistory();
    if (resource != "metadata") return nullptr;
    Allow({"registry", "key"});
    return NewMetadataRead(query_);
  }

  std::unique_ptr<HttpExchange> RouteName(raft::Time now) {
    Allow({"registry", "key", "output", "wait", "gone", "count"});
    ParseValueOutput();
    const std::optional<raft::Duration> wait = ParseWait();
    const bool gone = parameters_.Flag("gone");
    if (!parameters_.Flag("count")) {
      return std::make_unique<LookupExchange>(query_, wait, gone, now);
    }
    if (wait.has_value() || gone) {
      parameters_.Refuse(
          "the `count` parameter cannot be combined with `wait` or `gone`");
    }
    return NewCountRead(query_);
  }

  std::unique_ptr<HttpExchange> RouteNames() {
    Allow({"registry", "key", "output", "prefix", "limit", "from", "count"});
    ParseValueOutput();
    const uint32_t limit = ParseLimit();
    ListCursor from = ParseListCursor("from");
    if (parameters_.Flag("count")) return NewCountRead(query_);
    return NewNamesRead(query_, std::move(from), limit);
  }

  std::unique_ptr<HttpExchange> RouteRecord() {
    Allow({"registry", "key", "output"});
    ParseValueOutput();
    return NewRecordRead(query_);
  }

  std::unique_ptr<HttpExchange> RouteRecords() {
    Allow({"registry", "key", "prefix", "after", "limit", "keys_only"});
    ListRecords list{.registry = query_.registry,
                     .range = query_.range(),
                     .limit = ParseLimit(),
                     .keys_only = parameters_.Flag("keys_only")};
    if (std::string after = TextOr("after", ""); !after.empty()) {
      list.after = std::move(after);
    }
    return NewRecordsRead(query_, std::move(list));
  }

  std::unique_ptr<HttpExchange> RouteMessages() {
    if (parameters_.Has("method")) {
      parameters_.Refuse(
          "GET only lists messages; to send a message, use POST (curl -X "
          "POST)");
    }
    Allow({"registry", "key", "after", "limit", "failing"});
    ListMessages list{.registry = query_.registry,
                      .range = query_.range(),
                      .limit = ParseLimit(),
                      .failing = parameters_.Flag("failing")};
    if (const std::optional<Place> last = ParseListCursor("after").after) {
      list.after = {last->key, ActorMessageId(last->revision.value())};
    }
    return NewMessagesRead(query_, std::move(list));
  }

  std::unique_ptr<HttpExchange> RouteKeys() {
    Allow({"registry", "key", "prefix", "process"});
    std::optional<Pid> process;
    if (const std::string* text = parameters_.Text("process")) {
      process = ParsePid(*text);
      if (!process.has_value()) {
        parameters_.Refuse(
            "the `process` parameter must have the form SESSION:PROCESS, such "
            "as 5:0");
      }
    }
    return NewKeysRead(query_, process);
  }

  std::unique_ptr<HttpExchange> RouteHistory() {
    Allow({"registry", "key", "prefix", "limit", "from"});
    if (query_.key.has_value() && !query_.prefix.empty()) {
      parameters_.Refuse(
          "a key cannot be combined with the `prefix` parameter");
    }
    const auto from = ChangeCursor::Parse(TextOr("from", "0"));
    if (!from.has_value()) {
      parameters_.Refuse(
          "the `from` parameter is invalid; pass a revision, or the "
          "`next_from` field of the previous response");
    }
    return std::make_unique<HistoryExchange>(
        query_, from.value_or(ChangeCursor()), ParseLimit());
  }

  std::unique_ptr<HttpExchange> RouteChanges() {
    const std::string output = TextOr("output", "json");
    const bool streams =
        output == "stream" || PrefersEventStream(request_->accept);
    if (streams) {
      Allow({"registry", "key", "prefix", "after", "wait", "output", "limit"});
    } else {
      Allow({"registry", "key", "prefix", "after", "wait", "output"});
    }
    if (output != "json" && output != "stream") {
      parameters_.Refuse(
          "the `output` parameter must be `json` or `stream` for this path");
    }
    const std::optional<raft::Duration> wait = ParseWait();
    if (streams) return RouteStream();
    const std::string after = TextOr("after", "");
    if (after.empty()) {
      parameters_.Refuse(
          "the `after` parameter is missing; pass the revision from an earlier "
          "list or lookup");
    }
    return std::make_unique<LongPollExchange>(
        query_, ParseCursor(after), wait.value_or(kLongPollWaitDefault));
  }

  // A browser that reconnects repeats the URL, and adds its last id.
  std::unique_ptr<HttpExchange> RouteStream() {
    const std::string id = request_->last_event_id.empty()
                               ? TextOr("after", "")
                               : request_->last_event_id;
    EventStreamExchange::Start start = EventStreamExchange::NewReader{};
    if (id == kListEventId) {
      start = EventStreamExchange::InterruptedList{};
    } else if (!id.empty()) {
      start = ParseCursor(id);
    }
    return std::make_unique<EventStreamExchange>(query_, start, ParseLimit());
  }

  // Refuses all other parameters, and parses those that many reads share.
  void Allow(std::initializer_list<const char*> names) {
    if (parameters_.Has("session") || parameters_.Has("ttl")) {
      parameters_.Refuse(
          "GET does not accept the `session` or `ttl` parameter; to register a "
          "name, use PUT "
          "(curl -X PUT)");
    }
    std::vector<std::string> known = {"max_age", "at_least"};
    known.insert(known.end(), names.begin(), names.end());
    parameters_.Know(known);
    query_.prefix = TextOr("prefix", "");
    query_.freshness.max_age = parameters_.Time("max_age");
    if (const auto revision = parameters_.Count("at_least")) {
      query_.freshness.at_least = Revision(static_cast<uint64_t>(*revision));
    }
  }

  void ParseName() {
    const std::vector<std::string>& path = *path_;
    query_.registry = TextOr("registry", path.size() > 2 ? path[2] : "");
    if (path.size() > 3) query_.key = path[3];
    if (const std::string* key = parameters_.Text("key")) query_.key = *key;
  }

  void ParseValueOutput() {
    const std::string output = TextOr("output", "json");
    query_.values_only = output == "value";
    if (output != "json" && output != "value") {
      parameters_.Refuse(
          "the `output` parameter must be `json` or `value` for this path");
    }
  }

  std::optional<raft::Duration> ParseWait() {
    const std::optional<raft::Duration> wait = parameters_.Time("wait");
    if (!wait.has_value()) return std::nullopt;
    return std::min(*wait, kChangesWaitMax);
  }

  uint32_t ParseLimit() {
    return static_cast<uint32_t>(std::min<int64_t>(
        parameters_.Count("limit").value_or(0), kKeysPageMax));
  }

  ListCursor ParseListCursor(const std::string& name) {
    const std::string* text = parameters_.Text(name);
    if (text == nullptr) return {};
    const std::optional<ListCursor> cursor = ListCursor::Parse(*text);
    if (!cursor.has_value()) {
      parameters_.Refuse(
          "the `" + name +
          "` parameter is invalid; to get the next page, use the path "
          "from the `next` field of the previous response");
    }
    return cursor.value_or(ListCursor());
  }

  ChangeCursor ParseCursor(const std::string& text) {
    const std::optional<ChangeCursor> cursor = ChangeCursor::Parse(text);
    if (!cursor.has_value()) {
      parameters_.Refuse(
          "the `after` parameter is invalid; pass the revision of the last "
          "response or the id of the last event");
    }
    return cursor.value_or(ChangeCursor());
  }

  std::string TextOr(const std::string& name,
                     const std::string& otherwise) const {
    const std::string* text = parameters_.Text(name);
    return text == nullptr ? otherwise : *text;
  }

  const HttpRequest* const request_;
  const std::vector<std::string>* const path_;
  Parameters parameters_;
  ReadQuery query_;
};

}  // namespace

HttpRoute RouteRead(const HttpRequest& request, const HttpTarget& target,
                    raft::Time now) {
  return ReadRouter(&request, &target).Route(now);
}

}  // namespace raregistry::registry
