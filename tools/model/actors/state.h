// The state of the model of one durable actor. States are compared as bytes, so
// they have no implicit padding, and unused fields are zero.
#ifndef RAREGISTRY_TOOLS_MODEL_ACTORS_STATE_H_
#define RAREGISTRY_TOOLS_MODEL_ACTORS_STATE_H_

#include <cstdint>
#include <type_traits>

namespace raregistry::actor_model {

// A list of up to six writes, numbered 1 to 5, as the digits of a number.
using History = uint16_t;
inline constexpr int kBase = 6;
inline constexpr int kAdminWrite = 5;
// Responses that are not histories.
inline constexpr History kFailed = 0xffff;
inline constexpr History kRefused = 0xfffe;
inline constexpr History kRetry = 0xfffd;

// Call 3 * s + i is call i of slot s, and has the sequence number i + 1.
inline constexpr int kCallsPerSlot = 3;
inline constexpr int kCalls = 2 * kCallsPerSlot;
inline int SlotOf(int call) { return call / kCallsPerSlot; }
inline uint8_t SequenceOf(int call) { return call % kCallsPerSlot + 1; }

// A reference to a host is its index plus 1, or one of these.
inline constexpr uint8_t kNobody = 0;
inline constexpr uint8_t kAbandoned = 3;  // registered, but no longer running

struct Item {
  History response = 0;
  uint8_t call = 0;
  uint8_t session = 0;
};

struct Batch {
  History value = 0;  // the actor's state after the items
  Item items[2] = {};
  uint16_t size = 0;
};

enum class Verdict : uint8_t {
  kNone,
  kOk,
  kFenced,
  kDuplicate,
  kObsolete,
  kNoSpace
};

// The cluster's response to a Save or a lookup.
struct Outcome {
  Verdict verdict = Verdict::kNone;
  uint8_t offender = 0;
  History stored = 0;  // the response in a duplicate's receipt
};

enum class Phase : uint16_t {
  kInactive,
  kLoadedEarly,
  kLoading,
  kReady,
  kSaving,
  kConfirming,
  kAnswered
};

struct Host {
  History committed = 0;
  Batch batch = {};
  Phase phase = Phase::kInactive;
  Outcome outcome = {};
};

// The caller's side of a slot.
struct Slot {
  History floor = 0;     // State::seen when a read started
  History response = 0;  // in flight
  uint8_t next = 0;
  uint8_t session = 0;
  bool active = false;
  bool has_response = false;
  bool doubt = false;   // an attempt may have run
  bool unsent = false;  // the call waits for a round
};

struct Receipt {
  History response = 0;
  uint16_t sequence = 0;
};

struct Attempt {
  uint8_t call = 0;
  uint8_t item = 0;  // its index in the host's batch plus 1, or 0 if it waits
  bool awaited = false;
};

// The unanswered requests of one round, in the network or at the host.
inline constexpr int kRoundMax = 3;
struct Round {
  Attempt attempts[kRoundMax] = {};
  uint8_t size = 0;
  uint8_t host = kNobody;
  bool accepting = false;
};

struct State {
  History record = 0;
  Receipt receipts[2] = {};
  uint8_t sessions[2] = {};  // the open session of each slot's caller
  uint8_t holder = kNobody;
  uint8_t late_holder = kNobody;  // the holder for which `late` is not fenced
  Batch late = {};                // a Save that nobody waits for
  Host hosts[2] = {};
  Slot slots[2] = {};
  // With two callers: the copies in flight, two bits for each session.
  uint8_t network[kCalls] = {};
  // With one caller: its current round and an earlier round.
  Round rounds[2] = {};
  bool sending = false;    // no refusal or lost connection has ended the round
  uint8_t newer_slot = 0;  // if both slots are active
  uint16_t admin_writes = 0;

  // Only the checks read these fields.
  History seen = 0;       // the longest history that a caller has received
  History issued = 0;     // the writes of the one caller, in order
  uint8_t denied = 0;     // a bit for each write reported as having no effect
  uint8_t succeeded = 0;  // a bit for each successful write of the one caller

  int CallOf(int slot) const { return kCallsPerSlot * slot + slots[slot].next; }
  bool Awaits(int call) const {
    return slots[SlotOf(call)].active && CallOf(SlotOf(call)) == call;
  }
  int Copies(int call, int session) const {
    return network[call] >> 2 * session & 3;
  }
  // A caller uses one response at most, so a second response replaces the
  // first.
  void Respond(int call, History response) {
    if (!Awaits(call)) return;
    slots[SlotOf(call)].response = response;
    slots[SlotOf(call)].has_response = true;
  }
};
static_assert(std::has_unique_object_representations_v<State>);

}  // namespace raregistry::actor_model

#endif  // RAREGISTRY_TOOLS_MODEL_ACTORS_STATE_H_
