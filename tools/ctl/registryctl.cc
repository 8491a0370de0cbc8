// registryctl: talks to a registry cluster from the command line.
// docs/registryctl.md is its manual.
#include <algorithm>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include "registry/text/secret_text.h"
#include "tools/common/output.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

constexpr Command kCommands[] = {
    {.name = "create",
     .words = "NAME --kind=unique|duplicate",
     .summary = "create a registry",
     .example = "registryctl create services --kind=unique",
     .notes = "A registry that stands with the same kind is left as it is.",
     .run = RunCreate},
    {.name = "registries",
     .words = "",
     .summary = "list all registries",
     .example = "registryctl registries",
     .run = RunRegistries,
     .prints_values = true},
    {.name = "drop",
     .words = "NAME",
     .summary = "remove an empty registry",
     .example = "registryctl drop servces",
     .notes = "One that has names is not dropped.",
     .run = RunDrop},
    {.name = "register",
     .words = "REGISTRY KEY VALUE (--hold | --ttl=TIME [--session=TEXT])",
     .summary = "register a key for this command's own session",
     .example = "registryctl register services web 10.0.0.7:8080 --ttl=60s",
     .notes = "The registry must be there: create makes it.\n"
              "A registration lives as long as its session. --hold keeps the "
              "session\n"
              "alive until Ctrl-C, and then ends it; --ttl alone leaves it to "
              "run out. A name\n"
              "that shall stay belongs into a file for import; one of a "
              "program, to run.\n"
              "With --session the same line, repeated in time, keeps the name; "
              "without --ttl it\n"
              "does not open a session anew that is over.",
     .run = RunRegister},
    {.name = "unregister",
     .words = "REGISTRY (KEY | --prefix=PREFIX) --force",
     .summary = "remove whoever holds a key",
     .example = "registryctl unregister services web --force",
     .notes = "This command's own session holds nothing, so without --force "
              "the answer\n"
              "is not_owner, with the holder's name. A command under `run` may "
              "finish its work\n"
              "without the name; one under `lock` is killed, and for a moment "
              "the next may run\n"
              "beside it. `end-session` removes all names of a machine that is "
              "dead.",
     .run = RunUnregister},
    {.name = "lookup",
     .words = "REGISTRY KEY",
     .summary = "show who holds a key, and the value",
     .example = "registryctl lookup services web --output=value",
     .run = RunLookup,
     .prints_values = true},
    {.name = "wait",
     .words = "REGISTRY KEY [--gone]",
     .summary = "wait until somebody has a name",
     .example =
         "db=$(registryctl wait services db --timeout=60s --output=value)",
     .notes = "Without --timeout it waits for ever; --timeout=0s only looks. "
              "It prints what\n"
              "lookup prints.",
     .run = RunWait,
     .patience = "for ever",
     .waits = true,
     .prints_values = true},
    {.name = "run",
     .words = "REGISTRY KEY VALUE -- COMMAND ...",
     .summary = "run a command, whose name is there meanwhile",
     .example = "registryctl run services web/7 10.0.0.7:8080 -- nginx -g "
                "'daemon off;'",
     .notes = "Waits up to 15 s for a name that is taken, and makes a registry "
              "that is\n"
              "missing. The command ends when another program has got the "
              "name; if an\n"
              "operator takes the name away, it may finish its work. Exit "
              "codes: the\n"
              "command's own; 123 another has got the name, 124 it was not "
              "free in time, 125\n"
              "wrong usage or no answer.",
     .run = RunRun,
     .patience = "15s",
     .waits = true},
    {.name = "lock",
     .words = "NAME [--value=TEXT] -- COMMAND ...",
     .summary = "run a command, one at a time in the cluster: jobs, elections",
     .example = "registryctl lock nightly-report --timeout=0s -- report",
     .notes = "Waits for its turn, without --timeout for ever. The name stays "
              "until all that\n"
              "the command started has ended. `registryctl list locks` shows "
              "who has which.\n"
              "A command of another user cannot be ended when the lock is "
              "lost: not\n"
              "`lock job -- sudo work`, but `sudo registryctl lock job -- "
              "work`. Exit codes:\n"
              "the command's own; 123 the lock was lost, 124 another has it, "
              "125 wrong usage,\n"
              "no answer, or a lock in itself.",
     .run = RunLock,
     .patience = "for ever",
     .waits = true},
    {.name = "count",
     .words = "REGISTRY [KEY]",
     .summary = "count registrations",
     .example = "registryctl count services",
     .run = RunCount,
     .prints_values = true},
    {.name = "keys",
     .words = "REGISTRY [--process=SESSION:LOCAL]",
     .summary = "list keys, in byte order",
     .example = "registryctl keys services --output=value",
     .notes =
         "Reads pages of 1,000; each page is exact at a revision of its own.",
     .run = RunKeys,
     .prints_values = true},
    {.name = "list",
     .words = "REGISTRY [--prefix=PREFIX]",
     .summary = "list keys, values and holders",
     .example = "registryctl list services --prefix=web/",
     .notes =
         "Reads pages of 1,000; each page is exact at a revision of its own.",
     .run = RunList,
     .prints_values = true},
    {.name = "watch",
     .words = "REGISTRY [KEY] [--prefix=PREFIX] [--run=COMMAND]",
     .summary = "show what stands, and then each change",
     .example = "registryctl watch services --prefix=web/ --output=json",
     .notes = "A line `complete` follows the first list, and each new one "
              "after an outage.\n"
              "With --run nothing is printed: the shell runs COMMAND at the "
              "beginning and after\n"
              "each change, never twice at once.",
     .run = RunWatch},
    {.name = "call",
     .words = "REGISTRY KEY MESSAGE",
     .summary = "send a message to a server, and print its answer",
     .example = "registryctl call users ann deposit",
     .run = RunCall,
     .prints_values = true},
    {.name = "update",
     .words = "REGISTRY KEY (--set=VALUE | --add=NUMBER [--create])",
     .summary = "change the value of whoever holds a key",
     .example =
         "registryctl update counters builds --add=1 --create --output=value",
     .notes = "One atomic step, whoever the owner is; revision and owner stay.",
     .run = RunUpdate,
     .prints_values = true},
    {.name = "import",
     .words = "FILE",
     .summary = "register each line of a file, to stay",
     .example = "registryctl import names.csv --create=unique",
     .notes = "Lines are {\"registry\": ..., \"key\": ..., \"value\": ...}, as "
              "export writes them, or\n"
              "a JSON array of these, or CSV with the columns registry, key "
              "and value. They\n"
              "belong to a permanent session of this run, which end-session "
              "removes again.\n"
              "Running it again after an interruption is safe: what is there "
              "is left alone.",
     .run = RunImport,
     .patience = "30s"},
    {.name = "export",
     .words = "[REGISTRY] [--leased]",
     .summary = "print names as import reads them",
     .example = "registryctl export > names.jsonl",
     .notes = "Only names that no lease ends, unless asked: one that is "
              "restored from a file\n"
              "would lock its living service out.",
     .run = RunExport},
    {.name = "backup",
     .words = "FILE",
     .summary = "write the whole state into a file",
     .example = "registryctl backup /var/backups/names-$(date +%F)",
     .notes = "With all names, sessions and registries at one revision, from "
              "one member, which\n"
              "takes a snapshot for it. `registryd restore FILE` begins a "
              "cluster with it. - is\n"
              "standard output. To move names into another cluster: export "
              "and import.\n"
              "--timeout bounds the time without progress, not the whole "
              "backup.",
     .run = RunBackup,
     .patience = "5s to find a node, then 60s"},
    {.name = "sessions",
     .words = "",
     .summary = "list open sessions",
     .example = "registryctl sessions",
     .notes =
         "end-session ends one, as that of a machine that will not come back.",
     .run = RunSessions},
    {.name = "end-session",
     .words = "SESSION",
     .summary = "end a session and all its registrations",
     .example = "registryctl end-session 4711",
     .notes = "sessions lists them; lookup shows whose a name is: the process "
              "149:0 is of the\n"
              "session 149. A program that still runs opens another one, and "
              "takes its names\n"
              "again.",
     .run = RunEndSession},
    {.name = "transfer",
     .words = "[NODE]",
     .summary = "hand leadership to a node",
     .example = "registryctl transfer 2",
     .notes = "Without NODE, to the one that the leader thinks best. Done when "
              "another\n"
              "leads, or NODE leads already; no write is lost, those of the "
              "moment wait.",
     .run = RunTransfer},
    {.name = "member",
     .words = "[add | promote | demote | remove | replace] ...",
     .summary = "show or change who belongs to the cluster",
     .example = "registryctl member add 4=10.0.0.4:7100/10.0.0.4:7200 --wait",
     .notes =
         "  member                                    who belongs to it\n"
         "  member add N=PEER_ADDRESS/CLIENT_ADDRESS  learns, then votes\n"
         "  member add ... --learner                  learns\n"
         "  member promote N                          a learner votes\n"
         "  member demote N                           a voter learns\n"
         "  member remove N\n"
         "  member replace OLD N=PEER/CLIENT          N learns, then votes for "
         "OLD\n"
         "The new node's data directory is made by `registryd format --join`.\n"
         "--wait returns when nobody is on the way to be a voter any more.",
     .run = RunMember},
    {.name = "account",
     .words = "[create | secret | allow | remove] [NAME]",
     .summary = "show or change who may do what",
     .example = "registryctl account create orders "
                "--allow=write:services:orders/ --allow=read:*",
     .notes =
         "  account                             who there is\n"
         "  account create NAME --allow=RIGHT   prints its secret, once\n"
         "  account secret NAME                 a new one; the one before "
         "stays "
         "good until\n"
         "                                      the next\n"
         "  account allow NAME --allow=RIGHT    other rights, from now on\n"
         "  account remove NAME                 ends its sessions: its names "
         "are free\n"
         "  account secret --offline            the first one, for "
         "admin_secret_sha256\n"
         "With --out=FILE a secret goes into the file that its programs read.\n"
         "A right is read, call, write or admin, each with those before it, "
         "for "
         "REGISTRY,\n"
         "REGISTRY:PREFIX or *; cluster is everything. The account anonymous "
         "is "
         "whoever has\n"
         "no secret.",
     .run = RunAccount,
     .prints_values = true},
    {.name = "status",
     .words = "",
     .summary = "ask every endpoint how it does",
     .example = "registryctl --endpoints=10.0.0.1:7200,10.0.0.2:7200 status",
     .run = RunStatus},
    {.name = "health",
     .words = "[--member]",
     .summary = "0 if a leader answers, else 1",
     .example = "registryctl health && echo ready",
     .notes =
         "For readiness. A single endpoint must also have caught up, as for "
         "/readyz.\n"
         "With --member and one endpoint, 0 if that member answers: for\n"
         "liveness, which must not restart members when a majority is "
         "lost. `status`\n"
         "asks every endpoint, and exits 3 if one is down.",
     .run = RunHealth},
    {.name = "debug",
     .words = "dump",
     .summary = "let every member save a recording of its last minutes",
     .example = "registryctl debug dump",
     .notes = "Each writes it into traces/ in its data directory; a second one "
              "within 10 s\n"
              "gives the same files. `replay` shows what happened. A recording "
              "has the names,\n"
              "values and addresses of that time. Exit codes: 0 all have saved "
              "one, 1 some\n"
              "have not, 3 no answer.",
     .run = RunDebug,
     .patience = "30s"},
    {.name = "completion",
     .words = "bash|zsh",
     .summary = "print what makes the shell complete words",
     .example = "eval \"$(registryctl completion bash)\"",
     .notes =
         "For good, put this line into ~/.bashrc, or with zsh into ~/.zshrc.",
     .run = RunCompletion},
};

