// ClientRoute: which member a client is linked to, and when it may dial again.
// One route holds at most one link. A part of the pure client machine.
#ifndef RAREGISTRY_REGISTRY_CLIENT_CLIENT_ROUTE_H_
#define RAREGISTRY_REGISTRY_CLIENT_CLIENT_ROUTE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/fields.h"
#include "raft/base/types.h"

namespace raregistry::registry {

// Names a link of one client, from 1, never reused.
using LinkId = raft::StrongNumber<struct LinkIdTag>;

// Dial; answered by LinkOpened or LinkClosed.
struct OpenLink {
  static constexpr std::string_view kName = "OpenLink";
  LinkId link;
  std::string address;
  bool probe = false;  // no request waits for it; see client_detour.cc
  // The hello names neither a cluster nor an account, so any node responds.
  bool only_identifies = false;
  bool operator==(const OpenLink&) const = default;
  RAREGISTRY_FIELDS(link, address)
};
// Close, whatever is queued; no LinkClosed follows.
struct CloseLink {
  static constexpr std::string_view kName = "CloseLink";
  LinkId link;
  bool operator==(const CloseLink&) const = default;
  RAREGISTRY_FIELDS(link)
};

// The dialling rule: start at an endpoint chosen by the seed; follow a leader's
// hint at once; after any failure take the next endpoint and wait, twice as
// long each time, jittered by a hash (a thousand clients of a dead member must
// not come back together). Only an answer, not an accepted connection, ends
// the growth: a member that accepts and closes is not hammered. Dials without
// an answer between them are therefore bounded by backoff_min / 2 apart, hints
// by kHintsMax in a row. A long back-off also starts over once the route has
// needed no attempt for a second, or for backoff_max if that is longer.
//
// A frozen member accepts a connection and says nothing. A slow dial is
// therefore joined by *spare* dials to the other endpoints, and the first link
// that opens is used. A hint gets no spares: a near follower would always win
// against a distant leader.
class ClientRoute {
 public:
  static constexpr uint32_t kHintsMax = 3;
  // Refusals in a row after which another member is tried. The second look is
  // for a member that votes just now. More would cost too much where many were
  // removed while they were away, and do not know it: with three, a client took
  // 1.5 s to find the one that was left of five (simulate --seed=1674068
  // --profile=membership, at 60ab4cc).
  static constexpr uint32_t kRefusalsMax = 2;

  struct Options {
    std::vector<std::string> endpoints;
    uint64_t seed = 0;
    raft::Duration backoff_min;
    raft::Duration backoff_max;
    raft::Duration dial_timeout;
    raft::Duration spare_after = raft::Duration(0);  // 0: no spare dials
  };

  explicit ClientRoute(Options options);

  // Open and not pausing: requests may be sent.
  bool Ready(raft::Time now) const;
  // The link being dialled or open; 0 when there is none.
  LinkId link() const { return link_; }
  // Of the link, or of the last one.
  const std::string& address() const { return address_; }

  // Members that were not named as endpoints. They are tried when all endpoints
  // have failed.
  void Learn(const std::vector<std::string>& addresses);
  void LimitDialTimeout(raft::Duration limit);
  // The endpoints, and those.
  std::vector<std::string> addresses() const;
  // Whether the link, or the last one, leads to one of those.
  bool learned() const { return from_learned_; }
  raft::Duration dial_took() const { return dial_took_; }
  // Dials this member first, if nobody else was tried yet.
  void Prefer(const std::string& address);
  // The next dial, or spare dial, if one is due; takes `link` as its id.
  std::optional<OpenLink> Dial(raft::Time now, LinkId link);
  // Dialling has taken too long: the caller closes the link and calls OnLost.
  bool DialTimedOut(raft::Time now) const;
  void OnDialTimeout() { ++timeouts_; }

  // If `link` is a spare, it becomes the route's link.
  void PreferSpare(LinkId link);
  void OnSpareClosed(LinkId link);
  bool has_spares() const { return !spares_.empty(); }
  // Returns the spares once the dial has ended. The caller closes them.
  std::vector<LinkId> TakeUselessSpares();

  void OnOpened(raft::Time now);
  // An answer that got work done: the member is the right one.
  void OnAnswered();
  // The link is gone or given up; the next endpoint follows after a back-off.
  // `dead`: because it failed, not because its member refused.
  void OnLost(raft::Time now, bool dead);
  // Whether to follow a member's hint: not to itself, not to a member that was
  // just found dead (followers name a dead leader until they elect another),
  // and not in circles. A member counts as dead for as long as a dial to it
  // could take: whoever is named later was elected since, or is back. (A client
  // that stayed away from the new leader lost its session: simulate
  // --profile=process, a crash loop.)
  bool HintUsable(raft::Time now, const std::string& address) const;
  // Follows it. The link is gone (the caller closed it).
  void OnHint(raft::Time now, const std::string& address);
  // The member refused for now: pause. True when it refused so often that the
  // caller should close the link and call OnLost.
  bool OnRefused(raft::Time now);

  // The addresses whose dials failed or whose links fell silent since the last
  // answer. Only these justify a detour (client_detour.cc).
  void NoteUnreachable(const std::string& address);
  bool IsUnreachable(const std::string& address) const;
  // The link's member offers to forward to `leader`. If that address turns out
  // to be unreachable, the member is dialed next.
  void OnOffer(const std::string& leader);
  // Pauses briefly, so that the refusals of earlier requests can arrive.
  void OnDetour(raft::Time now);

  // When something here becomes due: a dial, a dial's timeout, a pause's end.
  raft::Time NextDeadline(raft::Time now, bool wanted) const;

 private:
  enum class State : uint8_t { kIdle, kDialling, kOpen };

  struct Spare {
    LinkId link;
    std::string address;
    raft::Time dialed_at;
  };

  raft::Duration NextBackoff();
  raft::Duration BackoffCeiling() const;
  void ScheduleSpare(raft::Time now);

  const std::string& EndpointAt(size_t place) const {
    return place < options_.endpoints.size()
               ? options_.endpoints[place]
               : learned_[place - options_.endpoints.size()];
  }

  Options options_;
  std::vector<std::string> learned_;
  bool from_learned_ = false;
  State state_ = State::kIdle;
  LinkId link_;
  std::string address_;
  size_t endpoint_ = 0;    // the next one of the rotation
  std::string hint_;       // dialled before the rotation goes on; may be empty
  std::string dead_;       // the address whose link failed last ...
  raft::Time dead_until_;  // ... believed until then
  std::vector<std::string> unreachable_;
  std::string offered_by_;  // see OnOffer
  std::string offered_for_;
  raft::Time due_;  // kIdle: not before; kDialling: timeout; kOpen: pause's end
  std::vector<Spare> spares_;
  size_t spares_dialed_ = 0;  // for the current dial
  raft::Time spare_at_ = raft::Time::Never();
  raft::Time dialed_at_;
  raft::Duration dial_took_ = raft::Duration(0);  // the last that succeeded
  // Of dials and of silent links, since the last answer.
  uint32_t timeouts_ = 0;
  uint32_t failures_ = 0;  // since the last answer
  uint32_t refusals_ = 0;  // on this link, since its last answer
  uint32_t hints_ = 0;     // since the last answer
  uint64_t backoffs_ = 0;  // ever: the jitter's counter
};

struct Detour {  // See client_detour.cc.
  raft::Term term;
  std::string leader;  // its address
  LinkId probe;        // 0: none is being dialed
  raft::Time probe_at;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_CLIENT_ROUTE_H_
