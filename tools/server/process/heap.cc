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
  mallopt(M_TOP_PAD, 16 << 20);
  mallopt(M_TRIM_THRESHOLD, kFreeBytesKept);
  mallopt(M_MMAP_THRESHOLD, 32 << 20);  // the most there is
}

// /proc/self/exe is this program, and the C library will read GLIBC_TUNABLES.
//
// Without an interpreter, the program was started through its loader, as in
// `ld-linux-x86-64.so.2 registryd --help`: the loader is what /proc/self/exe
// names, and it would take --help for its own. In secure mode (the file has
// capabilities, say) the C library does not heed the variable, and newer ones
// remove it: the program would start itself anew for ever.
bool MayStartAnew() {
  return getauxval(AT_BASE) != 0 && getauxval(AT_SECURE) == 0;
}

// Starts this program anew, once, with a heap in huge pages, for which the C
// library can be asked in no other way. The state is trees: with small pages
// most steps through one miss the TLB, and a start with 1,000,000 registrations
// takes two and a half times as long. Where GLIBC_TUNABLES is set already, it
// is the operator's (or ours) and stays; if this fails, the pages stay small.
void TakeHugePages(char** argv) {
  constexpr char kTunables[] = "GLIBC_TUNABLES";
  // A turn frees what the next one needs again, for hundreds of commands, and a
  // thread keeps only 7 blocks of a size by default. With more, the allocator's
  // share of a registration falls by a quarter. They take 34 MB at most.
  constexpr char kWanted[] =
      "glibc.malloc.hugetlb=1:glibc.malloc.tcache_count=1024";
  if (std::getenv(kTunables) != nullptr || !MayStartAnew()) return;
  // Not the link itself: `ps` would call the process "exe".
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
