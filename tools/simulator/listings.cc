#include "tools/simulator/listings.h"

#include <cstdio>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "raft/base/check.h"
#include "sim/rules/rules.h"
#include "sim/scenario/scenario_text.h"

namespace raregistry::tools {
namespace {

constexpr char kFaultsIntroduction[] =
    R"(Each fault is shown as a line of a scenario file, followed by all of its fields.
  victim  a node (n1), or a role at the fault's start: leader, follower, follower2, ...
  length  how long the fault lasts; for a process that stops, `down` means the same
  way     the directions that are cut, as seen from the victim or side
  block   whether a cut link holds its messages back, or loses them
)";

// An example and its description, or a heading without an example.
constexpr std::pair<std::string_view, const char*> kFaultExamples[] = {
    {"", "Processes"},
    {"Kill victim=leader length=1s",
     "SIGKILL; written data survives. Another name is Crash."},
    {"Power victim=n2 length=1s",
     "The machine loses power, and with it data that was not synced. This is "
     "Crash with power=yes."},
    {"PowerCut length=1s", "All machines lose power, and return one by one."},
    {"Stop victim=leader length=1s",
     "SIGTERM; a leader hands over first. Another name is CleanStop."},
    {"Freeze victim=leader length=1s",
     "SIGSTOP, and then SIGCONT. Another name is Pause."},
    {"CrashLoop victim=n2 up=300ms down=100ms length=1s",
     "The node is killed again and again."},
    {"CrashAtEffect victim=leader effects=3 length=1s",
     "The node is killed after this many more sends, connection changes or "
     "disk jobs."},
    {"CrashInDiskJob victim=leader operations=1 length=1s",
     "The power fails after this many more file operations."},
    {"SlowNode victim=n2 percent=1000 length=1s",
     "The node's work takes this percentage of its usual time."},
    {"", "Network"},
    {"Partition side=leader length=1s",
     "The listed nodes are cut off from the other nodes, but clients reach "
     "both sides. `with` adds a node to the side."},
    {"Isolate victim=n2 length=1s",
     "The node is cut off from all nodes and clients, or only from the node "
     "`peer`."},
    {"SidecarRestart victim=leader length=1s",
     "A proxy in front of the node closes and refuses its peer connections. "
     "Clients still reach the node."},
    {"Topology cuts=n1>n2,n3>n1 length=1s",
     "The listed directions are cut. `first` is needed only if `cuts` is a bit "
     "mask."},
    {"Flap victim=leader cut=300ms whole=200ms length=1s",
     "The node's links to the other nodes are alternately cut and whole."},
    {"Depose victim=leader length=1s",
     "The other nodes see their connections to the victim close, but the "
     "victim notices nothing."},
    {"Swizzle length=1s",
     "The links between nodes are blocked one by one, and reopened in another "
     "order. `order` is the seed of these orders."},
    {"Weather profile.drop=10% profile.delay=20ms length=1s",
     "All links get worse. Only frames between nodes are dropped, duplicated "
     "or reordered. `tail` is the probability of a further delay of up to "
     "`tail_us`, and `split` that of a partial read."},
    {"NodeWeather victim=n2 profile.bytes_per_second=50000 length=1s",
     "This is Weather for the links of one node."},
    {"Clog from=n1 to=client0 length=1s",
     "One direction holds its data back, and then delivers it in a burst."},
    {"ResetLink first=n1 second=n2",
     "The open connections break. `reset` says which end notices, and `cut` "
     "breaks them inside a frame."},
    {"BlackHole first=n1 second=n2 length=1s",
     "The open connections fall silent, and then time out."},
    {"PathStall first=n1 victim=n2 length=1s",
     "The open connections stall, and later deliver their data. New "
     "connections work."},
    {"", "Disks"},
    {"SlowDisk victim=leader percent=3000 length=1s",
     "Disk jobs take this percentage of their usual time."},
    {"DiskStall victim=leader length=1s", "The disk hangs."},
    {"DiskFull victim=n2 length=1s",
     "Only `room` more bytes fit on the disk. The Raft log first uses up the "
     "space that it has reserved, which `config segment_bytes=2048` keeps "
     "small."},
    {"DiskReadOnly victim=n2 length=1s", "The file system becomes read-only."},
    {"SyncError victim=leader length=1s",
     "The next sync fails, and the node stops."},
    {"DiskFailure victim=n2 of=write length=1s",
     "After `skip` good operations of the kind `of`, one fails: with an I/O "
     "error, or with `full` for lack of space."},
    {"DamageDisk victim=n2",
     "Synced data is corrupted. `salt` is the seed that decides where. "
     "`kind=newest_bit` flips one bit in the newest batch of the Raft log."},
    {"", "Operators"},
    {"Transfer to=follower", "The leader is asked to hand over."},
    {"ChangeMembers remove=leader",
     "The leader gets all these changes in one request. Each field is a list "
     "of "
     "nodes or roles. `add` adds a learner that votes once it has caught up. "
     "`learner` and `voter` set that status at once. After `config nodes=5 "
     "first_voters=3`, n4 and n5 run, and wait to be added."},
    {"Snapshot victim=leader",
     "The node replaces its Raft log so far with a snapshot, so a follower "
     "that "
     "lags must install one. The node must reach a majority, and a write must "
     "follow, as with `workload writer`."},
    {"WipeDisk victim=n2 length=1s",
     "The node rejoins with an empty disk. With `image` it gets its directory "
     "from before it enrolled, and with `returns` the disk that it lost last."},
    {"CloneNode victim=n2 length=1s",
     "Another machine runs with the node's configuration, on an empty or a "
     "copied disk."},
    {"ReplaceDisk victim=n2 length=1s",
     "The node restarts on a wrong disk, and must stay out of the cluster."},
    {"ChangeRelease victim=n2 release=1.5 length=1s",
     "The node restarts and behaves like that release, by default the current "
     "one. `config releases=1.5,1.6,1.7` names the first release of each node. "
     "With `old`, the node supports only an earlier cluster version, as all do "
     "after `config old_release=yes`. `held` pins its cluster version."},
    {"LoseCluster way_back=recover",
     "All nodes are lost, and an operator recovers the cluster. With "
     "`everywhere` the operator restores on every node, and with `grows` adds "
     "the other nodes again. It needs a workload, and may follow the heal."},
    {"", "Clocks"},
    {"ClockRate victim=leader rate_ppm=1% length=1s",
     "The clock runs fast or slow, within the supported drift."},
    {"WildClock victim=leader wild_ppm=-100% length=1s",
     "The clock runs fast or slow without a limit. At -100% it stands still."},
    {"ClockJump victim=leader ahead=10s", "The monotonic clock jumps ahead."},
    {"CoarseClock victim=n2 grain=20ms length=1s",
     "The clock advances in steps."},
    {"LateTimers victim=n2 percent=500 length=1s",
     "Timers take this percentage of their time."},
    {"TimerStorm length=1s",
     "No timer of any node fires, and then all fire at once."},
    {"", "The clients that send `op` lines"},
    {"ClientCrash client=0 length=1s",
     "The client dies, and later starts again with a new session."},
    {"ClientPause client=0 length=1s", "The client is frozen."},
    {"ClientsAway length=1s", "All clients are frozen."},
    {"ClientCut client=0 members=n1,n2 length=1s",
     "The client cannot reach the listed nodes. With `refuse`, its connections "
     "are refused instead of silent."},
    {"ProxyRestart client=0 length=1s",
     "A proxy closes and refuses the connections of the living client. The "
     "bits of `spared` select connections that stay open. Unless the "
     "scenario has `config lease_only=yes`, the client can lose its names."},
    {"ClientHop client=0 gap=100ms length=1s",
     "The client's connections break at intervals of `gap`."},
    {"ClientClock client=0 ahead=1s wild_ppm=50% length=1s",
     "The client's clock jumps ahead, and then runs fast or slow."},
    {"SlowReader client=0 length=1s",
     "The client sends requests, but reads no responses."},
};

// Prints `text` after `line`, in the columns from `indent` to 100.
void PrintWrapped(std::string line, size_t indent, const std::string& text) {
  constexpr size_t kColumns = 100;
  if (line.size() < indent) line.resize(indent - 1, ' ');
  for (const auto word : absl::StrSplit(text, ' ')) {
    if (line.size() + 1 + word.size() > kColumns) {
      std::puts(std::exchange(line, std::string(indent - 1, ' ')).c_str());
    }
    line += " " + std::string(word.data(), word.size());
  }
  std::puts(line.c_str());
}

}  // namespace

