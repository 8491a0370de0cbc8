// DiscardedMessages finds what `past export --messages` prints: the discarded
// messages that an import would not duplicate.
//
// An operator's discard and an application's cancellation are the same Raft log
// entry. Only the program of the entry's session tells them apart.
#ifndef RAREGISTRY_TOOLS_CTL_PAST_DISCARDED_MESSAGES_H_
#define RAREGISTRY_TOOLS_CTL_PAST_DISCARDED_MESSAGES_H_

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/ctl/past/change_filters.h"
#include "tools/ctl/past/past_source.h"

namespace raregistry::tools::registryctl {

// A method that returns an exit code has printed the error.
class DiscardedMessages {
 public:
  struct Discard {
    registry::ActorMessage message;
    std::string program;  // without the process ID; empty if unknown
    // Of the discard, or 0 if the type had seen no import by then. Only a
    // repeated recovery needs it.
    registry::Revision revision;
  };
  // The order of the IDs is the order of each queue.
  using ByKey =
      std::map<std::string, std::map<registry::ActorMessageId, Discard>>;

  // Declares the filters. Construct it before Invocation::Parse.
  DiscardedMessages(Invocation* ctl, PastSource* source,
                    std::function<bool(const std::string&)> wants_key);

  // `messages` is the flag --messages.
  std::optional<int> CheckFlags(bool messages) const;
  // Reads from the source's point to its end. The first word names the type.
  std::optional<int> Collect();
  const ByKey& selected() const { return selected_; }
  // Counts the messages by program, on standard error.
  void SayCounts() const;

 private:
  void Before(const raft::Entry& entry);
  void After(const raft::Entry& entry, const registry::CommandReply& reply);
  void OnDiscard(const registry::ResolveMessages& resolve,
                 registry::Revision revision);
  void OnSave(const registry::SaveRecord& save);
  void OnImported(const registry::ImportedMessage& copy);
  bool WantsProgram(const std::string& program) const;
  const registry::ActorMessage* Find(const registry::MessagePlace& place) const;
  const std::string& type() const { return ctl_.word(0); }

  const Invocation& ctl_;
  PastSource& source_;
  const std::function<bool(const std::string&)> wants_key_;
  bool all_programs_ = false;
  WriterFilter writer_;
  UntilFlag until_;
  registry::Revision last_ = registry::Revision(UINT64_MAX);  // of --until
  bool type_existed_ = false;
  std::optional<registry::Command> command_;  // that is being applied
  // The messages that the command names, as they were before it.
  std::vector<std::pair<registry::MessagePlace, registry::ActorMessage>> named_;
  ByKey selected_;
  ByKey omitted_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_PAST_DISCARDED_MESSAGES_H_
