// Internal: adapts a program's handlers and states to the library's interface.
// Include <raregistry/actors.h> instead of this file.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_HANDLERS_INLINE_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_HANDLERS_INLINE_H_

#include <raregistry/actors.h>
#include <raregistry/actors_exports.h>

#include <chrono>
#include <concepts>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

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

template <bool kVerify, typename T>
void Output(Invocation* invocation, const T& value, std::string_view failure) {
  if constexpr (std::same_as<T, std::string>) {
    SetOutput(invocation, value);
  } else {
    std::string bytes;
    if (const auto why = TryEncode<kVerify>(value, &bytes)) {
      return SetFailed(invocation, std::string(failure) + *why);
    }
    SetOutput(invocation, bytes);
  }
}

template <typename State>
void OutputState(Invocation* invocation, const State& state) {
  if constexpr (HasBuiltInCodec<State>) {
    if (CodecOf<State>::IsDefault(state)) return SetOutput(invocation, "");
  }
  constexpr std::string_view kFailure = "the state cannot be encoded";
  if constexpr (HasJsonCodec<State>) {
    using Stored = typename Codec<State>::Stored;
    if constexpr (!std::is_class_v<State>) {
      if (state == State()) return SetOutput(invocation, "");
    }
    internal::Output<false>(invocation, static_cast<const Stored&>(state),
                            kFailure);
  } else {
    internal::Output<false>(invocation, state, kFailure);
  }
}

template <typename Response, bool kWrites, typename F, typename... Arguments>
void Respond(Invocation* invocation, const F& handler,
             Arguments&... arguments) {
  static_assert(std::invocable<const F&, Arguments&...>,
                "A handler takes (State&, const Request&), optionally followed "
                "by const ActorContext& or WriteContext&. It omits a void "
                "request. A Read handler takes "
                "const State&. A handler cannot be mutable.");
  constexpr std::string_view kFailure = "the response cannot be encoded";
  if constexpr (!std::invocable<const F&, Arguments&...>) {
    return;  // The compiler reports only the assertion above.
  } else if constexpr (std::is_void_v<
                           std::invoke_result_t<const F&, Arguments&...>>) {
    std::invoke(handler, arguments...);
    internal::Output<false>(invocation, OrNothing<Response>(), kFailure);
  } else {
    static_assert(
        !std::is_void_v<Response>,
        "The method's response is void, but its handler returns a value.");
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
                       "cannot be encoded" +
                           next.request);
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

// Gives the handler of a void request the usual parameters.
template <typename F>
struct WithoutRequest {
  template <typename State, typename... Context>
  requires std::invocable<const F&, State&, Context&...>
  decltype(auto) operator()(State& state, Nothing /*request*/,
                            Context&... context) const {
    return std::invoke(handler, state, context...);
  }
  F handler;
};

// `State` is const for a read.
template <typename State, typename Request, typename Response,
          bool kMaySend = false, typename F>
requires(!std::is_void_v<Request>) StateFunction WrapHandler(F handler) {
  return [handler = std::move(handler)](void* erased, Invocation* invocation) {
    Catching(invocation, [&] {
      State& state = *static_cast<State*>(erased);
      Request request{};
      if (const auto why = TryDecode(InputOf(invocation), &request)) {
        return SetNotRun(invocation, "the request cannot be decoded" + *why);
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

template <typename State, typename Request, typename Response,
          bool kMaySend = false, typename F>
requires std::is_void_v<Request> StateFunction WrapHandler(F handler) {
  return internal::WrapHandler<State, Nothing, Response, kMaySend>(
      WithoutRequest<F>{std::move(handler)});
}

template <typename Stored>
std::shared_ptr<Stored> LoadState(Invocation* invocation) {
  auto state = std::make_shared<Stored>();
  const std::string_view bytes = InputOf(invocation);
  if (bytes.empty()) return state;
  if (const auto why = TryDecode(bytes, state.get())) {
    SetFailed(invocation, "the state cannot be decoded" + *why);
  }
  return state;
}

template <typename State, bool kDurable>
std::shared_ptr<void> MakeState(Invocation* invocation) {
  std::shared_ptr<State> state;
  Catching(invocation, [&] {
    if constexpr (!kDurable) {
      state = std::make_shared<State>();
    } else if constexpr (HasJsonCodec<State>) {
      state = LoadState<typename Codec<State>::Stored>(invocation);
    } else {
      state = LoadState<State>(invocation);
    }
  });
  return state;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_HANDLERS_INLINE_H_
