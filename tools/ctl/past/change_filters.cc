#include "tools/ctl/past/change_filters.h"

#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "tools/common/clock_time.h"

namespace raregistry::tools::registryctl {

using registry::Revision;

const registry::ProgramIdentity& ProgramOf(const registry::StateMachine& state,
                                           registry::SessionId session) {
  const registry::ProgramIdentity* identity = state.FindIdentity(session);
  return identity == nullptr ? registry::kNoIdentity : *identity;
}

std::string AccountOf(const registry::StateMachine& state, Revision by) {
  const auto owner = state.accounts().OwnerOf(by);
  return owner ? state.accounts().at(*owner).name : "";
}

bool IsProgram(const std::string& program, const std::string& name) {
  return program == name || program.starts_with(name + "[");
}

WriterFilter::WriterFilter(Invocation* ctl, const std::string& what,
                           const std::string& program_help) {
  Flags& flags = ctl->flags();
  flags.Text("program", &program_, "NAME",
             program_help + "; `app` also matches `app[1234]`");
  flags.Text("machine", &machine_, "NAME",
             "only " + what + " from this machine");
  flags.Text("account", &account_, "NAME", "only " + what + " by this account");
}

bool WriterFilter::Matches(const registry::StateMachine& state,
                           registry::SessionId session, Revision by) const {
  return (!program_ ||
          IsProgram(ProgramOf(state, session).program, *program_)) &&
         (!machine_ || ProgramOf(state, session).machine == *machine_) &&
         (!account_ || AccountOf(state, by) == *account_);
}

UntilFlag::UntilFlag(Invocation* ctl, std::string help) {
  ctl->flags().Add("until", std::bind_front(&UntilFlag::Set, this), "END",
                   std::move(help));
}

absl::StatusOr<Revision> UntilFlag::In(PastSource* source) const {
  if (until_time_.has_value()) return source->RevisionThrough(*until_time_);
  return until_.value_or(Revision());
}

absl::Status UntilFlag::Set(std::string_view text) {
  if (const auto number = ParseInteger(text); number.value_or(-1) >= 0) {
    if (text.size() == 4 && text.starts_with('0')) {
      return absl::InvalidArgumentError(
          "write a time with a colon, such as 09:30, or a revision without a "
          "leading zero");
    }
    until_ = Revision(static_cast<uint64_t>(*number));
  } else if (const auto age = ParseDuration(text); age.ok()) {
    until_time_ = absl::Now() - absl::Microseconds(age->value());
  } else {
    const absl::StatusOr<absl::Time> time = ParseClockTime(text);
    if (!ClockTime::Parse(text).ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat(time.status().message(),
                       "; or give an age such as 30min, or a revision"));
    }
    if (!time.ok()) return time.status();
    until_time_ = *time;
  }
  return absl::OkStatus();
}

}  // namespace raregistry::tools::registryctl
