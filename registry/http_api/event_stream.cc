#include "registry/http_api/event_stream.h"

#include <algorithm>

#include "registry/text/entries.h"
#include "registry/text/json.h"

namespace raregistry::registry {
namespace {

// Bounds of the pause before a node that lags behind a page is asked again.
constexpr raft::Duration kCatchUpWaitMin = raft::Millis(10);
constexpr raft::Duration kCatchUpWaitMax = raft::Millis(1'000);

}  // namespace

EventStreamExchange::EventStreamExchange(ReadQuery query, const Start& start,
                                         uint32_t page_size)
    : ReadExchange(std::move(query)), page_size_(page_size) {
  if (const auto* cursor = std::get_if<ChangeCursor>(&start)) {
    cursor_ = *cursor;
    Read(CurrentRevisionProbe(this->query()), Freshness());
  } else if (std::holds_alternative<InterruptedList>(start)) {
    Reset();
  } else {
    ReadPage();
  }
}

std::optional<HttpResponse> EventStreamExchange::Take(const CallResult& result,
                                                      raft::Time now) {
  if (ErrorOf(result) == Error::kPermissionDenied) SendSignal("", "denied");
  return ReadExchange::Take(result, now);
}

std::optional<HttpResponse> EventStreamExchange::OnReply(const ReadReply& reply,
                                                         raft::Time) {
  if (reply.error == Error::kCompacted) {
    Reset(reply.reload);
    return std::nullopt;
  }
  // A registry that does not exist yet is empty.
  if (reply.error != Error::kOk && !IsMissingRegistry(reply)) {
    return RespondWithError(reply);
  }
  switch (phase_) {
    case Phase::kProbing:
      OnProbe(reply);
      break;
    case Phase::kListing:
      OnPage(reply);
      break;
    case Phase::kCatchingUp:
      OnCatchUp(reply);
      break;
    case Phase::kFollowing:
      OnChanges(reply);
      break;
  }
  return std::nullopt;
}

void EventStreamExchange::OnProbe(const ReadReply& reply) {
  if (reply.revision < cursor_.after) return Reset();
  Follow();
}

void EventStreamExchange::OnPage(const ReadReply& reply) {
  const bool first = !listed_through_.has_value();
  // Only a cluster that was formatted again goes back.
  if (!first && reply.revision < cursor_.after) return Reset();
  page_ = reply;
  if (first || page_.revision == cursor_.after) return SendPage();
  catch_up_wait_ = raft::Duration(0);
  CatchUp();
}

// A change beyond the pages that were sent is in page_ or in a later page. A
// change after the revision of page_ is read again later.
void EventStreamExchange::OnCatchUp(const ReadReply& reply) {
  for (size_t i = 0; i < reply.changes.size(); ++i) {
    const RegistrationChange& change = reply.changes[i];
    if (change.revision > page_.revision) return SendPage();
    if (Place{change.key, change.registration.revision} <= listed_through_) {
      SendChange(kListEventId, change, reply.identities);
    }
    cursor_.Pass(reply, i);
  }
  if (reply.changes.empty()) {
    cursor_.PassEmpty(reply);
    if (catch_up_wait_ == kCatchUpWaitMax) events_ += kKeepAliveComment;
    catch_up_wait_ = std::clamp(raft::Duration(2 * catch_up_wait_.value()),
                                kCatchUpWaitMin, kCatchUpWaitMax);
  }
  if (cursor_.after >= page_.revision) return SendPage();
  CatchUp();
}

void EventStreamExchange::OnChanges(const ReadReply& reply) {
  for (size_t i = 0; i < reply.changes.size(); ++i) {
    cursor_.Pass(reply, i);
    SendChange(cursor_.ToString(), reply.changes[i], reply.identities);
  }
  if (reply.changes.empty()) {
    cursor_.PassEmpty(reply);
    events_ += kKeepAliveComment;
    events_ += "id: " + cursor_.ToString() + "\n\n";
  }
  Follow();
}

// The reset itself changes the reader's id:
//   the reader clears its copy, and the connection breaks
//   with its old id, a node with a longer history would send it no list
void EventStreamExchange::Reset(ReloadCause cause) {
  SendSignal(kListEventId, "reset", cause);
  listed_through_.reset();
  page_ = {};
  ReadPage();
}

void EventStreamExchange::ReadPage() {
  phase_ = Phase::kListing;
  // The first page is as fresh as the reader demands, and no later one is
  // older.
  Read(List{.registry = query().registry,
            .range = query().range(),
            .after = listed_through_,
            .limit = page_size_},
       listed_through_.has_value() ? Freshness{.at_least = cursor_.after}
                                   : query().freshness);
}

void EventStreamExchange::CatchUp() {
  phase_ = Phase::kCatchingUp;
  Read(cursor_.Next(query(), catch_up_wait_), Freshness());
}

void EventStreamExchange::SendPage() {
  const ReadReply page = std::exchange(page_, {});
  for (size_t i = 0; i < page.registrations.size(); ++i) {
    SendChange(kListEventId,
               {.revision = page.registrations[i].revision,
                .key = page.keys[i],
                .registration = page.registrations[i]},
               page.identities);
  }
  cursor_ = {.after = page.revision};
  if (page.more) {
    listed_through_ = LastPlaceOf(page);
    return ReadPage();
  }
  JsonWriter json;
  WriteListComplete(page.revision, &json);
  const std::string data = json.Take();
  SendEvent(cursor_.ToString(), "", data);
  SendEvent(cursor_.ToString(), "complete", data);
  Follow();
}

void EventStreamExchange::Follow() {
  phase_ = Phase::kFollowing;
  Read(cursor_.Next(query(), kStreamKeepAlive), Freshness());
}

void EventStreamExchange::SendEvent(std::string_view id, std::string_view name,
                                    std::string_view data) {
  if (!id.empty()) events_.append("id: ").append(id).append("\n");
  if (!name.empty()) events_.append("event: ").append(name).append("\n");
  events_.append("data: ").append(data).append("\n\n");
}

void EventStreamExchange::SendChange(std::string_view id,
                                     const RegistrationChange& change,
                                     const SessionIdentities& identities) {
  JsonWriter json;
  Write(change, &json, identities);
  SendEvent(id, "", json.Take());
}

// A browser passes a named event only to the listeners for that name, and an
// unnamed one only to `onmessage` and its like. So a signal is sent both ways.
void EventStreamExchange::SendSignal(std::string_view id, std::string_view name,
                                     ReloadCause cause) {
  JsonWriter json;
  json.BeginObject().Key("event").Text(name);
  if (cause != ReloadCause::kUnknown) json.Key("cause").Text(ToString(cause));
  json.EndObject();
  const std::string data = json.Take();
  SendEvent(id, name, data);
  SendEvent(id, "", data);
}

}  // namespace raregistry::registry