void ListFaults() {
  constexpr size_t kIndent = 6;
  std::fputs(kFaultsIntroduction, stdout);
  std::set<size_t> kinds;
  for (const auto& [example, text] : kFaultExamples) {
    if (example.empty()) {
      std::printf("\n%s:\n", text);
      continue;
    }
    const std::string line = "  at 1s " + std::string(example);
    const auto file = sim::ParseScenario(line + "; workload writer");
    CHECK(file.ok());
    const sim::Fault& fault = file->scenario.plan.at(0);
    kinds.insert(fault.index());
    std::puts(line.c_str());
    PrintWrapped("", kIndent, text);
    PrintWrapped("", kIndent,
                 "Fields: " + absl::StrJoin(sim::FieldsOf(fault), ", "));
  }
  CHECK_EQ(kinds.size(), std::variant_size_v<sim::Fault>);
}

void ListRules() {
  constexpr size_t kIndent = 33;
  std::puts(
      "A run ends at its first violation of a rule. sim/rules/README.md has "
      "the details.\nIn --disable_rule, `liveness` stands for all rules of "
      "progress.");
  std::string group;
  for (const sim::Rule& rule : sim::AllRules()) {
    if (std::exchange(group, rule.group) != rule.group) {
      std::printf("\n%s:\n", group.c_str());
    }
    PrintWrapped("  " + rule.name, kIndent, rule.sentence);
  }
}

}  // namespace raregistry::tools
