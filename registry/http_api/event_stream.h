// EventStreamExchange: GET /v1/changes/REGISTRY as Server-Sent Events.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_EVENT_STREAM_H_
#define RAREGISTRY_REGISTRY_HTTP_API_EVENT_STREAM_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "raft/base/types.h"
#include "registry/http_api/change_cursor.h"
#include "registry/http_api/read_exchange.h"

namespace raregistry::registry {

// A stream sends something this often, or proxies take it for dead.
inline constexpr raft::Duration kStreamKeepAlive = raft::Millis(10'000);
inline constexpr std::string_view kKeepAliveComment = ": nothing new\n";

// The `id` of every event from the start of a list until its `complete`.
inline constexpr std::string_view kListEventId = "list";

// The stream sends the registrations, `complete`, and then each change. Its
// events add up to the state: applied in order, none is repeated or refers to
// an unknown registration.
//
// The pages of a list are read at different revisions. So before the stream
// sends a page, it sends the changes of earlier pages up to that page's
// revision. Afterwards the reader has everything up to the end of the page, as
// it was at that one revision. The stream keeps at most one page in memory.
class EventStreamExchange final : public ReadExchange {
 public:
  struct NewReader {};
  struct InterruptedList {};  // its last id is kListEventId
  using Start = std::variant<NewReader, InterruptedList, ChangeCursor>;

  // A `page_size` of 0 is the default.
  EventStreamExchange(ReadQuery query, const Start& start, uint32_t page_size);

  std::optional<HttpResponse> Take(const CallResult& result,
                                   raft::Time now) override;
  bool waited() const override { return true; }
  size_t kept_bytes() const override { return BytesOfPage(page_); }
  bool streams() const override { return true; }
  std::string TakeParts() override { return std::exchange(events_, {}); }

 private:
  // What the running call is for.
  enum class Phase : uint8_t {
    kProbing,     // whether the cluster has reached the reader's cursor
    kListing,     // the next page
    kCatchingUp,  // the changes up to the revision of page_
    kFollowing,   // the changes after `complete`
  };

  std::optional<HttpResponse> OnReply(const ReadReply& reply,
                                      raft::Time now) override;
  void OnProbe(const ReadReply& reply);
  void OnPage(const ReadReply& reply);
  void OnCatchUp(const ReadReply& reply);
  void OnChanges(const ReadReply& reply);

  void Reset(ReloadCause cause = ReloadCause::kUnknown);
  void ReadPage();
  void CatchUp();
  void SendPage();
  void Follow();
  // An empty `id` or `name` is left out.
  void SendEvent(std::string_view id, std::string_view name,
                 std::string_view data);
  void SendChange(std::string_view id, const RegistrationChange& change,
                  const SessionIdentities& identities);
  void SendSignal(std::string_view id, std::string_view name,
                  ReloadCause cause = ReloadCause::kUnknown);

  const uint32_t page_size_;
  Phase phase_ = Phase::kProbing;
  ChangeCursor cursor_;
  // While listing: the end of the last page that was sent.
  std::optional<Place> listed_through_;
  ReadReply page_;  // read, but not sent yet
  raft::Duration catch_up_wait_;
  std::string events_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_EVENT_STREAM_H_
