// Makes the steps of a program part of the run's digest and of its narrative.
#ifndef RAREGISTRY_SIM_CLIENTS_PROGRAM_STEPS_H_
#define RAREGISTRY_SIM_CLIENTS_PROGRAM_STEPS_H_

#include "registry/program/program_io.h"
#include "sim/clients/simulated_client.h"

namespace raregistry::sim {

void RecordProgramStep(const ClientContext& context, Process process,
                       uint64_t life, const registry::ProgramEvent& event,
                       const registry::ProgramEffects& effects);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLIENTS_PROGRAM_STEPS_H_
