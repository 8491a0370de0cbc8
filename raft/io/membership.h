// Membership: which nodes belong to the cluster, and which of them vote.
//
// Members change through the log. A change of voters passes through a joint
// phase (thesis 4.3): an entry that names the voters before and after it, both
// of which must agree to everything, then an entry that names only those after.
// There is no other way to change voters, however small the change: one path is
// tested, and the rule that single steps need (2015 correction to thesis 4.1)
// does not arise. Learners come and go in one entry, since no majority changes.
//
// A value; the pure functions here decide which configuration may follow which.
// When a change is proposed, and whose copies count, is in raft_members.cc.
#ifndef RAREGISTRY_RAFT_IO_MEMBERSHIP_H_
#define RAREGISTRY_RAFT_IO_MEMBERSHIP_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/disk.h"
#include "raft/base/fields.h"
#include "raft/base/limits.h"
#include "raft/base/types.h"

namespace raregistry::raft {

// FORMAT. A learner receives committed entries and has no vote.
enum class Standing : uint8_t { kNone = 0, kLearner = 1, kVoter = 2 };
std::string_view ToString(Standing standing);

// The voters before a change, and those after it.
enum class Half : uint8_t { kBefore = 0, kAfter = 1 };

struct Member {
  NodeId node;
  // Equal except in a joint phase; kNone: not in that half.
  Standing before = Standing::kNone;
  Standing after = Standing::kNone;
  // A learner that the leader makes a voter once it has caught up; `replaces`
  // then goes in the same change.
  bool promote = false;
  NodeId replaces;
  // Where it is reached. Opaque here; at most kContactBytesMax.
  std::string contact;

  Standing in(Half half) const {
    return half == Half::kBefore ? before : after;
  }
  bool operator==(const Member&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("node", node), f("before", before), f("after", after);
    if (promote) f("promote", promote);
    if (replaces.valid()) f("replaces", replaces);
    f("contact", contact);
  }
};

// The new role of one member.
struct MemberChange {
  NodeId node;
  Standing to = Standing::kNone;  // kNone: removed
  bool promote = false;  // to a voter, when caught up; a voter stays one
  NodeId replaces;       // ... together with `promote`
  std::string contact;   // empty: as it was

  bool operator==(const MemberChange&) const = default;
  RAREGISTRY_FIELDS(node, to, promote, replaces, contact)
};

// Why a leader does not do what it was asked; nothing was changed.
enum class RefusalReason : uint8_t {
  kNotLeader = 1,
  kOverloaded = 2,
  kTransferring = 3,  // a proposal, while leadership is handed over
  // The target of a transfer is the leader itself, is no voter, is not
  // connected, or needs a snapshot first.
  kNoTarget = 4,
  // Of a change of members:
  kChanging = 5,  // one is under way, or no entry of the term is committed yet
  kNoVoter = 6,   // no voter would be left
  kTooManyMembers = 7,  // above kVotersMax or kLearnersMax
  kNotLearner = 8,      // a voter begins as a learner (thesis 4.2.1)
  kMalformed = 9,       // no node, or a contact that is too long
  // As a voter it would delay writes until it has caught up.
  kNotCaughtUp = 10,
  // No majority of the new voters answers: the cluster would stop.
  kNoQuorum = 11,
};
std::string_view ToString(RefusalReason reason);

// An incarnation that a leader has given to a disk (registry/enrollment).
struct Assignment {
  NodeId node;
  DiskId disk;

  bool operator==(const Assignment&) const = default;
  RAREGISTRY_FIELDS(node, disk)
};

struct Membership {
  std::vector<Member> members;  // by node, each once
  // The newest assignment of each slot, in order. It outlives its member, so
  // that no leader assigns the incarnation again.
  std::vector<Assignment> assignments;

  // These vote; nothing else is known of them.
  static Membership OfVoters(const std::vector<NodeId>& voters);

  const Member* Find(NodeId node) const;
  const Assignment* FindAssignment(uint8_t slot) const;
  void Assign(const Assignment& assignment);
  // An operator cannot foresee an assigned incarnation. In a slot with an
  // assignment, the plain number therefore stands for the slot's oldest member.
  NodeId Resolve(NodeId node) const;
  bool joint() const;
  size_t Count(Half half, Standing standing) const;

  bool operator==(const Membership&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("members", members);
    if (!assignments.empty()) f("assignments", assignments);
  }
};

// "{n1 n2 n4? n5?!}": n4 learns, n5 as well and will vote. In a joint phase the
// members before, then those after: "{n1 n2}->{n2 n3}".
std::string ToText(const Membership& membership);

// The membership after `changes`: joint if it has other voters, else final. To
// add a member that is there, or remove one that is not, changes nothing.
struct Changed {
  std::optional<RefusalReason> refused;
  Membership membership;  // if it is not refused
};
Changed ApplyChanges(const Membership& from,
                     const std::vector<MemberChange>& changes);
// The end of a joint phase. Of one that is not joint: the same.
Membership EndJoint(const Membership& joint);
// Whether a log may have `next` as the next configuration after `previous`.
bool MayFollow(const Membership& previous, const Membership& next);

// FORMAT: the payload of an entry of kind kConfig, and a snapshot's
// configuration. u8 version (1), u8 members, then of each: slot u8,
// incarnation u32, before u8, after u8, promote u8, replaces (u8, u32), u16
// length and bytes of the contact. Little-endian. With assignments, the version
// is 2, and they follow: u8 count, then of each: slot u8, incarnation u32, disk
// u64.
std::string EncodeMembership(const Membership& membership);
// nullopt unless EncodeMembership could have written it.
std::optional<Membership> DecodeMembership(std::string_view bytes);

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_IO_MEMBERSHIP_H_
