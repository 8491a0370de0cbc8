#include "net/library/protobuf_check.h"

#include <dlfcn.h>
#include <google/protobuf/message_lite.h>
#include <google/protobuf/stubs/common.h>

#include <string_view>

#include "net/runtime/linked_symbols.h"

namespace raregistry::net {
namespace {

using google::protobuf::MessageLite;

// Returns ".so.32" for libprotobuf.so.32 and libprotobuf-lite.so.32, and
// nothing for a file into which Protobuf was linked statically.
std::string_view ProtobufVersionOf(const Dl_info& symbol) {
  std::string_view name = symbol.dli_fname;
  name.remove_prefix(name.rfind('/') + 1);
  const size_t version = name.find(".so.");
  const bool shared = name.starts_with("libprotobuf") && version != name.npos;
  return shared ? name.substr(version) : "";
}

// Returns the definition of `symbol` in this library's own dependencies.
Dl_info OwnDefinitionOf(const Dl_info& symbol) {
  void* self =
      dlopen(SymbolOf(&OwnDefinitionOf).dli_fname, RTLD_LAZY | RTLD_NOLOAD);
  if (self == nullptr) return symbol;
  void* own = dlsym(self, symbol.dli_sname);
  dlclose(self);
  return own == nullptr ? symbol : SymbolOf(own);
}

// A static copy has no version number, but lacks a function that has changed.
// ParseFromString changed in release 22. Since then, its overload for a Cord
// names the release of Abseil.
Dl_info ReleaseSpecificSymbol() {
#if GOOGLE_PROTOBUF_VERSION < 6030000
  return SymbolOf(&MessageLite::ParseFromString);
#else
  return SymbolOf<bool (MessageLite::*)(const absl::Cord&)>(
      &MessageLite::ParseFromString);
#endif
}

}  // namespace

std::string WhyProtobufIsUnusable() {
  // Every release has this function.
  const Dl_info bound = SymbolOf(&MessageLite::ParseFromArray);
  if (bound.dli_sname == nullptr) return "";  // Not linked dynamically.
  const std::string_view version = ProtobufVersionOf(bound);
  const bool compatible =
      version.empty() ? !InDifferentFiles(bound, ReleaseSpecificSymbol())
                      : version == ProtobufVersionOf(OwnDefinitionOf(bound));
  return compatible ? "" : IncompatibleLibraryMessage("Protobuf", bound);
}

}  // namespace raregistry::net
