#include "registry/node/read_cost.h"

#include <algorithm>
#include <string>
#include <type_traits>
#include <variant>

#include "registry/scheduling/turn_budget.h"

namespace raregistry::registry {
namespace {

// The limits of a small read.
constexpr uint64_t kSmallItems = 16;
constexpr uint64_t kSmallBytes = 4 << 10;
// A read passes over at most so many ended names.
constexpr uint64_t kSkippedMax = 1 << 14;

// The registrations that a read visits.
struct Walk {
  const Registry* registry = nullptr;  // nullptr: none
  KeyRange range = {};
  Revision from = {};   // under the first key
  uint64_t limit = 0;   // it ends after so many that have not ended
  bool copies = false;  // their keys or values
};

uint64_t PageOf(uint32_t limit) {
  return 1 +
         (limit == 0 ? kKeysPageMax : std::min<size_t>(limit, kKeysPageMax));
}

Walk WalkOf(const StateMachine& state, const ReadOperation& operation) {
  if (const auto* lookup = std::get_if<Lookup>(&operation)) {
    return {state.FindRegistry(lookup->registry), KeyRange::OfKey(lookup->key),
            Revision(), kLookupBytesMax / kRegistrationBytes, true};
  }
  if (const auto* count = std::get_if<Count>(&operation); count && count->key) {
    return {state.FindRegistry(count->registry), KeyRange::OfKey(*count->key),
            Revision(), kCountedMax};
  }
  if (const auto* count = std::get_if<CountRange>(&operation);
      count != nullptr && !count->range.all()) {
    return {state.FindRegistry(count->registry), count->range, Revision(),
            kCountedMax};
  }
  if (const auto* keys = std::get_if<Keys>(&operation);
      keys && !keys->process) {
    return {state.FindRegistry(keys->registry),
            {.from = keys->after.value_or("")},
            Revision(keys->after ? UINT64_MAX : 0),
            PageOf(keys->limit),
            true};
  }
  const auto* list = std::get_if<List>(&operation);
  if (list == nullptr) return {};
  Walk walk{state.FindRegistry(list->registry), list->range, Revision(),
            1 + list->page(), true};
  if (list->after && list->after->key >= walk.range.from) {
    walk.range.from = list->after->key;
    walk.from = list->after->revision;
  }
  return walk;
}

struct Survey {
  uint64_t live = 0;
  uint64_t ended = 0;
  uint64_t bytes = 0;
};

Survey SurveyOf(const StateMachine& state, const Walk& walk, uint64_t live_max,
                uint64_t ended_max) {
  Survey survey;
  if (walk.registry == nullptr) return survey;
  live_max = std::min(live_max, walk.limit);
  walk.registry->ForEachFrom(
      walk.range.from, walk.from, [&](const Record& record) {
        if (walk.range.to && record.key() >= *walk.range.to) return false;
        if (state.Ended(record)) return ++survey.ended < ended_max;
        survey.bytes += walk.copies ? record.size() : 0;
        return ++survey.live < live_max;
      });
  return survey;
}

uint64_t BytesOf(const std::string& text) { return text.size(); }
uint64_t BytesOf(const KeyRange& range) {
  return range.from.size() + (range.to ? range.to->size() : 0);
}
template <typename T>
uint64_t BytesOf(const T& value) {
  if constexpr (requires { *value; }) {
    return value ? BytesOf(*value) : 0;
  } else if constexpr (requires { value.key; }) {
    return value.key.size();
  } else {
    return 0;
  }
}

struct ResponseSize {
  uint64_t items = 0;
  uint64_t bytes = 0;
};

ResponseSize MeasureResponse(const ReadReply& reply) {
  uint64_t items = 1 + reply.registrations.size() + reply.registries.size() +
                   reply.changes.size() + reply.sessions.size() +
                   reply.hosts.size() + reply.identities.size();
  uint64_t bytes = 0;
  for (const Registration& one : reply.registrations) {
    bytes += TextBytesOf(one.value);
  }
  for (const std::string& key : reply.keys) bytes += 2 * kStepWork + key.size();
  for (const RegistrationChange& change : reply.changes) {
    bytes += change.key.size() + TextBytesOf(change.registration.value) +
             (change.before ? TextBytesOf(*change.before) : 0);
  }
  for (const AccountInfo& account : reply.accounts) {
    items += 1 + account.grants.size();
  }
  if (reply.messages.has_value()) {
    items += reply.messages->messages.size();
    for (const ActorMessage& message : reply.messages->messages) {
      bytes += MessageStore::BytesOf("", message);
    }
  }
  return {items, bytes};
}

}  // namespace

uint64_t HeapBytesOf(const ReadOperation& operation) {
  return std::visit(
      [](const auto& read) {
        uint64_t bytes = 0;
        if constexpr (requires { read.registry; }) {
          bytes += BytesOf(read.registry);
        }
        if constexpr (requires { read.key; }) bytes += BytesOf(read.key);
        if constexpr (requires { read.range; }) bytes += BytesOf(read.range);
        if constexpr (requires { read.after; }) bytes += BytesOf(read.after);
        if constexpr (requires { read.names; }) {
          for (const auto& name : read.names) {
            bytes += sizeof(name) + BytesOf(name);
          }
        }
        return bytes;
      },
      operation);
}

ReadOperation WithPageOf(uint64_t page_items, ReadOperation operation) {
  std::visit(
      [page_items](auto& read) {
        if constexpr (requires { read.limit; }) {
          if (page_items < (read.limit == 0 ? kKeysPageMax : read.limit)) {
            read.limit = static_cast<uint32_t>(page_items);
          }
        }
      },
      operation);
  return operation;
}

bool IsSmallRead(const StateMachine& state, const ReadOperation& operation,
                 uint64_t batch_items) {
  const uint64_t few = std::min(kSmallItems, batch_items);
  if (const auto* list = std::get_if<ListRecords>(&operation)) {
    const StoredRecord* const record =
        state.FindRecord(list->registry, list->range.from);
    return list->range.one() &&
           (record == nullptr || record->value.size() <= kSmallBytes);
  }
  if (const auto* list = std::get_if<ListMessages>(&operation)) {
    const Revision type = state.CreatedOf(list->registry).value_or(Revision());
    return list->token != Revision() &&
           state.messages().BytesFor(type, list->range.from) <= kSmallBytes;
  }
  if (const auto* sessions = std::get_if<Sessions>(&operation)) {
    return PageOf(sessions->limit) <= few;
  }
  if (std::holds_alternative<ListRegistries>(operation)) {
    return state.registry_count() <= few;
  }
  const auto* keys = std::get_if<Keys>(&operation);
  if ((keys != nullptr && keys->process) ||
      std::holds_alternative<Queue>(operation) ||
      std::holds_alternative<Metadata>(operation) ||
      std::holds_alternative<ListAccounts>(operation)) {
    return false;
  }
  const Survey survey = SurveyOf(state, WalkOf(state, operation), few, few);
  return survey.live + survey.ended < few && survey.bytes <= kSmallBytes;
}

std::optional<uint64_t> WorkOfSkipping(const StateMachine& state,
                                       const ReadOperation& operation,
                                       uint64_t batch_items) {
  if (!state.freeing()) return 0;
  const Walk walk = WalkOf(state, operation);
  if (walk.registry == nullptr || walk.registry->unfreed() == 0) return 0;
  const uint64_t most = std::min(kSkippedMax, batch_items);
  const Survey survey = SurveyOf(state, walk, UINT64_MAX, most);
  if (survey.ended == most) return std::nullopt;
  return 4 * kStepWork * (survey.live + survey.ended);
}

uint64_t BytesOfResponse(const ReadReply& reply) {
  const ResponseSize size = MeasureResponse(reply);
  return kRegistrationBytes / 2 * size.items + size.bytes;
}

uint64_t WorkOfResponse(const ReadReply& reply) {
  const ResponseSize size = MeasureResponse(reply);
  return WorkOf(size.items, 2 * size.bytes);
}

uint64_t WorkOfSearch(const ReadOperation& operation, const ReadReply& reply) {
  const bool too_large = reply.error == Error::kTooLarge;
  if (std::holds_alternative<Lookup>(operation)) {
    return too_large ? WorkOf(0, 4 * kLookupBytesMax) : 0;
  }
  if (const auto* count = std::get_if<Count>(&operation)) {
    return count->key ? kStepWork * reply.count : 0;
  }
  if (const auto* count = std::get_if<CountRange>(&operation)) {
    if (count->range.all()) return 0;
    return kStepWork * (too_large ? kCountedMax : reply.count);
  }
  if (const auto* held = std::get_if<CountHeld>(&operation)) {
    return 8 * kStepWork * held->names.size();
  }
  // Its totals sample the waiting actors, and a filter may pass over a page's
  // worth of messages.
  const auto* list = std::get_if<ListMessages>(&operation);
  if (list == nullptr || list->token != Revision()) return 0;
  return kStepWork * (list->failing && reply.more ? 20'000 : 1'000);
}

}  // namespace raregistry::registry
