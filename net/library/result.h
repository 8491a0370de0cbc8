// Answer is the internal form of every result that the library returns to a
// program. The functions here build results and their error messages.
#ifndef RAREGISTRY_NET_LIBRARY_RESULT_H_
#define RAREGISTRY_NET_LIBRARY_RESULT_H_

#include <raregistry/client.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "registry/calls/calls.h"
#include "registry/client/client.h"
#include "registry/names/names.h"
#include "registry/program/program_io.h"
#include "registry/protocol/command.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

struct Answer {
  struct Entry {
    std::string key;
    registry::Value value;
    uint64_t token = 0;
    uint64_t revision = 0;
    registry::ProgramIdentity identity = {};
    // Set only for a change.
    registry::Reason gone = registry::Reason::kNone;
    std::optional<registry::Value> before = {};
  };
  Code code = Code::kOk;
  std::string message;
  int64_t number = 0;
  std::vector<Entry> entries;  // for an error: the holder, if any
  std::vector<Answer> each;    // for a call to all holders: one for each entry
  std::vector<registry::MemberStatus> members;
  raft::NodeId leader;
  bool permission_denied = false;
  bool bypasses_report = false;             // of a notice: it goes to std::cerr
  std::optional<std::string> refusal = {};  // by an actor's handler
};

// A name and its registry, for use in messages.
struct NameText {
  std::string registry;
  std::string key;
  bool unique = true;
};
inline registry::RegistryKind KindOf(const NameText& name) {
  return name.unique ? registry::RegistryKind::kUnique
                     : registry::RegistryKind::kDuplicate;
}
// Adds quotation marks, and truncates a long text.
std::string Quoted(std::string_view text);
// "ann" in the registry "users"
std::string QuotedName(const NameText& name);
std::string QuotedRegistry(const std::string& registry);
Answer::Entry ToEntry(std::string key, registry::Registration one,
                      const registry::ProgramIdentity& identity);
Answer::Entry ToEntry(const registry::RegistrationChange& change,
                      const registry::SessionIdentities& identities);

inline constexpr std::string_view kNoFunction = "no function";

// Why a name is held: for lookups, as a lock, or for a server.
enum class HeldFor : uint8_t { kFinding, kLocking, kServing };

Answer Problem(Code code, std::string message);
Answer TheClientHasEnded();
// `what` describes the program's callback, for the message.
Answer ThrewIt(const std::string& what, const std::string& thrown);
Answer TheEndWaitsFor(const std::string& what);
Answer CallbackIsStale(const std::string& what, const std::string& trouble);
Answer ManyCallbacksBlock(size_t count);
Answer InAForkedChild();
// The error of a call whose LibraryWait was refused.
inline constexpr std::string_view kTooManyWaits =
    "too many handlers of this actor host are already waiting in library "
    "calls; make fewer levels of nested calls";
Answer TooManyWaits();

// These return kOk, or the limit that the name or value exceeds.
Answer CheckName(const NameText& name);
Answer CheckValue(const NameText& name, const registry::Value& value);

// Why a Held does not hold its name. `own` means that this same client holds
// it. `trouble` describes any network problem.
Answer WhyLost(const NameText& name, const registry::NameLost& lost, bool own,
               std::string_view trouble);
// The error for a server that already runs elsewhere. `host` is the address of
// that program, or empty if unknown.
Answer RunsElsewhere(const NameText& name, const registry::Registration& holder,
                     const registry::ProgramIdentity& identity,
                     const std::string& host);
Answer WhyWaiting(const NameText& name, HeldFor use, bool was_held,
                  const std::string& trouble);
// What LostThen receives when the lease has expired or the session has ended.
Answer WhyLeaseEnded(const NameText& name, HeldFor use);
// The cluster has refused to open the session of a standby server.
Answer WhyStandbyWaits(const NameText& name, const registry::Failure& refusal);

Answer NobodyHolds(const NameText& name, std::string_view detail = "");

// `trouble` is a complete sentence.
Answer TakesNoMessages(const NameText& name, const std::string& trouble);

// Checks the range of a View, List or Wait. Returns kOk, or the exceeded limit.
Answer CheckRange(const std::string& registry, std::string_view prefix);
Answer ChangesMayBeMissing(const std::string& registry,
                           registry::ReloadCause cause);
Answer ListingOvertaken(const std::string& registry);
// `detail` begins with registry::kTooManyWatches.
Answer TooManyWatches(const std::string& registry, std::string_view detail);
Answer WhyNotWatched(const std::string& registry, bool unique,
                     const registry::CallResult& result);
// `what` names the operation on the registry that timed out.
Answer NoAnswerInTime(const std::string& registry, std::string_view what,
                      const std::string& trouble);

// The error for any failed request. The message begins with `what`.
Answer WhyFailed(const NameText& name, const std::string& what,
                 const registry::CallResult& result);

// These convert the result of a request.
Answer OfLookup(const NameText& name, registry::CallResult&& result);
Answer OfAdd(const NameText& name, const registry::CallResult& result);
// The server's reply becomes Answer::message.
Answer OfCall(const NameText& name, const registry::MessageDone& done);
Answer CheckMessage(const NameText& name, std::string_view text);

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RESULT_H_
