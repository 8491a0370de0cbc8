// LineQueue owns the lines of an import from reading until the response. It
// reuses their memory, and their addresses are stable.
#ifndef RAREGISTRY_TOOLS_CTL_IMPORT_LINE_QUEUE_H_
#define RAREGISTRY_TOOLS_CTL_IMPORT_LINE_QUEUE_H_

#include <cstddef>
#include <deque>
#include <vector>

#include "raft/base/types.h"
#include "tools/ctl/import/json_file.h"

namespace raregistry::tools::registryctl {

struct PendingLine {
  NumberedLine source;
  raft::Time begun;  // of its latest request
};

class LineQueue {
 public:
  // The result may still hold an earlier line.
  PendingLine* Allocate() {
    if (free_.empty()) return &all_.emplace_back();
    PendingLine* line = free_.back();
    free_.pop_back();
    return line;
  }
  void Release(PendingLine* line) { free_.push_back(line); }

  // The lines that have been read but not sent.
  size_t size() const { return unsent_.size(); }
  void Push(PendingLine* line) { unsent_.push_back(line); }
  PendingLine* Pop() {
    PendingLine* line = unsent_.front();
    unsent_.pop_front();
    return line;
  }

 private:
  std::deque<PendingLine> all_;
  std::vector<PendingLine*> free_;
  std::deque<PendingLine*> unsent_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_IMPORT_LINE_QUEUE_H_
