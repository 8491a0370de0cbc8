// The part of <raregistry/actors.h> that is compiled into the program. As in
// client_inline.h, only opaque pointers, numbers, views and standard types
// cross the library boundary, and a new option gets a new function.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_ACTORS_INLINE_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_ACTORS_INLINE_H_

#include <raregistry/actors.h>
#include <raregistry/actors_exports.h>

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <exception>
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

// No exception crosses the library boundary.
template <typename F>
void Catching([[maybe_unused]] Invocation* invocation, F function) noexcept {
#if defined(__cpp_exceptions)
  try {
    function();
  } catch (const std::exception& error) {
    SetFailed(invocation, error.what());
  } catch (...) {
    SetFailed(invocation, "an exception that is not a std::exception");
  }
#else
  function();
#endif
}

inline ActorContext ContextOf(const Invocation* invocation) {
  return {.key = KeyOf(invocation),
          .token = ActivationTokenOf(invocation),
          .call_id = CallIdOf(invocation)};
}

template <typename T>
inline constexpr const char* kCodecHint =
    HasStreams<T> ? " (required fields must be set, and strings must be UTF-8)"
                  : "";

// Protobuf encodes a string that is not UTF-8, but cannot decode it. With
// `kVerify`, such a response or message is refused before the commit.
template <bool kVerify, typename T>
bool Encode(const T& value, std::string* bytes) {
  if (!CodecOf<T>::Encode(value, bytes)) return false;
  if constexpr (kVerify && HasStreams<T> && HasBuiltInCodec<T>) {
    T copy;
    return CodecOf<T>::Decode(*bytes, &copy);
  }
  return true;
}

template <bool kVerify, typename T>
void Output(Invocation* invocation, const T& value, std::string_view failure) {
  if constexpr (std::same_as<T, std::string>) {
    SetOutput(invocation, value);
  } else if (std::string bytes; internal::Encode<kVerify>(value, &bytes)) {
    SetOutput(invocation, bytes);
  } else {
    SetFailed(invocation, std::string(failure) + kCodecHint<T>);
  }
}

template <typename State>
void OutputState(Invocation* invocation, const State& state) {
  if constexpr (HasBuiltInCodec<State>) {
    if (CodecOf<State>::IsDefault(state)) return SetOutput(invocation, "");
  }
  internal::Output<false>(invocation, state, "the state cannot be encoded");
}

template <typename Response, bool kWrites, typename F, typename... Arguments>
void Respond(Invocation* invocation, const F& handler,
             Arguments&... arguments) {
  static_assert(std::invocable<const F&, Arguments&...>,
                "A handler takes (State&, const Request&), optionally followed "
                "by const ActorContext& or WriteContext&. A Read handler takes "
                "const State&. A handler cannot be mutable.");
  constexpr std::string_view kFailure = "the response cannot be encoded";
  if constexpr (std::is_void_v<std::invoke_result_t<const F&, Arguments&...>>) {
    std::invoke(handler, arguments...);
    internal::Output<false>(invocation, Response(), kFailure);
  } else {
    internal::Output<kWrites, Response>(
        invocation, std::invoke(handler, arguments...), kFailure);
  }
}

inline void DescribeRun(const Invocation* invocation, WriteContext* context) {
  using std::chrono::microseconds;
  const int64_t now = ClusterTimeOf(invocation);
  context->failures = FailuresOf(invocation);
  context->due = WriteContext::Time(microseconds(DueTimeOf(invocation, now)));
  context->now = WriteContext::Time(microseconds(now));
}

inline void AddAllOutgoing(Invocation* invocation,
                           const WriteContext& context) {
  for (const Outgoing& next : context.outgoing()) {
    if (!next.encoded) {
      return SetFailed(invocation,
                       "a message or timer is invalid: its request "
                       "cannot be encoded");
    }
    if (next.kind == Outgoing::Kind::kSetTimerAt) {
      const auto at = std::chrono::ceil<std::chrono::microseconds>(next.at);
      AddTimerAt(invocation, next.timer, next.method, next.request,
                 at.time_since_epoch().count());
    } else {
      AddOutgoing(invocation, static_cast<int>(next.kind), next.type, next.key,
                  next.timer, next.method, next.request, next.delay.count());
    }
  }
}

// `State` is const for a read.
template <typename State, typename Request, typename Response,
          bool kMaySend = false, typename F>
