// The part of <raregistry/client.h> that is compiled into the program. Nothing
// to read for users; include client.h. What it calls is in client_exports.h.
//
// A program that was compiled long ago runs with a newer libraregistry.so.1, in
// whose headers Options, Registration, Error and Code have more members. So
// only the program's own code, which is here, makes and reads those structs.
// What passes between program and library is of fixed layout: pointers to what
// only the library knows, numbers, views and standard types. A new member gets
// a new function below; the ones that stand never change.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_CLIENT_INLINE_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_CLIENT_INLINE_H_

#include <raregistry/client.h>
#include <raregistry/client_exports.h>

#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <iosfwd>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace raregistry {
inline namespace v1 {

namespace internal {

// ----------------------------------- between the structs and what is above

using AnswerPtr = std::unique_ptr<const Answer, void (*)(const Answer*)>;
inline AnswerPtr Own(const Answer* answer) { return {answer, &Free}; }

inline int64_t Milliseconds(const Timeout& timeout) {
  // The longest one that a program can give is not "none given".
  if (timeout && timeout->count() == INT64_MAX) return INT64_MAX - 1;
  return timeout ? timeout->count() : INT64_MAX;
}

inline Value ValueOf(const Data& data) {
  return data.is_number ? Value(data.number) : Value(std::string(data.text));
}

inline Registration RegistrationAt(const Answer* answer, size_t i) {
  Registration registration;
  registration.key = KeyAt(answer, i);
  registration.value = ValueOf(ValueAt(answer, i));
  registration.token = TokenAt(answer, i);
  return registration;
}

inline Error ToError(const Answer* answer) {
  Error error;
  error.code = static_cast<Code>(CodeOf(answer));
  error.message = MessageOf(answer);
  if (error.code != Code::kOk && SizeOf(answer) > 0) {
    error.holder = RegistrationAt(answer, 0);
  }
  return error;
}

inline Change ToChange(const Answer* answer) {
  Change change;
  change.registration = RegistrationAt(answer, 0);
  change.reason = static_cast<Reason>(ReasonAt(answer, 0));
  change.gone = change.reason != Reason::kNone;
  if (Data before; BeforeAt(answer, 0, &before)) {
    change.before = ValueOf(before);
  }
  return change;
}

using Each = std::function<void(const Change&)>;
inline void TellEach(void* each, const Answer* answer) {
  (*static_cast<Each*>(each))(ToChange(answer));
}
inline auto WatchEach(Registry* registry, std::string_view prefix, Each each) {
  return WatchEach(registry, prefix, &TellEach,
                   std::make_shared<Each>(std::move(each)));
}

inline bool IsOk(const AnswerPtr& answer) {
  return CodeOf(answer.get()) == static_cast<int>(Code::kOk);
}

inline std::vector<Registration> AllOf(const AnswerPtr& answer) {
  std::vector<Registration> all;
  for (size_t i = 0; i < SizeOf(answer.get()); ++i) {
    all.push_back(RegistrationAt(answer.get(), i));
  }
  return all;
}
inline Result<std::vector<Registration>> AllOrError(const AnswerPtr& answer) {
  if (!IsOk(answer)) return ToError(answer.get());
  return AllOf(answer);
}

}  // namespace internal

// ------------------------------------------------------------------------
// Value

inline Value::Value(std::string text) : text_(std::move(text)) {}
inline Value::Value(std::string_view text) : text_(text) {}
inline Value::Value(const char* text) : text_(text == nullptr ? "" : text) {}

template <internal::Number T>
Value::Value(T number) {
  const auto signed_number = static_cast<int64_t>(number);
  if (number > T{} && signed_number < 0) {
    text_ = std::to_string(number);
  } else {
    number_ = signed_number;
  }
}

inline std::string Value::text() const {
  return number_.has_value() ? std::to_string(*number_) : text_;
}
inline int64_t Value::number() const { return number_.value_or(0); }

inline std::ostream& operator<<(std::ostream& out, const Value& value) {
  internal::Print(out, value.text());
  return out;
}

namespace internal {
// Views what `text` holds: for the length of a call.
inline Data ToData(const Value& value, const std::string& text) {
  return {text, value.number(), value != Value(text)};
}
}  // namespace internal

// -------------------------------------------------------------- Error and
// Result

inline std::ostream& operator<<(std::ostream& out, const Error& error) {
  internal::PrintLine(out, error.message);
  return out;
}

inline std::string_view ToString(Reason reason) {
  switch (reason) {
    case Reason::kNone:
      return "none";
    case Reason::kUnregistered:
      return "unregistered";
    case Reason::kDisconnected:
      return "disconnected";
    case Reason::kLeaseRanOut:
      return "lease ran out";
    case Reason::kTakenAway:
      return "taken away";
    default:
      return "unknown";
  }
}

inline std::ostream& operator<<(std::ostream& out, const Change& change) {
  std::string line = change.registration.key;
  line += change.gone                 ? " is gone: "
          : change.before.has_value() ? " has a new value: "
                                      : " is registered: ";
  line += change.gone ? std::string(ToString(change.reason))
                      : change.registration.value.text();
  internal::PrintLine(out, line);
  return out;
}

template <typename T>
const T* Result<T>::operator->() const {
  if (!*this) internal::EndProgram(std::get<1>(either_).message);
  return &std::get<0>(either_);
}

template <typename T>
T Result<T>::operator*() && {
  static_cast<void>(operator->());  // there is a value
  return std::get<0>(std::move(either_));
}

template <typename T>
Error Result<T>::error() const {
  return *this ? Error() : std::get<1>(either_);
}

// -------------------------------------------------------------------------
// Held

inline Held::operator bool() const& { return internal::IsHeld(held_.get()); }
inline Error Held::error() const& {
  return internal::ToError(internal::Own(internal::ErrorOf(held_.get())).get());
}
inline uint64_t Held::token() const { return internal::TokenOf(held_.get()); }
inline void Held::Update(Value value) {
  const std::string text = value.text();
  internal::Update(held_.get(), internal::ToData(value, text));
}

// -------------------------------------------------------------------
// registries

namespace internal {
inline std::shared_ptr<Held> HoldShared(Registry* registry,
                                        std::string_view key,
                                        const Value& value) {
  const std::string text = value.text();
  return {Hold(registry, key, ToData(value, text)), &GiveBack};
}
}  // namespace internal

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
namespace internal {
template <typename R>
Message ToMessage(std::string_view text, uint64_t token, const R* reply) {
  Message message;
  message.text = text;
  message.token = token;
  std::string_view name;
  while (CallerNameAt(reply, message.caller_names.size(), &name)) {
    message.caller_names.emplace_back(name);
  }
  return message;
}
inline void Run(void* copy, std::string_view text, uint64_t token,
                Replier* replier) {
  const auto run = [&] {
    Message message = ToMessage(text, token, replier);
    Reply(replier, (*static_cast<Server*>(copy))(std::move(message)), false);
  };
#if defined(__cpp_exceptions)
  try {
    run();
  } catch (const std::exception& thrown) {
    Reply(replier, thrown.what(), true);
  } catch (...) {
    Reply(replier, "it threw something that is no std::exception", true);
  }
#else
  run();
#endif
}
template <typename F>
std::shared_ptr<void> CopyOf(void* original) {
  return std::make_shared<F>(*static_cast<F*>(original));
}
inline std::shared_ptr<Held> StartShared(Registry* registry,
                                         std::string_view key, bool waits,
                                         Server server) {
  const bool empty = !server;
  const ServerOf function = {
      empty ? nullptr : std::make_shared<Server>(std::move(server)),
      &CopyOf<Server>, &Run};
  return {Start(registry, key, waits, function), &GiveBack};
}
inline Result<std::string> ToReply(const Answer* answer) {
  if (CodeOf(answer) != static_cast<int>(Code::kOk)) return ToError(answer);
  return std::string(MessageOf(answer));
}
}  // namespace internal

inline void Reply::operator()(std::string_view text) const {
  internal::AnswerLater(reply_.get(), text, /*failed=*/false);
}
inline void Reply::Refuse(std::string_view why) const {
  internal::RefuseLater(reply_.get(), why);
}

template <typename F>
requires(!std::same_as<std::remove_cvref_t<F>, AnyServer> &&
         (std::constructible_from<Server, F> ||
          std::constructible_from<std::function<void(Message, Reply)>, F>))
    AnyServer::AnyServer(F&& function) {
  // What can be called with the message alone is a Server: std::bind gives
  // functions that take more than they need.
  if constexpr (std::constructible_from<Server, F>) {
    server_ = Server(std::forward<F>(function));
  } else {
    later_ = Later(std::forward<F>(function));
  }
}

inline void AnyServer::RunLater(void* copy, std::string_view text,
                                uint64_t token,
                                internal::LaterReply* later_reply) {
  const Reply reply(std::shared_ptr<internal::LaterReply>(
      later_reply,
      [](internal::LaterReply* unanswered) { internal::Free(unanswered); }));
  const auto run = [&] {
    Message message = internal::ToMessage(text, token, later_reply);
    (*static_cast<Later*>(copy))(std::move(message), reply);
  };
#if defined(__cpp_exceptions)
  try {
    run();
  } catch (const std::exception& thrown) {
    internal::AnswerLater(later_reply, thrown.what(), true);
  } catch (...) {
    internal::AnswerLater(later_reply,
                          "it threw something that is no std::exception", true);
  }
#else
  run();
#endif
}

inline std::shared_ptr<internal::Held> AnyServer::Start(
    internal::Registry* registry, std::string_view key, bool waits) && {
  if (!later_) {
    return internal::StartShared(registry, key, waits, std::move(server_));
  }
  const internal::LaterServerOf function = {
      std::make_shared<Later>(std::move(later_)), &internal::CopyOf<Later>,
      &RunLater};
  return {internal::StartLater(registry, key, waits, function),
          &internal::GiveBack};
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

// -------------------------------------------------------------------------
// View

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
  internal::Monitor(registry_.get(), registration.key,
                    internal::ToData(registration.value, text),
                    registration.token, &internal::TellEach,
                    std::make_shared<internal::Each>(std::move(ended)));
}
inline std::vector<Registration> View::List(std::string_view prefix) const {
  return internal::AllOf(
      internal::Own(internal::Seen(view_.get(), prefix, /*exact=*/false)));
}
inline std::vector<Registration> View::Lookup(std::string_view key) const {
  return internal::AllOf(
      internal::Own(internal::Seen(view_.get(), key, /*exact=*/true)));
}
inline bool View::current() const { return internal::IsCurrent(view_.get()); }
inline bool View::Next() { return internal::WaitForNews(view_.get()); }
inline bool View::NextWithin(std::chrono::milliseconds timeout) {
  return internal::WaitForNewsFor(view_.get(), timeout.count());
}

// -----------------------------------------------------------------------
// Client

inline Client::Client(Options options) {
  internal::Settings* settings = internal::NewSettings();
  internal::SetEndpoints(settings, options.endpoints);
  internal::SetLease(settings, options.lease.count());
  internal::SetTimeout(settings, options.timeout.count());
  internal::SetListen(settings, options.listen);
  internal::SetTls(settings, options.tls);
  if (!options.secret.empty()) internal::SetSecret(settings, options.secret);
  if (options.mutual_tls) internal::RequireMutualTls(settings);
  if (options.relayed_calls) internal::AcceptRelayedCalls(settings);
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
