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
      (command == nullptr || (link_room_ > 0 && node.HasRoomFor(size)))) {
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

bool Intake::HasCommandFor(const Node& node) const {
  if (!commands_.ready() || link_room_ == 0) return false;
  const auto& body = commands_.front().request.body;
  return node.HasRoomFor(std::get<CommandRequest>(body).command.size());
}

void Intake::UseLinkRoom(const ClientReceived& received) {
  const uint64_t bytes =
      std::get<CommandRequest>(received.request.body).command.size() +
      raft::kEntryOverheadBytes;
  link_room_ -= std::min(link_room_, bytes);
}

// The two queues take turns.
std::optional<ClientReceived> Intake::Take(const Node& node) {
  if (size() == 0 || !node.TakesRequests()) return std::nullopt;
  const bool has_command = HasCommandFor(node);
  command_next_ = !command_next_;
  if (has_command && (command_next_ || !others_.ready())) {
    UseLinkRoom(commands_.front());
    return commands_.Pop();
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
