#include "net/server/recording_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <ctime>
#include <filesystem>
#include <memory>
#include <system_error>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "net/runtime/descriptors.h"
#include "net/server/posix_vfs.h"
#include "net/server/trace_file.h"
#include "raft/base/limits.h"
#include "registry/replica/recording.h"

namespace raregistry::net {
namespace {

namespace fs = std::filesystem;

// A log that is short of room needs a few segments.
constexpr uint64_t kRoomForTheLog = 4 * raft::kWalSegmentBytes;
// The directory may change while it is read.
constexpr int kTries = 3;
// These limits keep a response well within one frame.
constexpr size_t kRecordingPieceBytes = 128 << 10;
constexpr size_t kListedRecordingsMax = 4096;

std::vector<fs::path> Recordings(const std::string& data_dir) {
  std::vector<fs::path> found;
  std::error_code ignored;
  for (const auto& entry :
       fs::directory_iterator(data_dir + "/traces", ignored)) {
    if (entry.path().extension() == ".trace") found.push_back(entry.path());
  }
  std::ranges::sort(found);  // their names begin with the time
  return found;
}

std::string Timestamp() {
  const std::time_t now = std::time(nullptr);
  std::tm utc = {};
  gmtime_r(&now, &utc);
  char text[32];
  std::strftime(text, sizeof(text), "%Y%m%d-%H%M%S", &utc);
  return text;
}

void RemoveOldest(PosixVfs* vfs, const std::string& data_dir, uint64_t most) {
  std::vector<fs::path> files = Recordings(data_dir);
  uint64_t sum = 0;
  std::error_code ignored;
  for (const fs::path& file : files) sum += fs::file_size(file, ignored);
  for (size_t i = 0; i + 1 < files.size() && sum > most; ++i) {
    sum -= fs::file_size(files[i], ignored);
    vfs->Remove(files[i]).IgnoreError();
  }
}

}  // namespace

absl::StatusOr<RecordingFile> SaveRecordingFile(std::string_view memory,
                                                PosixVfs* vfs,
                                                const std::string& data_dir,
                                                std::string_view reason,
                                                uint64_t saved_bytes) {
  std::error_code error;
  const fs::space_info room = fs::space(data_dir, error);
  if (!error && room.available < kRoomForTheLog + memory.size()) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "not enough disk space for the recording: the remaining ",
        room.available >> 20, " MiB in ", data_dir,
        " are reserved for the Raft log; free up some disk space"));
  }
  const std::string directory = data_dir + "/traces";
  vfs->MakeDir(directory)
      .IgnoreError();  // If this fails, so does the file below.
  const std::string path = absl::StrCat(directory, "/", Timestamp(), "-",
                                        std::string(reason), ".trace");
  const std::string part = path + ".part";
  absl::StatusOr<registry::SavedRecording> saved =
      absl::UnavailableError("not tried");
  for (int i = 0; i < kTries && !saved.ok(); ++i) {
    // Only the owner may read it, because it contains what clients wrote.
    absl::StatusOr<std::unique_ptr<TraceFile>> file =
        TraceFile::Create(vfs, part, 0600);
    if (!file.ok()) return file.status();
    saved = registry::SaveRecording(memory, vfs, data_dir, file->get());
    (*file)->Flush();
    if (saved.ok() && !(*file)->ok()) {
      saved = absl::ResourceExhaustedError(
          "not enough disk space for the recording");
    }
  }
  const absl::Status status =
      saved.ok() ? vfs->Rename(part, path) : saved.status();
  if (!status.ok()) {
    vfs->Remove(part).IgnoreError();
    return status;
  }
  RemoveOldest(vfs, data_dir, saved_bytes);
  return RecordingFile{.path = path,
                       .bytes = fs::file_size(path, error),
                       .length = saved->end - saved->begin};
}

registry::FetchReply ListRecordings(const std::string& data_dir) {
  registry::FetchReply list;
  for (const fs::path& path : Recordings(data_dir)) {
    const std::string id = path.stem();
    if (registry::IsRecordingId(id)) list.ids.push_back(id);
  }
  if (list.ids.size() > kListedRecordingsMax) {
    list.ids.erase(list.ids.begin(), list.ids.end() - kListedRecordingsMax);
  }
  return list;
}

registry::FetchReply ReadRecording(const std::string& data_dir,
                                   const std::string& id, uint64_t offset) {
  if (!registry::IsRecordingId(id)) return {.error = "invalid recording ID"};
  const std::string path = absl::StrCat(data_dir, "/traces/", id, ".trace");
  const auto failure = [&id](const std::string& why) {
    return registry::FetchReply{
        .error = absl::StrCat("cannot read recording ", id, ": ", why)};
  };
  // A link could expose another file, and a pipe would block this thread.
  const int file = NewDescriptor([&] {
    return open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  });
  if (file < 0) return failure(std::generic_category().message(errno));
  registry::FetchReply piece;
  struct stat status {};
  if (fstat(file, &status) != 0 || !S_ISREG(status.st_mode)) {
    piece = failure("it is not a regular file");
  } else if (offset > static_cast<uint64_t>(status.st_size)) {
    piece = failure("the offset is beyond its end");
  } else {
    piece.file_bytes = static_cast<uint64_t>(status.st_size);
    piece.data.resize(kRecordingPieceBytes);
    const ssize_t bytes = pread(file, piece.data.data(), piece.data.size(),
                                static_cast<off_t>(offset));
    if (bytes < 0) {
      piece = failure(std::generic_category().message(errno));
    } else {
      piece.data.resize(static_cast<size_t>(bytes));
    }
  }
  close(file);
  return piece;
}

uint64_t CountRecordings(const std::string& data_dir) {
  return Recordings(data_dir).size();
}

int64_t SecondsSinceRecording(const std::string& data_dir,
                              std::string_view reason) {
  const std::string end = absl::StrCat("-", std::string(reason), ".trace");
  int64_t seconds = INT64_MAX;
  for (const fs::path& path : Recordings(data_dir)) {
    std::error_code error;
    const auto written = fs::last_write_time(path, error);
    if (error || !path.string().ends_with(end)) continue;
    seconds = std::chrono::duration_cast<std::chrono::seconds>(
                  fs::file_time_type::clock::now() - written)
                  .count();
  }
  return seconds;
}

}  // namespace raregistry::net
