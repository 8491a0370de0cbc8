// AddressFile keeps the file of `registryctl watch --write` up to date.
#ifndef RAREGISTRY_TOOLS_CTL_ADDRESS_FILE_H_
#define RAREGISTRY_TOOLS_CTL_ADDRESS_FILE_H_

#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "raft/base/types.h"
#include "tools/ctl/address_lines.h"

namespace raregistry::tools::registryctl {

class AddressFile {
 public:
  AddressFile(std::string path, AddressLines lines)
      : path_(std::move(path)), lines_(std::move(lines)) {}

  void OnUpdate(const registry::ViewUpdate& update, raft::Time now);
  raft::Time due() const { return due_; }
  // Writes the file if that is due. Returns whether it has new contents, as it
  // does the first time. Only a failure of the first write is an error; later
  // failures are printed and retried.
  absl::StatusOr<bool> Flush(raft::Time now);

 private:
  const std::string path_;
  AddressLines lines_;
  std::optional<std::string> written_;
  raft::Time due_ = raft::Time::Never();
  raft::Time not_before_;
  std::string last_failure_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_ADDRESS_FILE_H_
