#include "sim/clients/program_steps.h"

#include <string>
#include <type_traits>
#include <variant>
#include <vector>

#include "raft/base/digest.h"

namespace raregistry::sim {
namespace {

// An event or effect with its name, and its fields if its type lists them.
template <typename Variant>
struct Listed {
  template <typename F>
  void Fields(F&& f) const {
    std::visit(
        [&f](const auto& one) {
          using T = std::remove_cvref_t<decltype(one)>;
          f("type", T::kName);
          if constexpr (raft::HasFields<T>) one.Fields(f);
        },
        *value);
  }
  const Variant* value;
};

template <typename... Wanted, typename Variant>
void NarrateIf(const ClientContext& context, Process process,
               const Variant& value) {
  if ((std::holds_alternative<Wanted>(value) || ...)) {
    context.Narrate(process, raft::Describe(Listed<Variant>{&value}));
  }
}

}  // namespace

void RecordProgramStep(const ClientContext& context, Process process,
                       uint64_t life, const registry::ProgramEvent& event,
                       const registry::ProgramEffects& effects) {
  std::vector<Listed<registry::ProgramEffect>> listed;
  listed.reserve(effects.size());
  for (const registry::ProgramEffect& effect : effects) {
    listed.push_back({&effect});
  }
  context.trail->OnStep(context.scheduler->now(), process,
                        Listed<registry::ProgramEvent>{&event}, listed,
                        [life] { return "life " + std::to_string(life); });
  if (!context.narrator) return;
  NarrateIf<registry::HoldName, registry::UpdateName, registry::ReleaseName,
            registry::AskAboutName, registry::StartMessage,
            registry::ConfirmUpdate, registry::EndProgram, registry::HostActors,
            registry::DrainActors, registry::BatchRun, registry::StopRun,
            registry::ActorLinkEvent, registry::SaveOwnRecord>(context, process,
                                                               event);
  for (const registry::ProgramEffect& effect : effects) {
    NarrateIf<registry::NameHeld, registry::NameLost, registry::MessageDone,
              registry::ActorHostChanged, registry::RunBatch, registry::RunStop,
              registry::SendActorRequest, registry::ActorReport>(
        context, process, effect);
  }
}

}  // namespace raregistry::sim
