#include "tools/app_simulation/report.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cstring>
#include <filesystem>
#include <ostream>
#include <sstream>
#include <vector>

#include "tools/app_simulation/kernel/kernel.h"

namespace raregistry::tools::app {
namespace {

constexpr char kReplay[] = "raregistry-replay";
constexpr size_t kOutputLinesShown = 30;
constexpr size_t kOutputBytesShown = 8'000;

std::string Variable(const char* name) {
  const char* value = getenv(name);
  return value == nullptr ? "" : value;
}

std::string ShellWord(const std::string& text) {
  const auto is_plain = [](unsigned char c) {
    return std::isalnum(c) != 0 || std::strchr("-_./=:,", c) != nullptr;
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) {
    return text;
  }
  std::string quoted = "'";
  for (const char c : text) {
    quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
  }
  return quoted + "'";
}

std::filesystem::path OwnExecutable() {
  std::error_code ignored;
  return std::filesystem::read_symlink("/proc/self/exe", ignored);
}

// Other arguments of Catch2 and doctest could select more tests, or overwrite
// a file of results.
std::string RepeatCommand(const std::string& scenario,
                          const std::string& test_name,
                          const std::string& filter) {
  std::string command = "RAREGISTRY_SCENARIO=" + ShellWord(scenario) + " " +
                        ShellWord(OwnExecutable());
  if (test_name.empty() && !filter.empty()) {
    return command + " " + ShellWord(filter);
  }
  std::istringstream arguments(ReadFileText("/proc/self/cmdline"));
  std::string argument;
  std::getline(arguments, argument, '\0');
  while (std::getline(arguments, argument, '\0')) {
    if (!argument.starts_with("--gtest_")) {
      command += " " + ShellWord(argument);
    }
  }
  return test_name.empty()
             ? command
             : command + " " + ShellWord("--gtest_filter=" + test_name);
}

// Looks in this library's installation, in Bazel's runfiles, and on the PATH.
std::string FindReplay() {
  std::vector<std::filesystem::path> directories;
  std::error_code error;
  if (Dl_info library; dladdr(kReplay, &library) != 0) {
    const auto file = std::filesystem::canonical(library.dli_fname, error);
    directories = {file.parent_path() / "../bin",
                   file.parent_path() / "../../bin"};
  }
  for (const std::string& runfiles :
       {Variable("TEST_SRCDIR"), OwnExecutable().string() + ".runfiles"}) {
    for (const auto& repository :
         std::filesystem::directory_iterator(runfiles, error)) {
      directories.push_back(repository.path() / "tools");
      directories.push_back(repository.path() / "bin");
    }
  }
  for (const std::filesystem::path& directory : directories) {
    if (access((directory / kReplay).c_str(), X_OK) == 0) {
      return directory / kReplay;
    }
  }
  return kReplay;
}

// Bazel keeps only the files in its directory of outputs.
std::string PagePath(const std::string& test_name) {
  std::string name =
      test_name.empty() ? OwnExecutable().filename().string() : test_name;
  std::ranges::replace(name, '/', '_');
  std::string directory = Variable("TEST_UNDECLARED_OUTPUTS_DIR");
  if (directory.empty()) {
    directory = Variable("TMPDIR").empty() ? "/tmp" : Variable("TMPDIR");
  }
  std::string path = directory + "/" + name.substr(0, 200) + "-XXXXXX.html";
  close(mkostemps(path.data(), sizeof(".html") - 1, O_CLOEXEC));
  return path;
}

// Returns an empty string, or the reason why there is no page.
std::string DrawPage(const std::string& directory, const std::string& page) {
  std::error_code error;
  if (!std::filesystem::exists(directory + "/traces", error)) {
    return "the run ended before a node had started";
  }
  std::vector<std::string> words = {FindReplay(), "--html=" + page,
                                    directory + "/traces"};
  if (std::filesystem::exists(directory + "/notes", error)) {
    words.push_back("--notes=" + directory + "/notes");
  }
  std::vector<char*> arguments(words.size() + 1);
  std::ranges::transform(words, arguments.begin(),
                         [](std::string& word) { return word.data(); });
  const std::string log = directory + "/replay";
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, log.c_str(),
                                   O_WRONLY | O_CREAT, 0600);
  posix_spawn_file_actions_adddup2(&actions, STDOUT_FILENO, STDERR_FILENO);
  pid_t child = 0;
  const int failed = posix_spawnp(&child, arguments[0], &actions, nullptr,
                                  arguments.data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  if (failed != 0) {
    return "cannot run " + words[0] + ": " + strerror(failed);
  }
  while (waitpid(child, nullptr, 0) < 0 && errno == EINTR) {
  }
  const uintmax_t size = std::filesystem::file_size(page, error);
  return !error && size > 0 ? "" : words[0] + " failed: " + ReadFileText(log);
}

std::string EndOfOutput(const std::string& directory) {
  std::string text = ReadFileText(directory + "/output");
  if (const size_t error = text.find("ERROR: AddressSanitizer");
      error != text.npos) {
    return text.substr(error, kOutputBytesShown);
  }
  text.erase(0, text.size() - std::min(text.size(), kOutputBytesShown));
  while (std::cmp_greater(std::ranges::count(text, '\n'), kOutputLinesShown)) {
    text.erase(0, text.find('\n') + 1);
  }
  return text;
}

std::string Indented(const std::string& text) {
  std::string indented;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    indented += "    " + line + "\n";
  }
  return indented;
}

}  // namespace

