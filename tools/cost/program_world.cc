#include "tools/cost/program_world.h"

namespace raregistry::cost {
namespace {

// With less, the node would refuse some of the watches.
constexpr int kNodeMemoryMib = 2'048;
constexpr raft::Duration kEffectPatience = raft::Millis(60'000);

// Returns 0 for an effect that concerns the whole program.
template <typename Effect>
uint64_t IdOf(const Effect& effect) {
  if constexpr (requires { effect.held; }) return effect.held.value();
  if constexpr (requires { effect.question; }) return effect.question.value();
  if constexpr (requires { effect.view; }) return effect.view.value();
  if constexpr (requires { effect.message; }) return effect.message.value();
  if constexpr (requires { effect.host; }) return effect.host.value();
  if constexpr (requires { effect.subscriptions; }) {
    return effect.subscriptions.empty() ? 0
                                        : effect.subscriptions.back().value();
  }
  return 0;
}

template <typename Variant>
std::string_view KindOf(const Variant& any) {
  return std::visit([](const auto& one) { return one.kName; }, any);
}

}  // namespace

App::App(ProgramWorld* world, const std::string& address)
    : world_(world), address_(address) {
  registry::ProgramOptions options;
  options.client = {
      .endpoints = {"client"}, .nonce = "nonce-" + address, .life = address};
  link_ = std::make_unique<registry::ProgramLink>(
      options, this, world->now(), std::bind_front(&App::OnEffect, this));
  link_->SetObserver([this](const registry::ProgramEvent& event,
                            const registry::ProgramEffects& /*effects*/) {
    const Scope nobody(nullptr);
    cost_.events.insert(KindOf(event));
  });
}

// The other programs may be gone already, so Close must not reach them.
App::~App() { ends_.clear(); }

void App::Do(registry::ProgramEvent event) {
  posted_.emplace_back([this, event = std::move(event)]() mutable {
    link_->Do(std::move(event));
  });
}

registry::ProgramEffect App::Await(uint64_t id,
                                   const registry::ProgramEffect& kind) {
  const std::pair key(id, kind.index());
  world_->Until(std::string(KindOf(kind)),
                [&] { return effects_.contains(key); });
  return std::move(effects_.extract(key).mapped());
}

bool App::Turn() {
  const raft::Time now = world_->now();
  if (posted_.empty() && now < link_->NextDeadline()) return false;
  const auto posted = std::exchange(posted_, {});
  const Scope scope(account_);
  link_->OnTime(now);
  for (const auto& call : posted) call();
  link_->OnTurnEnd();
  // An event loop asks once in each turn, so this call must be counted.
  link_->NextDeadline();
  return true;
}

registry::ConnectionId App::Connect(const std::string& /*address*/) {
  const Scope nobody(nullptr);
  const registry::ConnectionId id = ++last_id_;
  Client* const client = world_->ConnectWithoutHello();
  client->relay = [this, id](std::string_view bytes) {
    Receive(id, std::string(bytes));
  };
  ends_[id] = {.at_node = client};
  posted_.emplace_back([this, id] { link_->OnOpened(id); });
  return id;
}

// A dial to an unknown address gets no response.
registry::ConnectionId App::ConnectToProgram(const std::string& address) {
  const Scope nobody(nullptr);
  const registry::ConnectionId id = ++last_id_;
  const auto found = world_->apps_.find(address);
  if (found == world_->apps_.end()) return id;
  App* const other = found->second.get();
  const registry::ConnectionId accepted = ++other->last_id_;
  ends_[id] = {.app = other, .id = accepted};
  other->ends_[accepted] = {.app = this, .id = id};
  other->posted_.emplace_back([other, accepted] {
    other->link_->OnAccepted(accepted, registry::Listener::kClient);
  });
  posted_.emplace_back([this, id] { link_->OnOpened(id); });
  return id;
}

size_t App::Send(registry::ConnectionId id, std::string bytes) {
  const Scope nobody(nullptr);
  const auto found = ends_.find(id);
  if (found == ends_.end()) return 0;
  cost_.bytes += std::ssize(bytes);
  const End& end = found->second;
  if (end.app != nullptr) {
    end.app->Receive(end.id, std::move(bytes));
  } else {
    world_->WriteTo(end.at_node->link, std::move(bytes));
  }
  return 0;
}

void App::Receive(registry::ConnectionId id, std::string bytes) {
  cost_.bytes += std::ssize(bytes);
  posted_.emplace_back([this, id, bytes = std::move(bytes)] {
    if (ends_.contains(id)) link_->OnBytes(id, bytes);
  });
}

void App::Close(registry::ConnectionId id) {
  const Scope nobody(nullptr);
  const auto closed = ends_.extract(id);
  if (closed.empty()) return;
  const End& end = closed.mapped();
  if (end.app == nullptr) return world_->ResetLink(end.at_node->link);
  end.app->Reset(end.id);
}

void App::Reset(registry::ConnectionId id) {
  posted_.emplace_back([this, id] {
    if (!ends_.contains(id)) return;
    Close(id);
    link_->OnClosed(id);
  });
}

void App::ResetSessionLink() {
  Reset(link_->ConnectionOf(program().client().session_link())
            .value_or(registry::ConnectionId()));
}

void App::ResetLinksTo(const App* other) {
  for (const auto& [id, end] : ends_) {
    if (end.app == other) Reset(id);
  }
}

// The link only queues the events of this function, and counts them later.
void App::OnEffect(registry::ProgramEffect effect) {
  const Scope nobody(nullptr);
  if (std::holds_alternative<registry::Listen>(effect)) {
    link_->Do(registry::Listening{address_});
  } else if (const auto* judge = std::get_if<registry::JudgeProgram>(&effect)) {
    link_->Do(registry::ProgramJudged{judge->session});
  } else if (const auto* run = std::get_if<registry::RunMessage>(&effect)) {
    if (run->text != kHang) {
      return link_->Do(registry::MessageRun{run->held, run->ticket});
    }
    unanswered_[run->held].push_back(run->ticket);
    ++hanging_;
  } else if (const auto* back = std::get_if<registry::TakeBack>(&effect)) {
    link_->Do(registry::TakenBack{back->held,
                                  std::exchange(unanswered_[back->held], {})});
  } else if (const auto* batch = std::get_if<registry::RunBatch>(&effect)) {
    RunHandlers(*batch);
  } else if (const auto* stop = std::get_if<registry::RunStop>(&effect)) {
    link_->Do(registry::StopRun{stop->activation});
  } else if (const auto* ask =
                 std::get_if<registry::InspectHandlers>(&effect)) {
    link_->Do(registry::HandlersSeen{ask->host, {}, /*has_free_thread=*/true});
  } else {
    Keep(std::move(effect));
  }
}

void App::RunHandlers(const registry::RunBatch& batch) {
  if (*batch.requests.front().text == kHang) {
    ++hanging_;
    return;
  }
  registry::BatchRun run{.activation = batch.activation};
  run.results.resize(batch.requests.size());
  for (size_t i = 0; i < run.results.size(); ++i) {
    const registry::ActorRequest& request = batch.requests[i];
    if (!request.read_only) {
      if (batch.durable) run.state = std::to_string(world_->NewId());
    } else if (batch.state != nullptr) {
      run.results[i].text = run.state.value_or(*batch.state);
    }
  }
  link_->Do(std::move(run));
}

void App::Keep(registry::ProgramEffect effect) {
  const auto* response = std::get_if<registry::ViewResponse>(&effect);
  if (response != nullptr &&
      (!response->news.has_value() ||
       (!response->news->listed && response->news->changes.empty()))) {
    return;
  }
  const std::pair key(
      std::visit([](const auto& one) { return IdOf(one); }, effect),
      effect.index());
  effects_.insert_or_assign(key, std::move(effect));
}

ProgramWorld::ProgramWorld() : MeteredWorld(1, kNodeMemoryMib) {}
ProgramWorld::~ProgramWorld() = default;

App* ProgramWorld::NewApp() {
  const std::string address = "app" + std::to_string(apps_.size()) + ":1";
  return (apps_[address] = std::make_unique<App>(this, address)).get();
}

void ProgramWorld::Until(const std::string& what,
                         const std::function<bool()>& condition) {
  const raft::Time limit = now() + kEffectPatience;
  while (!condition()) {
    if (now() > limit) Fail("waited in vain for " + what);
    Wait();
  }
}

ProgramCost ProgramWorld::CostOf(App* app,
                                 const std::function<void()>& action) {
  Wait();
  app->cost_ = {};
  const Account before = *app->account_;
  action();
  Wait();
  app->cost_.work = app->account_->work() - before.work();
  app->cost_.blocks = app->account_->blocks - before.blocks;
  return app->cost_;
}

bool ProgramWorld::Poll() {
  bool busy = MeteredWorld::Poll();
  for (const auto& [address, app] : apps_) busy = app->Turn() || busy;
  return busy;
}

}  // namespace raregistry::cost
