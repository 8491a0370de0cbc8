// FlightRecorder keeps the node's most recent inputs in memory, and saves them
// to files that can be replayed. It records all the time, so an operator does
// not have to switch it on before a fault.
#ifndef RAREGISTRY_NET_SERVER_FLIGHT_RECORDER_H_
#define RAREGISTRY_NET_SERVER_FLIGHT_RECORDER_H_

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "net/server/captured_recording.h"
#include "net/server/log.h"
#include "net/server/posix_vfs.h"
#include "net/server/shared_memory.h"
#include "raft/base/types.h"
#include "registry/node/node.h"
#include "registry/ports/recorder.h"
#include "registry/protocol/protocol.h"

namespace raregistry::net {

// Use it from one thread. Another thread copies the memory and writes the
// files, and the node waits for that thread only when it stops.
class FlightRecorder : private registry::Recorder::Host {
 public:
  struct Options {
    PosixVfs* vfs = nullptr;  // outlives the recorder
    std::string data_dir;
    uint64_t memory_bytes = 0;  // registry::kRecorderBytesMin at least
    uint64_t saved_bytes = 0;   // see RemoveOldRecordings
    Log log;
  };
  explicit FlightRecorder(Options options);
  ~FlightRecorder() override;
  FlightRecorder(const FlightRecorder&) = delete;
  FlightRecorder& operator=(const FlightRecorder&) = delete;

  // The first record saves any recording that a killed process has left. A node
  // that fails to start writes no record, and so keeps it for the next start.
  registry::TraceSink* sink() { return &recorder_; }

  // Call this after each step of the node. It saves a recording if a client
  // asks for one, or if the members' states differ.
  void Hear(const registry::Event& event, const registry::Node& node);
  // Captures a recording now, but saves it only when a client asks for that or
  // `client` disconnects. The response has no ID if the client must try again.
  registry::FetchReply Capture(registry::ConnectionId client);
  // The node has halted. Saves a recording, and waits until it is written.
  void Halted(bool state_differs);
  // The node has stopped cleanly, so the recording is discarded.
  void Stopped();

  void AddTo(registry::StatusReply* status) const;
  // The last starts after a kill or crash, since the last clean stop. They are
  // known after the first record.
  const std::vector<raft::Time>& crashes() const { return crashes_; }

 private:
  std::span<char> TakeBlock() override;
  const char* PartInUse() const override { return part_in_use_; }

  void SaveLeftRecording();
  void RetryUnsaved();
  // Both return the recording's ID, or nothing if they have begun no recording.
  std::optional<std::string> Begin(const std::string& reason, bool hold);
  std::optional<std::string> BeginAsked(bool hold);
  void EndHold();
  void AwaitSaver();
  // These run on saver_.
  void Save(absl::StatusOr<CapturedRecording> captured, const std::string& id);
  void SaveUnsaved();
  void LogSaved(const RecordingFile& file) const;

  const Options options_;
  std::optional<SharedMemory> shared_;
  std::unique_ptr<uint64_t[]> own_;  // if there is no shared memory
  std::vector<raft::Time> crashes_;
  registry::Recorder recorder_;
  bool disputed_ = false;  // as of the last check
  raft::Time asked_at_;    // the last client request that was honored
  std::optional<registry::ConnectionId> captured_for_;
  std::atomic<bool> unsaved_ = false;  // see unsaved_recording.h
  raft::Time retry_at_;                // of that recording

  std::thread saver_;
  std::atomic<const char*> part_in_use_ = nullptr;
  mutable std::mutex mutex_;
  std::condition_variable hold_ended_;
  bool holding_ = false;             // guarded by mutex_
  registry::RecorderStatus status_;  // guarded by mutex_
};

// The response to a request for a capture at a node without a flight recorder.
registry::FetchReply ExplainNoRecorder(const std::string& record_dir);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_FLIGHT_RECORDER_H_
