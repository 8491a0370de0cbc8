#include "net/runtime/inherited.h"

#include <pthread.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>

namespace raregistry::net {
namespace {

// A bit for each descriptor. The default limit of a process is 1,024, and few
// raise it beyond this; higher ones stay open in the child.
constexpr int kDescriptorsMax = 1 << 16;
constexpr int kBits = 64;
std::array<std::atomic<uint64_t>, kDescriptorsMax / kBits> open;

// Runs in the child, where a lock may be held forever, so this function may
// only make system calls.
void CloseAll() {
  for (size_t i = 0; i < open.size(); ++i) {
    for (uint64_t bits = open[i].exchange(0); bits != 0; bits &= bits - 1) {
      close(static_cast<int>(i) * kBits + std::countr_zero(bits));
    }
  }
}

uint64_t BitOf(int descriptor) { return uint64_t{1} << (descriptor % kBits); }

}  // namespace

void CloseInForkedChild(int descriptor) {
  static const int watched = pthread_atfork(nullptr, nullptr, &CloseAll);
  static_cast<void>(watched);
  if (descriptor < 0 || descriptor >= kDescriptorsMax) return;
  open[descriptor / kBits].fetch_or(BitOf(descriptor));
}

void LeaveToForkedChild(int descriptor) {
  if (descriptor < 0 || descriptor >= kDescriptorsMax) return;
  open[descriptor / kBits].fetch_and(~BitOf(descriptor));
}

}  // namespace raregistry::net
