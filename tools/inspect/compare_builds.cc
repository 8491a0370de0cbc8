#include "tools/inspect/compare_builds.h"

#include <cstdio>
#include <memory>

#include "absl/strings/str_cat.h"
#include "tools/common/child_process.h"
#include "tools/debugger/show.h"

namespace raregistry::tools {
namespace {

// The other build runs all traces once before it says anything.
constexpr raft::Duration kPatience = raft::Millis(600'000);

}  // namespace

absl::StatusOr<bool> BehaveAlike(const Run& run, const std::string& program,
                                 const std::vector<std::string>& paths) {
  std::vector<std::string> words = {program, "--turns", "--json"};
  words.insert(words.end(), paths.begin(), paths.end());
  const absl::StatusOr<std::unique_ptr<ChildProcess>> other =
      ChildProcess::Start(words);
  if (!other.ok()) return other.status();
  bool alike = true;
  bool any = false;
  Walk(run, {}, [&](const Stop& stop) {
    const std::string here = JsonOf(stop.turn, run.begin());
    const absl::StatusOr<std::string> there =
        (*other)->WaitForLine("", kPatience);
    any = any || there.ok();
    if (there.ok() && *there == here) return true;
    alike = false;
    if (any) {
      std::printf(
          "the builds first differ at %s\n  this build:  %s\n  other build: "
          "%s\n",
          ToString(stop.turn.place).c_str(), here.c_str(),
          there.ok() ? there->c_str() : "no further turn");
    }
    return false;
  });
  if (!any) {
    return absl::InvalidArgumentError(
        absl::StrCat(program,
                     " printed no turns, so the builds cannot be compared; "
                     "--against needs a raregistry-replay that supports "
                     "--turns and can read these recordings"));
  }
  if (alike) std::printf("both builds behave the same in every turn\n");
  return alike;
}

}  // namespace raregistry::tools
