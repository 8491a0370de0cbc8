#include "tools/ctl/import/message_line.h"

#include "registry/text/json.h"

namespace raregistry::tools::registryctl {
namespace {

// The pause after a failure is not exported, because the failures are not.
bool IsAlwaysDue(const registry::ActorMessage& message) {
  const bool fired_early = message.due == registry::ClusterTime() &&
                           message.first_due > message.served;
  return message.ordered() || message.scheduled() == message.sent ||
         fired_early;
}

}  // namespace

std::string MessageLine(std::string_view type, std::string_view key,
                        const registry::ActorMessage& message) {
  registry::JsonWriter json;
  json.BeginObject();
  json.Key("registry").Text(type);
  json.Key("key").Text(key);
  json.Key("method").Text(message.method);
  json.Key("request").Text(message.request);
  for (const auto& [kind, field] : kSourceFields) {
    if (kind == message.kind) {
      json.Key(field).Text(message.source);
    }
  }
  json.Key("sent_us").Value(message.sent.micros());
  json.Key("due_us").Value(IsAlwaysDue(message) ? int64_t{0}
                                                : message.scheduled().micros());
  json.Key("parked").Bool(message.parked());
  return json.EndObject().Take();
}

}  // namespace raregistry::tools::registryctl
