// Faults of the network: partitions, broken connections and degraded links.
#ifndef RAREGISTRY_SIM_FAULTS_NETWORK_FAULTS_H_
#define RAREGISTRY_SIM_FAULTS_NETWORK_FAULTS_H_

#include <cstdint>

#include "sim/faults/fault_facts.h"
#include "sim/world/random.h"

namespace raregistry::sim {

// Nodes whose bit is set in `side` are cut from the others; clients stay where
// they are, and reach both. A plan may overlap several: bridges and rings.
struct Partition {
  static constexpr std::string_view kName = "Partition";
  static constexpr FaultFacts kFacts{
      Family::kNetwork, kNetProfile, kAllOrNothing,
      "Partition side=leader length=1s",
      "The listed nodes are cut off from the other nodes, but clients reach "
      "both sides. `with` adds a node to the side."};
  using Way = sim::Way;
  // Bit kFirstRoleBit + i of `side` stands for the role Victim::kLeader + i.
  static constexpr uint32_t kFirstRoleBit = 16;
  uint32_t side = 0;
  Victim with;           // kLeader or kFollower: this one is added to `side`
  Way way = Way::kBoth;  // seen from `side`
  SimNetwork::Block block = SimNetwork::Block::kHold;
  int64_t length_us = 0;
  // The nodes and roles of `side` and `with` together.
  uint32_t Listed() const;
  // A bit for each node that is cut off.
  uint32_t Resolve(std::optional<uint32_t> leader, uint32_t nodes) const;
  std::string Words(const FaultWords& say) const {
    const uint32_t cut = Resolve(say.leader(), say.nodes());
    if (say.Nodes(~cut).empty()) return FaultWords::kNoLinkCut;
    return say.For(say.Cut(say.Nodes(cut), say.Nodes(~cut), way)) +
           say.Fate(block);
  }
  bool operator==(const Partition& other) const;
  RAREGISTRY_FIELDS(side, with, way, block, length_us)
};

// One directed link holds what comes and then lets it go in a burst.
struct Clog {
  static constexpr std::string_view kName = "Clog";
  static constexpr FaultFacts kFacts{
      Family::kNetwork, kNetProfile, kAllOrNothing,
      "Clog from=n1 to=client0 length=1s",
      "One direction holds its data back, and then delivers it in a burst."};
  Process from = 0;
  Process to = 0;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Cut(say.Who(from), say.Who(to), Way::kOut));
  }
  bool operator==(const Clog&) const = default;
  RAREGISTRY_FIELDS(from, to, length_us)
};

// Every connection between two processes breaks.
struct ResetLink {
  static constexpr std::string_view kName = "ResetLink";
  static constexpr FaultFacts kFacts{
      Family::kNetwork, kNetProfile, kNoTraits, "ResetLink first=n1 second=n2",
      "The open connections break. `reset` says which end notices, and `cut` "
      "breaks them inside a frame."};
  Process first = 0;
  Process second = 0;
  SimNetwork::Reset reset = SimNetwork::Reset::kBoth;
  bool cut = false;
  std::string Words(const FaultWords& say) const {
    using Reset = SimNetwork::Reset;
    std::string text = say.Connections(first, second) +
                       (cut ? " break in the middle of a message" : " break");
    if (reset == Reset::kBoth) return text;
    return text + ", and only " +
           say.Who(reset == Reset::kFirstOnly ? first : second) + " notices";
  }
  bool operator==(const ResetLink&) const = default;
  RAREGISTRY_FIELDS(first, second, reset, cut)
};

// The connections that stand between two processes fall silent; the kernels
// give them up (TCP_USER_TIMEOUT) after `length_us`.
struct BlackHole {
  static constexpr std::string_view kName = "BlackHole";
  static constexpr FaultFacts kFacts{
      Family::kNetwork, kNetProfile, kActsAtOnce,
      "BlackHole first=n1 second=n2 length=1s",
      "The open connections fall silent, and then time out."};
  Process first = 0;
  Process second = 0;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Connections(first, second) + " are silent") +
           ", then time out";
  }
  bool operator==(const BlackHole&) const = default;
  RAREGISTRY_FIELDS(first, second, length_us)
};

