// Imports and deletes records, with many requests in flight.
#ifndef RAREGISTRY_TOOLS_CTL_BULK_RECORDS_H_
#define RAREGISTRY_TOOLS_CTL_BULK_RECORDS_H_

#include <string>

#include "net/client.h"
#include "tools/ctl/actor_entries.h"
#include "tools/ctl/import/json_entry.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {

inline constexpr raft::Duration kRecordWriterLease = raft::Millis(10'000);

// The `detail` of a failed CallResult, or an empty string.
std::string DetailOf(const registry::CallResult& result);

// The response to a command, with a failure in its `error` and `detail`.
registry::CommandReply AsCommandReply(const registry::CallResult& result);

// Saves the record `entry`. `done` gets a successful ReadReply if the record
// already has this value. With `force`, a different value is replaced, and an
// active actor is released. `entry` and `kinds` must live until `done`.
void ImportRecord(net::AsyncClient* client, const ImportLine& entry,
                  const RegistryKinds& kinds, bool force,
                  const net::AsyncClient::Done& done);

// `records delete REGISTRY --prefix=PREFIX`. Returns the exit code.
int DeleteRecords(const Invocation& ctl, const std::string& prefix, bool force,
                  bool discard_messages);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_BULK_RECORDS_H_
