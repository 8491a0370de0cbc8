// How the faults of sim/faults/member_faults.h and operator_requests.h begin
// and end.
#ifndef RAREGISTRY_SIM_CLUSTER_INJECT_MEMBER_H_
#define RAREGISTRY_SIM_CLUSTER_INJECT_MEMBER_H_

#include "sim/cluster/injection.h"

namespace raregistry::sim {

inline void Inject(const ReplaceDisk& fault, Injection* at) {
  at->Report(at->cluster->ReplaceDisk(at->Resolve(fault.victim), fault.kind,
                                      fault.down_us));
}

inline void Inject(const ChangeRelease& fault, Injection* at) {
  at->Report(at->cluster->ChangeRelease(at->Resolve(fault.victim), fault));
}

inline void Inject(const ChangeSettings& fault, Injection* at) {
  const uint32_t node = at->MarkUnhealthy(fault.victim, fault.down_us);
  at->cluster->SetLeaseOnly(node, fault.lease_only);
  at->cluster->Crash(node, /*power=*/false, fault.down_us);
  ++at->effects["settings_changed"];
}

inline void Inject(const WipeDisk& fault, Injection* at) {
  at->Report(at->cluster->WipeDisk(at->Resolve(fault.victim), fault));
}

inline Lasting Inject(const CloneNode& fault, Injection* at) {
  at->Report(
      at->cluster->CloneMember(at->Resolve(fault.victim), fault.with_disk));
  return Lasting([at] { at->cluster->StopClone(); });
}

// FaultInjector has ended the faults.
inline void Inject(const EndFaults& /*fault*/, Injection* /*at*/) {}

// The driver passes this fault to its operator.
inline void Inject(const LoseCluster& /*fault*/, Injection* /*at*/) {}

template <typename T>
requires(T::kFacts.Has(kNeedsOperator)) void Inject(const T& request,
                                                    Injection* at) {
  at->operators->Request(request, at->Withholder());
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_INJECT_MEMBER_H_
