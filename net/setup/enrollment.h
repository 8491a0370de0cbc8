// The host's part of enrollment (registry/enrollment): it changes the identity
// of the data directory, and explains why a node is still waiting.
#ifndef RAREGISTRY_NET_SETUP_ENROLLMENT_H_
#define RAREGISTRY_NET_SETUP_ENROLLMENT_H_

#include <string>

#include "absl/status/status.h"
#include "net/config/registryd_config.h"
#include "net/server/log.h"
#include "net/server/posix_vfs.h"
#include "registry/enrollment/applicant.h"

namespace raregistry::net {

registry::EnrollmentSettings EnrollmentSettingsOf(
    const RegistrydConfig& config);

// Stores the outcome of an enrollment, and logs it.
absl::Status ApplyLabel(PosixVfs* locked, const registry::DirectoryLabel& label,
                        const Log& log);
// Completes an ApplyLabel that a crash has interrupted, and lets an unenrolled
// directory follow a corrected `node` or `cluster_token`. Call it before
// TakeIncarnation.
absl::Status FinishLabel(PosixVfs* locked, const RegistrydConfig& config);

// Whether the data directory counts as empty at startup. With `rejoin = auto`,
// it may contain files that the operator has set aside.
bool CountsAsEmpty(const RegistrydConfig& config);

std::string Explain(const RegistrydConfig& config,
                    const registry::EnrollmentWait& wait);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SETUP_ENROLLMENT_H_
