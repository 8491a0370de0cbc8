// The exported functions for counts, keys, stale lookups, metadata, members and
// the error of a view.
#include <raregistry/client.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>

#include "net/library/core.h"
#include "net/library/detail_text.h"
#include "net/library/handles.h"
#include "net/library/result.h"
#include "net/library/settings.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

// A registry that does not exist has no names.
Answer OfCount(const NameText& name, const registry::CallResult& result) {
  if (Is(result, registry::Error::kNotFound)) return {};
  const std::string what =
      "The names in " + QuotedRegistry(name.registry) + " could not be counted";
  if (Is(result, registry::Error::kTooLarge)) {
    return Problem(Code::kInvalid,
                   what + ": more than " +
                       std::to_string(registry::kCountedMax) +
                       " names have this prefix. Use a longer prefix.");
  }
  if (!Is(result, registry::Error::kOk)) return WhyFailed(name, what, result);
  return {.number = static_cast<int64_t>(
              std::get<registry::ReadReply>(result).count)};
}

// The read Keys has no range, and needs the permission for the whole registry.
// So a prefix is listed, and each page skips the other holders of the last key.
registry::ReadOperation NextKeysPage(const std::string& name,
                                     std::string_view prefix,
                                     const Answer& so_far) {
  registry::Keys keys{.registry = name};
  registry::List list{.registry = name,
                      .range = registry::KeyRange::OfPrefix(prefix),
                      .limit = registry::kListPageMax};
  if (!so_far.entries.empty()) {
    keys.after = so_far.entries.back().key;
    list.after = registry::Place{*keys.after, registry::Revision(UINT64_MAX)};
  }
  if (prefix.empty()) return keys;
  return list;
}

std::string MetadataText(const NameText& name) {
  return "The metadata " + QuotedName(name);
}

Answer OfMetadataWrite(const NameText& name,
                       const registry::CallResult& result) {
  if (Is(result, registry::Error::kOk)) return {};
  const std::string what = MetadataText(name) + " was not changed";
  const auto* reply = std::get_if<registry::CommandReply>(&result);
  if (reply != nullptr && reply->error == registry::Error::kNoSpace &&
      reply->detail == "metadata") {
    return Problem(Code::kInvalid,
                   what + ": a registry can store at most " +
                       std::to_string(registry::kMetadataBytesMax) +
                       " bytes of metadata.");
  }
  return WhyFailed(name, what, result);
}

}  // namespace

const Answer* CountKey(Registry* registry, std::string_view key) noexcept {
  Answer wrong = CheckKey(registry, key);
  if (wrong.code != Code::kOk) return Give(std::move(wrong));
  const NameText name = NameOf(registry, key);
  // Only a lookup shows which two registrations are one holder in an update.
  if (!name.unique) {
    const registry::CallResult found = AskRegistry(
        *registry, key,
        registry::ReadOperation(registry::Lookup{name.registry, name.key}));
    if (Is(found, registry::Error::kOk)) {
      return Give({.number = std::ssize(
                       std::get<registry::ReadReply>(found).registrations)});
    }
    if (!Is(found, registry::Error::kTooLarge)) {
      return Give(OfCount(name, found));
    }
  }
  return Give(OfCount(name, AskRegistry(*registry, key,
                                        registry::ReadOperation(registry::Count{
                                            name.registry, name.key}))));
}

const Answer* CountPrefix(Registry* registry,
                          std::string_view prefix) noexcept {
  Answer wrong = CheckPrefix(registry, prefix);
  if (wrong.code != Code::kOk) return Give(std::move(wrong));
  const registry::CountRange count{registry->name,
                                   registry::KeyRange::OfPrefix(prefix)};
  return Give(
      OfCount(NameOf(registry, prefix),
              AskRegistry(*registry, {}, registry::ReadOperation(count))));
}

const Answer* ListKeys(Registry* registry, std::string_view prefix) noexcept {
  Answer all = CheckPrefix(registry, prefix);
  for (bool more = all.code == Code::kOk; more;) {
    registry::CallResult result =
        AskRegistry(*registry, {}, NextKeysPage(registry->name, prefix, all));
    if (Is(result, registry::Error::kNotFound)) break;
    if (!Is(result, registry::Error::kOk)) {
      return Give(WhyFailed(NameOf(registry, prefix),
                            "The keys of " + QuotedRegistry(registry->name) +
                                " could not be listed",
                            result));
    }
    auto& page = std::get<registry::ReadReply>(result);
    for (std::string& key : page.keys) {
      if (!all.entries.empty() && all.entries.back().key == key) continue;
      all.entries.push_back({.key = std::move(key)});
    }
    more = page.more;
  }
  return Give(std::move(all));
}

const Answer* LookupStale(Registry* registry, std::string_view key,
                          int64_t max_staleness) noexcept {
  Answer wrong = CheckKey(registry, key);
  if (wrong.code != Code::kOk) return Give(std::move(wrong));
  if (max_staleness <= 0) return Lookup(registry, key);
  const NameText name = NameOf(registry, key);
  const registry::ReadRequest request{
      registry::Lookup{name.registry, name.key},
      {.max_age = raft::Millis(std::min(max_staleness, kTimeoutMaxMs))}};
  return Give(OfLookup(name, AskRegistry(*registry, key, request)));
}

