#include "net/library/result.h"

#include <optional>
#include <utility>
#include <variant>

#include "net/library/detail_text.h"
#include "net/library/print.h"
#include "registry/text/plain_detail.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

using registry::Error;

// Messages truncate long names and values to stay readable.
constexpr size_t kQuotedBytesMax = 100;

std::string QuotedValue(const registry::Value& value) {
  if (const auto* number = std::get_if<int64_t>(&value)) {
    return std::to_string(*number);
  }
  return Quoted(std::get<std::string>(value));
}

std::string Told(const NameText& name) { return QuotedName(name); }

std::string NoMember(std::string_view trouble) {
  const bool full = trouble.find(registry::kNodeIsFull) != trouble.npos;
  return (full ? ": a node has reached its limit on connections"
               : ": no node of the cluster responded in time") +
         (trouble.empty() ? "." : "; " + DisplayedDetail(trouble) + ".");
}

std::string Because(std::string_view detail) {
  return detail.empty() ? "." : ": " + DisplayedDetail(detail) + ".";
}

Code CodeOf(Error error) {
  switch (error) {
    case Error::kOk:
      return Code::kOk;
    case Error::kNotFound:
      return Code::kNotFound;
    case Error::kAlreadyRegistered:
    case Error::kNotOwner:
      return Code::kAlreadyRegistered;
    case Error::kNotLeader:
    case Error::kUnavailable:
    case Error::kSessionExpired:
    case Error::kNoSpace:
      return Code::kUnavailable;
    case Error::kOutcomeUnknown:
    case Error::kCompacted:
      return Code::kOutcomeUnknown;
    default:
      return Code::kInvalid;
  }
}

// Errors that mean the same for every call. `what`: begins the sentence.
Answer Common(const NameText& name, const std::string& what, Error error,
              const std::string& detail) {
  const Code code = CodeOf(error);
  if (detail == registry::kProgramEnds && code != Code::kOutcomeUnknown) {
    return TheClientHasEnded();
  }
  if (error == Error::kPermissionDenied) {
    return {.code = code,
            .message =
                what + ": permission denied" +
                (detail.empty() ? "." : " (" + DisplayedDenial(detail) + ")."),
            .permission_denied = true};
  }
  if (error == Error::kKindMismatch) {
    const bool is_unique = !name.unique;
    return Problem(code, what + ": the registry " + Quoted(name.registry) +
                             " is " + (is_unique ? "unique" : "duplicate") +
                             "; open it with Client::" +
                             (is_unique ? "Unique" : "Duplicate") + ".");
  }
  if (error == Error::kNoSpace && detail == "registries") {
    return Problem(Code::kInvalid,
                   what + ": the cluster has " +
                       std::to_string(registry::kRegistriesMax) +
                       " registries, which is the maximum. Use one registry "
                       "for each kind of name, not one for each name.");
  }
  if (error == Error::kNoSpace && detail == "queue") {
    return Problem(code, what + ": its queue is full. At most " +
                             std::to_string(registry::kQueueMax) +
                             " callers can wait for one name, and " +
                             std::to_string(registry::kQueuedMax) +
                             " for all names together. Try again later.");
  }
  if (detail.find(registry::kTooManySessions) != detail.npos ||
      detail.starts_with(registry::kTooManyMessages)) {
    return Problem(code, what + ": " + detail + ".");
  }
  if (error == Error::kNoSpace) {
    std::string_view rest = detail;
    return Problem(
        code, what + ": " +
                  std::string(Explain(registry::TakeShortage(&rest))) + ".");
  }
  if (error == Error::kTooLarge && detail == "registrations") {
    return Problem(code, what +
                             ": the name has too many holders to fit in one "
                             "response. Use List() instead.");
  }
  if (error == Error::kInvalid && detail.ends_with("no session: ttl")) {
    return Problem(code, what +
                             ": Options::lease is longer than this cluster "
                             "allows. Use a shorter lease.");
  }
  if (code == Code::kOutcomeUnknown) {
    return Problem(code,
                   what + Because(detail) +
                       " However, the outcome is unknown: the request may have "
                       "taken effect, or may still take effect.");
  }
  return Problem(code, what + Because(detail));
}

