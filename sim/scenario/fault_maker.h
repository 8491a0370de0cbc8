// Makes a fault of any kind from random numbers. The numbers come from
// RapidCheck, which can then shrink the fault, or from a seed.
#ifndef RAREGISTRY_SIM_SCENARIO_FAULT_MAKER_H_
#define RAREGISTRY_SIM_SCENARIO_FAULT_MAKER_H_

#include <cstdint>
#include <optional>
#include <string_view>
#include <type_traits>
#include <vector>

#include "sim/scenario/scenario.h"

namespace raregistry::sim {

// The raw material: numbers below a million, which shrink towards 0.
inline constexpr uint32_t kRaw = 1'000'000;
using Raw = std::vector<uint32_t>;
inline constexpr size_t kNumbersOfFault = 20;
inline constexpr int64_t kFaultUsMax = 800'000;

// Makes values of raw numbers, taken in turn.
class Maker {
 public:
  // Faults name the nodes and clients of `config`.
  explicit Maker(const Raw& raw, const WorldConfig& config = {})
      : raw_(raw), nodes_(config.nodes), clients_(config.clients) {}

  // In [low, high]; low for 0.
  int64_t Between(int64_t low, int64_t high) {
    const auto width = static_cast<uint64_t>(high - low + 1);
    return low + static_cast<int64_t>(Next() * width / kRaw);
  }
  bool Flag() { return Next() >= kRaw / 2; }
  template <typename T>
  T OneOf(const std::vector<T>& values) {
    return values[static_cast<size_t>(
        Between(0, static_cast<int64_t>(values.size()) - 1))];
  }

  // Sets every field of a fault, by its type and its unit.
  template <typename T>
  void Fields(T* value) {
    value->Fields([this](std::string_view name, const auto& field) {
      this->Field(name,
                  const_cast<std::remove_cvref_t<decltype(field)>*>(&field));
    });
  }

 private:
  uint64_t Next() { return raw_.at(next_++); }

  template <typename T>
  void Field(std::string_view name, T* field) {
    if constexpr (std::is_same_v<T, bool>) {
      *field = Flag();
    } else if constexpr (std::is_same_v<T, raft::Release>) {
      // Keeps the current release, because older releases have known faults.
    } else if constexpr (std::is_enum_v<T>) {
      *field = static_cast<T>(Between(0, LastOf<T>()));
    } else if constexpr (std::is_same_v<T, Victim>) {
      // The leader gets a third of the faults, whatever the cluster's size.
      const auto first =
          OneOf<uint32_t>({Victim::kLeader, Victim::kFollower, 0});
      const uint32_t count = first == Victim::kLeader ? 1
                             : first == 0             ? nodes_
                                                      : nodes_ - 1;
      field->node = first + static_cast<uint32_t>(Between(0, count - 1));
    } else if constexpr (std::is_same_v<T, std::optional<Victim>>) {
      if (Flag()) {
        Field(name, &field->emplace());
      }
    } else if constexpr (std::is_same_v<T, std::vector<Victim>>) {
      Field(name, &field->emplace_back());
    } else if constexpr (std::is_integral_v<T>) {
      *field = static_cast<T>(Number(name));
    } else {
      Fields(field);
    }
  }

  int64_t Number(std::string_view name) {
    if (name == "delay_us" || name == "tail_us") {
      return Between(0, 20'000);
    }
    if (name == "jitter_us") {
      return Between(0, 5'000);
    }
    if (name == "ahead_us") {
      return Between(1, 100 * kFaultUsMax);
    }
    if (name.ends_with("_us")) {
      return Between(1, kFaultUsMax);
    }
    if (name == "percent") {
      return Between(100, 20'000);
    }
    if (name == "rate_ppm") {
      return Between(-kClockRateMaxPpm, kClockRateMaxPpm);
    }
    if (name == "wild_ppm") {
      return Between(-1'000'000, 9'000'000);
    }
    if (name == "bytes_per_second") {
      return Flag() ? Between(2'000, 200'000) : 0;
    }
    if (name == "side") {
      return Between(0, (1 << nodes_) - 1);
    }
    if (name == "members") {
      return Between(1, (1 << nodes_) - 1);
    }
    if (name == "cuts") {
      return Cuts();
    }
    if (name == "client") {
      return Between(0, clients_ - 1);
    }
    if (name == "corrupt") {
      return Between(0, 3'000);
    }
    for (const std::string_view chance :
         {"tail", "split", "drop", "duplicate", "reorder"}) {
      if (name == chance) {
        return Between(0, 100'000);
      }
    }
    for (const std::string_view process : {"from", "to", "first", "second"}) {
      if (name == process) {
        return Between(0, nodes_ + clients_ - 1);
      }
    }
    if (name == "crashes_in_boot") {
      return Between(0, 3);
    }
    if (name == "room") {
      return Between(0, 24 << 10);
    }
    if (name == "salt") {
      return Between(0, kRaw);
    }
    return Between(0, 30);  // steps until something happens
  }

  // Any directed graph, in the form of Topology::cuts.
  int64_t Cuts() {
    int64_t cuts = 0;
    for (uint32_t from = 0; from < nodes_; ++from) {
      cuts |= (Between(0, (1 << nodes_) - 1) & ~(1 << from)) << (8 * from);
    }
    return cuts;
  }

  // The last value of an enum that has a name.
  template <typename E>
  static int64_t LastOf() {
    int64_t last = 0;
    while (ToString(static_cast<E>(last + 1)) != "?") {
      ++last;
    }
    return last;
  }

  const Raw& raw_;
  const uint32_t nodes_;
  const uint32_t clients_;
  size_t next_ = 0;
};

// One fault of each kind that AnyScenario generates for this profile.
std::vector<Fault> GeneratedFaultKinds(Profile profile);

// Draws the fields of `kind`. Its length is between 1 ms and kDrawnFaultUsMax,
// and each order of magnitude is about equally likely.
inline constexpr int64_t kDrawnFaultUsMax = 2'000'000;
Fault DrawFaultOfKind(Fault kind, const WorldConfig& config, Draws* draws);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_FAULT_MAKER_H_
