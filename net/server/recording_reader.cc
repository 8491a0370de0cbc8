#include "net/server/recording_reader.h"

#include <algorithm>
#include <variant>

#include "net/server/recording_files.h"
#include "registry/protocol/live_recording.h"

namespace raregistry::net {
namespace {

// A further download displaces the download that has been idle longest.
constexpr size_t kDownloadsMax = 16;

// The node responds with its status only if the client has the permission.
bool RespondsWithStatus(const registry::Effect& effect) {
  const auto* reply = std::get_if<registry::Reply>(&effect);
  return reply != nullptr &&
         std::holds_alternative<registry::StatusReply>(reply->response.body);
}

}  // namespace

RecordingReader::~RecordingReader() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  if (reader_.joinable()) reader_.join();
}

void RecordingReader::Hear(const registry::Event& event,
                           const registry::Effects& effects) {
  const auto* received = std::get_if<registry::ClientReceived>(&event);
  if (received == nullptr) return;
  const auto* request =
      std::get_if<registry::StatusRequest>(&received->request.body);
  if (request == nullptr) return;
  response_.reset();
  if (request->fetch.has_value() &&
      std::ranges::any_of(effects, RespondsWithStatus)) {
    response_ = Serve(received->connection, *request->fetch);
  }
}

void RecordingReader::AddTo(registry::StatusReply* status) {
  status->fetched = std::exchange(response_, std::nullopt);
}

registry::FetchReply RecordingReader::Serve(
    registry::ConnectionId connection, const registry::FetchRequest& request) {
  if (request.open && request.id == registry::kLiveRecording) {
    return capture_(connection);
  }
  const std::lock_guard lock(mutex_);
  if (request.open) {
    Queue({connection, request.id, request.offset});
    return {.pending = true};
  }
  const auto found = std::ranges::find(pieces_, connection, &Piece::connection);
  if (found == pieces_.end()) {
    return {.error =
                "the download was interrupted: no recording is open on this "
                "connection; try again"};
  }
  // NOLINTNEXTLINE(performance-unnecessary-copy-initialization)
  const std::shared_ptr<Piece> piece = *found;
  if (piece->offset != request.offset) {
    Queue({connection, piece->id, request.offset});
    return {.pending = true};
  }
  if (piece->reply.data.empty()) return piece->reply;
  // Reading ahead saves the client a round trip for each piece.
  Queue({connection, piece->id, piece->offset + piece->reply.data.size()});
  return std::move(piece->reply);
}

void RecordingReader::Queue(Piece piece) {
  std::erase_if(pieces_, [&piece](const auto& other) {
    return other->connection == piece.connection;
  });
  if (pieces_.size() == kDownloadsMax) pieces_.pop_front();
  pieces_.push_back(std::make_shared<Piece>(std::move(piece)));
  if (!reader_.joinable()) reader_ = std::thread([this] { ReadPieces(); });
  wake_.notify_one();
}

void RecordingReader::ReadPieces() {
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    const auto next = std::ranges::find_if(
        pieces_, [](const auto& piece) { return piece->reply.pending; });
    if (next == pieces_.end()) {
      wake_.wait(lock);
      continue;
    }
    // NOLINTNEXTLINE(performance-unnecessary-copy-initialization)
    const std::shared_ptr<Piece> piece = *next;
    lock.unlock();
    registry::FetchReply reply =
        piece->id.empty() ? ListRecordings(data_dir_)
                          : ReadRecording(data_dir_, piece->id, piece->offset);
    lock.lock();
    piece->reply = std::move(reply);
  }
}

}  // namespace raregistry::net
