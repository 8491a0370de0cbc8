// The rows of the cost table.
#ifndef RAREGISTRY_TOOLS_COST_ROWS_H_
#define RAREGISTRY_TOOLS_COST_ROWS_H_

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "registry/protocol/protocol.h"
#include "tools/cost/world.h"

namespace raregistry::cost {

// A row runs at a tenth of one of these, and then at all of it.
struct Size {
  int quick = 0;  // in CI
  int full = 0;   // the documented limit, or what fits into the memory
};

struct Row {
  std::string name;
  // Prepares the world, calls Measure, and starts what is to be measured.
  std::function<void(World*, int size)> run;
  Size size;
  std::string_view operation = {};  // the leader must see this one, if any
  size_t nodes = 1;
  int full_memory_mib = 256;
};

// How to try one operation.
struct Trial {
  // Sends one request, and returns at once.
  using Action = std::function<void()>;

  std::string_view operation;
  // Prepares a client and the state for a request. `size` counts whatever makes
  // the request expensive: bytes, names, messages or sessions.
  std::function<Action(World*, int size)> prepare;
  Size size;           // of one large request
  int burst_size = 1;  // of each request in a burst
  Size burst = {300, 3'000};
};

// There is one for each alternative of registry::Operation and of
// registry::ReadOperation; a missing one does not compile.
std::vector<Trial> CommandTrials();
std::vector<Trial> ReadTrials();
// For the work that is not one operation.
std::vector<Row> OtherRows();
// These, and a large request and a burst for each trial.
std::vector<Row> AllRows();

// Adds `size` names, and a tenth as many sessions, watches, waiters, records
// and messages, all of which no trial concerns.
void AddUnrelatedState(World* world, int size);

// For the rows. Each returns when its commands have been sent.
std::string Numbered(const std::string& prefix, int number);
void AddNames(World* world, Client* client, const std::string& prefix,
              int count, size_t value_bytes = 8);
// Holders of one key of kDuplicate.
void AddHolders(World* world, const std::string& key, int count,
                size_t value_bytes);
// Registers an actor, and returns a save for it that changes nothing.
registry::SaveRecord NewActor(World* world, Client* client);
// Sends `count` messages, spread over the actors Numbered(prefix, 0...).
void AddMessages(World* world, const std::string& prefix, int count, int actors,
                 const std::string& type = kUnique);
// Starts a watch from the latest revision on, which may wait for long.
void Watch(World* world, Client* client, const char* registry,
           registry::KeyRange range, Expect expect = {.awaited = false});

}  // namespace raregistry::cost

#endif  // RAREGISTRY_TOOLS_COST_ROWS_H_
