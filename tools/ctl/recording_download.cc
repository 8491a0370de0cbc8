#include "tools/ctl/recording_download.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>
#include <variant>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "net/client.h"
#include "net/runtime/event_loop.h"
#include "registry/protocol/live_recording.h"
#include "registry/protocol/protocol.h"
#include "registry/text/plain_detail.h"
#include "tools/ctl/ask_members.h"

namespace raregistry::tools::registryctl {
namespace {

// This pause also leaves most of the node's time to other clients.
constexpr std::chrono::milliseconds kPiecePause{2};
constexpr std::chrono::milliseconds kSavingPause{50};
// A node ignores requests to save for a while after it has honored a request.
constexpr raft::Duration kSaveIgnoredFor = raft::Millis(10'000);
constexpr char kReleaseTooOld[] =
    "this node's release cannot send recordings; upgrade the node";
constexpr std::chrono::milliseconds kCaptureRetryPause{500};
constexpr uint64_t kDownloadSyncBytes = 2 << 20;

// An ID starts with the time on its node's clock.
absl::Time SavedAt(const std::string& id) {
  absl::Time time;
  std::string error;
  return absl::ParseTime("%E4Y%m%d-%H%M%S", id.substr(0, 15), &time, &error)
             ? time
             : absl::InfinitePast();
}

// Whether `id` may be the last recording of a process, and is recent.
bool IsRecentEnd(const std::string& id, absl::Time now) {
  return (id.ends_with("-killed") || id.ends_with("-halted") ||
          id.ends_with("-differs")) &&
         SavedAt(id) >= now - absl::Hours(1);
}

// The downloads from one member. A step that fails sets error_.
class MemberDownloader {
 public:
  MemberDownloader(std::string node, const std::string& endpoint,
                   const DownloadOptions& options)
      : node_(std::move(node)),
        endpoint_(endpoint),
        options_(options),
        client_(&loop_, net::OneMember(endpoint)) {}

  std::vector<Download> Run(DownloadTurns* turns) {
    const std::vector<std::string> ids =
        options_.saved ? List() : CaptureAndSave(&turns->saving);
    std::vector<Download> downloads;
    if (!error_.empty()) downloads.push_back({.node = node_, .error = error_});
    if (unresponsive_) return downloads;
    const bool failed = !error_.empty();
    const std::lock_guard turn(turns->sending);
    for (const std::string& id : ids) {
      if (failed) break;
      if (!id.contains(options_.match)) continue;
      downloads.push_back(Store(id));
      downloads.back().ends_early = paused_;
      downloads.back().captured_at = captured_at_;
      if (unresponsive_) break;
    }
    if (!options_.saved && !unresponsive_) {
      AddEarlierProcesses(ids.empty() ? absl::Now() : SavedAt(ids.front()),
                          &downloads);
    }
    return downloads;
  }

 private:
  // A new recording does not reach back beyond the start of its process, and a
  // node without a majority or without disk space may have none.
  void AddEarlierProcesses(absl::Time now, std::vector<Download>* downloads) {
    const bool failed_before = !std::exchange(error_, "").empty();
    const std::vector<std::string> saved = List();
    if (!error_.empty() && !failed_before) {
      downloads->push_back({.node = node_, .error = error_});
    }
    for (const std::string& id : saved) {
      if (!unresponsive_ && IsRecentEnd(id, now)) {
        downloads->push_back(Store(id));
      }
    }
  }

  std::optional<registry::StatusReply> Call(
      const registry::StatusRequest& request) {
    std::optional<registry::CallResult> result;
    client_.Start(
        request, [&result](const registry::CallResult& got) { result = got; },
        options_.timeout);
    loop_.RunUntil([&result] { return result.has_value(); });
    if (auto* status = std::get_if<registry::StatusReply>(&*result)) {
      return std::move(*status);
    }
    const auto* failure = std::get_if<registry::Failure>(&*result);
    error_ = failure != nullptr &&
                     failure->error == registry::Error::kPermissionDenied
                 ? "permission_denied: " + failure->detail
                 : NoResponseFrom(endpoint_);
    unresponsive_ = true;
    return std::nullopt;
  }

  registry::FetchReply Fetch(registry::FetchRequest request) {
    const raft::Time until = net::Now() + options_.timeout;
    while (auto status = Call({.fetch = request})) {
      if (!status->fetched.has_value()) {
        error_ = kReleaseTooOld;
        break;
      }
      if (!status->fetched->pending) {
        error_ = status->fetched->error;
        return *std::move(status->fetched);
      }
      if (net::Now() >= until) {
        error_ = "the node did not read its disk in time; raise --timeout";
        unresponsive_ = true;
        break;
      }
      request = {.offset = request.offset};
      std::this_thread::sleep_for(kPiecePause);
    }
    return {};
  }

  std::vector<std::string> List() { return Fetch({.open = true}).ids; }

  // Returns the recorder's status once it has saved the capture.
  registry::RecorderStatus SaveCapture() {
    bool save = true;
    const raft::Time until = net::Now() + options_.timeout;
    while (const auto status =
               Call({.save_recording = std::exchange(save, false)})) {
      if (!status->recorder.has_value()) {
        error_ =
            "the node has no flight recorder: recorder_mib is 0, or `record` "
            "is set";
        break;
      }
      if (!status->recorder->saving) return *status->recorder;
      if (net::Now() >= until) {
        error_ = "the node did not save its recording in time; raise --timeout";
        break;
      }
      std::this_thread::sleep_for(kSavingPause);
    }
    return {};
  }

  // Returns the ID of a recording that did not exist before this call.
  std::vector<std::string> CaptureAndSave(std::mutex* saving) {
    const raft::Time until = net::Now() + kSaveIgnoredFor + options_.timeout;
    const registry::FetchRequest live{.open = true,
                                      .id = registry::kLiveRecording};
    bool explained = false;
    while (const auto status = Call({.fetch = live})) {
      if (!status->fetched.has_value() || status->fetched->pending) {
        error_ = kReleaseTooOld;
        break;
      }
      error_ = status->fetched->error;
      if (!status->fetched->ids.empty()) {
        captured_at_ = net::Now();
        paused_ = status->recorder.has_value() && status->recorder->bytes == 0;
        const std::lock_guard turn(*saving);
        const std::string error = SaveCapture().error;
        if (error_.empty()) error_ = error;
        return status->fetched->ids;
      }
      if (error_.empty() && net::Now() >= until) {
        error_ = "the node is still saving another recording; try again later";
      }
      if (!error_.empty()) break;
      if (!std::exchange(explained, true)) {
        std::fprintf(stderr,
                     "waiting for %s, which saves one recording at a time, and "
                     "at most one every 10 s\n",
                     node_.c_str());
      }
      std::this_thread::sleep_for(kCaptureRetryPause);
    }
    return {};
  }

  void NoteWriteError() {
    const std::string why = std::generic_category().message(errno);
    error_ = "cannot write to " + options_.directory + ": " + why;
  }

  void Append(int file, std::string_view bytes) {
    while (error_.empty() && !bytes.empty()) {
      const ssize_t written = write(file, bytes.data(), bytes.size());
      if (written >= 0) {
        bytes.remove_prefix(static_cast<size_t>(written));
      } else if (errno != EINTR) {
        NoteWriteError();
      }
    }
  }

  // Returns the number of bytes.
  uint64_t CopyTo(int file, const std::string& id) {
    registry::FetchReply piece = Fetch({.open = true, .id = id});
    const uint64_t size = piece.file_bytes;
    uint64_t offset = 0;
    uint64_t synced = 0;
    while (error_.empty() && offset < size) {
      if (piece.file_bytes != size || piece.data.empty()) {
        error_ = "recording " + id + " changed during the download; try again";
      }
      Append(file, piece.data);
      offset += piece.data.size();
      // On a node's disk, one large sync at the end would hold up the Raft log.
      if (offset >= synced + kDownloadSyncBytes) {
        if (fdatasync(file) != 0) NoteWriteError();
        synced = offset;
      }
      if (!error_.empty() || offset >= size) break;
      std::this_thread::sleep_for(kPiecePause);
      piece = Fetch({.offset = offset});
    }
    return offset;
  }

  Download Store(const std::string& id) {
    // A node must not be able to choose where this process writes.
    if (!registry::IsRecordingId(id)) {
      return {.node = node_, .error = "the node sent an invalid recording ID"};
    }
    constexpr std::string_view kSuffix = ".part";
    const std::string path = std::filesystem::path(options_.directory) /
                             (node_ + "-" + id + ".trace");
    std::string part = path + ".XXXXXX" + std::string(kSuffix);
    const int file = mkostemps(part.data(), kSuffix.size(), O_CLOEXEC);  // 0600
    if (file < 0) {
      NoteWriteError();
      return {.node = node_, .id = id, .error = error_};
    }
    const uint64_t bytes = CopyTo(file, id);
    if (error_.empty() &&
        (fsync(file) != 0 || std::rename(part.c_str(), path.c_str()) != 0)) {
      NoteWriteError();
    }
    close(file);
    if (error_.empty()) {
      return {.node = node_, .id = id, .file = path, .bytes = bytes};
    }
    unlink(part.c_str());
    return {.node = node_, .id = id, .error = error_};
  }

  const std::string node_;
  const std::string endpoint_;
  const DownloadOptions& options_;
  net::EventLoop loop_;
  net::AsyncClient client_;
  std::string error_;
  bool unresponsive_ = false;
  bool paused_ = false;
  std::optional<raft::Time> captured_at_;
};

}  // namespace

std::vector<Download> DownloadRecordings(const std::string& node,
                                         const std::string& endpoint,
                                         const DownloadOptions& options,
                                         DownloadTurns* turns) {
  return MemberDownloader(node, endpoint, options).Run(turns);
}

std::string NoResponseFrom(const std::string& endpoint) {
  if (HasExpiredCertificate(endpoint)) {
    return "the certificate or authority of " + endpoint + " has expired";
  }
  return "no response from " + endpoint +
         "; the node is stopped, frozen or unreachable";
}

}  // namespace raregistry::tools::registryctl
