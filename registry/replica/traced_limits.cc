#include "registry/replica/traced_limits.h"

#include "absl/strings/str_cat.h"

namespace raregistry::registry {
namespace {

uint64_t ZeroIfUnlimited(uint64_t limit) {
  return limit == UINT64_MAX ? 0 : limit;
}
uint64_t UnlimitedIfZero(uint64_t told) {
  return told == 0 ? UINT64_MAX : told;
}

void TakeIfRecorded(uint64_t recorded, uint64_t* limit) {
  if (recorded > 0) *limit = recorded;
}

}  // namespace

void TellLimits(const ReplicaOptions& options, wire::TraceLimits* told) {
  const raft::Limits& raft_limits = options.raft_limits;
  told->set_append_bytes(raft_limits.append_bytes);
  told->set_append_entries(raft_limits.append_entries);
  told->set_inflight_appends(raft_limits.inflight_appends);
  told->set_inflight_bytes(raft_limits.inflight_bytes);
  told->set_uncommitted_bytes(raft_limits.uncommitted_bytes);
  told->set_apply_lag(raft_limits.apply_lag);
  told->set_read_fallback_us(raft_limits.read_fallback_us);
  told->set_cache_bytes(raft_limits.cache_bytes);
  told->set_waiting_reads(options.limits.waiting_reads);
  told->set_leases_per_check(options.limits.leases_per_check);
  told->set_snapshot_bytes(options.limits.snapshot_bytes);
  told->set_snapshot_slice_bytes(options.limits.snapshot_slice_bytes);
  told->set_snapshot_message_bytes(options.limits.snapshot_message_bytes);
  told->set_snapshot_soonest_bytes(options.limits.snapshot_soonest_bytes);
  told->set_freed_per_turn(options.limits.freed_per_turn);
  told->set_watchers(options.limits.watchers);
  told->set_history_changes(options.limits.history_changes);
  told->set_history_bytes(options.limits.history_bytes);
  told->set_catch_up_bytes(options.limits.catch_up_bytes);
  told->set_sync_spacing_us(options.limits.sync_spacing_us);
  told->set_sync_stall_us(options.limits.sync_stall_us);
  told->set_work_per_turn(options.limits.work_per_turn);
  told->set_request_bytes(options.limits.request_bytes);
  told->set_snapshot_copy_bytes(options.limits.snapshot_copy_bytes);
  told->set_snapshot_syncs(options.limits.snapshot_syncs);
  told->set_snapshot_gap_syncs(options.limits.snapshot_gap_syncs);
  told->set_snapshot_surge_bytes(options.limits.snapshot_surge_bytes);
  told->set_keep_alive_pause_us(options.limits.keep_alive_pause_us);
  told->set_reserved_response_bytes(options.limits.reserved_response_bytes);
  told->set_frame_progress_bytes(options.limits.frame_progress_bytes);
  told->set_changes_bytes(options.limits.changes_bytes);
  told->set_history_drops(options.limits.history_drops);
  told->set_requests_per_second(options.limits.requests_per_second);
  told->set_sessions_per_account(options.limits.sessions_per_account);
  told->set_batch_entries(ZeroIfUnlimited(raft_limits.batch_entries));
  told->set_page_items(ZeroIfUnlimited(options.limits.page_items));
  told->set_page_bytes(options.limits.page_bytes);
  told->set_batch_items(ZeroIfUnlimited(options.limits.batch_items));
}

void TakeLimits(const wire::TraceLimits& told, ReplicaOptions* options) {
  options->raft_limits = {
      .append_bytes = told.append_bytes(),
      .append_entries = told.append_entries(),
      .inflight_appends = told.inflight_appends(),
      .inflight_bytes = told.inflight_bytes(),
      .uncommitted_bytes = told.uncommitted_bytes(),
      .batch_entries = UnlimitedIfZero(told.batch_entries())};
  TakeIfRecorded(told.apply_lag(), &options->raft_limits.apply_lag);
  TakeIfRecorded(told.read_fallback_us(),
                 &options->raft_limits.read_fallback_us);
  TakeIfRecorded(told.cache_bytes(), &options->raft_limits.cache_bytes);
  Limits& limits = options->limits;
  limits = {.waiting_reads = told.waiting_reads(),
            .leases_per_check = told.leases_per_check(),
            .requests_per_second = told.requests_per_second(),
            .sessions_per_account = told.sessions_per_account(),
            .catch_up_bytes = told.catch_up_bytes(),
            .sync_spacing_us = told.sync_spacing_us(),
            .sync_stall_us = told.sync_stall_us(),
            .snapshot_syncs = told.snapshot_syncs(),
            .snapshot_gap_syncs = told.snapshot_gap_syncs(),
            .snapshot_surge_bytes = told.snapshot_surge_bytes(),
            .keep_alive_pause_us = told.keep_alive_pause_us(),
            .reserved_response_bytes = told.reserved_response_bytes(),
            .page_items = UnlimitedIfZero(told.page_items()),
            .batch_items = UnlimitedIfZero(told.batch_items())};
  TakeIfRecorded(told.snapshot_bytes(), &limits.snapshot_bytes);
  TakeIfRecorded(told.snapshot_soonest_bytes(), &limits.snapshot_soonest_bytes);
  TakeIfRecorded(told.snapshot_slice_bytes(), &limits.snapshot_slice_bytes);
  TakeIfRecorded(told.snapshot_message_bytes(), &limits.snapshot_message_bytes);
  TakeIfRecorded(told.freed_per_turn(), &limits.freed_per_turn);
  TakeIfRecorded(told.watchers(), &limits.watchers);
  TakeIfRecorded(told.history_changes(), &limits.history_changes);
  TakeIfRecorded(told.history_drops(), &limits.history_drops);
  TakeIfRecorded(told.changes_bytes(), &limits.changes_bytes);
  TakeIfRecorded(told.page_bytes(), &limits.page_bytes);
  TakeIfRecorded(told.history_bytes(), &limits.history_bytes);
  TakeIfRecorded(told.work_per_turn(), &limits.work_per_turn);
  TakeIfRecorded(told.request_bytes(), &limits.request_bytes);
  TakeIfRecorded(told.snapshot_copy_bytes(), &limits.snapshot_copy_bytes);
  TakeIfRecorded(told.frame_progress_bytes(), &limits.frame_progress_bytes);
}

absl::StatusOr<raft::Behavior> BehaviorOf(const wire::TraceHeader& header) {
  if (header.behavior() == 0) {
    // Release 1.0 did not record its name, and 1.6 was the last without the
    // number.
    for (const raft::Release release : raft::kReleases) {
      if (header.release().empty() || release == raft::Release::k1_6 ||
          header.release().starts_with(ToString(release) + ".")) {
        return raft::Behavior(release);
      }
    }
  }
  for (const raft::Release release : raft::kReleases) {
    if (header.behavior() == static_cast<uint32_t>(release)) {
      return raft::Behavior(release);
    }
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "this program imitates only releases up to ",
      ToString(raft::kCurrentRelease), "; replay the trace with release ",
      header.release(), " or later"));
}

}  // namespace raregistry::registry
