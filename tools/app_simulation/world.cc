// The functions of simulation.h that simulated threads call.
#include <raregistry/simulation.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "tools/app_simulation/deployment.h"
#include "tools/app_simulation/injector.h"

namespace raregistry::simulation {
namespace {

using tools::app::FaultKind;
using tools::app::kernel;
using tools::app::kNever;
using tools::app::self;

tools::app::Deployment& Current() {
  if (self == nullptr) {
    std::fputs(
        "raregistry::simulation: World and Program work only inside the "
        "function that Explore runs\n",
        stderr);
    std::abort();
  }
  return *tools::app::deployment;
}

// The fault may hit the caller's own program, which then stays in the sleep.
void Strike(size_t program, FaultKind kind, int64_t length) {
  Current().Inject(program, {.kind = kind, .length_us = length});
  kernel->scheduler.SleepUntil(kernel->scheduler.now());
}

// Duration::max() must not overflow.
int64_t Bounded(Duration duration) {
  return std::clamp<int64_t>(duration.count(), 0, kNever / 4);
}

}  // namespace

void Program::Kill() const { Strike(index_, FaultKind::kKill, kNever); }

void Program::Stop() const {
  Strike(index_, FaultKind::kStop, kNever);
  Current().AwaitExit(index_);
}

void Program::Restart() const {
  Current().Restart(index_);
  kernel->scheduler.SleepUntil(kernel->scheduler.now());
}

void Program::Freeze(Duration duration) const {
  Strike(index_, FaultKind::kFreeze, Bounded(duration));
}

void Program::Isolate(Duration duration) const {
  Strike(index_, FaultKind::kIsolate, Bounded(duration));
}

bool Program::running() const {
  tools::app::Deployment& deployment = Current();
  kernel->scheduler.Step();
  return deployment.IsRunning(index_);
}

Program World::Launch(std::string_view name, std::function<int()> main,
                      std::string_view machine) {
  return Program(Current().Start(name, std::move(main), machine));
}

Program World::Node(int number) { return Program(Current().Node(number)); }

void World::RunWithFaults(Duration duration) {
  Current();
  tools::app::injector->RunWithFaults(Bounded(duration));
}

void World::Pause() {
  Current();
  kernel->FaultPoint();
  kernel->scheduler.Preempt();
}

void World::Sometimes(std::string_view label, bool condition) {
  Current();
  kernel->evidence.Sometimes(label, condition);
}

void World::Note(std::string_view text) {
  Current();
  kernel->journal.Begin(this, self->process, std::string(text));
  kernel->journal.End(this, "note", true);
}

void World::Fail(std::string_view rule, std::string_view detail) {
  Current();
  kernel->Finish(rule.empty() ? "World::Fail" : rule, detail);
}

uint64_t World::Random(uint64_t below) { return Current().Random(below); }

void internal::FailIfSimulated(std::string_view rule, std::string_view detail) {
  if (self != nullptr) {
    kernel->Finish(rule, detail);
  }
}

// By the Itanium ABI, a pointer to a virtual function holds its offset in the
// table, plus one on x86-64. Two entries precede the table.
void* internal::ReplaceVirtual(void* object, const void* method,
                               void* function) {
  constexpr ptrdiff_t kFunctionsMax = 48;
  uintptr_t offset = 0;
  std::memcpy(&offset, method, sizeof offset);
  void** const table = *static_cast<void***>(object);
  void** const whole = new void*[2 + kFunctionsMax];
  std::copy(table - 2, table + kFunctionsMax, whole);
  void** const copy = whole + 2;
  *static_cast<void***>(object) = copy;
  CHECK_LT(offset / sizeof(void*), size_t{kFunctionsMax});
  return std::exchange(copy[offset / sizeof(void*)], function);
}

}  // namespace raregistry::simulation
