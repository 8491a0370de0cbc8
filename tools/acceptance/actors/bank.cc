// The methods of a room that use messages and timers. For them, a room is a
// bank account. A handler that is not FIXED in the environment throws or
// crashes.
#include <raregistry/actors.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <mutex>
#include <sstream>
#include <stdexcept>
#include <thread>
#include <vector>

#include "tools/acceptance/actors/app.h"

namespace raregistry::tools {
namespace {

// The handlers that have run in this process, including repeated runs.
struct Runs {
  std::mutex mutex;
  size_t deposits = 0;
  std::vector<double> lateness;  // of timers, in seconds
};

Runs& AllRuns() {
  static auto* runs = new Runs;
  return *runs;
}

void Book(std::string& state, int64_t amount, int sent, int received) {
  const Account account = Account::Parse(state);
  state = std::to_string(account.balance + amount) + " " +
          std::to_string(account.sent + sent) + " " +
          std::to_string(account.received + received);
  state.resize(kAccountBytes, ' ');
}

// The request is the number of accounts. A balance can be negative.
void Transfer(std::string& state, const std::string& accounts,
              WriteContext& context) {
  const size_t random = std::hash<std::string_view>()(context.call_id);
  const auto amount = static_cast<int64_t>(1 + (random >> 32) % 100);
  Book(state, -amount, 1, 0);
  context.Send(kRoomType, RoomKey(random % std::stoul(accounts)), "deposit",
               std::to_string(amount));
}

// With BAD_RELEASE=1 in the environment, a withdrawal erases the balance first.
void Deposit(std::string& state, const std::string& amount) {
  if (amount.starts_with('-') && NumberFromEnvironment("BAD_RELEASE", 0) != 0) {
    state.clear();
  }
  Book(state, std::stoll(amount), 0, 1);
  const std::lock_guard lock(AllRuns().mutex);
  ++AllRuns().deposits;
}

// The request is "COUNT@TIME", with a time of MonotonicSeconds.
void Remind(std::string& /*state*/, const std::string& request,
            WriteContext& context) {
  const std::string time = request.substr(request.find('@') + 1);
  const std::chrono::duration<double> delay(std::stod(time) -
                                            MonotonicSeconds());
  for (int i = std::stoi(request); i > 0; --i) {
    context.SetTimer("reminder" + std::to_string(i), "ring", time,
                     std::chrono::ceil<std::chrono::milliseconds>(delay));
  }
}

// The handler takes as many milliseconds as RING_MS in the environment says.
void Ring(std::string& /*state*/, const std::string& time) {
  static const std::chrono::milliseconds kTakes(
      NumberFromEnvironment("RING_MS", 0));
  std::this_thread::sleep_for(kTakes);
  const std::lock_guard lock(AllRuns().mutex);
  AllRuns().lateness.push_back(MonotonicSeconds() - std::stod(time));
}

constexpr std::chrono::milliseconds kPeriod(2'000);

// The request is the number of periods. The rooms tick at different times.
void StartTicking(std::string& /*state*/, const std::string& periods,
                  WriteContext& context) {
  const std::chrono::milliseconds offset(
      std::hash<std::string_view>()(context.key) % kPeriod.count());
  context.SetTimerAt("tick", "tick", periods, context.now + kPeriod + offset);
}

// The state lists each period's lateness in milliseconds, and so survives the
// host. A skipped period counts as at least one period late.
void Tick(std::string& state, const std::string& periods,
          WriteContext& context) {
  const auto late = std::chrono::floor<std::chrono::milliseconds>(
      std::chrono::system_clock::now() - context.due);
  const WriteContext::Time next = context.NextPeriod(kPeriod);
  int left = std::stoi(periods) - 1;
  state += std::to_string(late.count()) + " ";
  for (auto due = context.due + kPeriod; due < next && left > 0;
       due += kPeriod, --left) {
    state += std::to_string(std::max(late, kPeriod).count()) + " ";
  }
  if (left > 0) {
    context.SetTimerAt("tick", "tick", std::to_string(left), next);
  }
}

// Adds 1 to the balance in each of so many periods. Needs no cluster version 6.
void PayInterest(std::string& state, const std::string& periods,
                 WriteContext& context) {
  Book(state, 1, 0, 0);
  if (const int left = std::stoi(periods) - 1; left > 0) {
    context.SetTimer("interest", "interest", std::to_string(left), kPeriod);
  }
}

void Faulty(std::string& state, const std::string& fault) {
  const char* fixed = std::getenv("FIXED");
  if (fixed != nullptr && fault.starts_with(fixed)) {
    return Book(state, 0, 0, 1);
  }
  if (fault.ends_with("crash")) {
    std::_Exit(kCrashCode);
  }
  throw std::runtime_error("the ledger is closed");
}

}  // namespace

Account Account::Parse(const std::string& state) {
  Account account;
  std::istringstream(state) >> account.balance >> account.sent >>
      account.received;
  return account;
}

void AddBankMethods(DurableActor<std::string>* type) {
  type->Write("transfer", Transfer).Write("deposit", Deposit);
  type->Write("remind", Remind).Write("ring", Ring).Write("faulty", Faulty);
  type->Write("start_ticking", StartTicking).Write("tick", Tick);
  type->Write("interest", PayInterest);
  type->Write("forward", [](auto&, auto& fault, WriteContext& context) {
    context.Send(kRoomType, context.key, "faulty", fault);
  });
}

Figures BankRuns() {
  Runs& runs = AllRuns();
  const std::lock_guard lock(runs.mutex);
  return {{"deposits", runs.deposits}, {"rings", runs.lateness.size()}};
}

// This pauses the handlers, so ask only when they have finished.
Figures BankLateness() {
  Runs& runs = AllRuns();
  const std::lock_guard lock(runs.mutex);
  if (runs.lateness.empty()) ExitWithFailure("no timer has fired");
  std::ranges::sort(runs.lateness);
  return {{"earliest", runs.lateness.front()},
          {"median", runs.lateness[runs.lateness.size() / 2]},
          {"latest", runs.lateness.back()}};
}

}  // namespace raregistry::tools
