#include "registry/wire/protocol_codec.h"

#include <climits>
#include <utility>

#include "raft/base/check.h"
#include "registry/protocol/members.h"
#include "registry/wire/generated_codec.h"
#include "registry/wire/wire_accounts.h"
#include "registry/wire/wire_backup.h"
#include "registry/wire/wire_changes.h"
#include "registry/wire/wire_messages.h"
#include "registry/wire/wire_reads.h"
#include "registry/wire/wire_records.h"
#include "registry/wire/wire_values.h"

namespace raregistry::registry {
namespace {

// ---------------------------------------------------------------- requests

void ToWire(raft::NodeId in, wire::Member* out) {
  out->set_slot(in.slot);
  out->set_incarnation(in.incarnation);
}
bool FromWire(const wire::Member& in, raft::NodeId* out) {
  if (in.slot() > UINT8_MAX) return false;
  out->slot = static_cast<uint8_t>(in.slot());
  // Slot 0 is "nobody", which the encoder omits together with its incarnation.
  out->incarnation = out->valid() ? in.incarnation() : 0;
  return true;
}

void ToWire(const CommandRequest& in, wire::ClientRequest* out) {
  out->set_command(in.command.data(), in.command.size());
}
void ToWire(const ReadRequest& in, wire::ClientRequest* out) {
  wire::Read* read = out->mutable_read();
  ReadToWire(in.operation, read);
  read->set_identities(in.identities);
  if (in.freshness.at_least) {
    read->set_at_least(in.freshness.at_least->value());
  }
  if (in.freshness.max_age) {
    read->set_max_age_us(static_cast<uint64_t>(in.freshness.max_age->value()));
  }
}
void ToWire(const KeepAliveRequest& in, wire::ClientRequest* out) {
  wire::KeepAlive* keep_alive = out->mutable_keep_alive();
  keep_alive->set_session(in.session.value());
  keep_alive->set_acknowledged(in.acknowledged.value());
  keep_alive->set_removed_after(in.removed_after.value());
  if (in.grace) {
    keep_alive->set_grace_us(static_cast<uint64_t>(in.grace->value()));
  }
}
void ToWire(const StatusRequest& in, wire::ClientRequest* out) {
  out->mutable_status()->set_save_recording(in.save_recording);
  out->mutable_status()->set_top(in.top);
  if (!in.caller_report.empty()) {
    out->mutable_status()->set_caller_report(in.caller_report);
  }
  if (!in.host_report.empty()) {
    out->mutable_status()->set_host_report(in.host_report);
  }
  if (in.member.valid()) {
    ToWire(in.member, out->mutable_status()->mutable_member());
  }
  if (in.fetch) ToWire(*in.fetch, out->mutable_status()->mutable_fetch());
}

void ToWire(const TransferRequest& in, wire::ClientRequest* out) {
  auto* transfer = out->mutable_transfer();
  if (in.to.valid()) ToWire(in.to, transfer->mutable_to());
}

void ToWire(const raft::MemberChange& in, wire::MemberChange* out) {
  ToWire(in.node, out->mutable_node());
  if (!in.contact.empty()) {
    const MemberStatus member = MemberOf(in.node, in.contact);
    out->mutable_node()->set_peer_address(member.peer_address);
    out->mutable_node()->set_client_address(member.client_address);
  }
  out->set_to(static_cast<uint32_t>(in.to));
  out->set_promote(in.promote);
  if (in.replaces.valid()) ToWire(in.replaces, out->mutable_replaces());
}
void ToWire(const ChangeMembersRequest& in, wire::ClientRequest* out) {
  auto* members = out->mutable_change_members();
  for (const raft::MemberChange& change : in.changes) {
    ToWire(change, members->add_changes());
  }
}

bool StandingOf(uint32_t in, raft::Standing* out) {
  if (in > static_cast<uint32_t>(raft::Standing::kVoter)) return false;
  *out = static_cast<raft::Standing>(in);
  return true;
}
bool FromWire(const wire::MemberChange& in, raft::MemberChange* out) {
  out->promote = in.promote();
  const wire::Member& node = in.node();
  if (!node.peer_address().empty() || !node.client_address().empty()) {
    out->contact = ContactOf({.peer_address = node.peer_address(),
                              .client_address = node.client_address()});
  }
  return FromWire(node, &out->node) && StandingOf(in.to(), &out->to) &&
         FromWire(in.replaces(), &out->replaces);
}
bool FromWire(const wire::ChangeMembers& in, ChangeMembersRequest* out) {
  if (in.changes_size() > raft::kMembersMax) return false;
  for (const wire::MemberChange& change : in.changes()) {
    if (!FromWire(change, &out->changes.emplace_back())) return false;
  }
  return true;
}

// False: longer than any time that is meant.
bool FromWire(uint64_t us, raft::Duration* out) {
  if (us > uint64_t{INT64_MAX}) return false;
  *out = raft::Duration(static_cast<int64_t>(us));
  return true;
}
bool FromWire(const wire::KeepAlive& in, KeepAliveRequest* out) {
  out->session = SessionId(in.session());
  out->acknowledged = Sequence(in.acknowledged());
  out->removed_after = Revision(in.removed_after());
  return !in.has_grace_us() || FromWire(in.grace_us(), &out->grace.emplace());
}

bool FromWire(const wire::KeepAliveReply& in, KeepAliveReply* out) {
  out->lease_only = in.lease_only();
  if (in.has_removals()) {
    const wire::Removals& told = in.removals();
    out->removals = Removals{Revision(told.through()),
                             {told.processes().begin(), told.processes().end()},
                             told.incomplete()};
  }
  return registry::FromWire(in.error(), &out->error);
}

bool FromWire(wire::Read* in, ReadRequest* out) {
  out->identities = in->identities();
  if (in->has_at_least()) out->freshness.at_least = Revision(in->at_least());
  if (in->has_max_age_us() &&
      !FromWire(in->max_age_us(), &out->freshness.max_age.emplace())) {
    return false;
  }
  return ReadFromWire(in, &out->operation);
}

// --------------------------------------------------------------- responses

void ToWire(const MemberStatus& in, wire::Member* out) {
  ToWire(in.node, out);
  out->set_peer_address(in.peer_address);
  out->set_client_address(in.client_address);
  out->set_before(static_cast<uint32_t>(in.before));
  out->set_after(static_cast<uint32_t>(in.after));
  out->set_promote(in.promote);
}
bool FromWire(wire::Member* in, MemberStatus* out) {
  out->peer_address = std::move(*in->mutable_peer_address());
  out->client_address = std::move(*in->mutable_client_address());
  out->promote = in->promote();
  if (in->before() != 0 || in->after() != 0) {
    if (!StandingOf(in->before(), &out->before)) return false;
    if (!StandingOf(in->after(), &out->after)) return false;
  }
  return FromWire(*in, &out->node);
}

void ToWire(const Failure& in, wire::ClientResponse* out) {
  auto* failure = out->mutable_failure();
  failure->set_error(static_cast<uint32_t>(in.error));
  failure->set_detail(in.detail);
  failure->set_leader_address(in.leader_address);
  failure->set_short_of(static_cast<uint32_t>(in.short_of));
}
void ToWire(const CommandReply& in, wire::ClientResponse* out) {
  registry::ToWire(in, out->mutable_command());
}
void ToWire(const ReadReply& in, wire::ClientResponse* out) {
  auto* reply = out->mutable_read();
  reply->set_error(static_cast<uint32_t>(in.error));
  reply->set_detail(in.detail);
  reply->set_revision(in.revision.value());
  for (const Registration& registration : in.registrations) {
    registry::ToWire(registration, reply->add_registrations());
  }
  reply->set_count(in.count);
  for (const std::string& key : in.keys) reply->add_keys(key);
  reply->set_more(in.more);
  reply->set_reload(static_cast<uint32_t>(in.reload));
  reply->set_call_denied(in.call_denied);
  for (const RegistryInfo& info : in.registries) {
    auto* registry = reply->add_registries();
    registry->set_name(info.name);
    registry->set_kind(static_cast<uint32_t>(info.kind));
    registry->set_registrations(info.registrations);
    registry->set_created(info.created.value());
  }
  for (const RegistrationChange& change : in.changes) {
    ToWire(change, reply->add_changes());
  }
  for (const SessionInfo& info : in.sessions) {
    auto* session = reply->add_sessions();
    session->set_session(info.session.value());
    session->set_ttl_us(static_cast<uint64_t>(info.ttl.value()));
    session->set_registrations(info.registrations);
    session->set_host(info.host);
    session->set_life(info.life);
  }
  for (const Host& in_host : in.hosts) {
    wire::Host* host = reply->add_hosts();
    host->set_session(in_host.session.value());
    host->set_address(in_host.address);
  }
  if (!in.identities.empty()) {
    registry::ToWire(in.identities, reply->mutable_identities());
  }
  if (in.age) reply->set_age_us(static_cast<uint64_t>(in.age->value()));
  if (in.history) ToWire(*in.history, reply->mutable_history());
  if (in.messages) ToWire(*in.messages, reply->mutable_messages());
  if (in.backup) ToWire(*in.backup, reply->mutable_backup());
  for (const AccountInfo& info : in.accounts) {
    registry::ToWire(info, reply->add_accounts());
  }
}
void ToWire(const KeepAliveReply& in, wire::ClientResponse* out) {
  out->mutable_keep_alive()->set_error(static_cast<uint32_t>(in.error));
  out->mutable_keep_alive()->set_lease_only(in.lease_only);
  if (!in.removals.has_value()) return;
  wire::Removals* removals = out->mutable_keep_alive()->mutable_removals();
  removals->set_through(in.removals->through.value());
  removals->mutable_processes()->Add(in.removals->processes.begin(),
                                     in.removals->processes.end());
  removals->set_incomplete(in.removals->incomplete);
}
void ToWire(const StatusReply& in, wire::ClientResponse* out) {
  auto* status = out->mutable_status();
  status->set_cluster(in.cluster.value());
  ToWire(in.node, status->mutable_node());
  status->set_role(static_cast<uint32_t>(in.role));
  ToWire(in.leader, status->mutable_leader());
  status->set_term(in.term.value());
  status->set_commit(in.commit.value());
  status->set_applied(in.applied.value());
  status->set_last_index(in.last_index.value());
  status->set_state_digest_high(in.state_digest_high);
  status->set_state_digest_low(in.state_digest_low);
  status->set_sessions(in.sessions);
  status->set_registrations(in.registrations);
  status->set_room(static_cast<uint32_t>(in.room));
  status->set_short_of_memory(in.short_of_memory);
  for (const MemberStatus& member : in.members) {
    ToWire(member, status->add_members());
  }
  if (in.version != raft::kFirstVersion) {
    status->set_version(in.version.value());
  }
  for (const raft::VersionHeld& held : in.version_held) {
    wire::VersionHeld* added = status->add_version_held();
    ToWire(held.node, added->mutable_node());
    added->set_understands(held.versions.understands.value());
    added->set_allows(held.versions.allows.value());
  }
  for (const auto& [name, value] : in.counters) {
    auto* counter = status->add_counters();
    counter->set_name(name);
    counter->set_value(value);
  }
  if (!in.top.empty()) status->set_top(in.top);
  if (!in.release.empty()) status->set_release(in.release);
  for (const PeerRelease& peer : in.peer_releases) {
    wire::PeerRelease* added = status->add_peer_releases();
    ToWire(peer.node, added->mutable_node());
    added->set_release(peer.release);
  }
  if (in.fetched) ToWire(*in.fetched, status->mutable_fetched());
  if (in.recorder.has_value()) {
    ToWire(*in.recorder, status->mutable_recorder());
  }
}

void ToWire(const TransferReply& in, wire::ClientResponse* out) {
  ToWire(in.leader, out->mutable_transfer()->mutable_leader());
}

void ToWire(const ChangeMembersReply& in, wire::ClientResponse* out) {
  auto* reply = out->mutable_change_members();
  reply->set_revision(in.revision.value());
  for (const MemberStatus& member : in.members) {
    ToWire(member, reply->add_members());
  }
}

bool FromWire(wire::ChangeMembersReply* in, ChangeMembersReply* out) {
  out->revision = Revision(in->revision());
  for (wire::Member& member : *in->mutable_members()) {
    if (!FromWire(&member, &out->members.emplace_back())) return false;
  }
  return true;
}
bool FromWire(wire::Failure* in, Failure* out) {
  out->detail = std::move(*in->mutable_detail());
  out->leader_address = std::move(*in->mutable_leader_address());
  if (in->short_of() <= static_cast<uint32_t>(Shortage::kMemory)) {
    out->short_of = static_cast<Shortage>(in->short_of());
  }
  return registry::FromWire(in->error(), &out->error);
}
bool FromWire(wire::ReadReply* in, ReadReply* out) {
  if (!registry::FromWire(in->error(), &out->error)) return false;
  out->detail = std::move(*in->mutable_detail());
  out->revision = Revision(in->revision());
  for (wire::Registration& registration : *in->mutable_registrations()) {
    if (!registry::FromWire(&registration, &out->registrations.emplace_back()))
      return false;
  }
  out->count = in->count();
  for (std::string& key : *in->mutable_keys()) {
    out->keys.push_back(std::move(key));
  }
  out->more = in->more();
  out->call_denied = in->call_denied();
  if (in->reload() <= static_cast<uint32_t>(ReloadCause::kOtherCluster)) {
    out->reload = static_cast<ReloadCause>(in->reload());
  }
  for (wire::RegistryInfo& info : *in->mutable_registries()) {
    RegistryInfo& registry = out->registries.emplace_back();
    registry.name = std::move(*info.mutable_name());
    registry.registrations = info.registrations();
    registry.created = Revision(info.created());
    if (!registry::FromWire(info.kind(), &registry.kind)) return false;
  }
  for (wire::RegistrationChange& change : *in->mutable_changes()) {
    if (!FromWire(&change, &out->changes.emplace_back())) return false;
  }
  for (wire::SessionInfo& info : *in->mutable_sessions()) {
    SessionInfo& session = out->sessions.emplace_back();
    session.session = SessionId(info.session());
    session.host = std::move(*info.mutable_host());
    session.life = std::move(*info.mutable_life());
    session.registrations = info.registrations();
    if (!FromWire(info.ttl_us(), &session.ttl)) return false;
  }
  for (wire::Host& host : *in->mutable_hosts()) {
    out->hosts.push_back({.session = SessionId(host.session()),
                          .address = std::move(*host.mutable_address())});
  }
  if (!in->identities().empty() &&
      !registry::FromWire(in->identities(), &out->identities)) {
    return false;
  }
  for (wire::AccountInfo& info : *in->mutable_accounts()) {
    if (!registry::FromWire(&info, &out->accounts.emplace_back())) return false;
  }
  if (in->has_history() && !FromWire(in->history(), out)) return false;
  if (in->has_messages() &&
      (!FromWire(in->mutable_messages(), &out->messages.emplace()) ||
       out->messages->messages.size() != out->keys.size())) {
    return false;
  }
  if (in->has_backup() &&
      !FromWire(in->mutable_backup(), &out->backup.emplace())) {
    return false;
  }
  return !in->has_age_us() || FromWire(in->age_us(), &out->age.emplace());
}
bool FromWire(wire::StatusReply* in, StatusReply* out) {
  if (in->role() > static_cast<uint32_t>(raft::Role::kLeader)) return false;
  if (in->room() > static_cast<uint32_t>(Room::kNone)) return false;
  out->room = static_cast<Room>(in->room());
  out->short_of_memory = in->short_of_memory();
  if (in->has_recorder()) out->recorder = registry::FromWire(in->recorder());
  out->top = in->top();
  if (in->has_fetched()) out->fetched = registry::FromWire(in->fetched());
  out->cluster = raft::ClusterId(in->cluster());
  out->role = static_cast<raft::Role>(in->role());
  out->term = raft::Term(in->term());
  out->commit = raft::Index(in->commit());
  out->applied = raft::Index(in->applied());
  out->last_index = raft::Index(in->last_index());
  out->state_digest_high = in->state_digest_high();
  out->state_digest_low = in->state_digest_low();
  out->sessions = in->sessions();
  out->registrations = in->registrations();
  for (wire::Member& member : *in->mutable_members()) {
    if (!FromWire(&member, &out->members.emplace_back())) return false;
  }
  out->version = std::max(raft::Version(in->version()), raft::kFirstVersion);
  for (const wire::VersionHeld& held : in->version_held()) {
    raft::VersionHeld& added = out->version_held.emplace_back();
    if (!FromWire(held.node(), &added.node)) return false;
    added.versions = {raft::Version(held.understands()),
                      raft::Version(held.allows())};
  }
  out->release = in->release();
  for (const wire::PeerRelease& peer : in->peer_releases()) {
    PeerRelease& added = out->peer_releases.emplace_back();
    if (!FromWire(peer.node(), &added.node)) return false;
    added.release = peer.release();
  }
  for (wire::Counter& counter : *in->mutable_counters()) {
    out->counters.emplace_back(std::move(*counter.mutable_name()),
                               counter.value());
  }
  return FromWire(in->node(), &out->node) &&
         FromWire(in->leader(), &out->leader);
}

template <typename Message>
bool Parse(std::string_view bytes, Message* message) {
  return bytes.size() <= INT_MAX &&
         message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

}  // namespace

void GeneratedEncode(const ClientRequest& request, std::string* bytes) {
  wire::ClientRequest out;
  out.set_id(request.id);
  out.set_forward_term(request.forward_term.value());
  std::visit([&](const auto& body) { ToWire(body, &out); }, request.body);
  out.AppendToString(bytes);
}

void GeneratedEncode(const ClientResponse& response, std::string* bytes) {
  wire::ClientResponse out;
  out.set_id(response.id);
  out.set_forward_term(response.forward_term.value());
  std::visit([&](const auto& body) { ToWire(body, &out); }, response.body);
  out.AppendToString(bytes);
}

bool GeneratedDecode(std::string_view bytes, ClientRequest* request) {
  wire::ClientRequest in;
  if (!Parse(bytes, &in)) return false;
  request->id = in.id();
  request->forward_term = raft::Term(in.forward_term());
  switch (in.body_case()) {
    case wire::ClientRequest::kCommand:
      request->body = CommandRequest{
          .command = raft::Bytes(std::move(*in.mutable_command()))};
      return true;
    case wire::ClientRequest::kRead:
      return FromWire(in.mutable_read(), &request->body.emplace<ReadRequest>());
    case wire::ClientRequest::kKeepAlive:
      return FromWire(in.keep_alive(),
                      &request->body.emplace<KeepAliveRequest>());
    case wire::ClientRequest::kStatus: {
      auto& status = request->body.emplace<StatusRequest>();
      status.save_recording = in.status().save_recording();
      status.top = in.status().top();
      status.host_report = in.status().host_report();
      status.caller_report = in.status().caller_report();
      if (in.status().has_member()) {
        return !status.save_recording && !in.status().has_fetch() &&
               FromWire(in.status().member(), &status.member);
      }
      if (!in.status().has_fetch()) return true;
      // The audit log has only one action for each request.
      return !status.save_recording &&
             FromWire(in.status().fetch(), &status.fetch.emplace());
    }
    case wire::ClientRequest::kTransfer:
      return FromWire(in.transfer().to(),
                      &request->body.emplace<TransferRequest>().to);
    case wire::ClientRequest::kChangeMembers:
      return FromWire(in.change_members(),
                      &request->body.emplace<ChangeMembersRequest>());
    case wire::ClientRequest::BODY_NOT_SET:
      return false;
  }
  return false;
}

bool GeneratedDecode(std::string_view bytes, ClientResponse* response) {
  wire::ClientResponse in;
  if (!Parse(bytes, &in)) return false;
  response->id = in.id();
  response->forward_term = raft::Term(in.forward_term());
  switch (in.body_case()) {
    case wire::ClientResponse::kFailure:
      return FromWire(in.mutable_failure(), &response->body.emplace<Failure>());
    case wire::ClientResponse::kCommand:
      return registry::FromWire(in.mutable_command(),
                                &response->body.emplace<CommandReply>());
    case wire::ClientResponse::kRead:
      return FromWire(in.mutable_read(), &response->body.emplace<ReadReply>());
    case wire::ClientResponse::kKeepAlive:
      return FromWire(in.keep_alive(),
                      &response->body.emplace<KeepAliveReply>());
    case wire::ClientResponse::kStatus:
      return FromWire(in.mutable_status(),
                      &response->body.emplace<StatusReply>());
    case wire::ClientResponse::kTransfer:
      return FromWire(in.transfer().leader(),
                      &response->body.emplace<TransferReply>().leader);
    case wire::ClientResponse::kChangeMembers:
      return FromWire(in.mutable_change_members(),
                      &response->body.emplace<ChangeMembersReply>());
    case wire::ClientResponse::BODY_NOT_SET:
      return false;
  }
  return false;
}

}  // namespace raregistry::registry
