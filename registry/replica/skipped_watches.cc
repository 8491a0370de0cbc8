#include "registry/replica/skipped_watches.h"

#include <algorithm>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "registry/replica/field_bytes.h"
#include "registry/replica/output_meter.h"
#include "registry/watch/history.h"
#include "registry/watch/watchers.h"

namespace raregistry::registry {
namespace {

// Much longer than a watch collects changes before its response.
constexpr raft::Duration kShiftMax = raft::Millis(100);

template <typename Visit>
struct FieldVisitor {
  static uint32_t layout() { return kCheckpointLayout; }
  void operator()(auto&... fields) { (visit(fields), ...); }
  Visit visit;
};

template <typename T, typename Visit>
void VisitFields(T& object, Visit visit) {
  FieldVisitor<Visit> visit_all{visit};
  object.EachField(visit_all);
}

// The watches that a checkpoint has restored, as they will be when they wake.
std::vector<Watcher> RestoredWatchers(const Node& node) {
  Watchers copy;
  // The cast is safe, because the visitor only reads.
  VisitFields(const_cast<Node&>(node), [&]<typename T>(const T& field) {
    if constexpr (std::is_same_v<T, Watchers>) copy = field;
  });
  copy.WakeAllAtOnce(Revision());
  // The table of usage names every connection, including the paused ones.
  VisitFields(copy, [&](const auto& field) {
    if constexpr (requires { field.begin()->second.count; }) {
      for (const auto& usage : field) copy.Pause(usage.first, false);
    }
  });
  std::vector<Watcher> watchers;
  while (std::optional<Watcher> watcher = copy.TakeWoken(/*also_held=*/true)) {
    watchers.push_back(*std::move(watcher));
  }
  return watchers;
}

// History::ForgetOld drops changes that are twice `history_changes` revisions
// old. When it does so depends on the turns, so the replay may have dropped
// such a change while the recorded node still had it.
Revision KnownAfter(const wire::TraceCheckpoint& checkpoint,
                    const Limits& limits) {
  const uint64_t recent =
      std::min(checkpoint.applied(), 2 * limits.history_changes);
  return Revision(
      std::max(checkpoint.snapshot(), checkpoint.applied() - recent));
}

const Changes* WatchIn(const ClientReceived& received) {
  const auto* read = std::get_if<ReadRequest>(&received.request.body);
  return read == nullptr ? nullptr : std::get_if<Changes>(&read->operation);
}

bool TriggersFlowControl(const ReplicaOptions& options, uint64_t queued) {
  OutputMeter meter(options);
  meter.OnQueued(ConnectionId(1), queued, raft::Time());
  return !meter.TakeChanges(raft::Time()).empty() ||
         queued > std::min(options.client_queue_bytes_max,
                           options.peer_queue_bytes_max / 4);
}

}  // namespace

// A history that was stored whole is written as the same bytes again.
bool OmitsHistory(const wire::TraceCheckpoint& checkpoint, const Node& node) {
  if (node.history().bytes() > kHistoryOfCheckpoint) return true;
  std::string bytes;
  // Release 1.5 wrote layout 1 without its number.
  FieldWriter writer(&bytes, std::max(checkpoint.layout(), 1U));
  writer(node.history());
  return checkpoint.fields().find(bytes) == std::string::npos;
}

SkippedWatches::SkippedWatches(const Node* node, ReplicaOptions options,
                               const wire::TraceCheckpoint& checkpoint)
    : node_(node),
      options_(std::move(options)),
      known_after_(KnownAfter(checkpoint, options_.limits)),
      now_(checkpoint.time()),
      refused_(node->watches_refused()) {
  for (const Watcher& watcher : RestoredWatchers(*node)) {
    AddWatch({watcher.connection, watcher.request}, watcher.asked);
  }
}

bool SkippedWatches::ReadsOmitted(const Changes& asked) const {
  const std::optional<Revision> registry =
      node_->state().CreatedOf(asked.registry);
  if (!registry.has_value() || *registry > known_after_) return false;
  const Revision begin = node_->history().begin(*registry);
  if (asked.newest > 0) return begin < known_after_;
  // Both nodes respond with `compacted` to a watch from before `begin`.
  return begin <= asked.after && asked.after < known_after_;
}

bool SkippedWatches::HasSkipped() const {
  return count_ > 0 && std::ranges::any_of(pending_, [](const auto& one) {
           return one.second.skipped;
         });
}

void SkippedWatches::AllowShifts(raft::Duration length) {
  shifts_until_ =
      std::max(shifts_until_.value_or(now_), now_ + length + kShiftMax);
}

void SkippedWatches::AddWatch(WatchId id, const Changes& asked) {
  Pending& pending = pending_[id];
  ++pending.requests;
  ++pending_requests_;
  ++unanswered_;
  if (!ReadsOmitted(asked)) return;
  pending.skipped = true;
  ++count_;
  AllowShifts();
}

void SkippedWatches::OnReply(const Reply& reply) {
  const auto found = pending_.find({reply.connection, reply.response.id});
  if (found == pending_.end()) return;
  ++responses_;
  --pending_requests_;
  if (found->second.skipped) AllowShifts();
  if (--found->second.requests == 0) pending_.erase(found);
}

void SkippedWatches::OnClosed(ConnectionId connection) {
  auto next = pending_.lower_bound({connection, 0});
  while (next != pending_.end() && next->first.first == connection) {
    pending_requests_ -= next->second.requests;
    next = pending_.erase(next);
  }
}

void SkippedWatches::OnStep(const Event& event, const Effects& effects) {
  if (const auto* tick = std::get_if<raft::Tick>(&event)) {
    now_ = tick->now;
  } else if (const auto* received = std::get_if<ClientReceived>(&event)) {
    if (const Changes* asked = WatchIn(*received)) {
      AddWatch({received->connection, received->request.id}, *asked);
    }
  } else if (const auto* closed = std::get_if<ClientClosed>(&event)) {
    OnClosed(closed->connection);
  } else if ((std::holds_alternative<OutputFull>(event) ||
              std::holds_alternative<OutputReserve>(event)) &&
             HasSkipped()) {
    AllowShifts();  // A skipped watch may have been held back until now.
  }
  // A skipped watch may occupy a place that was free in the recorded node. That
  // node then accepted the watch that the replay refuses, and responded later.
  const uint64_t refused = node_->watches_refused();
  if (std::exchange(refused_, refused) != refused && HasSkipped()) {
    AllowShifts(kChangesWaitMax);
  }
  for (const Effect& effect : effects) {
    if (const auto* reply = std::get_if<Reply>(&effect)) OnReply(*reply);
  }
}

bool SkippedWatches::EndTurn(uint64_t replayed, uint64_t recorded) {
  const uint64_t queued = std::exchange(queued_, 0);
  congested_ |= count_ > 0 && TriggersFlowControl(options_, queued);
  const uint64_t others = replayed - std::exchange(responses_, 0);
  if (!shifts_until_.has_value()) {
    unanswered_ = pending_requests_;
    return recorded == replayed;
  }
  if (recorded < others || recorded - others > unanswered_) return false;
  unanswered_ -= recorded - others;
  if (recorded == replayed && now_ >= *shifts_until_ &&
      node_->NextDeadline() > now_) {
    shifts_until_.reset();
  }
  return true;
}

}  // namespace raregistry::registry
