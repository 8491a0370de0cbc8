#include "registry/text/message_text.h"

#include <string>

namespace raregistry::registry {

int64_t UnixMillis(ClusterTime time) {
  return (time - ClusterTime()).value() / 1000;
}

std::string_view MessageStateOf(const ActorMessage& message, ClusterTime now) {
  if (message.taken()) {
    return "running";
  }
  if (message.retried()) {
    return message.parked() ? "parked" : "failing";
  }
  return message.IsDue(now) ? "due" : "scheduled";
}

void WriteListedMessage(std::string_view key, const ActorMessage& message,
                        ClusterTime now, JsonWriter* json) {
  using Kind = ActorMessage::Kind;
  json->BeginObject();
  json->Key("key").Text(key);
  json->Key("id").Text(std::to_string(message.id.value()));
  json->Key("method").Text(message.method);
  json->Key("request").Text(message.request);
  if (message.kind != Kind::kSingle) {
    json->Key(message.kind == Kind::kTimer       ? "timer"
              : message.kind == Kind::kFromActor ? "from_actor"
                                                 : "from_session");
    json->Text(message.source);
  }
  json->Key("state").Text(MessageStateOf(message, now));
  json->Key("sent_ms").Number(UnixMillis(message.sent));
  json->Key("due_ms");
  message.parked() ? json->Null()
                   : json->Number(UnixMillis(message.waits_since()));
  json->Key("failures").Unsigned(message.failures);
  json->Key("interruptions").Number(message.crashes());
  json->Key("last_error").Text(message.error);
  json->EndObject();
}

void WriteMessageTotalsFields(const MessagePage& page, JsonWriter* json) {
  const MessageTotals& totals = page.totals;
  json->Key("now_ms").Number(UnixMillis(page.now));
  json->Key("totals").BeginObject();
  json->Key("pending").Unsigned(totals.pending);
  json->Key("failing").Unsigned(totals.failing);
  json->Key("parked").Unsigned(totals.parked);
  json->Key("bytes").Unsigned(totals.bytes);
  json->Key("longest_wait_ms").Number(totals.longest_wait.value() / 1000);
  json->Key("sent_in_future").Unsigned(totals.sent_in_future);
  json->EndObject();
}

void WriteMessageSent(const SendToActor& send, Revision revision,
                      JsonWriter* json) {
  json->BeginObject();
  json->Key("registry").Text(send.registry);
  json->Key("key").Text(send.key);
  json->Key("id").Text(std::to_string(MessageIdAt(revision, 0).value()));
  json->Key("revision").Unsigned(revision.value());
  json->EndObject();
}

}  // namespace raregistry::registry
