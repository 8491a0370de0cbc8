#include "registry/calls/mailbox.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace raregistry::registry {

bool Mailbox::Put(Item item) {
  if (size_ >= kMailboxMessagesMax ||
      bytes_ + item.text.size() > kMailboxBytesMax) {
    return false;
  }
  ++size_;
  bytes_ += item.text.size();
  item.number = ++last_number_;
  items_.push_back(std::move(item));
  return true;
}

void Mailbox::HoldBack(const std::function<bool(ConnectionId)>& is_congested) {
  for (auto next = held_back_.begin(); next != held_back_.end();) {
    const auto one = next++;
    if (!is_congested(one->first)) {
      Restore(&one->second);
      held_back_.erase(one);
    }
  }
  for (; !items_.empty(); items_.pop_front()) {
    const ConnectionId caller = items_.front().ticket.connection;
    if (!held_back_.contains(caller) && !is_congested(caller)) {
      return;
    }
    held_back_[caller].push_back(std::move(items_.front()));
  }
  // The pause that follows is no part of the last message's time.
  if (!running_) {
    End();
  }
}

// The order of all messages matters, because a caller may have replaced its
// connection.
void Mailbox::Restore(std::deque<Item>* held_back) {
  const auto older = std::ranges::lower_bound(items_, held_back->back().number,
                                              {}, &Item::number) -
                     items_.begin();
  items_.insert(items_.begin(), std::make_move_iterator(held_back->begin()),
                std::make_move_iterator(held_back->end()));
  const auto middle = items_.begin() + std::ssize(*held_back);
  std::ranges::inplace_merge(items_.begin(), middle, middle + older, {},
                             &Item::number);
}

void Mailbox::RestoreAll() {
  for (auto& [connection, held_back] : std::exchange(held_back_, {})) {
    Restore(&held_back);
  }
}

std::optional<Mailbox::Item> Mailbox::Begin(raft::Time now,
                                            raft::Time held_until) {
  if (running_ || items_.empty() || now >= held_until) return std::nullopt;
  running_ = true;
  Item next = std::move(items_.front());
  items_.pop_front();
  --size_;
  bytes_ -= next.text.size();
  if (began_.has_value()) times_.Add(now - *began_);
  next.late = next.deadline != raft::Time::Never() &&
              now >= (backlog_ ? times_.LatestStart(next.arrived, next.deadline,
                                                    now < overloaded_until_)
                               : next.deadline);
  // After a single stall, a backlog of quick messages can still be served.
  const int64_t work = times_.usual().value() * (std::ssize(items_) + 1);
  if (next.late && 2 * work >= (now - next.arrived).value()) {
    overloaded_until_ = now + (next.deadline - next.arrived);
  }
  began_ = next.late ? std::nullopt : std::optional(now);
  return next;
}

std::deque<Mailbox::Item> Mailbox::TakeAll() {
  RestoreAll();
  size_ = 0;
  bytes_ = 0;
  return std::exchange(items_, {});
}

std::vector<CallTicket> Mailbox::TakeExpiring(raft::Time time) {
  RestoreAll();
  std::vector<CallTicket> tickets;
  size_ -= std::erase_if(items_, [&](const Item& item) {
    if (item.deadline > time) {
      return false;
    }
    tickets.push_back(item.ticket);
    bytes_ -= item.text.size();
    return true;
  });
  return tickets;
}

}  // namespace raregistry::registry