StateFunction WrapHandler(F handler) {
  return [handler = std::move(handler)](void* erased, Invocation* invocation) {
    Catching(invocation, [&] {
      State& state = *static_cast<State*>(erased);
      Request request{};
      if (!CodecOf<Request>::Decode(InputOf(invocation), &request)) {
        return SetNotRun(
            invocation,
            std::string("the request cannot be decoded") + kCodecHint<Request>);
      }
      if constexpr (std::invocable<const F&, State&, Request&,
                                   const ActorContext&>) {
        const ActorContext context = ContextOf(invocation);
        internal::Respond<Response, !std::is_const_v<State>>(
            invocation, handler, state, request, context);
      } else if constexpr (std::invocable<const F&, State&, Request&,
                                          WriteContext&>) {
        static_assert(kMaySend,
                      "Only a durable Write handler can take WriteContext&.");
        WriteContext context(ContextOf(invocation));
        DescribeRun(invocation, &context);
        internal::Respond<Response, true>(invocation, handler, state, request,
                                          context);
        AddAllOutgoing(invocation, context);
      } else {
        internal::Respond<Response, !std::is_const_v<State>>(
            invocation, handler, state, request);
      }
    });
  };
}

template <typename State, bool kDurable>
std::shared_ptr<void> MakeState(Invocation* invocation) {
  std::shared_ptr<State> state;
  Catching(invocation, [&] {
    state = std::make_shared<State>();
    if constexpr (kDurable) {
      const std::string_view bytes = InputOf(invocation);
      if (!bytes.empty() && !CodecOf<State>::Decode(bytes, state.get())) {
        SetFailed(invocation, std::string("the state cannot be decoded") +
                                  kCodecHint<State>);
      }
    }
  });
  return state;
}

template <typename Response>
Result<Response> DecodeResponse(const Result<std::string>& bytes) {
  if (!bytes) return bytes.error();
  Response response{};
  if (CodecOf<Response>::Decode(*bytes, &response)) return response;
  return Error{
      .code = Code::kOutcomeUnknown,
      .message =
          std::string("The call ran, but its response cannot be decoded") +
          kCodecHint<Response> +
          ". Check that the caller and the host declare the same Method."};
}

template <typename Request>
Error CannotEncode(const std::string& what = "call") {
  return {.code = Code::kInvalid,
          .message = "The " + what +
                     " was not sent, because its request cannot be encoded" +
                     kCodecHint<Request> + "."};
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
  next.encoded = internal::Encode<true>(request, &next.request);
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
                              const std::type_identity_t<Request>& request,
                              Timeout timeout) const {
  std::string bytes;
  if (!internal::CodecOf<Request>::Encode(request, &bytes)) {
    return internal::CannotEncode<Request>();
  }
  return internal::DecodeResponse<Response>(
      Call(key, method.name, bytes, timeout));
}

template <typename Request, typename Response>
void Actors::CallThen(
    std::string_view key, Method<Request, Response> method,
    const std::type_identity_t<Request>& request,
    std::type_identity_t<std::function<void(Result<Response>)>> then,
    Timeout timeout) const {
  std::string bytes;
  if (!internal::CodecOf<Request>::Encode(request, &bytes)) {
    if (!then) return;
    auto refuse = [then = std::move(then)](const auto&) {
      then(internal::CannotEncode<Request>());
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
    const std::vector<std::pair<std::string, std::type_identity_t<Request>>>&
        calls,
    Timeout timeout) const {
  std::vector<std::pair<std::string, std::string>> encoded;
  std::vector<size_t> positions;
  std::vector<Result<Response>> results;
  for (const auto& [key, request] : calls) {
    if (std::string bytes;
        internal::CodecOf<Request>::Encode(request, &bytes)) {
      encoded.emplace_back(key, std::move(bytes));
      positions.push_back(results.size());
    }
    results.emplace_back(internal::CannotEncode<Request>());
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
                   const std::type_identity_t<Request>& request,
                   std::chrono::milliseconds delay) const {
  std::string bytes;
  if (!internal::Encode<true>(request, &bytes)) {
    return internal::CannotEncode<Request>("message");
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
                      const std::type_identity_t<Request>& request,
                      std::function<void(Error)> then,
                      std::chrono::milliseconds delay) const {
  if (std::string bytes; internal::Encode<true>(request, &bytes)) {
    SendThen(key, method.name, bytes, std::move(then), delay);
  } else if (then) {
    auto refuse = [then = std::move(then)](const Error&) {
      then(internal::CannotEncode<Request>("message"));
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
Result<uint64_t> Actors::SendWithId(
    std::string_view key, Method<Request, Response> method,
    const std::type_identity_t<Request>& request,
    std::chrono::milliseconds delay) const {
  std::string bytes;
  if (!internal::Encode<true>(request, &bytes)) {
    return internal::CannotEncode<Request>("message");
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
