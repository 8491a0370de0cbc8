// HttpRecordRules compares the requests under /v1/records and their responses
// with the committed log. The rules, by the checker that a violation names:
//   save_is_fenced     A write commits only while its token is the holder's.
//                      Token 0 requires a free name or `force`.
//   saves_in_order     The writes of one holder commit in the order of their
//                      sequence numbers, each at most once.
//   save_is_committed  An acknowledged write committed at the given revision.
//   save_is_requested  Each commit has its own request, which is never refused.
//   record_is_current  A read or a list shows the result of the committed
//                      writes, at a revision not older than the request.
#ifndef RAREGISTRY_SIM_WORKLOADS_HTTP_RECORD_RULES_H_
#define RAREGISTRY_SIM_WORKLOADS_HTTP_RECORD_RULES_H_

#include <compare>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "raft/base/fields.h"
#include "registry/http_api/request.h"
#include "registry/http_api/response.h"
#include "sim/clients/simulated_client.h"
#include "sim/workloads/http/http_network.h"
#include "sim/workloads/http/name_history.h"

namespace raregistry::sim {

// Only RecordWorkload uses this registry.
inline constexpr char kCheckpoints[] = "checkpoints";

struct HttpRecordCounts {
  uint64_t holder_writes = 0;
  uint64_t free_writes = 0;
  uint64_t forced_writes = 0;
  uint64_t deletes = 0;
  uint64_t duplicates = 0;
  uint64_t refused_as_replaced = 0;
  uint64_t refused_as_late = 0;
  uint64_t refused_as_held = 0;
  uint64_t unknown = 0;
  uint64_t reads = 0;
  uint64_t reads_missing = 0;
  uint64_t lists = 0;
  RAREGISTRY_FIELDS(holder_writes, free_writes, forced_writes, deletes,
                    duplicates, refused_as_replaced, refused_as_late,
                    refused_as_held, unknown, reads, reads_missing, lists)
};

class HttpRecordRules {
 public:
  // All attempts of a write have the same fields.
  struct Write {
    std::string key;
    std::string value;  // Empty for a DELETE.
    uint64_t token = 0;
    uint64_t sequence = 0;
    auto operator<=>(const Write&) const = default;
    RAREGISTRY_FIELDS(key, value, token, sequence)
  };

  explicit HttpRecordRules(Violations* violations) : violations_(violations) {}

  // Calls OnCommit if the command has written a record of kCheckpoints.
  void OnApply(registry::Revision revision, const registry::Command& command,
               const registry::CommandReply& reply,
               const registry::StateMachine& state, const NameHistory& names);
  void OnRecovery(const registry::StateMachine& state);
  // `holder_token` is 0 if the name is free.
  void OnCommit(uint64_t revision, const Write& write, uint64_t holder_token);
  void OnRequest(HttpConnection connection,
                 const registry::HttpRequest& request,
                 const registry::HttpTarget& target);
  // Returns false if OnRequest has not seen the request.
  bool OnResponse(HttpConnection connection,
                  const registry::HttpResponse& response);

  const HttpRecordCounts& counts() const { return counts_; }

 private:
  struct Request {
    std::string text;
    bool reads = false;
    Write write;  // A read has only the key, and a list has no key.
    uint64_t last_commit = 0;  // When the request arrived.
  };
  struct Attempts {
    uint64_t not_refused = 0;
    std::set<uint64_t> commits;
  };
  struct Content {
    std::string value;
    uint64_t modified = 0;
    bool operator==(const Content&) const = default;
  };
  using Records = std::map<std::string, Content>;

  void CheckWrite(const Request& request,
                  const registry::HttpResponse& response);
  void CheckRead(const Request& request,
                 const registry::HttpResponse& response);
  void CheckRequested(const Write& write);
  void Violate(std::string_view checker, std::string text);

  Violations* const violations_;
  std::map<HttpConnection, Request> requests_;
  std::map<Write, Attempts> attempts_;
  // By key and token: one log entry can grant several names.
  std::map<std::pair<std::string, uint64_t>, uint64_t> last_sequences_;
  std::map<uint64_t, Records> versions_ = {{0, Records()}};  // By revision.
  HttpRecordCounts counts_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_HTTP_RECORD_RULES_H_
