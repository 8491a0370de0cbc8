// How `registryctl lock` lets its command write the lock's record. The cluster
// accepts a token only in the holder's session, so the command also needs that
// session's nonce.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_ENCLOSING_LOCK_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_ENCLOSING_LOCK_H_

#include <cstdint>
#include <string>
#include <vector>

namespace raregistry::tools::registryctl {

struct EnclosingLock {
  uint64_t cluster = 0;
  uint64_t token = 0;
  std::string nonce;
};

// The environment entry, NAME=VALUE, that adds `lock` to the enclosing locks.
std::string WithEnclosingLock(const std::string& registry,
                              const std::string& key,
                              const EnclosingLock& lock);

// The enclosing locks with this name in any cluster, the innermost first.
std::vector<EnclosingLock> EnclosingLocks(const std::string& registry,
                                          const std::string& key);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_ENCLOSING_LOCK_H_
