// registryd: one node of a registry cluster.
//
//   registryd                       a development cluster of one node
//   registryd format --data_dir=DIR --node=N --cluster_token=T --cluster=LIST
//   registryd --config=FILE         serve; flags override the file
//   registryd recover --data_dir=DIR [--go]
//                                   after a majority of the disks is lost
//   registryd restore BACKUP --data_dir=DIR ...
//                                   likewise, with what `registryctl backup`
//                                   has written
//   registryd save_recording --data_dir=DIR
//                                   the last minutes of a node that was killed
//
// Exit codes: 0 done, or the node was stopped by a signal, 1 cannot start, or
// cannot print what was asked for, 2 wrong usage or configuration, 3 the data
// directory is refused, 4 the disk failed, 5 the state is another one than a
// majority's, 128 + N signal N stopped a command other than serving before it
// wrote.
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/config/config_file.h"
#include "net/config/development.h"
#include "net/config/registryd_config.h"
#include "net/config/settings.h"
#include "net/config/sources.h"
#include "net/config/variables.h"
#include "net/server/list_preload.h"
#include "net/server/posix_vfs.h"
#include "net/server/server.h"
#include "net/server/shared_memory.h"
#include "net/setup/data_directory.h"
#include "net/setup/enrollment.h"
#include "net/setup/format.h"
#include "net/setup/memory_limit.h"
#include "net/setup/new_directory.h"
#include "net/setup/server_options.h"
#include "raft/base/check.h"
#include "raft/storage/format/disk_record.h"
#include "raft/storage/format/identity.h"
#include "registry/text/secret_text.h"
#include "spdlog/spdlog.h"
#include "tools/common/output.h"
#include "tools/server/command_line.h"
#include "tools/server/disk/recover.h"
#include "tools/server/disk/restore.h"
#include "tools/server/left_recordings.h"
#include "tools/server/process/heap.h"
#include "tools/server/process/node_log.h"
#include "tools/server/process/service_manager.h"
#include "tools/server/process/signal_relay.h"
#include "tools/server/process/stop_signals.h"
#include "tools/server/process/trim_policy.h"
#include "tools/server/reload.h"

