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
  AddressLines(std::string line, std::string if_empty)
      : line_(std::move(line)), if_empty_(std::move(if_empty)) {}

  static bool HasPlaceholder(const std::string& line);
  // Returns the keys whose new values are not plain addresses.
  std::vector<std::string> Apply(const registry::ViewUpdate& update);
  // Has one line for each different address, in byte order, so that a restarted
  // service changes nothing.
  std::string Text() const;

 private:
  std::string line_;
  std::string if_empty_;
  std::map<registry::Place, std::string> addresses_;
  std::map<std::string, size_t> holders_;  // of each address
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_ADDRESS_LINES_H_
