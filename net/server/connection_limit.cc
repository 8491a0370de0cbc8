#include "net/server/connection_limit.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace raregistry::net {
namespace {

// For the Raft log, snapshots and peers.
constexpr size_t kOwnDescriptors = 384;
constexpr size_t kReserveMax = 128;
// Connections may take an eighth of the memory limit. With TLS, an idle one
// needs about this much.
constexpr uint64_t kConnectionBytes = 32 << 10;
constexpr uint64_t kMemoryPart = 8;
// Releases before 1.5 accepted so many with any memory limit.
constexpr size_t kByMemoryMin = 10'000;

}  // namespace

size_t ConnectionsThatFit(uint64_t memory) {
  return memory / kMemoryPart / kConnectionBytes;
}

ConnectionLimit ChooseConnectionLimit(const ConnectionResources& resources) {
  const size_t usable = resources.descriptors / (resources.embedded ? 2 : 1);
  const size_t own = std::min(kOwnDescriptors, usable * 3 / 8);
  ConnectionLimit limit{.reserve = std::min(kReserveMax, usable / 8)};
  const size_t by_descriptors = usable - own - limit.reserve;
  const size_t by_memory =
      std::max(ConnectionsThatFit(resources.memory), kByMemoryMin);
  const size_t wanted = resources.setting > 0 ? resources.setting : by_memory;
  limit.programs = std::max<size_t>(std::min(wanted, by_descriptors), 1);
  limit.http = std::min(wanted, std::max(by_descriptors / 2, kByMemoryMin));
  if (!resources.embedded) {
    limit.client_descriptor_max = usable - own / 4;
    limit.http_descriptor_max = limit.client_descriptor_max - limit.reserve;
  }
  if (by_descriptors < wanted) {
    limit.text =
        absl::StrCat("the node's limit of ", resources.descriptors,
                     " file descriptors allows ", limit.programs,
                     "; raise it with `ulimit -n` or systemd's LimitNOFILE=");
  } else if (resources.setting > 0) {
    limit.text = absl::StrCat("the node's setting max_connections is ", wanted);
  } else {
    limit.text = absl::StrCat("the node's memory limit allows ", wanted,
                              "; raise memory_mib or max_connections");
  }
  return limit;
}

}  // namespace raregistry::net
