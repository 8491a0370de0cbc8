#include "registry/text/members.h"

#include <cstdint>

namespace raregistry::registry {
namespace {

// Sixteen hexadecimal digits.
std::string HexOf(uint64_t number) {
  std::string text;
  for (int shift = 60; shift >= 0; shift -= 4) {
    text += "0123456789abcdef"[(number >> shift) & 15];
  }
  return text;
}

// Names the resource that is running out.
const char* ShortOf(const StatusReply& status) {
  if (status.room == Room::kEnough) return "";
  return status.short_of_memory ? "memory" : "disk";
}

void WriteMember(const MemberStatus& member, JsonWriter* json) {
  json->BeginObject();
  json->Key("node").Text(raft::ToString(member.node));
  json->Key("peer_address").Text(member.peer_address);
  json->Key("client_address").Text(member.client_address);
  json->Key("before").Text(ToString(member.before));
  json->Key("after").Text(ToString(member.after));
  json->Key("promote").Bool(member.promote);
  json->EndObject();
}

}  // namespace

std::string_view RoleName(raft::Role role) {
  switch (role) {
    case raft::Role::kLeader:
      return "leader";
    case raft::Role::kCandidate:
      return "candidate";
    case raft::Role::kPreCandidate:
      return "pre-candidate";
    case raft::Role::kFollower:
      return "follower";
  }
  return "unknown";
}

std::string DigestText(const StatusReply& status) {
  return HexOf(status.state_digest_high) + HexOf(status.state_digest_low);
}

// Why a member keeps the cluster version from rising, in one word.
std::string_view ReasonOf(raft::Versions versions, raft::Version above) {
  if (versions.understands == raft::Version(0)) return "silent";
  return versions.understands <= above ? "older-release" : "configured";
}

std::string ReleaseText(const std::string& stated) {
  return stated.empty() ? "1.x" : stated;
}

void WriteFields(const StatusReply& status, JsonWriter* json) {
  // All 64 bits are used, which a JSON number cannot hold.
  json->Key("cluster").Text(HexOf(status.cluster.value()));
  json->Key("node").Text(raft::ToString(status.node));
  json->Key("role").Text(RoleName(status.role));
  json->Key("leader");
  if (status.leader.valid()) {
    json->Text(raft::ToString(status.leader));
  } else {
    json->Null();
  }
  json->Key("term").Unsigned(status.term.value());
  json->Key("commit").Unsigned(status.commit.value());
  json->Key("applied").Unsigned(status.applied.value());
  json->Key("last_index").Unsigned(status.last_index.value());
  json->Key("state_digest").Text(DigestText(status));
  json->Key("sessions").Unsigned(status.sessions);
  json->Key("registrations").Unsigned(status.registrations);
  json->Key("room").Text(ToString(status.room));
  json->Key("short_of").Text(ShortOf(status));
  json->Key("release").Text(ReleaseText(status.release));
  json->Key("peer_releases").BeginObject();
  for (const auto& [node, release] : status.peer_releases) {
    json->Key(raft::ToString(node)).Text(ReleaseText(release));
  }
  json->EndObject();
  json->Key("version").Unsigned(status.version.value());
  json->Key("version_held_by").BeginArray();
  for (const raft::VersionHeld& held : status.version_held) {
    json->BeginObject();
    json->Key("node").Text(raft::ToString(held.node));
    json->Key("reason").Text(ReasonOf(held.versions, status.version));
    json->EndObject();
  }
  json->EndArray();
  json->Key("members").BeginArray();
  for (const MemberStatus& member : status.members) {
    WriteMember(member, json);
  }
  json->EndArray();
  json->Key("recorder");
  if (status.recorder.has_value()) {
    json->BeginObject();
    json->Key("bytes").Unsigned(status.recorder->bytes);
    json->Key("seconds").Unsigned(status.recorder->seconds);
    json->Key("saved").Unsigned(status.recorder->saved);
    json->EndObject();
  } else {
    json->Null();
  }
  json->Key("counters").BeginObject();
  for (const auto& [name, count] : status.counters) {
    json->Key(name).Unsigned(count);
  }
  json->EndObject();
}

void Write(const ChangeMembersReply& reply, JsonWriter* json) {
  json->BeginObject();
  json->Key("revision").Unsigned(reply.revision.value());
  json->Key("members").BeginArray();
  for (const MemberStatus& member : reply.members) {
    WriteMember(member, json);
  }
  json->EndArray().EndObject();
}

}  // namespace raregistry::registry
