#include "registry/node/links.h"

#include <algorithm>
#include <utility>

#include "registry/protocol/forwarded.h"

namespace raregistry::registry {

void Links::Heard(SessionId session, ConnectionId connection,
                  std::optional<raft::Duration> grace) {
  if (IsForwarded(connection)) return;
  auto found = links_.find(session);
  if (found == links_.end()) {
    if (!grace) return;
    found = links_.try_emplace(session).first;
  }
  Link& link = found->second;
  // A proxy has closed only the second connection of a busy client, whose
  // keep-alives still arrive on the first. If the client is dead after all,
  // this connection ends too. A grace of 0 leaves no time for such doubts.
  const bool outlived = link.ended && grace > raft::Duration(0);
  if (connection < link.connection && !outlived) return;
  if (connection != link.connection) {
    SetDue(session, &link, raft::Time::Never());
    by_connection_.erase({link.connection, session});
    by_connection_.emplace(connection, session);
    link = Link{.connection = connection, .forwarded = link.forwarded};
  }
  if (grace) link.grace = grace;
}

void Links::OnKeepAlive(SessionId session, ConnectionId connection,
                        uint64_t request, std::optional<raft::Duration> grace) {
  const auto found = links_.find(session);
  const bool known = found != links_.end();
  if (!IsForwarded(connection)) {
    if (known && request < found->second.forwarded) return;
    return Heard(session, connection, grace);
  }
  if (!known && !grace) return;
  Link& link = links_[session];
  by_connection_.emplace(link.connection, session);
  SetDue(session, &link, raft::Time::Never());
  link = Link{.connection = link.connection,
              .forwarded = std::max(link.forwarded, request)};
}

void Links::SetDue(SessionId session, Link* link, raft::Time due) {
  due_.erase({link->due, session});
  link->due = due;
  if (due != raft::Time::Never()) due_.emplace(due, session);
}

void Links::Ended(ConnectionId connection, raft::Time now) {
  for (auto it = by_connection_.lower_bound({connection, SessionId()});
       it != by_connection_.end() && it->first == connection; ++it) {
    Link& link = links_.at(it->second);
    if (!link.grace) continue;
    link.ended = true;
    SetDue(it->second, &link, now + *link.grace);
  }
}

void Links::Remove(SessionId session) {
  const auto found = links_.find(session);
  if (found == links_.end()) return;
  SetDue(session, &found->second, raft::Time::Never());
  by_connection_.erase({found->second.connection, session});
  links_.erase(found);
}

std::vector<SessionId> Links::TakeDue(raft::Time now) {
  std::vector<SessionId> due;
  while (!due_.empty() && due_.begin()->first <= now) {
    const SessionId session = due_.begin()->second;
    SetDue(session, &links_.at(session), raft::Time::Never());
    due.push_back(session);
  }
  return due;
}

void Links::Refused(const std::vector<SessionId>& sessions, raft::Time at) {
  for (const SessionId session : sessions) {
    const auto found = links_.find(session);
    if (found != links_.end() && found->second.ended) {
      SetDue(session, &found->second, at);
    }
  }
}

void Links::Clear() { *this = Links(); }

raft::Time Links::NextDeadline() const {
  return due_.empty() ? raft::Time::Never() : due_.begin()->first;
}

}  // namespace raregistry::registry
