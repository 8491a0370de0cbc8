#include "registry/replica/trace_header.h"

#include <vector>

#include "raft/storage/format/disk_record.h"
#include "registry/replica/traced_limits.h"

namespace raregistry::registry {
namespace {

void AddTraceMembers(const std::vector<MemberStatus>& members,
                     google::protobuf::RepeatedPtrField<wire::Member>* told) {
  for (const MemberStatus& member : members) {
    wire::Member* added = told->Add();
    added->set_slot(member.node.slot);
    added->set_incarnation(member.node.incarnation);
    added->set_peer_address(member.peer_address);
    added->set_client_address(member.client_address);
  }
}

}  // namespace

wire::TraceHeader MakeTraceHeader(const ReplicaOptions& options,
                                  const raft::storage::Recovered& recovered,
                                  raft::Time now) {
  wire::TraceHeader header;
  header.set_cluster(recovered.identity.cluster.value());
  header.mutable_node()->set_slot(recovered.identity.node.slot);
  header.mutable_node()->set_incarnation(recovered.identity.node.incarnation);
  if (!recovered.identity.initial_voters.empty()) {
    AddTraceMembers(options.members, header.mutable_members());
  }
  AddTraceMembers(options.listed, header.mutable_listed());
  header.set_heartbeat(options.heartbeat.value());
  header.set_election(options.election.value());
  header.set_session_ttl_max(options.session_ttl_max.value());
  header.set_lease_only(options.lease_only);
  header.set_seed(options.seed);
  header.set_boot(options.boot);
  header.set_room_retry(options.room_retry.value());
  header.set_short_of_room(recovered.short_of_room);
  header.set_wal_records(recovered.records);
  header.set_segment_bytes(options.storage.segment_bytes);
  header.set_block_bytes(options.storage.block_bytes);
  header.set_clients_max(options.clients_max);
  header.set_clients_max_text(options.clients_max_text);
  header.set_life(options.life);
  header.set_peer_queue_bytes_max(options.peer_queue_bytes_max);
  header.set_client_queue_bytes_max(options.client_queue_bytes_max);
  header.set_all_client_queues_bytes_max(options.all_client_queues_bytes_max);
  header.set_dial_backoff_min(options.dial_backoff_min.value());
  header.set_dial_backoff_max(options.dial_backoff_max.value());
  header.set_handshake(options.handshake.value());
  header.set_frame_timeout(options.frame_timeout.value());
  TellLimits(options, header.mutable_limits());
  header.set_memory(options.memory);
  header.set_founding_wait(options.founding_wait.value());
  header.set_release(options.release);
  header.set_behavior(static_cast<uint32_t>(options.behavior.release()));
  header.set_peer_address(options.peer_address);
  header.set_understands(options.versions.understands.value());
  header.set_allows(options.versions.allows.value());
  header.set_directory_version(recovered.identity.version.value());
  header.set_disk(raft::storage::EncodeDiskRecord(recovered.disk));
  for (const raft::NodeId node : options.absent) {
    raft::wire::NodeId* absent = header.add_absent();
    absent->set_slot(node.slot);
    absent->set_incarnation(node.incarnation);
  }
  header.set_now(now.micros());
  return header;
}

}  // namespace raregistry::registry
