// CallHistory compares the results that callers get with the committed log. It
// replays the calls of each committed Save on its own copy of the record.
//   effect_once              no call is committed twice
//   no_effect_if_refused     a call with a definite error has no effect
//   acknowledged_is_durable  a write succeeds only after it is committed
//   actor_linearizable       records and responses equal those of the replay,
//                            and a read sees all that was committed before it
//   in_order                 a caller's successful writes to one key take
//                            effect in the order in which it issued them
//   at_most_once             a write to a volatile actor never runs twice
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_CALL_HISTORY_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_CALL_HISTORY_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/base/fields.h"
#include "registry/calls/calls_codec.h"
#include "registry/protocol/command.h"
#include "registry/state/state_machine.h"
#include "sim/checkers/log/violation.h"

namespace raregistry::sim {

struct ActorCallCounts {
  uint64_t durable_writes = 0;
  uint64_t durable_reads = 0;
  uint64_t volatile_writes = 0;
  uint64_t checkpoints = 0;
  uint64_t retried = 0;
  uint64_t handled_again = 0;
  uint64_t rejected = 0;
  uint64_t refused = 0;
  uint64_t unknown = 0;
  uint64_t committed_after_unknown = 0;
  RAREGISTRY_FIELDS(durable_writes, durable_reads, volatile_writes, checkpoints,
                    retried, handled_again, rejected, refused, unknown,
                    committed_after_unknown)
};

class CallHistory {
 public:
  struct Target {
    const std::string& type;
    const std::string& key;
    const std::string& method;
    const std::vector<std::string>& summaries;  // of each version of the state
  };

  explicit CallHistory(Violations* violations) : violations_(violations) {}

  // Returns the call's number, which is also the text of its request.
  uint64_t Begin(const std::string& caller, const std::string& type,
                 const std::string& key, const std::string& method);
  // Returns the same number for equal subscriptions. It must have no effect.
  uint64_t RequestOfWatch(const std::string& type, const std::string& key,
                          const std::string& method, uint64_t variant);
  Target TargetOf(uint64_t number) const;
  size_t VersionOf(const std::string& type, const std::string& key) {
    return ObjectOf(type, key)->summaries.size() - 1;
  }
  void OnAttempt(const registry::CallRequest& request);
  // A handler has run, and has left this state.
  void OnHandled(uint64_t number, const std::string& state);
  // The cluster has accepted `save`, and the record is now `stored`.
  void OnSaved(const registry::SaveRecord& save, const std::string& stored);
  // Instead of OnSaved, for a save that undoes earlier calls.
  void OnRestored(const registry::SaveRecord& save);
  // Call this before OnSaved. MessageRules checks that it happens once.
  void OnMessageDone(uint64_t number);
  // Returns the numbers of the calls that take effect in `save`.
  std::vector<uint64_t> CallsOf(const registry::SaveRecord& save) const;
  const std::string& MethodOf(uint64_t number) const {
    return calls_.at(number).method;
  }
  void OnResult(uint64_t number, registry::Error error,
                const std::string& text);
  // Continues from the records of a recovered cluster.
  void OnRecovery(const registry::StateMachine& state);

  const ActorCallCounts& counts() const { return counts_; }

 private:
  struct Object {
    std::string state;
    std::vector<std::string> summaries;  // one for each version of the state
    // For each caller, the version that each of its successful writes created.
    std::map<std::string, std::map<uint64_t, size_t>> acknowledged;
  };
  struct Call {
    std::string caller;
    std::string type;
    std::string key;
    std::string method;
    Object* object = nullptr;
    size_t version_at_start = 0;
    std::optional<size_t> version;  // that its effect created
    std::optional<registry::Error> result;
    bool handled = false;
  };

  Object* ObjectOf(const std::string& type, const std::string& key);
  void Commit(uint64_t number);
  void CheckRead(uint64_t number, const std::string& response);
  void CheckWrite(uint64_t number, const std::string& response);
  void CheckRefusal(uint64_t number);
  void Fail(std::string_view checker, uint64_t number, const std::string& text);

  Violations* const violations_;
  std::map<std::pair<std::string, std::string>, Object> objects_;
  std::map<uint64_t, Call> calls_;
  // The numbers of the calls to durable actors.
  std::map<std::pair<registry::SessionId, registry::Sequence>, uint64_t>
      numbers_;
  std::map<std::string, uint64_t> watch_requests_;
  ActorCallCounts counts_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_CALL_HISTORY_H_
