#include "registry/text/json.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "raft/base/check.h"

namespace raregistry::registry {
// ---------------------------------------------------------------- writing

void JsonWriter::Separate() {
  if (after_key_) {
    after_key_ = false;
    return;
  }
  if (first_.empty()) return;
  if (!first_.back()) out_ += ",";
  first_.back() = false;
}

JsonWriter& JsonWriter::BeginObject() {
  Separate();
  out_ += "{";
  first_.push_back(true);
  return *this;
}

JsonWriter& JsonWriter::EndObject() {
  CHECK(!first_.empty() && !after_key_);
  first_.pop_back();
  out_ += "}";
  return *this;
}

JsonWriter& JsonWriter::BeginArray() {
  Separate();
  out_ += "[";
  first_.push_back(true);
  return *this;
}

JsonWriter& JsonWriter::EndArray() {
  CHECK(!first_.empty() && !after_key_);
  first_.pop_back();
  out_ += "]";
  return *this;
}

JsonWriter& JsonWriter::Key(std::string_view key) {
  CHECK(!after_key_);
  Separate();
  Quoted(key);
  out_ += ":";
  after_key_ = true;
  return *this;
}

JsonWriter& JsonWriter::Text(std::string_view text) {
  if (IsValidUtf8(text)) {
    Separate();
    Quoted(text);
    return *this;
  }
  std::string encoded;
  absl::Base64Escape(absl::string_view(text.data(), text.size()), &encoded);
  BeginObject();
  Key("base64").Text(encoded);
  return EndObject();
}

JsonWriter& JsonWriter::Number(int64_t number) {
  Separate();
  absl::StrAppend(&out_, number);
  return *this;
}

JsonWriter& JsonWriter::Unsigned(uint64_t number) {
  Separate();
  absl::StrAppend(&out_, number);
  return *this;
}

JsonWriter& JsonWriter::Bool(bool value) {
  Separate();
  out_ += value ? "true" : "false";
  return *this;
}

JsonWriter& JsonWriter::Null() {
  Separate();
  out_ += "null";
  return *this;
}

JsonWriter& JsonWriter::Value(const registry::Value& value) {
  if (const auto* text = std::get_if<std::string>(&value)) return Text(*text);
  const int64_t number = std::get<int64_t>(value);
  if (number >= -kJsonIntegerMax && number <= kJsonIntegerMax) {
    return Number(number);
  }
  BeginObject();
  Key("integer").Text(std::to_string(number));
  return EndObject();
}

std::string JsonWriter::Take() {
  CHECK(first_.empty() && !after_key_);
  return std::exchange(out_, {});
}

void JsonWriter::Quoted(std::string_view text) {
  constexpr char kHex[] = "0123456789abcdef";
  out_ += '"';
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\') {
      out_ += '\\';
      out_ += c;
    } else if (c == '\n') {
      out_ += "\\n";
    } else if (c == '\t') {
      out_ += "\\t";
    } else if (byte < 0x20 || byte == 0x7f) {
      out_ += "\\u00";
      out_ += kHex[byte >> 4];
      out_ += kHex[byte & 15];
    } else {
      out_ += c;
    }
  }
  out_ += '"';
}

}  // namespace raregistry::registry
