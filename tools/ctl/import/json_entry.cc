#include "tools/ctl/import/json_entry.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <string_view>
#include <utility>
#include <variant>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "nlohmann/json.hpp"
#include "registry/text/json.h"
#include "tools/common/args.h"
#include "tools/ctl/import/characters.h"
#include "tools/ctl/import/message_line.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::IsValidUtf8;
using registry::kJsonIntegerMax;

using Json = nlohmann::json;

absl::Status Invalid(const std::string& text) {
  return absl::InvalidArgumentError(text);
}

// ------------------------------------------------------------ what is no JSON

// Why the character at `at` cannot stand there; empty: see the parser.
std::string_view CauseAt(std::string_view text, size_t at) {
  const size_t before = text.find_last_not_of(" \t\r\n", at - 1);
  const char last = at == 0 || before == text.npos ? '\0' : text[before];
  const std::string_view rest = text.substr(at);
  const char c = rest.empty() ? '\0' : rest.front();
  if (c == '\'') return "JSON strings need double quotes, not single quotes";
  for (const char* quote : {"\u201c", "\u201d", "\u201e", "\u2018", "\u2019"}) {
    if (rest.starts_with(quote)) {
      return "found typographic quotation marks; JSON strings need straight "
             "double quotes";
    }
  }
  if (last == ',' && (c == '}' || c == ']')) {
    return "remove the comma after the last field";
  }
  if ((last == '{' || last == ',') && c != '"') {
    return "field names must be in double quotes";
  }
  return "";
}

absl::Status NoJson(const std::string& object, size_t line) {
  if (!IsValidUtf8(object)) {
    // The line that has it, not all of the object.
    size_t begin = 0;
    while (true) {
      const size_t end = std::min(object.find('\n', begin), object.size());
      const std::string one = object.substr(begin, end - begin);
      if (!IsValidUtf8(one) || end == object.size()) return NoUtf8(line, one);
      begin = end + 1;
      ++line;
    }
  }
  size_t at = 0;
  std::string cause;
  try {
    cause = Json::parse(object).type_name();
  } catch (const Json::parse_error& error) {
    at = std::clamp<size_t>(error.byte, 1, object.size() + 1) - 1;
    // "[json.exception.parse_error.101] parse error at line 1, column 2: ..."
    cause = error.what();
    cause.erase(0, cause.find(": ") + 2);
  } catch (const Json::exception& error) {
    cause = error.what();  // a number of no size
  }
  if (const std::string_view known = CauseAt(object, at); !known.empty()) {
    cause = known;
  }
  const auto lines = std::count(
      object.begin(), object.begin() + static_cast<ptrdiff_t>(at), '\n');
  return AtLine(line + static_cast<size_t>(lines),
                absl::StrCat("not a JSON object: ", cause));
}

// ----------------------------------------------------------------- the fields

// The only field of an object, if it is called `name` and is a text.
const std::string* Only(const Json& json, const char* name) {
  if (!json.is_object() || json.size() != 1) return nullptr;
  const auto field = json.find(name);
  return field == json.end() ? nullptr : field->get_ptr<const std::string*>();
}

absl::StatusOr<std::string> ReadText(const Json& json, const char* field) {
  if (json.is_string()) return json.get<std::string>();
  std::string bytes;
  const std::string* encoded = Only(json, "base64");
  if (encoded != nullptr && absl::Base64Unescape(*encoded, &bytes)) {
    return bytes;
  }
  return Invalid(absl::StrCat("\"", field, "\" must be a string"));
}

absl::StatusOr<registry::Value> ReadValue(const Json& json) {
  if (json.is_number()) {
    const auto number = json.get<double>();
    if (number != std::floor(number)) {
      return Invalid(
          "\"value\" is a number with a fractional part; use an integer or a "
          "string");
    }
    if (std::abs(number) > static_cast<double>(kJsonIntegerMax)) {
      return Invalid(
          "\"value\" is too large for a JSON number; write it as {\"integer\": "
          "\"...\"}");
    }
    return registry::Value(static_cast<int64_t>(number));
  }
  if (const std::string* digits = Only(json, "integer")) {
    const absl::StatusOr<int64_t> integer = ParseInteger(*digits);
    if (!integer.ok()) return integer.status();
    return registry::Value(*integer);
  }
  absl::StatusOr<std::string> text = ReadText(json, "value");
  if (!text.ok()) {
    return Invalid("\"value\" must be a string or an integer");
  }
  return registry::Value(*std::move(text));
}

absl::StatusOr<registry::Value> ReadRecord(const Json& json) {
  absl::StatusOr<std::string> bytes = ReadText(json, "record");
  if (!bytes.ok()) return bytes.status();
  // Saving an empty value would delete the record.
  if (bytes->empty()) return Invalid("\"record\" must not be empty");
  return registry::Value(*std::move(bytes));
}

