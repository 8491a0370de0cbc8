// full_disk: what a real full disk does to a cluster under load. By hand, as
// root:
//
//   ./bazelw run //tools:full_disk             # ext4 on a loop device
//   ./bazelw run //tools:full_disk -- --tmpfs  # where there are none
//
// Three registryd processes, the data of n1 on a file system of its own, which
// is filled to the last byte: first while n1 follows, then while it leads. Room
// is given back each time, and nothing else is done for it. What clients are
// told all the while is judged as kill_cycles does. Exit codes: 0 as it should
// be, 1 not, 2 usage, 77 skipped. The file system is mounted for this process
// alone and goes with it, however that ends.
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "net/client.h"
#include "net/runtime/event_loop.h"
#include "raft/base/digest.h"
#include "tools/common/args.h"
#include "tools/common/child_process.h"
#include "tools/common/local_cluster.h"
#include "tools/load/judged_load.h"

namespace raregistry::tools {
namespace {

constexpr char kPurpose[] = R"(
full_disk starts three nodes under load, and fills and frees the disk of one. It
checks that the node recovers and that the clients' results are consistent. It
needs root. It exits with 1 if a check fails, and with 77 if it cannot run here.
)";

using raft::Millis;
using registry::CallResult;
using registry::Error;
using registry::Operation;
using registry::ReadOperation;
using registry::Room;
using registry::StatusReply;

constexpr size_t kFull = 0;  // n1
// Some segments of 16 MiB, snapshots, and what ext4 takes for itself.
constexpr char kBytes[] = "160M";
constexpr raft::Duration kTtl = Millis(2000);
constexpr int kSkipped = 77;

int Shell(const std::string& command) { return std::system(command.c_str()); }

class Run {
 public:
  explicit Run(std::string registryd)
      : registryd_(std::move(registryd)), folder_("raregistry-full-disk") {}

  // False: this process may not mount.
  bool MakeSmallDisk(bool tmpfs) {
    if (unshare(CLONE_NEWNS) != 0 ||
        mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0) {
      return false;
    }
    disk_ = folder_.path() + "/n1";
    if (mkdir(disk_.c_str(), 0700) != 0) return false;
    const std::string size = kBytes;
    if (tmpfs) {
      return Shell(absl::StrCat("mount -t tmpfs -o size=", size, " small ",
                                disk_)) == 0;
    }
    const std::string image = folder_.path() + "/image";
    return Shell(absl::StrCat("truncate -s ", size, " ", image,
                              " && mkfs.ext4 -q -m 0 ", image,
                              " && mount -o loop ", image, " ", disk_)) == 0;
  }

  absl::Status Do() {
    absl::Status done = Start();
    if (done.ok()) done = FillFollower();
    if (done.ok()) done = FillLeader();
    if (done.ok()) done = load_->Finish();
    if (done.ok()) done = load_->Check("");
    if (!done.ok()) {
      Say("n1: %s", raft::Describe(Status(kFull)).c_str());
      Say("n2: %s", raft::Describe(Status(1)).c_str());
      (void)Shell(absl::StrCat("ls -l ", disk_, "/wal; df ", disk_,
                               "; tail -3 ", cluster_->log_path(kFull)));
      return done;
    }
    Say("%llu calls, %llu writes acknowledged, %llu refused for want of room, "
        "%llu of unknown outcome",
        load_->calls(), load_->acknowledged(), load_->without_room(),
        load_->open());
    Say("nothing lost, nothing twice, linearizable");
    return done;
  }

 private:
  template <typename... Args>
  void Say(const char* format, Args... args) {
    std::printf("%6.1f s  ",
                static_cast<double>((net::Now() - begun_).value()) / 1'000'000);
    if constexpr (sizeof...(args) == 0) {
      std::printf("%s", format);
    } else {
      std::printf(format, args...);
    }
    std::printf("\n");
    std::fflush(stdout);
  }

  absl::Status Start() {
    auto cluster = LocalCluster::Create(
        {.registryd = registryd_, .folder = folder_.path()});
    if (!cluster.ok()) return cluster.status();
    cluster_ = *std::move(cluster);
    absl::Status done = cluster_->StartAll();
    if (!done.ok()) return done;
    load_ = std::make_unique<JudgedLoad>(
        &loop_, JudgedLoadOptions{.endpoints = cluster_->endpoints()});
    load_->Start();
    filler_ = NewClient(raft::Duration(0));
    return load_->WaitForAcks(1000);
  }

