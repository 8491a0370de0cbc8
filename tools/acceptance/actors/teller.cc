// Deposits into chosen accounts, and watches their balances, for undo.py. A
// LIST is a count followed by so many account numbers. The commands are:
//
//   deposit AMOUNT LIST   deposits AMOUNT times (1 + the account's number)
//   start LIST            deposits 1 into each account in turn, until `stop`
//   progress              counts the acknowledged deposits
//   stop                  counts them by account
//   watch LIST, seen      subscribes, and returns the latest balances
//
// A failed call ends the program, so every balance is known exactly.
#include <raregistry/actors.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <vector>

#include "tools/acceptance/actors/app.h"

namespace raregistry::tools {
namespace {

constexpr size_t kOpenDepositsMax = 256;
constexpr std::chrono::milliseconds kDepositPause(100);
constexpr size_t kPausesPerRound = 100;

std::vector<size_t> NextAccounts() {
  std::vector<size_t> accounts(NextArgument<size_t>());
  std::ranges::generate(accounts, NextArgument<size_t>);
  return accounts;
}

class Teller {
 public:
  Figures DepositOnce() {
    const auto amount = NextArgument<int64_t>();
    for (const size_t account : NextAccounts()) {
      Call(account, amount * static_cast<int64_t>(1 + account));
    }
    return Stop();
  }

  Figures Start() {
    load_ = std::jthread(
        [this, accounts = NextAccounts()](const std::stop_token& stop) {
          const size_t burst = 1 + accounts.size() / kPausesPerRound;
          for (size_t i = 0; !stop.stop_requested(); ++i) {
            Call(accounts[i % accounts.size()], 1);
            if (i % burst == 0) std::this_thread::sleep_for(kDepositPause);
          }
        });
    return {};
  }

  Figures Progress() const { return {{"calls", calls_}}; }

  Figures Stop() {
    load_ = {};
    std::unique_lock lock(mutex_);
    responded_.wait(lock, [this] { return open_ == 0; });
    return acknowledged_;
  }

  Figures Watch() {
    for (const size_t account : NextAccounts()) {
      const auto see = [this, account](const Result<std::string>& state) {
        if (!state && state.error().code == Code::kWaiting) return;
        if (!state) ExitWithFailure(state.error().message);
        const std::lock_guard lock(mutex_);
        seen_[RoomKey(account)] =
            static_cast<double>(Account::Parse(*state).balance);
      };
      subscriptions_.push_back(
          rooms_.Watch(RoomKey(account), "history", "", see));
    }
    return {};
  }

  Figures Seen() {
    const std::lock_guard lock(mutex_);
    return seen_;
  }

 private:
  void Call(size_t account, int64_t amount) {
    const auto count = [this, account](const Result<std::string>& response) {
      if (!response) ExitWithFailure(response.error().message);
      const std::lock_guard lock(mutex_);
      ++acknowledged_[RoomKey(account)];
      ++calls_;
      --open_;
      responded_.notify_one();
    };
    std::unique_lock lock(mutex_);
    responded_.wait(lock, [this] { return open_ < kOpenDepositsMax; });
    ++open_;
    lock.unlock();
    rooms_.CallThen(RoomKey(account), "deposit", std::to_string(amount), count);
  }

  std::mutex mutex_;
  std::condition_variable responded_;
  size_t open_ = 0;
  std::atomic<size_t> calls_ = 0;
  Figures acknowledged_;
  Figures seen_;
  Client cluster_{{.timeout = kLongTimeout}};
  Actors rooms_{cluster_, kRoomType};
  std::vector<Subscription<std::string>> subscriptions_;
  std::jthread load_;
};

}  // namespace

void RunTeller() {
  Teller teller;
  ServeCommands({{"deposit", [&] { return teller.DepositOnce(); }},
                 {"start", [&] { return teller.Start(); }},
                 {"progress", [&] { return teller.Progress(); }},
                 {"stop", [&] { return teller.Stop(); }},
                 {"watch", [&] { return teller.Watch(); }},
                 {"seen", [&] { return teller.Seen(); }}});
}

}  // namespace raregistry::tools
