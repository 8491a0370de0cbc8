// MessageImport stores the messages and timers of an import file, each of them
// once. The file is read twice: Note sees every message, then Check decides
// whether the import may begin, and then Store sees every message again.
//
// The messages of one actor type form a list. The cluster counts the stored
// part of that list in a metadata entry, whose key has a hash of the list.
#ifndef RAREGISTRY_TOOLS_CTL_IMPORT_MESSAGE_IMPORT_H_
#define RAREGISTRY_TOOLS_CTL_IMPORT_MESSAGE_IMPORT_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "raft/base/digest.h"
#include "registry/protocol/command.h"
#include "registry/protocol/reads.h"
#include "tools/ctl/import/json_file.h"

namespace raregistry::tools::registryctl {

// The beginning of the keys of those metadata entries.
inline constexpr char kImportProgressPrefix[] = "imported-messages-";

// Returns how many messages all imports have stored, from a type's metadata.
uint64_t ImportedMessageCount(const registry::ReadReply& metadata);

class MessageImport {
 public:
  // All I/O. A failed request has its error in its response.
  struct Cluster {
    std::function<registry::ReadReply(registry::ReadOperation)> read;
    std::function<registry::CommandReply(registry::ImportMessages)> store;
  };
  struct Problem {
    registry::Error error = registry::Error::kOk;
    std::string detail;
    NumberedLine line = {};  // of Store: the first of the refused batch
  };

  enum class Mode : uint8_t {
    // Does not begin a list if its type already has messages.
    kDefault,
    // Stores whatever part of a list no earlier import has stored. Refuses an
    // export of the past if another list was imported after it was made.
    kAdd,
    // Begins a list beside other messages, and imports a list again if all of
    // its messages are gone.
    kForce,
  };

  explicit MessageImport(Cluster cluster) : cluster_(std::move(cluster)) {}

  // Returns true for the first message of its type.
  bool Note(const ImportLine& entry);
  // Takes a line that has a registry's kind.
  void NoteRegistry(const ImportLine& entry);
  // Refuses a type that has hosts, unless kAdd has nothing to store there. It
  // changes nothing in the cluster.
  std::optional<Problem> Check(Mode mode);
  // Sends a batch when it is full, or when it ends its list. After a problem,
  // the caller must stop.
  std::optional<Problem> Store(const NumberedLine& line);

  uint64_t total() const { return total_; }
  uint64_t stored() const { return stored_; }
  uint64_t already_there() const { return already_there_; }
  uint64_t remaining() const { return total_ - stored_ - already_there_; }

 private:
  struct List {
    std::string ProgressKey() const;
    // Returns nullopt if no import of this generation has begun.
    std::optional<uint64_t> ProgressIn(
        const registry::ReadReply& metadata) const;

    uint64_t size = 0;
    raft::Digest digest;
    int generation = 1;        // each forced import of a spent list adds one
    uint64_t done_before = 0;  // by earlier imports
    // Of the second reading.
    uint64_t seen = 0;
    raft::Digest seen_digest;
    registry::ImportMessages batch;
    size_t batch_bytes = 0;
    size_t batch_line = 0;
  };

  std::optional<Problem> CheckType(const std::string& type, Mode mode,
                                   List* list);
  std::optional<Problem> CheckHosts(const std::string& type) const;
  // `by_others` counts the messages that were imported from other lists.
  std::optional<Problem> CheckFresh(const std::string& type,
                                    uint64_t by_others) const;
  // Continues the latest generation, of which `done` messages are stored.
  void Resume(uint64_t done, List* list);
  std::optional<Problem> SendBatch(List* list);

  const Cluster cluster_;
  std::map<std::string, List> lists_;                // by type
  std::map<std::string, uint64_t> imported_before_;  // by type
  uint64_t total_ = 0;
  uint64_t stored_ = 0;
  uint64_t already_there_ = 0;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_IMPORT_MESSAGE_IMPORT_H_
