// How the faults of sim/faults/disk_faults.h begin and end.
#ifndef RAREGISTRY_SIM_CLUSTER_INJECT_DISK_H_
#define RAREGISTRY_SIM_CLUSTER_INJECT_DISK_H_

#include "sim/cluster/injection.h"

namespace raregistry::sim {

inline Lasting Inject(const SlowDisk& fault, Injection* at) {
  const uint32_t node = at->Resolve(fault.victim);
  at->cluster->SetDiskSlowness(node, fault.percent, fault.snapshots_only);
  return Lasting([=] { at->cluster->SetDiskSlowness(node, 100); });
}

inline void Inject(const DiskStall& fault, Injection* at) {
  at->cluster->StallDisk(at->MarkUnhealthy(fault.victim, fault.length_us),
                         fault.length_us);
}

inline void Inject(const DiskFailure& fault, Injection* at) {
  at->cluster->FailOperation(
      at->Arm(at->Resolve(fault.victim), static_cast<Trigger>(fault.of)),
      {.of = fault.of,
       .skip = fault.skip,
       .code = fault.full ? DiskError::Code::kFull : DiskError::Code::kIo},
      fault.down_us);
}

inline void Inject(const SyncError& fault, Injection* at) {
  Inject(DiskFailure{.victim = fault.victim,
                     .of = OperationClass::kSync,
                     .down_us = fault.down_us},
         at);
}

inline Lasting Inject(const DiskFull& fault, Injection* at) {
  const uint32_t node = at->MarkUnhealthy(fault.victim, fault.length_us);
  at->cluster->FillDisk(node, fault.room);
  return Lasting([=] { at->cluster->FreeDisk(node); });
}

inline Lasting Inject(const DiskReadOnly& fault, Injection* at) {
  const uint32_t node = at->Resolve(fault.victim);
  at->cluster->SetReadOnly(node, true);
  return Lasting([=] { at->cluster->SetReadOnly(node, false); });
}

inline void Inject(const DamageDisk& fault, Injection* at) {
  at->Report(at->cluster->DamageDisk(at->Resolve(fault.victim), fault.kind,
                                     fault.salt));
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_INJECT_DISK_H_
