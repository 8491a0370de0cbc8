// The part of <raregistry/actors.h> that is compiled into the program. As in
// client_inline.h, only opaque pointers, numbers, views and standard types
// cross the library boundary, and a new option gets a new function.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_ACTORS_INLINE_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_ACTORS_INLINE_H_

#include <raregistry/actors.h>
#include <raregistry/actors_exports.h>
#include <raregistry/handlers_inline.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace raregistry {
inline namespace v1 {

namespace internal {

// `undecodable` turns a codec's failure into the Error.
template <typename Response, typename F>
Result<Response> ToResponse(std::string_view bytes, F undecodable) {
  if constexpr (std::is_void_v<Response>) {
    return {};
  } else {
    Response response{};
    if (const auto why = TryDecode(bytes, &response)) {
      return undecodable(
          "its response cannot be decoded" + *why +
          ". Check that the caller and the host declare the same Method");
    }
    return response;
  }
}

template <typename Response>
Result<Response> DecodeResponse(const Result<std::string>& bytes) {
  if (!bytes) return bytes.error();
  return ToResponse<Response>(*bytes, [](const std::string& why) {
    return Error{.code = Code::kOutcomeUnknown,
                 .message = "The call ran, but " + why + "."};
  });
}

inline Error NotEncoded(const std::string& what, const std::string& failure) {
  return {.code = Code::kInvalid,
          .message = "The " + what +
                     " was not sent, because its request cannot be encoded" +
                     failure + "."};
}

inline std::shared_ptr<Registry> OpenUnique(Client* client,
                                            std::string_view name) {
  return {OpenRegistry(client, name, /*unique=*/true),
          [](Registry* registry) { Close(registry); }};
}

inline Record RecordAt(const Answer* answer, size_t i) {
  return {.key = std::string(KeyAt(answer, i)),
          .value = std::string(ValueAt(answer, i).text),
          .modified = RevisionAt(answer, i)};
}

}  // namespace internal

template <typename Request>
void WriteContext::Add(Outgoing next, std::string_view method,
                       const Request& request) {
  next.method = method;
  if (auto failure = internal::TryEncode<true>(request, &next.request)) {
    next.encoded = false;
    next.request = *std::move(failure);
  }
  outgoing_.push_back(std::move(next));
}

// A result that does not fit becomes Time::max(), which SetTimerAt refuses.
inline WriteContext::Time WriteContext::NextPeriod(
    std::chrono::milliseconds period) const {
  using std::chrono::milliseconds;
  const Time from = due < now ? now : due;
  if (period <= milliseconds(0)) return from;
  if (period > std::chrono::floor<milliseconds>(Time::duration::max())) {
    return Time::max();
  }
  // The difference of two times may not fit in a signed number.
  const uint64_t late = static_cast<uint64_t>(from.time_since_epoch().count()) -
                        static_cast<uint64_t>(due.time_since_epoch().count());
  const Time::duration step = period;
  const Time::duration rest =
      step - Time::duration(late % static_cast<uint64_t>(step.count()));
  return from > Time::max() - rest ? Time::max() : from + rest;
}

template <typename State, bool kDurable>
template <typename Request, typename Response, typename F>
auto ActorType<State, kDurable>::AddWrite(Method<Request, Response> method,
                                          F handler) -> ActorType& {
  handlers_.push_back(
      {std::string(method.name), false,
       internal::WrapHandler<State, Request, Response, kDurable>(
           std::move(handler))});
  return *this;
}

template <typename State, bool kDurable>
template <typename Request, typename Response, typename F>
auto ActorType<State, kDurable>::Read(Method<Request, Response> method,
                                      F handler) -> ActorType& {
  handlers_.push_back({std::string(method.name), true,
                       internal::WrapHandler<const State, Request, Response>(
                           std::move(handler))});
  return *this;
}

template <typename State, bool kDurable>
template <typename F>
auto ActorType<State, kDurable>::Read(std::string_view method, F handler)
    -> ActorType& {
  return Read(Method<std::string, std::string>{method}, std::move(handler));
}

template <typename State, bool kDurable>
auto ActorType<State, kDurable>::OnStart(
    std::function<void(HookState&, const ActorContext&)> hook) -> ActorType& {
  start_ = std::move(hook);
  return *this;
}

template <typename State, bool kDurable>
auto ActorType<State, kDurable>::OnStop(
    std::function<void(HookState&, const ActorContext&, StopReason)> hook)
    -> ActorType& {
  stop_ = std::move(hook);
  return *this;
}

template <typename State, bool kDurable>
ActorHost Actors::Host(ActorType<State, kDurable> type,
                       HostOptions options) const {
  using internal::Invocation;
  internal::StateFunction encode;
  if constexpr (kDurable) {
    encode = [](void* state, Invocation* i) {
      internal::Catching(
          i, [&] { internal::OutputState(i, *static_cast<State*>(state)); });
    };
  }
  auto* settings = internal::NewHostSettings(
      &internal::MakeState<State, kDurable>, std::move(encode));
  for (internal::Handler& h : type.handlers_) {
    AddMethod(settings, h.method, h.read_only, std::move(h.run));
  }
  if (type.start_) {
    SetStartHook(settings, [hook = type.start_](void* state, Invocation* i) {
      internal::Catching(
          i, [&] { hook(*static_cast<State*>(state), ContextOf(i)); });
    });
  }
  if (type.stop_) {
    SetStopHook(settings, [hook = type.stop_](void* state, Invocation* i) {
      internal::Catching(i, [&] {
        hook(*static_cast<State*>(state), ContextOf(i),
             static_cast<StopReason>(StopReasonOf(i)));
      });
    });
  }
  SetIdle(settings, options.idle.count());
  SetThreads(settings, options.threads);
  SetMaxActive(settings, options.max_active);
  SetMoveRate(settings, options.moves_per_second);
  if (options.move_volatile) MoveVolatileActors(settings);
  if (!options.take_messages) TakeNoMessages(settings);
  ActorHost host;
  host.host_ = {StartHost(registry_.get(), settings),
                [](internal::ActorHost* h) { internal::Close(h); }};
  return host;
}

template <typename Request, typename Response>
Result<Response> Actors::Call(std::string_view key,
                              Method<Request, Response> method,
                              const internal::OrNothing<Request>& request,
                              Timeout timeout) const {
  std::string bytes;
  if (const auto failure = internal::TryEncode<false>(request, &bytes)) {
    return internal::NotEncoded("call", *failure);
  }
  return internal::DecodeResponse<Response>(
      Call(key, method.name, bytes, timeout));
}

template <typename Request, typename Response>
void Actors::CallThen(
    std::string_view key, Method<Request, Response> method,
    const internal::OrNothing<Request>& request,
    std::type_identity_t<std::function<void(Result<Response>)>> then,
    Timeout timeout) const {
  std::string bytes;
  if (const auto failure = internal::TryEncode<false>(request, &bytes)) {
    if (!then) return;
    auto refuse = [then = std::move(then), failure](const auto&) {
      then(internal::NotEncoded("call", *failure));
    };
    // The library sends nothing for an empty key, but limits endless retries.
    if (client_closed()) {
      return CallThen("", method.name, "", std::move(refuse));
    }
    return refuse(bytes);
  }
  if (!then) return CallThen(key, method.name, bytes, nullptr, timeout);
  CallThen(
      key, method.name, bytes,
      [then = std::move(then)](const Result<std::string>& response) {
        then(internal::DecodeResponse<Response>(response));
      },
      timeout);
}

template <typename Request, typename Response>
std::vector<Result<Response>> Actors::CallEach(
    Method<Request, Response> method,
    const std::vector<std::pair<std::string, internal::OrNothing<Request>>>&
        calls,
    Timeout timeout) const {
  std::vector<std::pair<std::string, std::string>> encoded;
  std::vector<size_t> positions;
  std::vector<Result<Response>> results;
  for (const auto& [key, request] : calls) {
    std::string bytes;
    const auto failure = internal::TryEncode<false>(request, &bytes);
    if (!failure) {
      encoded.emplace_back(key, std::move(bytes));
      positions.push_back(results.size());
    }
    results.emplace_back(failure ? internal::NotEncoded("call", *failure)
                                 : Error());
  }
  const auto responses = CallEach(method.name, encoded, timeout);
  for (size_t i = 0; i < responses.size(); ++i) {
    results[positions[i]] = internal::DecodeResponse<Response>(responses[i]);
  }
  return results;
}

inline std::vector<Result<std::string>> Actors::CallEach(
    std::string_view method,
    const std::vector<std::pair<std::string, std::string>>& calls,
    Timeout timeout) const {
  std::vector<std::string_view> texts;
  texts.reserve(2 * calls.size());
  for (const auto& [key, request] : calls) {
    texts.emplace_back(key);
    texts.emplace_back(request);
  }
  const auto all = internal::Own(
      internal::CallActors(registry_.get(), method, texts.data(), calls.size(),
                           internal::Milliseconds(timeout)));
  std::vector<Result<std::string>> results;
  results.reserve(calls.size());
  for (size_t i = 0; i < calls.size(); ++i) {
    results.push_back(internal::ToReply(
        internal::IsOk(all) ? internal::ReplyAt(all.get(), i) : all.get()));
  }
  return results;
}

template <typename Request, typename Response>
Error Actors::Send(std::string_view key, Method<Request, Response> method,
                   const internal::OrNothing<Request>& request,
                   std::chrono::milliseconds delay) const {
  std::string bytes;
  if (const auto failure = internal::TryEncode<true>(request, &bytes)) {
    return internal::NotEncoded("message", *failure);
  }
  return Send(key, method.name, bytes, delay);
}

inline Error Actors::Send(std::string_view key, std::string_view method,
                          std::string_view request,
                          std::chrono::milliseconds delay) const {
  const auto answer = internal::Own(internal::SendToActor(
      registry_.get(), key, method, request, delay.count()));
  return internal::ToError(answer.get());
}

template <typename Request, typename Response>
void Actors::SendThen(std::string_view key, Method<Request, Response> method,
                      const internal::OrNothing<Request>& request,
                      std::function<void(Error)> then,
                      std::chrono::milliseconds delay) const {
  std::string bytes;
  const auto failure = internal::TryEncode<true>(request, &bytes);
  if (!failure) {
    SendThen(key, method.name, bytes, std::move(then), delay);
  } else if (then) {
    auto refuse = [then = std::move(then), failure](const Error&) {
      then(internal::NotEncoded("message", *failure));
    };
    // As in CallThen.
    if (client_closed()) {
      return SendThen("", method.name, "", std::move(refuse));
    }
    refuse({});
  }
}

inline void Actors::SendThen(std::string_view key, std::string_view method,
                             std::string_view request,
                             std::function<void(Error)> then,
                             std::chrono::milliseconds delay) const {
  const auto tell = then ? &internal::TellError : nullptr;
  internal::SendToActorThen(
      registry_.get(), key, method, request, delay.count(), tell,
      std::make_shared<internal::ErrorThen>(std::move(then)));
}

template <typename Request, typename Response>
Result<uint64_t> Actors::SendWithId(std::string_view key,
                                    Method<Request, Response> method,
                                    const internal::OrNothing<Request>& request,
                                    std::chrono::milliseconds delay) const {
  std::string bytes;
  if (const auto failure = internal::TryEncode<true>(request, &bytes)) {
    return internal::NotEncoded("message", *failure);
  }
  return SendWithId(key, method.name, bytes, delay);
}

inline Result<uint64_t> Actors::SendWithId(
    std::string_view key, std::string_view method, std::string_view request,
    std::chrono::milliseconds delay) const {
  const auto answer = internal::Own(internal::SendToActorWithId(
      registry_.get(), key, method, request, delay.count()));
  if (!internal::IsOk(answer)) return internal::ToError(answer.get());
  return static_cast<uint64_t>(internal::NumberOf(answer.get()));
}

inline Error Actors::Cancel(std::string_view key, uint64_t id) const {
  const auto answer =
      internal::Own(internal::CancelMessage(registry_.get(), key, id));
  return internal::ToError(answer.get());
}

inline Actors::Actors(Client& client, std::string_view type)
    : registry_(internal::OpenUnique(client.client_.get(), type)) {}

inline Result<std::string> Actors::Call(std::string_view key,
                                        std::string_view method,
                                        std::string_view request,
                                        Timeout timeout) const {
  const auto answer = internal::Own(internal::CallActor(
      registry_.get(), key, method, request, internal::Milliseconds(timeout)));
  return internal::ToReply(answer.get());
}

inline void Actors::CallThen(std::string_view key, std::string_view method,
                             std::string_view request,
                             std::function<void(Result<std::string>)> then,
                             Timeout timeout) const {
  const auto tell = then ? &internal::TellThen : nullptr;
  internal::CallActorThen(registry_.get(), key, method, request,
                          internal::Milliseconds(timeout), tell,
                          std::make_shared<internal::Then>(std::move(then)));
}

inline bool Actors::client_closed() const {
  return internal::IsClientClosed(registry_.get());
}

inline Error ActorHost::error() const {
  return internal::ToError(
      internal::Own(internal::ErrorOfHost(host_.get())).get());
}

inline bool ActorHost::CancelAndWait() {
  return internal::CancelAndWait(host_.get());
}

inline size_t ActorHost::active() const {
  return internal::ActiveActorsOf(host_.get());
}

inline std::vector<MethodStats> ActorHost::Stats() const {
  std::vector<MethodStats> all;
  internal::VisitStatsWithSubscriptions(
      host_.get(), [&](std::string_view method, const uint64_t* numbers) {
        all.push_back({.method = std::string(method),
                       .succeeded = numbers[0],
                       .failed = numbers[1],
                       .refused = numbers[2],
                       .queued = numbers[3],
                       .handler_time = std::chrono::microseconds(numbers[4]),
                       .latency = std::chrono::microseconds(numbers[5]),
                       .subscriptions = numbers[6]});
      });
  return all;
}

inline std::string ActorHost::Metrics(
    const std::vector<const ActorHost*>& others) const {
  std::vector<const internal::ActorHost*> hosts = {host_.get()};
  for (const ActorHost* other : others) hosts.push_back(other->host_.get());
  const auto answer =
      internal::Own(internal::MetricsOf(hosts.data(), hosts.size()));
  return std::string(internal::MessageOf(answer.get()));
}

inline Error ActorHost::Drain(Timeout timeout) {
  const auto answer = internal::Own(
      internal::DrainHost(host_.get(), internal::Milliseconds(timeout)));
  return internal::ToError(answer.get());
}

inline Records::Records(Client& client, std::string_view registry)
    : registry_(internal::OpenUnique(client.client_.get(), registry)) {}

inline Result<Record> Records::Load(std::string_view key) const {
  const auto answer = internal::Own(internal::LoadRecord(registry_.get(), key));
  if (!internal::IsOk(answer)) return internal::ToError(answer.get());
  if (internal::SizeOf(answer.get()) == 0) {
    return Record{.key = std::string(key)};
  }
  return internal::RecordAt(answer.get(), 0);
}

inline Error Records::Save(const Held& held, std::string_view value) const {
  const auto answer = internal::Own(
      internal::StoreHeldRecord(registry_.get(), held.held_.get(), value));
  return internal::ToError(answer.get());
}

inline Error Records::Save(std::string_view key, uint64_t token,
                           std::string_view value) const {
  const auto answer =
      internal::Own(internal::StoreRecord(registry_.get(), key, token, value));
  return internal::ToError(answer.get());
}

inline Result<std::vector<Record>> Records::List(std::string_view prefix,
                                                 std::string_view after) const {
  const auto answer =
      internal::Own(internal::LoadRecords(registry_.get(), prefix, after));
  if (!internal::IsOk(answer)) return internal::ToError(answer.get());
  std::vector<Record> records;
  for (size_t i = 0; i < internal::SizeOf(answer.get()); ++i) {
    records.push_back(internal::RecordAt(answer.get(), i));
  }
  return records;
}

}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_ACTORS_INLINE_H_
