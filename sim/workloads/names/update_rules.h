// UpdateRules: compares what programs are told about their updates with the
// committed log. The rules, by the checker that a violation names:
//   update_is_atomic     an atomic update replaces exactly the value that its
//                        function was given, and is committed at most once
//   confirmed_is_written the value of an update that succeeded was committed
//   refused_is_unwritten that of an update that certainly failed never is
//   updates_in_order     the values of one holder are committed in the order in
//                        which the program gave them
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_UPDATE_RULES_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_UPDATE_RULES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "registry/protocol/command.h"
#include "sim/checkers/log/violation.h"

namespace raregistry::sim {

// A holder's values are below this. An atomic update keeps that part of the
// value, and puts a number of its own above it.
inline constexpr int64_t kHolderValues = int64_t{1} << 32;

inline registry::Value HolderPartOf(const registry::Value& value) {
  const auto* number = std::get_if<int64_t>(&value);
  return number == nullptr ? value : registry::Value(*number % kHolderValues);
}

class UpdateRules {
 public:
  explicit UpdateRules(Violations* violations) : violations_(violations) {}

  // Returns the number of a new atomic update.
  int64_t BeginAtomic() { return ++last_atomic_; }
  // The function of that update. It returns the new value.
  int64_t Compute(int64_t update, int64_t current);
  // The program is told the result. For an atomic update, `value` is any value
  // that has the update's number.
  void OnResult(int64_t value, registry::Error error);

  void OnApply(raft::Index index,
               const std::optional<registry::Command>& command,
               const registry::CommandReply& reply);

 private:
  // What identifies the update that wrote a value.
  static int64_t IdOf(int64_t value) {
    return value < kHolderValues ? value : value - value % kHolderValues;
  }
  void Wrong(std::string_view checker, int64_t value, const std::string& text);

  Violations* const violations_;
  int64_t last_atomic_ = 0;
  std::map<int64_t, int64_t> given_;  // last, to each function; by IdOf
  std::set<int64_t> written_;         // by IdOf
  std::set<int64_t> refused_;         // by IdOf
  std::map<std::pair<registry::SessionId, uint64_t>, int64_t> newest_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_UPDATE_RULES_H_
