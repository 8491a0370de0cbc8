// The part of values.h that is compiled into the program. client_inline.h
// explains why. Users include <raregistry/client.h> instead.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_VALUES_INLINE_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_VALUES_INLINE_H_

#include <raregistry/client_exports.h>
#include <raregistry/values.h>

#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace raregistry {
inline namespace v1 {

namespace internal {

using AnswerPtr = std::unique_ptr<const Answer, void (*)(const Answer*)>;
inline AnswerPtr Own(const Answer* answer) { return {answer, &Free}; }

inline int64_t Milliseconds(const Timeout& timeout) {
  // INT64_MAX is reserved for "no timeout given", so an explicit timeout must
  // stay below it.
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
  registration.revision = RevisionAt(answer, i);
  registration.machine = MachineAt(answer, i);
  registration.program = ProgramAt(answer, i);
  return registration;
}

inline Error ToError(const Answer* answer) {
  Error error;
  error.code = static_cast<Code>(CodeOf(answer));
  error.message = MessageOf(answer);
  error.permission_denied = IsPermissionDenied(answer);
  if (std::string_view text; RefusalOf(answer, &text)) error.refusal = text;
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

// FORMAT: the text of a Refusal is "refused(CODE): TEXT".
inline constexpr std::string_view kBeforeRefusalCode = "refused(";
inline constexpr std::string_view kAfterRefusalCode = "): ";

inline bool IsRefusalCode(std::string_view code) {
  return !code.empty() && code.size() <= 64 &&
         code.find_first_not_of(
             "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
             "0123456789_-.") == std::string_view::npos;
}

inline std::string TextOfRefusal(std::string_view code, std::string_view text) {
  std::string all(IsRefusalCode(code)
                      ? kBeforeRefusalCode
                      : "the code of a Refusal needs 1 to 64 letters, digits, "
                        "'_', '-' or '.' (");
  return all.append(code).append(kAfterRefusalCode).append(text);
}

// Returns the code and the text.
inline std::pair<std::string_view, std::string_view> SplitRefusal(
    std::string_view all) {
  const size_t end = all.find(kAfterRefusalCode);
  if (all.starts_with(kBeforeRefusalCode) && end != std::string_view::npos) {
    const std::string_view code =
        all.substr(0, end).substr(kBeforeRefusalCode.size());
    if (IsRefusalCode(code)) {
      return {code, all.substr(end + kAfterRefusalCode.size())};
    }
  }
  return {"", all};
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
// The result refers to `text`, so use it only for the duration of a call.
inline Data ToData(const Value& value, const std::string& text) {
  return {text, value.number(), value != Value(text)};
}
}  // namespace internal

inline Refusal::Refusal(std::string_view code, std::string_view text)
    : std::runtime_error(internal::TextOfRefusal(code, text)) {}

inline std::string Error::refusal_code() const {
  return refusal ? std::string(internal::SplitRefusal(*refusal).first) : "";
}
inline std::string Error::refusal_text() const {
  return refusal ? std::string(internal::SplitRefusal(*refusal).second) : "";
}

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
  // Aborts the program if there is no value.
  static_cast<void>(operator->());
  return std::get<0>(std::move(either_));
}

template <typename T>
Error Result<T>::error() const {
  return *this ? Error() : std::get<1>(either_);
}

template <typename R>
requires internal::kIsResult<R> std::ostream& operator<<(std::ostream& out,
                                                         const R& result) {
  if (!result) return out << result.error();
  if constexpr (requires { out << *result; }) {
    out << *result;
  } else {
    internal::Print(out, "ok");
  }
  return out;
}

}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_VALUES_INLINE_H_
