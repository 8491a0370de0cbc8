#include "tools/app_simulation/run.h"

#include <execinfo.h>
#include <fcntl.h>
#include <malloc.h>
#include <sched.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>
#include <sstream>
#include <tuple>
#include <utility>
#include <vector>

#include "sim/scenario/field_text.h"
#include "tools/app_simulation/deployment.h"
#include "tools/app_simulation/failure_in_output.h"
#include "tools/app_simulation/injector.h"
#include "tools/app_simulation/kernel/real.h"

namespace raregistry::tools::app {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kRunPrefix = "raregistry-run-";
constexpr int64_t kWatchdogPeriod = 100'000;
constexpr int64_t kSpinLimit = 10 * kSecond;  // of CPU time
constexpr int kIdlePeriodsMax = 100;
constexpr uintmax_t kFreeBytesMin = 4 << 20;
constexpr unsigned kCrashReportSeconds = 2;
constexpr unsigned kFlushSeconds = 10;

fs::path TemporaryDirectory() {
  const char* directory = getenv("TEST_TMPDIR");
  if (directory == nullptr) {
    directory = getenv("TMPDIR");
  }
  std::error_code error;
  return fs::weakly_canonical(
      directory == nullptr || directory[0] == '\0' ? "/tmp" : directory, error);
}

// It allocates nothing, and is no point for a fault. A stream would also lock
// the locale's mutex, which changes the schedule.
void WriteFileText(const std::string& path, std::string_view text,
                   int mode = O_TRUNC) {
  Thread* const caller = std::exchange(self, nullptr);
  const int file =
      open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | mode, 0600);
  std::ignore = write(file, text.data(), text.size());
  close(file);
  self = caller;
}

// Only one thread runs at a time, and waking a thread on another core is slow.
void PinToCore(int offset) {
  cpu_set_t allowed;
  if (sched_getaffinity(0, sizeof allowed, &allowed) != 0) {
    return;
  }
  int skip = offset % CPU_COUNT(&allowed);
  int core = 0;
  while (!CPU_ISSET(core, &allowed) || skip-- > 0) {
    ++core;
  }
  CPU_ZERO(&allowed);
  CPU_SET(core, &allowed);
  sched_setaffinity(0, sizeof allowed, &allowed);
}

// Leaves holes in the heap, so that later allocations come in another order.
void ShuffleHeap() {
  sim::Draws draws(0, sim::Stream::kShape);
  std::vector<void*> blocks(20'000);
  for (void*& block : blocks) {
    block = malloc(1 + draws.Below(uint64_t{32} << draws.Below(6)));
  }
  for (size_t i = 0; i < blocks.size() / 2; ++i) {
    free(std::exchange(blocks[draws.Below(blocks.size())], nullptr));
  }
}

constinit const std::string* outcome_path = nullptr;

// The heap may be locked or corrupt. This therefore leaves a short outcome
// before it tries the usual way, which the alarm ends if it hangs.
void OnCrash(int number) {
  char outcome[256];
  std::snprintf(outcome, sizeof outcome, R"(rule="crash: %s" detail="in %s")",
                sigdescr_np(number),
                self == nullptr ? "the watchdog" : self->process->name.c_str());
  WriteFileText(*outcome_path, outcome);
  REAL(signal)(SIGALRM, SIG_DFL);
  REAL(alarm)(kCrashReportSeconds);
  void* frames[24];
  backtrace_symbols_fd(frames, backtrace(frames, std::size(frames)),
                       STDERR_FILENO);
  kernel->Finish(std::string("crash: ") + sigdescr_np(number),
                 self == nullptr ? "" : "in " + Describe(*self));
}

void CatchCrashes(const std::string& directory) {
  outcome_path = new std::string(directory + "/outcome");
  void* frame = nullptr;
  backtrace(&frame, 1);  // Its first call allocates.
  struct sigaction action = {};
  action.sa_handler = &OnCrash;
  action.sa_flags = SA_ONSTACK | SA_RESETHAND;
  for (const int number : {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP}) {
    sigaction(number, &action, nullptr);
  }
}

int64_t CpuTime() { return clock() * (kSecond / CLOCKS_PER_SEC); }

// Tells a blocked thread from one that is starved of CPU or of a disk.
bool AllThreadsSleep() {
  std::error_code error;
  int runnable = 0;
  for (const auto& task : fs::directory_iterator("/proc/self/task", error)) {
    const std::string status = ReadFileText(task.path() / "stat");
    runnable += status.find(") S ") == std::string::npos;
  }
  return runnable <= 1;  // the watchdog itself
}

// Waits for the end of the run, or until virtual time has stood still for long.
Verdict Supervise(bool debugged) {
  int64_t before = 0;
  int64_t cpu_time = CpuTime();
  int idle_periods = 0;
  while (!kernel->AwaitEnd(kWatchdogPeriod)) {
    const int64_t now = kernel->scheduler.progress();
    if (std::exchange(before, now) != now || debugged) {
      cpu_time = CpuTime();
      idle_periods = 0;
      continue;
    }
    idle_periods += AllThreadsSleep();
    const bool spins = CpuTime() - cpu_time > kSpinLimit;
    if (spins || idle_periods > kIdlePeriodsMax) {
      return {std::string(kStuck),
              Describe(*kernel->scheduler.running()) +
                  (spins ? " has computed for 10 s without waiting; a loop "
                           "that waits for another thread must sleep or yield"
                         : " has been blocked for 10 s in a call that is not "
                           "simulated")};
    }
  }
  return kernel->verdict();
}

// Static linking, or linking libc first, would leave real time in effect.
void RequireInterposition() {
  const auto since_epoch = std::chrono::system_clock::now().time_since_epoch();
  if (since_epoch / std::chrono::microseconds(1) !=
      kEpoch + kernel->scheduler.now()) {
    kernel->Finish(
        kUnsupported,
        "libc's functions were not replaced; link glibc dynamically, "
        "and link raregistry-simulation into the test itself");
  }
}

std::string DescribeStatus(int status) {
  return WIFSIGNALED(status)
             ? std::string("crash: ") + strsignal(WTERMSIG(status))
             : "crash: exit code " + std::to_string(WEXITSTATUS(status));
}

}  // namespace

