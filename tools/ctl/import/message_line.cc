#include "tools/ctl/import/message_line.h"

#include "registry/text/json.h"

namespace raregistry::tools::registryctl {
namespace {

// The pause after a failure is not exported, because the failures are not.
bool IsAlwaysDue(const registry::ActorMessage& message) {
  const bool fired_early =
      message.first_due >
      (message.due == registry::ClusterTime() ? message.served : message.due);
  return message.ordered() || message.scheduled() == message.sent ||
         fired_early;
}

// The new cluster may give the same number to an unrelated session.
std::string SourceOf(const registry::ActorMessage& message) {
  const bool is_number =
      message.kind == registry::ActorMessage::Kind::kFromSession &&
      message.source.find_first_not_of("0123456789") == std::string::npos;
  return is_number ? "exported-" + message.source : message.source;
}

}  // namespace

std::string MessageLine(std::string_view type, std::string_view key,
                        const registry::ActorMessage& message,
                        registry::Revision discard_revision) {
  registry::JsonWriter json;
  json.BeginObject();
  json.Key("registry").Text(type);
  json.Key("key").Text(key);
  json.Key("method").Text(message.method);
  json.Key("request").Text(message.request);
  for (const auto& [kind, field] : kSourceFields) {
    if (kind == message.kind) {
      json.Key(field).Text(SourceOf(message));
    }
  }
  json.Key("sent_us").Value(message.sent.micros());
  json.Key("due_us").Value(IsAlwaysDue(message) ? int64_t{0}
                                                : message.scheduled().micros());
  json.Key("parked").Bool(message.parked());
  if (discard_revision != registry::Revision()) {
    json.Key("discard_revision").Unsigned(discard_revision.value());
  }
  return json.EndObject().Take();
}

}  // namespace raregistry::tools::registryctl
