#include "registry/replica/intake.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "registry/protocol/counters.h"

namespace raregistry::registry {
namespace {

// A request, its list node, and a share of its connection's entry.
constexpr uint64_t kQueuedRequestBytes = sizeof(ClientReceived) + 128;
// Larger commands get none of the reserve.
constexpr size_t kReservedCommandBytes = 4 << 10;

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
  const bool others_first =
      command == nullptr ? others_.ready() : HasCommandFor(node);
  if (!others_first && !queue.Has(received.connection) &&
      !queue.paused(received.connection) && node.TakesRequests() &&
      (command == nullptr || HasRoomFor(size, node))) {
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

bool Intake::HasRoomFor(size_t command_bytes, const Node& node) const {
  const bool fits_links =
      command_bytes > kLargeCommandBytes
          ? link_room_.any > 0 && link_room_.large > 0
          : link_room_.any > 0 || node.LetsSmallCommandPass();
  return fits_links && node.HasRoomFor(command_bytes);
}

// A large command for which there is no room must not hold up small ones.
std::optional<ConnectionId> Intake::NextCommand(const Node& node) const {
  constexpr size_t kOvertakenMax = 256;
  const bool overtakes = node.behavior().paces_large_commands();
  bool first = true;
  return commands_.Find(
      overtakes ? kOvertakenMax : 1, [&](const ClientReceived& received) {
        const size_t size =
            std::get<CommandRequest>(received.request.body).command.size();
        return (std::exchange(first, false) || size <= kLargeCommandBytes) &&
               HasRoomFor(size, node);
      });
}

bool Intake::HasCommandFor(const Node& node) const {
  return NextCommand(node).has_value();
}

void Intake::UseLinkRoom(const ClientReceived& received) {
  const uint64_t bytes =
      std::get<CommandRequest>(received.request.body).command.size() +
      raft::kEntryOverheadBytes;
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
