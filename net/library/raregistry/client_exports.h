// Internal: the functions that libraregistry exports. Include
// <raregistry/client.h> instead of this file. Released functions never change;
// client_inline.h explains why.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_CLIENT_EXPORTS_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_CLIENT_EXPORTS_H_

#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <memory>
#include <string>
#include <string_view>

namespace raregistry {
inline namespace v1 {
namespace internal {

struct Client;
struct Held;
struct LaterReply;
struct Registry;
struct View;

// The library is compiled with hidden symbols, so these need to be exported.
#pragma GCC visibility push(default)

// A non-owning view of a Value.
struct Data {
  std::string_view text;
  int64_t number;
  bool is_number;
};

// The result of an operation: a code, a message, a number and a list of
// registrations. For an error, the list contains the holder, if any.
struct Answer;
void Free(const Answer* answer) noexcept;
int CodeOf(const Answer* answer) noexcept;
std::string_view MessageOf(const Answer* answer) noexcept;
bool IsPermissionDenied(const Answer* answer) noexcept;
bool RefusalOf(const Answer* answer, std::string_view* text) noexcept;
int64_t NumberOf(const Answer* answer) noexcept;
size_t SizeOf(const Answer* answer) noexcept;
std::string_view KeyAt(const Answer* answer, size_t i) noexcept;
Data ValueAt(const Answer* answer, size_t i) noexcept;
uint64_t TokenAt(const Answer* answer, size_t i) noexcept;
uint64_t RevisionAt(const Answer* answer, size_t i) noexcept;
std::string_view MachineAt(const Answer* answer, size_t i) noexcept;
std::string_view ProgramAt(const Answer* answer, size_t i) noexcept;
// For a change, these return the Reason and the previous value, if any.
int ReasonAt(const Answer* answer, size_t i) noexcept;
bool BeforeAt(const Answer* answer, size_t i, Data* value) noexcept;

struct Settings;
Settings* NewSettings() noexcept;
void SetEndpoints(Settings* settings, std::string_view endpoints) noexcept;
void SetLease(Settings* settings, int64_t milliseconds) noexcept;
void SetActorLease(Settings* settings, int64_t milliseconds) noexcept;
void SetMaxHostCrashes(Settings* settings, size_t crashes) noexcept;
void SetTimeout(Settings* settings, int64_t milliseconds) noexcept;
void SetGrace(Settings* settings, int64_t milliseconds) noexcept;
void SetListen(Settings* settings, std::string_view address) noexcept;
void SetIdentity(Settings* settings, std::string_view machine,
                 std::string_view program) noexcept;
void SetTls(Settings* settings, std::string_view folder) noexcept;
void SetSecret(Settings* settings, std::string_view secret) noexcept;
void RequireMutualTls(Settings* settings) noexcept;
void AcceptRelayedCalls(Settings* settings) noexcept;
void SetReport(Settings* settings, void (*report)(void*, const Answer*),
               std::shared_ptr<void> context) noexcept;

// Takes ownership of `settings`.
Client* Open(Settings* settings) noexcept;
void Close(Client* client) noexcept;
Registry* OpenRegistry(Client* client, std::string_view name,
                       bool unique) noexcept;
void Close(Registry* registry) noexcept;
bool IsClientClosed(const Registry* registry) noexcept;
// How many completions of a closed client have led to the calling code.
int CompletionDepth() noexcept;
// Calls `function` as a part of such a completion, and passes on its
// exceptions.
void ContinueCompletion(int depth, void (*function)(void*), void* context);

Held* Hold(Registry* registry, std::string_view key, Data value) noexcept;
void GiveBack(Held* held) noexcept;
// `timeout` is in milliseconds. INT64_MAX means no limit. With 0 or less, Lock
// succeeds only if the name is available.
Held* Lock(Registry* registry, std::string_view key, Data value,
           int64_t timeout) noexcept;
Held* BeginHold(Registry* registry, std::string_view key, Data value,
                bool lock) noexcept;
// These functions accept nullptr for a Held that holds no name.
void WaitThen(const Held* held, void (*then)(void*, const Answer*),
              std::shared_ptr<void> context) noexcept;
bool CancelAndWait(Held* held) noexcept;
bool IsHeld(const Held* held) noexcept;
const Answer* ErrorOf(const Held* held) noexcept;
uint64_t TokenOf(const Held* held) noexcept;
void Update(Held* held, Data value) noexcept;
// Returns the ID of the wait. `timeout` is in milliseconds, and INT64_MAX means
// no limit.
uint64_t WaitThenFor(const Held* held, int64_t timeout,
                     void (*then)(void*, const Answer*),
                     std::shared_ptr<void> context) noexcept;
// Like WaitThenFor, but waits for the loss of the name.
uint64_t LostThenFor(const Held* held, int64_t timeout,
                     void (*then)(void*, const Answer*),
                     std::shared_ptr<void> context) noexcept;
// Like LostThenFor, but all calls before a loss share the wait of the first.
// Returns the context of that wait, or nullptr if the name is lost already.
std::shared_ptr<void> ShareLossWait(const Held* held,
                                    void (*then)(void*, const Answer*),
                                    std::shared_ptr<void> context) noexcept;
// Gives `then` kWaiting, if it still waits.
void CancelWait(const Held* held, uint64_t wait) noexcept;

const Answer* Lookup(Registry* registry, std::string_view key) noexcept;
// `timeout` works as in Wait.
void LookupThenFor(Registry* registry, std::string_view key, int64_t timeout,
                   void (*then)(void*, const Answer*),
                   std::shared_ptr<void> context) noexcept;
const Answer* Add(Registry* registry, std::string_view key,
                  int64_t difference) noexcept;

// `timeout` is in milliseconds. INT64_MAX selects Options::timeout.
const Answer* Wait(Registry* registry, std::string_view key,
                   int64_t timeout) noexcept;
const Answer* List(Registry* registry, std::string_view prefix) noexcept;

View* Watch(Registry* registry, std::string_view prefix) noexcept;
View* WatchEach(Registry* registry, std::string_view prefix,
                void (*each)(void*, const Answer*),
                std::shared_ptr<void> context) noexcept;
// Takes all fields that `ended` receives if the registration has already been
// removed.
void MonitorHolder(Registry* registry, std::string_view key, Data value,
                   uint64_t token, uint64_t revision, std::string_view machine,
                   std::string_view program,
                   void (*ended)(void*, const Answer*),
                   std::shared_ptr<void> context) noexcept;
// Like MonitorHolder, but the result, which may be nullptr, cancels the monitor
// when it is passed to CancelAndWait or EndMonitor.
View* StartMonitor(Registry* registry, std::string_view key, Data value,
                   uint64_t token, uint64_t revision, std::string_view machine,
                   std::string_view program,
                   void (*ended)(void*, const Answer*),
                   std::shared_ptr<void> context) noexcept;
void EndMonitor(View* view) noexcept;
void EndWatch(View* view) noexcept;
bool CancelAndWait(View* view) noexcept;
// Returns the registrations whose keys begin with `key`, or equal `key` if
// `exact` is true.
const Answer* Seen(const View* view, std::string_view key, bool exact) noexcept;
bool IsCurrent(const View* view) noexcept;
bool WaitForNews(View* view) noexcept;
// `timeout` is in milliseconds.
bool WaitForNewsFor(View* view, int64_t timeout) noexcept;

// The library sees a server as a function of the program. It copies the
// function each time it acquires the name. The function answers each message
// with one call to Reply, in which `failed` means that the server threw.
struct Replier;
void Reply(Replier* replier, std::string_view text, bool failed) noexcept;
struct ServerOf {
  // nullptr represents an empty function.
  std::shared_ptr<void> original;
  std::shared_ptr<void> (*copy)(void* original);
  void (*run)(void* copy, std::string_view text, uint64_t token,
              Replier* replier);
};
Held* Start(Registry* registry, std::string_view key, bool waits,
            const ServerOf& server) noexcept;
// The equivalents for a server that replies later. `run` takes ownership of
// `reply`.
void AnswerLater(LaterReply* reply, std::string_view text,
                 bool failed) noexcept;
void RefuseLater(LaterReply* reply, std::string_view why) noexcept;
void Free(LaterReply* reply) noexcept;
struct LaterServerOf {
  std::shared_ptr<void> original;
  std::shared_ptr<void> (*copy)(void* original);
  void (*run)(void* copy, std::string_view text, uint64_t token,
              LaterReply* reply);
};
Held* StartLater(Registry* registry, std::string_view key, bool waits,
                 const LaterServerOf& server) noexcept;
// Gets name number `i` from the caller's certificate. Returns false if `i` is
// out of range.
bool CallerNameAt(const Replier* replier, size_t i,
                  std::string_view* name) noexcept;
bool CallerNameAt(const LaterReply* reply, size_t i,
                  std::string_view* name) noexcept;
// The Answer's message is the server's reply. `timeout` works as in Wait.
const Answer* Call(Registry* registry, std::string_view key,
                   std::string_view message, int64_t timeout) noexcept;
void CallThen(Registry* registry, std::string_view key,
              std::string_view message, void (*then)(void*, const Answer*),
              std::shared_ptr<void> context) noexcept;
void CallThenFor(Registry* registry, std::string_view key,
                 std::string_view message, int64_t timeout,
                 void (*then)(void*, const Answer*),
                 std::shared_ptr<void> context) noexcept;
const Answer* Send(Registry* registry, std::string_view key,
                   std::string_view message) noexcept;
const Answer* CallAll(Registry* registry, std::string_view key,
                      std::string_view message, int64_t timeout) noexcept;
// Returns the reply of holder number `i`. The result is owned by `answer`.
const Answer* ReplyAt(const Answer* answer, size_t i) noexcept;
// The Answer's number is the number of holders.
const Answer* SendAll(Registry* registry, std::string_view key,
                      std::string_view message) noexcept;

void Print(std::ostream& out, std::string_view text);  // as it is
void PrintLine(std::ostream& out,
               std::string_view text);  // escaped, one line
[[noreturn]] void EndProgram(std::string_view message) noexcept;

#pragma GCC visibility pop

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_CLIENT_EXPORTS_H_