// The others see their connections to the victim close, and elect somebody else
// at once; the victim sees nothing, believes that it leads, and goes on to
// serve clients. What the others send it waits until the end.
struct Depose {
  static constexpr std::string_view kName = "Depose";
  static constexpr FaultFacts kFacts{
      Family::kNetwork, kNetProfile,
      kNeedsVictimUpSometime | kNeedsOtherNode | kActsAtOnce,
      "Depose victim=leader length=1s",
      "The other nodes see their connections to the victim close, but the "
      "victim notices nothing."};
  Victim victim;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(
        say.Who(victim) +
        " is disconnected without noticing, and hears no other node");
  }
  bool operator==(const Depose&) const = default;
  RAREGISTRY_FIELDS(victim, length_us)
};

// Every link behaves like `profile` for a while (its delays are added).
struct Weather {
  static constexpr std::string_view kName = "Weather";
  static constexpr FaultFacts kFacts{
      Family::kNetwork, kNetProfile, kNoTraits,
      "Weather profile.drop=10% profile.delay=20ms length=1s",
      "All links get worse. Only frames between nodes are dropped, duplicated "
      "or reordered. `tail` is the probability of a further delay of up to "
      "`tail_us`, and `split` that of a partial read."};
  LinkProfile profile;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For("all links are degraded") + say.Link(profile);
  }
  bool operator==(const Weather&) const = default;
  RAREGISTRY_FIELDS(profile, length_us)
};

// The nodes reach each other along some directed links only. Positions in the
// graph are counted from `first`: position p is node first + p, so that the
// leader can be given any place in it.
struct Topology {
  static constexpr std::string_view kName = "Topology";
  static constexpr FaultFacts kFacts{Family::kNetwork, kNetProfile,
                                     kAllOrNothing,
                                     "Topology cuts=n1>n2,n3>n1 length=1s",
                                     "The listed directions are cut. `first` "
                                     "is needed only if `cuts` is a bit mask."};
  Victim first;
  // Bit 8 * p + q: nothing gets from position p to position q.
  uint64_t cuts = 0;
  SimNetwork::Block block = SimNetwork::Block::kHold;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const;
  bool operator==(const Topology&) const = default;
  RAREGISTRY_FIELDS(first, cuts, block, length_us)
};

// A node is cut off from `peer`, or else from all other nodes and all clients.
struct Isolate {
  static constexpr std::string_view kName = "Isolate";
  static constexpr FaultFacts kFacts{Family::kNetwork, kNetProfile,
                                     kNeedsVictimUpSometime | kAllOrNothing,
                                     "Isolate victim=n2 length=1s",
                                     "The node is cut off from all nodes and "
                                     "clients, or only from the node `peer`."};
  Victim victim;
  std::optional<Victim> peer;
  Way way = Way::kBoth;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Cut(
        say.Who(victim),
        peer ? say.Who(*peer) : "the other nodes and the clients", way));
  }
  bool operator==(const Isolate&) const = default;
  RAREGISTRY_FIELDS(victim, peer, way, length_us)
};

// A proxy that carries only a node's peer connections restarts. They end in
// order, and dials are refused meanwhile, so the node looks killed to its
// peers. Seeds draw this fault only with WorldConfig::lease_only or `proxied`.
// Otherwise an embedding program that another fault delays may lose its names.
struct SidecarRestart {
  static constexpr std::string_view kName = "SidecarRestart";
  static constexpr FaultFacts kFacts{
      Family::kNetwork, kNoProfile, kNeedsVictimUpSometime | kNeedsLeaseOnly,
      "SidecarRestart victim=leader length=1s",
      "A proxy in front of the node closes and refuses its peer connections. "
      "Clients still reach the node."};
  Victim victim;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For("the proxy between " + say.Who(victim) +
                   " and its peers is down");
  }
  bool operator==(const SidecarRestart&) const = default;
  RAREGISTRY_FIELDS(victim, length_us)
};

// Graphs with a name. Position 0 is the one that matters.
enum class Shape : uint8_t {
  kIsolateOne = 0,  // 0 alone, the others whole
  kHalves,          // two sides; 0 on either
  kBridge,          // two sides, and 0 reaches both
  kRing,            // each reaches its two neighbours
  kChain,           // the same, not closed: 0 - 1 - 2
  kStar,            // all reach 0 and are reached by it, nobody another
  kOneWayStar,      // 0 reaches all or all reach 0; nothing else
  kTriangle,        // one link is missing, 0 - 1 (Cloudflare, 2020)
  kOneWayTriangle,  // ... in one direction
  kRandom,          // any directed graph
  kCount,
};
// The cuts of a graph of 3 to 7 nodes; never none. A ring of three is whole, so
// it becomes a chain.
uint64_t CutsOf(Shape shape, uint32_t nodes, Draws* draws);

