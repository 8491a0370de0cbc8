// Makes the steps of a program part of the run's digest and of its narrative.
#ifndef RAREGISTRY_SIM_ACTORS_PROGRAM_STEPS_H_
#define RAREGISTRY_SIM_ACTORS_PROGRAM_STEPS_H_

#include "registry/program/program_io.h"
#include "sim/actors/actor.h"

namespace raregistry::sim {

void RecordProgramStep(const ActorContext& context, Process process,
                       uint64_t life, const registry::ProgramEvent& event,
                       const registry::ProgramEffects& effects);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_ACTORS_PROGRAM_STEPS_H_
