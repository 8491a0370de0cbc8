// The benchmark's lookups and registrations. Its commands are:
//
//   holds KEYS IN_FLIGHT SECONDS     holds at least KEYS new names
//   lookups KEYS IN_FLIGHT SECONDS   looks up the first KEYS of those names
//   hold SECONDS, lookup SECONDS     time one blocking call after the other
#include <raregistry/client.h>

#include <deque>
#include <mutex>

#include "tools/acceptance/actors/app.h"
#include "tools/acceptance/actors/closed_loop.h"

namespace raregistry::tools {
namespace {

constexpr size_t kValueBytes = 64;  // as in tools/benchmark/settings.py

std::string NameKey(size_t number) {
  return "service-instance-" + std::to_string(number);
}

class NameLoad {
 public:
  Figures Holds() {
    return loop_.Run([this](size_t) {
      std::unique_lock lock(mutex_);
      const Held& held =
          held_.emplace_back(names_.BeginHold(NameKey(held_.size()), value_));
      lock.unlock();
      held.WaitThen([this, &held](const Error&) { loop_.Done(held); });
    });
  }
  Figures Lookups() {
    return loop_.Run([this](size_t key) {
      names_.LookupThen(NameKey(key),
                        [this](const auto& name) { loop_.Done(name); });
    });
  }
  Figures Hold() {
    return TimeCalls([this]() -> const Held& {
      return held_.emplace_back(names_.Hold(NameKey(held_.size()), value_));
    });
  }
  Figures Lookup() {
    return TimeCalls([this] { return names_.Lookup(NameKey(0)); });
  }

 private:
  const std::string value_ = std::string(kValueBytes, 'v');
  ClosedLoop loop_;
  std::mutex mutex_;
  // They outlive the client, which releases all names with one request.
  std::deque<Held> held_;
  Client cluster_{{.timeout = kLongTimeout}};
  UniqueRegistry names_ = cluster_.Unique(kRegistry);
};

}  // namespace

void RunNameLoad() {
  NameLoad load;
  ServeCommands({{"holds", [&] { return load.Holds(); }},
                 {"lookups", [&] { return load.Lookups(); }},
                 {"hold", [&] { return load.Hold(); }},
                 {"lookup", [&] { return load.Lookup(); }}});
}

}  // namespace raregistry::tools