const std::string& DetailOf(const registry::CallResult& result) {
  static const std::string kNone;
  if (const auto* failure = std::get_if<registry::Failure>(&result)) {
    return failure->detail;
  }
  if (const auto* reply = std::get_if<registry::CommandReply>(&result)) {
    return reply->detail;
  }
  const auto* read = std::get_if<registry::ReadReply>(&result);
  return read == nullptr ? kNone : read->detail;
}

// "app[1234] on host-a", or `anonymous` if the holder has no identity.
std::string HolderText(const registry::ProgramIdentity& identity,
                       const std::string& anonymous) {
  if (identity.empty()) return anonymous;
  std::string text =
      identity.program.empty() ? "a program" : Escaped(identity.program);
  if (!identity.machine.empty()) text += " on " + Escaped(identity.machine);
  return text;
}

Answer TooLong(std::string_view what, std::string_view text, size_t max) {
  return Problem(Code::kInvalid, std::string(what) + " " + Quoted(text) +
                                     " has " + std::to_string(text.size()) +
                                     " bytes; at most " + std::to_string(max) +
                                     " are allowed.");
}

}  // namespace

std::string Quoted(std::string_view text) {
  std::string quoted = "\"";
  quoted += text.substr(0, kQuotedBytesMax);
  quoted += text.size() > kQuotedBytesMax ? "...\"" : "\"";
  return quoted;
}

std::string QuotedName(const NameText& name) {
  return Quoted(name.key) + " in " + QuotedRegistry(name.registry);
}
std::string QuotedRegistry(const std::string& registry) {
  return "the registry " + Quoted(registry);
}

Answer::Entry ToEntry(std::string key, registry::Registration one,
                      const registry::ProgramIdentity& identity) {
  return {.key = std::move(key),
          .value = std::move(one.value),
          .token = one.revision.value(),
          .revision = one.modified.value(),
          .identity = identity};
}

Answer::Entry ToEntry(const registry::RegistrationChange& change,
                      const registry::SessionIdentities& identities) {
  Answer::Entry entry =
      ToEntry(change.key, change.registration,
              IdentityOf(identities, change.registration.pid.session));
  entry.gone = change.gone;
  entry.before = change.before;
  return entry;
}

Answer ThrewIt(const std::string& what, const std::string& thrown) {
  return Problem(Code::kInvalid,
                 "An exception was thrown by " + what + ": " + thrown + ".");
}

Answer TheEndWaitsFor(const std::string& what) {
  return Problem(Code::kWaiting,
                 "The destructor of raregistry::Client is waiting for " + what +
                     ", which has not returned.");
}

Answer CallbackIsStale(const std::string& what, const std::string& trouble) {
  return Problem(
      Code::kWaiting,
      "Changes are not reaching " + what + NoMember(trouble) +
          " Other watches may be late too. The library keeps trying.");
}

Answer ManyCallbacksBlock(size_t count) {
  return Problem(Code::kWaiting,
                 "At least " + std::to_string(count) +
                     " callbacks are running or blocked at once, and each uses "
                     "a thread. Check whether they wait for a mutex or for "
                     "I/O, and move that work to a queue.");
}

// `detail`: of the cluster's answer.
Answer NobodyHolds(const NameText& name, std::string_view detail) {
  if (detail == "registry") {
    return Problem(Code::kNotFound,
                   "Nobody holds " + Told(name) +
                       ": there is no such registry. A registry is created "
                       "when its first name is registered.");
  }
  return Problem(Code::kNotFound, "Nobody holds " + Told(name) + ".");
}

Answer Problem(Code code, std::string message) {
  return {.code = code, .message = std::move(message)};
}

Answer TheClientHasEnded() {
  return Problem(
      Code::kUnavailable,
      "The raregistry::Client that created this object was destroyed.");
}

Answer TooManyWaits() {
  return Problem(Code::kUnavailable, "The request was not sent: " +
                                         std::string(kTooManyWaits) + ".");
}

