// Codec converts the requests, responses and durable states of actors to and
// from bytes. <raregistry/actors.h> includes this header.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_CODEC_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_CODEC_H_

#include <algorithm>
#include <array>
#include <charconv>
#include <climits>
#include <concepts>
#include <cstddef>
#include <exception>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <utility>

namespace raregistry {
inline namespace v1 {
namespace internal {

// Marks the codecs of this header, which have IsDefault.
template <typename T>
struct BuiltInCodec {};

// Protobuf's types are recognized by their interfaces, so that this header
// needs no Protobuf header.
template <typename T>
concept ProtobufMessage = requires(T message, std::string* bytes) {
  { message.SerializeToString(bytes) } -> std::same_as<bool>;
  { message.ParseFromArray(bytes->data(), 0) } -> std::same_as<bool>;
};
template <typename Message, typename Stream>
std::type_identity<Stream> StreamIn(bool (Message::*)(Stream*) const);
template <typename T>
using CodedStream =
    typename decltype(internal::StreamIn(&T::SerializeToCodedStream))::type;
template <typename T>
using RawStream =
    typename decltype(internal::StreamIn(&T::SerializeToZeroCopyStream))::type;
template <typename T>
concept HasStreams = requires {
  sizeof(CodedStream<T>) + sizeof(RawStream<T>);
};

// A ZeroCopyOutputStream that fills a string of the right size.
template <typename Stream>
class SizedOutput final : public Stream {
 public:
  explicit SizedOutput(std::string* bytes) : bytes_(bytes) {}
  bool Next(void** data, int* size) override {
    *data = bytes_->data() + used_;
    *size = static_cast<int>(bytes_->size()) - used_;
    used_ += *size;
    return *size > 0;
  }
  void BackUp(int count) override { used_ -= count; }
  decltype(std::declval<Stream&>().ByteCount()) ByteCount() const override {
    return used_;
  }

 private:
  std::string* const bytes_;
  int used_ = 0;
};

struct MissingCodec {};

// Marks JsonCodec (json.h).
template <typename T>
struct JsonCodecMark {};

// Stands for `void` as a request or a response.
struct Nothing {};
template <typename T>
using OrNothing = std::conditional_t<std::is_void_v<T>, Nothing, T>;
template <typename T>
Nothing NoRequest() {
  static_assert(std::is_void_v<T>, "This method needs a request.");
  return {};
}

template <typename T>
struct NumberCodec : BuiltInCodec<T> {
  // Plain char is signed on x86-64 and unsigned on AArch64.
  using Number = std::conditional_t<std::same_as<T, char>, signed char, T>;

  static bool IsDefault(const T& value) {
    return std::equal_to<>()(value, T());
  }
  static bool Encode(const T& value, std::string* bytes) {
    std::array<char, 64> text{};
    bytes->assign(text.data(),
                  std::to_chars(text.data(), text.data() + text.size(),
                                +static_cast<Number>(value))
                      .ptr);
    return true;
  }
  static bool Decode(std::string_view bytes, T* value) {
    constexpr std::string_view kSpace = " \t\r\n";
    bytes = bytes.substr(0, bytes.find_last_not_of(kSpace) + 1);
    bytes.remove_prefix(
        std::min(bytes.find_first_not_of(kSpace), bytes.size()));
    if (bytes.starts_with('+') && !bytes.starts_with("+-")) {
      bytes.remove_prefix(1);
    }
    if constexpr (std::same_as<T, bool>) {
      *value = bytes == "1" || bytes == "true";
      return *value || bytes == "0" || bytes == "false";
    } else {
      const char* const end = bytes.data() + bytes.size();
      Number number{};
      const auto parsed = std::from_chars(bytes.data(), end, number);
      if (parsed.ec == std::errc()) *value = static_cast<T>(number);
      return parsed.ec == std::errc() && parsed.ptr == end;
    }
  }
};

}  // namespace internal

// Strings, numbers and Protobuf messages have codecs, and <raregistry/json.h>
// adds JSON. For another type, or another encoding, specialize this template
// with the functions Encode and Decode. To fail, they return false or throw.
//
// A new actor's state is T(). A state that encodes to no bytes is not stored,
// and is read back as T(). With the built-in codecs, `state = {}` thus deletes
// the state.
//
// Numbers are decimal text, so that HTTP callers can write them.
template <typename T>
struct Codec
    : std::conditional_t<std::is_arithmetic_v<T>, internal::NumberCodec<T>,
                         internal::MissingCodec> {};

template <>
struct Codec<std::string> {
  static bool Encode(const std::string& value, std::string* bytes) {
    *bytes = value;
    return true;
  }
  static bool Decode(std::string_view bytes, std::string* value) {
    *value = bytes;
    return true;
  }
};

// It ignores any bytes, so that a later release can add a request or response.
template <>
struct Codec<internal::Nothing> {
  static bool Encode(internal::Nothing /*value*/, std::string* bytes) {
    bytes->clear();
    return true;
  }
  static bool Decode(std::string_view /*bytes*/, internal::Nothing* /*value*/) {
    return true;
  }
};

template <internal::ProtobufMessage T>
struct Codec<T> : internal::BuiltInCodec<T> {
  // Other empty messages encode to no bytes anyway.
  static bool IsDefault([[maybe_unused]] const T& value) {
    if constexpr (internal::HasStreams<T>) {
      return !value.IsInitialized() && value.ByteSizeLong() == 0;
    }
    return false;
  }
  // Maps are sorted, so that an unchanged state is not stored again.
  static bool Encode(const T& value, std::string* bytes) {
    if constexpr (internal::HasStreams<T>) {
      const size_t size = value.ByteSizeLong();
      if (!value.IsInitialized() || size > INT_MAX) return false;
      bytes->resize(size);
      if (size == 0) return true;
      internal::SizedOutput<internal::RawStream<T>> output(bytes);
      internal::CodedStream<T> coded(&output);
      coded.SetSerializationDeterministic(true);
      value.SerializeWithCachedSizes(&coded);
      return true;
    } else {
      return value.SerializeToString(bytes);
    }
  }
  static bool Decode(std::string_view bytes, T* value) {
    return value->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  }
};

namespace internal {
template <typename T>
struct CheckedCodec : std::type_identity<Codec<T>> {
  static_assert(!std::is_base_of_v<MissingCodec, Codec<T>>,
                "This type has no codec. Use std::string, a number, a Protobuf "
                "message or JsonCodec, or specialize raregistry::Codec<T> with "
                "`static bool Encode(const T&, std::string*)` and `static bool "
                "Decode(std::string_view, T*)`.");
};
template <typename T>
using CodecOf = typename CheckedCodec<T>::type;
template <typename T>
concept HasBuiltInCodec = std::is_base_of_v<BuiltInCodec<T>, Codec<T>>;
template <typename T>
concept HasJsonCodec = std::is_base_of_v<JsonCodecMark<T>, Codec<T>>;

// The hint for a codec that has returned false.
template <typename T>
inline constexpr const char* kCodecHint =
    HasStreams<T> ? " (required fields must be set, and strings must be UTF-8)"
                  : "";

// Absent if a codec has succeeded. Otherwise it continues the error's message.
using CodecFailure = std::optional<std::string>;

template <typename T, typename F>
CodecFailure RunCodec(F function) {
#if defined(__cpp_exceptions)
  try {
    if (function()) return std::nullopt;
  } catch (const std::exception& error) {
    // The text may quote the whole input.
    return " (" + std::string(std::string_view(error.what()).substr(0, 500)) +
           ")";
  } catch (...) {
    return " (its codec threw an exception)";
  }
#else
  if (function()) return std::nullopt;
#endif
  return kCodecHint<T>;
}

template <typename T>
CodecFailure TryDecode(std::string_view bytes, T* value) {
  return RunCodec<T>([&] { return CodecOf<T>::Decode(bytes, value); });
}

// Protobuf encodes a string that is not UTF-8, but cannot decode it, and JSON
// has similar cases. With `kVerify`, such a response or message is refused
// before the commit.
template <bool kVerify, typename T>
CodecFailure TryEncode(const T& value, std::string* bytes) {
  return RunCodec<T>([&]() -> bool {
    if (!CodecOf<T>::Encode(value, bytes)) return false;
    if constexpr (kVerify &&
                  ((HasStreams<T> && HasBuiltInCodec<T>) || HasJsonCodec<T>)) {
      T copy{};
      return CodecOf<T>::Decode(*bytes, &copy);
    }
    return true;
  });
}
}  // namespace internal

}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_CODEC_H_
