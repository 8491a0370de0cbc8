// The decisions of a raregistry::Member, as pure functions: whether this
// machine has a node, and with which configuration.
#ifndef RAREGISTRY_NET_MEMBER_PLAN_H_
#define RAREGISTRY_NET_MEMBER_PLAN_H_

#include <cstdint>
#include <string>
#include <vector>

#include "net/config/registryd_config.h"
#include "raft/base/types.h"

namespace raregistry::net {

// A formatted directory node-* in `data_home`, on a disk of this machine.
struct NodeDirectory {
  std::string path;
  std::string host_name;  // of the machine that ran it last; empty: unknown
};

// The inputs of PlanMember: the settings, and facts about this machine.
struct MemberFacts {
  RegistrydConfig config;      // as read, without the defaults of a Member
  std::string memory_cluster;  // the cluster setting, if it is "memory:NAME"
  bool has_file = false;       // a configuration file was read
  std::vector<std::string> endpoints;  // of RAREGISTRY_ENDPOINTS
  std::vector<std::string> variables;  // names of RAREGISTRY_* that have values
  bool cluster_variable_empty = false;  // RAREGISTRY_CLUSTER is set to ""
  bool other_member = false;  // this process has another Member with a cluster
  std::string host_name;
  std::vector<std::string> own_hosts;
  bool names_resolved = false;  // `own_hosts` includes aliases
  raft::NodeId formatted_node;  // of `config.data_dir`, if that is formatted
  std::string data_home;        // empty: the user has no home directory
  std::vector<NodeDirectory> node_directories;
  std::string development_dir;
  uint64_t memory_bytes = 0;  // that the process may use
};

enum class MemberRole : uint8_t {
  kNode,     // runs the node whenever it holds the lock of the data directory
  kResolve,  // undecided until the host names of the cluster are resolved
  kClient,   // this machine has no node
  kMemory,   // keeps a cluster in memory alive
  kRefused,  // the settings are wrong
};

struct MemberPlan {
  MemberRole role = MemberRole::kRefused;
  std::string reason = {};         // of kClient and kRefused
  RegistrydConfig config = {};     // of kNode: complete and valid
  bool development = false;        // of kNode: no cluster was configured
  bool default_directory = false;  // of kNode: `data_dir` is a node-*
  // Of kNode: RAREGISTRY_ENDPOINTS names only addresses outside the cluster.
  bool endpoints_elsewhere = false;
  // For kClient: uses the other Member's endpoints.
  bool follows_member = false;
  // For kClient: the machine may still get an address that `cluster` lists.
  bool unlisted = false;
  // For kNode: why the clients must not use `endpoints`. Usually empty.
  std::string client_refusal = {};
  std::vector<std::string> warnings = {};
  // For clients: this machine's node first, then the others.
  std::vector<std::string> endpoints = {};
};

MemberPlan PlanMember(const MemberFacts& facts);

// The message of a plan with kRefused.
std::string RefusalOf(const MemberPlan& plan);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_MEMBER_PLAN_H_
