#include "registry/http_api/subscription_streams.h"

#include <string_view>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "registry/http_api/event_stream.h"
#include "registry/text/json.h"

namespace raregistry::registry {
namespace {

std::string ServerSentEvent(const std::string& name, const std::string& data) {
  return absl::StrCat(name.empty() ? "" : "event: " + name + "\n",
                      "data: ", absl::StrReplaceAll(data, {{"\n", "\ndata: "}}),
                      "\n\n");
}

std::string ProblemEvent(const std::string& name, const HttpResponse& problem) {
  return ServerSentEvent(name,
                         std::string(absl::StripSuffix(problem.body, "\n")));
}

}  // namespace

// The format can carry only UTF-8, and turns a carriage return into a newline.
SubscriptionEvent::SubscriptionEvent(const SubscriptionChanged& changed)
    : last(changed.kind == SubscriptionChanged::Kind::kEnded) {
  const MessageDone& result = changed.result;
  if (result.from_handler) {
    bytes = ProblemEvent("refusal", HandlerRefusal(result.text));
  } else if (result.error != Error::kOk) {
    refusal = ActorErrorResponse(result.error, result.text);
    bytes = ProblemEvent(last ? "end" : "waiting", refusal);
  } else if (IsValidUtf8(result.text) && !result.text.contains('\r')) {
    bytes = ServerSentEvent("", result.text);
  } else {
    bytes = ServerSentEvent("base64", absl::Base64Escape(result.text));
  }
}

void SubscriptionStreams::OnEvent(HttpRequestId id, Event event,
                                  raft::Time now) {
  const auto found = streams_.find(id);
  if (found == streams_.end()) return;
  Stream& stream = found->second;
  // Clients retry a 503, which would crash further hosts.
  if (!stream.begun && event->last && event->refusal.status != 503) {
    effects_.emplace_back(SendResponse{id, event->refusal});
    return Remove(id);
  }
  if (!std::exchange(stream.begun, true)) {
    effects_.emplace_back(BeginEventStream(id));
    CheckAt(id, &stream, now + kStreamKeepAlive);
  }
  if (stream.paused && !event->last) {
    stream.unsent = std::move(event);
    return;
  }
  stream.last_sent = now;
  effects_.emplace_back(SendStreamPart{id, event->bytes});
  if (!event->last) return;
  effects_.emplace_back(EndStream{id});
  Remove(id);
}

void SubscriptionStreams::SetPaused(HttpRequestId id, bool paused,
                                    raft::Time now) {
  const auto found = streams_.find(id);
  if (found == streams_.end()) return;
  Stream& stream = found->second;
  stream.paused = paused;
  if (paused || stream.unsent == nullptr) return;
  OnEvent(id, std::exchange(stream.unsent, nullptr), now);
}

void SubscriptionStreams::Remove(HttpRequestId id) {
  const auto node = streams_.extract(id);
  if (!node.empty()) checks_.erase({node.mapped().check, id});
}

void SubscriptionStreams::CheckAt(HttpRequestId id, Stream* stream,
                                  raft::Time time) {
  checks_.erase({std::exchange(stream->check, time), id});
  checks_.emplace(time, id);
}

// Only a write shows that a reader has gone.
void SubscriptionStreams::OnTime(raft::Time now) {
  while (NextDeadline() <= now) {
    const HttpRequestId id = checks_.begin()->second;
    Stream& stream = streams_.at(id);
    if (stream.last_sent + kStreamKeepAlive <= now) {
      stream.last_sent = now;
      if (!stream.paused) {
        effects_.emplace_back(
            SendStreamPart{id, std::string(kKeepAliveComment)});
      }
    }
    CheckAt(id, &stream, stream.last_sent + kStreamKeepAlive);
  }
}

}  // namespace raregistry::registry
