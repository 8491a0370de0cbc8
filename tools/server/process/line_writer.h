// Lines for standard error and output, whose reader may stop reading.
#ifndef RAREGISTRY_TOOLS_SERVER_PROCESS_LINE_WRITER_H_
#define RAREGISTRY_TOOLS_SERVER_PROCESS_LINE_WRITER_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>

namespace raregistry::tools {

// Writes on a thread of its own, so that nobody else ever waits for the reader:
//   a supervisor reads a node's log through a pipe, and hangs; the pipe is
//   full; another member restarts, and the node writes a line about it the
//   write never returns, and the node answers nobody
// Lines that find the queue full are lost, and counted in the next one.
class LineWriter {
 public:
  static constexpr size_t kLinesMax = 1000;

  // `fd` must stay open. `on_error` hears of the first write that fails, on the
  // writer's thread; from then on lines go nowhere.
  explicit LineWriter(int fd,
                      std::function<void(int error)> on_error = nullptr);
  LineWriter(const LineWriter&) = delete;
  LineWriter& operator=(const LineWriter&) = delete;
  // Does not wait: whoever cares for the last lines calls Drain before.
  ~LineWriter();

  // `line` ends with a newline. Any thread.
  void Write(std::string line);

  // True if all lines are written, or found to be in vain, within `patience`.
  bool Drain(std::chrono::milliseconds patience);

 private:
  struct Shared;
  static void Run(const std::shared_ptr<Shared>& shared);

  // With the thread, which lives on while its write hangs.
  const std::shared_ptr<Shared> shared_;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_PROCESS_LINE_WRITER_H_
