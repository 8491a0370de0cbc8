// Faults of the clients that send a scenario's operations.
#ifndef RAREGISTRY_SIM_FAULTS_CLIENT_FAULTS_H_
#define RAREGISTRY_SIM_FAULTS_CLIENT_FAULTS_H_

#include "sim/faults/fault_facts.h"

namespace raregistry::sim {

// A client's process dies; another life of it begins later.
struct ClientCrash {
  static constexpr std::string_view kName = "ClientCrash";
  static constexpr FaultFacts kFacts{
      Family::kClient, kProcessProfile, kNeedsClientUp | kAllOrNothing,
      "ClientCrash client=0 length=1s",
      "The client dies, and later starts again with a new session."};
  uint32_t client = 0;
  int64_t down_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.Down(say.Client(client) + " crashes");
  }
  bool operator==(const ClientCrash&) const = default;
  RAREGISTRY_FIELDS(client, down_us)
};

struct ClientPause {
  static constexpr std::string_view kName = "ClientPause";
  static constexpr FaultFacts kFacts{
      Family::kClient, kClockProfile, kNeedsClientUp | kEndsByItself,
      "ClientPause client=0 length=1s", "The client is frozen."};
  uint32_t client = 0;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Client(client) + " is frozen");
  }
  bool operator==(const ClientPause&) const = default;
  RAREGISTRY_FIELDS(client, length_us)
};

// A client is cut off from the members whose bit is set. What is sent waits, as
// a client's bytes always do.
struct ClientCut {
  static constexpr std::string_view kName = "ClientCut";
  static constexpr FaultFacts kFacts{
      Family::kClient, kNetProfile, kMayHitPrograms | kAllOrNothing,
      "ClientCut client=0 members=n1,n2 length=1s",
      "The client cannot reach the listed nodes. With `refuse`, its "
      "connections are refused instead of silent."};
  uint32_t client = 0;
  uint32_t members = 0;
  Way way = Way::kBoth;  // seen from the client
  int64_t length_us = 0;
  // Instead, its connections are reset and its dials refused, whatever `way`
  // is.
  bool refuse = false;
  std::string Words(const FaultWords& say) const {
    if (say.Nodes(members).empty()) return FaultWords::kNoLinkCut;
    if (refuse) {
      return say.For(say.LinkedClient(client) + " is refused by " +
                     say.Nodes(members));
    }
    return say.For(say.Cut(say.LinkedClient(client), say.Nodes(members), way));
  }
  bool operator==(const ClientCut&) const = default;
  RAREGISTRY_FIELDS(client, members, way, length_us, refuse)
};

// A client goes on to ask, but reads nothing from its sockets: what members
// send it queues there, and is theirs to bound.
struct SlowReader {
  static constexpr std::string_view kName = "SlowReader";
  static constexpr FaultFacts kFacts{
      Family::kClient, kNetProfile, kNoTraits, "SlowReader client=0 length=1s",
      "The client sends requests, but reads no responses."};
  uint32_t client = 0;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Client(client) + " reads no responses");
  }
  bool operator==(const SlowReader&) const = default;
  RAREGISTRY_FIELDS(client, length_us)
};
// All clients stop at once. If it is for long, their sessions end together.
struct ClientsAway {
  static constexpr std::string_view kName = "ClientsAway";
  static constexpr FaultFacts kFacts{
      Family::kClient, kProcessProfile, kNeedsAnyClientUp | kEndsByItself,
      "ClientsAway length=1s", "All clients are frozen."};
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For("all clients are frozen");
  }
  bool operator==(const ClientsAway&) const = default;
  RAREGISTRY_FIELDS(length_us)
};
// A client's connections break again and again, and it goes from member to
// member.
struct ClientHop {
  static constexpr std::string_view kName = "ClientHop";
  static constexpr FaultFacts kFacts{
      Family::kClient, kNetProfile, kActsAtOnce,
      "ClientHop client=0 gap=100ms length=1s",
      "The client's connections break at intervals of `gap`."};
  uint32_t client = 0;
  int64_t gap_us = 0;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Client(client) + " loses its connections every " +
                   say.Time(gap_us));
  }
  bool operator==(const ClientHop&) const = default;
  RAREGISTRY_FIELDS(client, gap_us, length_us)
};
// A proxy that carries a living client's connections, to nodes and to other
// programs, restarts. The connections end in order, and dials from and to the
// client are refused meanwhile, so the client looks killed.
struct ProxyRestart {
  static constexpr std::string_view kName = "ProxyRestart";
  static constexpr FaultFacts kFacts{
      Family::kClient, kNoProfile, kNeedsLeaseOnly | kMayHitPrograms,
      "ProxyRestart client=0 length=1s",
      "A proxy closes and refuses the connections of the living client. The "
      "bits of `spared` select connections that stay open. Unless the scenario "
      "has `config proxied=yes` or `lease_only=yes`, the client can lose its "
      "names."};
  uint32_t client = 0;
  // Bit i: the client's i-th oldest connection, modulo 32, stays open.
  uint32_t spared = 0;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For("the proxy of " + say.LinkedClient(client) + " is down");
  }
  bool operator==(const ProxyRestart&) const = default;
  RAREGISTRY_FIELDS(client, spared, length_us)
};

// A client's clock jumps ahead, and then runs at another rate for a while.
struct ClientClock {
  static constexpr std::string_view kName = "ClientClock";
  static constexpr FaultFacts kFacts{
      Family::kClient, kClockProfile, kSetsOwnSetting,
      "ClientClock client=0 ahead=1s wild_ppm=50% length=1s",
      "The client's clock jumps ahead, and then runs fast or slow."};
  uint32_t client = 0;
  int64_t ahead_us = 0;
  int64_t wild_ppm = 0;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For("the clock of " + say.Client(client) +
                   (ahead_us == 0
                        ? ""
                        : " jumps ahead by " + say.Time(ahead_us) + " and") +
                   say.Rate(wild_ppm));
  }
  bool operator==(const ClientClock&) const = default;
  RAREGISTRY_FIELDS(client, ahead_us, wild_ppm, length_us)
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_FAULTS_CLIENT_FAULTS_H_