  std::unique_ptr<net::AsyncClient> NewClient(raft::Duration ttl) {
    registry::ClientOptions options;
    options.endpoints = cluster_->endpoints();
    options.session_ttl = ttl;
    return std::make_unique<net::AsyncClient>(&loop_, options);
  }
  CallResult Ask(net::AsyncClient* client, registry::CallBody body) {
    return Await(&loop_, client, std::move(body));
  }
  static Operation Name(const std::string& key, size_t bytes = 10) {
    return registry::Register{.registry = JudgedLoad::kRegistry,
                              .key = key,
                              .value = std::string(bytes, 'v')};
  }
  Error Lookup(const std::string& key) {
    return registry::ErrorOf(
        Ask(filler_.get(),
            ReadOperation(registry::Lookup{JudgedLoad::kRegistry, key})));
  }

  StatusReply Status(size_t node) {
    net::AsyncClient asker(&loop_,
                           net::OneMember(cluster_->client_address(node)));
    const CallResult result = Ask(&asker, registry::StatusRequest{});
    const auto* status = std::get_if<StatusReply>(&result);
    return status == nullptr ? StatusReply() : *status;
  }

  absl::Status Lead(size_t node) {
    return WaitFor("leadership does not move", [&] {
      if (Status(node).role == raft::Role::kLeader) return true;
      (void)Ask(filler_.get(), registry::TransferRequest{Status(node).node});
      return false;
    });
  }

  // The cluster is asked now and then, not all the time.
  absl::Status WaitFor(const char* what, const std::function<bool()>& done) {
    raft::Time next;
    return load_->WaitUntil(what, [&next, &done] {
      if (net::Now() < next) return false;
      next = net::Now() + Millis(20);
      return done();
    });
  }

  // Everything that is left, by somebody else. `greedy`: and whatever is given
  // back from then on, so that snapshots that let the log go do not help.
  void FillDisk(bool greedy) {
    const std::string fill =
        absl::StrCat("cat /dev/zero >> ", disk_, "/filler 2>/dev/null; ");
    (void)Shell(fill);
    sync();
    if (greedy) {
      auto neighbour = ChildProcess::Start(
          {"/bin/sh", "-c", "while :; do " + fill + "sleep 0.02; done"});
      if (neighbour.ok()) neighbour_ = *std::move(neighbour);
    }
    Say("the disk of n1 is full; nobody has noticed: room is \"%s\"",
        std::string(ToString(Status(kFull).room)).c_str());
  }
  void EmptyDisk() {
    neighbour_ = nullptr;
    (void)unlink((disk_ + "/filler").c_str());
    Say("there is room again");
  }

