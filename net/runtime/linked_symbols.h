// Finds out where the dynamic linker has bound this library's calls.
//
// The first definition of a symbol in the process wins. If the application has
// another release of one of our dependencies, some calls reach that release and
// the others reach ours, which crashes.
#ifndef RAREGISTRY_NET_RUNTIME_LINKED_SYMBOLS_H_
#define RAREGISTRY_NET_RUNTIME_LINKED_SYMBOLS_H_

#include <dlfcn.h>
#include <link.h>

#include <cstring>
#include <string>

namespace raregistry::net {

// Takes a function, or a member function that is not virtual. A pointer to the
// latter begins with its address. `dli_sname` is null if the definition is
// unknown, as it is after static linking.
template <typename Function>
Dl_info SymbolOf(Function function) {
  void* address = nullptr;
  std::memcpy(&address, &function, sizeof(address));
  Dl_info symbol = {};
  void* entry = nullptr;
  if (dladdr1(address, &symbol, &entry, RTLD_DL_SYMENT) == 0) {
    return {.dli_fname = ""};
  }
  // An executable without -fPIE has a stub for each function whose address it
  // takes.
  if (entry != nullptr &&
      static_cast<ElfW(Sym)*>(entry)->st_shndx == SHN_UNDEF) {
    symbol.dli_sname = nullptr;
  }
  return symbol;
}

inline bool InDifferentFiles(const Dl_info& a, const Dl_info& b) {
  return a.dli_sname != nullptr && b.dli_sname != nullptr &&
         a.dli_fbase != b.dli_fbase;
}

inline std::string IncompatibleLibraryMessage(const std::string& library,
                                              const Dl_info& symbol) {
  return "this program has its own " + library + " (in " + symbol.dli_fname +
         "), which is incompatible with libraregistry. Link the isolated "
         "library instead (CMake: raregistry::isolated, pkg-config: "
         "raregistry-isolated). The release archive includes it";
}

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_RUNTIME_LINKED_SYMBOLS_H_
