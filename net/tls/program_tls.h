// The TLS settings of a program for its calls: where they come from, and
// whether they can work. program_tls.cc also reads RAREGISTRY_TLS.
#ifndef RAREGISTRY_NET_TLS_PROGRAM_TLS_H_
#define RAREGISTRY_NET_TLS_PROGRAM_TLS_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "net/tls/call_policy.h"
#include "net/tls/tls_gate.h"

namespace raregistry::net {

// Adds RAREGISTRY_MUTUAL_TLS and RAREGISTRY_RELAYED_CALLS to `options`. Fails
// with the cause if a variable is neither on nor off, or if mutual TLS is
// required and `folder` has no usable certificate.
absl::StatusOr<CallPolicy> ReadCallPolicy(CallPolicy options,
                                          const std::string& folder);

// For Gates::programs, and for the port of a program's servers. Null if
// `folder` is empty and the policy allows plaintext.
std::shared_ptr<TlsGate> GateForCalls(const std::string& folder,
                                      CallPolicy policy, CallRole role);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_PROGRAM_TLS_H_
