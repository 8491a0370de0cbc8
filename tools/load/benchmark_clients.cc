// The clients that tools/benchmark needs and that loadgen cannot provide. The
// program reads commands from standard input, and prints one line of JSON for
// each command. At the end of its input, it shuts its clients down cleanly.
//
//   hold N            starts N idle clients, each of which holds a name
//   check             counts the names that still have their first token
//   standby           waits in the queue for the name of a server
//   call              calls that server until it responds with its process ID
//   calls RATE        starts to call that server on a fixed schedule
//   updates RATE KEYS BYTES   starts to update imported names in the same way
//   latency           reports the responses since the previous report
//   stop              stops the load, and reports its remaining responses
//   watch KEYS WIDE   watches each imported name, and WIDE times all names
//   changes           counts the changes that the watches have received
//   pages             lists the first pages of the imported names
#include <raregistry/client.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <deque>
#include <functional>
#include <iostream>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "net/client.h"
#include "registry/client/view.h"
#include "tools/common/histogram.h"

namespace raregistry::tools {
namespace {

using Figures = std::map<std::string, uint64_t>;

// These two match tools/benchmark/deployment.py.
constexpr char kRegistry[] = "s";
std::string ImportedKey(int64_t number) {
  return absl::StrCat("service-", absl::Dec(number, absl::kZeroPad16));
}

constexpr char kServerKey[] = "server";
constexpr std::chrono::seconds kTimeout(60);

[[noreturn]] void Fail(const std::string& message) {
  std::cerr << "benchmark_clients: " + message + "\n";
  std::_Exit(1);
}

int64_t NextArgument() {
  int64_t value = -1;
  if (!(std::cin >> value) || value < 0) Fail("a command lacks a number");
  return value;
}

net::BlockingClientOptions ProtocolOptions(bool open_session) {
  const char* endpoints = std::getenv("RAREGISTRY_ENDPOINTS");
  if (endpoints == nullptr) Fail("RAREGISTRY_ENDPOINTS is not set");
  registry::ClientOptions options;
  options.endpoints = absl::StrSplit(endpoints, ',');
  options.open_session = open_session;
  options.deadline = raft::Millis(1000 * kTimeout.count());
  options.in_flight_max = 512;
  return {.client = options};
}

// Starts requests at a fixed rate. A failed request ends the program.
class PacedLoad {
 public:
  using Done = std::function<void()>;

  void Start(int64_t rate,
             const std::function<void(int64_t, const Done&)>& request) {
    if (rate == 0) Fail("the rate must be positive");
    thread_ = std::jthread([=, this](const std::stop_token& stop) {
      const auto start = std::chrono::steady_clock::now();
      for (int64_t i = 0; !stop.stop_requested(); ++i) {
        std::this_thread::sleep_until(
            start + std::chrono::microseconds(i * 1'000'000 / rate));
        ++in_flight_;
        request(i, [this, sent = net::Now()] {
          const std::lock_guard lock(mutex_);
          latency_us_.Add(static_cast<uint64_t>((net::Now() - sent).value()));
          --in_flight_;
          responded_.notify_one();
        });
      }
    });
  }
  Figures Latency() {
    return ReportWhen([this] { return latency_us_.count() > 0; });
  }
  Figures Stop() {
    thread_ = {};
    return ReportWhen([this] { return in_flight_ == 0; });
  }

