#include "tools/app_simulation/deployment.h"

#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "absl/strings/str_cat.h"

namespace raregistry::tools::app {
namespace {

constexpr char kTestName[] = "the test";
constexpr size_t kProgramNameBytesMax = 63;
constexpr uint16_t kPeerPort = 7101;
constexpr uint16_t kClientPort = 7201;
constexpr int64_t kStopPatience = 60 * kSecond;
constexpr int64_t kSendPatience = kSecond;
// An election and a client's backoff, or the lease of an actor.
constexpr int64_t kRecoveryTime = 5 * kSecond;
// An election, and the default lease, which the new leader extends by an
// eighth.
constexpr int64_t kLeaseExpiry = 13 * kSecond;

int64_t VirtualNow() { return kernel->scheduler.now(); }

void CheckName(const std::string& name) {
  const auto is_allowed = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
  };
  if (name.empty() || name.size() > kProgramNameBytesMax || name[0] == '.' ||
      !std::ranges::all_of(name, is_allowed)) {
    kernel->Finish(kMisuse, "the name \"" + name +
                                "\" must have 1 to 63 letters, digits, '.', "
                                "'-' or '_', and not begin with '.'");
  }
}

}  // namespace

constinit Deployment* deployment = nullptr;

Deployment::Deployment(simulation::Options options, Scenario scenario,
                       std::function<void(const Scenario&)> on_faults)
    : options_(std::move(options)),
      scenario_(std::move(scenario)),
      on_faults_(std::move(on_faults)),
      random_(scenario_.seed, sim::Stream::kOperation),
      time_limit_(std::min(options_.time_limit.count(), kNever / 2)) {
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    if (!text.starts_with("RAREGISTRY_") &&
        !text.starts_with("XDG_DATA_HOME=")) {
      inherited_environment_.emplace_back(text);
    }
  }
}

void Deployment::Launch(const simulation::internal::Application& application) {
  for (int i = 0; i < options_.nodes; ++i) {
    node_machines_.push_back(kernel->network.AddMachine(""));
  }
  for (int i = 1; i <= options_.nodes && !options_.embedded; ++i) {
    const std::string name = "n" + std::to_string(i);
    node_machines_[i - 1]->name = name;
    const auto main = [name, run = application.run_node] {
      if (const std::string error = run(); !error.empty()) {
        kernel->Finish("a node has failed", absl::StrCat(name, ": ", error));
      }
      return 0;
    };
    Start(name, main, name);
  }
  Machine* machine = kernel->network.AddMachine("test.simulation");
  Process* test =
      kernel->Spawn(kTestName, machine, EnvironmentOf(kTestName, *machine),
                    [this, body = application.test]() -> int {
                      simulation::World world;
                      body(world);
                      CheckThatAllWasSimulated();
                      kernel->Finish("", "");
                    });
  test->on_end = [](int code) {
    kernel->Finish("exit", "the test exited with code " + std::to_string(code));
  };
  WatchTimeLimit(test);
}

void Deployment::CheckThatAllWasSimulated() const {
  if (!scenario_.faults.empty() &&
      scenario_.faults.back().at_us >= fault_time_) {
    kernel->Finish(
        kMisuse,
        "the scenario has faults after the end of RunWithFaults; does "
        "it belong to another test?");
  }
  for (const Slot& slot : slots_) {
    for (const uint16_t port : slot.machine->loopback_ports_dialed) {
      if (!slot.machine->ports_used.contains(port)) {
        kernel->Finish(kUnsupported, "a program on " + slot.machine->name +
                                         " connected to the local port " +
                                         std::to_string(port) +
                                         ", which is outside the simulation");
      }
    }
  }
}

// The nodes' heartbeats never cease, so a hang shows only as passing time.
void Deployment::WatchTimeLimit(const Process* test) {
  kernel->scheduler.At(
      std::max(time_limit_, VirtualNow() + kSecond), [=, this] {
        if (injecting_ || VirtualNow() < time_limit_) {
          return WatchTimeLimit(test);
        }
        std::string threads = kernel->DescribeThreads(test);
        for (const Slot& slot : slots_) {
          threads += IsNode(&slot) ? "" : kernel->DescribeThreads(slot.process);
        }
        kernel->Finish("deadlock or hang",
                       "the test has not ended within Options::time_limit (" +
                           SecondsText(options_.time_limit.count()) + ")" +
                           threads);
      });
}

std::vector<std::string> Deployment::EnvironmentOf(
    const std::string& name, const Machine& machine) const {
  std::string cluster;
  std::string endpoints;
  for (size_t i = 0; i < node_machines_.size(); ++i) {
    const std::string host = AddressText(node_machines_[i]->address) + ":";
    const std::string client = host + std::to_string(kClientPort);
    absl::StrAppend(&cluster, ",", i + 1, "=", host, kPeerPort, "/", client);
    endpoints.insert(node_machines_[i] == &machine ? 0 : endpoints.size(),
                     "," + client);
  }
  std::vector<std::string> environment = {
      "RAREGISTRY_CLUSTER=" + cluster.substr(1),
      // Without it, a Client would follow the Member of another program.
      "RAREGISTRY_ENDPOINTS=" + endpoints.substr(1),
      "RAREGISTRY_PROGRAM=" + name, "RAREGISTRY_MEMORY_MIB=1024",
      "RAREGISTRY_LOG_LEVEL=error", "RAREGISTRY_FOUNDING_WAIT_MS=0",
      // Always, because turning it on for a failed run would change the run.
      "RAREGISTRY_RECORD=" + kernel->directory() + "/traces",
      "XDG_DATA_HOME=" + kernel->directory() + "/machines/" + machine.name};
  environment.insert(environment.end(), inherited_environment_.begin(),
                     inherited_environment_.end());
  return environment;
}