std::vector<std::string> CommandNames() {
  std::vector<std::string> names;
  for (const Command& command : kCommands) names.emplace_back(command.name);
  return names;
}

const Command* Find(std::string_view name) {
  for (const Command& command : kCommands) {
    if (command.name == name) return &command;
  }
  return nullptr;
}

// What can stand at the end of these words, a line each: `completion words` is
// what the shells call. A shell splits words at = and : too.
int PrintWords(std::vector<std::string> words) {
  const std::string begun = words.empty() ? "" : words.back();
  if (!words.empty()) words.pop_back();
  const Command* command = nullptr;
  size_t at = 0;
  while (at < words.size() && command == nullptr) command = Find(words[at++]);
  if (begun.starts_with('-')) {
    Settings settings;
    Flags flags;
    settings.Declare(&flags);
    if (command == nullptr) {
      for (const std::string& name : flags.Names()) PrintFlag(name);
      return kDone;
    }
    Invocation invocation(*command, {std::string(kListFlags)});
    return command->run(&invocation);
  }
  if (command == nullptr) {
    for (const std::string& name : CommandNames()) std::puts(name.c_str());
    return kDone;
  }
  if (at < words.size() || !command->words.starts_with("REGISTRY"))
    return kDone;
  Invocation invocation(*Find("registries"),
                        {"--output=value", "--timeout=1s"});
  return RunRegistries(&invocation);
}

