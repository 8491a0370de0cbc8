// One run of a test: its process, its directory and its watchdog.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_RUN_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_RUN_H_

#include <raregistry/simulation.h>
#include <sys/types.h>

#include <cstdint>
#include <string>

#include "raft/base/fields.h"
#include "tools/app_simulation/scenario.h"

namespace raregistry::tools::app {

// The rule of a failure that the watchdog has found in real time.
inline constexpr std::string_view kStuck = "stuck";

struct Outcome {
  std::string rule;  // empty: the run has passed
  std::string detail;
  int64_t at_us = 0;
  uint64_t digest = 0;
  std::string exits;     // Deployment::DescribeExits
  std::string evidence;  // Evidence::ToText
  RAREGISTRY_FIELDS(rule, detail, at_us, digest, exits, evidence)
};

struct RunSettings {
  const simulation::Options* options;
  const simulation::internal::Application* application;
  const simulation::internal::Tools* tools;
  Scenario scenario;
  int core = 0;                // modulo the number of allowed cores
  bool shuffles_heap = false;  // exposes code that depends on addresses
  bool debugged = false;       // runs in this process, and prints
  bool lacks_threads = false;  // the test has threads, which a fork leaves out
};

std::string ReadFileText(const std::string& path);

// The run's directory has "traces", "notes", "output" and the faults that have
// "struck", until the destructor.
class Run {
 public:
  // Starts the run. A debugged run has ended when this returns.
  explicit Run(RunSettings settings);
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;
  ~Run();

  // Becomes readable when the run has ended; -1 if it needs no waiting.
  int descriptor() const { return pipe_; }
  const Outcome& Wait();
  // After Wait, this lists the faults that were drawn.
  const Scenario& scenario() const { return settings_.scenario; }
  const RunSettings& settings() const { return settings_; }
  const std::string& directory() const { return directory_; }

 private:
  void Fork();
  void PrepareChild() const;
  void Launch() const;
  void Execute() const;

  RunSettings settings_;
  std::string directory_;
  int directory_lock_ = -1;
  pid_t child_ = 0;
  int pipe_ = -1;
  Outcome outcome_;
};

// Removes the directories that killed tests have left behind.
void RemoveAbandonedRuns();

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_RUN_H_
