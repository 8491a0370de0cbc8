// The workload `slow_site`. Programs with default settings share a slow link.
// Each takes a lock, and then loads a view while it writes large values.
// With `calls`, it calls a server near the cluster instead, with large requests
// and responses, and the router's queue has no limit.
//   slow_link_keeps_names  no lease lapses, and every request completes
//   slow_link_loads_views  a view loads in a time proportional to its size
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "raft/base/digest.h"
#include "registry/program/program_link.h"
#include "sim/clients/program_steps.h"
#include "sim/clients/program_workload.h"
#include "sim/clients/request_program.h"
#include "sim/world/durations.h"

namespace raregistry::sim {
namespace {

constexpr char kSiteCatalog[] = "catalog";
constexpr char kSiteNames[] = "site";
constexpr char kSiteServer[] = "site-server:1";
constexpr int64_t kSiteTickUs = 20'000;
// At a program's share of the link, its writes take longer than its lease, and
// its view takes longer than the timeout of a request.
constexpr int64_t kSiteWriteMs = 14'000;
constexpr int64_t kSiteViewMs = 6'000;
// The replies to the writes take half of that share.
constexpr int64_t kSiteViewDueUs = 3 * kSiteViewMs * kMillisecond;

struct SlowSite {
  int64_t bytes_per_ms = 0;  // one program's share
  int64_t value_ms = 0;      // the time of one value at that rate
  bool calls = false;
  Process server = 0;
  bool catalog_ready = false;
  bool server_ready = false;

  int64_t value_bytes() const { return value_ms * bytes_per_ms; }
};

class SiteProgram : public SimulatedClient {
 public:
  SiteProgram(ClientContext* context, Process process, SlowSite* site)
      : context_(context),
        process_(process),
        site_(site),
        self_(context->seed, process, context->scheduler, context->network) {}

  void Start() override {
    context_->scheduler->After(kSiteTickUs,
                               {SimEvent::Kind::kClient, process_});
  }
  void OnNetworkInput(NetworkInput input) override {
    self_.OnNetworkInput(std::move(input));
  }
  void OnEvent(const SimEvent& event) override {
    if (event.kind == SimEvent::Kind::kClient) {
      Start();
      if (!serves()) {
        context_->network->CarrySlowLink(
            site_->bytes_per_ms * kSiteTickUs / kMillisecond,
            site_->calls ? SIZE_MAX : 0);
      }
      const bool may_begin = serves() || !site_->calls || site_->server_ready;
      if (!self_.up() && site_->catalog_ready && may_begin) Begin();
      if (locked_) Check();
    } else if (self_.TakesTurn(event)) {
      RunTurn();
    }
  }
  void Rest() override {}
  Finding Unsettled() override {
    if (view_due_) return {"slow_link_loads_views", "a view is still loading"};
    if (!site_->catalog_ready || (locked_ && done_ == asked_)) return {};
    return {"slow_link_keeps_names", "a program still waits for a response"};
  }

 private:
  bool serves() const { return process_ == site_->server; }

  void Begin() {
    registry::ProgramOptions options;
    options.client = registry::WithLeaderCheck(
        {.endpoints = context_->endpoints,
         .nonce = "slow-site-program-" + std::to_string(process_),
         .seed = raft::Mix(context_->seed, process_)});
    self_.Begin(options, [this](const registry::ProgramEffect& effect) {
      OnEffect(effect);
    });
    if (!serves()) context_->network->MoveToSlowSite(process_);
    self_->SetObserver([this](const auto& event, const auto& effects) {
      RecordProgramStep(*context_, process_, /*life=*/1, event, effects);
    });
    Hold(/*bytes=*/0, /*lock=*/true);
    self_.Wake();
  }

  void RunTurn() {
    self_.BeginTurn();
    self_.EndTurn();
  }

  void Hold(int64_t bytes, bool lock) {
    ++asked_;
    self_->Do(registry::HoldName{
        .held = registry::HeldId(asked_),
        .registry = kSiteNames,
        .key = std::to_string(process_) + "/" + std::to_string(asked_),
        .value = std::string(bytes, 'v'),
        .deadline = raft::Time::Never(),
        .lock = lock && !serves(),
        .serves = serves()});
  }

  void Call(int64_t bytes) {
    self_->Do(registry::StartMessage{
        .message = registry::MessageId(++asked_),
        .registry = kSiteNames,
        .key = std::to_string(site_->server) + "/1",
        .text = std::string(bytes, 'c'),
        .deadline = self_.now() + raft::Millis(4 * kSiteWriteMs)});
  }

  // Half of the calls have a large request, and half have a large response.
  void FillLink() {
    if (!site_->calls) {
      view_due_ = context_->scheduler->now() + kSiteViewDueUs;
      self_->Do(registry::WatchNames{registry::ViewId(1), kSiteCatalog});
    }
    for (int64_t ms = 0; ms < kSiteWriteMs; ms += site_->value_ms) {
      site_->calls ? Call(1) : Hold(site_->value_bytes(), /*lock=*/false);
    }
    for (uint64_t left = site_->calls ? asked_ - 1 : 0; left > 0; --left) {
      Call(site_->value_bytes());
    }
  }

