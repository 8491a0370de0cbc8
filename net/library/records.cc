// The exported functions for records (raregistry/actors_exports.h).
#include "registry/protocol/records.h"

#include <raregistry/actors.h>

#include <string>
#include <utility>
#include <variant>

#include "net/library/core.h"
#include "net/library/handles.h"
#include "net/library/result.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

Answer WhyRecordFailed(const NameText& name, const std::string& what,
                       const registry::CallResult& result) {
  if (Is(result, registry::Error::kKindMismatch)) {
    return Problem(Code::kInvalid,
                   what + ": only a unique registry can have records.");
  }
  return WhyFailed(name, what, result);
}

// `key` is empty for a listing. A registry that does not exist has no records.
Answer ReadRecords(const Registry& handle, std::string_view key,
                   registry::ListRecords list) {
  registry::CallResult result =
      AskRegistry(handle, key, registry::ReadOperation(std::move(list)));
  if (Is(result, registry::Error::kNotFound)) return {};
  if (!Is(result, registry::Error::kOk)) {
    const NameText name = NameOf(&handle, key);
    const std::string what =
        key.empty() ? "The records in " + QuotedRegistry(name.registry)
                    : "The record " + QuotedName(name);
    return WhyRecordFailed(name, what + " could not be read", result);
  }
  auto& page = std::get<registry::ReadReply>(result);
  Answer answer;
  for (size_t i = 0; i < page.keys.size(); ++i) {
    answer.entries.push_back(
        ToEntry(std::move(page.keys[i]), std::move(page.registrations[i]), {}));
  }
  return answer;
}

// Like SetMetadata, this creates the registry if necessary.
registry::CallResult SaveUnderFreeName(const Registry& handle,
                                       std::string_view key,
                                       std::string_view value) {
  const registry::Operation save =
      registry::SaveRecord{.registry = handle.name,
                           .key = std::string(key),
                           .value = std::string(value)};
  registry::CallResult result = AskRegistry(handle, key, save);
  if (!Is(result, registry::Error::kNotFound)) return result;
  if (value.empty()) return registry::CommandReply{};
  result = AskRegistry(handle, key,
                       registry::Operation(registry::CreateRegistry{
                           handle.name, registry::RegistryKind::kUnique}));
  if (!Is(result, registry::Error::kOk)) return result;
  return AskRegistry(handle, key, save);
}

Answer OfRecordSave(const NameText& name, uint64_t token,
                    const registry::CallResult& result) {
  if (Is(result, registry::Error::kOk)) return {};
  const std::string what = "The record " + QuotedName(name) + " was not saved";
  if (Is(result, registry::Error::kAlreadyRegistered)) {
    Answer answer =
        Problem(Code::kAlreadyRegistered,
                what +
                    ": the name is held, and token 0 writes only while the "
                    "name is free. Use the holder's token.");
    const auto* reply = std::get_if<registry::CommandReply>(&result);
    if (reply != nullptr && reply->current) {
      answer.entries.push_back(ToEntry(name.key, *reply->current, {}));
    }
    return answer;
  }
  if (token != 0 && (Is(result, registry::Error::kNotOwner) ||
                     Is(result, registry::Error::kNotFound) ||
                     Is(result, registry::Error::kSessionExpired))) {
    return Problem(Code::kNotFound,
                   what +
                       ": this client does not hold the name with the token " +
                       std::to_string(token) +
                       ". Acquire the name, and then load the record again.");
  }
  return WhyRecordFailed(name, what, result);
}

Answer NeverHeld(const NameText& name) {
  return Problem(Code::kNotFound,
                 "The record " + QuotedName(name) +
                     " was not saved: this client's Held object has not "
                     "acquired the name, so its token is 0.");
}

}  // namespace

const Answer* LoadRecord(Registry* registry, std::string_view key) noexcept {
  Answer wrong = CheckKey(registry, key);
  if (wrong.code != Code::kOk) return Give(std::move(wrong));
  return Give(ReadRecords(
      *registry, key,
      {.registry = registry->name, .range = registry::KeyRange::OfKey(key)}));
}

const Answer* LoadRecords(Registry* registry, std::string_view prefix,
                          std::string_view after) noexcept {
  Answer wrong = CheckPrefix(registry, prefix);
  if (wrong.code == Code::kOk && !after.empty()) {
    wrong = CheckKey(registry, after);
  }
  if (wrong.code != Code::kOk) return Give(std::move(wrong));
  registry::ListRecords list{.registry = registry->name,
                             .range = registry::KeyRange::OfPrefix(prefix)};
  if (!after.empty()) list.after = after;
  return Give(ReadRecords(*registry, {}, std::move(list)));
}

const Answer* StoreRecord(Registry* registry, std::string_view key,
                          uint64_t token, std::string_view value) noexcept {
  Answer wrong = CheckKey(registry, key);
  if (wrong.code != Code::kOk) return Give(std::move(wrong));
  const NameText name = NameOf(registry, key);
  wrong = CheckValue(name, std::string(value));
  if (wrong.code != Code::kOk) return Give(std::move(wrong));
  Core& core = *registry->core;
  if (token == 0 && core.held_objects().HasOneWithoutToken(name)) {
    return Give(NeverHeld(name));
  }
  const registry::CallResult result =
      token == 0 ? SaveUnderFreeName(*registry, key, value)
                 : core.Await({registry::SaveOwnRecord{
                       .registry = name.registry,
                       .key = name.key,
                       .token = registry::Revision(token),
                       .value = std::string(value),
                       .deadline = core.DeadlineAfter(INT64_MAX)}});
  return Give(OfRecordSave(name, token, result));
}

const Answer* StoreHeldRecord(Registry* registry, const Held* held,
                              std::string_view value) noexcept {
  Answer wrong = CheckPrefix(registry, {});
  if (wrong.code != Code::kOk) return Give(std::move(wrong));
  if (held == nullptr) {
    return Give(
        Problem(Code::kNotFound,
                "The record was not saved: the Held object holds no name."));
  }
  if (held->core != registry->core ||
      held->state->name().registry != registry->name) {
    return Give(Problem(Code::kInvalid,
                        "The record was not saved: the Held object belongs to "
                        "another registry or client."));
  }
  const NameText& name = held->state->name();
  const uint64_t token = held->state->token();
  if (token == 0) return Give(NeverHeld(name));
  return StoreRecord(registry, name.key, token, value);
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
