#include "net/library/view_state.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "net/runtime/event_loop.h"
#include "registry/names/names.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

void ViewState::Heard(const std::optional<registry::ViewUpdate>& news) {
  const std::lock_guard<std::mutex> lock(mutex_);
  heard_at_ = net::Now();
  overtaken_ = 0;
  if (!shown_current_) changed_.notify_all();
  if (!news.has_value() || (!news->listed && news->changes.empty())) return;
  registry::Apply(*news, &registrations_);
  registry::Apply(*news, registrations_, &identities_);
  ++news_;
  changed_.notify_all();
}

void ViewState::HeardWhileListing(bool advanced) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (advanced) advanced_at_ = net::Now();
}

int ViewState::Overtaken() {
  const std::lock_guard<std::mutex> lock(mutex_);
  overtaken_at_ = net::Now();
  return ++overtaken_;
}

bool ViewState::overtaken(raft::Time since) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return overtaken_ > 0 && overtaken_at_ >= since;
}

void ViewState::Over(Answer why) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!over_.has_value()) over_ = std::move(why);
  changed_.notify_all();
}

ViewState::Each ViewState::Track(Each each) {
  auto owned = std::make_shared<Each>(callbacks_->Track(std::move(each)));
  each_ = owned;
  return [this, owned = std::move(owned)](const Answer& change) {
    std::unique_lock<std::mutex> lock(mutex_);
    const Each function = *owned;
    lock.unlock();
    if (function != nullptr) function(change);
  };
}

void ViewState::Cancel() {
  Over(Problem(Code::kNotFound, "The View of " + QuotedRegistry(registry_) +
                                    " has been canceled."));
  Each unused;  // Its destructor may call the library.
  const std::lock_guard<std::mutex> lock(mutex_);
  if (const auto owned = each_.lock()) unused.swap(*owned);
}

std::vector<Answer::Entry> ViewState::Seen(std::string_view key,
                                           bool exact) const {
  std::vector<std::pair<std::string, registry::Registration>> found;
  std::map<registry::SessionId, registry::ProgramIdentity> identities;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (auto it = registrations_.lower_bound({std::string(key), {}});
         it != registrations_.end(); ++it) {
      const std::string& at = it->first.key;
      if (exact ? at != key : !at.starts_with(key)) break;
      found.emplace_back(at, it->second);
      const registry::SessionId session = it->second.pid.session;
      identities.try_emplace(session, identities_.Of(session));
    }
  }
  // An update in a duplicate registry is a new registration beside the old one.
  std::vector<registry::Registration> all;
  all.reserve(found.size());
  for (const auto& [at, registration] : found) all.push_back(registration);
  const auto newest = registry::WithoutReplaced(std::move(all));
  if (newest.size() < found.size()) {
    size_t kept = 0;  // they are in the same order
    for (size_t i = 0; i < found.size() && kept < newest.size(); ++i) {
      if (found[i].second == newest[kept]) found[kept++].swap(found[i]);
    }
    found.resize(kept);
  }
  std::ranges::sort(found, {},
                    [](const auto& one) { return one.second.revision; });
  std::vector<Answer::Entry> entries;
  for (auto& [at, registration] : found) {
    const auto& identity = identities.at(registration.pid.session);
    entries.push_back(
        ToEntry(std::move(at), std::move(registration), identity));
  }
  return entries;
}

bool ViewState::IsCurrent() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return IsCurrentUnderLock();
}

bool ViewState::IsCurrentUnderLock() const {
  return !over_.has_value() && news_ > 0 && net::Now() < heard_at_ + lease_;
}

// That the copy is old now, or is not any more, is news too: a table that only
// waits for changes would look live through an outage.
bool ViewState::WaitForNews(raft::Time until) {
  std::unique_lock<std::mutex> lock(mutex_);
  while (true) {
    const bool current = IsCurrentUnderLock();
    if (taken_ < news_ || (current != shown_current_ && !over_.has_value())) {
      taken_ = news_;
      shown_current_ = current;
      return true;
    }
    if (over_.has_value()) return false;
    const raft::Time now = net::Now();
    if (now >= until) return true;
    const raft::Time wake =
        current ? std::min(until, heard_at_ + lease_) : until;
    if (wake == raft::Time::Never()) {
      changed_.wait(lock);
    } else {
      changed_.wait_for(lock, std::chrono::microseconds((wake - now).value()));
    }
  }
}

bool ViewState::WaitUntil(raft::Time deadline, bool for_one) {
  std::unique_lock<std::mutex> lock(mutex_);
  while (!over_.has_value() &&
         (news_ == 0 || (for_one && registrations_.empty()))) {
    const raft::Duration left = deadline - net::Now();
    if (left <= raft::Duration(0)) break;
    changed_.wait_for(lock, std::chrono::microseconds(left.value()));
  }
  return news_ > 0;
}

bool ViewState::WaitForList(raft::Duration timeout) {
  raft::Time deadline = net::Now() + timeout;
  while (!WaitUntil(deadline, /*for_one=*/false)) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (over_.has_value() || advanced_at_ + timeout <= deadline) return false;
    deadline = advanced_at_ + timeout;
  }
  return true;
}

std::optional<Answer> ViewState::over() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return over_;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