Answer InAForkedChild() {
  return Problem(Code::kUnavailable,
                 "This raregistry::Client belongs to the parent process. After "
                 "a fork, the child needs a Client of its own.");
}

Answer CheckRange(const std::string& registry, std::string_view prefix) {
  if (registry.empty()) {
    return Problem(Code::kInvalid, "The name of the registry is empty.");
  }
  if (registry.size() > registry::kRegistryNameBytesMax) {
    return TooLong("The name of the registry", registry,
                   registry::kRegistryNameBytesMax);
  }
  if (prefix.size() > registry::kKeyBytesMax) {
    return TooLong("The key prefix", prefix, registry::kKeyBytesMax);
  }
  return {};
}

Answer ChangesMayBeMissing(const std::string& registry,
                           registry::ReloadCause cause) {
  return Problem(Code::kOutcomeUnknown,
                 "A Watch on the registry " + Quoted(registry) +
                     " may have missed changes, because " +
                     std::string(Explain(cause)) +
                     ". The Watch will report the differences between the old "
                     "and the new state, and then continue.");
}

Answer TooManyWatches(const std::string& registry, std::string_view detail) {
  return Problem(Code::kUnavailable,
                 "The node has refused a watch on the registry " +
                     Quoted(registry) + " (" + std::string(detail) +
                     "). This program's watches will be late until it has "
                     "fewer of them. Watch a common prefix instead.");
}

Answer ListingOvertaken(const std::string& registry) {
  return Problem(Code::kUnavailable,
                 "The registry " + Quoted(registry) +
                     " changes faster than this program can list it. Use a "
                     "longer prefix, or give the nodes more memory.");
}

Answer WhyNotWatched(const std::string& registry, bool unique,
                     const registry::CallResult& result) {
  return Common({.registry = registry, .unique = unique},
                "The registry " + Quoted(registry) + " cannot be watched",
                registry::ErrorOf(result), DetailOf(result));
}

Answer NoAnswerInTime(const std::string& registry, std::string_view what,
                      const std::string& trouble) {
  return Problem(Code::kUnavailable, "The registry " + Quoted(registry) + " " +
                                         std::string(what) + NoMember(trouble));
}

Answer CheckName(const NameText& name) {
  Answer wrong = CheckRange(name.registry, {});
  if (wrong.code != Code::kOk) return wrong;
  if (name.key.empty()) {
    return Problem(Code::kInvalid, "A key in the registry " +
                                       Quoted(name.registry) +
                                       " must not be empty.");
  }
  if (name.key.size() > registry::kKeyBytesMax) {
    return TooLong("The key", name.key, registry::kKeyBytesMax);
  }
  return {};
}

Answer CheckValue(const NameText& name, const registry::Value& value) {
  const auto* text = std::get_if<std::string>(&value);
  if (text == nullptr || text->size() <= registry::kValueBytesMax) return {};
  return Problem(Code::kInvalid, "The value for " + Told(name) + " has " +
                                     std::to_string(text->size()) +
                                     " bytes; at most " +
                                     std::to_string(registry::kValueBytesMax) +
                                     " are allowed.");
}

