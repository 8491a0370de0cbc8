#include "registry/replica/traced_limits.h"

namespace raregistry::registry {
namespace {

uint64_t ZeroIfUnlimited(uint64_t limit) {
  return limit == UINT64_MAX ? 0 : limit;
}
uint64_t UnlimitedIfZero(uint64_t told) {
  return told == 0 ? UINT64_MAX : told;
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
  told->set_holder_wait_us(options.limits.holder_wait_us);
  told->set_keep_alive_pause_us(options.limits.keep_alive_pause_us);
  told->set_reserved_response_bytes(options.limits.reserved_response_bytes);
  told->set_snapshot_attempts(options.limits.snapshot_attempts);
  told->set_frame_progress_bytes(options.limits.frame_progress_bytes);
  told->set_changes_bytes(options.limits.changes_bytes);
  told->set_history_drops(options.limits.history_drops);
  told->set_requests_per_second(options.limits.requests_per_second);
  told->set_sessions_per_account(options.limits.sessions_per_account);
  told->set_attach_kinds(options.limits.attach_kinds);
  told->set_batch_entries(ZeroIfUnlimited(raft_limits.batch_entries));
  told->set_page_items(ZeroIfUnlimited(options.limits.page_items));
  told->set_batch_items(ZeroIfUnlimited(options.limits.batch_items));
}

void TakeLimits(const wire::TraceLimits& told, ReplicaOptions* options) {
  options->raft_limits = {
      .append_bytes = told.append_bytes(),
      .append_entries = told.append_entries(),
      .inflight_appends = told.inflight_appends(),
      .inflight_bytes = told.inflight_bytes(),
      .uncommitted_bytes = told.uncommitted_bytes(),
      .apply_lag = UnlimitedIfZero(told.apply_lag()),
      .batch_entries = UnlimitedIfZero(told.batch_entries()),
      .read_fallback_us = told.read_fallback_us()};
  options->limits = {.waiting_reads = told.waiting_reads(),
                     .leases_per_check = told.leases_per_check(),
                     .freed_per_turn = UnlimitedIfZero(told.freed_per_turn()),
                     .page_items = UnlimitedIfZero(told.page_items()),
                     .batch_items = UnlimitedIfZero(told.batch_items())};
  if (told.watchers() > 0) {
    options->limits.watchers = told.watchers();
    options->limits.history_changes = told.history_changes();
    options->limits.changes_bytes = told.changes_bytes();
  }
  options->limits.requests_per_second = told.requests_per_second();
  options->limits.sessions_per_account = told.sessions_per_account();
  options->limits.attach_kinds = told.attach_kinds();
  options->limits.snapshot_syncs = told.snapshot_syncs();
  options->limits.snapshot_gap_syncs = told.snapshot_gap_syncs();
  options->limits.snapshot_surge_bytes = told.snapshot_surge_bytes();
  options->limits.holder_wait_us = told.holder_wait_us();
  options->limits.keep_alive_pause_us = told.keep_alive_pause_us();
  options->limits.reserved_response_bytes = told.reserved_response_bytes();
  options->limits.snapshot_attempts = told.snapshot_attempts();
  options->limits.frame_progress_bytes = told.frame_progress_bytes();
  options->limits.catch_up_bytes = told.catch_up_bytes();
  options->limits.sync_spacing_us = told.sync_spacing_us();
  options->limits.sync_stall_us = told.sync_stall_us();
  options->limits.work_per_turn = told.work_per_turn();
  if (!options->limits.legacy_scheduling()) {
    options->limits.request_bytes = told.request_bytes();
    options->limits.snapshot_copy_bytes = told.snapshot_copy_bytes();
  }
  if (told.history_bytes() > 0) {
    options->limits.history_bytes = told.history_bytes();
  }
  if (told.history_drops() > 0) {
    options->limits.history_drops = told.history_drops();
  }
  if (told.snapshot_soonest_bytes() > 0) {
    options->limits.snapshot_soonest_bytes = told.snapshot_soonest_bytes();
  }
  if (told.snapshot_bytes() > 0) {
    options->limits.snapshot_bytes = told.snapshot_bytes();
    options->limits.snapshot_slice_bytes = told.snapshot_slice_bytes();
  }
  if (told.snapshot_message_bytes() > 0) {
    options->limits.snapshot_message_bytes = told.snapshot_message_bytes();
  }
}

}  // namespace raregistry::registry