// One of the paths between two machines fails and is mended. The connections
// that stand between `first` and the victim stall; whoever gives one up and
// dials anew gets through on another path; then what was written to the old
// ones arrives after all, closed or not:
//   client -> n1: command 5, which stalls; the client dials n1 again
//   client -> n1: command 5, answered; command 6, which says that 5 is answered
//   the first connection: command 5, whose answer n1 has forgotten
// The kernels' patience (TCP_USER_TIMEOUT) is longer, or it were a BlackHole.
struct PathStall {
  static constexpr std::string_view kName = "PathStall";
  static constexpr FaultFacts kFacts{
      Family::kNetwork, kNetProfile, kNoTraits,
      "PathStall first=n1 victim=n2 length=1s",
      "The open connections stall, and later deliver their data. New "
      "connections work."};
  Process first = 0;
  Victim victim;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Connections(first, say.Resolve(victim)) + " stall") +
           ", but new connections work";
  }
  bool operator==(const PathStall&) const = default;
  RAREGISTRY_FIELDS(first, victim, length_us)
};

// A node's links to all others are cut and joined again and again. With a
// period near the election timeout it is forgotten and heard in turns.
struct Flap {
  static constexpr std::string_view kName = "Flap";
  static constexpr FaultFacts kFacts{
      Family::kNetwork, kNetProfile, kNeedsVictimUpSometime | kNeedsOtherNode,
      "Flap victim=leader cut=300ms whole=200ms length=1s",
      "The node's links to the other nodes are alternately cut and whole."};
  Victim victim;
  Way way = Way::kBoth;
  SimNetwork::Block block = SimNetwork::Block::kHold;
  int64_t cut_us = 0;
  int64_t whole_us = 0;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Cut(say.Who(victim), say.Others(victim), way) +
                   " during " + say.Time(cut_us) + " of every " +
                   say.Time(cut_us + whole_us) + ",") +
           say.Fate(block);
  }
  bool operator==(const Flap&) const = default;
  RAREGISTRY_FIELDS(victim, way, block, cut_us, whole_us, length_us)
};

// The links between nodes are clogged one by one, in an order drawn from
// `order`, until all are, and then let go one by one in another order.
struct Swizzle {
  static constexpr std::string_view kName = "Swizzle";
  static constexpr FaultFacts kFacts{
      Family::kNetwork, kNetProfile, kNeedsOtherNode, "Swizzle length=1s",
      "The links between nodes are blocked one by one, and reopened in another "
      "order. `order` is the seed of these orders."};
  uint64_t order = 0;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return "the links between " + say.Nodes(~0U) +
           " are blocked one by one, then reopened, within " + say.Length();
  }
  bool operator==(const Swizzle&) const = default;
  RAREGISTRY_FIELDS(order, length_us)
};

// All links of one node, to it and from it, behave like `profile` for a while.
struct NodeWeather {
  static constexpr std::string_view kName = "NodeWeather";
  static constexpr FaultFacts kFacts{
      Family::kNetwork, kNetProfile, kNeedsVictimUpSometime,
      "NodeWeather victim=n2 profile.bytes_per_second=50000 length=1s",
      "This is Weather for the links of one node."};
  Victim victim;
  LinkProfile profile;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For("the links of " + say.Who(victim) + " are degraded") +
           say.Link(profile);
  }
  bool operator==(const NodeWeather&) const = default;
  RAREGISTRY_FIELDS(victim, profile, length_us)
};

// The position of an alternative in raft::Message.
enum class MessageType : uint8_t {};
std::string_view ToString(MessageType type);

struct Intercept {
  static constexpr std::string_view kName = "Intercept";
  static constexpr FaultFacts kFacts{
      Family::kNetwork, kNetProfile, kNoTraits,
      "Intercept type=Heartbeat from=leader to=follower length=1s",
      "The Raft messages of one type that one node sends to another are held "
      "back until the end, or lost. Other messages overtake them."};
  MessageType type = {};
  Victim from;
  Victim to;
  SimNetwork::Block block = SimNetwork::Block::kHold;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(
        "each " + std::string(ToString(type)) + " from " + say.Who(from) +
        " to " + say.Who(to) +
        (block == SimNetwork::Block::kLose ? " is lost" : " is held back"));
  }
  bool operator==(const Intercept&) const = default;
  RAREGISTRY_FIELDS(type, from, to, block, length_us)
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_FAULTS_NETWORK_FAULTS_H_
