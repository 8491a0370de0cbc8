// The workload `letters`. Two actor types exchange messages and set timers, up
// to the documented limits. An HTTP client begins the chains, and cancels
// messages. The wall clocks jump ahead by up to years. limits/letters.h lists
// the rules.
#include "sim/workloads/limits/letters.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/clients/program_workload.h"
#include "sim/workloads/limits/http_program.h"
#include "sim/workloads/limits/letter_host.h"

namespace raregistry::sim {
namespace {

class LettersWorkload : public ProgramWorkload {
 public:
  LettersWorkload(WorkloadHost* host, const WorkloadSpec& spec, Process first)
      : host_(host),
        letters_(host),
        sender_(host->Add(
            first, std::make_unique<HttpProgram>(
                       host, first, [this](Draws* draws) { Act(draws); }))) {
    for (Process process = first + 1; process <= first + spec.Get("hosts");
         ++process) {
      host->Add(process,
                std::make_unique<LetterHost>(host, &letters_, process));
    }
  }

  void OnRecovery() override {
    letters_.OnRecovery();
    ++recoveries_;
  }
  Finding Unsettled() override {
    registry::ClusterTime due = registry::ClusterTime::Never();
    std::string waiting;
    for (const auto& [number, message] : letters_.Stored()) {
      if (message.parked() || message.due >= due) continue;
      due = message.due;
      waiting = raft::Describe(message).substr(0, 300);
    }
    if (waiting.empty()) {
      letters_.CheckEffects();
      return {};
    }
    SkipTo(due);
    return {"never_lost", "a letter still waits: " + waiting};
  }
  void Count(Counters* counters) const override { letters_.Count(counters); }
  // Each long delay takes two jumps, and a crash takes several restarts.
  int64_t extra_patience_us() const override { return 80'000'000; }

 private:
  void Act(Draws* draws) {
    const uint64_t what = draws->Below(100);
    const auto stored = letters_.Stored();
    if (what < 3) {
      host_->cluster->AdvanceWallClocks(
          raft::Millis(draws->Extreme(int64_t{365} * 86'400'000)));
    } else if (what < 8) {
      sender_->Send("GET",
                    absl::StrCat("messages/ping", what < 5 ? "?failing" : ""),
                    "", [](const auto&) {});
    } else if (what < 18 && !stored.empty()) {
      const auto& [number, message] = stored[draws->Below(stored.size())];
      Cancel(number, message.id);
    } else {
      Send(letters_.DrawFirst(draws));
    }
  }

  std::string PathOf(uint64_t number) {
    const Letters::Letter& letter = letters_.at(number);
    return absl::StrCat("messages/", kLetterTypes[letter.type], "/",
                        letter.key);
  }

  void Send(uint64_t number) {
    const Letters::Letter& letter = letters_.at(number);
    sender_->Send(
        "POST",
        absl::StrCat(PathOf(number), "?method=", letter.method,
                     "&delay=", letter.delay.value(), "us"),
        letter.request(),
        [this, number, old = MayMeetOldRelease(*host_),
         before = recoveries_](const auto& response) {
          Letters::Letter& sent = letters_.at(number);
          const bool refused = response.status == 400 || response.status == 413;
          sent.acknowledged = response.status == 200 && before == recoveries_;
          if (!old) host_->violations->Judged("limit_is_exact");
          if (sent.IsWithinLimits() ? refused && !old
                                    : response.status == 200) {
            host_->violations->Add(
                Violation::Kind::kSafety, "limit_is_exact",
                absl::StrCat("letter ", number, ": ", response.body));
          }
        });
  }

  void Cancel(uint64_t number, registry::ActorMessageId id) {
    letters_.at(number).cancel_sent = true;
    sender_->Send("DELETE", absl::StrCat(PathOf(number), "?id=", id.value()),
                  "",
                  [this, number, before = recoveries_](const auto& response) {
                    letters_.at(number).cancelled |=
                        response.status == 200 && before == recoveries_;
                  });
  }

  // Stops three days short of the time first, where an early letter would show.
  void SkipTo(registry::ClusterTime due) {
    constexpr int64_t kThreeDaysUs = int64_t{3} * 86'400 * 1'000'000;
    const std::optional<uint32_t> leader = host_->cluster->leader();
    if (!leader.has_value() || host_->scheduler->now() < next_skip_) return;
    next_skip_ = host_->scheduler->now() + 500'000;
    const registry::ClusterTime now =
        std::max(host_->cluster->replica(*leader)->node().cluster_time(),
                 host_->cluster->WallTime() + raft::Micros(-kThreeDaysUs / 2));
    int64_t gap_us = (due - now).value();
    // The median may be the extrapolated clock of a lost voter, which no skip
    // moves. The slower clocks must then pass that clock.
    if (std::exchange(skips_for_, due) != due) skips_ = 0;
    if (++skips_ > 40) gap_us = std::max(gap_us, kThreeDaysUs);
    host_->cluster->AdvanceWallClocks(raft::Micros(
        gap_us > 2 * kThreeDaysUs ? gap_us - kThreeDaysUs
                                  : std::max<int64_t>(gap_us, 5'000'000)));
  }

  WorkloadHost* const host_;
  Letters letters_;
  HttpProgram* const sender_;
  uint64_t recoveries_ = 0;
  Instant next_skip_;
  registry::ClusterTime skips_for_;
  uint32_t skips_ = 0;
};

const bool kLettersWorkload = RegisterWorkload(
    "letters",
    {
        .options = {{"hosts", 2, 100, 2, 3}},
        .registries = {"ping", "ping.hosts", "pong", "pong.hosts"},
        .processes = [](auto&, auto& spec) { return 1 + spec.Get("hosts"); },
        .sessions = [](auto&, auto& spec) { return 1 + 3 * spec.Get("hosts"); },
        .needs_wall_clocks = WorkloadKind::Always(true),
        .why_invalid =
            [](auto&, auto& spec) {
              return spec.Has("hosts") ? "" : "it needs a host";
            },
        .make = MakeWorkload<LettersWorkload>,
    });

}  // namespace
}  // namespace raregistry::sim
