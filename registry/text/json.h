// Writes JSON for a member's responses and the output of the tools. Fields keep
// the order in which they are written, so that the output is stable.
//
// Names, keys and text values may contain any bytes, but JSON strings may not.
// Bytes that are not valid UTF-8 are written as {"base64": "..."}. Integers
// that a double cannot hold exactly are written as
// {"integer": "9223372036854775807"}. `registryctl import` reads both forms.
#ifndef RAREGISTRY_REGISTRY_TEXT_JSON_H_
#define RAREGISTRY_REGISTRY_TEXT_JSON_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "registry/protocol/command.h"
#include "registry/text/utf8.h"

namespace raregistry::registry {

// Writes one JSON text, and inserts the commas and escapes. The caller must put
// keys only inside objects and close everything that it opens, which is CHECKed
// at the end.
//
//   JsonWriter json;
//   json.BeginObject();
//   json.Key("count").Number(3);
//   json.EndObject();
//   puts(json.Take().c_str());
class JsonWriter {
 public:
  JsonWriter& BeginObject();
  JsonWriter& EndObject();
  JsonWriter& BeginArray();
  JsonWriter& EndArray();
  JsonWriter& Key(std::string_view key);

  JsonWriter& Text(std::string_view text);  // any bytes, see above
  JsonWriter& Number(int64_t number);
  JsonWriter& Unsigned(uint64_t number);
  JsonWriter& Bool(bool value);
  JsonWriter& Null();
  JsonWriter& Value(const registry::Value& value);

  // What was written. Requires that everything begun has ended.
  std::string Take();

 private:
  void Separate();
  void Quoted(std::string_view text);

  std::string out_;
  std::vector<bool> first_;  // of each open object or array: nothing in it yet
  bool after_key_ = false;
};

// The largest integer that is safe for JSON readers that use doubles. 2^53 is
// not, because 2^53 + 1 rounds to it.
inline constexpr int64_t kJsonIntegerMax = (int64_t{1} << 53) - 1;

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TEXT_JSON_H_
