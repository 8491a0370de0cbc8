// Whether the disk or the memory has caused a kNoSpace with the detail
// kDiskFull. That detail is frozen, so a node states the cause in
// Failure::short_of.
//
// Inside a program, many types carry only an error and its detail. Client
// therefore appends the cause to the detail. Code that writes a detail as JSON
// takes the cause off again, and writes it as the field `short_of`.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_SHORTAGE_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_SHORTAGE_H_

#include <cstdint>
#include <string>
#include <string_view>

namespace raregistry::registry {

// FORMAT: the numbers are part of the wire protocol.
enum class Shortage : uint8_t {
  kUnknown = 0,  // The error has another cause, or the leader is before 1.7.
  kDisk = 1,     // of the leader
  kMemory = 2,   // of a voter, while the leader's disk has room
};

// Replaces the detail kDiskFull if an earlier attempt may have taken effect.
inline constexpr std::string_view kDiskOrMemoryFull =
    "the leader's disk is full, or a member's memory";

// "disk" or "memory". Empty for kUnknown.
std::string_view ToString(Shortage shortage);
void AppendShortage(Shortage shortage, std::string* detail);
// Removes what AppendShortage has appended, and returns it.
Shortage TakeShortage(std::string_view* detail);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_SHORTAGE_H_
