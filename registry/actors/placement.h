// Placement follows the host list for one registered host, and chooses the
// actors that the host hands over. It makes one pass for each change of the
// list, so an actor that returns because its preferred host is full does not
// move again.
#ifndef RAREGISTRY_REGISTRY_ACTORS_PLACEMENT_H_
#define RAREGISTRY_REGISTRY_ACTORS_PLACEMENT_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "registry/actors/actor_environment.h"
#include "registry/actors/host_list_reader.h"

namespace raregistry::registry {

class Placement {
 public:
  // Its requests carry the process number of the host's entry.
  Placement(const HostActors& settings, const Pid& entry, raft::Time now)
      : type_(settings.type),
        entry_(entry),
        rate_(settings.durable || settings.move_volatile
                  ? settings.moves_per_second
                  : 0),
        read_at_(now) {}

  enum class News : uint8_t { kNone, kListChanged, kEntryMissing };
  News OnResponse(const CallResult& result, ActorEnvironment* env);
  // Returns the activations that should stop now.
  std::vector<ActivationId> OnTick(
      const std::map<std::string, ActivationId>& active, ActorEnvironment* env);
  // Begins another pass when HostedType::confinements_ended has changed.
  void Follow(uint64_t confinements_ended, raft::Time now);
  raft::Time NextDeadline() const { return std::min(read_at_, move_at_); }

  const Pid& entry() const { return entry_; }
  const HostList& hosts() const {
    return reader_.hosts();
  }  // empty until it is read
  // Appends the next two other hosts in the list, which this host monitors.
  void AddSuccessors(const std::string& identity, HostList* successors) const;

 private:
  void Read(ActorEnvironment* env);

  std::string type_;
  Pid entry_;
  uint64_t rate_;
  raft::Time read_at_;
  HostListReader reader_;
  bool lacks_addresses_ = false;  // and has asked for changes since
  raft::Time move_at_ = raft::Time::Never();
  std::string cursor_;  // the last key that the pass has examined
  uint64_t confinements_ended_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_PLACEMENT_H_
