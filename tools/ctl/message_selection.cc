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
      return message.retried() ? message.first_due > message.sent
                               : message.due != registry::ClusterTime();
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
      with_successors_(with_successors),
      listed_range_(selection->range) {}

bool MessagePager::Next() {
  const bool found_id = selection_.id.has_value() && selected_ > 0;
  if (pages_ > 0 && (!page_.next.has_value() || found_id)) {
    return false;
  }
  reply_ = access_->List({.registry = selection_.type,
                          .range = listed_range_,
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
  if (pages_ == 0) {
    first_new_id_ = registry::MessageIdAt(reply_.revision + 1, 0);
    unseen_ = page_.totals.pending;
  }
  for (size_t i = 0; i < all.size(); ++i) {
    unseen_ -= all[i].id < first_new_id_ ? 1 : 0;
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

void MessagePager::RewindToWholeType() {
  listed_range_ = {};
  Rewind();
}

bool MessagePager::saw_all() const {
  // A new message of the same actor has a higher ID, so it is on a later page.
  const bool stays_with_actor =
      selection_.range.one() || selection_.timer.has_value();
  return pages_ == 1 || stays_with_actor || unseen_ == 0;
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
         selection_.range.Has(key) && !selection_.spared_keys.contains(key);
}

}  // namespace raregistry::tools::registryctl
