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

void Deposit(std::string& state, const std::string& amount) {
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

void Ring(std::string& /*state*/, const std::string& time) {
  const std::lock_guard lock(AllRuns().mutex);
  AllRuns().lateness.push_back(MonotonicSeconds() - std::stod(time));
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
  type->Write("forward", [](auto&, auto& fault, WriteContext& context) {
    context.Send(kRoomType, context.key, "faulty", fault);
  });
}

Figures BankRuns() {
  Runs& runs = AllRuns();
  const std::lock_guard lock(runs.mutex);
  Figures figures{{"deposits", runs.deposits}, {"rings", runs.lateness.size()}};
  if (!runs.lateness.empty()) {
    std::ranges::sort(runs.lateness);
    figures["earliest"] = runs.lateness.front();
    figures["median"] = runs.lateness[runs.lateness.size() / 2];
    figures["latest"] = runs.lateness.back();
  }
  return figures;
}

}  // namespace raregistry::tools
