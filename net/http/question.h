// One GET about the registry: what the cluster is asked, as often as it takes,
// and the answer. Pure.
#ifndef RAREGISTRY_NET_HTTP_QUESTION_H_
#define RAREGISTRY_NET_HTTP_QUESTION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "net/http/answer.h"
#include "net/http/exchange.h"
#include "net/http/json.h"
#include "net/http/request.h"
#include "raft/base/types.h"
#include "registry/client/client.h"
#include "registry/protocol/command.h"

namespace raregistry::net {

class HttpQuestion : public HttpExchange {
 public:
  // Of "/v1/...". An answer: the request is refused.
  static std::variant<HttpQuestion, HttpAnswer> Of(const HttpRequest& request,
                                                   const HttpTarget& target,
                                                   raft::Time now);

  registry::CallBody next() const override { return next_; }
  raft::Duration timeout() const override;
  std::optional<HttpAnswer> Take(const registry::CallResult& result,
                                 raft::Time now) override;
  bool waited() const override {
    return wait_.has_value() || kind_ == Kind::kChanges;
  }
  // Of events.
  bool streams() const override { return streams_; }
  std::string TakeParts() override { return std::exchange(events_, {}); }

 private:
  enum class Kind : uint8_t {
    kRegistries,
    kCount,
    kLookup,
    kList,
    kChanges,
    kSessions,
    kQueue,
    kMetadata,
    kKeys,
  };
  using Refused = std::optional<HttpAnswer>;

  Refused ReadParameters(const HttpTarget& target, raft::Time now);
  Refused ReadAfter(const HttpRequest& request, const std::string& after);
  void Begin();
  void AskForChanges(registry::Revision after, raft::Time now);
  std::optional<HttpAnswer> TakeLookup(const registry::ReadReply& reply,
                                       raft::Time now);
  std::optional<HttpAnswer> TakeList(const registry::ReadReply& reply);
  std::optional<HttpAnswer> TakeChanges(const registry::ReadReply& reply,
                                        raft::Time now);
  Refused TakeStreamed(const registry::ReadReply& reply);
  void StreamPage(const registry::ReadReply& reply);
  void StreamChanges(const registry::ReadReply& reply);
  std::string IdLine() const;
  std::optional<HttpAnswer> TakeReply(const registry::ReadReply& reply,
                                      raft::Time now);
  std::optional<HttpAnswer> TakeSessions(const registry::ReadReply& reply);
  void WriteAbout(const registry::ReadReply& reply, JsonWriter* json) const;
  void AddValue(const registry::Value& value);
  HttpAnswer Values();
  std::optional<HttpAnswer> TakeKeys(const registry::ReadReply& reply);
  std::string NextPage(const registry::ReadReply& reply) const;

  Kind kind_ = Kind::kRegistries;
  std::string registry_;
  std::optional<std::string> key_;
  std::string prefix_;
  uint32_t limit_ = 0;
  std::optional<registry::Place> from_;
  std::optional<raft::Duration> wait_;
  bool gone_ = false;
  bool bare_ = false;  // output=value
  bool streams_ = false;
  registry::Freshness freshness_;
  registry::Revision after_;  // of changes
  uint64_t skip_ = 0;         // ... and so many behind it are known
  bool checks_after_ = false;
  registry::ReadRequest next_;
  raft::Time until_;

  std::optional<registry::Pid> process_;       // whose keys
  std::vector<std::string> keys_;              // so far
  std::vector<registry::Revision> revisions_;  // of their pages
  std::vector<registry::RegistrationChange>
      changes_;                                  // of a part of a revision
  std::vector<registry::SessionInfo> sessions_;  // so far
  std::string values_;
  uint64_t left_out_ = 0;
  registry::Revision listed_;  // a stream: of the first page
  bool lists_ = false;         // likewise, before `complete`
  std::string events_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_QUESTION_H_