Machine* Deployment::MachineFor(const std::string& name) {
  Machine* machine = kernel->network.FindMachine(name);
  if (machine == nullptr) {
    machine = kernel->network.FindMachine("");  // of an embedded node
  }
  if (machine == nullptr) {
    machine = kernel->network.AddMachine(name);
  }
  if (machine == nullptr) {
    kernel->Finish(kMisuse, "a run has at most " +
                                std::to_string(kMachinesMax) + " machines");
  }
  machine->name = name;
  ++machine->programs;
  return machine;
}

size_t Deployment::Start(std::string_view name, std::function<int()> main,
                         std::string_view machine) {
  const std::string host(machine.empty() ? name : machine);
  CheckName(std::string(name));
  CheckName(host);
  if (std::ranges::count(slots_, name, &Slot::name) > 0) {
    kernel->Finish(kMisuse,
                   "a program or node is already called " + std::string(name));
  }
  // Each life gets a fresh copy of the function's own variables.
  Boot(&slots_.emplace_back(
      Slot{std::string(name), MachineFor(host), std::move(main)}));
  return slots_.size() - 1;
}

size_t Deployment::Node(int number) const {
  if (options_.embedded || number < 1 || number > options_.nodes) {
    kernel->Finish(kMisuse, "node " + std::to_string(number) +
                                " is embedded or does not exist");
  }
  return number - 1;
}

bool Deployment::IsNode(const Slot* slot) const {
  return !options_.embedded &&
         std::ranges::count(node_machines_, slot->machine) > 0 &&
         slot->name == slot->machine->name;
}

void Deployment::Boot(Slot* slot) {
  slot->restart_at = kNever;
  slot->downtime.reset();
  slot->process =
      kernel->Spawn(slot->name, slot->machine,
                    EnvironmentOf(slot->name, *slot->machine), slot->main);
  kernel->journal.End(slot, "restarted", false);
  if (!IsNode(slot)) {
    kernel->journal.Begin(slot, slot->process, "main");
    kernel->journal.End(slot, "started", true);
  }
  slot->process->on_end = [this, slot](int code) { OnEnd(slot, code); };
  slot->process->on_send = [this, slot] {
    ++slot->sends;
    if (awaits_sends_) {
      kernel->scheduler.Wake(&awaits_sends_);
    }
  };
}

void Deployment::OnEnd(Slot* slot, int code) {
  kernel->scheduler.Wake(slot);
  if (!IsNode(slot)) {
    kernel->journal.Begin(slot, slot->process,
                          "down with exit code " + std::to_string(code));
  }
  const int64_t downtime =
      slot->downtime.value_or(code == 0 ? kNever : kSecond);
  slot->failed_exits += code != 0 && !slot->downtime.has_value();
  // Even an orderly exit leaves its names behind if the cluster is unreachable.
  names_abandoned_ = true;
  repaired_at_ = std::max(repaired_at_, VirtualNow());
  if (downtime == kNever) {
    return;
  }
  slot->restart_at = VirtualNow() + downtime;
  repaired_at_ = std::max(repaired_at_, slot->restart_at);
  kernel->scheduler.At(slot->restart_at, [this, slot] {
    if (slot->restart_at == VirtualNow()) {
      Boot(slot);
    }
  });
}

bool Deployment::IsRunning(size_t program) const {
  return !slots_[program].process->dead;
}

void Deployment::Inject(size_t program, FaultKind kind, int64_t length) {
  kernel->scheduler.WaitUntilIdle();
  Slot& slot = slots_[program];
  Process* process = slot.process;
  if (length == kNever) {
    slot.restart_at = kNever;
  }
  if (process->dead && kind != FaultKind::kIsolate) {
    return;
  }
  std::string words = InWords({0, kind, slot.name, length});
  if (length == kNever) {
    words.resize(words.find(','));
  }
  kernel->journal.Note("fault", words, length == kNever ? 0 : length);
  if (kind == FaultKind::kFreeze || kind == FaultKind::kIsolate) {
    int64_t& until = kind == FaultKind::kFreeze ? process->frozen_until
                                                : slot.machine->isolated_until;
    until = std::max(until, VirtualNow() + length);
    repaired_at_ = std::max(repaired_at_, until);
    return;
  }
  const bool stopping = slot.downtime.has_value();
  slot.downtime = std::max(length, slot.downtime.value_or(0));
  if (kind == FaultKind::kKill) {
    kernel->End(process, 128 + SIGKILL);
  } else if (!stopping) {  // A second SIGTERM would kill it.
    kernel->Terminate(process);
    kernel->scheduler.At(VirtualNow() + kStopPatience, [process] {
      if (!process->dead) {
        kernel->Finish("deadlock or hang after SIGTERM",
                       process->name + " has not exited within 60 s" +
                           kernel->DescribeThreads(process));
      }
    });
  }
}

