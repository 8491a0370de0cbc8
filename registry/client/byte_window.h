// ByteWindow limits the bytes of commands that are on their way to a member, so
// that a keep-alive behind them waits only briefly. A connection delivers in
// order, so any response confirms all bytes that were sent before its request.
#ifndef RAREGISTRY_REGISTRY_CLIENT_BYTE_WINDOW_H_
#define RAREGISTRY_REGISTRY_CLIENT_BYTE_WINDOW_H_

#include <cstdint>

#include "raft/base/types.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

class ByteWindow {
 public:
  // The first and smallest limit, which is about TCP's initial window.
  static constexpr int64_t kBytesMin = 16 << 10;

  // The position of a request in the connection's stream.
  struct Mark {
    int64_t end = 0;
    int64_t in_flight = 0;  // including the request itself
  };

  // An open window admits a command of any size.
  bool open() const { return sent_ - confirmed_ < limit_; }
  Mark mark() const { return {sent_, sent_ - confirmed_}; }
  void OnCommand(int64_t bytes, raft::Time now);
  // Replies contain values. Further commands are expected to get similar ones.
  void OnReply(const CommandReply& reply);
  // Returns whether the response confirms further bytes.
  bool Confirm(const Mark& mark, raft::Time now);
  // Moves the limit toward what the link delivers within `target`.
  void Adapt(const Mark& mark, raft::Duration took, raft::Duration target);
  // Whether to send a request whose response waits for no disk. One at a time
  // keeps a slow disk from looking like a slow link.
  bool BeginProbe();
  // How long a very slow link could need for the largest command in flight.
  raft::Duration UploadTime() const;

 private:
  int64_t limit_ = kBytesMin;
  int64_t sent_ = 0;
  int64_t confirmed_ = 0;
  raft::Time confirmed_at_;
  int64_t probe_end_ = 0;
  int64_t reply_bytes_ = 0;
  int64_t largest_ = 0;    // since no large command was in flight
  int64_t large_end_ = 0;  // of the last large command
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_BYTE_WINDOW_H_
