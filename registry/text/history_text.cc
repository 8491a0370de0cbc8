#include "registry/text/history_text.h"

#include <algorithm>

#include "registry/text/entries.h"

namespace raregistry::registry {
namespace {

void WriteUnixMillis(std::string_view key, int64_t unix_ms, JsonWriter* json) {
  unix_ms == 0 ? json->Key(key).Null() : json->Key(key).Number(unix_ms);
}

}  // namespace

Changes OlderHistory(Changes asked, const ReadReply& reply) {
  const Revision last = reply.changes.back().revision;
  if (last != asked.through) asked.skip = 0;
  asked.through = last;
  asked.skip +=
      std::ranges::count(reply.changes, last, &RegistrationChange::revision);
  return asked;
}

void WriteHistoryFields(std::string_view registry, const ReadReply& reply,
                        JsonWriter* json) {
  const HistoryPage& page = *reply.history;
  json->Key("registry").Text(registry);
  json->Key("revision").Unsigned(reply.revision.value());
  json->Key("node").Text(ToString(page.node));
  json->Key("kept_after").Unsigned(page.begin.value());
  WriteUnixMillis("kept_since_ms", page.begin_unix_ms, json);
  json->Key("changes").BeginArray();
  for (size_t i = 0; i < reply.changes.size(); ++i) {
    json->BeginObject();
    WriteUnixMillis("time_ms", page.notes[i].unix_ms, json);
    WriteChangeFields(reply.changes[i], reply.identities, json);
    if (page.notes[i].cause != RemovalCause::kNone) {
      json->Key("cause").Text(ToString(page.notes[i].cause));
    }
    json->EndObject();
  }
  json->EndArray();
  json->Key("more").Bool(reply.more);
}

}  // namespace raregistry::registry
