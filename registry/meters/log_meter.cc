#include "registry/meters/log_meter.h"

#include <algorithm>

namespace raregistry::registry {
namespace {

void SetLatency(LogMeter::Durations a, LogMeter::Durations b,
                top::Latency* out) {
  out->set_count(a.count + b.count);
  out->set_mean_micros((a.micros + b.micros) /
                       std::max<uint64_t>(out->count(), 1));
}

}  // namespace

void LogMeter::EntryTimer::Update(raft::Index last, raft::Index done,
                                  raft::Time now, Durations* sum) {
  if (sum != nullptr && timed_.has_value() && *timed_ <= done) {
    ++sum->count;
    sum->micros += Pending(now);
  }
  if (timed_ <= done || timed_ > last) timed_.reset();
  if (timed_.has_value() || last <= done) return;
  timed_ = last;
  since_ = now;
}

void LogMeter::OnTurnEnd(raft::Time now) {
  const raft::Raft& raft = node_.raft();
  sync_.Update(raft.last_index(), raft.stable_index(), now, &timed_syncs_);
  if (raft.role() == raft::Role::kLeader) {
    commit_.Update(raft.last_index(), raft.commit(), now, &current_.commits);
    write_.Update(raft.last_index(), node_.state().applied(), now);
  } else {
    commit_ = write_ = {};
  }
}

void LogMeter::OnSecond(raft::Time now) {
  const raft::Index awaited =
      node_.load().reads > 0 ? node_.sizes().complete_at : raft::Index();
  read_.Update(awaited, node_.state().applied(), now);
}

void LogMeter::CollectSyncs() {
  const Durations syncs = syncs_ ? syncs_() : timed_syncs_;
  current_.syncs.count += syncs.count - collected_syncs_.count;
  current_.syncs.micros += syncs.micros - collected_syncs_.micros;
  collected_syncs_ = syncs;
}

void LogMeter::BeginWindow() {
  CollectSyncs();
  previous_ = std::exchange(current_, {});
}

void LogMeter::AddTo(raft::Time now, top::NodeReport* out) {
  CollectSyncs();
  SetLatency(previous_.syncs, current_.syncs, out->mutable_sync());
  // A full disk is not a slow one.
  if (node_.room() != Room::kNone) {
    out->set_pending_sync_micros(sync_.Pending(now));
  }
  if (node_.raft().role() == raft::Role::kLeader) {
    SetLatency(previous_.commits, current_.commits, out->mutable_commit());
  }
  out->set_unanswered_write_micros(write_.Pending(now));
  out->set_unanswered_read_micros(read_.Pending(now));
}

}  // namespace raregistry::registry
