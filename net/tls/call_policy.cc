#include "net/tls/call_policy.h"

namespace raregistry::net {

TlsOptions OptionsForCalls(const std::string& folder, CallPolicy policy,
                           CallRole role) {
  return {.folder = folder,
          .plaintext_from = policy.mutual_tls ? PlaintextFrom::kNobody
                                              : PlaintextFrom::kEverybody,
          .dials_plaintext = !policy.mutual_tls,
          .both_certified = policy.mutual_tls,
          .withholds_server_only = role != CallRole::kDirect,
          .between_programs = true,
          .marks_direct = role == CallRole::kDirect};
}

bool RetriesInPlaintext(const TlsOptions& options, DialFailure failure) {
  return options.dials_plaintext &&
         (!options.between_programs || failure == DialFailure::kNoTls);
}

bool AdmitsCall(CallPolicy policy, CallOrigin origin) {
  return !policy.mutual_tls ||
         (origin.encrypted && (origin.identified || policy.accepts_relayed));
}

}  // namespace raregistry::net
