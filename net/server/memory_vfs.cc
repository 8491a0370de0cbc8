#include "net/server/memory_vfs.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"

namespace raregistry::net {
namespace {

using raft::storage::File;
using raft::storage::OpenMode;

std::string FolderOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "" : path.substr(0, slash);
}

absl::Status NoSuch(const std::string& path) {
  return absl::NotFoundError(absl::StrCat(path, ": no such file or directory"));
}

}  // namespace

struct MemoryVfs::Tree {
  struct Content {
    std::mutex mutex;
    std::string bytes;
  };
  class OpenFile : public File {
   public:
    OpenFile(std::string path, std::shared_ptr<Content> content, bool writes)
        : path_(std::move(path)),
          content_(std::move(content)),
          writes_(writes) {}

    absl::Status Write(uint64_t offset, std::string_view data) override {
      if (!writes_) return Refuse();
      const std::lock_guard<std::mutex> lock(content_->mutex);
      std::string& bytes = content_->bytes;
      if (bytes.size() < offset + data.size()) {
        bytes.resize(offset + data.size());
      }
      bytes.replace(offset, data.size(), data);
      return absl::OkStatus();
    }
    absl::Status Read(uint64_t offset, size_t size, std::string* out) override {
      const std::lock_guard<std::mutex> lock(content_->mutex);
      const std::string& bytes = content_->bytes;
      *out = offset < bytes.size() ? bytes.substr(offset, size) : "";
      return absl::OkStatus();
    }
    absl::Status Sync() override { return absl::OkStatus(); }
    absl::Status Preallocate(uint64_t size) override {
      if (!writes_) return Refuse();
      const std::lock_guard<std::mutex> lock(content_->mutex);
      content_->bytes.resize(std::max<size_t>(content_->bytes.size(), size));
      return absl::OkStatus();
    }
    absl::Status Truncate(uint64_t size) override {
      if (!writes_) return Refuse();
      const std::lock_guard<std::mutex> lock(content_->mutex);
      content_->bytes.resize(size);
      return absl::OkStatus();
    }
    absl::StatusOr<uint64_t> Size() override {
      const std::lock_guard<std::mutex> lock(content_->mutex);
      return content_->bytes.size();
    }

   private:
    absl::Status Refuse() const {
      return absl::PermissionDeniedError(
          absl::StrCat(path_, ": file is open read-only"));
    }

    const std::string path_;
    const std::shared_ptr<Content> content_;
    const bool writes_;
  };
  class Locked : public Lock {
   public:
    Locked(std::shared_ptr<Tree> tree, std::string path)
        : tree_(std::move(tree)), path_(std::move(path)) {}
    ~Locked() override {
      const std::lock_guard<std::mutex> lock(tree_->mutex);
      tree_->locks.erase(path_);
    }

   private:
    const std::shared_ptr<Tree> tree_;
    const std::string path_;
  };

  bool HasDirectory(const std::string& path) const {
    return path.empty() || path == "." || folders.contains(path);
  }

  std::mutex mutex;
  std::map<std::string, std::shared_ptr<Content>> files;
  std::set<std::string> folders;
  std::set<std::string> locks;
};

MemoryVfs::MemoryVfs() : tree_(std::make_shared<Tree>()) {}
MemoryVfs::~MemoryVfs() = default;

absl::StatusOr<std::unique_ptr<File>> MemoryVfs::Open(const std::string& path,
                                                      OpenMode mode) {
  const std::lock_guard<std::mutex> lock(tree_->mutex);
  const auto found = tree_->files.find(path);
  if (tree_->folders.contains(path)) {
    return absl::UnknownError(absl::StrCat(path, ": is a directory"));
  }
  if (mode != OpenMode::kCreate) {
    if (found == tree_->files.end()) return NoSuch(path);
    return std::make_unique<Tree::OpenFile>(path, found->second,
                                            mode == OpenMode::kReadWrite);
  }
  if (found != tree_->files.end()) {
    return absl::AlreadyExistsError(absl::StrCat(path, ": already exists"));
  }
  if (!tree_->HasDirectory(FolderOf(path))) return NoSuch(path);
  auto content = std::make_shared<Tree::Content>();
  tree_->files.emplace(path, content);
  return std::make_unique<Tree::OpenFile>(path, std::move(content),
                                          /*writes=*/true);
}

absl::Status MemoryVfs::Rename(const std::string& from, const std::string& to) {
  if (FolderOf(from) != FolderOf(to)) {
    return absl::InvalidArgumentError(
        absl::StrCat(from, " and ", to, " are in different directories"));
  }
  const std::lock_guard<std::mutex> lock(tree_->mutex);
  if (tree_->folders.contains(from) || tree_->folders.contains(to)) {
    return absl::UnknownError(
        absl::StrCat(from, ": a directory cannot be renamed"));
  }
  const auto found = tree_->files.find(from);
  if (found == tree_->files.end()) return NoSuch(from);
  if (from == to) return absl::OkStatus();
  tree_->files[to] = std::move(found->second);
  tree_->files.erase(from);
  return absl::OkStatus();
}

absl::Status MemoryVfs::Remove(const std::string& path) {
  const std::lock_guard<std::mutex> lock(tree_->mutex);
  return tree_->files.erase(path) > 0 ? absl::OkStatus() : NoSuch(path);
}

absl::Status MemoryVfs::MakeDir(const std::string& path) {
  const std::lock_guard<std::mutex> lock(tree_->mutex);
  if (tree_->files.contains(path)) {
    return absl::AlreadyExistsError(absl::StrCat(path, ": is a file"));
  }
  if (!tree_->HasDirectory(FolderOf(path))) return NoSuch(path);
  tree_->folders.insert(path);
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> MemoryVfs::List(
    const std::string& path) {
  const std::lock_guard<std::mutex> lock(tree_->mutex);
  if (!tree_->HasDirectory(path)) return NoSuch(path);
  std::vector<std::string> names;
  const auto add = [&](const std::string& one) {
    if (FolderOf(one) == path) names.push_back(one.substr(path.size() + 1));
  };
  for (const auto& [file, content] : tree_->files) add(file);
  for (const std::string& directory : tree_->folders) add(directory);
  std::ranges::sort(names);
  return names;
}

absl::Status MemoryVfs::SyncDir(const std::string& path) {
  const std::lock_guard<std::mutex> lock(tree_->mutex);
  return tree_->HasDirectory(path) ? absl::OkStatus() : NoSuch(path);
}

absl::StatusOr<std::unique_ptr<raft::storage::Vfs::Lock>> MemoryVfs::LockDir(
    const std::string& path) {
  const std::lock_guard<std::mutex> lock(tree_->mutex);
  if (!tree_->HasDirectory(path)) return NoSuch(path);
  if (!tree_->locks.insert(path).second) {
    return absl::FailedPreconditionError(
        absl::StrCat(path, ": is already locked"));
  }
  return std::make_unique<Tree::Locked>(tree_, path);
}

}  // namespace raregistry::net
