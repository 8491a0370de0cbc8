// RecordWrite chooses the commands with which the HTTP API and registryctl
// write a record.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_RECORD_WRITE_H_
#define RAREGISTRY_REGISTRY_HTTP_API_RECORD_WRITE_H_

#include <optional>
#include <string>

#include "registry/client/client.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

struct RecordWriteRequest {
  SaveRecord save;
  // Releases the name if it is held. `save.token` then names the holder to
  // release, or is 0 for any holder.
  bool force = false;
  std::optional<std::string> session;  // the named session that has the token
  Sequence sequence;                   // see ActFor
};

// A forced write without a token first tries an ordinary save, and sends
// ForceRelease only if the name is held.
class RecordWrite {
 public:
  explicit RecordWrite(RecordWriteRequest request);

  CallBody next() const;
  // Takes the result of next(). Returns the result of the write, or nullopt if
  // another call follows.
  std::optional<CommandReply> Take(const CallResult& result);

  const SaveRecord& save() const { return request_.save; }
  bool released() const { return released_; }

 private:
  RecordWriteRequest request_;
  bool forces_;  // The next command is ForceRelease.
  bool released_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_RECORD_WRITE_H_
