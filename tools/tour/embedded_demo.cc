#include "tools/tour/embedded_demo.h"

#include <array>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "net/client.h"
#include "net/runtime/event_loop.h"
#include "tools/common/child_process.h"

namespace raregistry::tools {
namespace {

constexpr size_t kProcesses = 3;
// The limit for anything that the cluster does by itself, such as a failover.
constexpr raft::Duration kStepTimeout = raft::Millis(30'000);

class EmbeddedDemo {
 public:
  EmbeddedDemo(std::string application, std::string directory,
               std::function<bool()> interrupted, DemoOutput* output)
      : application_(std::move(application)),
        folder_(std::move(directory)),
        interrupted_(std::move(interrupted)),
        output_(output) {
    const std::vector<uint16_t> ports = FreePorts(2 * kProcesses);
    for (size_t i = 0; i < kProcesses; ++i) {
      absl::StrAppendFormat(&cluster_, "%s%d=127.0.0.1:%d/127.0.0.1:%d",
                            i == 0 ? "" : ",", i + 1, ports[2 * i],
                            ports[2 * i + 1]);
      endpoints_.push_back(absl::StrCat("127.0.0.1:", ports[2 * i + 1]));
    }
  }

  absl::Status Run() {
    absl::Status status;
    for (const auto step :
         {&EmbeddedDemo::StartAll, &EmbeddedDemo::CallFromAll,
          &EmbeddedDemo::KillHost, &EmbeddedDemo::RestartAll}) {
      if (status.ok()) status = (this->*step)();
    }
    return status;
  }

 private:
  static std::string Name(size_t i) { return absl::StrCat("app ", i + 1); }

  absl::Status Launch(size_t i) {
    const std::string prefix = absl::StrCat(folder_, "/app", i + 1);
    auto process = ChildProcess::Start(
        {application_, "--application"},
        {.stderr_path = prefix + ".log",
         .environment = {{"RAREGISTRY_CLUSTER=" + cluster_,
                          absl::StrCat("RAREGISTRY_NODE=", i + 1),
                          "RAREGISTRY_PROGRAM=" + Name(i),
                          "RAREGISTRY_DATA_DIR=" + prefix}},
         .has_input = true});
    if (!process.ok()) return process.status();
    processes_[i] = *std::move(process);
    return absl::OkStatus();
  }

  absl::StatusOr<std::string> ReadLine(size_t i) {
    const raft::Time deadline = net::Now() + kStepTimeout;
    while (!interrupted_()) {
      auto line = processes_[i]->WaitForLine("", raft::Millis(100));
      if (line.ok()) return line;
      if (!processes_[i]->running() || net::Now() >= deadline) {
        return absl::UnavailableError(Name(i) + " does not respond");
      }
    }
    return absl::CancelledError("interrupted");
  }

  // On a busy machine, a call can time out. The demo's requests are idempotent,
  // so it repeats a request whose reply is an error, which has several words.
  absl::Status Expect(size_t i, const std::string& request,
                      const std::string& expected) {
    const raft::Time deadline = net::Now() + kStepTimeout;
    absl::StatusOr<std::string> reply;
    do {
      processes_[i]->Write(request + "\n");
      reply = ReadLine(i);
      if (!reply.ok()) return reply.status();
    } while (reply->find(' ') != std::string::npos && net::Now() < deadline);
    if (*reply != expected) {
      return absl::DataLossError(absl::StrFormat(
          "%s sent \"%s\" and received \"%s\"", Name(i), request, *reply));
    }
    DemoOutput::Line(absl::StrFormat("%s: %-17s -> %s", Name(i), request,
                                     output_->Good(*reply)));
    return absl::OkStatus();
  }

  absl::Status FindHost() {
    registry::ClientOptions options;
    options.endpoints = endpoints_;
    options.read_identities = true;
    const registry::ReadReply reply =
        net::BlockingClient({.client = options})
            .Read(registry::Lookup{"users", "user_123"}, kStepTimeout);
    for (const registry::SessionIdentity& holder : reply.identities) {
      for (host_ = 0; host_ < kProcesses; ++host_) {
        if (holder.identity.program == Name(host_)) return absl::OkStatus();
      }
    }
    return absl::DataLossError("no process hosts user_123");
  }

  absl::Status LaunchAll() {
    for (size_t i = 0; i < kProcesses; ++i) {
      if (absl::Status launched = Launch(i); !launched.ok()) return launched;
      DemoOutput::Line(
          absl::StrFormat("%s has pid %d", Name(i), processes_[i]->pid()));
    }
    return absl::OkStatus();
  }

  absl::Status StartAll() {
    output_->Heading("Three application processes form a cluster");
    return LaunchAll();
  }

  absl::Status CallFromAll() {
    output_->Heading("The first call starts the durable actor user_123");
    absl::Status status = Expect(0, "user_123 set John", "ok");
    if (status.ok()) status = Expect(1, "user_123 get", "John");
    if (status.ok()) status = Expect(2, "user_123 get", "John");
    if (status.ok()) status = FindHost();
    if (status.ok()) DemoOutput::Line("user_123 runs in " + Name(host_));
    return status;
  }

  absl::Status KillHost() {
    output_->Heading(
        "kill -9 to the process that hosts it, and so to its node");
    const size_t reader = Other(1);
    const size_t writer = Other(2);
    const raft::Time killed = net::Now();
    processes_[host_]->Kill();
    absl::Status status = Expect(reader, "user_123 get", "John");
    const raft::Duration failover = net::Now() - killed;
    if (status.ok()) status = FindHost();
    if (!status.ok()) return status;
    DemoOutput::Line(
        absl::StrFormat("user_123 moved to %s with its state in %d ms",
                        Name(host_), failover.value() / 1000));
    return Expect(writer, "user_123 set Jane", "ok");
  }

  absl::Status RestartAll() {
    output_->Heading("kill -9 to the other two; all three restart");
    processes_ = {};
    if (absl::Status launched = LaunchAll(); !launched.ok()) return launched;
    return Expect(0, "user_123 get", "Jane");
  }

  size_t Other(size_t distance) const {
    return (host_ + distance) % kProcesses;
  }

  const std::string application_;
  const std::string folder_;
  const std::function<bool()> interrupted_;
  DemoOutput* const output_;
  std::string cluster_;
  std::vector<std::string> endpoints_;
  std::array<std::unique_ptr<ChildProcess>, kProcesses> processes_;
  size_t host_ = 0;  // the process that hosts user_123
};

}  // namespace

absl::Status RunEmbeddedDemo(const std::string& application,
                             const std::string& directory,
                             const std::function<bool()>& interrupted,
                             DemoOutput* output) {
  return EmbeddedDemo(application, directory, interrupted, output).Run();
}

}  // namespace raregistry::tools
