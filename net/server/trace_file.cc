#include "net/server/trace_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <system_error>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "raft/base/crc32c.h"
#include "raft/base/little_endian.h"

namespace raregistry::net {
namespace {

constexpr size_t kBufferBytes = 256 << 10;

}  // namespace

// glibc ignores the size of a buffer that it is to make itself.
TraceFile::TraceFile(FILE* file, std::string path, Log log)
    : path_(std::move(path)),
      log_(std::move(log)),
      buffer_(std::make_unique<char[]>(kBufferBytes)),
      file_(file) {
  std::setvbuf(file_, buffer_.get(), _IOFBF, kBufferBytes);
}

absl::StatusOr<std::unique_ptr<TraceFile>> TraceFile::Create(
    PosixVfs* vfs, const std::string& path, unsigned mode, Log log) {
  const absl::StatusOr<int> opened =
      vfs->OpenDescriptor(path, O_WRONLY | O_CREAT | O_TRUNC, mode);
  if (!opened.ok()) return opened.status();
  FILE* file = fdopen(*opened, "wb");
  if (file == nullptr) {
    close(*opened);
    return absl::UnknownError(absl::StrCat("open ", path, ": out of memory"));
  }
  return std::unique_ptr<TraceFile>(new TraceFile(file, path, std::move(log)));
}

TraceFile::~TraceFile() { std::fclose(file_); }

void TraceFile::Append(std::string_view record) {
  if (!ok_) return;
  std::string header;
  raft::little_endian::Put(static_cast<uint32_t>(record.size()), &header);
  raft::little_endian::Put(raft::Crc32c(record), &header);
  Check(std::fwrite(header.data(), header.size(), 1, file_) == 1 &&
        std::fwrite(record.data(), 1, record.size(), file_) == record.size());
}

void TraceFile::Flush() { Check(std::fflush(file_) == 0); }

void TraceFile::Check(bool written) {
  if (written || !std::exchange(ok_, false)) return;
  log_.Warn("the recording ends here, because ", path_,
            " cannot be written: ", std::generic_category().message(errno));
}

}  // namespace raregistry::net
