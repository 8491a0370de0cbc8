// Reads and writes Protobuf fields without message objects, for fast_codec.cc.
// Field numbers must be below 16, so that each tag is one byte.
#ifndef RAREGISTRY_REGISTRY_WIRE_PROTO_FIELDS_H_
#define RAREGISTRY_REGISTRY_WIRE_PROTO_FIELDS_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "google/protobuf/io/coded_stream.h"

namespace raregistry::registry {

constexpr char NumberTag(int field) { return static_cast<char>(field << 3); }
constexpr char BytesTag(int field) { return static_cast<char>(field << 3 | 2); }

// The caller asks for the fields that it knows in ascending order, and then
// checks done(). A field that is unknown, repeated, out of order or malformed
// is never consumed, so done() is false.
class ProtoReader {
 public:
  explicit ProtoReader(std::string_view message) : rest_(message) {}

  bool done() const { return rest_.empty(); }
  bool Next(int field, uint64_t* number) {
    const size_t used = Peek(NumberTag(field), kNumberBytesMax, number);
    rest_.remove_prefix(used);
    return used > 0;
  }
  bool Next(int field, std::string_view* bytes) {
    uint64_t length = 0;
    const size_t used = Peek(BytesTag(field), kLengthBytesMax, &length);
    if (used == 0 || length > rest_.size() - used) return false;
    *bytes = {rest_.data() + used, length};
    rest_.remove_prefix(used + length);
    return true;
  }
  // These two return the default value if the field is not next.
  uint64_t Number(int field) {
    uint64_t number = 0;
    return Next(field, &number) ? number : 0;
  }
  std::string_view Bytes(int field) {
    std::string_view bytes;
    Next(field, &bytes);
    return bytes;
  }

 private:
  // Longer varints can overflow. They are left to the Protobuf library.
  static constexpr size_t kNumberBytesMax = 9;
  static constexpr size_t kLengthBytesMax = 3;

  // Returns the size of the tag and the varint, or 0 if they are not next.
  size_t Peek(char tag, size_t bytes_max, uint64_t* number) const {
    if (rest_.empty() || rest_[0] != tag) return 0;
    uint64_t sum = 0;
    for (size_t i = 1; i < rest_.size() && i <= bytes_max; ++i) {
      const auto byte = static_cast<uint8_t>(rest_[i]);
      sum |= uint64_t{byte & 0x7fU} << (7 * (i - 1));
      if (byte < 0x80) {
        *number = sum;
        return i + 1;
      }
    }
    return 0;
  }

  std::string_view rest_;
};

// Writes a message from its last field to its first, so that the length of a
// nested message is known when its header is written.
class ReverseFieldWriter {
 public:
  static constexpr size_t kCapacity = 4096;

  // If this is true, the message did not fit, and view() is useless.
  bool overflowed() const { return overflowed_; }
  size_t size() const { return kCapacity - free_; }
  std::string_view view() const { return {buffer_ + free_, size()}; }

  // These two omit a default value, as proto3 does.
  void Number(int field, uint64_t number) {
    if (number != 0) ExplicitNumber(field, number);
  }
  void Bytes(int field, std::string_view bytes) {
    if (!bytes.empty()) ExplicitBytes(field, bytes);
  }
  // These two are for members of a oneof.
  void ExplicitNumber(int field, uint64_t number) {
    Header(NumberTag(field), number);
  }
  void ExplicitBytes(int field, std::string_view bytes) {
    if (Reserve(bytes.size())) bytes.copy(buffer_ + free_, bytes.size());
    Header(BytesTag(field), bytes.size());
  }
  // Turns what was written since size() was `since` into a nested message.
  void Enclose(int field, size_t since = 0) {
    Header(BytesTag(field), size() - since);
  }

 private:
  bool Reserve(size_t bytes) {
    if (bytes > free_) {
      overflowed_ = true;
      return false;
    }
    free_ -= bytes;
    return true;
  }
  void Header(char tag, uint64_t number) {
    using google::protobuf::io::CodedOutputStream;
    if (!Reserve(1 + CodedOutputStream::VarintSize64(number))) return;
    buffer_[free_] = tag;
    CodedOutputStream::WriteVarint64ToArray(
        number, reinterpret_cast<uint8_t*>(buffer_ + free_ + 1));
  }

  size_t free_ = kCapacity;
  bool overflowed_ = false;
  char buffer_[kCapacity];
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WIRE_PROTO_FIELDS_H_
