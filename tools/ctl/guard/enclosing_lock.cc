#include "tools/ctl/guard/enclosing_lock.h"

#include <cstdlib>
#include <sstream>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace raregistry::tools::registryctl {
namespace {

// Four words for each lock: NAME CLUSTER TOKEN NONCE.
constexpr char kLockSessionsVariable[] = "RAREGISTRY_LOCK_SESSIONS";

std::string InheritedLocks() {
  const char* text = std::getenv(kLockSessionsVariable);
  return text == nullptr ? "" : text;
}

std::string LockWord(const std::string& registry, const std::string& key) {
  return absl::Base64Escape(registry) + ":" + absl::Base64Escape(key);
}

}  // namespace

std::string WithEnclosingLock(const std::string& registry,
                              const std::string& key,
                              const EnclosingLock& lock) {
  return absl::StrCat(kLockSessionsVariable, "=", LockWord(registry, key), " ",
                      lock.cluster, " ", lock.token, " ",
                      absl::Base64Escape(lock.nonce), " ", InheritedLocks());
}

std::vector<EnclosingLock> EnclosingLocks(const std::string& registry,
                                          const std::string& key) {
  std::vector<EnclosingLock> locks;
  std::istringstream words(InheritedLocks());
  std::string name;
  std::string nonce;
  EnclosingLock lock;
  while (words >> name >> lock.cluster >> lock.token >> nonce) {
    if (name == LockWord(registry, key) &&
        absl::Base64Unescape(nonce, &lock.nonce)) {
      locks.push_back(lock);
    }
  }
  return locks;
}

}  // namespace raregistry::tools::registryctl
