// HostEntry keeps one host registered in the list of its type's hosts. It sends
// one request at a time: it checks the cluster version, creates both
// registries, publishes the program's address, and registers the entry.
#ifndef RAREGISTRY_REGISTRY_ACTORS_HOST_ENTRY_H_
#define RAREGISTRY_REGISTRY_ACTORS_HOST_ENTRY_H_

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "registry/actors/actor_environment.h"
#include "registry/actors/host_list.h"

namespace raregistry::registry {

class HostEntry {
 public:
  explicit HostEntry(const HostActors& settings)
      : host_(settings.host),
        type_(settings.type),
        marks_(HostMarks(settings.durable, settings.methods) +
               std::string(settings.delivery_threads > 0 ? kMessagesMark : "")),
        durable_(settings.durable),
        without_node_(settings.without_node),
        checks_version_(settings.durable) {}

  // Sends the next request, if one is due.
  void Advance(ActorEnvironment* env);
  void OnResponse(const CallResult& result, ActorEnvironment* env);
  // An operator has removed the entry, or dropped a registry.
  void OnEntryMissing() { process_ = Pid(); }
  void OnRegistryMissing() {
    if (registries_ == 2) registries_ = 0;
  }
  // The cluster may have been restored from a backup of an older version.
  void OnClusterReplaced() {
    checks_version_ = durable_;
    old_versions_ = 0;
  }
  void SetHealth(HostHealth health) { health_ = health; }
  HostHealth health() const { return health_; }
  // Removes the entry for good.
  void Withdraw() { withdrawn_ = true; }
  raft::Time NextDeadline() const { return retry_at_; }

  const Pid& process() const { return process_; }  // default: not registered
  // Whether the host can activate actors now.
  bool IsReady(const ActorEnvironment& env) const;
  bool withdrawn() const { return withdrawn_; }
  bool removed() const { return withdrawn_ && !pending_.has_value(); }
  const Failure& trouble() const { return trouble_; }

 private:
  enum class Step : uint8_t { kVersion, kCreate, kPublish, kRegister, kRemove };
  struct Publication {
    SessionId session;
    std::string address;
  };

  bool IsPublished(uint32_t session, const ActorEnvironment& env) const;
  void Send(Step step, uint32_t session, CallBody body, ActorEnvironment* env);
  Failure Apply(Step step, const CallResult& result);

  ActorHostId host_;
  std::string type_;
  std::string marks_;
  HostHealth health_ = HostHealth::kHealthy;
  std::optional<HostHealth> listed_health_;
  bool durable_;
  bool without_node_;
  bool checks_version_;
  bool withdrawn_ = false;
  int registries_ = 0;  // how many of the two are known to exist
  std::array<Publication, 3> published_;
  std::pair<uint32_t, Publication> publishing_;
  Pid process_;
  uint64_t last_registered_ = 0;  // a process that may have an entry
  uint64_t replaced_ = 0;  // its entry is removed after the next one is added
  uint32_t old_versions_ = 0;  // responses with a version that is too low
  std::optional<Step> pending_;
  uint32_t failures_ = 0;
  raft::Time retry_at_ = raft::Time::Never();
  Failure trouble_ = {Error::kOk};
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_HOST_ENTRY_H_
