// FlightRecorder keeps the node's most recent inputs in memory, and saves them
// to files that can be replayed. It records all the time, so an operator does
// not have to switch it on before a fault.
#ifndef RAREGISTRY_NET_SERVER_FLIGHT_RECORDER_H_
#define RAREGISTRY_NET_SERVER_FLIGHT_RECORDER_H_

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "net/server/log.h"
#include "net/server/posix_vfs.h"
#include "net/server/shared_memory.h"
#include "raft/base/types.h"
#include "registry/node/node.h"
#include "registry/ports/recorder.h"
#include "registry/protocol/protocol.h"

namespace raregistry::net {

// Use it from one thread. Another thread writes the files, and the node waits
// for that thread only after it has halted.
class FlightRecorder {
 public:
  struct Options {
    PosixVfs* vfs = nullptr;  // outlives the recorder
    std::string data_dir;
    uint64_t memory_bytes = 0;  // registry::kRecorderBytesMin at least
    uint64_t saved_bytes = 0;   // see SaveRecordingFile
    Log log;
  };
  explicit FlightRecorder(Options options);
  ~FlightRecorder();
  FlightRecorder(const FlightRecorder&) = delete;
  FlightRecorder& operator=(const FlightRecorder&) = delete;

  registry::TraceSink* sink() { return &*recorder_; }

  // Call this once the node runs. It saves any recording that a killed earlier
  // process has left.
  void Started();
  // Call this if the node failed to start and changed nothing. The earlier
  // process's recording is kept for the next start.
  void NotStarted();
  // Call this after each step of the node. It saves a recording if a client
  // asks for one, or if the members' states differ.
  void Hear(const registry::Event& event, const registry::Node& node);
  // The node has halted. Saves a recording, and waits until it is written.
  void Halted(bool state_differs);
  // The node has stopped cleanly, so the recording is discarded.
  void Stopped();

  void AddTo(registry::StatusReply* status) const;

 private:
  // Returns false if another recording is being saved.
  bool Save(std::string memory, std::string reason);
  std::string Memory() const;
  char* memory() const;

  const Options options_;
  std::optional<SharedMemory> shared_;
  std::unique_ptr<uint64_t[]> own_;  // if there is no shared memory
  std::string left_;                 // by a process that was killed
  std::optional<registry::Recorder> recorder_;
  bool disputed_ = false;  // as of the last check
  raft::Time asked_at_;    // the last client request that was honored

  std::thread saver_;
  mutable std::mutex mutex_;
  registry::RecorderStatus status_;  // guarded by mutex_
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_FLIGHT_RECORDER_H_
