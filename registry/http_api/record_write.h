// RecordWrite chooses the commands with which the HTTP API and registryctl
// write a record.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_RECORD_WRITE_H_
#define RAREGISTRY_REGISTRY_HTTP_API_RECORD_WRITE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "registry/protocol/command.h"

namespace raregistry::registry {

struct RecordWriteRequest {
  SaveRecord save;
  bool force = false;  // with token 0: releases the name if it is held
  std::optional<std::string> session;  // the named session that has the token
  Sequence sequence;                   // see ActFor
};

// A forced write tries to save first, so that a request that is invalid or
// forbidden releases no name.
class RecordWrite {
 public:
  explicit RecordWrite(RecordWriteRequest request)
      : request_(std::move(request)) {}

  Operation next() const;
  // Takes the response to next(). Returns the result of the write, or nullopt
  // if another command follows. After a release, every failure is
  // kOutcomeUnknown, because a refusal would promise that nothing has changed.
  std::optional<CommandReply> Take(const CommandReply& reply);

  const SaveRecord& save() const { return request_.save; }
  bool released() const { return released_; }

 private:
  bool MayRelease(const std::optional<Registration>& holder) const;

  RecordWriteRequest request_;
  bool releasing_ = false;
  bool released_ = false;
  uint32_t release_attempts_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_RECORD_WRITE_H_
