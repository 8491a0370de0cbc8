// demo: the main job on real input, in half a minute or less. First three
// application processes that are the cluster themselves. Then three registryd
// processes, a few hundred names, SIGKILL at the worst moments, and every
// acknowledged name checked. Any mismatch exits 1.
#include <signal.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <string>

#include "tools/common/args.h"
#include "tools/common/caller_path.h"
#include "tools/common/child_process.h"
#include "tools/tour/demo_story.h"

void RunUsersExample();  // the main function of examples/users.cc

int main(int argc, char** argv) {
  unsetenv("RAREGISTRY_CLUSTER_ID");  // It names the user's own cluster.
  raregistry::tools::DemoOptions options;
  options.registryd = raregistry::tools::SiblingProgram(argv[0], "registryd");
  options.application = std::filesystem::read_symlink("/proc/self/exe");
  options.color = isatty(STDOUT_FILENO) != 0;
  raregistry::tools::Flags flags;
  flags.Switch("keep", &options.keep,
               "leave the cluster of registryd nodes running at the end, and "
               "print how to use and stop it");
  flags.Text("record", &options.record_dir, "DIR",
             "record the inputs of each registryd process in DIR, for "
             "raregistry-replay");
  flags.Text("registryd", &options.registryd, "PATH", "the registryd to run");
  flags.Switch("plant_mismatch", &options.plant_mismatch,
               "test the demo's own verification: expect a name that was never "
               "registered, so that the demo exits with 1");
  bool application = false;
  flags.Switch(
      "application", &application,
      "internal: the demo starts its application processes with this flag");
  bool help = false;
  flags.Switch("help", &help, "print this help and exit");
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