// ------------------------------------------------------------------- metadata

const Answer* WriteMetadata(Registry* registry, std::string_view key,
                            const Data* value) noexcept {
  Answer wrong = CheckKey(registry, key);
  if (wrong.code != Code::kOk) return Give(std::move(wrong));
  const NameText name = NameOf(registry, key);
  registry::SetMetadata write{.registry = name.registry, .key = name.key};
  if (value != nullptr) {
    write.value = ToValue(*value);
    wrong = CheckValue(name, *write.value);
    if (wrong.code != Code::kOk) return Give(std::move(wrong));
  }
  registry::CallResult result =
      AskRegistry(*registry, key, registry::Operation(write));
  if (Is(result, registry::Error::kNotFound)) {
    if (value == nullptr) return Give({});
    result = AskRegistry(*registry, key,
                         registry::Operation(registry::CreateRegistry{
                             name.registry, KindOf(name)}));
    if (Is(result, registry::Error::kOk)) {
      result = AskRegistry(*registry, key, registry::Operation(write));
    }
  }
  return Give(OfMetadataWrite(name, result));
}

const Answer* ReadMetadata(Registry* registry, std::string_view key) noexcept {
  Answer wrong = CheckKey(registry, key);
  if (wrong.code != Code::kOk) return Give(std::move(wrong));
  const NameText name = NameOf(registry, key);
  const registry::CallResult result =
      AskRegistry(*registry, key,
                  registry::ReadOperation(registry::Metadata{name.registry}));
  if (Is(result, registry::Error::kOk)) {
    const auto& reply = std::get<registry::ReadReply>(result);
    for (size_t i = 0; i < reply.keys.size(); ++i) {
      if (reply.keys[i] != key) continue;
      return Give({.entries = {{name.key, reply.registrations[i].value}}});
    }
  } else if (!Is(result, registry::Error::kNotFound)) {
    return Give(
        WhyFailed(name, MetadataText(name) + " could not be read", result));
  }
  return Give(
      Problem(Code::kNotFound, MetadataText(name) + " does not exist."));
}

// -------------------------------------------------------------------- members

const Answer* ListMembers(Client* client) noexcept {
  Core& core = *client->core;
  if (core.InForkedChild()) return Give(InAForkedChild());
  if (core.invalid().code != Code::kOk) return Give(core.invalid());
  const raft::Time deadline = core.DeadlineAfter(INT64_MAX);
  // A status is one member's own view. The linearizable read before it makes
  // that member catch up, and fails if it is cut off.
  registry::CallResult result = core.Exchange(
      {.body = registry::ReadOperation(registry::ListRegistries{}),
       .deadline = deadline});
  if (Is(result, registry::Error::kOk)) {
    result = core.Exchange(
        {.body = registry::StatusRequest{}, .deadline = deadline});
  }
  auto* status = std::get_if<registry::StatusReply>(&result);
  if (status == nullptr) {
    return Give(WhyFailed({}, "The members of the cluster could not be listed",
                          result));
  }
  return Give(
      {.members = std::move(status->members), .leader = status->leader});
}

size_t MemberCountOf(const Answer* answer) noexcept {
  return answer->members.size();
}
int MemberNodeAt(const Answer* answer, size_t i) noexcept {
  return answer->members[i].node.slot;
}
// During a change of members, a node votes if it does before or after it.
int MemberRoleAt(const Answer* answer, size_t i) noexcept {
  const registry::MemberStatus& member = answer->members[i];
  const bool votes = member.before == raft::Standing::kVoter ||
                     member.after == raft::Standing::kVoter;
  return static_cast<int>(votes ? Role::kVoter : Role::kLearner);
}
bool MemberLeadsAt(const Answer* answer, size_t i) noexcept {
  return answer->members[i].node == answer->leader;
}
std::string_view PeerAddressAt(const Answer* answer, size_t i) noexcept {
  return answer->members[i].peer_address;
}
std::string_view ClientAddressAt(const Answer* answer, size_t i) noexcept {
  return answer->members[i].client_address;
}

// ---------------------------------------------------------------------- views

const Answer* ErrorOfView(const View* view) noexcept {
  if (view == nullptr) {
    return Give(Problem(Code::kInvalid,
                        "This View cannot be used after it has been moved."));
  }
  if (view->core != nullptr && view->core->InForkedChild()) {
    return Give(InAForkedChild());
  }
  if (view->state->IsCurrent()) return Give({});
  if (auto over = view->state->over()) return Give(*std::move(over));
  const std::string trouble = view->core->Trouble();
  return Give(Problem(
      Code::kWaiting,
      "The View of " + QuotedRegistry(view->state->registry()) +
          " is out of date and is waiting for the cluster" +
          (trouble.empty() ? "." : ": " + DisplayedDetail(trouble) + ".")));
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
