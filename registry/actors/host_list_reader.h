// HostListReader keeps the host list of a type current. It reads the list once,
// and then only what has changed. It does no I/O: the caller sends its requests
// and passes in the responses.
#ifndef RAREGISTRY_REGISTRY_ACTORS_HOST_LIST_READER_H_
#define RAREGISTRY_REGISTRY_ACTORS_HOST_LIST_READER_H_

#include <optional>
#include <string>

#include "registry/actors/host_list.h"
#include "registry/client/client.h"
#include "registry/client/holder_pages.h"

namespace raregistry::registry {

// A copy is independent of the original.
class HostListReader {
 public:
  enum class Outcome : uint8_t {
    kFailed,   // try again later
    kPartial,  // send the next request at once
    kUnchanged,
    kChanged,
  };

  // `wait` is how long a member may hold a request for changes.
  ReadOperation Next(const std::string& type, raft::Duration wait);
  // The result of the last request.
  Outcome Take(CallResult result);
  // The next request reads the whole list, linearizably.
  void StartOver() { start_over_ = true; }

  // As of the last kChanged.
  const HostList& hosts() const { return hosts_; }

 private:
  Outcome TakeChanges(const ReadReply& reply);
  Outcome Publish();

  bool start_over_ = true;
  std::optional<HolderPages> pages_;
  bool paging_ = false;
  Revision known_;  // the removals up to here are applied; 0: no page yet
  std::optional<HostList> next_;  // the list while it is being changed
  HostList hosts_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_HOST_LIST_READER_H_
