// Fleet simulates hosts and callers under a fault that lasts, such as overload
// or a broken host. The cluster and the network are healthy models, so that
// tests can demand throughput and isolation while the fault continues.
//
// Every run checks that no expired call starts, that calls start in order, and
// that a refused call has not run.
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_FLEET_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_FLEET_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "registry/actors/actor_runtime.h"
#include "registry/actors/host_list.h"

namespace raregistry::sim {

// A method's name is its handler's duration in milliseconds, or one of these.
inline constexpr int kHangs = 60'000;
inline constexpr int kThrows = -1;
inline constexpr int kCrashes = -2;

class Fleet {
 public:
  static constexpr int kThreads = 16;
  struct HostOptions {
    bool durable = true;
    bool cannot_start = false;
    int start_ms = 0;
    uint64_t max_active = 100'000;
    std::vector<int> methods = {1,      100,     1'000,   2'000,
                                kHangs, kThrows, kCrashes};
    uint64_t moves_per_second = 0;
  };
  struct Call {
    raft::Time deadline;
    raft::Time end;
    registry::MessageDone done = {.error = registry::Error::kConflict};
    int runs = 0;
    size_t host = 0;  // of the last run
    size_t caller = 0;
    int took_ms = 0;
  };

  explicit Fleet(size_t callers = 1,
                 const registry::ActorsOptions& options = {});
  // Returns the program's number, after it has been listed.
  size_t AddHost(const HostOptions& options);
  void Start(int key, int method, int timeout_ms = 5'000);
  struct Work {
    size_t caller = 0;
    int key = 0;
    int took_ms = 0;  // whatever the method's name says
    int method = 1;
    int timeout_ms = 5'000;
    bool nested = false;
  };
  void Start(const Work& work);
  void Run(int ms);
  void Do(size_t program, registry::ActorEvent event);
  void SetCommitTime(int ms) { commit_ms_ = ms; }
  // Lookups no longer show addresses to the callers.
  void RevokeCallers() { revoked_ = true; }

  // Counts the results since the last Mark.
  int64_t Count(registry::Error error) const;
  int activations() const { return activations_; }
  void Mark() { mark_ = now_; }
  const std::vector<Call>& calls() const { return calls_; }
  std::vector<registry::ActorReport> Reports(
      registry::ActorReport::Kind kind) const;
  registry::HostList Hosts() const;
  uint64_t Queued(size_t host) const;

 private:
  class Object;
  struct Program {
    registry::ActorRuntime runtime;
    HostOptions options;
    bool dead = false;
    std::deque<registry::RunBatch> waiting;
    std::map<registry::ActivationId, registry::RunningHandler> running;
  };

  size_t AddProgram();
  void After(int ms, size_t program, registry::ActorEvent event);
  void On(size_t program, const registry::ClusterRequest& request);
  void On(size_t program, const registry::MessageDone& done);
  void On(size_t program, const registry::AnswerMessage& answer);
  void On(size_t program, const registry::RunBatch& batch);
  void On(size_t program, const registry::RunStop& stop);
  void On(size_t program, const registry::SetActorLink& link);
  void On(size_t program, const registry::SendActorRequest& send);
  void On(size_t program, const registry::RecallBatch& recall);
  void On(size_t program, const registry::InspectHandlers& inspect);
  void On(size_t program, const registry::ActorReport& report);
  void On(size_t /*program*/, const registry::ActorHostChanged& /*changed*/) {}
  void On(size_t /*program*/, const registry::SubscriptionChanged& /*news*/) {}
  void Execute(size_t program, const registry::RunBatch& batch);
  void Crash(size_t program);
  registry::CommandReply Apply(size_t program,
                               const registry::Operation& command);
  registry::ReadReply Find(const std::string& key,
                           registry::Revision after = {}) const;
  registry::ReadReply Read(const registry::ReadOperation& read) const;
  void RemoveNames(const std::function<bool(const registry::Pid&)>& ended);

  const size_t callers_;  // the first programs
  const registry::ActorsOptions options_;
  raft::Time now_;
  raft::Time mark_;
  int commit_ms_ = 3;
  int activations_ = 0;
  bool revoked_ = false;
  std::multimap<raft::Time, std::function<void()>> events_;
  std::deque<Program> programs_;
  std::vector<Call> calls_;
  std::vector<registry::ActorReport> reports_;
  std::multimap<std::string, registry::Registration> names_;  // with the hosts
  registry::Revision revision_{1};
  std::vector<registry::RegistrationChange> host_changes_;
  std::map<std::pair<std::string, size_t>, uint64_t> last_started_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_FLEET_H_