std::string ReadFileText(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::ostringstream text;
  text << file.rdbuf();
  return text.str();
}

// The lock distinguishes the directory of a living test. A directory is created
// before it is locked, so a young one is left alone.
void RemoveAbandonedRuns() {
  std::error_code error;
  const auto old = fs::file_time_type::clock::now() - std::chrono::minutes(1);
  for (const auto& entry :
       fs::directory_iterator(TemporaryDirectory(), error)) {
    if (!entry.path().filename().string().starts_with(kRunPrefix) ||
        entry.last_write_time(error) > old) {
      continue;
    }
    const int directory = open(entry.path().c_str(),
                               O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    struct stat about;
    if (fstat(directory, &about) == 0 && about.st_uid == geteuid() &&
        flock(directory, LOCK_EX | LOCK_NB) == 0) {
      fs::remove_all(entry.path(), error);
    }
    close(directory);
  }
}

Run::Run(RunSettings settings) : settings_(std::move(settings)) {
  std::string path = TemporaryDirectory() / kRunPrefix;
  if (mkdtemp(path.append("XXXXXX").data()) == nullptr) {
    outcome_ = {std::string(kUnsupported),
                "cannot create " + path + ": " + strerror(errno)};
    return;
  }
  directory_ = path;
  directory_lock_ = open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  flock(directory_lock_, LOCK_EX);
  settings_.debugged ? Execute() : Fork();
}

Run::~Run() {
  if (child_ > 0) {
    kill(child_, SIGKILL);
    Wait();
  }
  std::error_code ignored;
  fs::remove_all(directory_, ignored);
  close(directory_lock_);
}

void Run::Fork() {
  int ends[2] = {-1, -1};
  std::cout.flush();
  std::fflush(nullptr);  // or the child would write the buffers again
  child_ = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
  if (child_ == 0) {
    PrepareChild();
    Execute();
    _exit(0);
  }
  if (child_ < 0) {
    outcome_ = {std::string(kUnsupported),
                std::string("cannot fork: ") + strerror(errno)};
  }
  close(ends[1]);
  pipe_ = ends[0];
}

void Run::PrepareChild() const {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  signal(SIGINT, SIG_DFL);
  signal(SIGTERM, SIG_DFL);
  PinToCore(settings_.core);
  mallopt(M_ARENA_MAX, 1);
  // A killed program keeps its real descriptors.
  rlimit files;
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
  dup2(open("/dev/null", O_RDONLY), STDIN_FILENO);
  const int output = open((directory_ + "/output").c_str(),
                          O_WRONLY | O_CREAT | O_APPEND, 0600);
  dup2(output, STDOUT_FILENO);
  dup2(output, STDERR_FILENO);
  CatchCrashes(directory_);
}

void Run::Launch() const {
  const Scenario& scenario = settings_.scenario;
  kernel = new Kernel(scenario.schedule == 0
                          ? scenario.seed
                          : raft::Mix(scenario.seed, scenario.schedule),
                      directory_, settings_.debugged);
  kernel->framework = settings_.application->framework.instance;
  if (!settings_.debugged) {
    kernel->DisconnectRealSockets();
  }
  if (settings_.tools->prepare_run != nullptr) {
    settings_.tools->prepare_run();
  }
  deployment = new Deployment(*settings_.options, scenario);
  injector = new Injector(
      settings_.options, scenario,
      {.on_drawn =
           [this](const Scenario& drawn) {
             WriteFileText(directory_ + "/scenario", ToText(drawn));
           },
       .on_strike =
           [this](const std::string& line) {
             WriteFileText(directory_ + "/struck", line, O_APPEND);
           }});
  simulation::internal::Application application = *settings_.application;
  application.test = [this](simulation::World& world) {
    RequireInterposition();
    if (settings_.shuffles_heap) {
      ShuffleHeap();
    }
    settings_.application->test(world);
    injector->CheckThatNoFaultIsLeft();
    deployment->CheckPrograms(settings_.lacks_threads);
  };
  deployment->Launch(application);
}

void Run::Execute() const {
  char** const real_environment = environ;
  std::error_code ignored;
  const fs::path real_directory = fs::current_path(ignored);
  if (settings_.options->harsh) {
    fs::create_directory(directory_ + "/work", ignored);
    fs::current_path(directory_ + "/work", ignored);
  }
  Launch();
  kernel->scheduler.Start();
  const Verdict verdict = Supervise(settings_.debugged);
  environ = real_environment;
  fs::current_path(real_directory, ignored);
  if (!verdict.rule.empty()) {
    kernel->journal.Note("violation", verdict.rule + ": " + verdict.detail);
    WriteFileText(directory_ + "/notes", kernel->journal.Finish());
  }
  const Outcome outcome{verdict.rule,
                        verdict.detail,
                        kernel->scheduler.now(),
                        kernel->scheduler.digest().value(),
                        deployment->DescribeExits(),
                        kernel->evidence.ToText()};
  WriteFileText(directory_ + "/outcome", sim::JoinWords(sim::WordsOf(outcome)));
  alarm(settings_.debugged ? 0 : kFlushSeconds);
  std::fflush(nullptr);  // the traces, also those of killed nodes
  if (!settings_.debugged && settings_.tools->write_coverage != nullptr) {
    settings_.tools->write_coverage();
  }
}

const Outcome& Run::Wait() {
  int status = 0;
  while (child_ > 0 && waitpid(child_, &status, 0) < 0 && errno == EINTR) {
  }
  child_ = 0;
  close(std::exchange(pipe_, -1));
  if (!outcome_.rule.empty()) {
    return outcome_;
  }
  const auto words = sim::SplitWords(ReadFileText(directory_ + "/outcome"));
  if (!words.ok() || words->empty()) {
    outcome_.rule =
        status == 0 ? std::string(kUnsupported) : DescribeStatus(status);
    outcome_.detail = "the run has left no result";
  } else {
    sim::FieldReader(*words).Read(&outcome_);
  }
  if (outcome_.rule.empty()) {
    std::ifstream output(directory_ + "/output");
    std::tie(outcome_.rule, outcome_.detail) = FindFailureInOutput(
        output,
        /*assertions=*/settings_.application->framework.instance.empty());
  }
  std::error_code error;
  if (fs::space(directory_, error).available < kFreeBytesMin) {
    outcome_ = {std::string(kUnsupported),
                TemporaryDirectory().string() + " is full; set TMPDIR"};
  }
  if (std::exchange(settings_.scenario.drawn, false)) {
    settings_.scenario.faults =
        ParseScenario(ReadFileText(directory_ + "/scenario"))
            .value_or(Scenario())
            .faults;
  }
  return outcome_;
}

}  // namespace raregistry::tools::app
