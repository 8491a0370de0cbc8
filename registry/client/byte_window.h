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
  // Even a very slow link carries this much in a second.
  static constexpr int64_t kSmallBytes = 4 << 10;

  // The state of the window just after a request was sent.
  struct Mark {
    int64_t end = 0;  // in the connection's stream
    int64_t in_flight = 0;
    int64_t own_reply = 0;  // its part of `replies`
    int64_t replies = 0;
  };

  // An open window admits a command of any size.
  bool open() const {
    return sent_ - confirmed_ < limit_.bytes && replies_ < reply_limit_.bytes;
  }
  // `command_bytes` is 0 for any other request.
  Mark OnRequest(int64_t command_bytes, raft::Time now);
  // Returns whether the response confirms further bytes.
  bool OnResponse(const Mark& mark, const CommandReply* reply);
  // Before OnResponse, moves the limits toward what the link delivers within
  // `target`.
  void Adapt(const Mark& mark, raft::Time sent, raft::Time now,
             raft::Duration target);
  void OnLinkClosed();
  // Whether to send a request whose response waits for no disk. One at a time
  // keeps a slow disk from looking like a slow link.
  bool BeginProbe();
  // How long a very slow link could need for the largest command in flight.
  raft::Duration UploadTime() const;

 private:
  struct Limit {
    void Adapt(int64_t delivered, raft::Time sent, raft::Time now,
               raft::Duration target);
    void Age(raft::Time now);

    int64_t bytes = kBytesMin;
    raft::Time measured;
  };

  Limit limit_;
  int64_t sent_ = 0;
  int64_t confirmed_ = 0;
  int64_t probe_end_ = 0;
  // A small command can get a large reply. Such replies have a limit of their
  // own, because a probe may return before they exist.
  Limit reply_limit_;
  int64_t replies_ = 0;  // the bytes that are expected
  int64_t usual_reply_ = 0;
  int64_t largest_ = 0;    // since no large command was in flight
  int64_t large_end_ = 0;  // of the last large command
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_BYTE_WINDOW_H_
