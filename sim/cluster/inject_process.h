// How the faults of sim/faults/process_faults.h begin and end.
#ifndef RAREGISTRY_SIM_CLUSTER_INJECT_PROCESS_H_
#define RAREGISTRY_SIM_CLUSTER_INJECT_PROCESS_H_

#include "sim/cluster/injection.h"

namespace raregistry::sim {

inline void Inject(const Crash& fault, Injection* at) {
  at->cluster->Crash(at->MarkUnhealthy(fault.victim, fault.down_us),
                     fault.power, fault.down_us, fault.crashes_in_boot);
}

inline void Inject(const CrashAtEffect& fault, Injection* at) {
  at->cluster->CrashAtEffect(
      at->Arm(at->Resolve(fault.victim), Trigger::kEffect), fault.effects,
      fault.power, fault.down_us);
}

inline void Inject(const CrashInDiskJob& fault, Injection* at) {
  at->cluster->CrashInDiskJob(
      at->Arm(at->Resolve(fault.victim), Trigger::kDiskJob), fault.operations,
      fault.down_us);
}

inline void Inject(const PowerCut& fault, Injection* at) {
  for (uint32_t node = 0; node < at->cluster->size(); ++node) {
    // They come back one by one.
    at->cluster->Crash(node, true, fault.down_us + fault.down_us * node / 4);
  }
}

inline std::string WhyAltered(const PowerCut& /*fault*/, const Injection& at) {
  for (uint32_t node = 0; node < at.cluster->size(); ++node) {
    if (at.cluster->up(node)) continue;
    return "it spared n" + std::to_string(node + 1) + ", which was not running";
  }
  return "";
}

inline void Inject(const Pause& fault, Injection* at) {
  at->cluster->Pause(at->Resolve(fault.victim), fault.length_us);
}

inline void Inject(const CleanStop& fault, Injection* at) {
  const uint32_t node = at->MarkUnhealthy(fault.victim, fault.down_us);
  at->cluster->CleanStop(at->Arm(node, Trigger::kHandOver), fault.down_us);
}

inline Lasting Inject(const SlowNode& fault, Injection* at) {
  const uint32_t node = at->Resolve(fault.victim);
  at->cluster->SetSlowness(node, fault.percent);
  return Lasting([=] { at->cluster->SetSlowness(node, 100); });
}

inline Lasting Inject(const CrashLoop& fault, Injection* at) {
  const uint32_t node = at->Resolve(fault.victim);
  const auto crash = [=](uint64_t /*step*/) {
    at->effects["crashes_in_loops"] += at->cluster->up(node);
    at->cluster->Crash(node, fault.power, fault.down_us);
    return fault.up_us + fault.down_us;
  };
  return Lasting([=] { at->cluster->Revive(node); }, crash);
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_INJECT_PROCESS_H_
