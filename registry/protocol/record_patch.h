// A patch describes a record's new value in terms of its stored value, so that
// a small change to a large state makes a small log entry.
//
// FORMAT: the size of the result, and then pieces until the patch ends. A piece
// is a length, so many new bytes, and the length and offset of a range to copy
// from the stored value. All numbers are Protobuf varints.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_RECORD_PATCH_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_RECORD_PATCH_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace raregistry::registry {

// Returns nullopt unless the patch is at most half as large as `next`.
std::optional<std::string> MakePatch(std::string_view base,
                                     std::string_view next);
// Returns nullopt if the patch is malformed, or its result is no valid record.
std::optional<std::string> ApplyPatch(std::string_view base,
                                      std::string_view patch);
// New bytes at an offset of the stored value. They point into the patch.
struct Overwrite {
  size_t offset = 0;
  std::string_view bytes;
};
// Returns nullopt unless the patch is valid and moves nothing. The offsets
// refer to the value after it is resized to PatchedSize.
std::optional<std::vector<Overwrite>> OverwritesOf(size_t base_size,
                                                   std::string_view patch);
// The size of the result, as the patch claims it.
size_t PatchedSize(std::string_view patch);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_RECORD_PATCH_H_
