// Counter-based randomness. A draw is a pure function of (seed, stream, keys,
// number of the draw): there is no generator whose state one draw takes from
// the next. So a fault that is taken out of a schedule changes what follows
// from it and nothing else, and a failing schedule can be shrunk.
//
// Integers only. Never two draws in one argument list: C++ leaves the order of
// arguments open, and gcc and clang differ.
#ifndef RAREGISTRY_SIM_WORLD_RANDOM_H_
#define RAREGISTRY_SIM_WORLD_RANDOM_H_

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>

#include "raft/base/check.h"
#include "raft/base/digest.h"

namespace raregistry::sim {

// What a draw is for. Append-only: a number that changes its meaning changes
// every seed.
enum class Stream : uint64_t {
  kShape = 1,        // nodes, timers, limits of the run
  kFaults = 2,       // which faults, how strong, when
  kLink = 3,         // (from, to): what this link is like
  kFlight = 4,       // (from, to, number): one message on a link
  kRead = 5,         // (connection, side, number): how a stream is split
  kTurn = 6,         // (process, life, number): latency of one loop turn
  kDiskJob = 7,      // (node, lane, number): how long a disk job takes
  kCrash = 8,        // (node, number): where a crash hits and what it takes
  kClock = 9,        // (node, number): offset and rate
  kBoot = 10,        // (node, life): the boot id, other seeds of that life
  kClient = 11,      // (client, life): a client's configuration
  kOperation = 12,   // (client, number): one operation of the workload
  kConnection = 13,  // (connection): dialling, resets
  kFrame = 14,       // (from, to, number): the fate of one frame
  kCorrupt = 15,     // (salt): where a bit changes
  kSwizzle = 16,     // (order, step): which link is next
  kWallClock = 17,   // (node, number): the error of a wall clock
};

// Separate sequences within Stream::kShape. Each needs a number of its own, or
// its choices follow another's. A changed number changes the runs of its seeds.
enum class ShapeKey : uint8_t {
  kNodes = 1,
  kOperationRate = 2,
  kBursts = 3,
  kBounds = 4,
  kFirstVoters = 5,
  kWalk = 6,
  kQuiet = 7,
  kHandOvers = 8,
  kUnfounded = 10,
  kWatches = 11,
  kCorners = 12,
  kSecretsOfClients = 20,
  kSecretsOfNodes = 21,
  kAccountChanges = 22,
  kDegraded = 30,
  kRejoin = 31,
  kMixed = 40,
  kRequiredWorkload = 41,
  kLoss = 42,
  kRestore = 43,
  kOptionsApart = 44,
  kWallClockSpeed = 45,
  kMessages = 46,
  kPoisonMessages = 47,
  kClientCuts = 48,
  kSmallBudgets = 49,
  kShortages = 50,
  kSyncPacing = 61,
  kDistance = 62,
  kSlowSite = 63,
  kExtremes = 70,
  kPast = 71,
  kReleases = 72,
  kFeatures = 73,
  kFrequentSnapshots = 74,
  kCoincidences = 75,
  kReports = 76,
  kSnapshotBounds = 77,
  kPages = 78,
  kBatchBytes = 79,
  kHttpClients = 80,
  kRecovery = 81,
  kBeyondMinority = 82,
  kLeases = 83,
  kBusyOrEmbedded = 84,
  kRestoreEverywhere = 85,
  kTimersAndLinks = 86,
  kCalm = 87,
  kAims = 88,
  kRollingChange = 89,
  kScriptMembers = 90,
  kRandomFaults = 91,
  kMagnitudes = 92,
  kLittleMemory = 93,
};

// The draws of one purpose. Cheap to make: make one where it is needed, keyed
// by what it is for, instead of keeping one.
class Draws {
 public:
  template <typename... Keys>
  constexpr Draws(uint64_t seed, Stream stream, Keys... keys)
      : key_(raft::Mix(seed, static_cast<uint64_t>(stream),
                       static_cast<uint64_t>(keys)...)) {}
  template <typename... Keys>
  constexpr Draws(uint64_t seed, ShapeKey key, Keys... keys)
      : Draws(seed, Stream::kShape, key, keys...) {}

  constexpr uint64_t Next() { return raft::Mix(key_ ^ ++count_); }

  // Uniform in [0, n). Requires n > 0.
  uint64_t Below(uint64_t n) {
    CHECK_GT(n, 0u);
    return static_cast<uint64_t>(static_cast<unsigned __int128>(Next()) * n >>
                                 64);
  }
  // Uniform in [low, high].
  int64_t Between(int64_t low, int64_t high) {
    CHECK_LE(low, high);
    const auto width = static_cast<uint64_t>(high - low) + 1;
    return low + static_cast<int64_t>(Below(width));
  }
  // True in `per_million` of a million cases. Always takes one draw.
  bool Chance(uint32_t per_million) { return Below(1'000'000) < per_million; }

  // In [low, high], with a logarithm that is about uniform. Requires low > 0.
  int64_t LogUniform(int64_t low, int64_t high) {
    const int64_t top = high >> Below(std::bit_width(uint64_t(high / low)));
    return Between(std::max(low, top / 2), top);
  }

  // The limit, one of its two neighbors, or a number from 1 to the limit whose
  // logarithm is about uniform. Requires limit > 1.
  int64_t Extreme(int64_t limit) {
    const uint64_t kind = Below(8);
    if (kind < 2) return limit;
    if (kind < 4) return limit + 1;
    if (kind < 5) return limit - 1;
    const int64_t high = limit >> Below(std::bit_width(uint64_t(limit)));
    return Between(high / 2 + 1, high);
  }

  // Exponentially distributed, with about this mean: a table of 64 quantiles,
  // and for the last of them another draw further out, as the exponential has
  // no memory.
  int64_t Exponential(int64_t mean) {
    // -ln(1 - (i + 1/2) / 64) and, for a draw beyond, ln(64); in 1/1024.
    static constexpr std::array<int64_t, 63> kQuantile = {
        8,    24,   41,   58,   75,   92,   110,  128,  146,  165,  184,
        203,  223,  243,  263,  284,  305,  327,  349,  372,  395,  419,
        444,  469,  494,  520,  547,  575,  603,  633,  663,  694,  726,
        759,  793,  828,  865,  903,  942,  983,  1026, 1070, 1117, 1166,
        1217, 1271, 1328, 1388, 1452, 1520, 1594, 1672, 1758, 1851, 1953,
        2067, 2195, 2342, 2513, 2719, 2976, 3320, 3844};
    static constexpr int64_t kBeyond = 4259;
    int64_t value = 0;
    uint64_t i = Below(64);
    while (i == 63) {
      value += kBeyond;
      i = Below(64);
    }
    value += kQuantile[i];
    return mean * value / 1024;
  }

 private:
  uint64_t key_;
  uint64_t count_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORLD_RANDOM_H_
