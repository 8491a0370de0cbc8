#include "net/server/flight_recorder.h"

#include <algorithm>
#include <span>
#include <string_view>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "net/runtime/event_loop.h"
#include "net/server/recording_files.h"

namespace raregistry::net {
namespace {

// A client that asks again sooner gets the same recording.
constexpr raft::Duration kAskedPause = raft::Millis(10'000);
// A member that is killed again and again: the first recording tells why, and
// the next ones would push it out.
constexpr int64_t kKilledPauseSeconds = 300;

}  // namespace

FlightRecorder::FlightRecorder(Options options) : options_(std::move(options)) {
  SharedMemory::RemoveForgotten();
  absl::StatusOr<SharedMemory> shared =
      SharedMemory::Open(options_.data_dir, options_.memory_bytes, &left_);
  if (shared.ok()) {
    shared_.emplace(*std::move(shared));
  } else {
    own_ = std::make_unique_for_overwrite<uint64_t[]>(options_.memory_bytes /
                                                      sizeof(uint64_t));
    if (!absl::IsAlreadyExists(shared.status())) {
      options_.log.Warn(
          "the flight recorder cannot use shared memory, so its recording will "
          "be lost if this process is killed: ",
          shared.status().message());
    }
  }
  recorder_.emplace(std::span(memory(), options_.memory_bytes));
  status_.saved = CountRecordings(options_.data_dir);
}

FlightRecorder::~FlightRecorder() {
  if (saver_.joinable()) saver_.join();
}

char* FlightRecorder::memory() const {
  return shared_.has_value() ? shared_->data()
                             : reinterpret_cast<char*>(own_.get());
}

std::string FlightRecorder::Memory() const {
  return std::string(memory(), options_.memory_bytes);
}

void FlightRecorder::Started() {
  if (left_.empty()) return;
  if (SecondsSinceRecording(options_.data_dir, "killed") <
      kKilledPauseSeconds) {
    options_.log.Info(
        "this node's previous process was killed; not saving its flight "
        "recording, because another recording was saved less than five minutes "
        "ago in ",
        options_.data_dir, "/traces");
    left_.clear();
    return;
  }
  Save(std::exchange(left_, ""), "killed");
}

void FlightRecorder::NotStarted() {
  if (left_.empty()) return Stopped();
  if (left_.size() == options_.memory_bytes) {
    std::copy(left_.begin(), left_.end(), memory());
  }
}

void FlightRecorder::Hear(const registry::Event& event,
                          const registry::Node& node) {
  if (const auto* received = std::get_if<registry::ClientReceived>(&event)) {
    const auto* asks =
        std::get_if<registry::StatusRequest>(&received->request.body);
    if (asks == nullptr || !asks->save_recording) return;
    const raft::Time now = Now();
    if (asked_at_ != raft::Time() && now < asked_at_ + kAskedPause) return;
    if (Save(Memory(), "asked")) asked_at_ = now;
  } else if (std::holds_alternative<registry::StateMarksReceived>(event)) {
    if (!std::exchange(disputed_, node.states_disputed()) && disputed_) {
      Save(Memory(), "differs");
    }
  }
}

void FlightRecorder::Halted(bool state_differs) {
  if (saver_.joinable()) saver_.join();  // what came last matters most
  Save(Memory(), state_differs ? "differs" : "halted");
  if (saver_.joinable()) saver_.join();
  Stopped();
}

void FlightRecorder::Stopped() {
  if (shared_.has_value()) shared_->Remove();
}

bool FlightRecorder::Save(std::string memory, std::string reason) {
  {
    const std::lock_guard lock(mutex_);
    if (status_.saving) return false;
    status_.saving = true;
  }
  if (saver_.joinable()) saver_.join();  // it has ended
  saver_ = std::thread([this, memory = std::move(memory),
                        reason = std::move(reason)] {
    const absl::StatusOr<RecordingFile> file = SaveRecordingFile(
        memory, options_.vfs, options_.data_dir, reason, options_.saved_bytes);
    if (file.ok()) {
      options_.log.Info("the flight recorder saved the last ",
                        file->length.value() / 1'000'000, " s of activity in ",
                        file->path);
    } else {
      options_.log.Warn("the flight recorder could not save a recording (",
                        reason, "): ", file.status().message());
    }
    const uint64_t saved = CountRecordings(options_.data_dir);
    const std::lock_guard lock(mutex_);
    status_.saving = false;
    status_.saved = saved;
    status_.file = file.ok() ? file->path : "";
    status_.file_bytes = file.ok() ? file->bytes : 0;
    status_.file_seconds =
        file.ok() ? static_cast<uint64_t>(file->length.value()) / 1'000'000 : 0;
    status_.error = absl::StrCat(file.status().message());
  });
  return true;
}

void FlightRecorder::AddTo(registry::StatusReply* status) const {
  const registry::Recorder::Kept kept = recorder_->kept();
  const std::lock_guard lock(mutex_);
  status->recorder = status_;
  status->recorder->bytes = kept.bytes;
  status->recorder->seconds =
      kept.bytes == 0
          ? 0
          : static_cast<uint64_t>((Now() - kept.since).value()) / 1'000'000;
}

}  // namespace raregistry::net
