#include "registry/protocol/counters.h"

#include <algorithm>
#include <string>
#include <utility>

namespace raregistry::registry {

void AddCounter(StatusReply* status, const CounterSpec& counter, uint64_t value,
                std::string_view suffix) {
  if (value == 0 && counter.omit_zero) return;
  std::pair entry{std::string(counter.name), value};
  entry.first += suffix;
  const auto position = std::ranges::upper_bound(status->counters, entry);
  status->counters.insert(position, std::move(entry));
}

std::optional<uint64_t> FindCounter(const StatusReply& status,
                                    const CounterSpec& counter,
                                    std::string_view suffix) {
  for (const auto& [name, value] : status.counters) {
    if (name.starts_with(counter.name) &&
        std::string_view{name}.substr(counter.name.size()) == suffix) {
      return value;
    }
  }
  return std::nullopt;
}

uint64_t CounterValue(const StatusReply& status, const CounterSpec& counter,
                      std::string_view suffix) {
  return FindCounter(status, counter, suffix).value_or(0);
}

}  // namespace raregistry::registry
