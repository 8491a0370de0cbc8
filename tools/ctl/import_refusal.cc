#include "tools/ctl/import_refusal.h"

#include "registry/text/plain_detail.h"
#include "registry/text/results.h"

namespace raregistry::tools::registryctl {

std::string RefusalText(const Refusal& refusal) {
  const NumberedLine& line = refusal.line;
  std::string text = "line " + std::to_string(line.number) + ": " +
                     Shown(line.entry.registry) + " " + Shown(line.entry.key) +
                     ": " + std::string(ToString(refusal.error));
  if (refusal.holder.has_value()) {
    text += ", held by " + ShownPid(refusal.holder->pid) + " with the value " +
            ShownValue(refusal.holder->value);
    // 22 and "22" look alike in many files.
    if (!line.entry.record &&
        refusal.holder->value.index() != line.entry.value.index()) {
      text += ", but the file has " + ShownValue(line.entry.value);
    }
  } else if (!refusal.detail.empty()) {
    text += ": " + Shown(registry::PlainDetail(refusal.error, refusal.detail));
  }
  return text;
}

void WriteRefusals(const std::vector<Refusal>& refusals, bool conflicts,
                   JsonWriter* json) {
  json->BeginArray();
  for (const Refusal& refusal : refusals) {
    if ((refusal.error == registry::Error::kAlreadyRegistered) != conflicts) {
      continue;
    }
    const NumberedLine& line = refusal.line;
    json->BeginObject();
    json->Key("line").Unsigned(line.number);
    json->Key("registry").Text(line.entry.registry);
    json->Key("key").Text(line.entry.key);
    if (!conflicts) {
      json->Key("error").Text(ToString(refusal.error));
      registry::WriteDetail(refusal.detail, json);
    } else if (refusal.holder.has_value()) {
      json->Key("holder");
      Write(*refusal.holder, json);
    }
    json->EndObject();
  }
  json->EndArray();
}

}  // namespace raregistry::tools::registryctl
