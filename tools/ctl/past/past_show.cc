// `registryctl past show` prints a plan or an undo file.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "registry/undo/undo_plan.h"
#include "tools/common/caller_path.h"
#include "tools/common/output.h"
#include "tools/ctl/past/past_commands.h"

namespace raregistry::tools::registryctl {
namespace {

// The bytes that a file has when it is opened. It takes no lock, so that it
// neither waits for `past apply` nor makes that command fail.
class ShownPlanFile {
 public:
  ShownPlanFile() = default;
  ShownPlanFile(const ShownPlanFile&) = delete;
  ShownPlanFile& operator=(const ShownPlanFile&) = delete;
  ~ShownPlanFile() {
    if (file_ >= 0) close(file_);
  }

  absl::Status Open(const std::string& path) {
    file_ = open(CallerPath(path).c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat info = {};
    if (file_ < 0 || fstat(file_, &info) != 0) {
      return absl::UnknownError(std::strerror(errno));
    }
    if (!S_ISREG(info.st_mode)) return absl::UnknownError("not a regular file");
    size_ = info.st_size;
    return absl::OkStatus();
  }

  absl::StatusOr<raft::Bytes> Read(uint64_t offset, size_t size) const {
    std::string bytes(std::min(size, size_ - std::min(offset, size_)), '\0');
    for (size_t done = 0; done < bytes.size();) {
      const ssize_t got = pread(file_, &bytes[done], bytes.size() - done,
                                static_cast<off_t>(offset + done));
      if (got < 0) return absl::UnknownError(std::strerror(errno));
      if (got == 0) bytes.resize(done);
      done += got;
    }
    return raft::Bytes(std::move(bytes));
  }

  uint64_t size() const { return size_; }

 private:
  int file_ = -1;
  uint64_t size_ = 0;
};

class PlanPrinter {
 public:
  explicit PlanPrinter(const Invocation& ctl) : ctl_(ctl) {}

  // A table with fitted columns would have to keep every change in memory.
  void Change(const registry::PlanHeader& header, const std::string& key,
              const registry::PlanStep& step) {
    const std::string value(step.value.view());
    const char* action = value.empty()              ? "delete"
                         : step.replaced_bytes == 0 ? "recreate"
                                                    : "replace";
    ++counts_[action];
    Line(action, key, value, header.reverts != 0 && step.uncertain());
  }

  void OlderValues(const registry::UndoPlan& plan) {
    for (const auto& [key, values] : plan.older) {
      for (const raft::Bytes& value : values) {
        Line("older", key, std::string(value.view()), /*uncertain=*/true);
      }
    }
    if (plan.older.empty() || ctl_.json()) return;
    std::puts(
        "`older` is a record's value before an interrupted run; `past apply` "
        "does not write it, but `records put` can");
  }

  void Summary(const registry::PlanHeader& header, bool complete) {
    const auto [kind, title] =
        header.reverts != 0     ? std::pair("undo", "undo file")
        : header.continues != 0 ? std::pair("doubtful", "doubtful records")
                                : std::pair("plan", "plan");
    if (ctl_.json()) {
      return PrintJsonObject([&, word = kind](JsonWriter* json) {
        json->Key("registry").Text(header.registry).Key("kind").Text(word);
        json->Key("planned").Unsigned(header.planned.value());
        json->Key("complete").Bool(complete);
        for (const auto& [name, count] : counts_) {
          json->Key(name).Unsigned(count);
        }
      });
    }
    absl::PrintF(
        "%s of %s, planned at revision %d: %d to replace, %d to recreate, %d "
        "to delete\n",
        title, Shown(header.registry), header.planned.value(),
        counts_["replace"], counts_["recreate"], counts_["delete"]);
    if (!complete) {
      std::puts(
          "the file lacks its end: it is a truncated copy, or its `past apply` "
          "was killed or is still running");
    }
  }

 private:
  void Line(const char* action, const std::string& key,
            const std::string& value, bool uncertain) {
    if (ctl_.json()) {
      return PrintJsonObject([&](JsonWriter* json) {
        json->Key("key").Text(key).Key("action").Text(action);
        if (!value.empty()) json->Key("record").Text(value);
        json->Key("uncertain").Bool(uncertain);
      });
    }
    absl::PrintF("%-8s  %s  %s%s\n", action, Shown(key),
                 value.empty() ? "-" : ShownValue(value),
                 uncertain ? "  (uncertain)" : "");
  }

  const Invocation& ctl_;
  // By JSON field.
  std::map<std::string, uint64_t> counts_ = {
      {"replace", 0}, {"recreate", 0}, {"delete", 0}};
};

int RunPastShow(Invocation* ctl) {
  if (auto code = ParseOffline(ctl, 1, 1)) return *code;
  const auto refuse = [ctl](const absl::Status& status) {
    return ctl->Refuse(absl::StrCat("cannot read ", Shown(ctl->word(0)), ": ",
                                    status.message()));
  };
  ShownPlanFile file;
  if (const absl::Status opened = file.Open(ctl->word(0)); !opened.ok()) {
    return refuse(opened);
  }
  PlanPrinter printer(*ctl);
  const absl::StatusOr<registry::UndoPlan> plan = registry::VisitPlan(
      [&file](uint64_t offset, size_t size) -> absl::StatusOr<raft::Bytes> {
        if (!OutputStillWorks()) return absl::CancelledError("no output");
        return file.Read(offset, size);
      },
      [&printer](const auto&... change) { printer.Change(change...); });
  if (!OutputStillWorks()) return kNotPrinted;
  if (!plan.ok()) return refuse(plan.status());
  printer.OlderValues(*plan);
  printer.Summary(plan->header,
                  plan->complete && plan->intact_bytes == file.size());
  return kDone;
}

}  // namespace

const Command kPastShow = {
    .name = "past show",
    .words = "FILE",
    .summary = "print a plan or an undo file with its values",
    .example = "registryctl past show fix.plan",
    .notes = R"(
Each line has the action, the key, and the whole value that `past apply FILE` would write. In an
undo file, `uncertain` marks a record that an interrupted run may never have replaced. An `older`
line has the value before such a run, if the record was then written and restored again; `past
apply` does not write that value. The command needs no cluster.)",
    .run = RunPastShow};

}  // namespace raregistry::tools::registryctl
