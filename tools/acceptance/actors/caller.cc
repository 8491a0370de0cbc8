// Calls the rooms continuously, and exits at the first wrong response.
#include <raregistry/actors.h>

#include <algorithm>
#include <array>
#include <condition_variable>
#include <mutex>
#include <numeric>
#include <random>
#include <set>
#include <thread>
#include <vector>

#include "tools/acceptance/actors/app.h"
#include "tools/acceptance/actors/ledger.h"

namespace raregistry::tools {
namespace {

constexpr size_t kOpenCallsMax = 1024;
constexpr size_t kWritesPerRoomMax = 32'000;  // fills a state of 64 KiB
constexpr std::chrono::milliseconds kShortTimeout(20);

std::string EncodeWrite(Ledger::WriteId id) {
  return {static_cast<char>(id >> 8), static_cast<char>(id)};
}

Ledger::History DecodeHistory(const std::string& bytes) {
  if (bytes.size() % 2 != 0) ExitWithFailure("a response is truncated");
  Ledger::History history;
  for (size_t i = 0; i < bytes.size(); i += 2) {
    history.push_back(static_cast<uint8_t>(bytes[i]) << 8 |
                      static_cast<uint8_t>(bytes[i + 1]));
  }
  return history;
}

std::string HistoryText(const Ledger::History& history) {
  std::string text;
  for (const Ledger::WriteId id : history) text += " " + std::to_string(id);
  return text;
}

class CheckingCaller {
 public:
  Figures Start() {
    Pause();
    ledgers_.resize(NextArgument<size_t>());
    const auto rate = NextArgument<double>();
    random_.seed(NextArgument<uint64_t>());
    generator_ = std::jthread(
        [this, rate](const std::stop_token& stop) { Generate(rate, stop); });
    return {};
  }

  Figures Pause() {
    generator_ = {};
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return open_.empty(); });
    return {};
  }

  // Waits for more acknowledged writes, and then for all calls that are open.
  Figures Progress() {
    const auto writes = NextArgument<double>();
    std::unique_lock lock(mutex_);
    const double goal = counts_["writes"] + writes;
    changed_.wait(lock, [&] { return counts_["writes"] >= goal; });
    const size_t issued = issued_;
    changed_.wait(lock,
                  [&] { return open_.empty() || *open_.begin() >= issued; });
    return counts_;
  }

  // Returns the number of rooms in each process.
  Figures Locate() {
    located_.clear();
    ReadEach(AllRooms(), "pid", [this](size_t room, const std::string& pid) {
      located_[pid].push_back(room);
    });
    Figures rooms;
    for (const auto& [pid, own] : located_) rooms.emplace(pid, own.size());
    return rooms;
  }

  // Returns when the first and the last room of a killed process responded.
  Figures Probe() {
    const auto killed = NextArgument<std::string>();
    Figures times;
    const auto record = [&](size_t, const std::string& pid) {
      if (pid != killed) times.emplace("first", MonotonicSeconds());
      times["last"] = MonotonicSeconds();
    };
    // One room goes ahead, so that its time excludes the probe's own burst.
    const std::vector<size_t>& rooms = located_[killed];
    if (!rooms.empty()) ReadEach({rooms.front()}, "pid", record);
    ReadEach(rooms, "pid", record);
    return times;
  }

  Figures Verify() {
    Pause();
    ReadEach(AllRooms(), "history", [&](size_t room, const std::string& bytes) {
      CheckResponse(room, ledgers_[room].BeginRead(), bytes);
      Check(room, ledgers_[room].CheckOrder());
    });
    const std::lock_guard lock(mutex_);
    return counts_;
  }

  Figures Leader() const {
    if (const auto members = callers_[0].cluster.Members()) {
      for (const MemberInfo& member : *members) {
        if (member.leader) return {{"node", member.node}};
      }
    }
    return {};
  }

  // Returns the tokens of the host entries as keys.
  Figures Hosts() const {
    const auto entries = hosts_.List();
    if (!entries) ExitWithFailure(entries.error().message);
    Figures tokens;
    for (const auto& entry : *entries) tokens[std::to_string(entry.token)] = 0;
    return tokens;
  }

