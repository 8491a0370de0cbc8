// StreamReader: a strict reader of Server-Sent Events, which keeps a copy of a
// registry across connections. Its rule, `stream_adds_up`: no event is repeated
// or refers to an unknown registration, and whenever the stream names a
// revision, the copy is the state at that revision.
#ifndef RAREGISTRY_SIM_WORKLOADS_HTTP_STREAM_READER_H_
#define RAREGISTRY_SIM_WORKLOADS_HTTP_STREAM_READER_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "raft/base/fields.h"
#include "sim/workloads/http/name_history.h"

namespace raregistry::sim {

struct StreamCounts {
  uint64_t changes = 0;
  uint64_t lists = 0;
  uint64_t changes_within_lists = 0;
  uint64_t resets = 0;
  RAREGISTRY_FIELDS(changes, lists, changes_within_lists, resets)
};

class StreamReader {
 public:
  StreamReader(std::string registry, const NameHistory* history,
               StreamCounts* counts)
      : registry_(std::move(registry)), history_(history), counts_(counts) {}

  const std::string& registry() const { return registry_; }
  // Discards an incomplete event, and returns the Last-Event-ID to send.
  const std::string& Reconnect();
  // Returns what is wrong, or an empty string.
  std::string Read(std::string_view bytes);
  bool IsCurrent() const;

 private:
  std::string OnEvent(std::string_view event);
  std::string Apply(std::string_view data);

  const std::string registry_;
  const NameHistory* const history_;
  StreamCounts* const counts_;
  std::string unread_;
  std::string last_id_;
  RegistryContents copy_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_HTTP_STREAM_READER_H_
