// Collects what PlanMember needs from the options, the environment and the
// machine.
#ifndef RAREGISTRY_NET_MEMBER_FACTS_H_
#define RAREGISTRY_NET_MEMBER_FACTS_H_

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "net/config/sources.h"
#include "net/member/plan.h"

namespace raregistry::net {

struct MemberSources {
  std::map<std::string, std::string> options;  // by key
  std::string file;                            // empty: none is given
  Environment environment;
  // See MemberFacts.
  std::vector<std::string> endpoints;
  bool cluster_variable_empty = false;
  bool other_member = false;
  std::string default_log_level = "info";
};

// Reads the configuration file and the identity of the data directory, and
// resolves no name. InvalidArgument names the setting that is wrong.
absl::StatusOr<MemberFacts> ReadMemberFacts(MemberSources sources);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_MEMBER_FACTS_H_
