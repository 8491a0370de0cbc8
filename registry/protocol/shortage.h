// Whether the disk or the memory has caused a kNoSpace with the detail
// kDiskFull. That detail is frozen, so a node states the cause in
// Failure::short_of.
//
// Inside a program, many types carry only an error and its detail. Client can
// therefore append the cause to the detail. The cause is taken off again
// wherever a detail leaves the program: JSON and the responses of hosts have a
// field `short_of` for it, and stored errors omit it.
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
