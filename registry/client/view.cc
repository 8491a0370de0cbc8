#include "registry/client/view.h"

#include <algorithm>

namespace raregistry::registry {
namespace {

// The wait for changes that a list still needs, which are nearly always ready.
constexpr raft::Duration kSoon = raft::Millis(10);
// The revisions by which a listing's pages may be ahead of its changes.
constexpr uint64_t kLagMax = 10'000;

Place PlaceOf(const RegistrationChange& change) {
  return {change.key, change.registration.revision};
}

void Apply(const RegistrationChange& change, View::Registrations* to) {
  if (change.gone == Reason::kNone) {
    (*to)[PlaceOf(change)] = change.registration;
  } else {
    to->erase(PlaceOf(change));
  }
}

// The changes that turn `before` into `after`. Equal revisions do not make two
// registrations equal, because a reformatted cluster reuses revisions.
std::vector<RegistrationChange> Difference(const View::Registrations& before,
                                           const View::Registrations& after,
                                           Revision revision) {
  std::vector<RegistrationChange> changes;
  for (const auto& [place, registration] : before) {
    const auto now = after.find(place);
    if (now != after.end() && now->second.pid == registration.pid) continue;
    changes.push_back({.revision = revision,
                       .key = place.key,
                       .registration = registration,
                       .gone = Reason::kUnknown});
  }
  for (const auto& [place, registration] : after) {
    RegistrationChange change{.revision = registration.modified,
                              .key = place.key,
                              .registration = registration};
    const auto old = before.find(place);
    if (old == before.end() || old->second.pid != registration.pid) {
      change.revision = registration.revision;
    } else if (old->second == registration) {
      continue;
    } else {
      change.before = old->second.value;
    }
    changes.push_back(std::move(change));
  }
  return changes;
}

}  // namespace

void Apply(const ViewUpdate& news, View::Registrations* copy) {
  for (const RegistrationChange& change : news.changes) Apply(change, copy);
}

void Apply(const ViewUpdate& news, const View::Registrations& copy,
           IdentityTable* identities) {
  // A reformatted cluster reuses session numbers.
  if (news.listed) *identities = {};
  identities->Add(news.identities);
  identities->Prune(copy);
}

void IdentityTable::Add(const SessionIdentities& identities) {
  for (const auto& [session, identity] : identities) {
    identities_.try_emplace(session, identity);
  }
}

const ProgramIdentity& IdentityTable::Of(SessionId session) const {
  const auto found = identities_.find(session);
  return found == identities_.end() ? kNoIdentity : found->second;
}

void IdentityTable::Prune(const View::Registrations& registrations) {
  if (identities_.size() <= 2 * registrations.size()) return;
  absl::btree_map<SessionId, ProgramIdentity> kept;
  for (const auto& [place, registration] : registrations) {
    kept.insert(identities_.extract(registration.pid.session));
  }
  identities_ = std::move(kept);
}

SessionIdentities IdentityTable::All() const {
  SessionIdentities all;
  for (const auto& [session, identity] : identities_) {
    all.push_back({session, identity});
  }
  return all;
}

View::View(std::string registry, KeyRange range, raft::Duration wait,
           uint32_t page)
    : asked_{.registry = std::move(registry), .range = std::move(range)},
      wait_(wait),
      page_(page) {}

// The changes are read between the pages, because members may have forgotten
// them by the end of a long listing.
bool View::NeedsPage() const {
  const uint64_t lag_max = page_ == 0 ? kLagMax : uint64_t{10} * page_;
  return listing_ && !paged_ && part_.empty() &&
         (!last_.has_value() || newest_page_ <= asked_.after + lag_max);
}

ReadRequest View::Next() const {
  if (NeedsPage()) {
    List list{.registry = asked_.registry,
              .range = asked_.range,
              .limit = page_ == 0 ? kListPageMax : page_};
    // The first page includes all changes from before the watch began. No other
    // page may be older than the changes that have been applied.
    ReadRequest request;
    if (last_.has_value()) {
      list.after = last_;
      request.freshness.at_least = asked_.after;
    }
    request.operation = std::move(list);
    return request;
  }
  Changes asked = asked_;
  asked.wait = listing_ ? kSoon : wait_;
  return {.operation = std::move(asked)};
}

std::optional<ViewUpdate> View::Take(ReadReply reply) {
  advanced_ = false;
  if (reply.error == Error::kCompacted) {
    reload_ = reply.reload;
    BeginList();
    return std::nullopt;
  }
  const bool missing =
      reply.error == Error::kNotFound && reply.detail == "registry";
  if (reply.error != Error::kOk && !missing) return std::nullopt;
  if (!NeedsPage()) {
    advanced_ = listing_ && pages_ > most_pages_ &&
                (reply.more || reply.revision > asked_.after);
    return TakeChanges(std::move(reply));
  }
  TakePage(std::move(reply));
  return paged_ ? EndList(asked_.after) : std::nullopt;
}

void View::BeginList() {
  most_pages_ = listing_ ? std::max(most_pages_, pages_) : 0;
  pages_ = 0;
  listing_ = true;
  paged_ = false;
  last_.reset();
  list_.clear();
  part_.clear();
  part_identities_.clear();
  list_identities_ = {};
  newest_page_ = Revision();
}

void View::TakePage(ReadReply reply) {
  advanced_ = ++pages_ > most_pages_;
  if (!last_.has_value()) {
    asked_.after = reply.revision;
    asked_.skip = 0;
  }
  newest_page_ = std::max(newest_page_, reply.revision);
  list_identities_.Add(reply.identities);
  for (size_t i = 0; i < reply.registrations.size(); ++i) {
    last_ = Place{std::move(reply.keys[i]), reply.registrations[i].revision};
    list_[*last_] = std::move(reply.registrations[i]);
  }
  paged_ = !reply.more;
}

// The rest of a revision may be asked for at a member that is behind:
//   n1 tells three of the four names of a session that has ended, and dies; n2
//   has not applied that revision yet, and says that nothing has changed
// Then the three wait for the fourth.
std::optional<ViewUpdate> View::TakeChanges(ReadReply reply) {
  if (!part_.empty() && reply.revision < part_.back().revision) {
    return std::nullopt;
  }
  const size_t taken = reply.changes.size();
  AddIdentities(reply.identities, &part_identities_);
  for (RegistrationChange& change : reply.changes) {
    part_.push_back(std::move(change));
  }
  if (reply.more) {
    asked_.skip += taken;
    return std::nullopt;
  }
  asked_.after = reply.revision;
  asked_.skip = 0;
  ViewUpdate news{.changes = std::exchange(part_, {}),
                  .revision = reply.revision,
                  .identities = std::exchange(part_identities_, {})};
  for (const RegistrationChange& change : news.changes) {
    Apply(change, listing_ ? &list_ : &registrations_);
  }
  (listing_ ? list_identities_ : identities_).Add(news.identities);
  if (listing_) return EndList(reply.revision);
  identities_.Prune(registrations_);
  revision_ = news.revision;
  return news;
}

std::optional<ViewUpdate> View::EndList(Revision revision) {
  if (!paged_ || revision < newest_page_) return std::nullopt;
  ViewUpdate news{.changes = Difference(registrations_, list_, revision),
                  .revision = revision,
                  .listed = true,
                  .reload = reload_};
  news.identities = list_identities_.All();
  for (const RegistrationChange& change : news.changes) {
    if (change.gone == Reason::kNone) continue;
    const SessionId session = change.registration.pid.session;
    AddIdentity(session, identities_.Of(session), &news.identities);
  }
  identities_ = std::exchange(list_identities_, {});
  registrations_ = std::exchange(list_, {});
  revision_ = revision;
  listing_ = false;
  return news;
}

}  // namespace raregistry::registry