Answer WhyLost(const NameText& name, const registry::NameLost& lost, bool own,
               std::string_view trouble) {
  const std::string what =
      Told(name) + (lost.was_held ? " is lost" : " was not acquired");
  if (lost.holder.has_value() && lost.error != Error::kNoSpace) {
    Answer answer = Problem(
        Code::kAlreadyRegistered,
        (lost.was_held ? what + ": it is now" : Told(name) + " is already") +
            " held by " +
            (own ? "another Held object in this program"
                 : HolderText(lost.identity, "another program")) +
            ", with the value " + QuotedValue(lost.holder->value) + ".");
    answer.entries.push_back(ToEntry(name.key, *lost.holder, lost.identity));
    return answer;
  }
  if (lost.error == Error::kInvalid && lost.detail == kNoFunction) {
    return Problem(Code::kInvalid,
                   what + ": an empty function was passed as the server.");
  }
  if (lost.error == Error::kSessionExpired) {
    return Problem(Code::kUnavailable,
                   what +
                       ": the lease expired while the cluster was unreachable, "
                       "or an operator closed the session.");
  }
  if (lost.error == Error::kNotFound) {
    return Problem(Code::kNotFound, what + ": an operator removed it.");
  }
  if (lost.error == Error::kUnavailable && !lost.detail.empty()) {
    Answer answer = Common(name, what, lost.error, lost.detail);
    answer.permission_denied = lost.denied;
    return answer;
  }
  if (lost.error == Error::kUnavailable) {
    return Problem(Code::kUnavailable, what + NoMember(trouble));
  }
  if (lost.error == Error::kOutcomeUnknown) {
    return Problem(Code::kOutcomeUnknown,
                   what + NoMember(trouble) +
                       " If the request succeeds later, the library will "
                       "release the name immediately.");
  }
  return Common(name, what, lost.error, lost.detail);
}

Answer RunsElsewhere(const NameText& name, const registry::Registration& holder,
                     const registry::ProgramIdentity& identity,
                     const std::string& host) {
  const std::string anonymous =
      host.empty() ? "another program" : "the program at " + host;
  Answer answer = Problem(Code::kAlreadyRegistered,
                          Told(name) + " was already started by " +
                              HolderText(identity, anonymous) +
                              ". Call the running server, or use Standby() to "
                              "take over when it stops.");
  answer.entries.push_back(ToEntry(name.key, holder, identity));
  return answer;
}

Answer TakesNoMessages(const NameText& name, const std::string& trouble) {
  return Problem(Code::kUnavailable,
                 Told(name) + " was not started. " + trouble);
}

Answer WhyWaiting(const NameText& name, HeldFor use, bool was_held,
                  const std::string& trouble) {
  if (!trouble.empty()) {
    return Problem(Code::kWaiting, Told(name) + " is not held" +
                                       NoMember(trouble) +
                                       " The library keeps trying.");
  }
  if (!was_held && use != HeldFor::kServing) {
    return Problem(
        Code::kWaiting,
        Told(name) +
            (use == HeldFor::kLocking ? " has another holder, or is" : " is") +
            " still being registered.");
  }
  if (!was_held) {
    return Problem(
        Code::kWaiting,
        Told(name) +
            " is held by another server or is still being registered. This "
            "standby server will start when it acquires the name.");
  }
  if (use == HeldFor::kLocking) {
    return Problem(Code::kWaiting,
                   Told(name) +
                       " may have been lost: the lease expired while "
                       "the cluster was unreachable.");
  }
  return Problem(
      Code::kWaiting,
      Told(name) +
          " is not held at the moment: the lease expired because the cluster "
          "was unreachable or this program was paused. The library registers "
          "the name again as soon as possible.");
}

Answer WhyLeaseEnded(const NameText& name, HeldFor use) {
  return Problem(
      Code::kUnavailable,
      Told(name) +
          " is lost: the lease expired because the cluster was unreachable or "
          "this program was paused, or an operator closed the session." +
          (use == HeldFor::kLocking
               ? ""
               : " The library tries to register the name again."));
}

Answer WhyStandbyWaits(const NameText& name, const registry::Failure& refusal) {
  Answer answer = WhyFailed(name, Told(name) + " is not held", refusal);
  answer.code = Code::kWaiting;
  answer.message += " The library keeps trying.";
  return answer;
}

Answer WhyFailed(const NameText& name, const std::string& what,
                 const registry::CallResult& result) {
  return Common(name, what, registry::ErrorOf(result), DetailOf(result));
}

Answer OfLookup(const NameText& name, registry::CallResult&& result) {
  const Error error = registry::ErrorOf(result);
  auto* reply = std::get_if<registry::ReadReply>(&result);
  if (error == Error::kNotFound) {
    return name.unique ? NobodyHolds(name, DetailOf(result)) : Answer();
  }
  if (error != Error::kOk || reply == nullptr) {
    return Common(name, "The lookup of " + Told(name) + " failed", error,
                  DetailOf(result));
  }
  Answer answer;
  for (registry::Registration& one : reply->registrations) {
    const auto& identity = IdentityOf(reply->identities, one.pid.session);
    answer.entries.push_back(ToEntry(name.key, std::move(one), identity));
  }
  return answer;
}

