#include "net/server/trace_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "raft/base/crc32c.h"
#include "raft/base/little_endian.h"

namespace raregistry::net {
namespace {

constexpr size_t kBufferBytes = 256 << 10;

}  // namespace

// glibc ignores the size of a buffer that it is to make itself.
TraceFile::TraceFile(FILE* file)
    : buffer_(std::make_unique<char[]>(kBufferBytes)), file_(file) {
  std::setvbuf(file_, buffer_.get(), _IOFBF, kBufferBytes);
}

absl::StatusOr<std::unique_ptr<TraceFile>> TraceFile::Create(
    PosixVfs* vfs, const std::string& path, unsigned mode) {
  const absl::StatusOr<int> opened =
      vfs->OpenDescriptor(path, O_WRONLY | O_CREAT | O_TRUNC, mode);
  if (!opened.ok()) return opened.status();
  FILE* file = fdopen(*opened, "wb");
  if (file == nullptr) {
    close(*opened);
    return absl::UnknownError(absl::StrCat("open ", path, ": out of memory"));
  }
  return std::unique_ptr<TraceFile>(new TraceFile(file));
}

TraceFile::~TraceFile() { std::fclose(file_); }

void TraceFile::Append(std::string_view record) {
  if (!ok_) return;
  std::string header;
  raft::little_endian::Put(static_cast<uint32_t>(record.size()), &header);
  raft::little_endian::Put(raft::Crc32c(record), &header);
  ok_ = std::fwrite(header.data(), header.size(), 1, file_) == 1 &&
        std::fwrite(record.data(), 1, record.size(), file_) == record.size();
}

void TraceFile::Flush() {
  if (std::fflush(file_) != 0) ok_ = false;
}

}  // namespace raregistry::net
