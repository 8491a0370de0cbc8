#include "tools/cost/meter.h"

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <deque>
#include <new>
#include <utility>

#ifdef RAREGISTRY_SANITIZED
#include <sanitizer/allocator_interface.h>
#endif

namespace raregistry::cost {
namespace {

int64_t blocks = 0;
Account* current = nullptr;

// It is about as large as the allocator's own overhead, and stands for that.
struct alignas(16) Header {
  Account* owner;
  int64_t bytes;
};

Account* SwitchTo(Account* account) {
  if (current != nullptr) current->blocks += blocks;
  blocks = 0;
  return std::exchange(current, account);
}

}  // namespace

Account* NewAccount() {
  static auto* const accounts = new std::deque<Account>;
  return &accounts->emplace_back();
}

Scope::Scope(Account* account) : outer_(SwitchTo(account)) {}
Scope::~Scope() { SwitchTo(outer_); }

}  // namespace raregistry::cost

namespace cost = raregistry::cost;

// NOLINTNEXTLINE(bugprone-reserved-identifier): the compiler calls this name.
extern "C" void __sanitizer_cov_trace_pc() { ++cost::blocks; }

#ifdef RAREGISTRY_SANITIZED
// A sanitizer has its own allocator, whose hook counts the allocated bytes as
// work. Without a header, the bytes that stay in use are unknown.
[[maybe_unused]] static const int kHooks =
    __sanitizer_install_malloc_and_free_hooks(
        [](const volatile void* /*memory*/, size_t size) {
          if (cost::current == nullptr) return;
          cost::current->allocated +=
              static_cast<int64_t>(sizeof(cost::Header) + size);
        },
        [](const volatile void* /*memory*/) {});
#else
// The array and nothrow forms call these.
void* operator new(size_t size) {
  void* const memory = std::malloc(sizeof(cost::Header) + size);
  if (memory == nullptr) std::abort();
  auto* header = new (memory) cost::Header{
      cost::current, static_cast<int64_t>(sizeof(cost::Header) + size)};
  if (cost::Account* owner = header->owner) {
    owner->allocated += header->bytes;
    owner->live += header->bytes;
    owner->peak = std::max(owner->peak, owner->live);
  }
  return header + 1;
}

void operator delete(void* memory) noexcept {
  if (memory == nullptr) return;
  auto* header = static_cast<cost::Header*>(memory) - 1;
  if (header->owner != nullptr) header->owner->live -= header->bytes;
  std::free(header);
}

void operator delete(void* memory, size_t /*size*/) noexcept {
  operator delete(memory);
}
#endif
