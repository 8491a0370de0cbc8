// What the commands of registryctl share: flags, exit codes, output.
#ifndef RAREGISTRY_TOOLS_CTL_REGISTRYCTL_COMMAND_H_
#define RAREGISTRY_TOOLS_CTL_REGISTRYCTL_COMMAND_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/types.h"
#include "registry/client/client.h"
#include "registry/http_api/list_cursor.h"
#include "registry/protocol/command.h"
#include "registry/text/entries.h"
#include "registry/text/json.h"
#include "tools/common/args.h"
#include "tools/common/ctl_basics.h"

namespace raregistry::net {
class BlockingClient;
}

namespace raregistry::tools::registryctl {

ExitCode ExitCodeOf(registry::Error error);

class Invocation;

// Alone: the command prints its flags for the shell, a line each, as far as
// what follows is typed without a blank.
inline constexpr std::string_view kListFlags = "--list-flags";
void PrintFlag(std::string_view name);

struct Command {
  std::string_view name;
  std::string_view words;       // "REGISTRY KEY"
  std::string_view summary;     // one line, for the list of commands
  std::string_view example;     // shown by --help
  std::string_view notes = "";  // for --help; starts with a newline
  int (*run)(Invocation* invocation) = nullptr;
  std::string_view patience = "5s";  // without --timeout
  bool waits = false;                // so that --timeout=0s has a meaning
  bool prints_values = false;        // --output=value
};

// Those of a Client without options; empty if RAREGISTRY_CLUSTER is invalid.
std::vector<std::string> DefaultEndpoints();

struct Settings {
  std::vector<std::string> endpoints = DefaultEndpoints();
  std::string tls;  // see RAREGISTRY_TLS; empty: as that says
  std::string output = "table";
  std::string_view patience = "5s for most commands";
  bool values = true;  // --output=value is offered
  std::optional<raft::Duration> timeout;
  bool help = false;

  void Declare(Flags* flags);
};

// One run of one command. A command declares its flags on top of the global
// ones, then parses:
//
//   int Lookup(Invocation* ctl) {
//     if (auto code = ctl->Parse(2, 2)) return *code;
//     ... ctl->word(0) ...
class Invocation {
 public:
  Invocation(const Command& command, std::vector<std::string> args);
  Invocation(const Invocation&) = delete;
  Invocation& operator=(const Invocation&) = delete;

  Flags& flags() { return flags_; }
  const std::vector<std::string>& args() const { return args_; }
  // The exit code, when there is nothing left to do: wrong usage (which was
  // printed) or --help.
  std::optional<int> Parse(size_t words_min, size_t words_max);
  // Before Parse: if this flag is given, nobody is asked, and what only matters
  // for asking is not looked at.
  void AsksNobodyIf(const bool* flag) { asks_nobody_ = flag; }
  // Prints what is wrong and how it is done; kWrongUsage.
  int Usage(std::string_view problem) const;
  // The same where the words are right, but what they name cannot be used.
  int Refuse(std::string_view problem) const;

  const std::string& word(size_t i) const { return words_[i]; }
  size_t words() const { return words_.size(); }
  // Removes the first word, so that error messages find the registry there.
  std::string TakeSubcommand();
  bool json() const { return settings_.output == "json"; }
  // Declares --holders. Call it before Parse.
  void OfferHolders() {
    flags_.Switch("holders", &holders_,
                  "add the columns PROGRAM and MACHINE to the table");
  }
  bool shows_holders() const { return holders_; }
  // The bytes of each value, or key, and a newline.
  bool bare() const { return settings_.output == "value"; }
  const std::vector<std::string>& endpoints() const {
    return settings_.endpoints;
  }
  raft::Duration timeout(raft::Duration otherwise = raft::Millis(5000)) const {
    const raft::Duration given = settings_.timeout.value_or(otherwise);
    return given > raft::Duration(0) ? given : otherwise;
  }
  // As the caller gave it; 0 is allowed for commands that wait.
  std::optional<raft::Duration> given_timeout() const {
    return settings_.timeout;
  }
  // Takes what stands behind the first "--" out of the arguments. Before Parse.
  std::vector<std::string> TakeCommand();
  // For a client that reads, and for one that writes in a session of `ttl`.
  registry::ClientOptions ReadOptions() const;
  registry::ClientOptions WriteOptions(raft::Duration ttl,
                                       bool is_operator = true) const;

  // Asks, and asks again if this process stood still meanwhile. Without
  // --timeout, a response may take as long as its bytes keep arriving.
  registry::ReadReply Read(net::BlockingClient* client,
                           const registry::ReadOperation& operation) const;
  // Reads the page of `list` at `cursor`, and advances the cursor.
  registry::ReadReply ReadPage(net::BlockingClient* client,
                               const registry::List& list,
                               registry::ListCursor* cursor) const;
  // Whether a call of `begun` that has no answer was overtaken by its deadline
  // while this process did not run: after Ctrl-Z, or on a machine that slept.
  bool StoodStill(raft::Time begun) const {
    return StoodStill(begun, timeout());
  }
  static bool StoodStill(raft::Time begun, raft::Duration timeout);

