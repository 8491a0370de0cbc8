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

void ShowCalls(const ClientContext& context, Process process, uint64_t life,
               const registry::ProgramEvent& event,
               const registry::ProgramEffects& effects) {
  const auto id = [life](const char* kind, auto number) {
    return std::to_string(life) + kind + std::to_string(number.value());
  };
  if (const auto* call = std::get_if<registry::StartMessage>(&event)) {
    context.ShowCall(process, id("m", call->message),
                     "call " + std::to_string(call->message.value()) + ": " +
                         call->method.value_or("server") + " " +
                         call->registry + "/" + call->key);
  } else if (const auto* hold = std::get_if<registry::HoldName>(&event)) {
    context.ShowCall(
        process, id("h", hold->held),
        (hold->lock ? "lock " : "hold ") + hold->registry + "/" + hold->key);
  } else if (const auto* release = std::get_if<registry::ReleaseName>(&event)) {
    context.ShowResult(process, id("h", release->held), "cancelled");
  } else if (const auto* ask = std::get_if<registry::AskAboutName>(&event)) {
    context.ShowCall(process, id("q", ask->question),
                     raft::Describe(ask->body));
  } else if (const auto* save = std::get_if<registry::SaveOwnRecord>(&event)) {
    context.ShowCall(process, id("q", save->question),
                     "save " + save->registry + "/" + save->key);
  }
  for (const registry::ProgramEffect& effect : effects) {
    if (const auto* done = std::get_if<registry::MessageDone>(&effect)) {
      context.ShowResult(process, id("m", done->message),
                         ToString(done->error));
    } else if (const auto* held = std::get_if<registry::NameHeld>(&effect)) {
      context.ShowResult(process, id("h", held->held), "ok");
    } else if (const auto* lost = std::get_if<registry::NameLost>(&effect)) {
      context.ShowResult(process, id("h", lost->held), ToString(lost->error));
    } else if (const auto* end =
                   std::get_if<registry::RequestCompleted>(&effect)) {
      context.ShowResult(process, id("q", end->question),
                         ToString(registry::ErrorOf(end->result)));
    }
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
  if (const auto* received = std::get_if<registry::ResponseReceived>(&event)) {
    context.trail->writes().OnResponse(
        context.scheduler->now(), received->response.body, {process, life});
  }
  for (const registry::ProgramEffect& effect : effects) {
    const auto* send = std::get_if<registry::SendRequest>(&effect);
    if (send != nullptr &&
        std::holds_alternative<registry::CommandRequest>(send->request.body)) {
      context.trail->writes().OnSent(context.scheduler->now(), {process, life});
    }
  }
  if (context.calls) ShowCalls(context, process, life, event, effects);
  if (!context.narrator) return;
  NarrateIf<registry::HoldName, registry::UpdateName, registry::ReleaseName,
            registry::AskAboutName, registry::StartMessage,
            registry::ConfirmUpdate, registry::EndProgram, registry::HostActors,
            registry::DrainActors, registry::BatchRun, registry::StopRun,
            registry::ActorLinkEvent, registry::SaveOwnRecord,
            registry::Subscribe, registry::Unsubscribe>(context, process,
                                                        event);
  for (const registry::ProgramEffect& effect : effects) {
    NarrateIf<registry::NameHeld, registry::NameLost, registry::MessageDone,
              registry::ActorHostChanged, registry::RunBatch, registry::RunStop,
              registry::SendActorRequest, registry::ActorReport,
              registry::SubscriptionChanged>(context, process, effect);
  }
}

}  // namespace raregistry::sim