absl::StatusOr<ImportLine> ReadKind(const Json& object) {
  absl::StatusOr<std::string> name = ReadText(object["registry"], "registry");
  if (!name.ok()) return name.status();
  const Json& kind = object["kind"];
  if (kind != "unique" && kind != "duplicate") {
    return Invalid("\"kind\" must be \"unique\" or \"duplicate\"");
  }
  ImportLine line{.registry = *std::move(name),
                  .kind = kind == "unique"
                              ? registry::RegistryKind::kUnique
                              : registry::RegistryKind::kDuplicate};
  if (const auto count = object.find("imported_before");
      count != object.end()) {
    if (!count->is_number_unsigned()) {
      return Invalid("\"imported_before\" must be a number of messages");
    }
    line.imported_before = count->get<uint64_t>();
  }
  return line;
}

absl::Status ReadField(const Json& json, const char* field, std::string* out) {
  absl::StatusOr<std::string> text = ReadText(json, field);
  if (text.ok()) {
    *out = *std::move(text);
    return absl::OkStatus();
  }
  return text.status();
}

absl::Status ReadField(const Json& json, const char* field,
                       registry::ClusterTime* out) {
  const absl::StatusOr<registry::Value> value = ReadValue(json);
  const auto* micros = value.ok() ? std::get_if<int64_t>(&*value) : nullptr;
  if (micros == nullptr || *micros < 0 ||
      *micros > registry::kClusterTimeMax.micros()) {
    return Invalid(
        absl::StrCat("\"", field, "\" must be a Unix time in microseconds"));
  }
  *out = registry::ClusterTime(*micros);
  return absl::OkStatus();
}

absl::StatusOr<ImportLine> ReadMessage(const Json& object) {
  ImportLine line;
  registry::ImportedMessage& message = line.message.emplace();
  absl::Status status;
  size_t known = 0;
  const auto read = [&](const char* field, auto* out) {
    const auto found = object.find(field);
    status.Update(
        found != object.end()
            ? ReadField(*found, field, out)
            : Invalid(absl::StrCat("the message is missing the field \"", field,
                                   "\"")));
    ++known;
  };
  read("registry", &line.registry);
  read("key", &message.key);
  read("method", &message.method);
  read("request", &message.request);
  read("sent_us", &message.sent);
  read("due_us", &message.due);
  for (const auto& [kind, field] : kSourceFields) {
    if (!object.contains(field)) {
      continue;
    }
    if (message.kind != registry::ActorMessage::Kind::kSingle) {
      return Invalid(
          "a message can have at most one of the fields \"timer\", "
          "\"from_actor\" and \"from_session\"");
    }
    message.kind = kind;
    read(field, &message.source);
  }
  if (!status.ok()) {
    return status;
  }
  const auto parked = object.find("parked");
  if (parked == object.end() || !parked->is_boolean()) {
    return Invalid("\"parked\" must be true or false");
  }
  if (const auto revision = object.find("discard_revision");
      revision != object.end()) {
    if (!revision->is_number_unsigned()) {
      return Invalid("\"discard_revision\" must be a revision");
    }
    line.discard_revision = revision->get<uint64_t>();
    ++known;
  }
  if (object.size() != known + 1) {
    return Invalid("the message has an unknown field");
  }
  message.parked = parked->get<bool>();
  line.key = message.key;
  return line;
}

absl::StatusOr<ImportLine> ReadFields(const Json& object) {
  if (!object.is_object()) return Invalid("not a JSON object");
  if (object.size() == 2 + object.count("imported_before") &&
      object.contains("kind") && object.contains("registry")) {
    return ReadKind(object);
  }
  const bool record = object.contains("record");
  if (!record && !object.contains("value") && object.contains("method")) {
    return ReadMessage(object);
  }
  const char* const content = record ? "record" : "value";
  for (const char* field : {"registry", "key", content}) {
    if (!object.contains(field)) {
      return Invalid(
          absl::StrCat("the object is missing the field \"", field, "\""));
    }
  }
  if (object.size() != 3) {
    return Invalid(absl::StrCat(
        "the object has a field other than \"registry\", \"key\" and \"",
        content, "\""));
  }
  absl::StatusOr<std::string> registry =
      ReadText(object["registry"], "registry");
  if (!registry.ok()) return registry.status();
  absl::StatusOr<std::string> key = ReadText(object["key"], "key");
  if (!key.ok()) return key.status();
  absl::StatusOr<registry::Value> value =
      record ? ReadRecord(object[content]) : ReadValue(object[content]);
  if (!value.ok()) return value.status();
  return ImportLine{.registry = *std::move(registry),
                    .key = *std::move(key),
                    .value = *std::move(value),
                    .record = record};
}

}  // namespace

absl::StatusOr<ImportLine> ParseImportLine(const std::string& object,
                                           size_t line) {
  // The parser keeps the last of two fields with one name, and says nothing.
  size_t named = 0;
  const auto count = [&named](int, Json::parse_event_t event, const Json&) {
    named += event == Json::parse_event_t::key ? 1 : 0;
    return true;
  };
  const Json json = Json::parse(object, count, /*allow_exceptions=*/false);
  if (json.is_discarded()) return NoJson(object, line);
  absl::StatusOr<ImportLine> entry = ReadFields(json);
  if (!entry.ok()) return AtLine(line, std::string{entry.status().message()});
  size_t kept = json.size();
  for (const Json& field : json) kept += field.is_object() ? field.size() : 0;
  if (kept < named) return AtLine(line, "the object has a duplicate field");
  return entry;
}

}  // namespace raregistry::tools::registryctl
