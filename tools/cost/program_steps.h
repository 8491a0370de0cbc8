// The steps that the rows for a Program consist of. A step that returns a
// number returns the ID of what it has started.
#ifndef RAREGISTRY_TOOLS_COST_PROGRAM_STEPS_H_
#define RAREGISTRY_TOOLS_COST_PROGRAM_STEPS_H_

#include <cstdint>
#include <string>

#include "tools/cost/program_rows.h"

namespace raregistry::cost::steps {

// The actor types of the two programs, and the keys of their servers.
inline constexpr const char* kOwn = "own";
inline constexpr const char* kPeer = "peer";

raft::Time Deadline(const Scene& scene);  // beyond the end of any row

// These return at once.
uint64_t StartHold(Scene* scene, App* app, const std::string& key,
                   registry::HoldName how = {});
uint64_t StartView(Scene* scene, registry::KeyRange range,
                   registry::WatchNames how = {});
uint64_t StartMonitor(Scene* scene, const std::string& key,
                      registry::Revision token);
// Calls an actor, or a server if `type` is empty.
uint64_t StartCall(Scene* scene, App* app, const std::string& type,
                   const std::string& key, const std::string& text = "");
uint64_t StartSubscription(Scene* scene, App* app, const std::string& type,
                           const std::string& key);

// These wait for success.
registry::NameHeld Hold(Scene* scene, App* app, const std::string& key,
                        registry::HoldName how = {});
void Call(Scene* scene, App* app, const std::string& type,
          const std::string& key);
uint64_t HostType(Scene* scene, App* app, const std::string& type);
void Drain(App* app, uint64_t host);
void AwaitChange(App* app, uint64_t subscription);
void AwaitReply(App* app, uint64_t message);
void AwaitResult(Scene* scene, uint64_t question);
void List(Scene* scene, const std::string& prefix);
// The writer registers or removes a name.
registry::Revision Write(Scene* scene, const std::string& key);
void Remove(Scene* scene, const std::string& key);

}  // namespace raregistry::cost::steps

#endif  // RAREGISTRY_TOOLS_COST_PROGRAM_STEPS_H_
