// GCC's static runtime calls two functions that are newer than glibc 2.34,
// which Red Hat Enterprise Linux 9 and its relatives use. The linker redirects
// those calls to the definitions in this file (see --wrap in rules.bzl).

#include <dlfcn.h>
#include <link.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <span>

namespace raregistry::portable {

uint32_t RandomNumber() __asm__("__wrap_arc4random");
int FindObject(void* address,
               dl_find_object* result) __asm__("__wrap__dl_find_object");

namespace {

struct Search {
  uintptr_t address = 0;
  uintptr_t unwind_table = 0;
};

// Returns 1, which ends the iteration, if the object contains the address.
int SearchObject(dl_phdr_info* object, size_t /*size*/, void* data) {
  auto* search = static_cast<Search*>(data);
  bool contains = false;
  uintptr_t unwind_table = 0;
  for (const auto& segment : std::span(object->dlpi_phdr, object->dlpi_phnum)) {
    const uintptr_t start = object->dlpi_addr + segment.p_vaddr;
    if (segment.p_type == PT_GNU_EH_FRAME) unwind_table = start;
    if (segment.p_type == PT_LOAD && search->address >= start &&
        search->address - start < segment.p_memsz) {
      contains = true;
    }
  }
  if (!contains) return 0;
  search->unwind_table = unwind_table;
  return 1;
}

}  // namespace

// Replaces arc4random (glibc 2.36), which std::random_device may call.
uint32_t RandomNumber() {
  uint32_t number = 0;
  if (getentropy(&number, sizeof(number)) != 0) std::abort();
  return number;
}

// Replaces _dl_find_object (glibc 2.35). On 64-bit platforms, the exception
// unwinder reads only the address of the unwind table from the result.
int FindObject(void* address, dl_find_object* result) {
  Search search{.address = reinterpret_cast<uintptr_t>(address)};
  if (dl_iterate_phdr(&SearchObject, &search) == 0) return -1;
  *result = {};
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader reports integers.
  result->dlfo_eh_frame = reinterpret_cast<void*>(search.unwind_table);
  return 0;
}

}  // namespace raregistry::portable
