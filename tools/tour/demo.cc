// demo: the main job on real input, in half a minute or less. First three
// application processes that are the cluster themselves. Then three registryd
// processes, a few hundred names, SIGKILL at the worst moments, and every
// acknowledged name checked. Any mismatch exits 1.
#include <signal.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <string>

#include "tools/common/args.h"
#include "tools/common/caller_path.h"
#include "tools/common/child_process.h"
#include "tools/tour/demo_story.h"

void RunUsersExample();  // the main function of examples/users.cc

int main(int argc, char** argv) {
  raregistry::tools::DemoOptions options;
  options.registryd = raregistry::tools::SiblingProgram(argv[0], "registryd");
  options.application = std::filesystem::read_symlink("/proc/self/exe");
  options.color = isatty(STDOUT_FILENO) != 0;
  raregistry::tools::Flags flags;
  flags.Switch("keep", &options.keep, "leave the cluster running at the end");
  flags.Text("record", &options.record_dir, "DIR",
             "write a trace of each node's life there, for raregistry-replay");
  flags.Text("registryd", &options.registryd, "PATH", "the program to run");
  flags.Switch("plant_mismatch", &options.plant_mismatch,
               "believe that one name too many was acknowledged: must exit 1");
  bool application = false;
  flags.Switch("application", &application,
               "be one of the demo's application processes");
  bool help = false;
  flags.Switch("help", &help, "this text");
  const auto words = flags.Parse({argv + 1, argv + argc});
  if (!words.ok() || !words->empty()) {
    std::fprintf(stderr, "demo: %s\n%s",
                 std::string(words.status().message()).c_str(),
                 flags.Help().c_str());
    return 2;
  }
  if (help) {
    std::printf(
        "Usage: raregistry-demo [FLAGS]\n\n"
        "Starts clusters on this machine, kills their nodes and verifies every "
        "name.\n\n%s",
        flags.Help().c_str());
    return 0;
  }
  if (application) {
    RunUsersExample();
    return 0;
  }
  options.record_dir = raregistry::tools::CallerPath(options.record_dir);
  signal(SIGPIPE, SIG_IGN);
  const absl::Status told = raregistry::tools::TellDemo(options);
  if (told.ok()) return 0;
  std::printf("\n  FAILED  %s\n", std::string(told.message()).c_str());
  return absl::IsCancelled(told) ? 130 : 1;
}
