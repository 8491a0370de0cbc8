#include "registry/text/record_text.h"

namespace raregistry::registry {
namespace {

void WriteRecordContent(const ReadReply& page, size_t index, bool keys_only,
                        JsonWriter* json) {
  const Registration& record = page.registrations[index];
  json->Key("key").Text(page.keys[index]);
  if (!keys_only) json->Key("value").Value(record.value);
  json->Key("modified").Unsigned(record.modified.value());
}

}  // namespace

void WriteListedRecord(const ReadReply& page, size_t index, bool keys_only,
                       JsonWriter* json) {
  json->BeginObject();
  WriteRecordContent(page, index, keys_only, json);
  json->EndObject();
}

void WriteRecordFields(std::string_view registry, const ReadReply& page,
                       JsonWriter* json) {
  json->Key("registry").Text(registry);
  json->Key("revision").Unsigned(page.revision.value());
  WriteRecordContent(page, 0, /*keys_only=*/false, json);
}

void WriteRecordSaved(const SaveRecord& save, Revision revision, bool released,
                      JsonWriter* json) {
  json->BeginObject();
  WriteRecordSavedFields(save, revision, released, json);
  json->EndObject();
}

void WriteRecordSavedFields(const SaveRecord& save, Revision revision,
                            bool released, JsonWriter* json) {
  json->Key("registry").Text(save.registry);
  json->Key("key").Text(save.key);
  json->Key("revision").Unsigned(revision.value());
  json->Key("released").Bool(released);
}

}  // namespace raregistry::registry