void Deployment::AwaitExit(size_t program) {
  for (const Process* process = slots_[program].process; !process->dead;) {
    kernel->scheduler.Block(&slots_[program], "the exit of a program");
  }
}

void Deployment::Restart(size_t program) {
  Inject(program, FaultKind::kKill, kNever);
  Boot(&slots_[program]);
}

std::vector<Fault> Deployment::FaultsOfPhase(int64_t duration) {
  if (scenario_.drawn) {
    std::vector<std::string> programs;
    std::vector<std::string> nodes;
    for (const Slot& slot : slots_) {
      (IsNode(&slot) ? nodes : programs).push_back(slot.name);
    }
    for (Fault& fault :
         DrawFaults({scenario_.seed, sim::Stream::kFaults, fault_time_},
                    options_.faults, duration, programs, nodes)) {
      fault.at_us += fault_time_;
      scenario_.faults.push_back(std::move(fault));
    }
    on_faults_(scenario_);
  }
  std::vector<Fault> faults;
  for (Fault fault : scenario_.faults) {
    fault.at_us -= fault_time_;
    if (fault.at_us >= 0 && fault.at_us < duration) {
      faults.push_back(std::move(fault));
    }
  }
  fault_time_ += duration;
  return faults;
}

void Deployment::StrikeDue(std::vector<Armed>* armed) {
  for (size_t i = 0; i < armed->size();) {
    const Armed one = (*armed)[i];
    if (slots_[one.program].sends < one.sends && VirtualNow() < one.deadline) {
      ++i;
      continue;
    }
    armed->erase(armed->begin() + static_cast<ptrdiff_t>(i));
    Inject(one.program, one.fault.kind, one.fault.length_us);
  }
}

void Deployment::RunWithFaults(int64_t duration) {
  if (duration <= 0 || std::exchange(injecting_, true)) {
    kernel->Finish(kMisuse,
                   "RunWithFaults needs a positive duration, and calls of it "
                   "must not overlap");
  }
  if (kernel->network.FindMachine("") != nullptr) {
    kernel->Finish(kMisuse, "embedded nodes need programs on " +
                                std::to_string(options_.nodes) + " machines");
  }
  const int64_t begin = VirtualNow();
  const std::vector<Fault> faults = FaultsOfPhase(duration);
  std::vector<Armed> armed;
  for (auto next = faults.begin(); next != faults.end() || !armed.empty();) {
    int64_t until = next == faults.end() ? kNever : begin + next->at_us;
    for (const Armed& one : armed) {
      until = std::min(until, one.deadline);
    }
    awaits_sends_ = !armed.empty();
    kernel->scheduler.Block(&awaits_sends_, "RunWithFaults", until);
    for (; next != faults.end() && begin + next->at_us <= VirtualNow();
         ++next) {
      const auto slot = std::ranges::find(slots_, next->program, &Slot::name);
      if (slot == slots_.end()) {
        kernel->Finish(kMisuse, "the scenario names the program \"" +
                                    next->program +
                                    "\", which has not started");
      }
      armed.push_back({*next, static_cast<size_t>(slot - slots_.begin()),
                       slot->sends + next->after_sends,
                       VirtualNow() + kSendPatience});
    }
    StrikeDue(&armed);
  }
  awaits_sends_ = false;
  kernel->scheduler.Block(nullptr, "RunWithFaults", begin + duration);
  AwaitRecovery();
  time_limit_ += VirtualNow() - begin;
  injecting_ = false;
}

void Deployment::AwaitRecovery() {
  for (size_t i = 0; i < slots_.size(); ++i) {
    if (slots_[i].downtime.has_value()) {
      AwaitExit(i);
    }
  }
  kernel->scheduler.Block(
      nullptr, "RunWithFaults",
      repaired_at_ + (std::exchange(names_abandoned_, false) ? kLeaseExpiry
                                                             : kRecoveryTime));
  for (const Machine* machine : node_machines_) {
    if (options_.embedded && !machine->ports_used.contains(kPeerPort) &&
        VirtualNow() > kSecond) {
      kernel->Finish(kMisuse, "no program on the machine " + machine->name +
                                  " has started its embedded node");
    }
  }
}

std::string Deployment::DescribeExits() const {
  std::string text;
  for (const Slot& slot : slots_) {
    if (slot.failed_exits > 0) {
      text += slot.name + " has exited with an error " +
              std::to_string(slot.failed_exits) + " times.\n";
    }
  }
  return text;
}

uint64_t Deployment::Random(uint64_t below) {
  if (below == 0) {
    kernel->Finish(kMisuse, "World::Random needs a limit greater than 0");
  }
  return random_.Below(below);
}

}  // namespace raregistry::tools::app
