#include "tools/server/process/heap.h"

#include <malloc.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <system_error>

namespace raregistry::tools {
namespace {

constexpr int kFreeBytesKept = 64 << 20;

// A heap that grows, and gives back, in large steps. In the small steps that
// are the default the kernel clears the same pages again and again: a quarter
// of its share in a start with 1,000,000 registrations.
void KeepHeap() {
  // All threads share the heap. With heaps of their own, each would occupy a
  // huge page, and the thread that loads the leader's snapshot could not use
  // the memory that an earlier state and its Raft log have left free.
  mallopt(M_ARENA_MAX, 1);
  mallopt(M_TOP_PAD, 16 << 20);
  mallopt(M_TRIM_THRESHOLD, kFreeBytesKept);
  // The buffer in which a start reads the Raft log goes back to the system.
  mallopt(M_MMAP_THRESHOLD, 12 << 20);
}

// Whether /proc/self/exe is this program, and the C library will read
// GLIBC_TUNABLES.
//
// Without an interpreter, the program was started through its loader, as in
// `ld-linux-x86-64.so.2 registryd --help`. /proc/self/exe then names the
// loader, which would interpret --help itself. In secure mode, for example if
// the file has capabilities, the C library ignores the variable. Newer versions
// also remove it, so the program would restart itself forever.
bool MayStartAnew() {
  return getauxval(AT_BASE) != 0 && getauxval(AT_SECURE) == 0;
}

// Restarts this program once with a heap in huge pages, which the C library
// offers in no other way. The state consists of trees. With small pages, most
// steps through a tree miss the TLB, and a start with 1,000,000 registrations
// takes two and a half times as long. An existing GLIBC_TUNABLES comes from the
// operator or from this function, and stays unchanged. If the restart fails,
// the pages stay small.
void TakeHugePages(char** argv) {
  constexpr char kTunables[] = "GLIBC_TUNABLES";
  // A turn frees what the next one needs again, for hundreds of commands, and a
  // thread keeps only 7 blocks of a size by default. With more, the allocator's
  // share of a registration falls by a quarter. They take 34 MB at most.
  constexpr char kWanted[] =
      "glibc.malloc.hugetlb=1:glibc.malloc.tcache_count=1024";
  if (std::getenv(kTunables) != nullptr || !MayStartAnew()) return;
  // Resolve the link, or `ps` would call the process "exe".
  std::error_code error;
  const std::filesystem::path program =
      std::filesystem::read_symlink("/proc/self/exe", error);
  if (error || setenv(kTunables, kWanted, 1) != 0) return;
  // The caller holds the stop signals, which would find no handler after this.
  execv(program.c_str(), argv);
}

uintptr_t huge_heap_begin = 0;  // 0: the heap does not ask for huge pages

void AdviseHeap(int advice) {
  const auto page = static_cast<uintptr_t>(sysconf(_SC_PAGESIZE));
  auto* const end = static_cast<char*>(sbrk(0));
  const uintptr_t begin = (huge_heap_begin + page - 1) / page * page;
  if (begin == 0 || begin >= reinterpret_cast<uintptr_t>(end)) return;
  const uintptr_t size = reinterpret_cast<uintptr_t>(end) - begin;
  madvise(end - size, size, advice);
}

}  // namespace

void SetUpHeap(char** argv) {
  TakeHugePages(argv);
  KeepHeap();
  const char* const tunables = std::getenv("GLIBC_TUNABLES");
  if (tunables != nullptr && std::strstr(tunables, "hugetlb=1") != nullptr) {
    huge_heap_begin = reinterpret_cast<uintptr_t>(sbrk(0));
  }
}

void GiveBackFreeHeap() {
  if (mallinfo2().fordblks >= kFreeBytesKept) malloc_trim(0);
}

void TrimIdleHeap() {
  const struct mallinfo2 heap = mallinfo2();
  if (heap.fordblks < kFreeBytesKept / 8) return;
  AdviseHeap(MADV_NOHUGEPAGE);
  malloc_trim(0);
}

void ResumeHugePages() { AdviseHeap(MADV_HUGEPAGE); }

}  // namespace raregistry::tools
