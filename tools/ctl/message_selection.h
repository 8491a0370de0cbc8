// Selects some of the messages of an actor type, and reads them page by page.
// All I/O goes through MessageAccess.
#ifndef RAREGISTRY_TOOLS_CTL_MESSAGE_SELECTION_H_
#define RAREGISTRY_TOOLS_CTL_MESSAGE_SELECTION_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "registry/protocol/command.h"
#include "registry/protocol/messages.h"
#include "registry/protocol/reads.h"

namespace raregistry::tools::registryctl {

// A failed request has its error in its response.
class MessageAccess {
 public:
  virtual ~MessageAccess() = default;
  virtual registry::ReadReply List(const registry::ListMessages& list) = 0;
  // Sends the commands concurrently, and returns a response for each.
  virtual std::vector<registry::CommandReply> Resolve(
      std::vector<registry::ResolveMessages> commands) = 0;
};

// A message is selected if it meets all conditions.
struct MessageSelection {
  std::string type;
  registry::KeyRange range = {};
  std::set<std::string> spared_keys = {};  // are excluded from `range`
  std::optional<registry::ActorMessageId> id = {};
  std::optional<std::string> method = {};
  std::optional<std::string> timer = {};
  bool failing = false;
  bool sent_in_future = false;  // see WasSentInTheFuture
};

// Ignores the messages that were sent after its first page, unless
// `with_successors` is set. A *successor* is a later message that a handler of
// the same type may have sent, such as the next tick of a periodic timer.
class MessagePager {
 public:
  // `access` and `selection` must outlive the pager.
  MessagePager(MessageAccess* access, const MessageSelection* selection,
               bool with_successors = false);

  // Reads the next page. Returns false at the end, and after a failure.
  bool Next();
  // Makes Next begin at the first key again.
  void Rewind();
  // Like Rewind, but from now on the pager reads all keys of the type, so that
  // it can compare the messages with the type's total. It selects no more.
  void RewindToWholeType();

  // The last response, with only the selected keys and messages.
  const registry::ReadReply& reply() const { return reply_; }
  const registry::MessagePage& page() const { return page_; }
  registry::Revision first_revision() const { return first_revision_; }
  // These count from the last Rewind, and include the current page.
  uint64_t pages() const { return pages_; }
  uint64_t selected() const { return selected_; }
  // After the last page: whether the pages are sure to have included every
  // message that matched at one moment. Pages are not one snapshot:
  //   the page with the key a is read; a message for z runs, and sends to a
  //   the page with z is read, and neither message was seen
  bool saw_all() const;

 private:
  bool Selects(const std::string& key,
               const registry::ActorMessage& message) const;

  MessageAccess* const access_;
  const MessageSelection& selection_;
  const bool with_successors_;
  registry::KeyRange listed_range_;
  registry::Revision first_revision_;
  registry::ReadReply reply_;
  registry::MessagePage page_;
  uint64_t pages_ = 0;
  uint64_t selected_ = 0;
  // The type's messages at the first page after the last Rewind have lower IDs
  // than `first_new_id_`. No page has included `unseen_` of those messages.
  registry::ActorMessageId first_new_id_;
  uint64_t unseen_ = 0;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_MESSAGE_SELECTION_H_