namespace raregistry::tools {
namespace {

enum ExitCode {
  kStopped = 0,
  kCannotStart = 1,
  kWrongUsage = 2,
  kDataRefused = 3,
  kDiskFailed = 4,
  kStateDiffers = 5,
};

// For the hook of CHECK, which gets no context.
net::Server* running_server = nullptr;

int Fail(ExitCode code, std::string_view text) {
  std::fprintf(stderr, "registryd: %s\n",
               registry::HideSecrets(std::string(text)).c_str());
  return code;
}

// For runs that have no diagnostic log.
void PrintWarnings() {
  net::WarnOfVariables("warning: ", net::NodeVariables());
}

// The end of a run that is there to print something.
int Printed() { return FinishOutput("registryd", kStopped, kCannotStart); }

// The end of a command that has completed a data directory. Without this
// message, an operator would take lost output for a failure of the command.
int Completed(const std::string& data_dir) {
  const absl::Status flushed = FlushOutput();
  if (flushed.ok()) return kStopped;
  return Fail(
      kCannotStart,
      absl::StrCat(flushed.message(),
                   ". The command succeeded, but could not print its output. ",
                   data_dir, " is complete, and the node can be started"));
}

// ----------------------------------------------------------------- format

void WarnOfToken(const net::RegistrydConfig& config) {
  if (const std::string warning = net::WarningOfToken(config);
      !warning.empty()) {
    std::fprintf(stderr, "warning: %s\n", warning.c_str());
  }
}

int RunFormat(const CommandLine& line) {
  net::RegistrydConfig config = line.config;
  if (line.incarnation != 0) {
    net::SetIncarnation(static_cast<uint32_t>(line.incarnation), &config);
  }
  if (line.incarnation > 1) {  // The operator's choice replaces enrollment.
    config.rejoin = "manual";
    config.joiners.clear();
  }
  const absl::Status valid = net::Validate(config);
  if (!valid.ok()) return Fail(kWrongUsage, std::string(valid.message()));
  WarnOfToken(config);
  if (line.check) {
    const absl::Status possible = net::CheckFormat(config);
    if (!possible.ok()) {
      return Fail(kDataRefused, std::string(possible.message()));
    }
    std::printf(
        "the configuration is valid, and %s is not formatted yet; nothing was "
        "changed\n",
        config.data_dir.c_str());
    return Printed();
  }
  // Root can still run the node in a directory that its owner cannot reach.
  if (const absl::Status owner = net::ActAsOwnerOf(config.data_dir);
      !owner.ok()) {
    std::fprintf(stderr, "warning: %s; the new files will be owned by root\n",
                 std::string(owner.message()).c_str());
  }
  net::WarnIfGroupCannotWrite(config.data_dir);
  const bool joins = line.join || line.incarnation > 1;
  const absl::Status formatted =
      net::FormatDirectory(config, joins, DeferStopSignals);
  if (!formatted.ok()) {
    return Fail(kDataRefused, std::string(formatted.message()));
  }
  std::printf("formatted %s for node %s\n", config.data_dir.c_str(),
              ToString(config.node).c_str());
  return Completed(config.data_dir);
}

// ---------------------------------------------------------- save_recording

// The next start does the same; this is for a node that shall not start.
int RunSaveRecording(const net::RegistrydConfig& config) {
  if (config.data_dir.empty())
    return Fail(kWrongUsage,
                "data_dir is missing; add --data_dir=DIR or --config=FILE");
  // A node that started meanwhile would delete the unfinished file.
  const auto lock = net::PosixVfs::Locked(config.data_dir);
  const absl::StatusOr<net::SharedMemory> left =
      OpenRecorderMemory(config.data_dir);
  if (absl::IsAlreadyExists(left.status()) ||
      absl::IsFailedPrecondition(lock.status())) {
    return Fail(kCannotStart,
                "this node is running; use `registryctl debug dump` to save "
                "its recording");
  }
  if (!left.ok() && !net::SharedMemory::HasAside(config.data_dir)) {
    return Fail(kCannotStart,
                absl::StrCat("there is no recording to save: either no node "
                             "with the data directory ",
                             config.data_dir,
                             " has been killed since this machine booted, or "
                             "its recording is already in ",
                             config.data_dir, "/traces"));
  }
  DeferStopSignals();
  int code = 0;
  for (const auto& file :
       SaveLeftRecordings(left.ok() ? &*left : nullptr, config)) {
    if (!file.ok()) {
      code = Fail(kCannotStart, std::string(file.status().message()));
      continue;
    }
    std::printf("%s: %.1f s, %.1f MiB\n", file->path.c_str(),
                static_cast<double>(file->length.value()) / 1e6,
                static_cast<double>(file->bytes) / (1 << 20));
  }
  return code != 0 ? code : Printed();
}

ExitCode CodeOf(const absl::Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kInvalidArgument:
      return kWrongUsage;
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kNotFound:
    case absl::StatusCode::kDataLoss:
      return kDataRefused;
    default:
      return kCannotStart;
  }
}

int Finished(const absl::Status& status) {
  return status.ok() ? Printed()
                     : Fail(CodeOf(status), std::string(status.message()));
}

int RunRecoverCommand(const CommandLine& line) {
  const absl::Status status = RunRecover(line.config, line.begin, line.check);
  const bool wrote = status.ok() && line.begin.go && !line.check;
  return wrote ? Completed(line.config.data_dir) : Finished(status);
}

int RunRestoreCommand(const CommandLine& line) {
  // A backup can be verified on a machine that has no configuration.
  if (!line.check || line.names_cluster || line.begin.empty) {
    const absl::Status valid = net::Validate(line.config);
    if (!valid.ok()) return Fail(kWrongUsage, std::string(valid.message()));
  }
  if (!line.check) {
    const absl::Status status =
        RunRestore(line.config, line.backup, line.begin);
    return status.ok() ? Completed(line.config.data_dir) : Finished(status);
  }
  if (!line.begin.empty) return Finished(VerifyBackup(line.backup));
  std::printf("the configuration is valid; nothing was changed\n");
  return Printed();
}

// ------------------------------------------------------------------- check

// A certificate that others refuse is only a warning: `systemctl reload` runs
// this first, and a reload is the way back to plaintext when all have ended.
int RunCheck(const net::RegistrydConfig& config, bool print_config) {
  const net::TlsSettings tls = net::TlsSettingsOf(config);
  const absl::Status usable = net::ServerGates::Check(tls);
  if (!usable.ok()) return Fail(kWrongUsage, std::string(usable.message()));
  const std::vector<std::string> of_lists = net::ServerGates::ListWarnings(tls);
  for (const auto& warnings : {net::ServerGates::Warnings(tls), of_lists}) {
    for (const std::string& warning : warnings) {
      std::fprintf(stderr, "warning: %s\n", warning.c_str());
    }
  }
  WarnOfToken(config);
  // A missing, unreadable or locked directory passes, because reloads use this.
  net::PosixVfs vfs;
  const absl::Status marked =
      raft::storage::CheckNoRollback(&vfs, config.data_dir);
  if (absl::IsDataLoss(marked) && !print_config) {
    net::RegistrydConfig stored = config;
    net::TakeIncarnation(&stored);
    return Fail(kDataRefused, absl::StrCat(marked.message(), ". ",
                                           raft::storage::HowToComeBack(
                                               config.data_dir, stored.node)));
  }
  const std::string node = ToString(config.node);
  if (print_config) {
    std::fputs(net::EffectiveConfig(config).c_str(), stdout);
  } else if (net::ServerGates::CertificateFaults(tls).empty()) {
    std::printf("the configuration is valid for node %s\n", node.c_str());
  } else {
    std::printf(
        "node %s can start with this configuration, but its certificates have "
        "problems; see the warnings\n",
        node.c_str());
  }
  return Printed();
}

// ------------------------------------------------------ development cluster

void SetUpDevelopment(net::RegistrydConfig* config) {
  config->data_dir = net::DevelopmentDirectory();
  net::MakeDevelopmentCluster(config);
  if (config->http_listen.empty()) config->http_listen = "127.0.0.1:7280";
}

// Formats the directory unless that was done already.
absl::Status MakeDirectory(const net::RegistrydConfig& config) {
  const absl::Status formatted =
      net::FormatDirectory(config, /*joins=*/false, DeferStopSignals);
  return absl::IsFailedPrecondition(formatted) ? absl::OkStatus() : formatted;
}

// ------------------------------------------------------------------- serve

void OnWrongProgram(const char* text) {
  // The last steps are the ones to look at.
  if (running_server != nullptr) running_server->FlushTrace();
  spdlog::critical(
      "an internal consistency check failed; registryd is stopping to protect "
      "its data. This is a bug; please report it with the next log line");
  EndLog(text);
}

int StartFailed(const net::RegistrydConfig& config,
                const absl::Status& status) {
  return Fail(net::IsIoError(status) ? kDiskFailed : CodeOf(status),
              net::ExplainFailedStart(config, status));
}

// A development cluster takes other ports where its own are in use.
absl::StatusOr<std::unique_ptr<net::Server>> StartServer(
    net::ServerOptions options, bool development) {
  const StartupTimeoutExtender start;
  absl::StatusOr<std::unique_ptr<net::Server>> server =
      net::Server::Start(options);
  if (development && absl::IsAlreadyExists(server.status())) {
    options.http_listen = "127.0.0.1:0";
    server = net::Server::Start(options);
  }
  if (development && absl::IsAlreadyExists(server.status())) {
    options.replica.members[0].client_address = "127.0.0.1:0";
    server = net::Server::Start(options);
    if (server.ok()) {
      spdlog::warn(
          "port 7200 is in use, perhaps by another node; clients of this node "
          "need RAREGISTRY_ENDPOINTS={}",
          (*server)->client_address());
    }
  }
  return server;
}

void AnnounceServer(const net::Server& server,
                    const net::RegistrydConfig& config, bool development) {
  const std::string& clients = server.client_address();
  const std::string http = server.http_address();
  if (development) {
    Announce(
        absl::StrCat("started a development cluster of one node; press Ctrl-C "
                     "to stop it\n  data     ",
                     config.data_dir,
                     "\n"
                     "  clients  ",
                     clients,
                     "\n"
                     "  HTTP     http://",
                     http,
                     "/v1/registries\n"
                     "  try      registryctl --endpoints=",
                     clients, " status\n"));
  }
  Announce(absl::StrCat("ready node=", ToString(config.node),
                        " peer=", server.peer_address(), " client=", clients,
                        http.empty() ? "" : " http=", http,
                        " data_dir=", config.data_dir, "\n"));
}

void TrimIfIdle(const registry::Node& node, TrimPolicy* policy) {
  const TrimPolicy::Action action = policy->OnSample(
      {.requests = node.state().applied().value() + node.reads_received(),
       .log_base = node.raft().evicted().value(),
       .freeing = node.raft().compacted_in_memory() > 0});
  if (action == TrimPolicy::Action::kTrim) TrimIdleHeap();
  if (action == TrimPolicy::Action::kResume) ResumeHugePages();
}

// A start reads the whole log into memory. Once the log is applied, that memory
// lies free between the names. So does a history that was discarded for a
// snapshot.
std::function<void()> EverySecond(net::ListPreload* preload) {
  return [preload, sign = WatchdogSign(), read = raft::Index(), applied = false,
          history = uint64_t{0}, trim = TrimPolicy()]() mutable {
    if (sign) sign();
    if (running_server == nullptr) return;
    preload->Poll();
    TrimIfIdle(running_server->replica().node(), &trim);
    const uint64_t kept = running_server->replica().node().history().bytes();
    if (std::exchange(history, kept) / 2 > kept) GiveBackFreeHeap();
    if (applied) return;
    const registry::StatusReply status = running_server->replica().Status();
    // A leader may cut the log back.
    if (read == raft::Index() || status.last_index < read) {
      read = status.last_index;
      return;
    }
    applied = status.applied >= read;
    if (applied) GiveBackFreeHeap();
  };
}

int Finish(const net::Server& server, const absl::Status& ran) {
  TellServiceManager("STOPPING=1");
  ExitCode code = kStopped;
  std::string last;
  if (!ran.ok()) {
    code = absl::IsAborted(ran)              ? kStateDiffers
           : absl::IsFailedPrecondition(ran) ? kDataRefused
                                             : kDiskFailed;
    last = absl::StrCat("registryd: halted: ", ran.message());
  }
  const bool heard = EndLog(last);
  // Nobody is served any more, and all that was promised is durable. A disk
  // that hangs would keep the process, and with it the ports, for as long; so
  // would a reader of the log.
  if (server.disk_busy() || !heard) std::_Exit(code);
  return code;
}

absl::Status PrepareDirectory(const net::RegistrydConfig& config) {
  auto locked = net::PosixVfs::Locked(config.data_dir);
  if (!locked.ok()) return absl::OkStatus();  // The start explains the error.
  // A Member that waits for the lock compares its addresses with this note.
  if (!net::ReadNote(config.data_dir, net::kClusterNote).empty()) {
    SetUpLog(config.node, config.log_level, config.log_format);
    net::WriteNote(&*locked, net::kClusterNote,
                   net::FormatCluster(config.cluster), NodeLog());
  }
  return net::FinishLabel(&*locked, config);
}

// Returns the exit code, or nullopt if the node must be started again, under a
// new identity or on another directory. A reload changes `current`.
std::optional<int> ServeOnce(const CommandLine& line,
                             const std::vector<std::string>& args,
                             net::RegistrydConfig* current,
                             std::optional<SignalRelay>* relay) {
  net::RegistrydConfig config = *current;
  absl::Status status = PrepareDirectory(config);
  if (!status.ok()) PrintWarnings();
  if (!status.ok()) return StartFailed(config, status);
  net::TakeIncarnation(&config);
  SetUpLog(config.node, config.log_level, config.log_format);
  raft::SetCheckFailureHook(OnWrongProgram);
  if (!relay->has_value()) {
    for (const std::string& text : net::WarningsOfVariables(
             net::ReadEnvironment(), net::NodeVariables())) {
      NodeLog().Warn(text);
    }
    net::WarnOfVersion(config, NodeLog());
    net::WarnOfFolder(config, NodeLog());
    net::WarnOfStrangers(config, NodeLog());
    net::WarnOfSettings(config, NodeLog());
  }
  net::ServerOptions options = net::ServerOptionsOf(config);
  options.log = NodeLog();
  net::ListPreload preload(
      [&args, current] { Reload(args, current, running_server); });
  // A development cluster ends with the terminal that it was started in.
  if (!line.development) {
    options.on_hangup = [&] { preload.Request(NextTlsSettings(args)); };
  }
  options.on_alive = EverySecond(&preload);
  absl::StatusOr<std::unique_ptr<net::Server>> server =
      StartServer(std::move(options), line.development);
  if (!server.ok()) return StartFailed(config, server.status());
  (*server)->StopOnSignals();
  if (relay->has_value()) {
    const SignalRelay::Received received = (*relay)->Poll();
    if (received.stop) (*server)->Stop();
    if (received.hangup) std::raise(SIGHUP);
  } else if ((*server)->enrolling()) {
    relay->emplace();
  }
  AnnounceServer(**server, config, line.development);
  running_server = server->get();
  // Not when there is a leader: the first of three nodes would never start.
  TellServiceManager("READY=1\nSTATUS=running");
  status = (*server)->Run();
  running_server = nullptr;
  if (absl::IsUnavailable(status) && !net::CountsAsEmpty(config)) {
    NodeLog().Warn(status.message(), "; starting again");
    if (!relay->has_value()) relay->emplace();
    if (preload.pending()) std::raise(SIGHUP);  // for the next server
    return std::nullopt;
  }
  const std::optional<registry::DirectoryLabel> label = (*server)->next_label();
  if (!label.has_value()) return Finish(**server, status);
  net::PosixVfs locked = (*server)->directory();
  server->reset();
  status = net::ApplyLabel(&locked, *label, NodeLog());
  if (!status.ok()) return StartFailed(config, status);
  return std::nullopt;
}

int Serve(const CommandLine& line, const std::vector<std::string>& args) {
  net::RegistrydConfig config = line.config;
  if (line.development ||
      (net::FormatsAtStartup(config) && net::CountsAsEmpty(config))) {
    const absl::Status made = MakeDirectory(config);
    if (!made.ok()) {
      PrintWarnings();
      return Fail(kCannotStart, std::string(made.message()));
    }
    EndOnStopSignals(/*fails=*/false);  // Formatting has deferred them.
  }
  std::optional<SignalRelay> relay;
  while (true) {
    if (const auto code = ServeOnce(line, args, &config, &relay)) return *code;
  }
}

int Main(const std::vector<std::string>& args) {
  absl::StatusOr<CommandLine> line = ParseCommandLine(args);
  if (!line.ok() || !AsksToServe(args)) PrintWarnings();
  if (!line.ok()) {
    // systemd must retry until the machine has its address and DNS.
    const bool retry = absl::IsUnavailable(line.status()) &&
                       HasServiceManager() && AsksToServe(args);
    return Fail(retry ? kCannotStart : kWrongUsage,
                std::string(line.status().message()));
  }
  if (line->version) {
    PrintVersion();
    return Printed();
  }
  if (line->help) {
    PrintHelp();
    return Printed();
  }
  switch (line->command) {
    case Subcommand::kFormat:
      return RunFormat(*line);
    case Subcommand::kRecover:
      return RunRecoverCommand(*line);
    case Subcommand::kRestore:
      return RunRestoreCommand(*line);
    case Subcommand::kSaveRecording:
      return RunSaveRecording(line->config);
    case Subcommand::kServe:
      break;
  }
  if (line->development) SetUpDevelopment(&line->config);
  if (line->print_config && !line->check) {
    std::fputs(net::EffectiveConfig(line->config).c_str(), stdout);
    return Printed();
  }
  const absl::Status valid = net::Validate(line->config);
  if (!valid.ok()) {
    PrintWarnings();
    return Fail(kWrongUsage,
                absl::StrCat(valid.message(), "; see registryd --help"));
  }
  return line->check ? RunCheck(line->config, line->print_config)
                     : Serve(*line, args);
}

}  // namespace
}  // namespace raregistry::tools

int main(int argc, char** argv) {
  using namespace raregistry::tools;
  HoldStopSignals();
  OpenStandardFiles();
  // A write beyond `ulimit -f` then fails like any other write.
  std::signal(SIGXFSZ, SIG_IGN);
  SetUpHeap(argv);
  const std::vector<std::string> args(argv + 1, argv + argc);
  EndOnStopSignals(/*fails=*/!AsksToServe(args));
  return Main(args);
}
