#include "net/library/detail_text.h"

#include "absl/strings/str_replace.h"
#include "registry/calls/calls.h"
#include "registry/protocol/accounts.h"
#include "registry/text/plain_detail.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

std::string RewordConnectionProblems(std::string_view detail) {
  return absl::StrReplaceAll(
      std::string{detail},
      {{"no answer before the deadline", "the request timed out"},
       {"last seen: ", "last error: "},
       {"before that: ", "earlier error: "},
       {" is where members talk with each other; clients use the second "
        "address of a member in `cluster`",
        " is a peer address; use the node's client address, which follows "
        "the slash in `cluster`"},
       {" belongs to another cluster than the other endpoints",
        " belongs to a different cluster than the other endpoints"},
       {"what answers at ", "the service at "},
       {" is no member of a registry",
        " is not the client port of a RaRegistry node"},
       {"others could hear the secret on the way to ",
        "the secret would be sent unencrypted to "},
       {"RAREGISTRY_PLAINTEXT=1 if nobody can",
        "RAREGISTRY_PLAINTEXT=1 if the network is private"},
       {" runs a release that is too old for this",
        " runs a release that does not support this request"},
       {" gave an answer to another question",
        " sent a response that does not match the request"},
       {" knows no leader", " does not know of a leader"},
       {" reaches no majority", " cannot reach a majority of the voters"},
       {" does not answer", " does not respond"},
       {" answered ", " responded with "}});
}

std::string RewordRefusals(std::string_view detail) {
  return absl::StrReplaceAll(
      std::string{detail},
      {{"the deadline had passed at the start",
        "the timeout expired before the request was sent"},
       {"too many calls wait in this client",
        "this client has too many pending requests"},
       {"the answer is forgotten",
        "the cluster no longer has the result of the request"},
       {"the answer exceeds a frame", "the response is too large"},
       {"the leader's disk is full, or a member's memory",
        "the leader's disk or a member's memory is full"},
       {"the log waits for room on the disk",
        "the disk has no space for the Raft log"},
       {"(a new leader)", "(a new leader is taking over)"},
       {"leadership lost", "the leader changed during the request"},
       {"the session is no more", "the session has expired"},
       {"the cluster opened no session", "a session could not be opened"},
       {"an earlier command for this name has no answer yet",
        "an earlier request for this name is still pending"},
       {"the server that this program had under this name still runs",
        "this program's previous server under this name still runs"},
       {std::string{registry::kServerIsFull},
        "the server's message queue is full"},
       {std::string{registry::kNoTime},
        "the timeout expired before the message was sent"},
       {std::string{registry::kProgramEnds}, "the Client is being destroyed"},
       {"its server has not replied in time",
        "the server did not reply in time"},
       {"its server", "the server"}});
}

// The reasons that this library itself sends in place of a server's text.
std::string RewordServerText(std::string_view text) {
  if (text == "it gave no reply") {
    return "it destroyed the Reply without calling it";
  }
  if (text == "it threw something that is no std::exception") {
    return "it threw an exception that is not a std::exception";
  }
  return std::string{text};
}

}  // namespace

std::string DisplayedDenial(std::string_view detail) {
  std::string text;
  if (detail.starts_with(registry::kWithoutSecret)) {
    detail.remove_prefix(registry::kWithoutSecret.size());
    text = "this client sent no secret; ";
  }
  if (detail == "needs a right, has none") {
    return text + "the account has no permissions";
  }
  if (detail.starts_with("needs ")) text += "the account ";
  constexpr std::string_view kNone = ", has no right there";
  if (!detail.ends_with(kNone)) return text + std::string{detail};
  detail.remove_suffix(kNone.size());
  return text + std::string{detail} + ", but has no permission there";
}

std::string DisplayedDetail(std::string_view detail) {
  if (detail.starts_with(registry::kServerFailed)) {
    detail.remove_prefix(registry::kServerFailed.size());
    return "the server failed: " + RewordServerText(detail);
  }
  if (detail.starts_with(registry::kServerRefused)) {
    detail.remove_prefix(registry::kServerRefused.size());
    return "the server refused the message: " + std::string{detail};
  }
  if (detail == "a new leader") return "a new leader is taking over";
  return RewordRefusals(
      RewordConnectionProblems(registry::PlainShortage(detail)));
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
