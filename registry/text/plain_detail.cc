#include "registry/text/plain_detail.h"

#include <algorithm>
#include <cstdint>
#include <iterator>

#include "registry/protocol/accounts.h"
#include "registry/protocol/protocol.h"
#include "registry/protocol/records.h"
#include "registry/protocol/rights.h"

namespace raregistry::registry {
namespace {

// Where the original text must occur in a detail.
enum Match : uint8_t {
  kWhole,   // It is the whole detail.
  kPhrase,  // Anywhere: clients join several phrases into one detail.
  kStart,   // At the start. A user's text follows, and is not reworded.
  kIntro,   // Anywhere. A user's text follows, as for kStart.
  kEnd,     // At the end.
};

constexpr Error kAny = Error::kOk;

struct Rewording {
  Match match;
  Error error;
  std::string_view original;
  std::string_view plain;
};

// The first row that matches is used.
constexpr Rewording kRewordings[] = {
    // Names and registries.
    {kWhole, Error::kNotFound, "registry", "the registry does not exist"},
    {kWhole, Error::kNotFound, "key", "the name is not registered"},
    {kWhole, Error::kNotFound, "session", "the session does not exist"},
    {kWhole, Error::kNotFound, "the name was taken away",
     "an operator or another program unregistered the name"},
    {kWhole, Error::kAlreadyRegistered, "", "the name already has a holder"},
    {kWhole, Error::kAlreadyRegistered, "key", "the name still has a holder"},
    {kWhole, Error::kNotOwner, "", "another process holds the name"},
    {kWhole, Error::kKindMismatch, "unique",
     "the registry exists and is a unique registry"},
    {kWhole, Error::kKindMismatch, "duplicate",
     "the registry exists and is a duplicate registry"},
    {kWhole, Error::kConflict, "registrations", "the registry is not empty"},
    {kWhole, Error::kConflict, "records",
     "the registry still contains records"},
    {kWhole, Error::kNotFound, "record", "the record does not exist"},
    {kWhole, Error::kConflict, "modified",
     "the value's last modification revision does not match --expect"},
    {kWhole, Error::kInvalid, "registry", "the registry name is empty"},
    {kWhole, Error::kInvalid, "key", "the key is empty"},
    {kWhole, Error::kInvalid, "value", "the current value is not an integer"},
    {kWhole, Error::kInvalid, "command",
     "the node does not support this request; it may run an older release"},
    {kWhole, Error::kInvalid, "operation",
     "the node does not support this request; it may run an older release"},
    {kWhole, Error::kOutOfRange, "value",
     "the sum does not fit into a 64-bit integer"},
    {kWhole, Error::kTooLarge, "registry", "the registry name is too long"},
    {kWhole, Error::kTooLarge, "key", "the key is too long"},
    {kWhole, Error::kTooLarge, "value", "the value is too long"},
    {kWhole, Error::kTooLarge, "range", "the key or prefix is too long"},
    {kWhole, Error::kTooLarge, "message", "the message is too long"},
    {kWhole, Error::kTooLarge, "command", "the request is too large"},
    {kWhole, Error::kTooLarge, "registrations",
     "the name has too many holders for one response; use `registryctl list`"},
    {kWhole, Error::kNoSpace, "key",
     "this process has registered the key too many times"},
    {kWhole, Error::kNoSpace, "queue",
     "too many programs are already waiting for this name"},
    {kWhole, Error::kNoSpace, "registries",
     "the cluster has the maximum number of registries; drop an unused "
     "registry"},
    {kWhole, Error::kNoSpace, "disk",
     "the leader's disk is full, or a member has reached its memory limit"},
    {kPhrase, kAny, "the leader's disk is full, or a member's memory",
     "the leader's disk is full, or a member has reached its memory limit"},
    {kPhrase, Error::kNotFound, "; create it, or say --create",
     " does not exist; create it first, or pass --create"},
    {kWhole, Error::kConflict, "base",
     "the record has changed since the revision that the patch is based on"},
    {kWhole, Error::kInvalid, "patch", "the patch does not fit the record"},
    {kWhole, Error::kInvalid, "base", "the write has a base, but no patch"},
    // Durable messages.
    {kWhole, Error::kNotFound, "type",
     "no program has ever hosted this actor type"},
    {kStart, Error::kNotFound, "type ",
     "no program has ever hosted the actor type "},
    {kWhole, Error::kNotFound, "message",
     "no such message is stored; it may have run or been discarded"},
    {kWhole, Error::kConflict, "message",
     "the message was discarded or replaced, or another host has taken it"},
    {kWhole, Error::kConflict, "messages",
     "the registry still has messages or timers"},
    {kWhole, Error::kInvalid, "method", "the method name is empty"},
    {kWhole, Error::kInvalid, "timer", "the timer name is empty"},
    {kWhole, Error::kInvalid, "delay", "the delay is negative"},
    {kWhole, Error::kTooLarge, "method",
     "the method name is longer than 64 bytes"},
    {kWhole, Error::kTooLarge, "timer",
     "the timer name is longer than 64 bytes"},
    {kWhole, Error::kTooLarge, "request",
     "the request is longer than 65,536 bytes"},
    {kWhole, Error::kTooLarge, "delay", "the delay is longer than 10 years"},
    {kWhole, Error::kTooLarge, "messages",
     "the write contains too many messages"},
    {kStart, Error::kNoSpace,
     "too many messages of this sender wait for an actor of the type ",
     "this sender already has 4 MiB of messages waiting for an actor of the "
     "type "},
    {kStart, Error::kNoSpace,
     "too many messages wait for an actor of the type ",
     "16 MiB of messages are already waiting for an actor of the type "},
    {kPhrase, kAny, "too many messages that began at one type fill the memory",
     "the messages that originate at this actor type have used up their share "
     "of the cluster's memory"},
    {kIntro, kAny, "; the backlog is at the actor ",
     "; the backlog is at the actor "},
    {kWhole, Error::kTooLarge, "timers",
     "the actor has more than 4,096 timers, so they cannot be canceled at "
     "once"},
    {kWhole, Error::kConflict, "hosts",
     "the actor type has hosts; stop them before you import its messages"},
    {kWhole, Error::kConflict, "first",
     "the metadata entry that counts the imported messages has been changed"},
    {kWhole, Error::kNoSpace, "metadata",
     "the registry's metadata would exceed 64 KiB; remove unused entries"},
    // Sessions.
    {kWhole, Error::kInvalid, "nonce",
     "the session name must be 8 to 64 bytes long"},
    {kWhole, Error::kInvalid, "ttl",
     "the lease must be between 100ms and the cluster's session_ttl_ms "
     "(default: 24h)"},
    {kPhrase, Error::kInvalid, "the cluster opened no session: ttl",
     "the lease must be between 100ms and the cluster's session_ttl_ms "
     "(default: 24h)"},
    {kPhrase, kAny, "the cluster opened no session",
     "could not open a session"},
    {kPhrase, kAny, "the session is no more", "the session has ended"},
    {kPhrase, kAny, "the session is over, and the registration with it",
     "the session has ended, so the name was released"},
    {kPhrase, kAny, "no such session is open; --ttl=TIME opens one",
     "no open session has this name; pass `register --ttl=TIME` to open it"},
    {kPhrase, kAny, "the answer is forgotten",
     "the cluster no longer has the result of this request"},
    {kPhrase, kAny, "the program ends", "the program is exiting"},
    // Accounts.
    {kWhole, Error::kNotFound, "account", "the account does not exist"},
    {kWhole, Error::kConflict, "account", "the account already exists"},
    {kWhole, Error::kConflict, "last",
     "no other account has the `cluster` permission"},
    {kWhole, Error::kConflict, "secret",
     "another account already uses this secret or certificate name"},
    {kWhole, Error::kInvalid, "account",
     "this account name is not allowed here"},
    {kWhole, Error::kTooLarge, "allow",
     "there are too many --allow permissions, or they are too long"},
    {kWhole, Error::kTooLarge, "certificate",
     "there are too many --certificate names, or a name is too long"},
    {kWhole, Error::kNoSpace, "accounts",
     "the cluster has the maximum number of accounts; remove an unused "
     "account"},
    {kPhrase, kAny, "without a secret: ", "not authenticated: "},
    {kPhrase, kAny, "needs a right, has none",
     "the account has no permissions"},
    {kPhrase, kAny, ", has no right there",
     ", but the account has no permission for that"},
    {kPhrase, Error::kPermissionDenied, ", has ", ", but the account has "},
    {kPhrase, kAny, "needs write to have more than ",
     "the `write` permission is required to open more than "},
    {kPhrase, kAny,
     "accounts are managed with the secret of one that has the right cluster",
     "managing accounts requires the secret of an account with the `cluster` "
     "permission"},
    {kPhrase, kAny, "too many requests of this account: ",
     "the account has exceeded its request quota: "},
    {kPhrase, kAny, "too many sessions of this account: ",
     "the account has reached its session quota: "},
    // Reaching the cluster.
    {kPhrase, kAny, "no answer before the deadline", "the request timed out"},
    {kPhrase, kAny, "no member answers", "no member responded"},
    {kPhrase, kAny, "last seen: ", "last error: "},
    {kPhrase, kAny, "; before that: ", "; earlier error: "},
    {kPhrase, kAny, "no connection to ", "cannot connect to "},
    {kPhrase, kAny, " does not answer", " is not responding"},
    {kPhrase, kAny, " answered unavailable", " is unavailable"},
    {kPhrase, kAny, " knows no leader", " does not know of a leader"},
    {kPhrase, kAny, " reaches no majority",
     " cannot reach a majority of the voters"},
    {kPhrase, kAny, "no read index",
     "the node cannot reach a majority of the voters"},
    {kPhrase, kAny, " gave an answer to another question",
     " sent a response that does not match the request"},
    {kPhrase, kAny,
     " is where members talk with each other; clients use the second address "
     "of a member in `cluster`",
     " is a peer address; use the node's client address, which follows the "
     "slash in its `cluster` setting"},
    {kPhrase, kAny, " belongs to another cluster than the other endpoints",
     " and the other endpoints belong to different clusters"},
    {kPhrase, kAny, "what answers at ", "the program at "},
    {kPhrase, kAny, " is no member of a registry",
     " is not the client port of a RaRegistry node"},
    {kPhrase, kAny, "others could hear the secret on the way to ",
     "refusing to send the secret unencrypted to "},
    {kPhrase, kAny, "RAREGISTRY_PLAINTEXT=1 if nobody can",
     "RAREGISTRY_PLAINTEXT=1 if the network is trusted"},
    {kPhrase, kAny, "(a new leader)", "(a new leader is taking over)"},
    {kPhrase, kAny, "the log waits for room on the disk",
     "the node cannot write its Raft log because its disk is full"},
    {kPhrase, kAny, ", and this is ",
     " (`registryctl status` says what to upgrade), but the cluster is at "
     "version "},
    {kPhrase, kAny, " holds it back", " is blocking the version upgrade"},
    {kPhrase, kAny, "the answer exceeds a frame",
     "the response is too large to send"},
    // Membership and leadership.
    {kPhrase, kAny, "another change of members is under way",
     "another membership change is in progress"},
    {kPhrase, kAny, "the change of members was begun",
     "the membership change has started and may still complete; check "
     "`registryctl member`"},
    {kPhrase, kAny, "a learner that is to vote has not caught up",
     "the learner cannot become a voter until it has caught up"},
    {kPhrase, kAny, "of those who would vote, no majority answers",
     "after this change, a majority of the voters would be unreachable"},
    {kPhrase, kAny, "nobody would vote",
     "the change would leave the cluster without voters"},
    {kPhrase, kAny, "a voter begins as a learner",
     "only a learner can be promoted; add the node first with `member add`"},
    {kPhrase, kAny, "no such change", "this membership change is not valid"},
    {kPhrase, Error::kInvalid, " vote and ", " voters and "},
    {kEnd, Error::kInvalid, " learn", " learners are allowed"},
    {kPhrase, kAny, " is no voter", " is not a voter"},
    {kPhrase, kAny, "no other voter answers", "no other voter is responding"},
    {kPhrase, kAny, " needs a snapshot first",
     " is too far behind to become the leader"},
    // Backups and flight recordings.
    {kWhole, Error::kInvalid, "backup",
     "the node did not send a backup; it may run an older release"},
    {kPhrase, kAny, "there is no room for a snapshot",
     "the node has no disk space for a snapshot"},
    {kWhole, kAny, "not written in time",
     "the recording was not saved before the timeout"},
    {kPhrase, kAny,
     "it has no recorder: recorder_mib is 0, it writes a trace (record), or it "
     "runs an older release",
     "this node's flight recorder is not available. Possible causes: the "
     "`recorder_mib` setting is 0, the `record` setting is on, or the node "
     "runs an older release"},
    // Calls to servers.
    {kPhrase, kAny, "its holder takes no messages",
     "the holder of the name does not accept calls"},
    {kPhrase, kAny, "too many messages wait for its server",
     "the server has too many pending messages"},
    {kPhrase, kAny, "its server cannot be reached at ",
     "cannot reach the server at "},
    {kPhrase, kAny, "its server is gone", "the server is gone"},
    {kPhrase, kAny, "the connection to its server was lost",
     "the connection to the server was lost"},
    {kPhrase, kAny, "its server has not replied in time",
     "the server did not respond before the timeout"},
    {kStart, kAny,
     "its server refused it: ", "the server refused the message: "},
    {kStart, kAny, "its server failed: ", "the server failed: "},
};

bool MatchesAt(const Rewording& row, Error error, std::string_view detail,
               size_t offset) {
  if (row.error != kAny && row.error != error) return false;
  const std::string_view rest = detail.substr(offset);
  if (offset > 0 && (row.match == kWhole || row.match == kStart)) return false;
  return row.match == kWhole || row.match == kEnd
             ? rest == row.original
             : rest.starts_with(row.original);
}

}  // namespace

std::string_view Explain(Shortage shortage) {
  if (shortage == Shortage::kDisk) {
    return "the leader's disk is full, or those of too many followers";
  }
  if (shortage == Shortage::kMemory) {
    return "a member has reached its memory limit";
  }
  return "the leader's disk or a member's memory is full";
}

std::string PlainShortage(std::string_view detail) {
  const Shortage shortage = TakeShortage(&detail);
  if (shortage == Shortage::kUnknown) return std::string(detail);
  constexpr std::string_view kOfActor =
      "the cluster has no memory or disk space left for it (see `registryctl "
      "status` and the metric raregistry_records_full)";
  for (const std::string_view vague :
       {kDiskFull, kDiskOrMemoryFull, kOfActor}) {
    if (!detail.ends_with(vague)) continue;
    detail.remove_suffix(vague.size());
    return std::string(detail).append(Explain(shortage));
  }
  return std::string(detail).append("; ").append(Explain(shortage));
}

std::string NeedOfCall(std::string_view registry, std::string_view key) {
  return "needs " + ToString(Grant{.right = Right::kCall,
                                   .registry = std::string(registry),
                                   .prefix = std::string(key)});
}

std::string DenialOfCall(std::string_view detail, bool to_actor) {
  constexpr std::string_view kRead = "needs read:";
  constexpr std::string_view kCall = "needs call:";
  const size_t at =
      detail.starts_with(kWithoutSecret) ? kWithoutSecret.size() : 0;
  std::string_view need = detail.substr(at);
  const size_t end = need.find(", has ");
  if (end == need.npos ||
      !(need.starts_with(kRead) || need.starts_with(kCall))) {
    return std::string(detail);
  }
  const std::string_view has = need.substr(end);
  need = need.substr(kRead.size(), end - kRead.size());
  std::string text =
      std::string(detail.substr(0, at)).append(kCall).append(need);
  if (to_actor) {
    std::string other(need.substr(0, need.find(':')));
    if (other.ends_with(kActorHostsSuffix)) {
      other.resize(other.size() - kActorHostsSuffix.size());
    } else {
      other += kActorHostsSuffix;
    }
    text += " (besides call:" + other + ")";
  }
  return text.append(has);
}

std::string PlainDetail(Error error, std::string_view original) {
  const std::string with_cause = PlainShortage(original);
  const std::string_view detail = with_cause;
  std::string plain;
  size_t offset = 0;
  do {
    const Rewording* row =
        std::ranges::find_if(kRewordings, [&](const Rewording& candidate) {
          return MatchesAt(candidate, error, detail, offset);
        });
    if (row == std::end(kRewordings)) {
      plain += detail.substr(offset++, 1);
      continue;
    }
    plain += row->plain;
    offset += row->original.size();
    if (row->match == kStart || row->match == kIntro) {
      return plain.append(detail.substr(offset));
    }
  } while (offset < detail.size());
  return plain;
}

}  // namespace raregistry::registry
