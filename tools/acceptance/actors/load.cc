// Closed-loop and open-loop loads for the benchmark.
#include <raregistry/actors.h>

#include <atomic>
#include <sstream>
#include <thread>

#include "tools/acceptance/actors/app.h"
#include "tools/acceptance/actors/closed_loop.h"

namespace raregistry::tools {
namespace {

class RoomLoad {
 public:
  // Calls the rooms in turn, until the time is up and each has been called.
  Figures Run() {
    method_ = NextArgument<std::string>();
    request_ = NextArgument<std::string>();
    return loop_.Run([this](size_t room) {
      rooms_.CallThen(RoomKey(room), method_, request_,
                      [this](const auto& response) { loop_.Done(response); });
    });
  }

  // Calls one room at a fixed rate, and counts the results that arrive
  // meanwhile.
  Figures Offer() {
    const auto handler_ms = NextArgument<std::string>();
    const auto rate = NextArgument<double>();
    const auto calls = static_cast<int>(rate * NextArgument<double>());
    const std::chrono::seconds timeout(NextArgument<int>());
    const auto then = [this](const Result<std::string>& response) {
      if (response) ++succeeded_;
      if (response.error().code == Code::kOutcomeUnknown) ++unknown_;
    };
    succeeded_ = unknown_ = 0;
    const double start = MonotonicSeconds();
    for (int i = 1; i <= calls; ++i) {
      rooms_.CallThen(RoomKey(0), "sleep", handler_ms, then, timeout);
      std::this_thread::sleep_for(
          std::chrono::duration<double>(start + i / rate - MonotonicSeconds()));
    }
    return {{"succeeded", succeeded_},
            {"unknown", unknown_},
            {"seconds", MonotonicSeconds() - start}};
  }

  // Sums the stored accounts.
  Figures Totals() {
    Figures totals{{"balance", 0}, {"sent", 0}, {"received", 0}};
    ForEachState([&](const std::string& state) {
      const Account account = Account::Parse(state);
      totals["balance"] += static_cast<double>(account.balance);
      totals["sent"] += static_cast<double>(account.sent);
      totals["received"] += static_cast<double>(account.received);
    });
    return totals;
  }

  // Counts the stored ticks by their lateness in milliseconds.
  Figures Ticks() {
    Figures counts;
    ForEachState([&](const std::string& state) {
      std::istringstream ticks(state);
      for (std::string late; ticks >> late;) {
        ++counts[late];
      }
    });
    return counts;
  }

 private:
  // The pages are not one snapshot.
  void ForEachState(const std::function<void(const std::string&)>& visit) {
    const Records records(cluster_, kRoomType);
    for (std::string after;;) {
      const auto page = records.List("", after);
      if (!page) {
        ExitWithFailure(page.error().message);
      }
      if (page->empty()) {
        return;
      }
      for (const Record& record : *page) {
        visit(record.value);
      }
      after = page->back().key;
    }
  }

  std::string method_;
  std::string request_;
  ClosedLoop loop_;
  std::atomic<size_t> succeeded_ = 0;
  std::atomic<size_t> unknown_ = 0;
  Client cluster_{{.timeout = kLongTimeout}};
  Actors rooms_{cluster_, kRoomType};
};

}  // namespace

void RunRoomLoad() {
  RoomLoad load;
  ServeCommands({{"run", [&] { return load.Run(); }},
                 {"totals", [&] { return load.Totals(); }},
                 {"ticks", [&] { return load.Ticks(); }},
                 {"offer", [&] { return load.Offer(); }}});
}

}  // namespace raregistry::tools