  void OnEffect(const registry::ProgramEffect& effect) {
    if (const auto* view = std::get_if<registry::ViewResponse>(&effect)) {
      if (view->news.has_value()) view_due_.reset();
    } else if (const auto* lost = std::get_if<registry::NameLost>(&effect)) {
      Report("slow_link_keeps_names", "has lost a name: " + lost->detail);
    } else if (std::holds_alternative<registry::NameHeld>(effect)) {
      ++done_;
      site_->server_ready |= serves();
      if (!std::exchange(locked_, true) && !serves()) FillLink();
    } else if (std::holds_alternative<registry::Listen>(effect)) {
      self_->Do(registry::Listening{.address = kSiteServer});
    } else if (const auto* run = std::get_if<registry::RunMessage>(&effect)) {
      const int64_t bytes = run->text.size() == 1 ? site_->value_bytes() : 1;
      self_->Do(registry::MessageRun{.held = run->held,
                                     .ticket = run->ticket,
                                     .text = std::string(bytes, 'r')});
    } else if (const auto* call = std::get_if<registry::MessageDone>(&effect)) {
      ++done_;
      if (call->error == registry::Error::kOk) return;
      Report("slow_link_keeps_names", "has a call that failed: " + call->text);
    }
  }

  void Check() {
    constexpr size_t kLockSession = 1;
    const registry::Client& client = self_->program().client();
    context_->violations->Judged("slow_link_keeps_names");
    if (view_due_) context_->violations->Judged("slow_link_loads_views");
    if (client.session_valid_until(kLockSession) <= self_.now()) {
      Report("slow_link_keeps_names", "could not renew its lease in time");
    } else if (view_due_ && *view_due_ < context_->scheduler->now()) {
      Report("slow_link_loads_views", "has not loaded its view in time");
    }
  }

  void Report(const char* rule, const std::string& text) {
    context_->violations->Add(
        Violation::Kind::kLiveness, rule,
        "program " + std::to_string(process_) + " " + text);
  }

  ClientContext* const context_;
  const Process process_;
  SlowSite* const site_;
  SimulatedProcess<registry::ProgramLink> self_;
  bool locked_ = false;
  uint64_t asked_ = 0;
  uint64_t done_ = 0;
  std::optional<Instant> view_due_;
};

class SlowSiteWorkload : public ProgramWorkload {
 public:
  SlowSiteWorkload(WorkloadHost* host, const WorkloadSpec& spec, Process first)
      : site_{spec.Get("kbit_each") / 8, spec.Get("value_ms"),
              spec.Get("calls") != 0, first + spec.Get("programs") + 1},
        publisher_(host->Add(first,
                             std::make_unique<RequestProgram>(
                                 host, first, raft::Duration(0),
                                 [this](Draws* /*draws*/) { CreateCatalog(); }),
                             /*spared=*/true)) {
    host->network->Listen(first + spec.Get("programs") + spec.Get("calls"),
                          registry::Listener::kClient, kSiteServer);
    // The first window for calls has four times the size of that for writes.
    if (site_.calls) site_.bytes_per_ms *= 4;
    for (uint32_t i = 1; i <= spec.Get("programs") + spec.Get("calls"); ++i) {
      host->Add(first + i,
                std::make_unique<SiteProgram>(host, first + i, &site_));
    }
  }

  Finding Unsettled() override {
    if (publisher_->idle()) return {};
    return {"slow_link_loads_views",
            "the names to view are still being written"};
  }
  int64_t extra_patience_us() const override {
    return 3 * kSiteWriteMs * kMillisecond;
  }

 private:
  void CreateCatalog() {
    if (site_.catalog_ready || !publisher_->idle()) return;
    publisher_->Call(
        registry::Operation(registry::CreateRegistry{kSiteCatalog}),
        [this](const registry::CallResult& result) {
          if (!std::holds_alternative<registry::Failure>(result)) {
            FillCatalog();
          }
        });
  }

  void FillCatalog() {
    constexpr int64_t kNames = 30;
    const std::string value(kSiteViewMs * site_.bytes_per_ms / kNames, 'c');
    for (int64_t i = 0; i < kNames; ++i) {
      publisher_->Call(
          registry::Operation(registry::Register{.registry = kSiteCatalog,
                                                 .key = std::to_string(i),
                                                 .value = value}),
          [this](const auto& /*result*/) {
            site_.catalog_ready = publisher_->idle();
          });
    }
  }

  SlowSite site_;
  RequestProgram* const publisher_;  // It is near the cluster.
};

const bool kSlowSiteWorkload = RegisterWorkload(
    "slow_site",
    {
        .options = {{"programs", 2, 20, 1, 4},
                    {"kbit_each", 200, 500, 160, 400},
                    {"value_ms", 500, 1'000, 200, 1'000},
                    {.name = "calls", .drawn_apart = true}},
        .registries = {kSiteCatalog, kSiteNames},
        .alone = true,
        .processes =
            [](auto&, auto& spec) {
              return 1 + spec.Get("programs") + spec.Get("calls");
            },
        .why_invalid =
            [](auto&, auto& spec) {
              return spec.Get("kbit_each") >= 160 && spec.Get("value_ms") >= 50
                         ? ""
                         : "kbit_each must be at least 160, and value_ms 50";
            },
        .make = MakeWorkload<SlowSiteWorkload>,
    });

}  // namespace
}  // namespace raregistry::sim
