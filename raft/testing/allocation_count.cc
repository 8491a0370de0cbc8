#include "raft/testing/allocation_count.h"

#include <cstddef>
#include <cstdlib>
#include <new>

namespace {

raregistry::raft::AllocationCount count;

}  // namespace

namespace raregistry::raft {

AllocationCount Allocations() { return count; }

}  // namespace raregistry::raft

// The forms for arrays come to these. A sanitizer would not forward `nothrow`.
void* operator new(size_t bytes) {
  ++count.allocations;
  count.bytes += bytes;
  void* memory = std::malloc(bytes);
  if (memory == nullptr) std::abort();
  return memory;
}
void* operator new(size_t bytes, const std::nothrow_t& /*tag*/) noexcept {
  return operator new(bytes);
}
void operator delete(void* memory) noexcept { std::free(memory); }
void operator delete(void* memory, size_t) noexcept { std::free(memory); }
