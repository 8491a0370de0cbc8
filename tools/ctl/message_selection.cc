#include "tools/ctl/message_selection.h"

#include <utility>

namespace raregistry::tools::registryctl {
namespace {

bool MayComeFromType(const registry::ActorMessage& message,
                     const std::string& type) {
  switch (message.kind) {
    case registry::ActorMessage::Kind::kTimer:
      return true;
    case registry::ActorMessage::Kind::kFromActor:
      return message.source.starts_with(type + "/");
    case registry::ActorMessage::Kind::kSingle:
      // A delayed message does not record its sender. A retry has a due time
      // even if the message had no delay.
      return message.due != registry::ClusterTime() && !message.retried();
    case registry::ActorMessage::Kind::kFromSession:
      break;
  }
  return false;
}

}  // namespace

MessagePager::MessagePager(MessageAccess* access,
                           const MessageSelection* selection,
                           bool with_successors)
    : access_(access),
      selection_(*selection),
      with_successors_(with_successors) {}

bool MessagePager::Next() {
  const bool found_id = selection_.id.has_value() && selected_ > 0;
  if (pages_ > 0 && (!page_.next.has_value() || found_id)) {
    return false;
  }
  reply_ = access_->List({.registry = selection_.type,
                          .range = selection_.range,
                          .after = page_.next,
                          .failing = selection_.failing});
  if (reply_.error != registry::Error::kOk) {
    return false;
  }
  if (first_revision_ == registry::Revision()) {
    first_revision_ = reply_.revision;
  }
  page_ = std::exchange(reply_.messages, {}).value_or(registry::MessagePage());
  std::vector<std::string> keys = std::exchange(reply_.keys, {});
  std::vector<registry::ActorMessage> all = std::exchange(page_.messages, {});
  for (size_t i = 0; i < all.size(); ++i) {
    if (Selects(keys[i], all[i])) {
      reply_.keys.push_back(std::move(keys[i]));
      page_.messages.push_back(std::move(all[i]));
    }
  }
  ++pages_;
  selected_ += page_.messages.size();
  return true;
}

void MessagePager::Rewind() {
  page_ = {};
  pages_ = 0;
  selected_ = 0;
}

bool MessagePager::Selects(const std::string& key,
                           const registry::ActorMessage& message) const {
  const bool is_later =
      message.id >= registry::MessageIdAt(first_revision_ + 1, 0);
  if (is_later &&
      !(with_successors_ && MayComeFromType(message, selection_.type))) {
    return false;
  }
  if (selection_.sent_in_future && !WasSentInTheFuture(message, page_.now)) {
    return false;
  }
  if (selection_.timer.has_value() &&
      (message.kind != registry::ActorMessage::Kind::kTimer ||
       message.source != *selection_.timer)) {
    return false;
  }
  return (!selection_.id.has_value() || message.id == *selection_.id) &&
         (!selection_.method.has_value() ||
          message.method == *selection_.method) &&
         !selection_.spared_keys.contains(key);
}

}  // namespace raregistry::tools::registryctl
