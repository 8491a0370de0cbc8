// EveryField visits all fields of a value, including those that Fields() skips
// while they are unset. It is for code that sets the fields.
#ifndef RAREGISTRY_SIM_SCENARIO_EVERY_FIELD_H_
#define RAREGISTRY_SIM_SCENARIO_EVERY_FIELD_H_

#include <string_view>

#include "registry/protocol/command.h"

namespace raregistry::sim {

// Calls f(name, field) for the same fields whatever their values are.
template <typename T, typename F>
void EveryField(const T& value, F&& f) {
  value.Fields(f);
}

// ActFor::Fields skips the guards while they are not set, so that the digests
// in traces of release 1.2 stay valid.
template <typename F>
void EveryField(const registry::ActFor& act, F&& f) {
  act.Fields([&f](std::string_view name, const auto& field) {
    if (name != "kind" && name != "fenced") f(name, field);
  });
  f("kind", act.kind);
  f("fenced", act.fenced);
}

// Likewise, for traces of release 1.3.
template <typename F>
void EveryField(const registry::SaveRecord& save, F&& f) {
  save.Fields([&f](std::string_view name, const auto& field) {
    if (name != "base" && name != "messages") f(name, field);
  });
  f("base", save.base);
  f("messages", save.messages);
}

// Likewise, for traces of release 1.4.
template <typename F>
void EveryField(const registry::ResolveMessages& resolve, F&& f) {
  f("registry", resolve.registry), f("messages", resolve.messages),
      f("discard", resolve.discard), f("reschedule", resolve.reschedule);
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_EVERY_FIELD_H_
