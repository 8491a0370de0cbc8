// HttpLoad counts the requests of a node's HTTP front end, which regularly
// hands it to the NodeMeter and begins a new one.
#ifndef RAREGISTRY_REGISTRY_METERS_HTTP_LOAD_H_
#define RAREGISTRY_REGISTRY_METERS_HTTP_LOAD_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "raregistry/registry/meters/top.pb.h"
#include "registry/meters/ranking.h"

namespace raregistry::registry {

struct HttpLoad {
  uint64_t requests = 0;
  uint64_t refused = 0;  // for lack of connections
  uint64_t failed = 0;   // including all refusals
  uint64_t memory_refusals = 0;
  Ranking clients;  // by address, labeled with the account
  // If present, this replaces the previous list.
  std::optional<std::vector<top::FailingRequests>> failing = std::nullopt;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_HTTP_LOAD_H_
