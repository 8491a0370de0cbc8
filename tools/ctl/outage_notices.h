// OutageNotices decides what a command that follows names says about outages.
#ifndef RAREGISTRY_TOOLS_CTL_OUTAGE_NOTICES_H_
#define RAREGISTRY_TOOLS_CTL_OUTAGE_NOTICES_H_

#include <string>
#include <utility>

namespace raregistry::tools::registryctl {

// Each method returns a line for standard error, or an empty string. An outage
// gets one line when it begins, and one when it ends.
class OutageNotices {
 public:
  std::string OnFailure(const std::string& cause) {
    if (std::exchange(stale_, true)) return "";
    return "registryctl: the names are not current: " +
           (cause.empty() ? "the cluster does not respond" : cause) +
           "; retrying\n";
  }

  std::string OnUpdate() {
    return std::exchange(stale_, false)
               ? "registryctl: the names are current again\n"
               : "";
  }

 private:
  bool stale_ = false;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_OUTAGE_NOTICES_H_
