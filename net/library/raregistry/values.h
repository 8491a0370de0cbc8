// Defines the types that the library takes and returns. Include
// <raregistry/client.h> instead of this file.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_VALUES_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_VALUES_H_

#include <chrono>
#include <concepts>
#include <cstdint>
#include <iosfwd>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

namespace raregistry {
inline namespace v1 {

template <typename T>
class Result;

namespace internal {
template <typename T>
inline constexpr bool kIsResult = false;
template <typename T>
inline constexpr bool kIsResult<Result<T>> = true;
template <typename T>
concept Number =
    std::integral<T> && !std::same_as<T, bool> && !std::same_as<T, char>;
}  // namespace internal

// The value stored with a name: either a string of up to 64 KiB of arbitrary
// bytes, or a 64-bit integer. An unsigned integer above INT64_MAX is stored as
// a string of decimal digits.
class Value {
 public:
  Value(std::string text = {});
  Value(const char* text);
  Value(std::string_view text);
  template <internal::Number T>
  Value(T number);

  // For an integer, returns its decimal digits.
  std::string text() const;
  // For a string, returns 0.
  int64_t number() const;
  // The integer 5 is not equal to the string "5".
  friend bool operator==(const Value&, const Value&) = default;
  // Prints text() without escaping.
  friend std::ostream& operator<<(std::ostream&, const Value&);

 private:
  std::string text_;
  std::optional<int64_t> number_;
};

struct Registration {
  std::string key = {};
  Value value = {};
  // The fencing token. Each later registration of a name has a higher token.
  // The resource that the name protects should refuse any token that is lower
  // than the highest token it has seen.
  uint64_t token = 0;
  // The same number as modified(). It is not the fencing token.
  uint64_t revision = 0;
  // The holder's Options::machine and Options::program. The cluster does not
  // verify them. They are empty if the holder declares none.
  std::string machine = {};
  std::string program = {};

  // Returns the revision at which the value last changed. It equals `token`
  // until the value is updated.
  uint64_t modified() const { return revision; }
};

enum class Code {
  kOk,
  // The name has no holder. For a call, no server has started to handle it.
  kNotFound,
  // The name has another holder.
  kAlreadyRegistered,
  // The request cannot succeed, for example because a key is too long, a value
  // is not an integer, or the registry is of the other kind.
  kInvalid,
  // The request certainly had no effect. Try again later, unless the registry
  // or Actors object says client_closed().
  kUnavailable,
  // The request may or may not have taken effect. It may also still take effect
  // when the network recovers.
  kOutcomeUnknown,
  // For a Held, the library is waiting for the name, or the name was lost in an
  // outage and is being registered again. For a View or a Subscription, the
  // copy is not current.
  kWaiting,
};

// Says whether an operation has failed, and why.
struct Error {
  Code code = Code::kOk;
  // A message for people, which gives the name, what happened, and the holder.
  std::string message = {};
  // The current holder, if `code` is kAlreadyRegistered.
  std::optional<Registration> holder = {};
  // True if the account lacks a permission or its secret is wrong. `code` is
  // then kInvalid. It is kNotFound if a server's caller has only `read`, and
  // kUnavailable or kWaiting if Start or Standby could not open a session.
  bool permission_denied = false;
  // If an actor's handler refused the call, the text of its exception. `code`
  // is then kInvalid, or kOutcomeUnknown for a Refusal in a volatile Write.
  std::optional<std::string> refusal = {};
  // The two parts of a Refusal. For any other exception the code is empty, and
  // the text is `refusal`. Without an exception, both are empty.
  std::string refusal_code() const;
  std::string refusal_text() const;
  // Prints one line. Special bytes in a name are escaped.
  friend std::ostream& operator<<(std::ostream&, const Error&);
};

// An actor's handler throws this to say no, for example because a seat is
// taken. It has the effects of any exception, but in a call it is no failure
// for the metrics, the reports or `registryctl top`.
class Refusal : public std::runtime_error {
 public:
  // `code` has 1 to 64 letters, digits, '_', '-' and '.'. With any other code,
  // this is an ordinary exception whose text says so.
  explicit Refusal(std::string_view code, std::string_view text = {});
};

// Contains either a value or an Error. Accessing the value of a failed Result
// prints the error message and aborts the program.
template <typename T>
class [[nodiscard]] Result {
 public:
  Result(T value) : either_(std::in_place_index<0>, std::move(value)) {}
  Result(Error error) : either_(std::in_place_index<1>, std::move(error)) {}

  explicit operator bool() const { return either_.index() == 0; }
  const T& operator*() const& { return *operator->(); }
  T operator*() &&;
  const T* operator->() const;
  // The code is kOk if the Result contains a value.
  Error error() const;

 private:
  std::variant<T, Error> either_;
};

// The result of a method without a response.
template <>
class [[nodiscard]] Result<void> {
 public:
  Result() = default;
  Result(Error error) : error_(std::move(error)) {}

  explicit operator bool() const { return !error_.has_value(); }
  Error error() const { return error_.value_or(Error()); }

 private:
  std::optional<Error> error_;
};

// Prints the error or the value, or "ok" if the value cannot be printed. A
// program's own operator for Result takes precedence.
template <typename R>
requires internal::kIsResult<R> std::ostream& operator<<(std::ostream& out,
                                                         const R& result);

// Why a registration was removed. After kDisconnected and kLeaseRanOut, the
// holder has either exited or is still running without contact to the cluster.
// kUnknown means that the registration was removed before the watch began or
// during an outage.
enum class Reason {
  kNone,
  kUnregistered,
  kDisconnected,
  kLeaseRanOut,
  kTakenAway,
  kUnknown,
};
std::string_view ToString(Reason reason);

struct Change {
  // If `gone` is true, this is the registration as it was before its removal.
  Registration registration = {};
  bool gone = false;
  Reason reason = Reason::kNone;
  // The previous value, if the change is an update.
  std::optional<Value> before = {};
  // Prints one line. Special bytes in a name are escaped.
  friend std::ostream& operator<<(std::ostream&, const Change&);
};

// A learner receives the Raft log but does not vote.
enum class Role {
  kVoter,
  kLearner,
};

// A member of the cluster. While a node is being replaced, its number may be
// listed twice.
struct MemberInfo {
  int node = 0;
  Role role = Role::kVoter;
  bool leader = false;
  std::string peer_address = {};
  std::string client_address = {};
};

// An empty Timeout means Options::timeout, except that Lock then waits without
// a limit. With 0 or less, Wait checks once without waiting, Lock succeeds only
// if the name is available, and a call to a server fails.
using Timeout = std::optional<std::chrono::milliseconds>;

}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_VALUES_H_