void DescribeFailure(Run* run, simulation::Report* report) {
  const std::string& test_name =
      run->settings().application->framework.test_name;
  const Outcome& outcome = run->Wait();
  const Scenario& scenario = run->scenario();
  report->seed = scenario.seed;
  report->failure =
      outcome.rule + (outcome.detail.empty() ? "" : "\n") + outcome.detail;
  report->scenario = ToText(scenario);
  report->command =
      RepeatCommand(report->scenario, test_name, run->settings().tools->filter);
  report->faults = ReadFileText(run->directory() + "/struck");
  // Only shrinking shows that a failure needs them.
  if (const std::string conditions = InWords(scenario.conditions);
      !conditions.empty() && run->settings().options->shrink &&
      outcome.rule != kUnsupported) {
    report->faults += conditions;
  }
  Evidence evidence;
  evidence.AddRun(outcome.evidence, scenario.seed);
  report->remarks += outcome.exits + evidence.Warnings();
  if ((outcome.rule.starts_with("crash") ||
       outcome.rule == "uncaught exception") &&
      evidence.CountOfEffect(kRestarts) > 0) {
    report->remarks +=
        "A restart does not reset global variables; see \"Other libraries\" in "
        "docs/simulation.md.\n";
  }
  const std::string page = PagePath(test_name);
  if (const std::string why = DrawPage(run->directory(), page); !why.empty()) {
    unlink(page.c_str());
    report->remarks += "There is no page: " + why + "\n";
  } else {
    report->page = page;
  }
  if (!report->page.empty() &&
      !Variable("TEST_UNDECLARED_OUTPUTS_DIR").empty()) {
    report->remarks +=
        "Bazel moves the page to this test's test.outputs in bazel-testlogs.\n";
  }
  if (const std::string output = EndOfOutput(run->directory());
      !output.empty() &&
      (outcome.rule.starts_with("crash") || !outcome.exits.empty())) {
    report->remarks += "The run's output ends with:\n" + Indented(output);
  }
}

}  // namespace raregistry::tools::app

namespace raregistry::simulation {

std::ostream& operator<<(std::ostream& out, const Report& report) {
  using tools::app::Indented;
  if (report) {
    return out << report.passed << " runs passed, in "
               << tools::app::SecondsText(report.simulated.count())
               << " of simulated time\n"
               << report.remarks;
  }
  if (report.command.empty()) {
    return out << report.failure << "\n" << report.remarks;
  }
  out << "\nThe simulation failed with seed " << report.seed << ":\n"
      << Indented(report.failure)
      << (report.faults.empty() ? "It needs no random fault.\n"
          : report.failure.starts_with(tools::app::kUnsupported)
              ? "These faults had struck before:\n"
              : "It needs these faults:\n")
      << Indented(report.faults);
  if (!report.page.empty()) {
    out << "Open its page:\n" << Indented(report.page);
  }
  return out << "Repeat it; to debug it, put `gdb --args` before the program:\n"
             << Indented(report.command) << report.remarks;
}

}  // namespace raregistry::simulation
