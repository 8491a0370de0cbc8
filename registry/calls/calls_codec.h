// The messages of calls between programs, and their encoding as frame payloads
// (raft/wire/frame.h).
#ifndef RAREGISTRY_REGISTRY_CALLS_CALLS_CODEC_H_
#define RAREGISTRY_REGISTRY_CALLS_CALLS_CODEC_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "raft/base/disk.h"
#include "raft/base/fields.h"
#include "raft/base/types.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

// FORMAT: "RARC". It differs from the members' magic number, so members and
// programs reject each other's hello.
inline constexpr uint32_t kCallsMagic = 0x43524152;
inline constexpr uint32_t kCallsVersion = 1;
// A program with this `version_max` echoes probes at once (PacedStream).
inline constexpr uint32_t kEchoingCallsVersion = 2;
// The size limit of a message or a reply, so that each fits into one frame.
inline constexpr size_t kMessageBytesMax = 1'000'000;

struct CallsHello {
  static constexpr std::string_view kName = "CallsHello";
  uint32_t version_min = kCallsVersion;
  uint32_t version_max = kCallsVersion;
  raft::ClusterId cluster;
  // Identifies this run of the dialing program, and counts its connections.
  // The accepting program sends its actor host identity, if it has one.
  std::string program;
  uint64_t connection = 0;
  std::string source = {};  // from a host; see Transport::SourceOf
  bool operator==(const CallsHello&) const = default;
  RAREGISTRY_FIELDS(version_min, version_max, cluster, program, connection)
};

// Marks a read of a subscription. While the response has `digest`, the host
// holds the request for up to `wait`. Library 1.4 ignores these fields.
struct PollHeader {
  uint64_t digest = 0;  // see DigestOfResponse; 0 matches no response
  raft::Duration wait;
  bool operator==(const PollHeader&) const = default;
  RAREGISTRY_FIELDS(digest, wait)
};

// The additional fields of a request to an actor or to a host of actors.
struct ActorHeader {
  // If not empty, the request asks the addressed host to activate this key.
  // Then `method` is that of the first waiting call, and `retry` says that all
  // hosts have refused. With `poll`, a subscriber has found no room.
  std::string activate;
  std::string method;
  bool retry = false;  // an earlier attempt may have run
  raft::Duration timeout;
  raft::FoundingId founding;
  // These identify the call in all of its attempts.
  SessionId session;
  uint32_t slot = 0;
  Sequence sequence;
  // The caller begins a new round for a key after it has seen the end of all
  // earlier attempts. After one refusal, a host refuses the rest of the round.
  uint64_t round = 0;
  bool nested = false;  // a handler waits for this call or a later one
  std::optional<PollHeader> poll = std::nullopt;
  bool operator==(const ActorHeader&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("activate", activate), f("method", method), f("retry", retry),
        f("timeout", timeout), f("founding", founding), f("session", session),
        f("slot", slot), f("sequence", sequence), f("round", round),
        f("nested", nested);
    if (poll.has_value()) f("poll", poll);
  }
};

struct CallRequest {
  static constexpr std::string_view kName = "CallRequest";
  uint64_t id = 0;  // unique on its connection
  Pid process;
  std::string text;
  std::optional<ActorHeader> actor = std::nullopt;
  // How long the caller of a server waits. With 0, the message never expires.
  raft::Duration timeout = {};
  bool operator==(const CallRequest&) const = default;
  RAREGISTRY_FIELDS(id, process, text, actor)
};

// FORMAT.
enum class CallOutcome : uint8_t {
  kReplied = 1,
  kFailed = 2,  // the server threw: done, or partly, or not
  // The message has not begun and never will, because the process accepts no
  // more. Later messages on this connection are refused too, in order, and
  // earlier ones have begun.
  kNoProcess = 3,
  kFull = 4,  // not begun: too many messages wait for this process
  // Sent with id 0 before the program exits. No unanswered message on this
  // connection has begun, and none will.
  kClosing = 5,
  // Only a request with an ActorHeader gets the following outcomes.
  kRejected = 6,  // the call failed, and none of its attempts has an effect
  kRetry = 7,  // the activation has ended, and this attempt may have committed
  kUnchanged = 8,  // only for a poll, whose wait has ended
};

// FORMAT: the digest of a kReplied or kRejected response. It is never 0.
uint64_t DigestOfResponse(bool rejected, std::string_view text);

// No request has this id. A response with it only shows that a large message is
// advancing, and callers of every release take it as a sign of life.
inline constexpr uint64_t kProgressId = UINT64_MAX;
// The ids of PacedStream's probes and their echoes. A caller's probe is a
// request. A host's probe is a response, and its echo is a request.
inline constexpr uint64_t kCallerProbeId = UINT64_MAX - 1;
inline constexpr uint64_t kHostProbeId = UINT64_MAX - 2;
// A smaller message fits into one packet.
inline constexpr size_t kLargeMessageBytes = 1 << 10;

struct CallResponse {
  static constexpr std::string_view kName = "CallResponse";
  uint64_t id = 0;
  CallOutcome outcome = CallOutcome::kReplied;
  std::string text;
  bool operator==(const CallResponse&) const = default;
  RAREGISTRY_FIELDS(id, outcome, text)
};

std::string EncodeCallsHello(const CallsHello& hello);
// The result reuses the memory of `buffer`.
std::string EncodeCallRequest(CallRequest request, std::string buffer = {});
std::string EncodeCallResponse(CallResponse response);

// These return false for invalid bytes, after which the connection should be
// closed. They never crash, whatever the input.
bool DecodeCallsHello(std::string_view bytes, CallsHello* hello);
bool DecodeCallRequest(std::string_view bytes, CallRequest* request);
bool DecodeCallResponse(std::string_view bytes, CallResponse* response);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CALLS_CALLS_CODEC_H_