Answer OfCall(const NameText& name, const registry::MessageDone& done) {
  if (done.error == Error::kOk) return {.message = done.text};
  if (done.text == registry::kProgramEnds) return TheClientHasEnded();
  const std::string what = "The call to " + Told(name) + " failed";
  if (done.call_denied) {
    Answer answer = Common(name, what, Error::kPermissionDenied,
                           registry::NeedOfCall(name.registry, name.key));
    answer.code = Code::kNotFound;  // as in earlier releases
    return answer;
  }
  if (done.error == Error::kPermissionDenied) {
    return Common(name, what, done.error,
                  registry::DenialOfCall(done.text, /*to_actor=*/false));
  }
  if (done.error == Error::kNotFound && done.text == registry::kNoServer) {
    return Problem(Code::kNotFound,
                   what +
                       ": its holder is not a server. Only names registered "
                       "with Start() or Standby() accept calls.");
  }
  if (done.error == Error::kNotFound) return NobodyHolds(name, done.text);
  if (done.error == Error::kInvalid && done.text == "itself") {
    return Problem(Code::kInvalid,
                   what +
                       ": a server cannot wait for a reply from itself. Call "
                       "its function directly, or use Send().");
  }
  if (done.error == Error::kUnavailable &&
      done.text.starts_with(registry::kServerUnreachable)) {
    return Problem(
        Code::kUnavailable,
        what + Because(done.text) +
            " If the server process has died, try again after its name is "
            "released, which takes up to its lease or grace period.");
  }
  if (done.error == Error::kUnavailable &&
      (done.text == registry::kServerGone ||
       done.text == registry::kServerStops)) {
    return Problem(
        Code::kUnavailable,
        what + Because(done.text) + " Try again after the name is released.");
  }
  if (done.error == Error::kUnavailable && done.text.empty()) {
    return Problem(Code::kUnavailable, what + NoMember(""));
  }
  if (done.error == Error::kUnavailable && done.text.starts_with("last seen")) {
    return Problem(Code::kUnavailable, what + NoMember(done.text));
  }
  if (done.error == Error::kOutcomeUnknown) {
    const bool failed = done.text.starts_with(registry::kServerFailed);
    return Problem(Code::kOutcomeUnknown,
                   "The call to " + Told(name) + " returned no reply" +
                       Because(done.text) +
                       (failed ? ""
                               : " The server may have handled the message, or "
                                 "may still handle it."));
  }
  return Common(name, what, done.error, done.text);
}

Answer CheckMessage(const NameText& name, std::string_view text) {
  if (text.size() <= registry::kMessageBytesMax) return {};
  return Problem(Code::kInvalid,
                 "The message to " + Told(name) + " has " +
                     std::to_string(text.size()) + " bytes; at most " +
                     std::to_string(registry::kMessageBytesMax) +
                     " are allowed.");
}

Answer OfAdd(const NameText& name, const registry::CallResult& result) {
  const Error error = registry::ErrorOf(result);
  const auto* reply = std::get_if<registry::CommandReply>(&result);
  const std::string what = "Nothing was added to " + Told(name);
  if (error == Error::kNotFound) return NobodyHolds(name, DetailOf(result));
  if (error == Error::kOutOfRange) {
    return Problem(Code::kInvalid,
                   what + ": the sum does not fit in a 64-bit integer.");
  }
  if (error == Error::kInvalid && reply != nullptr && reply->current) {
    return Problem(Code::kInvalid, what + ": its value " +
                                       QuotedValue(reply->current->value) +
                                       " is a string, not an integer.");
  }
  if (error != Error::kOk || reply == nullptr || !reply->current) {
    return Common(name, what, error, DetailOf(result));
  }
  Answer answer;
  answer.number = std::get<int64_t>(reply->current->value);
  return answer;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
