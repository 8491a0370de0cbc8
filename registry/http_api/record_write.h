// RecordWrite chooses the commands with which the HTTP API and registryctl
// write a record.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_RECORD_WRITE_H_
#define RAREGISTRY_REGISTRY_HTTP_API_RECORD_WRITE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "registry/client/client.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

inline constexpr std::string_view kReleasedButTaken =
    "the name was released, but another holder took it before the record "
    "could be written";

struct RecordWriteRequest {
  SaveRecord save;
  // Releases the name if it is held. `save.token` then names the holder to
  // release, or is 0 for any holder.
  bool force = false;
  std::optional<std::string> session;  // the named session that has the token
  Sequence sequence;                   // see ActFor
};

// A forced write is one ForceRelease. Below cluster version 5 it takes two
// commands, and tries to save first, so that an invalid or forbidden request
// releases no name.
class RecordWrite {
 public:
  explicit RecordWrite(RecordWriteRequest request);

  CallBody next() const;
  // Takes the result of next(). Returns the result of the write, or nullopt if
  // another call follows. After a separate release, the write fails with
  // kAlreadyRegistered and kReleasedButTaken, or else with kOutcomeUnknown.
  std::optional<CommandReply> Take(const CallResult& result);

  const SaveRecord& save() const { return request_.save; }
  bool released() const { return released_; }

 private:
  enum class Step { kSave, kReadVersion, kRelease, kForce };

  bool MayRelease(const std::optional<Registration>& holder) const;

  RecordWriteRequest request_;
  Step step_ = Step::kSave;
  bool released_ = false;
  uint32_t release_attempts_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_RECORD_WRITE_H_
