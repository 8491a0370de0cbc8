#include "net/server/flight_recorder.h"

#include <chrono>
#include <span>
#include <string_view>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "net/runtime/event_loop.h"
#include "net/server/recording_files.h"
#include "net/server/unsaved_recording.h"

namespace raregistry::net {
namespace {

// A client that asks again sooner gets the same recording.
constexpr raft::Duration kAskedPause = raft::Millis(10'000);
// A member that is killed again and again: the first recording tells why, and
// the next ones would push it out.
constexpr int64_t kKilledPauseSeconds = 300;
// A captured recording keeps deleted files on the disk, so it waits no longer
// than this for its client.
constexpr std::chrono::seconds kCaptureHoldMax{60};
// Between two attempts to save a recording for which the disk had no room.
constexpr raft::Duration kUnsavedRetryPause = raft::Millis(60'000);
// Such a recording may take this many times the recorder's memory.
constexpr uint64_t kUnsavedSizeFactor = 4;

}  // namespace

FlightRecorder::FlightRecorder(Options options)
    : options_(std::move(options)), recorder_(this) {
  SharedMemory::RemoveForgotten();
  status_.saved = CountRecordings(options_.data_dir);
}

FlightRecorder::~FlightRecorder() { AwaitSaver(); }

std::span<char> FlightRecorder::TakeBlock() {
  unsaved_ = SharedMemory::HasAside(options_.data_dir);
  absl::StatusOr<SharedMemory> shared =
      SharedMemory::Open(options_.data_dir, /*create=*/true);
  absl::Status status = shared.status();
  if (status.ok()) {
    shared_.emplace(*std::move(shared));
    SaveLeftRecording();
    status = shared_->Reserve(options_.memory_bytes);
    if (status.ok()) return {shared_->data(), options_.memory_bytes};
    shared_->Remove();
    shared_.reset();
  }
  options_.log.Warn(
      "the flight recorder cannot use shared memory, so its recording will "
      "be lost if this process is killed: ",
      status.message());
  own_ = std::make_unique_for_overwrite<uint64_t[]>(options_.memory_bytes /
                                                    sizeof(uint64_t));
  return {reinterpret_cast<char*>(own_.get()), options_.memory_bytes};
}

void FlightRecorder::SaveLeftRecording() {
  if (shared_->contents().empty()) return;
  crashes_ = shared_->NoteCrash(Now());
  const absl::StatusOr<registry::LastTurns> turns =
      registry::ReadLastTurns(shared_->contents());
  const raft::Time tried = shared_->save_attempt();
  if (SecondsSinceRecording(options_.data_dir, "killed") <
          kKilledPauseSeconds ||
      (tried != raft::Time() &&
       Now() < tried + raft::Millis(1000 * kKilledPauseSeconds))) {
    options_.log.Info(
        "this node's previous process was killed; not saving its flight "
        "recording, because the node saved or tried to save another recording "
        "less than five minutes ago in ",
        RecordingsDirectory(options_.data_dir));
    return;
  }
  // Before the attempt, in case that attempt is what ends the process.
  if (turns.ok()) shared_->set_save_attempt(Now());
  // Saving needs room for the recording, and for a second copy of its turns.
  const uint64_t most = kUnsavedSizeFactor * options_.memory_bytes;
  if (turns.ok() && CapturedRecording::LacksRoom(
                        options_.data_dir, most + shared_->contents().size())) {
    const absl::Status kept = KeepUnsavedRecording(
        shared_->contents(), options_.vfs, options_.data_dir, most);
    if (kept.ok()) {
      unsaved_ = true;
      return RetryUnsaved();
    }
    options_.log.Warn(
        "the disk is short of space, and the killed process's recording cannot "
        "be kept in memory: ",
        kept.message());
  }
  status_.saving = true;
  saver_ = std::thread(
      &FlightRecorder::Save, this,
      CapturedRecording::Capture(turns, options_.vfs, options_.data_dir),
      NewRecordingId("killed"));
}

void FlightRecorder::RetryUnsaved() {
  if (!unsaved_ || Now() < retry_at_) return;
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(status_.saving, true)) return;
  }
  retry_at_ = Now() + kUnsavedRetryPause;
  if (saver_.joinable()) saver_.join();  // it has ended
  saver_ = std::thread([this] {
    SaveUnsaved();
    const uint64_t saved = CountRecordings(options_.data_dir);
    const std::lock_guard lock(mutex_);
    status_.saving = false;
    status_.saved = saved;
  });
}

void FlightRecorder::SaveUnsaved() {
  if (!unsaved_) return;
  const absl::StatusOr<RecordingFile> file = SaveUnsavedRecording(
      options_.vfs, options_.data_dir, options_.saved_bytes);
  unsaved_ = !file.ok() && !absl::IsNotFound(file.status()) &&
             !absl::IsDataLoss(file.status());
  if (file.ok()) return LogSaved(*file);
  options_.log.Warn(
      "the flight recorder could not save a killed process's recording: ",
      file.status().message(),
      unsaved_ ? "; the node keeps it in memory, and tries again every minute"
               : "; that recording is lost");
}

void FlightRecorder::LogSaved(const RecordingFile& file) const {
  options_.log.Info("the flight recorder saved the last ",
                    file.length.value() / 1'000'000, " s of activity in ",
                    file.path);
}

void FlightRecorder::Hear(const registry::Event& event,
                          const registry::Node& node) {
  if (const auto* received = std::get_if<registry::ClientReceived>(&event)) {
    const auto* asks =
        std::get_if<registry::StatusRequest>(&received->request.body);
    if (asks == nullptr || !asks->save_recording) return;
    if (captured_for_ == received->connection) {
      captured_for_.reset();
    } else {
      BeginAsked(/*hold=*/false);
    }
    EndHold();
  } else if (const auto* closed = std::get_if<registry::ClientClosed>(&event)) {
    if (captured_for_ == closed->connection) EndHold();
  } else if (std::holds_alternative<registry::StateMarksReceived>(event)) {
    // While another recording is being saved, the next marks try again.
    disputed_ = node.states_disputed() &&
                (disputed_ || Begin("differs", /*hold=*/false).has_value());
  } else if (std::holds_alternative<registry::ClockReading>(event)) {
    RetryUnsaved();
  }
}

registry::FetchReply FlightRecorder::Capture(registry::ConnectionId client) {
  const std::optional<std::string> id = BeginAsked(/*hold=*/true);
  if (!id.has_value()) return {};
  captured_for_ = client;
  return {.ids = {*id}};
}

void FlightRecorder::Halted(bool state_differs) {
  AwaitSaver();  // what came last matters most
  Begin(state_differs ? "differs" : kHaltedReason, /*hold=*/false);
  AwaitSaver();
  // After a failure, the next start or `registryd save_recording` can try
  // again.
  if (status_.error.empty()) Stopped();
}

void FlightRecorder::Stopped() {
  if (shared_.has_value()) shared_->Remove();
}

std::optional<std::string> FlightRecorder::BeginAsked(bool hold) {
  const raft::Time now = Now();
  if (asked_at_ != raft::Time() && now < asked_at_ + kAskedPause) return {};
  EndHold();  // Its client may be suspended, and must not block the others.
  std::optional<std::string> id = Begin(kAskedReason, hold);
  if (id.has_value()) asked_at_ = now;
  return id;
}

std::optional<std::string> FlightRecorder::Begin(const std::string& reason,
                                                 bool hold) {
  {
    const std::lock_guard lock(mutex_);
    if (status_.saving) return {};
    status_.saving = true;
    holding_ = hold;
  }
  if (saver_.joinable()) saver_.join();  // it has ended
  absl::StatusOr<registry::LastTurns> turns = recorder_.last_turns();
  if (turns.ok()) part_in_use_ = turns->parts.front().data();
  std::string id = NewRecordingId(reason);
  saver_ = std::thread([this, turns = std::move(turns), id] {
    absl::StatusOr<CapturedRecording> captured = CapturedRecording::Capture(
        turns, options_.vfs, options_.data_dir,
        [&](size_t part) { part_in_use_ = turns->parts[part].data(); });
    part_in_use_ = nullptr;
    Save(std::move(captured), id);
  });
  return id;
}

void FlightRecorder::EndHold() {
  const std::lock_guard lock(mutex_);
  holding_ = false;
  hold_ended_.notify_one();
}

void FlightRecorder::AwaitSaver() {
  EndHold();
  if (saver_.joinable()) saver_.join();
}

void FlightRecorder::Save(absl::StatusOr<CapturedRecording> captured,
                          const std::string& id) {
  std::unique_lock lock(mutex_);
  hold_ended_.wait_for(lock, kCaptureHoldMax, [this] { return !holding_; });
  lock.unlock();
  const absl::StatusOr<RecordingFile> file =
      captured.ok() ? captured->Save(id, options_.saved_bytes)
                    : captured.status();
  if (file.ok()) {
    LogSaved(*file);
    // The disk has room again, and the client wants the whole incident.
    if (id.ends_with(kAskedReason)) SaveUnsaved();
  } else {
    options_.log.Warn("the flight recorder could not save a recording (", id,
                      "): ", file.status().message(),
                      id.ends_with("killed") ? "; that recording is lost" : "");
  }
  const uint64_t saved = CountRecordings(options_.data_dir);
  lock.lock();
  status_.saving = false;
  status_.saved = saved;
  status_.file = file.ok() ? file->path : "";
  status_.file_bytes = file.ok() ? file->bytes : 0;
  status_.file_seconds =
      file.ok() ? static_cast<uint64_t>(file->length.value()) / 1'000'000 : 0;
  status_.error = absl::StrCat(file.status().message());
}

void FlightRecorder::AddTo(registry::StatusReply* status) const {
  const registry::Recorder::Kept kept = recorder_.kept();
  const std::lock_guard lock(mutex_);
  status->recorder = status_;
  status->recorder->bytes = kept.bytes;
  status->recorder->seconds =
      kept.bytes == 0
          ? 0
          : static_cast<uint64_t>((Now() - kept.since).value()) / 1'000'000;
}

registry::FetchReply ExplainNoRecorder(const std::string& record_dir) {
  return {.error = "the node has no flight recorder, because " +
                   (record_dir.empty()
                        ? "its recorder_mib is 0"
                        : "`record` is set; it writes all its inputs to " +
                              record_dir +
                              ", so copy that directory and replay it")};
}

}  // namespace raregistry::net
