// Faults of clients, beside those of any process.
#ifndef RAREGISTRY_SIM_FAULTS_CLIENT_FAULTS_H_
#define RAREGISTRY_SIM_FAULTS_CLIENT_FAULTS_H_

#include <cstdint>
#include <string_view>

#include "raft/base/fields.h"

namespace raregistry::sim {

// A client goes on to ask, but reads nothing from its sockets: what members
// send it queues there, and is theirs to bound.
struct SlowReader {
  static constexpr std::string_view kName = "SlowReader";
  uint32_t client = 0;
  int64_t length_us = 0;
  bool operator==(const SlowReader&) const = default;
  RAREGISTRY_FIELDS(client, length_us)
};
// All clients stop at once. If it is for long, their sessions end together.
struct ClientsAway {
  static constexpr std::string_view kName = "ClientsAway";
  int64_t length_us = 0;
  bool operator==(const ClientsAway&) const = default;
  RAREGISTRY_FIELDS(length_us)
};
// A client's connections break again and again, and it goes from member to
// member.
struct ClientHop {
  static constexpr std::string_view kName = "ClientHop";
  uint32_t client = 0;
  int64_t gap_us = 0;
  int64_t length_us = 0;
  bool operator==(const ClientHop&) const = default;
  RAREGISTRY_FIELDS(client, gap_us, length_us)
};
// A proxy that carries a living client's connections, to nodes and to other
// programs, restarts. The connections end in order, and dials from and to the
// client are refused meanwhile, so the client looks killed.
struct ProxyRestart {
  static constexpr std::string_view kName = "ProxyRestart";
  uint32_t client = 0;
  // Bit i: the client's i-th oldest connection, modulo 32, stays open.
  uint32_t spared = 0;
  int64_t length_us = 0;
  bool operator==(const ProxyRestart&) const = default;
  RAREGISTRY_FIELDS(client, spared, length_us)
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_FAULTS_CLIENT_FAULTS_H_
