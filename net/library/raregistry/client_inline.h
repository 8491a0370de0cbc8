// Internal: the part of <raregistry/client.h> that is compiled into the
// program. Include that header instead of this file. client_exports.h declares
// the functions that this file calls.
//
// An old program must run with a newer libraregistry.so.1, in whose headers
// Options, Registration, Error and Code have more members. Therefore only this
// inline code, which is compiled into the program, creates and reads those
// structs. Everything that passes between the program and the library has a
// fixed layout: opaque pointers, numbers, views and standard types. A new
// struct member gets a new exported function, and existing functions never
// change.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_CLIENT_INLINE_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_CLIENT_INLINE_H_

#include <raregistry/client.h>
#include <raregistry/client_exports.h>
#include <raregistry/member_inline.h>
#include <raregistry/server_inline.h>
#include <raregistry/values_inline.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace raregistry {
inline namespace v1 {

namespace internal {
using Each = std::function<void(const Change&)>;
inline void TellEach(void* each, const Answer* answer) {
  (*static_cast<Each*>(each))(ToChange(answer));
}
inline auto WatchEach(Registry* registry, std::string_view prefix, Each each) {
  return WatchEach(registry, prefix, &TellEach,
                   std::make_shared<Each>(std::move(each)));
}

using ErrorThen = std::function<void(Error)>;
inline void TellError(void* then, const Answer* answer) {
  (*static_cast<ErrorThen*>(then))(ToError(answer));
}

inline Result<std::string> ToReply(const Answer* answer) {
  if (CodeOf(answer) != static_cast<int>(Code::kOk)) return ToError(answer);
  return std::string(MessageOf(answer));
}
}  // namespace internal

// ------------------------------------------------------------------------ Held

inline Held::operator bool() const& { return internal::IsHeld(held_.get()); }
inline Error Held::error() const& {
  return internal::ToError(internal::Own(internal::ErrorOf(held_.get())).get());
}
inline void Held::WaitThen(std::function<void(Error)> then) const& {
  if (!then) return;
  internal::WaitThen(held_.get(), &internal::TellError,
                     std::make_shared<internal::ErrorThen>(std::move(then)));
}
inline void Held::LostThen(std::function<void(Error)> then) const& {
  if (!then) return;
  internal::LostThenFor(held_.get(), INT64_MAX, &internal::TellError,
                        std::make_shared<internal::ErrorThen>(std::move(then)));
}
// Only the program's code touches the source, because the implementation of
// std::stop_source differs between releases of g++.
inline std::stop_token Held::stop_token() const& {
  const auto stop = [](void* source, const internal::Answer*) {
    static_cast<std::stop_source*>(source)->request_stop();
  };
  const auto fresh = std::make_shared<std::stop_source>();
  if (const auto shared = internal::ShareLossWait(held_.get(), +stop, fresh)) {
    return static_cast<std::stop_source*>(shared.get())->get_token();
  }
  fresh->request_stop();
  return fresh->get_token();
}
inline bool Held::CancelAndWait() {
  return internal::CancelAndWait(held_.get());
}
inline uint64_t Held::token() const { return internal::TokenOf(held_.get()); }
inline void Held::Update(Value value) {
  const std::string text = value.text();
  internal::Update(held_.get(), internal::ToData(value, text));
}

// ------------------------------------------------------------------ registries

namespace internal {
inline std::shared_ptr<Held> HoldShared(Registry* registry,
                                        std::string_view key,
                                        const Value& value) {
  const std::string text = value.text();
  return {Hold(registry, key, ToData(value, text)), &GiveBack};
}
inline std::shared_ptr<Held> BeginShared(Registry* registry,
                                         std::string_view key,
                                         const Value& value, bool lock) {
  const std::string text = value.text();
  return {BeginHold(registry, key, ToData(value, text), lock), &GiveBack};
}

// `T` is a Registration, or a list of them.
template <typename T>
void LookupThen(Registry* registry, std::string_view key,
                std::function<void(Result<T>)> then, Timeout timeout = {}) {
  using Function = decltype(then);
  if (!then) return;
  const auto tell = [](void* erased, const Answer* answer) {
    const Function& function = *static_cast<Function*>(erased);
    if (CodeOf(answer) != static_cast<int>(Code::kOk)) {
      function(ToError(answer));
    } else if constexpr (std::is_same_v<T, Registration>) {
      function(RegistrationAt(answer, 0));
    } else {
      T all;
      for (size_t i = 0; i < SizeOf(answer); ++i) {
        all.push_back(RegistrationAt(answer, i));
      }
      function(std::move(all));
    }
  };
  LookupThenFor(registry, key, Milliseconds(timeout), +tell,
                std::make_shared<Function>(std::move(then)));
}
}  // namespace internal

inline bool UniqueRegistry::client_closed() const {
  return internal::IsClientClosed(registry_.get());
}
inline bool DuplicateRegistry::client_closed() const {
  return internal::IsClientClosed(registry_.get());
}

inline Held UniqueRegistry::Hold(std::string_view key, Value value) const {
  return Held(internal::HoldShared(registry_.get(), key, value));
}
inline Held UniqueRegistry::Lock(std::string_view key, Value value,
                                 Timeout timeout) const {
  const std::string text = value.text();
  return Held(
      {internal::Lock(registry_.get(), key, internal::ToData(value, text),
                      internal::Milliseconds(timeout)),
       &internal::GiveBack});
}
inline Held UniqueRegistry::BeginHold(std::string_view key, Value value) const {
  return Held(internal::BeginShared(registry_.get(), key, value, false));
}
inline Held UniqueRegistry::BeginLock(std::string_view key, Value value) const {
  return Held(internal::BeginShared(registry_.get(), key, value, true));
}
inline Held DuplicateRegistry::BeginHold(std::string_view key,
                                         Value value) const {
  return Held(internal::BeginShared(registry_.get(), key, value, false));
}
inline void UniqueRegistry::LookupThen(
    std::string_view key,
    std::function<void(Result<Registration>)> then) const {
  internal::LookupThen(registry_.get(), key, std::move(then));
}
inline void DuplicateRegistry::LookupThen(
    std::string_view key,
    std::function<void(Result<std::vector<Registration>>)> then) const {
  internal::LookupThen(registry_.get(), key, std::move(then));
}
inline Held DuplicateRegistry::Standby(std::string_view key,
                                       AnyServer server) const {
  return Held(std::move(server).Start(registry_.get(), key, /*waits=*/true));
}
inline Held UniqueRegistry::Start(std::string_view key,
                                  AnyServer server) const {
  return Held(std::move(server).Start(registry_.get(), key, /*waits=*/false));
}
inline Held UniqueRegistry::Standby(std::string_view key,
                                    AnyServer server) const {
  return Held(std::move(server).Start(registry_.get(), key, /*waits=*/true));
}
inline Held DuplicateRegistry::Start(std::string_view key,
                                     AnyServer server) const {
  return Held(std::move(server).Start(registry_.get(), key, /*waits=*/false));
}
inline Result<std::string> UniqueRegistry::Call(std::string_view key,
                                                std::string_view message,
                                                Timeout timeout) const {
  const auto answer = internal::Own(internal::Call(
      registry_.get(), key, message, internal::Milliseconds(timeout)));
  return internal::ToReply(answer.get());
}
namespace internal {
using Then = std::function<void(Result<std::string>)>;
inline void TellThen(void* then, const Answer* answer) {
  (*static_cast<Then*>(then))(ToReply(answer));
}
}  // namespace internal
inline void UniqueRegistry::CallThen(
    std::string_view key, std::string_view message,
    std::function<void(Result<std::string>)> then) const {
  if (!then) return static_cast<void>(Send(key, message));
  internal::CallThen(registry_.get(), key, message, &internal::TellThen,
                     std::make_shared<internal::Then>(std::move(then)));
}
inline void UniqueRegistry::CallThenWithin(
    std::chrono::milliseconds timeout, std::string_view key,
    std::string_view message,
    std::function<void(Result<std::string>)> then) const {
  if (!then) return static_cast<void>(Send(key, message));
  internal::CallThenFor(registry_.get(), key, message,
                        internal::Milliseconds(timeout), &internal::TellThen,
                        std::make_shared<internal::Then>(std::move(then)));
}
inline Error UniqueRegistry::Send(std::string_view key,
                                  std::string_view message) const {
  return internal::ToError(
      internal::Own(internal::Send(registry_.get(), key, message)).get());
}
inline Result<std::vector<DuplicateRegistry::Answer>>
DuplicateRegistry::CallAll(std::string_view key, std::string_view message,
                           Timeout timeout) const {
  const auto answer = internal::Own(internal::CallAll(
      registry_.get(), key, message, internal::Milliseconds(timeout)));
  if (!internal::IsOk(answer)) return internal::ToError(answer.get());
  std::vector<Answer> all;
  for (size_t i = 0; i < internal::SizeOf(answer.get()); ++i) {
    all.push_back({internal::RegistrationAt(answer.get(), i),
                   internal::ToReply(internal::ReplyAt(answer.get(), i))});
  }
  return all;
}
inline Result<size_t> DuplicateRegistry::SendAll(
    std::string_view key, std::string_view message) const {
  const auto answer =
      internal::Own(internal::SendAll(registry_.get(), key, message));
  if (!internal::IsOk(answer)) return internal::ToError(answer.get());
  return static_cast<size_t>(internal::NumberOf(answer.get()));
}

inline Held DuplicateRegistry::Hold(std::string_view key, Value value) const {
  return Held(internal::HoldShared(registry_.get(), key, value));
}

inline Result<Registration> UniqueRegistry::Lookup(std::string_view key) const {
  const auto answer = internal::Own(internal::Lookup(registry_.get(), key));
  if (!internal::IsOk(answer)) return internal::ToError(answer.get());
  return internal::RegistrationAt(answer.get(), 0);
}

inline Result<int64_t> UniqueRegistry::Add(std::string_view key,
                                           int64_t difference) const {
  const auto answer =
      internal::Own(internal::Add(registry_.get(), key, difference));
  if (!internal::IsOk(answer)) return internal::ToError(answer.get());
  return internal::NumberOf(answer.get());
}

inline Result<std::vector<Registration>> DuplicateRegistry::Lookup(
    std::string_view key) const {
  return internal::AllOrError(
      internal::Own(internal::Lookup(registry_.get(), key)));
}

inline Result<Registration> UniqueRegistry::Wait(std::string_view key,
                                                 Timeout timeout) const {
  const auto answer = internal::Own(
      internal::Wait(registry_.get(), key, internal::Milliseconds(timeout)));
  if (!internal::IsOk(answer)) return internal::ToError(answer.get());
  return internal::RegistrationAt(answer.get(), 0);
}
inline Result<std::vector<Registration>> UniqueRegistry::List(
    std::string_view prefix) const {
  return internal::AllOrError(
      internal::Own(internal::List(registry_.get(), prefix)));
}
inline Result<std::vector<Registration>> DuplicateRegistry::List(
    std::string_view prefix) const {
  return internal::AllOrError(
      internal::Own(internal::List(registry_.get(), prefix)));
}

// ------------------------------------------------------------------------ View

inline View UniqueRegistry::Watch(std::string_view prefix) const {
  return View({internal::Watch(registry_.get(), prefix), &internal::EndWatch});
}
inline View DuplicateRegistry::Watch(std::string_view prefix) const {
  return View({internal::Watch(registry_.get(), prefix), &internal::EndWatch});
}
inline View UniqueRegistry::Watch(
    std::string_view prefix, std::function<void(const Change&)> each) const {
  if (!each) return Watch(prefix);
  return View({internal::WatchEach(registry_.get(), prefix, std::move(each)),
               &internal::EndWatch});
}
inline View DuplicateRegistry::Watch(
    std::string_view prefix, std::function<void(const Change&)> each) const {
  if (!each) return Watch(prefix);
  return View({internal::WatchEach(registry_.get(), prefix, std::move(each)),
               &internal::EndWatch});
}
inline void UniqueRegistry::Monitor(
    const Registration& registration,
    std::function<void(const Change&)> ended) const {
  if (!ended) return;
  const std::string text = registration.value.text();
  internal::MonitorHolder(
      registry_.get(), registration.key,
      internal::ToData(registration.value, text), registration.token,
      registration.revision, registration.machine, registration.program,
      &internal::TellEach, std::make_shared<internal::Each>(std::move(ended)));
}
inline MonitorHandle UniqueRegistry::StartMonitor(
    const Registration& registration,
    std::function<void(const Change&)> ended) const {
  if (!ended) return {};
  const std::string text = registration.value.text();
  internal::View* const view = internal::StartMonitor(
      registry_.get(), registration.key,
      internal::ToData(registration.value, text), registration.token,
      registration.revision, registration.machine, registration.program,
      &internal::TellEach, std::make_shared<internal::Each>(std::move(ended)));
  return MonitorHandle({view, &internal::EndMonitor});
}
inline bool MonitorHandle::CancelAndWait() {
  return internal::CancelAndWait(view_.get());
}
inline std::vector<Registration> View::List(std::string_view prefix) const {
  return internal::AllOf(
      internal::Own(internal::Seen(view_.get(), prefix, /*exact=*/false)));
}
inline std::vector<Registration> View::Lookup(std::string_view key) const {
  return internal::AllOf(
      internal::Own(internal::Seen(view_.get(), key, /*exact=*/true)));
}
inline bool View::CancelAndWait() {
  return internal::CancelAndWait(view_.get());
}
inline bool View::current() const { return internal::IsCurrent(view_.get()); }
inline bool View::Next() { return internal::WaitForNews(view_.get()); }
inline bool View::NextWithin(std::chrono::milliseconds timeout) {
  return internal::WaitForNewsFor(view_.get(), timeout.count());
}

// ---------------------------------------------------------------------- Client

inline Client::Client(Options options) {
  internal::Settings* settings = internal::NewSettings();
  internal::SetEndpoints(settings, options.endpoints);
  internal::SetLease(settings, options.lease.count());
  internal::SetActorLease(settings, options.actor_lease.count());
  internal::SetMaxHostCrashes(settings, options.max_host_crashes);
  internal::SetTimeout(settings, options.timeout.count());
  internal::SetListen(settings, options.listen);
  internal::SetTls(settings, options.tls);
  internal::SetIdentity(settings, options.machine, options.program);
  if (!options.secret.empty()) internal::SetSecret(settings, options.secret);
  if (options.mutual_tls) internal::RequireMutualTls(settings);
  if (options.relayed_calls) internal::AcceptRelayedCalls(settings);
  if (options.max_server_threads > 0) {
    internal::SetMaxServerThreads(settings, options.max_server_threads);
  }
  if (options.grace) internal::SetGrace(settings, options.grace->count());
  if (options.report) {
    using Report = std::function<void(const Error&)>;
    internal::SetReport(
        settings,
        [](void* report, const internal::Answer* answer) {
          (*static_cast<Report*>(report))(internal::ToError(answer));
        },
        std::make_shared<Report>(std::move(options.report)));
  }
  client_ = {internal::Open(settings),
             [](internal::Client* client) { internal::Close(client); }};
}

inline UniqueRegistry Client::Unique(std::string_view name) {
  return UniqueRegistry(
      {internal::OpenRegistry(client_.get(), name, /*unique=*/true),
       [](internal::Registry* registry) { internal::Close(registry); }});
}
inline DuplicateRegistry Client::Duplicate(std::string_view name) {
  return DuplicateRegistry(
      {internal::OpenRegistry(client_.get(), name, /*unique=*/false),
       [](internal::Registry* registry) { internal::Close(registry); }});
}

}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_CLIENT_INLINE_H_
