// The JSON of records. A `page` is a successful response to ListRecords.
#ifndef RAREGISTRY_REGISTRY_TEXT_RECORD_TEXT_H_
#define RAREGISTRY_REGISTRY_TEXT_RECORD_TEXT_H_

#include <cstddef>
#include <string_view>

#include "registry/protocol/command.h"
#include "registry/text/json.h"

namespace raregistry::registry {

// One element of the array "records".
void WriteListedRecord(const ReadReply& page, size_t index, bool keys_only,
                       JsonWriter* json);
// The first record of a page that is not empty.
void WriteRecordFields(std::string_view registry, const ReadReply& page,
                       JsonWriter* json);
// `released` says whether the write removed a holder of the name.
void WriteRecordSaved(const SaveRecord& save, Revision revision, bool released,
                      JsonWriter* json);
// Like WriteRecordSaved, without the enclosing braces.
void WriteRecordSavedFields(const SaveRecord& save, Revision revision,
                            bool released, JsonWriter* json);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TEXT_RECORD_TEXT_H_
