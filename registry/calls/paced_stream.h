// PacedStream limits the bytes in flight on a connection between two programs.
// Otherwise TCP would fill a slow link's queue, in which the keep-alives of
// both programs wait too. The sender puts probes between its frames, and the
// receiver echoes each probe at once, which confirms the bytes before it.
#ifndef RAREGISTRY_REGISTRY_CALLS_PACED_STREAM_H_
#define RAREGISTRY_REGISTRY_CALLS_PACED_STREAM_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "raft/base/types.h"
#include "raft/wire/frame.h"

namespace raregistry::registry {

class PacedStream {
 public:
  // Without a probe, all frames pass at once.
  void SetProbe(raft::FrameType type, std::string_view payload);
  void StopPacing() { probe_.clear(); }

  void Add(raft::FrameType type, std::string_view payload);
  // This frame overtakes the waiting ones.
  void AddUrgent(raft::FrameType type, std::string_view payload) {
    raft::AppendFrame(type, payload, &urgent_);
  }
  // Returns what may be sent now. An open window admits a frame of any size.
  std::string Take(raft::Time now);
  bool empty() const { return urgent_.empty() && frames_.empty(); }
  // When the first probe without an echo was sent.
  std::optional<raft::Time> oldest_probe() const {
    return probes_.empty() ? std::nullopt : std::optional(probes_.front().sent);
  }
  size_t waiting_bytes() const { return frames_.size() - taken_; }

  // Call this whenever bytes arrive. The first bytes after this side's hello
  // measure the distance, before either side has filled the link.
  void OnBytes(raft::Time now);
  // These return whether they have shown the link to be congested.
  bool OnEcho(raft::Time now);
  bool OnPartOfFrame(raft::Time now);
  void OnEndOfFrame() { receiving_since_.reset(); }

 private:
  struct Probe {
    raft::Time sent;
    int64_t end = 0;  // its position in the stream
    // The bytes that the link delivers between `since` and the echo.
    int64_t in_flight = 0;
    raft::Time since;
  };

  void AppendProbe(raft::Time now, std::string* batch);
  void AppendFrames(size_t bytes, std::string* batch);

  std::string probe_;
  std::string urgent_;
  std::string frames_;
  size_t taken_ = 0;  // of `frames_`
  // Positions in the stream, which count neither probes nor urgent frames.
  std::deque<int64_t> ends_;  // of some of the waiting frames
  int64_t sent_ = 0;
  int64_t probed_ = 0;
  int64_t confirmed_ = 0;
  raft::Time unconfirmed_since_;
  int64_t limit_ = 64 << 10;
  std::deque<Probe> probes_;
  std::optional<raft::Time> greeted_at_;
  std::optional<raft::Duration> round_trip_;  // the shortest
  std::optional<raft::Time> receiving_since_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CALLS_PACED_STREAM_H_