  // Prints the failure, as JSON on stdout or as text on stderr; its exit code.
  int Report(registry::Error error, std::string_view detail,
             const std::optional<registry::Registration>& holder = std::nullopt,
             const registry::SessionIdentities& identities = {}) const;
  int Report(const registry::CommandReply& reply) const {
    return Report(reply.error, reply.detail, reply.current, reply.identities);
  }
  int Report(const registry::ReadReply& reply) const {
    return Report(reply.error, reply.detail);
  }
  // On standard error, why no member answers, as far as that has to do with
  // TLS, and what helps against a refusal.
  void SayWhatHelps(const registry::Failure& failure) const;
  // Before a registry is made that may be misspelt: tells so if it is new.
  void SayIfNew(const std::string& registry) const;
  void WarnOfSpaces(const std::string& registry) const;

 private:
  std::optional<int> CheckEndpoints();
  std::optional<int> CheckTls() const;
  std::string TlsTrouble() const;  // empty: there is none
  static std::string WhoAsks(std::string_view detail);
  // The first word of the usage that was not given.
  std::string Missing() const;
  // What an error leaves open; empty: nothing. `holder`: the name has one, and
  // the answer says which.
  std::string Explanation(registry::Error error, std::string_view detail,
                          bool holder) const;
  // " (did you mean services?)", if one of these has such a name.
  static std::string HintOfRegistry(const std::string& name,
                                    const registry::ReadReply& all);
  registry::ReadReply ReadRegistries() const;  // within a second

  const Command& command_;
  std::vector<std::string> args_;
  Settings settings_;
  Flags flags_;
  std::vector<std::string> words_;
  const bool* asks_nobody_ = nullptr;
  bool holders_ = false;
};

// ----------------------------------------------------------------- output

using registry::JsonWriter;
using registry::Write;
void PrintJson(JsonWriter* json);
// Prints one object, whose fields `write` writes: write(args..., &json).
template <typename Writer, typename... Args>
void PrintJsonObject(Writer write, const Args&... args) {
  JsonWriter json;
  json.BeginObject();
  write(args..., &json);
  json.EndObject();
  PrintJson(&json);
}
void PrintBare(const registry::Value& value);
// What `lookup REGISTRY KEY` prints. `hosts`: where holders take messages.
void PrintRegistrations(const Invocation& ctl, registry::Revision revision,
                        const std::vector<registry::Registration>& all,
                        const std::vector<registry::Host>& hosts,
                        const registry::SessionIdentities& identities);

// Appends the cells of the columns PROGRAM and MACHINE.
void AddHolderCells(const registry::Registration& registration,
                    const registry::SessionIdentities& identities,
                    std::vector<std::string>* row);

// Left-aligned columns, two blanks apart; the first row is the heading.
void PrintTable(const std::vector<std::vector<std::string>>& rows);

// --------------------------------------------------------------- commands

int RunCreate(Invocation* ctl);
int RunRegister(Invocation* ctl);
int RunUnregister(Invocation* ctl);
int RunUpdate(Invocation* ctl);
int RunDrop(Invocation* ctl);
int RunEndSession(Invocation* ctl);
int RunRegistries(Invocation* ctl);
int RunLookup(Invocation* ctl);
int RunCount(Invocation* ctl);
int RunKeys(Invocation* ctl);
int RunList(Invocation* ctl);
int RunWatch(Invocation* ctl);
int RunHistory(Invocation* ctl);
int RunImport(Invocation* ctl);
int RunTransfer(Invocation* ctl);
int RunMember(Invocation* ctl);
int RunAccount(Invocation* ctl);
int RunStatus(Invocation* ctl);
int RunTop(Invocation* ctl);
int RunDebug(Invocation* ctl);
int RunRun(Invocation* ctl);
int RunLock(Invocation* ctl);
int RunWait(Invocation* ctl);
int RunHealth(Invocation* ctl);
int RunExport(Invocation* ctl);
int RunBackup(Invocation* ctl);
int RunSessions(Invocation* ctl);
int RunCompletion(Invocation* ctl);
int RunCall(Invocation* ctl);
int RunRecords(Invocation* ctl);
int RunSend(Invocation* ctl);
int RunMessages(Invocation* ctl);
// These two are defined in past/. `words` precede the word that is `begun`.
int RunPast(Invocation* ctl);
int CompletePast(const std::vector<std::string>& words, std::string_view begun);

// Executes one command in a session that ends with it.
registry::CommandReply DoOnce(const Invocation& ctl,
                              registry::Operation operation);
// Formats a Unix time, or "unknown" for 0.
std::string LocalTimeText(int64_t unix_ms);

// registryctl_session.cc: `register` and `unregister` with --session.
int RegisterInSession(const Invocation& ctl, const std::string& session,
                      std::optional<raft::Duration> ttl, registry::Value value);
registry::CommandReply UnregisterInSession(const Invocation& ctl,
                                           const std::string& session);
// What `register` prints. `ttl`: absent, as it was.
void PrintRegistered(const Invocation& ctl,
                     const registry::Registration& registration,
                     std::optional<raft::Duration> ttl, bool hold);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_REGISTRYCTL_COMMAND_H_
