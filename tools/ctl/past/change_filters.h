// The flags with which `past keys` and `past export --messages` select changes.
// Construct the classes before Invocation::Parse.
#ifndef RAREGISTRY_TOOLS_CTL_PAST_CHANGE_FILTERS_H_
#define RAREGISTRY_TOOLS_CTL_PAST_CHANGE_FILTERS_H_

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "tools/ctl/past/past_source.h"

namespace raregistry::tools::registryctl {

// The result is empty if the session has no identity.
const registry::ProgramIdentity& ProgramOf(const registry::StateMachine& state,
                                           registry::SessionId session);
// The name of the account that sent a command with this `by`.
std::string AccountOf(const registry::StateMachine& state,
                      registry::Revision by);
// Whether `program` is `name`, with or without a process ID.
bool IsProgram(const std::string& program, const std::string& name);

// --program, --machine and --account.
class WriterFilter {
 public:
  // The help calls the selected items `what`.
  WriterFilter(Invocation* ctl, const std::string& what,
               const std::string& program_help);

  bool given() const { return program_ || machine_ || account_; }
  const std::optional<std::string>& program() const { return program_; }
  bool Matches(const registry::StateMachine& state, registry::SessionId session,
               registry::Revision by) const;

 private:
  std::optional<std::string> program_;
  std::optional<std::string> machine_;
  std::optional<std::string> account_;
};

// --until.
class UntilFlag {
 public:
  UntilFlag(Invocation* ctl, std::string help);

  bool given() const { return until_ || until_time_; }
  bool is_revision() const { return until_.has_value() && !until_time_; }
  // The last revision to include. Requires given().
  absl::StatusOr<registry::Revision> In(PastSource* source) const;

 private:
  absl::Status Set(std::string_view text);

  std::optional<registry::Revision> until_;
  std::optional<absl::Time> until_time_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_PAST_CHANGE_FILTERS_H_
