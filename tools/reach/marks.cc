// Marks each basic block that runs in the file $REACH_FILE, at the offset that
// the block has in the program. The mapping is shared, so the simulator's
// forked and sealed workers write to it without a system call.
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstdlib>

// NOLINTNEXTLINE(bugprone-reserved-identifier): the linker defines these names.
extern "C" char __executable_start, etext;

namespace {

char* marks = nullptr;

__attribute__((constructor(101))) void MapMarks() {
  const char* const path = std::getenv("REACH_FILE");
  if (path == nullptr) return;
  const off_t size = &etext - &__executable_start;
  const int file = open(path, O_RDWR | O_CREAT, 0644);
  if (file < 0 || ftruncate(file, size) != 0) std::abort();
  void* const map =
      mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (map == MAP_FAILED) std::abort();
  close(file);
  marks = static_cast<char*>(map);
}

}  // namespace

// NOLINTNEXTLINE(bugprone-reserved-identifier): the compiler calls this name.
extern "C" void __sanitizer_cov_trace_pc() {
  // Protobuf's initializers run instrumented templates before MapMarks.
  if (marks == nullptr) return;
  char& mark = marks[static_cast<char*>(__builtin_return_address(0)) -
                     &__executable_start];
  if (mark == 0) mark = 1;  // Reading keeps the cache line shared.
}
