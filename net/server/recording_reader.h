// RecordingReader serves saved flight recordings to clients. Its own thread
// reads the files, and clients poll for each piece, so a slow disk never delays
// the node.
#ifndef RAREGISTRY_NET_SERVER_RECORDING_READER_H_
#define RAREGISTRY_NET_SERVER_RECORDING_READER_H_

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "registry/node/node.h"
#include "registry/protocol/protocol.h"

namespace raregistry::net {

// Use it from the node's thread.
class RecordingReader {
 public:
  // Responds to a client that opens registry::kLiveRecording.
  using Capture = std::function<registry::FetchReply(registry::ConnectionId)>;

  RecordingReader(std::string data_dir, Capture capture)
      : data_dir_(std::move(data_dir)), capture_(std::move(capture)) {}
  ~RecordingReader();
  RecordingReader(const RecordingReader&) = delete;
  RecordingReader& operator=(const RecordingReader&) = delete;

  // Call this after each step of the node, before its effects are performed.
  void Hear(const registry::Event& event, const registry::Effects& effects);
  // Completes the response to the request of that step.
  void AddTo(registry::StatusReply* status);

 private:
  // The piece that a connection has requested last, or will request next.
  struct Piece {
    registry::ConnectionId connection;
    std::string id;
    uint64_t offset = 0;
    registry::FetchReply reply = {.pending = true};
  };

  registry::FetchReply Serve(registry::ConnectionId connection,
                             const registry::FetchRequest& request);
  void Queue(Piece piece);  // requires mutex_
  void ReadPieces();

  const std::string data_dir_;
  const Capture capture_;
  std::optional<registry::FetchReply> response_;
  std::thread reader_;  // starts with the first download

  std::mutex mutex_;
  std::condition_variable wake_;
  std::list<std::shared_ptr<Piece>> pieces_;  // oldest first; guarded by mutex_
  bool stopping_ = false;                     // guarded by mutex_
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_RECORDING_READER_H_
