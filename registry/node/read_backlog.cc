#include "registry/node/read_backlog.h"

#include <variant>

#include "registry/node/read_cost.h"

namespace raregistry::registry {

void ReadBacklog::Add(Read read) {
  const ConnectionId connection = read.connection;
  const uint64_t bytes = read.bytes;
  unsorted_.Push(connection, std::move(read), bytes);
}

void ReadBacklog::Hold(Read read) {
  const ConnectionId connection = read.connection;
  const uint64_t bytes = read.bytes;
  held_.Push(connection, std::move(read), bytes);
}

std::optional<std::pair<ReadBacklog::Read, Job>> ReadBacklog::Take(
    const StateMachine& state, uint64_t batch_items, TurnBudget* budget) {
  while (unsorted_.ready() && budget->Has(Job::kReads)) {
    Read read = unsorted_.Pop();
    budget->Spend(Job::kReads, kItemWork);
    if (IsSmallRead(state, std::get<ReadOperation>(read.what), batch_items)) {
      return std::pair(std::move(read), Job::kReads);
    }
    budget->Spend(Job::kReads, kItemWork);
    const ConnectionId connection = read.connection;
    const uint64_t bytes = read.bytes;
    large_.Push(connection, std::move(read), bytes);
  }
  if (!budget->Has(Job::kScans)) return std::nullopt;
  if (HeldIsReady()) {
    held_next_ = !held_next_;
    if (held_next_ || !LargeIsReady()) {
      return std::pair(held_.Pop(), Job::kScans);
    }
  }
  if (!LargeIsReady()) return std::nullopt;
  return std::pair(large_.Pop(), Job::kScans);
}

void ReadBacklog::OnOutput(const OutputFull& output) {
  if (output.connection == ConnectionId()) {
    output_full_ = output.full;
    return;
  }
  unsorted_.Pause(output.connection, output.full);
  large_.Pause(output.connection, output.full);
  held_.Pause(output.connection, output.full);
}

void ReadBacklog::Drop(ConnectionId connection) {
  unsorted_.Drop(connection);
  large_.Drop(connection);
  held_.Drop(connection);
}

}  // namespace raregistry::registry
