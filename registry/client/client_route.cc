#include "registry/client/client_route.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"
#include "raft/base/digest.h"
#include "registry/client/backoff.h"

namespace raregistry::registry {
namespace {

// Whether a back-off that has grown to `ceiling` should start over, because the
// route has needed no new attempt after `since`. Without this:
//   1. A client's calls fail during an outage, and its back-off grows.
//   2. The cluster recovers while the client has nothing to send.
//   3. The next call first tries members that are down or were removed. It
//      waits for the longest back-off after each, and misses its deadline.
// A short back-off costs a call little, and is kept.
bool IsStaleBackoff(raft::Duration ceiling, raft::Duration backoff_max,
                    raft::Time since, raft::Time now) {
  constexpr raft::Duration kShort = raft::Millis(250);
  constexpr raft::Duration kRestMin = raft::Millis(1000);
  return std::min(ceiling, backoff_max) > kShort &&
         now - since >= std::max(backoff_max, kRestMin);
}

}  // namespace

ClientRoute::ClientRoute(Options options) : options_(std::move(options)) {
  CHECK(!options_.endpoints.empty());
  CHECK_GT(options_.backoff_min.value(), 0);
  CHECK_GE(options_.backoff_max.value(), options_.backoff_min.value());
  endpoint_ = raft::Mix(options_.seed) % options_.endpoints.size();
}

bool ClientRoute::Ready(raft::Time now) const {
  return state_ == State::kOpen && now >= due_;
}

void ClientRoute::Learn(const std::vector<std::string>& addresses) {
  learned_.clear();
  for (const std::string& address : addresses) {
    if (!address.empty() && std::ranges::find(options_.endpoints, address) ==
                                options_.endpoints.end()) {
      learned_.push_back(address);
    }
  }
}

std::vector<std::string> ClientRoute::addresses() const {
  std::vector<std::string> all = options_.endpoints;
  all.insert(all.end(), learned_.begin(), learned_.end());
  return all;
}

void ClientRoute::LimitDialTimeout(raft::Duration limit) {
  options_.dial_timeout = std::min(options_.dial_timeout, limit);
}

void ClientRoute::Prefer(const std::string& address) {
  if (address_.empty()) hint_ = address;
}

std::optional<OpenLink> ClientRoute::Dial(raft::Time now, LinkId link) {
  const std::vector<std::string>& endpoints = options_.endpoints;
  if (state_ == State::kDialling && now >= spare_at_) {
    const size_t place = (endpoint_ + spares_dialed_++) % endpoints.size();
    spares_.push_back({link, endpoints[place], now});
    ScheduleSpare(now);
    return OpenLink{link, endpoints[place]};
  }
  if (state_ != State::kIdle || now < due_) return std::nullopt;
  if (IsStaleBackoff(BackoffCeiling(), options_.backoff_max, due_, now)) {
    failures_ = 0;
  }
  from_learned_ = false;
  spares_dialed_ = 0;
  spare_at_ = raft::Time::Never();
  const size_t count = endpoints.size() + learned_.size();
  if (!hint_.empty()) {
    address_ = std::exchange(hint_, {});
  } else {
    endpoint_ %= count;
    // The member just lost comes last.
    if (EndpointAt(endpoint_) == address_) endpoint_ = (endpoint_ + 1) % count;
    address_ = EndpointAt(endpoint_);
    from_learned_ = endpoint_ >= options_.endpoints.size();
    endpoint_ = (endpoint_ + 1) % count;
    if (!from_learned_) ScheduleSpare(now);
  }
  state_ = State::kDialling;
  link_ = link;
  dialed_at_ = now;
  // A TLS handshake with a distant member can outlast the usual timeout.
  const Backoff timeout{options_.dial_timeout,
                        raft::Duration(4 * options_.dial_timeout.value())};
  due_ = now + std::clamp(raft::Duration(2 * dial_took_.value()),
                          timeout.Doubled(timeouts_ / count), timeout.longest);
  return OpenLink{link_, address_};
}

// When a leader dies, all its clients reconnect, and all dials are slow. So a
// route that has worked gets spares only once a member has been silent. Their
// delay grows with failures, or a near member without a leader would keep
// winning against the distant leader.
void ClientRoute::ScheduleSpare(raft::Time now) {
  spare_at_ = raft::Time::Never();
  if (options_.spare_after == raft::Duration(0) ||
      (dial_took_ > raft::Duration(0) && timeouts_ == 0) ||
      spares_dialed_ + 1 >= options_.endpoints.size()) {
    return;
  }
  spare_at_ = now + std::max({options_.spare_after, BackoffCeiling(),
                              raft::Duration(2 * dial_took_.value())});
}

void ClientRoute::PreferSpare(LinkId link) {
  const auto spare = std::ranges::find(spares_, link, &Spare::link);
  if (spare == spares_.end()) return;
  std::swap(spare->link, link_);
  std::swap(spare->address, address_);
  std::swap(spare->dialed_at, dialed_at_);
}

void ClientRoute::OnSpareClosed(LinkId link) {
  std::erase_if(spares_, [link](const Spare& one) { return one.link == link; });
}

std::vector<LinkId> ClientRoute::TakeUselessSpares() {
  std::vector<LinkId> links;
  if (state_ == State::kDialling) return links;
  for (const Spare& spare : std::exchange(spares_, {})) {
    links.push_back(spare.link);
  }
  return links;
}

bool ClientRoute::DialTimedOut(raft::Time now) const {
  return state_ == State::kDialling && now >= due_;
}

void ClientRoute::OnOpened(raft::Time now) {
  CHECK(state_ == State::kDialling);
  dial_took_ = std::max(now - dialed_at_, raft::Duration(1));
  state_ = State::kOpen;
  due_ = raft::Time();
  refusals_ = 0;
  if (dead_ == address_) dead_.clear();
  std::erase(unreachable_, address_);
}

void ClientRoute::OnAnswered() {
  failures_ = 0;
  timeouts_ = 0;
  refusals_ = 0;
  hints_ = 0;
  dead_.clear();
  unreachable_.clear();
  offered_for_.clear();
}

void ClientRoute::NoteUnreachable(const std::string& address) {
  if (address.empty()) return;
  if (!IsUnreachable(address)) unreachable_.push_back(address);
  if (address == address_ && address == offered_for_) {
    hint_ = offered_by_;
    offered_for_.clear();
  }
}

bool ClientRoute::IsUnreachable(const std::string& address) const {
  return std::ranges::find(unreachable_, address) != unreachable_.end();
}

void ClientRoute::OnOffer(const std::string& leader) {
  offered_by_ = address_;
  offered_for_ = leader;
}

void ClientRoute::OnDetour(raft::Time now) {
  refusals_ = 0;
  due_ = now + options_.backoff_min;
}

void ClientRoute::OnLost(raft::Time now, bool dead) {
  if (dead) {
    dead_ = address_;
    dead_until_ = now + options_.dial_timeout;
  } else if (IsStaleBackoff(BackoffCeiling(), options_.backoff_max,
                            std::max(due_, dialed_at_ + dial_took_), now)) {
    failures_ = 0;
  }
  state_ = State::kIdle;
  link_ = LinkId();
  due_ = now + NextBackoff();
}

bool ClientRoute::HintUsable(raft::Time now, const std::string& address) const {
  const bool dead = address == dead_ && now < dead_until_;
  return !address.empty() && address != address_ && !dead && hints_ < kHintsMax;
}

void ClientRoute::OnHint(raft::Time now, const std::string& address) {
  ++hints_;
  hint_ = address;
  state_ = State::kIdle;
  link_ = LinkId();
  due_ = now;
}

bool ClientRoute::OnRefused(raft::Time now) {
  if (state_ != State::kOpen || now < due_) return false;  // pauses already
  if (++refusals_ >= kRefusalsMax) {
    // The next member's hints deserve a fresh look, the dead one's too: it may
    // have come back.
    dead_.clear();
    hints_ = 0;
    return true;
  }
  if (IsStaleBackoff(BackoffCeiling(), options_.backoff_max,
                     dialed_at_ + dial_took_, now)) {
    failures_ = 0;
  }
  due_ = now + NextBackoff();
  return false;
}

raft::Time ClientRoute::NextDeadline(raft::Time now, bool wanted) const {
  switch (state_) {
    case State::kIdle:
      return wanted ? due_ : raft::Time::Never();
    case State::kDialling:
      return wanted ? std::min(due_, spare_at_) : due_;
    case State::kOpen:
      return wanted && due_ > now ? due_ : raft::Time::Never();
  }
  return raft::Time::Never();
}

// Doubles every second time: while members elect a leader (some hundred
// milliseconds), the wait after the one that found it ready costs a client less
// than half of the time that has already passed.
raft::Duration ClientRoute::BackoffCeiling() const {
  // It exceeds backoff_max, so that spare dials become ever rarer.
  const Backoff backoff{options_.backoff_min, raft::Duration(INT64_MAX / 4)};
  return backoff.Doubled(std::min<uint32_t>(failures_ / 2, 30));
}

raft::Duration ClientRoute::NextBackoff() {
  const int64_t ceiling =
      std::min(options_.backoff_max, BackoffCeiling()).value();
  ++failures_;
  const uint64_t hash = raft::Mix(options_.seed, ++backoffs_);
  const int64_t floor = (ceiling + 1) / 2;
  return raft::Duration(
      floor +
      static_cast<int64_t>(hash % static_cast<uint64_t>(ceiling - floor + 1)));
}

}  // namespace raregistry::registry
