#include "registry/wire/protocol_codec.h"

#include <climits>
#include <utility>

#include "raft/base/check.h"
#include "registry/protocol/members.h"
#include "registry/wire/generated_codec.h"
#include "registry/wire/wire_accounts.h"
#include "registry/wire/wire_backup.h"
#include "registry/wire/wire_changes.h"
#include "registry/wire/wire_records.h"
#include "registry/wire/wire_values.h"

namespace raregistry::registry {
namespace {

// ---------------------------------------------------------------- requests

void ToWire(const Lookup& in, wire::Read* out) {
  out->mutable_lookup()->set_registry(in.registry);
  out->mutable_lookup()->set_key(in.key);
}
void ToWire(const Count& in, wire::Read* out) {
  out->mutable_count()->set_registry(in.registry);
  if (in.key) out->mutable_count()->set_key(*in.key);
}
void ToWire(const Keys& in, wire::Read* out) {
  auto* keys = out->mutable_keys();
  keys->set_registry(in.registry);
  if (in.process) registry::ToWire(*in.process, keys->mutable_process());
  if (in.after) keys->set_after(*in.after);
  keys->set_limit(in.limit);
}
void ToWire(const ListRegistries&, wire::Read* out) {
  out->mutable_list_registries();
}
void ToWire(const List& in, wire::Read* out) {
  auto* list = out->mutable_list();
  list->set_registry(in.registry);
  ToWire(in.range, list->mutable_range());
  if (in.after) {
    list->mutable_after()->set_key(in.after->key);
    list->mutable_after()->set_revision(in.after->revision.value());
  }
  list->set_limit(in.limit);
}
void ToWire(const CountRange& in, wire::Read* out) {
  out->mutable_count_range()->set_registry(in.registry);
  ToWire(in.range, out->mutable_count_range()->mutable_range());
}
void ToWire(const Changes& in, wire::Read* out) {
  auto* changes = out->mutable_changes();
  changes->set_registry(in.registry);
  ToWire(in.range, changes->mutable_range());
  if (in.process) registry::ToWire(*in.process, changes->mutable_process());
  changes->set_after(in.after.value());
  changes->set_skip(in.skip);
  changes->set_newest(in.newest);
  changes->set_through(in.through.value());
  changes->set_wait_us(static_cast<uint64_t>(in.wait.value()));
}

void ToWire(const Queue& in, wire::Read* out) {
  auto* queue = out->mutable_queue();
  queue->set_registry(in.registry);
  queue->set_key(in.key);
  queue->set_after(in.after.value());
  queue->set_limit(in.limit);
}
void ToWire(const Metadata& in, wire::Read* out) {
  out->mutable_metadata()->set_registry(in.registry);
}

void ToWire(const Sessions& in, wire::Read* out) {
  out->mutable_sessions()->set_after(in.after.value());
  out->mutable_sessions()->set_limit(in.limit);
}

void ToWire(const ListAccounts& in, wire::Read* out) {
  out->set_list_accounts(in.after);
}

void ToWire(const CommandRequest& in, wire::ClientRequest* out) {
  out->set_command(in.command.data(), in.command.size());
}
void ToWire(const ReadRequest& in, wire::ClientRequest* out) {
  wire::Read* read = out->mutable_read();
  std::visit([read](const auto& operation) { ToWire(operation, read); },
             in.operation);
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
  if (in.grace) {
    keep_alive->set_grace_us(static_cast<uint64_t>(in.grace->value()));
  }
}
void ToWire(const StatusRequest& in, wire::ClientRequest* out) {
  out->mutable_status()->set_save_recording(in.save_recording);
  if (in.fetch) ToWire(*in.fetch, out->mutable_status()->mutable_fetch());
}

void ToWire(raft::NodeId in, wire::Member* out) {
  out->set_slot(in.slot);
  out->set_incarnation(in.incarnation);
}
bool FromWire(const wire::Member& in, raft::NodeId* out) {
  if (in.slot() > UINT8_MAX) return false;
  out->slot = static_cast<uint8_t>(in.slot());
  out->incarnation = in.incarnation();
  return true;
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

List FromWire(wire::List* in) {
  List list{.registry = std::move(*in->mutable_registry()),
            .range = registry::FromWire(in->mutable_range()),
            .limit = in->limit()};
  if (in->has_after()) {
    list.after = Place{std::move(*in->mutable_after()->mutable_key()),
                       Revision(in->after().revision())};
  }
  return list;
}
// False: longer than any time that is meant.
bool FromWire(uint64_t us, raft::Duration* out) {
  if (us > uint64_t{INT64_MAX}) return false;
  *out = raft::Duration(static_cast<int64_t>(us));
  return true;
}
bool FromWire(wire::Changes* in, Changes* out) {
  out->registry = std::move(*in->mutable_registry());
  out->range = registry::FromWire(in->mutable_range());
  if (in->has_process()) out->process = registry::FromWire(in->process());
  out->after = Revision(in->after());
  out->skip = in->skip();
  out->newest = in->newest();
  out->through = Revision(in->through());
  return FromWire(in->wait_us(), &out->wait);
}

bool FromWire(wire::Read* in, ReadOperation* out) {
  switch (in->operation_case()) {
    case wire::Read::kLookup:
      *out = Lookup{
          .registry = std::move(*in->mutable_lookup()->mutable_registry()),
          .key = std::move(*in->mutable_lookup()->mutable_key())};
      return true;
    case wire::Read::kCount: {
      auto& count = out->emplace<Count>();
      count.registry = std::move(*in->mutable_count()->mutable_registry());
      if (in->count().has_key()) count.key = in->count().key();
      return true;
    }
    case wire::Read::kKeys: {
      auto& keys = out->emplace<Keys>();
      keys.registry = std::move(*in->mutable_keys()->mutable_registry());
      if (in->keys().has_process()) {
        keys.process = registry::FromWire(in->keys().process());
      }
      if (in->keys().has_after()) keys.after = in->keys().after();
      keys.limit = in->keys().limit();
      return true;
    }
    case wire::Read::kListRegistries:
      *out = ListRegistries();
      return true;
    case wire::Read::kList:
      *out = FromWire(in->mutable_list());
      return true;
    case wire::Read::kListRecords:
      *out = registry::FromWire(in->mutable_list_records());
      return true;
    case wire::Read::kCountRange:
      *out = CountRange{
          .registry = std::move(*in->mutable_count_range()->mutable_registry()),
          .range =
              registry::FromWire(in->mutable_count_range()->mutable_range())};
      return true;
    case wire::Read::kChanges:
      return FromWire(in->mutable_changes(), &out->emplace<Changes>());
    case wire::Read::kQueue:
      *out =
          Queue{.registry = std::move(*in->mutable_queue()->mutable_registry()),
                .key = std::move(*in->mutable_queue()->mutable_key()),
                .after = Revision(in->queue().after()),
                .limit = in->queue().limit()};
      return true;
    case wire::Read::kMetadata:
      *out = Metadata{std::move(*in->mutable_metadata()->mutable_registry())};
      return true;
    case wire::Read::kBackup:
      *out = registry::FromWire(in->backup());
      return true;
    case wire::Read::kListAccounts:
      *out = ListAccounts{std::move(*in->mutable_list_accounts())};
      return true;
    case wire::Read::kSessions:
      *out = Sessions{.after = SessionId(in->sessions().after()),
                      .limit = in->sessions().limit()};
      return true;
    case wire::Read::OPERATION_NOT_SET:
      return false;
  }
  return false;
}

bool FromWire(const wire::KeepAlive& in, KeepAliveRequest* out) {
  out->session = SessionId(in.session());
  out->acknowledged = Sequence(in.acknowledged());
  return !in.has_grace_us() || FromWire(in.grace_us(), &out->grace.emplace());
}

bool FromWire(wire::Read* in, ReadRequest* out) {
  out->identities = in->identities();
  if (in->has_at_least()) out->freshness.at_least = Revision(in->at_least());
  if (in->has_max_age_us() &&
      !FromWire(in->max_age_us(), &out->freshness.max_age.emplace())) {
    return false;
  }
  return FromWire(in, &out->operation);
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
  if (in.backup) ToWire(*in.backup, reply->mutable_backup());
  for (const AccountInfo& info : in.accounts) {
    registry::ToWire(info, reply->add_accounts());
  }
}
void ToWire(const KeepAliveReply& in, wire::ClientResponse* out) {
  out->mutable_keep_alive()->set_error(static_cast<uint32_t>(in.error));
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
      return registry::FromWire(
          in.keep_alive().error(),
          &response->body.emplace<KeepAliveReply>().error);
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
