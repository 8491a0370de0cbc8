#include "tools/simulator/fault_words.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"

namespace raregistry::tools {
namespace {

constexpr char kNoLinkCut[] = "a partition cuts no link";

std::string TimeWords(int64_t us) {
  const auto time = static_cast<double>(us);
  if (us >= 999'500) return absl::StrFormat("%.1f s", time / 1e6);
  return absl::StrFormat("%.3g ms", time / 1e3);
}

std::string Counted(uint64_t count, const std::string& noun) {
  return Grouped(count) + " " + noun + (count == 1 ? "" : "s");
}

std::string PercentWords(int64_t ppm) {
  const double percent = static_cast<double>(ppm) / 1e4;
  return percent < 10 ? absl::StrFormat("%.2g%%", percent)
                      : absl::StrFormat("%.0f%%", percent);
}

std::string Longer(int64_t percent) {
  return absl::StrCat(static_cast<double>(percent) / 100, " times as long");
}

std::string RateWords(int64_t ppm) {
  if (ppm <= -1'000'000) return " stands still";
  if (ppm == 0) return " runs normally";
  return " runs " + PercentWords(std::abs(ppm)) + (ppm > 0 ? " fast" : " slow");
}

std::string Dies(bool power) { return power ? " loses power" : " crashes"; }

std::string CutWords(const std::string& side, const std::string& others,
                     sim::Way way) {
  if (way == sim::Way::kOut) return side + " cannot send to " + others;
  if (way == sim::Way::kIn) return others + " cannot send to " + side;
  return side + " cannot exchange messages with " + others;
}

std::string FateWords(sim::SimNetwork::Block block) {
  return block == sim::SimNetwork::Block::kLose ? " (messages are lost)" : "";
}

std::string LinkWords(const sim::LinkProfile& link) {
  std::vector<std::string> parts;
  const auto add = [&parts](int64_t amount, const std::string& text) {
    if (amount > 0) parts.push_back(text);
  };
  add(link.delay_us, TimeWords(link.delay_us) + " more delay");
  add(link.jitter_us, TimeWords(link.jitter_us) + " jitter");
  add(link.bytes_per_second,
      Grouped(static_cast<uint64_t>(link.bytes_per_second)) + " bytes/s");
  add(link.tail,
      PercentWords(link.tail) + " up to " + TimeWords(link.tail_us) + " late");
  add(link.drop, PercentWords(link.drop) + " lost");
  add(link.corrupt, PercentWords(link.corrupt) + " corrupted");
  add(link.duplicate, PercentWords(link.duplicate) + " duplicated");
  add(link.reorder, PercentWords(link.reorder) + " reordered");
  add(link.split, PercentWords(link.split) + " fragmented");
  return parts.empty() ? "" : ": " + absl::StrJoin(parts, ", ");
}

std::string CorruptionWords(sim::DamageKind kind) {
  switch (kind) {
    case sim::DamageKind::kLostWrite:
      return " loses a synced write";
    case sim::DamageKind::kMisdirectedWrite:
      return " puts a write in the wrong place";
    case sim::DamageKind::kFlippedBit:
      return " flips a stored bit";
    case sim::DamageKind::kNewestBit:
      return " flips a bit in the newest batch of its Raft log";
    case sim::DamageKind::kBitRot:
      break;
  }
  return " corrupts stored bytes";
}

std::string DiskWords(sim::StrangeDisk kind) {
  switch (kind) {
    case sim::StrangeDisk::kOtherCluster:
      return "a disk of another cluster";
    case sim::StrangeDisk::kOtherNode:
      return "the disk of another node";
    case sim::StrangeDisk::kBlank:
      return "a blank disk, as an initial member";
    case sim::StrangeDisk::kBlankJoiner:
    case sim::StrangeDisk::kBlankVoter:
      break;
  }
  return "a blank disk, as a joining node";
}

// A visitor without a default case, so that a new kind of fault does not
// compile until it has a description.
class FaultWords {
 public:
  FaultWords(const sim::WorldConfig& config, std::optional<uint32_t> leader,
             int64_t lasts_us)
      : nodes_(config.nodes),
        clients_(config.clients),
        program_links_(config.program_links),
        leader_(leader),
        lasts_us_(lasts_us) {}

  std::string operator()(const sim::Crash& f) const {
    return Down(Who(f.victim) + Dies(f.power)) +
           (f.crashes_in_boot == 0
                ? ""
                : ", then crashes " + Counted(f.crashes_in_boot, "time") +
                      " while starting");
  }
  std::string operator()(const sim::CrashAtEffect& f) const {
    return Down(Who(f.victim) + Dies(f.power) + " within a turn, after " +
                Counted(f.effects, "more action") + ",");
  }
  std::string operator()(const sim::CrashInDiskJob& f) const {
    return Down(Who(f.victim) + " loses power after " +
                Counted(f.operations, "more file operation"));
  }
  std::string operator()(const sim::PowerCut&) const {
    return For("all nodes lose power") + ", then restart one by one";
  }
  std::string operator()(const sim::CrashLoop& f) const {
    return For(Who(f.victim) + Dies(f.power) + " every " +
               TimeWords(f.up_us + f.down_us));
  }
  std::string operator()(const sim::CleanStop& f) const {
    return Down(Who(f.victim) + " stops cleanly");
  }
  std::string operator()(const sim::ChangeRelease& f) const {
    std::string release = f.old ? "an old release" : "the current release";
    if (f.release != raft::kCurrentRelease) {
      release = "release " + ToString(f.release) +
                (f.old ? " with an old cluster version" : "");
    }
    return Down(Who(f.victim) + " changes to " + release +
                (f.held && !f.old ? " with a pinned cluster version" : ""));
  }
  std::string operator()(const sim::Pause& f) const {
    return For(Who(f.victim) + " is frozen");
  }
  std::string operator()(const sim::SlowNode& f) const {
    return For("the turns of " + Who(f.victim) + " take " + Longer(f.percent));
  }
  std::string operator()(const sim::SlowDisk& f) const {
    return For(Disk(f.victim) + " takes " + Longer(f.percent));
  }
  std::string operator()(const sim::DiskStall& f) const {
    return For(Disk(f.victim) + " hangs");
  }
  std::string operator()(const sim::SyncError& f) const {
    return For(Disk(f.victim) + " fails its next sync, which stops the node");
  }
  std::string operator()(const sim::DiskFailure& f) const {
    const std::string operation = f.of == sim::OperationClass::kOther
                                      ? "metadata operation"
                                      : std::string(ToString(f.of));
    return For(
        Disk(f.victim) + " fails a " + operation +
        (f.full ? " for lack of space" : " with an I/O error") +
        (f.skip == 0 ? "" : " after " + Counted(f.skip, "good " + operation)) +
        ", which can stop the node");
  }
  std::string operator()(const sim::DiskFull& f) const {
    return For(Disk(f.victim) +
               (f.room == 0
                    ? " is full"
                    : " has only " + Counted(f.room, "byte") + " free"));
  }
  std::string operator()(const sim::DiskReadOnly& f) const {
    return For(Disk(f.victim) + " is read-only");
  }
  std::string operator()(const sim::DamageDisk& f) const {
    return Disk(f.victim) + CorruptionWords(f.kind);
  }
  std::string operator()(const sim::ReplaceDisk& f) const {
    return Who(f.victim) + " restarts after " + TimeWords(lasts_us_) + " on " +
           DiskWords(f.kind);
  }
  std::string operator()(const sim::WipeDisk& f) const {
    return Who(f.victim) + " restarts after " + TimeWords(lasts_us_) + " on " +
           (f.returns ? "the disk that it had lost" : "an empty disk");
  }
  std::string operator()(const sim::CloneNode& f) const {
    return For(
        Who(f.victim) + " has a clone " +
        (f.with_disk ? "with a copy of its disk" : "with an empty disk"));
  }
  std::string operator()(const sim::TransferLeader& f) const {
    return "the leader is asked to hand over to " + Who(f.to);
  }
  std::string operator()(const sim::Reconfigure& f) const {
    std::vector<std::string> clauses;
    const auto add = [&](const char* verb, const auto& victims,
                         const char* as) {
      uint32_t bits = 0;
      for (const sim::Victim& victim : victims) bits |= 1U << Resolve(victim);
      if (bits != 0) clauses.push_back(verb + Nodes(bits) + as);
    };
    add("to add ", f.add, "");
    add("to remove ", f.remove, "");
    add("to let ", f.learner, " only learn");
    add("to let ", f.voter, " vote");
    return "the leader is asked " + absl::StrJoin(clauses, ", and ");
  }
  std::string operator()(const sim::CompactLog& f) const {
    return Who(f.victim) + " is asked to replace its log with a snapshot";
  }
  std::string operator()(const sim::LoseCluster& f) const {
    return "all members are lost; the operator's method is " +
           std::string(ToString(f.way_back));
  }
  std::string operator()(const sim::ClockRate& f) const {
    return For(Clock(f.victim) +
               RateWords(std::clamp(f.rate_ppm, -sim::kClockRateMaxPpm,
                                    sim::kClockRateMaxPpm)));
  }
  std::string operator()(const sim::WildClock& f) const {
    return For(Clock(f.victim) + RateWords(f.wild_ppm));
  }
  std::string operator()(const sim::ClockJump& f) const {
    return Clock(f.victim) + " jumps ahead by " + TimeWords(f.ahead_us);
  }
  std::string operator()(const sim::CoarseClock& f) const {
    return For(Clock(f.victim) + " advances in steps of " +
               TimeWords(f.grain_us));
  }
  std::string operator()(const sim::LateTimers& f) const {
    return For("the timers of " + Who(f.victim) + " take " + Longer(f.percent));
  }
  std::string operator()(const sim::TimerStorm&) const {
    return For("no timer fires on any node") + ", then all fire at once";
  }
  std::string operator()(const sim::Partition& f) const {
    const uint32_t side = f.Resolve(leader_, nodes_);
    if (Nodes(~side).empty()) return kNoLinkCut;
    return For(CutWords(Nodes(side), Nodes(~side), f.way)) + FateWords(f.block);
  }
  std::string operator()(const sim::Isolate& f) const {
    return For(CutWords(
        Who(f.victim),
        f.peer ? Who(*f.peer) : "the other nodes and the clients", f.way));
  }
  std::string operator()(const sim::SidecarRestart& f) const {
    return For("the proxy between " + Who(f.victim) + " and its peers is down");
  }
  std::string operator()(const sim::Topology& f) const {
    const std::string cuts = Cuts(f);
    return cuts.empty() ? kNoLinkCut : For(cuts) + FateWords(f.block);
  }
  std::string operator()(const sim::Flap& f) const {
    return For(CutWords(Who(f.victim), Others(f.victim), f.way) + " during " +
               TimeWords(f.cut_us) + " of every " +
               TimeWords(f.cut_us + f.whole_us) + ",") +
           FateWords(f.block);
  }
  std::string operator()(const sim::Swizzle&) const {
    return "the links between " + Nodes(~0U) +
           " are blocked one by one, then reopened, within " +
           TimeWords(lasts_us_);
  }
  std::string operator()(const sim::Clog& f) const {
    return For(CutWords(Who(f.from), Who(f.to), sim::Way::kOut));
  }
  std::string operator()(const sim::ResetLink& f) const {
    using Reset = sim::SimNetwork::Reset;
    std::string text = Connections(f.first, f.second) +
                       (f.cut ? " break in the middle of a message" : " break");
    if (f.reset == Reset::kBoth) return text;
    return text + ", and only " +
           Who(f.reset == Reset::kFirstOnly ? f.first : f.second) + " notices";
  }
  std::string operator()(const sim::BlackHole& f) const {
    return For(Connections(f.first, f.second) + " are silent") +
           ", then time out";
  }
  std::string operator()(const sim::PathStall& f) const {
    return For(Connections(f.first, Resolve(f.victim)) + " stall") +
           ", but new connections work";
  }
  std::string operator()(const sim::Depose& f) const {
    return For(Who(f.victim) +
               " is disconnected without noticing, and hears no other node");
  }
  std::string operator()(const sim::Weather& f) const {
    return For("all links are degraded") + LinkWords(f.profile);
  }
  std::string operator()(const sim::NodeWeather& f) const {
    return For("the links of " + Who(f.victim) + " are degraded") +
           LinkWords(f.profile);
  }
  std::string operator()(const sim::ClientCrash& f) const {
    return Down(Client(f.client) + " crashes");
  }
  std::string operator()(const sim::ClientPause& f) const {
    return For(Client(f.client) + " is frozen");
  }
  std::string operator()(const sim::ClientsAway&) const {
    return For("all clients are frozen");
  }
  std::string operator()(const sim::ClientCut& f) const {
    if (Nodes(f.members).empty()) return kNoLinkCut;
    if (f.refuse) {
      return For(LinkedClient(f.client) + " is refused by " + Nodes(f.members));
    }
    return For(CutWords(LinkedClient(f.client), Nodes(f.members), f.way));
  }
  std::string operator()(const sim::ProxyRestart& f) const {
    return For("the proxy of " + LinkedClient(f.client) + " is down");
  }
  std::string operator()(const sim::ClientClock& f) const {
    return For("the clock of " + Client(f.client) +
               (f.ahead_us == 0
                    ? ""
                    : " jumps ahead by " + TimeWords(f.ahead_us) + " and") +
               RateWords(f.wild_ppm));
  }
  std::string operator()(const sim::SlowReader& f) const {
    return For(Client(f.client) + " reads no responses");
  }
  std::string operator()(const sim::ClientHop& f) const {
    return For(Client(f.client) + " loses its connections every " +
               TimeWords(f.gap_us));
  }

 private:
  uint32_t Resolve(const sim::Victim& victim) const {
    return victim.Resolve(leader_, nodes_);
  }
  std::string Who(const sim::Victim& victim) const {
    return Who(Resolve(victim));
  }
  std::string Who(sim::Process process) const {
    return process < nodes_ ? absl::StrCat("n", process + 1)
                            : absl::StrCat("client ", process - nodes_);
  }
  std::string Client(uint32_t client) const {
    return Who(nodes_ + client % std::max(clients_, 1U));
  }
  // See sim::MayHitPrograms.
  std::string LinkedClient(uint32_t client) const {
    return program_links_ ? Who(nodes_ + client) : Client(client);
  }
  std::string Disk(const sim::Victim& victim) const {
    return "the disk of " + Who(victim);
  }
  std::string Clock(const sim::Victim& victim) const {
    return "the clock of " + Who(victim);
  }
  std::string Others(const sim::Victim& victim) const {
    return nodes_ == 1 ? "other nodes" : Nodes(~(1U << Resolve(victim)));
  }
  std::string Connections(sim::Process a, sim::Process b) const {
    return "the connections between " + Who(a) + " and " + Who(b);
  }
  std::string For(const std::string& text) const {
    return text + " for " + TimeWords(lasts_us_);
  }
  std::string Down(const std::string& text) const {
    return For(text + " and is down");
  }
  std::string Nodes(uint32_t bits) const;
  std::string Cuts(const sim::Topology& topology) const;

  uint32_t nodes_;
  uint32_t clients_;
  bool program_links_;
  std::optional<uint32_t> leader_;
  int64_t lasts_us_;
};

// "n1, n2 and n4".
std::string FaultWords::Nodes(uint32_t bits) const {
  bits &= (1U << nodes_) - 1;
  std::string text;
  for (uint32_t node = 0; node < nodes_; ++node) {
    if ((bits >> node & 1) == 0) continue;
    if (!text.empty()) text += bits >> node == 1 ? " and " : ", ";
    text += Who(node);
  }
  return text;
}

// Senders that lose the same receivers share a clause, and so do the two
// directions of a cut.
std::string FaultWords::Cuts(const sim::Topology& topology) const {
  const uint32_t first = Resolve(topology.first);
  const auto cut = [&](uint32_t from, uint32_t to) {
    const uint32_t p = (from + nodes_ - first) % nodes_;
    const uint32_t q = (to + nodes_ - first) % nodes_;
    return p != q && (topology.cuts >> (8 * p + q) & 1) != 0;
  };
  std::vector<std::string> clauses;
  for (const bool mutual : {true, false}) {
    std::map<uint32_t, uint32_t> senders_by_receivers;
    for (uint32_t from = 0; from < nodes_; ++from) {
      uint32_t receivers = 0;
      for (uint32_t to = mutual ? from : 0; to < nodes_; ++to) {
        if (cut(from, to) && cut(to, from) == mutual) receivers |= 1U << to;
      }
      if (receivers != 0) senders_by_receivers[receivers] |= 1U << from;
    }
    for (const auto& [receivers, senders] : senders_by_receivers) {
      clauses.push_back(CutWords(Nodes(senders), Nodes(receivers),
                                 mutual ? sim::Way::kBoth : sim::Way::kOut));
    }
  }
  return absl::StrJoin(clauses, "; ") + (clauses.size() > 1 ? "; all" : "");
}

}  // namespace

RunObserver::Note NoteInWords(const sim::Observers::Note& note,
                              const sim::Scenario& scenario) {
  std::string text = note.text;
  int64_t lasts_us = note.length_us;
  if (note.fault != nullptr) {
    lasts_us = PlannedLengthUs(*note.fault);
    const int64_t until_heal_us = scenario.plan.heal_at_us - note.at.value();
    if (until_heal_us > 0) lasts_us = std::min(lasts_us, until_heal_us);
    const sim::Strike& strike = note.strike;
    text = std::visit(FaultWords(scenario.config, strike.leader, lasts_us),
                      *note.fault);
    if (!strike.place.empty()) text += " (" + strike.place + ")";
    if (!strike.problem.empty()) {
      text = absl::StrCat(strike.withheld ? "withheld: " : "redirected: ", text,
                          " (", strike.problem, ")");
    }
    if (strike.withheld) lasts_us = 0;
  } else if (lasts_us > 0) {
    text += " for " + TimeWords(lasts_us);
  }
  return {.at = raft::Time(note.at.value()),
          .kind = note.kind,
          .text = text,
          .lasts = raft::Duration(lasts_us)};
}

}  // namespace raregistry::tools