  // Waits until the watch has reported why a host entry was removed.
  Figures Removal() {
    const auto token = NextArgument<uint64_t>();
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return removals_.contains(token); });
    return {{"expired", removals_[token] == Reason::kLeaseRanOut}};
  }

 private:
  struct Caller {
    Client cluster{{.lease = kLongTimeout, .timeout = kLongTimeout}};
    Actors rooms{cluster, kRoomType};
  };

  // Calls come in bursts to one room, so that they overlap and share batches.
  void Generate(double rate, const std::stop_token& stop) {
    double due = MonotonicSeconds();
    while (!stop.stop_requested()) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
      const double now = MonotonicSeconds();
      due = std::max(due, now - 0.05);
      while (due < now) {
        const size_t room = random_() % ledgers_.size();
        for (size_t burst = 1 + random_() % 4; burst > 0; --burst) {
          Issue(room);
          due += 1 / rate;
        }
      }
    }
  }

  void Issue(size_t room) {
    std::unique_lock lock(mutex_);
    if (open_.size() >= kOpenCallsMax) return;
    Ledger& ledger = ledgers_[room];
    const size_t caller = random_() % callers_.size();
    const bool reads =
        random_() % 3 == 0 || ledger.issued() == kWritesPerRoomMax;
    const bool throws = !reads && random_() % 20 == 0;
    const bool hurried = random_() % 20 == 0;
    const auto call = reads ? ledger.BeginRead() : ledger.BeginWrite(caller);
    const size_t number = issued_++;
    open_.insert(number);
    lock.unlock();
    const auto then = [=, this](const Result<std::string>& response) {
      const std::lock_guard guard(mutex_);
      const Error error = response.error();
      if (response) {
        if (throws) Check(room, "a handler that threw was acknowledged");
        CheckResponse(room, call, *response);
        ++counts_[reads ? "reads" : "writes"];
      } else if (throws && error.code == Code::kInvalid) {
        Check(room, ledgers_[room].Refused(call));
        ++counts_["thrown"];
      } else {
        RecordError(room, call, error, hurried);
      }
      open_.erase(number);
      changed_.notify_one();
    };
    const char* write = throws ? "throw" : "append";
    callers_[caller].rooms.CallThen(RoomKey(room), reads ? "history" : write,
                                    EncodeWrite(call.write.value_or(0)), then,
                                    hurried ? kShortTimeout : kLongTimeout);
  }

  void RecordError(size_t room, const Ledger::Call& call, const Error& error,
                   bool hurried) {
    const bool unknown = error.code == Code::kOutcomeUnknown;
    if (!unknown) Check(room, ledgers_[room].Refused(call), error.message);
    ++counts_[unknown ? "unknown" : "refused"];
    if (hurried) return;
    ++counts_["unexpected"];
    std::cerr << error << '\n';
  }

  void CheckResponse(size_t room, const Ledger::Call& call,
                     const std::string& bytes) {
    const Ledger::History response = DecodeHistory(bytes);
    const auto violation = ledgers_[room].Succeeded(call, response);
    if (!violation.empty()) Check(room, violation, HistoryText(response));
  }

  void Check(size_t room, Ledger::Violation violation,
             const std::string& response = "") const {
    if (violation.empty()) return;
    ExitWithFailure(RoomKey(room) + ": " + std::string(violation) +
                    "\nhistory: " + HistoryText(ledgers_[room].history()) +
                    "\nresponse:" + response);
  }

  std::vector<size_t> AllRooms() const {
    std::vector<size_t> rooms(ledgers_.size());
    std::iota(rooms.begin(), rooms.end(), 0);
    return rooms;
  }

  // Calls the rooms concurrently. `each` runs with the mutex held.
  void ReadEach(const std::vector<size_t>& rooms, const char* method,
                const std::function<void(size_t, const std::string&)>& each) {
    size_t left = rooms.size();
    std::condition_variable finished;
    for (const size_t room : rooms) {
      const auto then = [&, room](const Result<std::string>& response) {
        if (!response) ExitWithFailure(response.error().message);
        const std::lock_guard lock(mutex_);
        each(room, *response);
        if (--left == 0) finished.notify_one();
      };
      callers_[0].rooms.CallThen(RoomKey(room), method, "", then);
    }
    std::unique_lock lock(mutex_);
    finished.wait(lock, [&] { return left == 0; });
  }

  void RecordRemoval(const Change& change) {
    if (!change.gone) return;
    const std::lock_guard lock(mutex_);
    removals_[change.registration.token] = change.reason;
    changed_.notify_one();
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<Ledger> ledgers_;
  std::set<size_t> open_;
  size_t issued_ = 0;
  Figures counts_;
  std::map<std::string, std::vector<size_t>> located_;
  std::map<uint64_t, Reason> removals_;
  std::mt19937_64 random_;
  // One client can still know a room's old host while the other client writes
  // to its new host, which is how a stale read would arise.
  std::array<Caller, 2> callers_;
  DuplicateRegistry hosts_ =
      callers_[0].cluster.Duplicate(std::string(kRoomType) + ".hosts");
  View watch_ =
      hosts_.Watch("", [this](auto& change) { RecordRemoval(change); });
  std::jthread generator_;
};

}  // namespace

void RunCheckingCaller() {
  CheckingCaller caller;
  ServeCommands({
      {"start", [&] { return caller.Start(); }},
      {"pause", [&] { return caller.Pause(); }},
      {"progress", [&] { return caller.Progress(); }},
      {"locate", [&] { return caller.Locate(); }},
      {"probe", [&] { return caller.Probe(); }},
      {"verify", [&] { return caller.Verify(); }},
      {"leader", [&] { return caller.Leader(); }},
      {"hosts", [&] { return caller.Hosts(); }},
      {"removal", [&] { return caller.Removal(); }},
  });
}

}  // namespace raregistry::tools
