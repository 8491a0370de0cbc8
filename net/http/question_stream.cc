// Changes as server-sent events, and the ids by which a reader comes back.
#include <string>

#include "absl/strings/str_cat.h"
#include "net/http/entries.h"
#include "net/http/json.h"
#include "net/http/question.h"
#include "net/http/words.h"

namespace raregistry::net {

using registry::Error;
using registry::ReadReply;
using registry::Revision;

// A browser sends the last id that it has seen when it connects again.
HttpQuestion::Refused HttpQuestion::ReadAfter(const HttpRequest& request,
                                              const std::string& after) {
  const std::string& text = streams_ && !request.last_event_id.empty()
                                ? request.last_event_id
                                : after;
  if (text.empty()) {
    lists_ = streams_;
    if (streams_) return std::nullopt;
    return Refusal(400,
                   "after is missing: take the revision of a list or look-up");
  }
  // In a query a + has become a blank.
  const size_t plus = text.find_first_of("+ ");
  const auto revision = ParseInteger(text.substr(0, plus));
  const auto skip =
      ParseInteger(plus == text.npos ? "0" : text.substr(plus + 1));
  if (!revision.ok() || *revision < 0 || !skip.ok() || *skip < 0) {
    return Refusal(400, "after is the revision of the last answer");
  }
  after_ = Revision(static_cast<uint64_t>(*revision));
  skip_ = static_cast<uint64_t>(*skip);
  checks_after_ = true;
  return std::nullopt;
}

// What stands, `complete`, then each change. Between two answers the stream
// keeps a place, and no copy of anything.
HttpQuestion::Refused HttpQuestion::TakeStreamed(const ReadReply& reply) {
  const bool missing =
      reply.error == Error::kNotFound && reply.detail == "registry";
  if (reply.error == Error::kCompacted) {
    events_ += "event: reset\ndata: {\"event\":\"reset\"}\n\n";
    lists_ = true;
    from_.reset();
    listed_ = Revision();
  } else if (reply.error != Error::kOk && !missing) {
    if (reply.error == Error::kPermissionDenied) {
      events_ += "event: denied\ndata: {\"event\":\"denied\"}\n\n";
    }
    return ErrorAnswer(reply.error, reply.detail, bare_);
  } else if (lists_) {
    StreamPage(reply);
  } else {
    StreamChanges(reply);
  }
  Begin();
  return std::nullopt;
}

void HttpQuestion::StreamPage(const ReadReply& reply) {
  JsonWriter json;
  if (listed_ == Revision()) listed_ = reply.revision;
  for (size_t i = 0; i < reply.registrations.size(); ++i) {
    Write(registry::RegistrationChange{.revision =
                                           reply.registrations[i].revision,
                                       .key = reply.keys[i],
                                       .registration = reply.registrations[i]},
          &json);
    absl::StrAppend(&events_, "data: ", json.Take(), "\n\n");
  }
  if (reply.more) {
    from_ =
        registry::Place{reply.keys.back(), reply.registrations.back().revision};
    return;
  }
  lists_ = false;
  after_ = listed_;
  skip_ = 0;
  json.BeginObject();
  json.Key("revision").Unsigned(after_.value());
  json.Key("event").Text("complete");
  json.EndObject();
  absl::StrAppend(&events_, IdLine(), "data: ", json.Take(), "\n\n");
}

// Each change has an id of its own:
//   a session with three names ends; the connection breaks behind the second
//   with the id of the revision before, the reader would get two of them again
void HttpQuestion::StreamChanges(const ReadReply& reply) {
  const auto reach = [this](Revision revision) {
    after_ = revision;
    skip_ = 0;
  };
  JsonWriter json;
  for (size_t i = 0; i < reply.changes.size(); ++i) {
    const registry::RegistrationChange& change = reply.changes[i];
    const bool last = i + 1 == reply.changes.size();
    ++skip_;
    if (last && !reply.more) reach(reply.revision);
    if (!last && reply.changes[i + 1].revision != change.revision) {
      reach(change.revision);
    }
    Write(change, &json);
    absl::StrAppend(&events_, IdLine(), "data: ", json.Take(), "\n\n");
  }
  if (!reply.changes.empty()) return;
  if (reply.revision > after_ && skip_ == 0) reach(reply.revision);
  absl::StrAppend(&events_, ": nothing new\n", IdLine(), "\n");
}

std::string HttpQuestion::IdLine() const {
  return absl::StrCat("id: ", after_.value(),
                      skip_ == 0 ? "" : absl::StrCat("+", skip_), "\n");
}

}  // namespace raregistry::net