int PrintHelp() {
  Settings settings;
  Flags flags;
  settings.Declare(&flags);
  std::printf(
      "  registryctl --endpoints=10.0.0.1:7200,10.0.0.2:7200 status\n\n"
      "registryctl [FLAGS] COMMAND ...: talks to a registry cluster\n\n"
      "Commands (registryctl COMMAND --help shows an example, and more):\n");
  for (const Command& command : kCommands) {
    std::printf("  %-14s%s\n", std::string(command.name).c_str(),
                std::string(command.summary).c_str());
  }
  std::printf(
      "\nFlags, before or after the command:\n%s"
      "  --version              print the version, and exit\n\n"
      "Exit codes: 0 done, 1 refused, 2 wrong usage, 3 unavailable or outcome "
      "unknown,\n  4 done, but the answer could not be printed\n",
      flags.Help().c_str());
  return kDone;
}

int Fail(std::string_view problem) {
  std::fprintf(stderr, "registryctl: %s\n       registryctl --help\n",
               registry::HideSecrets(ShownLines(problem)).c_str());
  return kWrongUsage;
}

int Main(std::vector<std::string> args) {
  // Flags before the command are the global ones; they are read here only to
  // find the command, and again together with the command's own.
  Settings settings;
  Flags flags;
  settings.Declare(&flags);
  if (args == std::vector<std::string>{"--version"}) {
    std::printf("registryctl %s\n", RAREGISTRY_RELEASE);
    return kDone;
  }
  const auto rest = flags.Parse(args, /*stop_at_word=*/true);
  if (!rest.ok()) return Fail(std::string(rest.status().message()));
  const bool asks =
      !rest->empty() && (rest->front() == "help" || rest->front() == "-h");
  if (settings.help || asks) {
    if (rest->size() < 2) return PrintHelp();
    args = {rest->at(1), "--help"};
  } else if (rest->empty()) {
    return Fail("no command");
  } else {
    // The command first, then every flag.
    const size_t before = args.size() - rest->size();
    std::rotate(args.begin(), args.begin() + static_cast<ptrdiff_t>(before),
                args.begin() + static_cast<ptrdiff_t>(before) + 1);
  }
  const std::string name = args.front();
  args.erase(args.begin());
  const Command* command = Find(name);
  if (command == nullptr) {
    return Fail("unknown command " + Shown(name) +
                Hint("", name, CommandNames()));
  }
  if (name == "completion" && !args.empty() && args.front() == "words") {
    return PrintWords({args.begin() + 1, args.end()});
  }
  Invocation invocation(*command, std::move(args));
  return command->run(&invocation);
}

}  // namespace
}  // namespace raregistry::tools::registryctl

int main(int argc, char** argv) {
  using namespace raregistry::tools;
  OpenStandardFiles();
  const int code = registryctl::Main(
      std::vector<std::string>(argv + std::min(argc, 1), argv + argc));
  return FinishOutput("registryctl", code, registryctl::kNotPrinted);
}
