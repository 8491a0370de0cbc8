#include "registry/replica/intake.h"

#include <algorithm>
#include <variant>

#include "registry/protocol/counters.h"

namespace raregistry::registry {
namespace {

// A request, its list node, and a share of its connection's entry.
constexpr uint64_t kQueuedRequestBytes = sizeof(ClientReceived) + 128;
// Larger commands get none of the reserve.
constexpr size_t kReservedCommandBytes = 4 << 10;

size_t SizeOf(const ClientReceived& command) {
  return std::get<CommandRequest>(command.request.body).command.size();
}

}  // namespace

Intake::Verdict Intake::Offer(const ClientReceived& received,
                              const Node& node) {
  const auto& body = received.request.body;
  if (std::holds_alternative<ReadRequest>(body) ||
      std::holds_alternative<KeepAliveRequest>(body)) {
    return Verdict::kPass;
  }
  const auto* command = std::get_if<CommandRequest>(&body);
  const size_t size = command == nullptr ? 0 : command->command.size();
  FairQueue<ClientReceived>& queue = command == nullptr ? others_ : commands_;
  // A short command may overtake a large one for which there is no room.
  if (!queue.Has(received.connection) && !queue.paused(received.connection) &&
      node.TakesRequests() &&
      (command == nullptr ? !others_.ready()
                          : HasRoomFor(size, node) && !HasCommandFor(node))) {
    if (command != nullptr) UseLinkRoom(received);
    return Verdict::kPass;
  }
  const uint64_t limit = node.limits().request_bytes;
  const bool modest =
      size <= kReservedCommandBytes && !queue.Has(received.connection);
  if (bytes() >= (modest ? 2 * limit : limit)) {
    ++refused_;
    return Verdict::kRefused;
  }
  ++queued_;
  queue.Push(received.connection, received, kQueuedRequestBytes + size);
  return Verdict::kQueued;
}

// While a large command waits for the links, small commands get only their
// allowance, so that the links drain.
bool Intake::HasRoomFor(size_t command_bytes, const Node& node) const {
  const bool large_waits = link_room_.large == 0 && commands_.ready() &&
                           SizeOf(commands_.front()) > kLargeCommandBytes;
  const bool fits_links =
      command_bytes > kLargeCommandBytes
          ? link_room_.any > 0 && link_room_.large > 0
          : (link_room_.any > 0 && !large_waits) || node.LetsSmallCommandPass();
  return fits_links && node.HasRoomFor(command_bytes);
}

// A large command for which there is no room must not hold up small ones.
std::optional<ConnectionId> Intake::NextCommand(const Node& node) const {
  constexpr size_t kOvertakenMax = 256;
  const auto fits = [&](const ClientReceived& command) {
    return HasRoomFor(SizeOf(command), node);
  };
  const std::optional<ConnectionId> first = commands_.Find(1, fits);
  if (first.has_value() || !commands_.ready() ||
      !node.behavior().paces_large_commands() ||
      SizeOf(commands_.front()) <= kLargeCommandBytes || !HasRoomFor(0, node)) {
    return first;
  }
  return commands_.Find(kOvertakenMax, [&](const ClientReceived& command) {
    return SizeOf(command) <= kLargeCommandBytes && fits(command);
  });
}

bool Intake::HasCommandFor(const Node& node) const {
  return NextCommand(node).has_value();
}

void Intake::UseLinkRoom(const ClientReceived& received) {
  const uint64_t bytes = SizeOf(received) + raft::kEntryOverheadBytes;
  link_room_.any -= std::min(link_room_.any, bytes);
  if (bytes > kLargeCommandBytes + raft::kEntryOverheadBytes) {
    link_room_.large -= std::min(link_room_.large, bytes);
  }
}

// The two queues take turns.
std::optional<ClientReceived> Intake::Take(const Node& node) {
  if (size() == 0 || !node.TakesRequests()) return std::nullopt;
  const std::optional<ConnectionId> next = NextCommand(node);
  command_next_ = !command_next_;
  if (next.has_value() && (command_next_ || !others_.ready())) {
    ClientReceived command = commands_.PopOf(*next);
    UseLinkRoom(command);
    return command;
  }
  if (others_.ready()) return others_.Pop();
  return std::nullopt;
}

void Intake::OnOutput(const OutputFull& output) {
  if (output.connection == ConnectionId()) return;
  commands_.Pause(output.connection, output.full);
  others_.Pause(output.connection, output.full);
}

void Intake::Drop(ConnectionId connection) {
  commands_.Drop(connection);
  others_.Drop(connection);
}

// Traces of earlier releases have digests of a status without these.
void Intake::AddCounters(StatusReply* status) const {
  AddCounter(status, counters::kRequestsQueued, queued_);
  AddCounter(status, counters::kRequestsShed, refused_);
}

}  // namespace raregistry::registry
