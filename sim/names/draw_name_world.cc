#include "sim/names/name_world.h"

namespace raregistry::sim {

NameWorldOptions DrawNameWorld(uint64_t seed, Profile profile) {
  Draws draws(seed, Stream::kShape);
  NameWorldOptions options{.seed = seed, .profile = profile};
  options.operators = draws.Chance(400'000);
  options.small_programs = draws.Chance(400'000);
  const uint64_t changes[] = {2, 10, 50};
  const uint64_t forgets = draws.Below(3);
  if (draws.Chance(500'000)) {
    options.bounds.node.history_changes = changes[forgets];
  }
  const uint64_t every[] = {1'000, 4'000, 16'000};
  const uint64_t saves = draws.Below(3);
  if (draws.Chance(500'000)) {
    options.bounds.node.snapshot_bytes = every[saves];
    options.bounds.node.snapshot_soonest_bytes = every[saves];
  }
  if (draws.Chance(150'000)) {
    options.way_back = WayBack::kRecover;
  } else if (draws.Chance(180'000)) {
    const WayBack ways[] = {WayBack::kRestore, WayBack::kRestoreEmpty,
                            WayBack::kFormat};
    options.way_back = ways[draws.Below(3)];
  }
  if (options.way_back != WayBack::kNotNeeded) options.rest_at_us = 10'000'000;
  if (options.way_back == WayBack::kFormat) {
    options.rest_at_us += SimNetwork::kDuplicateLateUs;
  }
  // All programs are `anonymous`. At rest they need less than this.
  if (draws.Chance(100'000)) {
    options.bounds.node.requests_per_second = 60 + draws.Below(60);
  }
  if (draws.Chance(100'000)) {
    options.bounds.node.sessions_per_account = 2 * options.clients + 2;
  }
  options.accounts = options.operators &&
                     options.way_back == WayBack::kNotNeeded &&
                     draws.Chance(400'000);
  return options;
}

}  // namespace raregistry::sim
