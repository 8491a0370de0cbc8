#include "registry/past/unpinned_view.h"

#include <functional>
#include <optional>
#include <utility>

namespace raregistry::registry {
namespace {

using raft::storage::ArchiveView;
using raft::storage::File;
using raft::storage::OpenMode;
using raft::storage::Vfs;

// A read-only file that chooses another file for each call.
class IndirectFile : public File {
 public:
  IndirectFile(Vfs* vfs, std::string path)
      : vfs_(vfs), path_(std::move(path)) {}

  absl::Status Read(uint64_t offset, size_t size, std::string* out) override {
    return Use([&](File* file) { return file->Read(offset, size, out); });
  }
  absl::StatusOr<uint64_t> Size() override {
    absl::StatusOr<uint64_t> size;
    absl::Status status =
        Use([&size](File* file) { return (size = file->Size()).status(); });
    if (!status.ok()) return status;
    return size;
  }
  absl::Status Write(uint64_t, std::string_view) override { return Refuse(); }
  absl::Status Sync() override { return Refuse(); }
  absl::Status Preallocate(uint64_t) override { return Refuse(); }
  absl::Status Truncate(uint64_t) override { return Refuse(); }

 protected:
  using Call = std::function<absl::Status(File*)>;
  virtual absl::Status Use(const Call& call) = 0;

  Vfs* vfs() const { return vfs_; }
  const std::string& path() const { return path_; }

 private:
  absl::Status Refuse() const {
    return absl::PermissionDeniedError(path_ + " is open only for reading");
  }

  Vfs* const vfs_;
  const std::string path_;
};

// Opens its path for each call. It lies below ArchiveView, so that a packed
// segment keeps its index of runs.
class ReopenedFile : public IndirectFile {
 public:
  using IndirectFile::IndirectFile;

 private:
  absl::Status Use(const Call& call) override {
    const auto file = vfs()->Open(path(), OpenMode::kRead);
    if (!file.ok()) return file.status();
    if (path().ends_with(raft::storage::kArchivedSuffix)) {
      // Only packing replaces an archived file, and always by a smaller file.
      const absl::StatusOr<uint64_t> size = (*file)->Size();
      if (!size.ok()) return size.status();
      if (!first_size_.has_value()) first_size_ = *size;
      if (*size != *first_size_) {
        return absl::NotFoundError(path() + " was replaced");
      }
    }
    return call(file->get());
  }

  std::optional<uint64_t> first_size_;
};

// Looks for a file again after the node has archived or packed it.
class FollowedFile : public IndirectFile {
 public:
  using IndirectFile::IndirectFile;

 private:
  absl::Status Use(const Call& call) override {
    constexpr int kForms = 3;  // live, archived and packed
    absl::Status status;
    for (int i = 0; i < kForms; ++i) {
      if (!file_.ok()) file_ = ArchiveView(vfs()).Open(path(), OpenMode::kRead);
      status = file_.ok() ? call(file_->get()) : file_.status();
      if (!absl::IsNotFound(status)) break;
      file_ = status;
    }
    return status;
  }

  absl::StatusOr<std::unique_ptr<File>> file_;
};

template <typename Indirect>
absl::StatusOr<std::unique_ptr<File>> OpenIndirect(Vfs* vfs,
                                                   const std::string& path) {
  std::unique_ptr<File> file = std::make_unique<Indirect>(vfs, path);
  const absl::StatusOr<uint64_t> size = file->Size();
  if (!size.ok()) return size.status();
  return file;
}

class ReopeningVfs : public ArchiveView {
 public:
  explicit ReopeningVfs(Vfs* vfs) : ArchiveView(vfs), plain_(vfs) {}

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path,
                                             OpenMode) override {
    return OpenIndirect<ReopenedFile>(plain_, path);
  }

 private:
  Vfs* const plain_;
};

}  // namespace

UnpinnedView::UnpinnedView(Vfs* vfs)
    : ArchiveView(vfs), reopening_(std::make_unique<ReopeningVfs>(vfs)) {}

absl::StatusOr<std::unique_ptr<File>> UnpinnedView::Open(
    const std::string& path, OpenMode mode) {
  if (mode != OpenMode::kRead) return ArchiveView::Open(path, mode);
  return OpenIndirect<FollowedFile>(reopening_.get(), path);
}

}  // namespace raregistry::registry
