// Journal collects what the page shows besides the nodes, in the format of
// `raregistry-replay --notes`.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_JOURNAL_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_JOURNAL_H_

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "tools/app_simulation/kernel/scheduler.h"

namespace raregistry::tools::app {

class Journal {
 public:
  explicit Journal(const Scheduler* scheduler) : scheduler_(scheduler) {}

  // `kind` is "fault" or "violation".
  void Note(std::string_view kind, std::string_view text, int64_t length = 0);
  // A span is a bar in the row of a program. `key` identifies it until it ends.
  void Begin(const void* key, const Process* process, std::string text);
  void End(const void* key, std::string_view result, bool ok);
  void EndAllOf(const Process* process, std::string_view result, bool ok);
  // Ends the remaining spans as "open", and returns the text of the file.
  std::string Finish();

 private:
  struct Span {
    const void* key;
    const Process* process;
    int64_t begin;
    std::string text;
  };

  void Write(const Span& span, std::string_view result, bool ok);

  const Scheduler* const scheduler_;
  std::deque<Span> open_;
  std::string notes_;
  std::deque<std::string> spans_;  // only the latest, as on the page
};

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_JOURNAL_H_