  // Uses up the log's segment; until n1 says so, or a write is refused.
  absl::Status Write(Room until) {
    return WaitFor("n1 does not notice that its disk is full", [&] {
      for (int i = 0; i < 20; ++i) {
        if (registry::ErrorOf(Ask(filler_.get(), Name("bulk", 60'000))) ==
            Error::kNoSpace) {
          break;
        }
      }
      return Status(kFull).room == until;
    });
  }

  absl::Status FillFollower() {
    absl::Status done = Lead(1);
    if (!done.ok()) return done;
    FillDisk(/*greedy=*/false);
    done = Write(Room::kShort);
    if (!done.ok()) return done;
    Say("n1, that follows, is short of room; writes go on");
    for (int i = 0; i < 3; ++i) {
      cluster_->Kill(kFull);
      done = cluster_->Start(kFull);
      if (!done.ok()) return done;
    }
    Say("n1 was killed three times, and started on the full disk");
    done = Write(Room::kNone);
    if (!done.ok()) return done;
    Say("the log of n1 waits; writes go on");
    done = load_->WaitForAcks(2000);
    if (!done.ok()) return done;
    EmptyDisk();
    done = WaitFor("n1 does not catch up", [&] {
      const StatusReply status = Status(kFull);
      return status.room == Room::kEnough &&
             status.applied + 1000 > Status(1).applied;
    });
    if (done.ok()) Say("n1 has caught up");
    return done;
  }

  absl::Status FillLeader() {
    absl::Status done = Lead(kFull);
    if (!done.ok()) return done;
    auto keeper = NewClient(kTtl);
    auto goner = NewClient(kTtl);
    if (registry::ErrorOf(Ask(keeper.get(), Name("kept"))) != Error::kOk ||
        registry::ErrorOf(Ask(goner.get(), Name("gone"))) != Error::kOk) {
      return absl::UnknownError("cannot register on the empty disk");
    }
    FillDisk(/*greedy=*/true);
    done = Write(Room::kShort);
    if (!done.ok()) return done;
    const registry::SessionId session = keeper->client().session();
    goner = nullptr;  // without a word
    Say("n1, that leads, is short of room");
    done = AnotherNodeServes(keeper.get(), "first");
    if (!done.ok()) return done;
    done = WaitFor("a session does not expire on a full disk",
                   [&] { return Lookup("gone") == Error::kNotFound; });
    if (!done.ok()) return done;
    Say("the names of a client that went away are gone");
    const raft::Time long_after = net::Now() + raft::Duration(3 * kTtl.value());
    done = WaitFor("", [&] { return net::Now() > long_after; });
    if (!done.ok()) return done;
    if (keeper->client().session() != session || Lookup("kept") != Error::kOk) {
      return absl::UnknownError("a session was lost that was kept alive");
    }
    Say("those of one that is there are kept, three times its TTL later");
    done = AnotherNodeServes(keeper.get(), "second");
    if (!done.ok()) return done;

    EmptyDisk();
    done = WaitFor("writes are refused though there is room", [&] {
      return registry::ErrorOf(Ask(keeper.get(), Name("new"))) == Error::kOk;
    });
    if (!done.ok()) return done;
    Say("the disk has room again, and n1 %s",
        Status(kFull).role == raft::Role::kLeader ? "leads as before"
                                                  : "does not lead any more");
    return load_->WaitForAcks(2000);
  }

  absl::Status AnotherNodeServes(net::AsyncClient* client, const char* key) {
    const CallResult grows = Ask(client, Name(key));
    if (registry::ErrorOf(grows) != Error::kOk) {
      return absl::UnknownError("register: " + raft::Describe(grows));
    }
    const CallResult shrinks =
        Ask(client, Operation(registry::Unregister{
                        .registry = JudgedLoad::kRegistry, .key = "never"}));
    if (registry::ErrorOf(shrinks) != Error::kNotFound) {
      return absl::UnknownError("unregister: " + raft::Describe(shrinks));
    }
    if (Lookup("kept") != Error::kOk) return absl::UnknownError("lookup fails");
    Say("register, unregister and lookup work");
    return absl::OkStatus();
  }

  const std::string registryd_;
  const raft::Time begun_ = net::Now();
  TemporaryFolder folder_;
  std::string disk_;
  net::EventLoop loop_;
  std::unique_ptr<LocalCluster> cluster_;
  std::unique_ptr<JudgedLoad> load_;
  std::unique_ptr<net::AsyncClient> filler_;
  std::unique_ptr<ChildProcess> neighbour_;
};

}  // namespace
}  // namespace raregistry::tools

int main(int argc, char** argv) {
  signal(SIGPIPE, SIG_IGN);
  bool tmpfs = false;
  raregistry::tools::Flags flags;
  flags.Switch(
      "tmpfs", &tmpfs,
      "fill a small tmpfs instead of an ext4 file system on a loop device");
  bool help = false;
  flags.Switch("help", &help, "print this help and exit");
  const auto words = flags.Parse({argv + 1, argv + argc});
  if (help) {
    std::printf("%s%s", flags.Help().c_str(), raregistry::tools::kPurpose);
    return 0;
  }
  if (!words.ok() || !words->empty()) {
    std::fprintf(stderr, "%s\n%s",
                 std::string(words.status().message()).c_str(),
                 flags.Help().c_str());
    return 2;
  }
  raregistry::tools::Run run(
      raregistry::tools::SiblingProgram(argv[0], "registryd"));
  if (!run.MakeSmallDisk(tmpfs)) {
    std::printf(
        "SKIPPED: a small file system cannot be mounted here; be root, or try "
        "--tmpfs\n");
    return raregistry::tools::kSkipped;
  }
  const absl::Status done = run.Do();
  if (!done.ok()) {
    std::printf("FAILED: %s\n", done.ToString().c_str());
    return 1;
  }
  return 0;
}
