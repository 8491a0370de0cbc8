#include "registry/protocol/shortage.h"

namespace raregistry::registry {
namespace {

constexpr std::string_view kDiskSuffix = " (short of disk space)";
constexpr std::string_view kMemorySuffix = " (short of memory)";

std::string_view SuffixOf(Shortage shortage) {
  return shortage == Shortage::kDisk ? kDiskSuffix : kMemorySuffix;
}

}  // namespace

std::string_view ToString(Shortage shortage) {
  if (shortage == Shortage::kUnknown) return "";
  return shortage == Shortage::kDisk ? "disk" : "memory";
}

void AppendShortage(Shortage shortage, std::string* detail) {
  if (shortage != Shortage::kUnknown) *detail += SuffixOf(shortage);
}

Shortage TakeShortage(std::string_view* detail) {
  for (const Shortage shortage : {Shortage::kDisk, Shortage::kMemory}) {
    if (!detail->ends_with(SuffixOf(shortage))) continue;
    detail->remove_suffix(SuffixOf(shortage).size());
    return shortage;
  }
  return Shortage::kUnknown;
}

}  // namespace raregistry::registry
