// raregistry::raft::Message and Hello <-> their wire form (raft.proto).
// Decoding trusts nothing: whatever it accepts is a message that a correct peer
// could have sent, as far as one message can tell.
#ifndef RAREGISTRY_RAFT_WIRE_CODEC_H_
#define RAREGISTRY_RAFT_WIRE_CODEC_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/disk.h"
#include "raft/base/fields.h"
#include "raft/base/types.h"
#include "raft/base/version.h"
#include "raft/founding/enrollment.h"
#include "raft/founding/founding.h"
#include "raft/io/message.h"
#include "raft/wire/frame.h"

namespace raregistry::raft {

// FORMAT: "RARG". Tells our port from any other protocol's.
inline constexpr uint32_t kHelloMagic = 0x47524152;
// Spoken are all versions between these. A connection speaks the newest that
// both sides do; what an older one lacks is not sent.
//   2  FrameType::kStateMarks
//   3  FrameType::kFounder
inline constexpr uint32_t kProtocolVersionMin = 1;
inline constexpr uint32_t kProtocolVersionMax = 3;

// FORMAT: what a client connects for.
enum class ClientRole : uint8_t {
  kUnstated = 0,  // a release before 1.5, which cannot read Hello::full
  kProgram = 1,
  kOperator = 2,  // may use the connections that a node keeps in reserve
};

// The first frame of every connection, in both directions.
struct Hello {
  static constexpr std::string_view kName = "Hello";
  uint32_t version_min = kProtocolVersionMin;
  uint32_t version_max = kProtocolVersionMax;
  ClusterId cluster;    // 0 from a client that does not know it
  NodeId node;          // kNobody from a client
  uint64_t boot = 0;    // differs in every life of the sender
  std::string address;  // of a node, where others reach it; empty: unknown
  Versions versions;    // of a node: cluster versions
  Introduction introduction;  // of a node
  bool for_members = false;   // to a client that came to the wrong port
  uint64_t memory = 0;        // of a node, for the state; 0: no limit
  // Of a client, on its way to the member's port, and from there on.
  std::string secret;
  std::string secret_sha256;
  std::vector<std::string> certificates;  // the names in its own
  EnrollmentRequest enrollment;           // slot 0: none
  EnrollmentResponse enrollment_response;
  std::string life;  // of a node inside a program; see registry/protocol/life.h
  ClientRole role = ClientRole::kUnstated;
  std::string full;  // to a refused client: the limit that the node has reached
  std::string client_name = {};  // such as "program@machine"; unverified
  std::string release = {};      // such as "2.0.0"; only to peers
  std::string source = {};       // see Transport::SourceOf
  bool asks_for_leader = false;  // of a client
  bool leaderless = false;       // to such a client
  bool operator==(const Hello&) const = default;
  RAREGISTRY_FIELDS(version_min, version_max, cluster, node, boot, address,
                    versions, introduction, for_members, memory, secret,
                    secret_sha256, certificates, enrollment,
                    enrollment_response, life, role, full)
};

// Appends the payload of a kHello frame.
void EncodeHello(const Hello& hello, std::string* out);
// kNone, kBadHello, or kVersion when no version is common with ours.
FrameError DecodeHello(std::string_view payload, Hello* hello);

// Appends the payload of a kFounder frame.
void EncodeFounderSays(const FounderSays& says, std::string* out);
// False when undecodable.
bool DecodeFounderSays(std::string_view payload, FounderSays* says);

// Appends the payload of a kPeer frame. An append whose entries keep within
// kAppendBytesMax (or a single entry) fits into one frame.
void EncodeMessage(const Message& message, std::string* out);
// False when undecodable; *message is then unspecified.
bool DecodeMessage(std::string_view payload, Message* message);

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_WIRE_CODEC_H_
