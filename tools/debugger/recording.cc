#include "tools/debugger/recording.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "tools/debugger/old_run.h"
#include "tools/debugger/redaction.h"

namespace raregistry::tools {

using registry::TraceRun;

namespace {

// A message may still be on its way for this long.
constexpr raft::Duration kTransitMax = raft::Millis(1'000);
// A smaller difference between two boot times is a correction of the clock.
constexpr int64_t kSameBootUs = 10'000'000;

// A node names a recording after the second in which it saves the file. Only a
// dump is known to end at that time: after a crash, for example, the file is
// saved at the next start.
std::optional<absl::Time> DumpTime(std::string_view path) {
  constexpr size_t kStampSize = std::string_view("20260301-120307").size();
  if (!path.ends_with(kDumpSuffix)) return std::nullopt;
  path.remove_suffix(kDumpSuffix.size());
  if (path.size() < kStampSize) return std::nullopt;
  const std::string stamp(path.substr(path.size() - kStampSize));
  absl::Time time;
  if (!absl::ParseTime("%E4Y%m%d-%H%M%S", stamp, &time, nullptr)) {
    return std::nullopt;
  }
  return time + absl::Milliseconds(500);
}

// A flight recording begins after its connections have opened, unless its node
// has just started and knows no leader yet.
std::vector<raft::NodeId> ConnectedAtStart(const raft::Raft& raft) {
  std::vector<raft::NodeId> peers;
  for (const raft::Peer& peer : raft.peers()) {
    if (!peer.gone && raft.leader().valid()) peers.push_back(peer.id);
  }
  return peers;
}

bool IsFlightRecording(std::string_view file) {
  registry::wire::TraceRecord first;
  return registry::TraceReader(file).Next(&first).value_or(false) &&
         first.header().version() == registry::kRecordingVersion;
}

// Returns when the trace's machine booted, in microseconds of the wall clock.
std::optional<int64_t> BootTime(const MemberTrace& life) {
  registry::TraceReader reader(life.bytes);
  registry::wire::TraceRecord record;
  std::optional<int64_t> now;
  while (reader.Next(&record).value_or(false)) {
    if (record.has_time()) now = record.time();
    if (record.has_wall_clock() && now.has_value()) {
      return record.wall_clock() - *now;
    }
  }
  // A trace of less than a second may have no reading.
  const std::optional<absl::Time> saved = DumpTime(life.path);
  if (!saved || !now || life.report.ends_early) return std::nullopt;
  return absl::ToUnixMicros(*saved) - *now;
}

// Two fetches can bring the same recording of a killed process.
std::vector<MemberTrace> WithoutCopies(std::vector<MemberTrace> lives) {
  std::vector<MemberTrace> distinct;
  for (MemberTrace& life : lives) {
    if (life.bytes.empty() ||
        std::ranges::count(distinct, life.bytes, &MemberTrace::bytes) == 0) {
      distinct.push_back(std::move(life));
    }
  }
  return distinct;
}

class ExactRun : public MemberRun {
 public:
  ExactRun(std::unique_ptr<TraceRun> run, std::string_view file)
      : run_(std::move(run)) {
    if (IsFlightRecording(file)) {
      const raft::Raft& raft = run_->replica().node().raft();
      connected_ = ConnectedAtStart(raft);
      from_start_ =
          !raft.leader().valid() && raft.commit() <= raft.snapshot().index;
    }
  }

  void SetObserver(registry::Replica::Observer observer) override {
    run_->SetObserver(std::move(observer));
  }
  std::optional<raft::Time> NextTime() override { return run_->NextTime(); }
  bool RunTurn() override { return run_->Turn(); }
  bool stopping() const override { return run_->stopping(); }
  absl::Status problem() const override { return run_->problem(); }
  registry::ReplayReport Report() const override { return run_->Report(); }
  const registry::Node& node() const override { return run_->replica().node(); }
  raft::FoundingId founding() const override {
    return run_->replica().founding_id();
  }
  // The node's own reasons to halt are among the outputs of its last turn.
  std::string DiskFailure() const override {
    const std::string& reason = run_->replica().halt_reason();
    return absl::StrContains(reason, "could not be written") ? reason : "";
  }
  bool BeginsAtStart() const override { return from_start_; }
  void Complete(Turn* turn) override {
    turn->connected = std::exchange(connected_, {});
  }

 private:
  const std::unique_ptr<TraceRun> run_;
  std::vector<raft::NodeId> connected_;
  bool from_start_ = true;
};

void ReportEnd(const MemberTrace& life, const MemberRun& run, raft::Time now,
               const RunObserver& observer) {
  if (!EndsWithItsProcess(life)) return;
  const raft::NodeId member = life.report.node;
  if (observer.on_end) {
    observer.on_end(member,
                    life.stopped ? Ending::kStopped : Ending::kTraceEnds, now);
  }
  if (!observer.on_note) return;
  if (const std::string failure = run.DiskFailure(); !failure.empty()) {
    observer.on_note(
        {now, "halt", ToString(member) + " halts: " + absl::CEscape(failure)});
  } else if (life.path.ends_with("-killed.trace") && life.problem.ok() &&
             !life.report.mismatch.has_value()) {
    observer.on_note({now, "connection", ToString(member) + " is killed"});
  }
}

}  // namespace

std::string UtcText(absl::Time time) {
  return absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", time, absl::UTCTimeZone());
}

Recording::Recording(std::vector<MemberTrace> lives)
    : lives_(WithoutCopies(std::move(lives))) {
  for (MemberTrace& life : lives_) life.notice = OldReleaseNotice(life.bytes);
  for (const MemberTrace& life : lives_) {
    if (!life.notice.empty()) logs_.Add(life.bytes);
  }
  // Whose they are, and when they begin.
  for (MemberTrace& life : lives_) {
    absl::StatusOr<std::unique_ptr<MemberRun>> run = Begin(life);
    life.problem = run.status();
    life.usable = run.ok();
    if (!run.ok()) continue;
    life.report = (*run)->Report();
    life.begin = (*run)->NextTime().value_or(raft::Time());
    life.from_start = (*run)->BeginsAtStart();
    life.had_term = life.report.term > raft::Term(0);
  }
  JoinClocks();
  std::ranges::stable_sort(lives_,
                           [](const MemberTrace& a, const MemberTrace& b) {
                             return std::pair(a.report.node, a.begin) <
                                    std::pair(b.report.node, b.begin);
                           });
  MessageMatcher matcher;
  Counts counts;
  for (size_t i = 0; i < lives_.size(); ++i) {
    if (i == 0 || lives_[i].report.node != lives_[i - 1].report.node) {
      counts = {};
    }
    lives_[i].before = counts;
    if (lives_[i].usable) RunOnce(&lives_[i], &matcher);
    counts.steps += lives_[i].report.steps;
    counts.sent = matcher.counts(lives_[i].report.node).sent;
    counts.received = matcher.counts(lives_[i].report.node).received;
  }
  MatchMessages(&matcher);
  for (MemberTrace& life : lives_) {
    if (!life.usable) continue;
    life.continued = std::ranges::any_of(lives_, [&](const MemberTrace& other) {
      return life.notice.empty() && other.report.node == life.report.node &&
             other.report.boot == life.report.boot && other.end > life.end;
    });
    begin_ = std::min(begin_, Shared(life.report.node, life.begin));
    end_ = std::max(end_, Shared(life.report.node, life.end));
    clocks_.rough |= life.shift != raft::Duration(0);
  }
  restarts_ = FindRestarts(lives_, std::bind_front(&Recording::Shared, this),
                           clocks_.error, begin_);
}

// Each trace is shifted to the clock of its member's earliest boot.
void Recording::JoinClocks() {
  std::map<raft::NodeId, std::multimap<int64_t, MemberTrace*>> boots;
  for (MemberTrace& life : lives_) {
    if (!life.usable) continue;
    if (const std::optional<int64_t> boot = BootTime(life)) {
      boots[life.report.node].emplace(*boot, &life);
    }
  }
  for (const auto& [member, lives] : boots) {
    const int64_t first = lives.begin()->first;
    int64_t current = first;
    int64_t uptime = 0;  // of the boot `current`
    for (const auto& [boot, life] : lives) {
      // A reboot comes after the earlier traces. Otherwise, the clock was set.
      if (boot - current >= std::max(kSameBootUs, uptime)) {
        current = boot;
        uptime = 0;
      }
      uptime = std::max(uptime, life->begin.micros());
      life->shift = raft::Duration(current - first);
      life->begin = life->begin + life->shift;
    }
  }
}

void Recording::ReportRestart(const Restart& restart,
                              const RunObserver& observer) const {
  if (observer.on_note) {
    observer.on_note({restart.at, "connection", restart.text});
  }
  if (restart.absence.has_value() && observer.on_unrecorded) {
    observer.on_unrecorded(lives_[restart.life].report.node);
  }
}

absl::StatusOr<std::unique_ptr<MemberRun>> Recording::Begin(
    const MemberTrace& life) const {
  if (!life.notice.empty()) return BeginOldRun(life.bytes, &logs_);
  auto run = TraceRun::Begin(life.bytes);
  if (!run.ok()) return run.status();
  return {std::make_unique<ExactRun>(*std::move(run), life.bytes)};
}

void Recording::RunOnce(MemberTrace* life, MessageMatcher* matcher) {
  const std::unique_ptr<MemberRun> run = *Begin(*life);
  uint64_t steps = life->before.steps;
  Place place;
  run->SetObserver(
      [&](const registry::Event& event, const registry::Effects& effects) {
        ++steps;
        if (!place.valid()) place = {life->report.node, steps};
        matcher->OnStep(place, life->end, event, effects);
        if (const auto* opened = std::get_if<raft::PeerOpened>(&event)) {
          life->opened.emplace(opened->peer, life->end);
        } else if (const auto* closed = std::get_if<raft::PeerClosed>(&event)) {
          life->closed.emplace(closed->peer, life->end);
        }
        const auto* clock = std::get_if<registry::ClockReading>(&event);
        if (clock != nullptr && clock->node == life->report.node) {
          life->readings.push_back(
              {life->end, absl::FromUnixMicros(clock->time.micros())});
        }
      });
  life->end = life->begin;
  while (const std::optional<raft::Time> at = run->NextTime()) {
    life->end = *at + life->shift;
    place = {};
    if (!run->RunTurn()) break;
  }
  life->stopped = run->stopping();
  voters_ = std::max(voters_, run->node().raft().members().Count(
                                  raft::Half::kAfter, raft::Standing::kVoter));
  life->problem = run->problem();
  life->report = run->Report();
}

void Recording::MatchMessages(MessageMatcher* matcher) {
  MessageMatcher::Starts starts;
  bool lacks_readings = false;
  for (const MemberTrace& life : lives_) {
    if (!life.usable) continue;
    starts[life.report.node].insert(life.begin);
    lacks_readings |= life.readings.empty();
  }
  clocks_ = matcher->Align(/*by_heartbeats=*/lacks_readings);
  MergeWallClocks();
  matcher->UseTimes(clocks_, starts);
  matches_ = matcher->Match();
  matcher->AddWaits(&matches_);
  deliveries_ = matcher->FindLastDeliveries();
}

bool Recording::WouldShowArrival(const Turn& sent,
                                 raft::NodeId receiver) const {
  const auto last = deliveries_.find({sent.place.member, receiver});
  // Messages arrive in order, so an overtaken message is no longer on its way.
  const bool overtaken =
      last != deliveries_.end() && last->second.step > sent.place.step;
  const raft::Time due = overtaken ? sent.at : sent.at + kTransitMax;
  return std::ranges::any_of(lives_, [&](const MemberTrace& life) {
    return life.usable && life.notice.empty() && life.report.node == receiver &&
           Shared(receiver, life.begin) + clocks_.error <= sent.at &&
           due <= Shared(receiver, life.end);
  });
}

raft::Duration Recording::Ahead(raft::NodeId member) const {
  const auto found = clocks_.ahead.find(member);
  return found == clocks_.ahead.end() ? raft::Duration(0) : found->second;
}

raft::Time Recording::Shared(raft::NodeId member, raft::Time at) const {
  return at + raft::Duration(-Ahead(member).value());
}

std::vector<raft::NodeId> Recording::members() const {
  std::vector<raft::NodeId> members;
  for (const MemberTrace& life : lives_) {
    if (!life.usable) continue;
    if (members.empty() || members.back() != life.report.node) {
      members.push_back(life.report.node);
    }
  }
  return members;
}

uint64_t Recording::steps() const {
  uint64_t steps = 0;
  for (const MemberTrace& life : lives_) steps += life.report.steps;
  return steps;
}

bool Recording::replayed() const {
  return std::ranges::all_of(
      lives_, [](const MemberTrace& life) { return life.notice.empty(); });
}

std::string Recording::Fine() const {
  if (!replayed()) return "not replayed exactly (earlier release)";
  if (as_recorded()) return "all as recorded";
  return std::ranges::any_of(lives_, Differs, &MemberTrace::report)
             ? "not all as recorded"
             : "not all can be compared";
}

bool Recording::as_recorded() const {
  return replayed() &&
         std::ranges::none_of(lives_, [](const MemberTrace& life) {
           return life.report.mismatch.has_value();
         });
}

// Aligns a member that its messages could not align. An offset within the
// accuracy means that the members share one clock.
void Recording::AlignByWallClock(raft::NodeId member,
                                 const WallReading& reading,
                                 raft::Duration accuracy) {
  const raft::Duration ahead =
      reading.at - TimeAt(reading.wall).value_or(reading.at);
  const bool shared = std::abs(ahead.value()) < accuracy.value();
  clocks_.ahead.try_emplace(member, shared ? raft::Duration(0) : ahead);
}

// The members' wall clocks may differ, so a trace contributes readings only for
// the times that earlier traces do not cover.
void Recording::MergeWallClocks() {
  for (const MemberTrace& life : lives_) {
    const raft::NodeId member = life.report.node;
    if (life.readings.empty()) continue;
    AlignByWallClock(member, life.readings[0], raft::Millis(50));
    const raft::Time first =
        wall_.empty() ? raft::Time::Never() : wall_.begin()->first;
    for (const WallReading& reading : life.readings) {
      const raft::Time at = Shared(member, reading.at);
      if (at < first || at > wall_.rbegin()->first) wall_[at] = reading.wall;
    }
  }
  for (const MemberTrace& life : lives_) {
    const std::optional<absl::Time> saved = DumpTime(life.path);
    const bool whole = life.problem.ok() && !life.report.ends_early &&
                       life.report.cut_off_bytes == 0 &&
                       !life.report.mismatch.has_value();
    if (!saved.has_value() || !whole) continue;
    AlignByWallClock(life.report.node, {life.end, *saved}, raft::Millis(2'000));
    if (wall_.empty()) wall_[Shared(life.report.node, life.end)] = *saved;
  }
}

std::optional<absl::Time> Recording::WallClock(raft::Time at) const {
  if (wall_.empty()) return std::nullopt;
  auto reading = wall_.upper_bound(at);
  if (reading != wall_.begin()) --reading;
  return reading->second + absl::Microseconds((at - reading->first).value());
}

std::optional<raft::Time> Recording::TimeAt(absl::Time wall) const {
  if (wall_.empty()) return std::nullopt;
  const auto nearest = std::ranges::min_element(
      wall_, {},
      [&](const auto& one) { return absl::AbsDuration(one.second - wall); });
  return nearest->first +
         raft::Micros(absl::ToInt64Microseconds(wall - nearest->second));
}

std::string Recording::Headline() const {
  std::string text;
  for (const raft::NodeId member : members()) {
    absl::StrAppend(&text, text.empty() ? "" : " ", ToString(member));
  }
  absl::StrAppend(
      &text,
      absl::StrFormat(": %.1f s, ",
                      static_cast<double>((end_ - begin_).value()) / 1e6),
      Grouped(steps()), " steps, ", Fine());
  if (clocks_.rough) {
    text += "; clock offsets are estimated";
  } else if (members().size() > 1) {
    absl::StrAppend(
        &text,
        absl::StrFormat("; clocks agree to %.1f ms",
                        static_cast<double>(clocks_.error.value()) / 1e3));
  }
  if (const std::optional<absl::Time> time = WallClock(begin_)) {
    absl::StrAppend(&text, "; begins at about ", UtcText(*time));
  }
  return text;
}

void Recording::CompleteTurn(const MemberTrace& life, MemberRun* run,
                             Turn* turn) const {
  run->Complete(turn);
  if (turn->place.step == life.before.steps + 1) {
    turn->mid_process = !life.from_start;
    for (const Restart& restart : restarts_) {
      if (&lives_[restart.life] != &life) continue;
      if (restart.absence) turn->absence = restart.absence;
      if (restart.outage) turn->outage = restart.outage;
    }
  }
  if (life.report.mismatch.has_value() && !run->NextTime().has_value()) {
    if (Differs(life.report)) {
      turn->differs = ShownMismatch(life.report.mismatch->what);
    } else {
      turn->unknown = "the steps of " + ToString(life.report.node) +
                      " cannot be compared from here on";
    }
  }
  for (Item& item : turn->out) {
    item.lost = item.lost && WouldShowArrival(*turn, item.peer);
  }
}

void Recording::Play(const TurnBuilderOptions& options,
                     const RunObserver& observer) const {
  struct Player {
    const MemberTrace* life;
    std::unique_ptr<MemberRun> run;
    std::unique_ptr<TurnBuilder> builder;
    raft::Time next = raft::Time::Never();
  };
  std::vector<Player> players;
  raft::Time now;
  for (const MemberTrace& life : lives_) {
    if (!life.usable) continue;
    const raft::NodeId member = life.report.node;
    const auto matches = matches_.find(member);
    players.push_back(
        {.life = &life,
         .run = *Begin(life),
         .builder = std::make_unique<TurnBuilder>(
             member, options, life.before,
             matches == matches_.end() ? nullptr : &matches->second),
         .next = Shared(member, life.begin)});
    Player* player = &players.back();
    player->run->SetObserver(
        [&now, run = player->run.get(), builder = player->builder.get()](
            const registry::Event& event, const registry::Effects& effects) {
          builder->SetFounding(run->founding());
          builder->OnStep(now, event, effects, run->node());
        });
  }
  auto restart = restarts_.begin();
  while (!players.empty()) {
    const auto first = std::ranges::min_element(players, {}, &Player::next);
    const MemberTrace& life = *first->life;
    now = first->next;
    for (; restart != restarts_.end() && restart->at <= now; ++restart) {
      ReportRestart(*restart, observer);
    }
    const bool ran = first->run->RunTurn();
    std::optional<Turn> turn = first->builder->Take(
        first->run->node(),
        raft::Duration(Ahead(life.report.node).value() - life.shift.value()));
    const std::optional<raft::Time> next = first->run->NextTime();
    if (turn.has_value()) {
      CompleteTurn(life, first->run.get(), &*turn);
      if (!observer.on_turn(*turn, first->run->node())) return;
    }
    if (!ran || !next.has_value()) {
      ReportEnd(life, *first->run, now, observer);
      players.erase(first);
    } else {
      first->next = std::max(now, Shared(life.report.node, *next + life.shift));
    }
  }
}

}  // namespace raregistry::tools
