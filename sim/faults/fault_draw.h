// How the faults of a seed are drawn, a file for each family; fault_plan.cc
// puts them together. Every class has draws of its own, so that one more or
// less of another class changes nothing in it.
#ifndef RAREGISTRY_SIM_FAULTS_FAULT_DRAW_H_
#define RAREGISTRY_SIM_FAULTS_FAULT_DRAW_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "sim/faults/fault_plan.h"
#include "sim/world/durations.h"
#include "sim/world/random.h"

namespace raregistry::sim {

// What one class appends to a plan each time: its faults from `at_us` on. Gives
// the time from which the next gap counts.
struct FaultDrawing {
  const FaultPlanOptions& options;
  std::vector<TimedFault>* faults;

  void Add(int64_t at_us, Fault fault) const {
    faults->push_back({at_us, std::move(fault)});
  }
};
using DrawFaults = int64_t (*)(const FaultDrawing& drawing, FaultClass which,
                               int64_t at_us, Draws* draws);

// fault_draw_net.cc: links and topology.
int64_t DrawPartitions(const FaultDrawing& drawing, FaultClass which,
                       int64_t at_us, Draws* draws);
int64_t DrawLinkFaults(const FaultDrawing& drawing, FaultClass which,
                       int64_t at_us, Draws* draws);
int64_t DrawWeather(const FaultDrawing& drawing, FaultClass which,
                    int64_t at_us, Draws* draws);
int64_t DrawTopologies(const FaultDrawing& drawing, FaultClass which,
                       int64_t at_us, Draws* draws);
int64_t DrawPathStalls(const FaultDrawing& drawing, FaultClass which,
                       int64_t at_us, Draws* draws);
int64_t DrawDepositions(const FaultDrawing& drawing, FaultClass which,
                        int64_t at_us, Draws* draws);
// fault_draw_process.cc: processes that end, and disks that fail them.
int64_t DrawCrashes(const FaultDrawing& drawing, FaultClass which,
                    int64_t at_us, Draws* draws);
int64_t DrawCrashLoops(const FaultDrawing& drawing, FaultClass which,
                       int64_t at_us, Draws* draws);
// Leader after leader is cut off, or killed, with just enough time between for
// the next one: logs grow apart term by term.
int64_t DrawLeaderSeries(const FaultDrawing& drawing, FaultClass which,
                         int64_t at_us, Draws* draws);
// fault_draw_disk.cc: disks that refuse, and disks that lose what they had.
int64_t DrawDiskErrors(const FaultDrawing& drawing, FaultClass which,
                       int64_t at_us, Draws* draws);
int64_t DrawDamage(const FaultDrawing& drawing, FaultClass which, int64_t at_us,
                   Draws* draws);
// fault_draw_clock.cc: time that passes unevenly.
int64_t DrawSlowness(const FaultDrawing& drawing, FaultClass which,
                     int64_t at_us, Draws* draws);
int64_t DrawClockFaults(const FaultDrawing& drawing, FaultClass which,
                        int64_t at_us, Draws* draws);
// fault_draw_member.cc: operators' mistakes, and upgrades.
int64_t DrawStrangeDisks(const FaultDrawing& drawing, FaultClass which,
                         int64_t at_us, Draws* draws);
int64_t DrawReleases(const FaultDrawing& drawing, FaultClass which,
                     int64_t at_us, Draws* draws);
// fault_draw_client.cc
int64_t DrawClientFaults(const FaultDrawing& drawing, FaultClass which,
                         int64_t at_us, Draws* draws);

// fault_draw_linger.cc: what a minority still suffers from after the heal.
std::vector<Fault> DrawLingering(const FaultPlanOptions& options);

// For all families.
Victim DrawVictim(uint32_t nodes, Draws* draws);
// Mostly short, sometimes several election timeouts.
int64_t DrawLength(Draws* draws, int64_t mean_us);
// From a fifth of the election timeout to three of them.
int64_t DrawNearElection(const FaultPlanOptions& options, Draws* draws);
SimNetwork::Block DrawBlock(Draws* draws);
Way DrawWay(Draws* draws);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_FAULTS_FAULT_DRAW_H_
