// AddressLines builds the file of `registryctl watch --write` from the updates
// of a view. It performs no I/O.
#ifndef RAREGISTRY_TOOLS_CTL_ADDRESS_LINES_H_
#define RAREGISTRY_TOOLS_CTL_ADDRESS_LINES_H_

#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "registry/client/view.h"

namespace raregistry::tools::registryctl {

class AddressLines {
 public:
  // In `line`, {} stands for the address, and {host} and {port} for its parts.
  // `if_empty` is the line of a file without addresses, and may be empty.
  // With `keeps_expired`, a list that expired leases have emptied gives way to
  // the addresses that expired during the last minute.
  AddressLines(std::string line, std::string if_empty,
               bool keeps_expired = false)
      : line_(std::move(line)),
        if_empty_(std::move(if_empty)),
        keeps_expired_(keeps_expired) {}

  static bool HasPlaceholder(const std::string& line);
  // Returns the keys whose new values are not plain addresses.
  std::vector<std::string> Apply(const registry::ViewUpdate& update,
                                 raft::Time now = {});
  bool keeps_expired() const { return keeps_expired_; }
  // The number of expired addresses in Text.
  size_t kept() const { return keeping_ ? expired_.size() : 0; }
  // Has one line for each different address, in byte order, so that a restarted
  // service changes nothing.
  std::string Text() const;

 private:
  struct Holders {
    size_t count = 0;
    registry::Revision newest_released = {};
  };

  void Remove(const std::string& address,
              const registry::RegistrationChange& change, raft::Time now);
  std::string LineOf(const std::string& address) const;

  std::string line_;
  std::string if_empty_;
  bool keeps_expired_;
  std::map<registry::Place, std::string> addresses_;
  std::map<std::string, Holders> holders_;     // of each address
  std::map<std::string, raft::Time> expired_;  // and since then without holders
  raft::Time prune_at_;
  bool keeping_ = false;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_ADDRESS_LINES_H_
