#include "registry/actors/host_list_reader.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace raregistry::registry {

ReadOperation HostListReader::Next(const std::string& type,
                                   raft::Duration wait) {
  if (std::exchange(start_over_, false) || !pages_.has_value()) {
    pages_.emplace(LookupOfHosts(type));
    paging_ = true;
    known_ = Revision();
    next_.emplace();
  }
  if (paging_) return pages_->Next();
  return Changes{.registry = pages_->key().registry,
                 .range = KeyRange::OfKey(pages_->key().key),
                 .after = known_,
                 .wait = wait};
}

HostListReader::Outcome HostListReader::Take(CallResult result) {
  auto* reply = std::get_if<ReadReply>(&result);
  // A caller may lack the permission to read changes, or they are forgotten.
  if (!paging_ && ErrorOf(result) != Error::kUnavailable &&
      (reply == nullptr || reply->error != Error::kOk || reply->more)) {
    start_over_ = true;
    return Outcome::kPartial;
  }
  if (reply != nullptr && !paging_) return TakeChanges(*reply);
  if (reply == nullptr || !pages_.has_value() || !pages_->Take(reply)) {
    return Outcome::kFailed;
  }
  if (known_ == Revision()) known_ = reply->revision;
  if (!next_.has_value()) next_ = hosts_;
  for (ListedHost& host : HostListIn(*reply)) next_->push_back(std::move(host));
  paging_ = reply->more;
  return paging_ ? Outcome::kPartial : Publish();
}

// A change has no address, so new hosts are read as a further page.
HostListReader::Outcome HostListReader::TakeChanges(const ReadReply& reply) {
  known_ = std::max(known_, reply.revision);
  for (const RegistrationChange& change : reply.changes) {
    if (change.gone == Reason::kNone) {
      paging_ = paging_ || change.revision > pages_->last();
      continue;
    }
    if (!next_.has_value()) next_ = hosts_;
    std::erase_if(*next_, [&](const ListedHost& host) {
      return host.process == change.registration.pid;
    });
  }
  return paging_ ? Outcome::kPartial : Publish();
}

HostListReader::Outcome HostListReader::Publish() {
  const bool changed = next_.has_value() && *next_ != hosts_;
  if (changed) hosts_ = *std::move(next_);
  next_.reset();
  return changed ? Outcome::kChanged : Outcome::kUnchanged;
}

}  // namespace raregistry::registry
