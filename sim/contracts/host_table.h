// HostTable follows the actor hosts of all programs from outside, through the
// events and effects that their applications see.
#ifndef RAREGISTRY_SIM_CONTRACTS_HOST_TABLE_H_
#define RAREGISTRY_SIM_CONTRACTS_HOST_TABLE_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "registry/program/program_io.h"
#include "sim/contracts/calm.h"

namespace raregistry::sim {

class HostTable {
 public:
  struct Batch {
    std::string key;
    std::vector<std::string> methods;
    int64_t running_us = 0;  // when the host last inspected its handlers
  };
  struct Host {
    Process process = 0;
    registry::HostActors settings;
    // With tiny batches, each read may wait this long for its confirmation.
    int64_t read_delay_us = 0;
    bool accepts = false;
    Instant changed_at = {};  // of `accepts`
    bool has_room = true;     // it has fewer than `max_active` actors
    std::map<registry::ActivationId, Batch> batches = {};  // outstanding
    std::map<std::string, registry::ActivationId> last_resorts = {};  // by key

    // Whether it could take an actor of the type, and run the method.
    bool Serves(const std::string& type, const std::string& method) const;
  };
  using Hosts = std::map<std::pair<Process, registry::ActorHostId>, Host>;

  explicit HostTable(const Calm* calm) : calm_(calm) {}

  // `now` is the program's time. Returns whether a host has stopped accepting
  // actors.
  bool OnStep(Process process, const registry::ActorsOptions& options,
              raft::Time now, const registry::ProgramEvent& event,
              const registry::ProgramEffects& effects);
  // Returns whether the host has just become full.
  bool SetActive(Process process, registry::ActorHostId host, size_t actors);
  void OnExit(Process process);

  const Hosts& hosts() const { return hosts_; }
  // How long the method's handler has lately taken.
  int64_t RunTimeUs(const std::string& type, const std::string& key,
                    const std::string& method) const;
  // When the actor last had a batch, which may be now.
  Instant BusyAt(const std::string& type, const std::string& key) const;
  // When the actor last failed to load or start.
  Instant BrokenAt(const std::string& type, const std::string& key) const;
  // When all hosts had last refused an actor with this key.
  Instant RefusedAt(const std::string& key) const {
    const auto found = refused_at_.find(key);
    return found == refused_at_.end() ? Instant() : found->second;
  }
  // Whether such a refusal has put it on a host that takes no messages.
  bool IsOnLastResort(const std::string& type, const std::string& key) const;
  // When a handler of the actor last threw.
  Instant ThrewAt(const std::string& type, const std::string& key) const {
    const Actor* const actor = Find(type, key);
    return actor == nullptr ? Instant() : actor->threw_at;
  }
  // The last two times at which a host gave the actor up, the earlier first.
  std::pair<Instant, Instant> MovedAt(const std::string& type,
                                      const std::string& key) const {
    const Actor* const actor = Find(type, key);
    return actor == nullptr ? std::pair<Instant, Instant>() : actor->moved_at;
  }

 private:
  struct Actor {
    uint32_t batches = 0;
    Instant busy_at;
    Instant broken_at;
    Instant threw_at;
    std::pair<Instant, Instant> moved_at;
    std::map<std::string, int64_t> run_us;  // by method
  };
  struct Type {
    std::map<std::string, Actor> actors;
    std::map<std::string, int64_t> run_us;  // a moving average for each method
  };

  void EndLastResort(const std::string& type, const std::string& key);
  void OnHandlersSeen(Host* host, const registry::HandlersSeen& seen,
                      raft::Time now);
  void OnStop(Host* host, const registry::RunStop& stop);
  void OnBatchRun(Host* host, const registry::BatchRun& run);
  const Actor* Find(const std::string& type, const std::string& key) const;

  const Calm* const calm_;
  Hosts hosts_;
  std::map<std::string, Type> types_;
  std::map<std::string, Instant> refused_at_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CONTRACTS_HOST_TABLE_H_