 private:
  Figures ReportWhen(const std::function<bool()>& ready) {
    std::unique_lock lock(mutex_);
    if (!responded_.wait_for(lock, 2 * kTimeout, ready)) Fail("no response");
    const Histogram latency = std::exchange(latency_us_, {});
    return {{"responses", latency.count()},
            {"p50_us", latency.Percentile(500'000)},
            {"p99_us", latency.Percentile(990'000)},
            {"max_us", latency.max()}};
  }

  std::mutex mutex_;
  std::condition_variable responded_;
  Histogram latency_us_;
  std::atomic<int64_t> in_flight_ = 0;
  std::jthread thread_;
};

// Every tenth watch stalls: it sends no request after its initial list.
class Watches {
 public:
  Figures Start(int64_t keys, int64_t wide) {
    for (int64_t i = 0; i < keys + wide; ++i) {
      if (i % 500 == 0) clients_.emplace_back(ProtocolOptions(false));
      const auto range = i < keys ? registry::KeyRange::OfKey(ImportedKey(i))
                                  : registry::KeyRange();
      views_.emplace_back(kRegistry, range, raft::Millis(10'000));
      Poll(&clients_.back(), &views_.back(), /*stalls=*/i % 10 == 9);
    }
    while (listed_ < views_.size()) {
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return {{"watches", listed_}};
  }
  Figures Changes() const { return {{"changes", changes_}}; }

 private:
  void Poll(net::BlockingClient* client, registry::View* view, bool stalls) {
    client->Start(view->Next(), [=, this](const registry::CallResult& result) {
      const auto* response = std::get_if<registry::ReadReply>(&result);
      const bool first = view->revision() == registry::Revision();
      if (const auto update = response ? view->Take(*response) : std::nullopt) {
        listed_ += first;
        if (stalls) return;
        if (!update->listed) changes_ += update->changes.size();
      }
      Poll(client, view, stalls);
    });
  }

  std::atomic<uint64_t> listed_ = 0;
  std::atomic<uint64_t> changes_ = 0;
  std::deque<registry::View> views_;
  // Declared last, because the clients' threads use the other members.
  std::deque<net::BlockingClient> clients_;
};

class IdleHolders {
 public:
  Figures Hold(int64_t count) {
    const auto report = [this](const Error& error) {
      std::cerr << error << "\n";
      ++errors_;
    };
    for (int64_t i = 0; i < count; ++i) {
      clients_.emplace_back(Options{.timeout = kTimeout, .report = report});
      const std::string key = absl::StrCat("holder-", i);
      const Held& held =
          held_.emplace_back(clients_.back().Unique(kRegistry).Hold(key, i));
      if (!held) Fail(held.error().message);
      tokens_[key] = held.token();
    }
    return {{"held", held_.size()}};
  }
  Figures Check() {
    Client reader({.timeout = kTimeout});
    const auto names = reader.Unique(kRegistry).List("holder-");
    if (!names) Fail(names.error().message);
    uint64_t kept = 0;
    for (const Registration& name : *names) {
      kept += name.token == tokens_[name.key];
    }
    return {{"kept", kept}, {"errors", errors_}};
  }

 private:
  std::atomic<uint64_t> errors_ = 0;
  std::map<std::string, uint64_t> tokens_;
  std::deque<Client> clients_;
  std::vector<Held> held_;
};

Figures ListPages() {
  net::BlockingClient client(ProtocolOptions(false));
  registry::List list{.registry = kRegistry};
  Histogram latency_us;
  for (bool more = true; more && latency_us.count() < 200;) {
    const raft::Time start = net::Now();
    const registry::ReadReply page = client.Read(list);
    latency_us.Add(static_cast<uint64_t>((net::Now() - start).value()));
    if (page.keys.empty()) Fail("a page could not be listed");
    list.after = {page.keys.back(), page.registrations.back().revision};
    more = page.more;
  }
  return {{"p50_us", latency_us.Percentile(500'000)}};
}

// Runs the commands. Each client is created by the first command that uses it.
class Commands {
 public:
  ~Commands() { load_.Stop(); }

  Figures Run(const std::string& command) {
    if (command == "hold") return holders_.Hold(NextArgument());
    if (command == "check") return holders_.Check();
    if (command == "standby") return Standby();
    if (command == "call") return Call();
    if (command == "calls") return StartCalls();
    if (command == "updates") return StartUpdates();
    if (command == "latency") return load_.Latency();
    if (command == "stop") return load_.Stop();
    if (command == "changes") return watches_.Changes();
    if (command == "pages") return ListPages();
    if (command != "watch") Fail("unknown command " + command);
    const int64_t keys = NextArgument();
    return watches_.Start(keys, NextArgument());
  }

 private:
  UniqueRegistry Servers() {
    if (!client_) {
      client_.emplace(
          Options{.timeout = kTimeout, .grace = std::chrono::milliseconds(0)});
    }
    return client_->Unique(kRegistry);
  }
  Figures Standby() {
    server_ = Servers().Standby(
        kServerKey, [](const Message&) { return std::to_string(getpid()); });
    // The response proves that the earlier request has reached the queue.
    static_cast<void>(Servers().Lookup(kServerKey));
    return {};
  }
  Figures Call() {
    const auto deadline = std::chrono::steady_clock::now() + kTimeout;
    while (std::chrono::steady_clock::now() < deadline) {
      const auto pid = Servers().Call(kServerKey, "");
      if (pid) return {{"pid", std::stoul(*pid)}};
    }
    Fail("no server responds");
  }
  Figures StartCalls() {
    load_.Start(NextArgument(), [servers = Servers()](
                                    int64_t,
                                    const PacedLoad::Done& done) mutable {
      servers.CallThen(kServerKey, "", [done](const Result<std::string>& pid) {
        if (!pid) Fail("a call failed: " + pid.error().message);
        done();
      });
    });
    return {};
  }
  Figures StartUpdates() {
    const int64_t rate = NextArgument();
    const int64_t keys = std::max<int64_t>(NextArgument(), 1);
    const std::string padding(static_cast<size_t>(NextArgument()), 'v');
    if (!writer_) writer_.emplace(ProtocolOptions(true));
    load_.Start(rate, [=, this](int64_t i, const PacedLoad::Done& done) {
      const registry::UpdateValue update{
          .registry = kRegistry,
          .key = ImportedKey(i * 7919 % keys),
          .change = registry::SetValue{absl::StrCat(i, padding)},
          .any_owner = true};
      writer_->Start(registry::Operation(update), [done](const auto& result) {
        const registry::Error error = registry::ErrorOf(result);
        if (error != registry::Error::kOk) {
          Fail(std::string{"an update failed: "}.append(
              registry::ToString(error)));
        }
        done();
      });
    });
    return {};
  }

  PacedLoad load_;
  IdleHolders holders_;
  Watches watches_;
  std::optional<net::BlockingClient> writer_;
  std::optional<Client> client_;
  std::optional<Held> server_;
};

}  // namespace
}  // namespace raregistry::tools

int main() {
  raregistry::tools::Commands commands;
  const auto field = [](std::string* out, const auto& figure) {
    absl::StrAppend(out, "\"", figure.first, "\":", figure.second);
  };
  for (std::string command; std::cin >> command;) {
    const std::string fields = absl::StrJoin(commands.Run(command), ",", field);
    std::cout << '{' << fields << '}' << std::endl;
  }
}
