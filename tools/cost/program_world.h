// ProgramWorld runs programs beside one node, in memory, and counts the work of
// each program. Its applications respond immediately.
#ifndef RAREGISTRY_TOOLS_COST_PROGRAM_WORLD_H_
#define RAREGISTRY_TOOLS_COST_PROGRAM_WORLD_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "registry/program/program_link.h"
#include "tools/cost/meter.h"
#include "tools/cost/metered_world.h"

namespace raregistry::cost {

// A server or an actor never finishes a request with this text.
inline constexpr const char* kHang = "hang";

struct ProgramCost {
  int64_t work = 0;
  int64_t blocks = 0;  // the part of `work` that is not allocation
  int64_t bytes = 0;   // sent and received
  std::set<std::string_view> events;
};

class ProgramWorld;

// One program, with its application and its transport.
class App final : public registry::Transport {
 public:
  App(ProgramWorld* world, const std::string& address);
  ~App() override;

  // The event is processed in the next turn.
  void Do(registry::ProgramEvent event);
  // Runs the world until the effect for this name, request, view, message or
  // host has come. An effect replaces an earlier one of its kind and ID.
  template <typename Effect>
  Effect Await(uint64_t id) {
    return std::get<Effect>(Await(id, registry::ProgramEffect(Effect{})));
  }
  template <typename Effect>
  bool Has(uint64_t id) const {
    return effects_.contains({id, registry::ProgramEffect(Effect{}).index()});
  }
  // Resets the connection of the sessions, or all connections to a program.
  void ResetSessionLink();
  void ResetLinksTo(const App* other);
  const registry::Program& program() const { return link_->program(); }
  size_t hanging() const { return hanging_; }  // requests with kHang, ever

  registry::ConnectionId Connect(const std::string& address) override;
  registry::ConnectionId ConnectToProgram(const std::string& address) override;
  size_t Send(registry::ConnectionId id, std::string bytes) override;
  void Close(registry::ConnectionId id) override;

 private:
  friend class ProgramWorld;
  // The other end of a connection is the node or a program.
  struct End {
    Client* at_node = nullptr;
    App* app = nullptr;
    registry::ConnectionId id;
  };

  registry::ProgramEffect Await(uint64_t id,
                                const registry::ProgramEffect& kind);
  bool Turn();  // returns whether it had work
  void Receive(registry::ConnectionId id, std::string bytes);
  void Reset(registry::ConnectionId id);
  void OnEffect(registry::ProgramEffect effect);
  void RunHandlers(const registry::RunBatch& batch);
  void Keep(registry::ProgramEffect effect);

  ProgramWorld* const world_;
  const std::string address_;
  Account* const account_ = NewAccount();
  ProgramCost cost_;
  registry::ConnectionId last_id_;
  std::map<registry::ConnectionId, End> ends_;
  std::vector<std::function<void()>> posted_;
  // By ID and kind.
  std::map<std::pair<uint64_t, size_t>, registry::ProgramEffect> effects_;
  std::map<registry::HeldId, std::vector<registry::CallTicket>> unanswered_;
  size_t hanging_ = 0;
  std::unique_ptr<registry::ProgramLink> link_;
};

class ProgramWorld final : public MeteredWorld {
 public:
  ProgramWorld();
  ~ProgramWorld() override;

  App* NewApp();
  uint64_t NewId() { return ++last_id_; }
  // Runs until the condition holds. If that takes too long, it reports `what`.
  void Until(const std::string& what, const std::function<bool()>& condition);
  // Returns what `app` spends on `action` and on its consequences.
  ProgramCost CostOf(App* app, const std::function<void()>& action);

  using MeteredWorld::now;
  using World::Fail;

 private:
  friend class App;
  bool Poll() override;

  std::map<std::string, std::unique_ptr<App>> apps_;  // by address
  uint64_t last_id_ = 0;
};

}  // namespace raregistry::cost

#endif  // RAREGISTRY_TOOLS_COST_PROGRAM_WORLD_H_
