// The commands of registryctl, with their help texts.
#ifndef RAREGISTRY_TOOLS_CTL_COMMAND_TABLE_H_
#define RAREGISTRY_TOOLS_CTL_COMMAND_TABLE_H_

#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {

inline constexpr Command kCommands[] = {
    {.name = "create",
     .words = "NAME --kind=unique|duplicate",
     .summary = "create a registry",
     .example = "registryctl create services --kind=unique",
     .notes = R"(
A unique registry allows one holder per key, and a duplicate registry allows many. If the
registry already exists with the same kind, the command succeeds and changes nothing.)",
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
     .example = "registryctl drop services",
     .notes = R"(
The command fails if the registry still contains names, records or messages.)",
     .run = RunDrop},
    {.name = "register",
     .words = "REGISTRY KEY VALUE [--hold | --session=TEXT] [--ttl=TIME]",
     .summary = "register a name for a limited time, or until Ctrl-C",
     .example = "registryctl register services web 10.0.0.7:8080 --ttl=60s",
     .notes = R"(
The registry must exist; see `registryctl help create`. The name is released when its session
ends. Pass at least one of these flags to choose how long the session lasts:
  --hold          until you press Ctrl-C
  --ttl=TIME      until TIME has passed
  --session=TEXT  for as long as you repeat the command before the lease expires

Without --ttl, --session only renews an existing session, and fails if that session has ended.
To register a permanent name, use `registryctl import`. To hold a name while a program runs, use
`registryctl run`.)",
     .run = RunRegister},
    {.name = "unregister",
     .words = "REGISTRY (KEY | --prefix=PREFIX) --force",
     .summary = "release a name that another program holds",
     .example = "registryctl unregister services web --force",
     .notes = R"(
Without --force or --session, the command only reports the holder and fails with not_owner.

If `registryctl run` holds the name, its command keeps running without the name. If
`registryctl lock` holds the name, its command is killed, but may briefly overlap with the next
holder's command.

To release all names of a session, use `registryctl end-session`.)",
     .run = RunUnregister},
    {.name = "lookup",
     .words = "REGISTRY KEY",
     .summary = "show the holders of a name and their values",
     .example = "registryctl lookup services web --output=value",
     .run = RunLookup,
     .prints_values = true},
    {.name = "wait",
     .words = "REGISTRY KEY [--gone]",
     .summary = "wait until a name is registered or released",
     .example =
         "db=$(registryctl wait services db --timeout=60s --output=value)",
     .notes = R"(
When the name has a holder, the command prints the same output as `registryctl lookup`. Without
--timeout, it waits indefinitely. With --timeout=0s, it checks once and does not wait.)",
     .run = RunWait,
     .patience = "no limit",
     .waits = true,
     .prints_values = true},
    {.name = "run",
     .words = "REGISTRY KEY VALUE -- COMMAND ...",
     .summary = "hold a name while a command runs",
     .example = "registryctl run services web/7 10.0.0.7:8080 -- nginx -g "
                "'daemon off;'",
     .notes = R"(
If the registry is missing, registryctl creates it as a unique registry. If the name is taken,
registryctl waits for it until --timeout, which does not limit how long COMMAND runs. If the lease
expires or an operator releases the name, COMMAND keeps running until registryctl learns that
another program holds the name.

In a duplicate registry, or with --own-key, registryctl releases the name before it forwards
SIGTERM. With a check, COMMAND starts at once, and has the name only while the check passes.

Exit codes:
  123    another program took the name, or a helper process was killed, so COMMAND was stopped
  124    the name did not become free before the timeout
  125    usage error, or the cluster refused the request or did not respond
  126    COMMAND could not be executed
  127    COMMAND was not found
  other  the exit code of COMMAND)",
     .run = RunRun,
     .patience = "15s",
     .waits = true},
    {.name = "lock",
     .words = "NAME [--value=TEXT] -- COMMAND ...",
     .summary = "run a command while holding a cluster-wide lock",
     .example = "registryctl lock nightly-report --timeout=0s -- report",
     .notes = R"(
Without --timeout, registryctl waits indefinitely for the lock. The timeout does not limit how
long COMMAND runs. registryctl holds the lock until COMMAND and all of its child processes have
exited. To see the current holders, run `registryctl list locks`.

COMMAND and its child processes are stopped if the lock is lost, or if registryctl or one of its
helper processes is killed. Another user's processes cannot be stopped, so write
`sudo registryctl lock job -- work`, not `registryctl lock job -- sudo work`.

Exit codes:
  123    the lock was lost, or a helper process was killed, while COMMAND was running
  124    the lock did not become free before the timeout
  125    usage error, the cluster refused the request or did not respond, or an
         enclosing `registryctl lock` already holds this lock
  126    COMMAND could not be executed
  127    COMMAND was not found
  other  the exit code of COMMAND)",
     .run = RunLock,
     .patience = "no limit",
     .waits = true},
    {.name = "count",
     .words = "REGISTRY [KEY]",
     .summary = "count the registrations in a registry, or under one key",
     .example = "registryctl count services",
     .run = RunCount,
     .prints_values = true},
    {.name = "keys",
     .words = "REGISTRY [--process=SESSION:LOCAL]",
     .summary = "list the keys of a registry in byte order",
     .example = "registryctl keys services --output=value",
     .notes = R"(
The command reads the keys in pages, so the registry may change while the command runs.)",
     .run = RunKeys,
     .prints_values = true},
    {.name = "list",
     .words = "REGISTRY [--prefix=PREFIX]",
     .summary = "list the keys, values and holders in a registry",
     .example = "registryctl list services --prefix=web/",
     .notes = R"(
The command reads the names in pages, so the registry may change while the command runs.)",
     .run = RunList,
     .prints_values = true},
    {.name = "history",
     .words = "REGISTRY [KEY] [--prefix=PREFIX] [--limit=N]",
     .summary = "print recent changes with their time, holder and cause",
     .example = "registryctl history locks nightly-report",
     .run = RunHistory},
    {.name = "watch",
     .words =
         "REGISTRY [KEY] [--prefix=PREFIX] [--after=REVISION] [--run=COMMAND]",
     .summary = "print the current names, then each change as it happens",
     .example = "registryctl watch services --prefix=web/ --output=json",
     .notes = R"(
A line with the word `complete` marks the end of the initial list. The line appears again if the
watch has to reload the list after an outage. --timeout limits single requests, not how long the
watch runs.

With --run, the watch prints no changes. Instead, it runs COMMAND in a shell at startup and
after each change. Runs of COMMAND never overlap. If a signal stops the watch during a run,
COMMAND and its child processes get SIGTERM after 4 s, and SIGKILL after 5 s.

With --write=FILE, the watch keeps FILE up to date instead. FILE gets one line, made from the
template --line, for each different value of the form HOST:PORT; other values are skipped with a
warning. The file is replaced atomically, and is kept during an outage. COMMAND then runs at
startup and after each change of the file:

  registryctl watch services --prefix=web/ --write=/etc/nginx/web.conf \
      --line='server {};' --run='nginx -s reload')",
     .run = RunWatch},
    {.name = "call",
     .words = "REGISTRY KEY MESSAGE [--method=NAME] [--watch]",
     .summary = "send a message to a server or an actor and print its response",
     .example = "registryctl call users ann 10 --method=deposit",
     .notes = R"(
Without --method, the command sends MESSAGE to the server with the name KEY. A server is a
request handler that a program has started under a name with the C++ library.

With --method, the command calls the actor KEY of the type REGISTRY, and activates the actor if
necessary. MESSAGE is then optional. Running the command again is a new call. With --watch, it
keeps running, also through outages.)",
     .run = RunCall,
     .prints_values = true},
    {.name = "send",
     .words = "TYPE KEY METHOD [REQUEST] [--delay=TIME]",
     .summary = "store a message for a durable actor, and print its ID",
     .example = "registryctl send users ann remind 'renew' --delay=7d",
     .notes = R"(
The command returns when the cluster has stored the message, not when the actor has handled it.
Running the command again sends another message. The messages of separate commands can run in
any order.)",
     .run = RunSend,
     .prints_values = true},
    {.name = "messages",
     .words = "list|retry|reschedule|discard TYPE [KEY] [--id=ID] [--failing]",
     .summary = "list, retry or discard the messages and timers of actors",
     .example = "registryctl messages list users --failing",
     .notes = R"(
Subcommands:
  messages list TYPE      show each message's state, due time and last error
  messages retry TYPE     run the failing and parked messages now; with --id,
                          run that message now, even if it is a timer
  messages discard TYPE   delete all messages and timers, or those that match every
                          given filter (KEY, --id, --method, --timer and --failing)
  messages reschedule TYPE
                          after you have corrected node clocks that were set to a future time,
                          restart the delays of the timers and messages that were sent meanwhile

If a timer for a fixed date was set while the clocks were wrong, `reschedule` makes it fire early,
so select the other timers with --timer. A message is parked if its host repeatedly crashed or
lost the actor while handling it. A parked message does not run again until you retry it.

`discard` also stops periodic timers. If matching messages remain, or if the type is so busy that
it cannot rule that out, it says so and exits with 1.

`list` needs the `write` permission. The other subcommands need `admin`.)",
     .run = RunMessages},
    {.name = "update",
     .words = "REGISTRY KEY (--set=VALUE | --add=NUMBER [--create])",
     .summary = "set the value of a name, or add to a counter",
     .example =
         "registryctl update counters builds --add=1 --create --output=value",
     .notes = R"(
The update is atomic and works no matter which program holds the name. The holder and its
fencing token do not change.)",
     .run = RunUpdate,
     .prints_values = true},
    {.name = "records",
     .words = "list|get|put|delete REGISTRY [KEY] [VALUE]",
     .summary = "read or change records, such as the state of durable actors",
     .example = "registryctl records get users user_123",
     .notes = R"(
A record is a value that outlives the holder of its name.

Subcommands:
  records list REGISTRY            list the records in the order of their keys
  records get REGISTRY KEY         print a record; --output=value prints exactly
                                   its bytes, without a newline
  records put REGISTRY KEY VALUE   write a record; --file can replace VALUE
  records delete REGISTRY KEY      delete a record; --prefix or --all can
                                   replace KEY

A waiting message or timer can create a deleted actor's record again. `delete` warns of such
messages, and discards them if you pass --discard-messages.

Reading needs the `write` permission. `put` and `delete` need `admin`, and fail while the name
is held unless you pass --force. As an exception, a command that runs under
`registryctl lock NAME` can change the record with the key NAME in the registry `locks`. That
change uses the lock's fencing token, and needs only `write`.)",
     .run = RunRecords,
     .prints_values = true},
    {.name = "import",
     .words = "FILE",
     .summary = "add permanent names and records from a JSON or CSV file",
     .example = "registryctl import names.csv --create=unique",
     .notes = R"(
FILE is a path, or - for standard input. These formats are accepted:
  - one JSON object per line: {"registry": ..., "key": ..., "value": ...}
  - a JSON array of such objects
  - CSV with the columns registry, key and value

A JSON object with the field "record" instead of "value" is a record.

The file can contain the messages and timers from `export --messages`. Their actor types must
have no hosts. If a type has other messages, pass --add-messages. The messages get new IDs.
Importing the same file again stores none twice, unless all are gone and you pass --force.

Each run registers its names in a new permanent session. To remove them, pass that session's
number to `registryctl end-session`. You can safely repeat an interrupted import, because names
that already exist stay unchanged in their session. --timeout limits how long the import may
stall, not how long it may take in total.)",
     .run = RunImport,
     .patience = "30s"},
    {.name = "export",
     .words = "[REGISTRY] [--leased] [--records] [--messages]",
     .summary = "print names and records in the format that `import` reads",
     .example = "registryctl export > names.jsonl",
     .notes = R"(
By default, the command prints only permanent names. Importing a name that a running program
holds would make the name permanent, and the program could no longer register it.

Even with --leased, the command skips the names that active actors and their hosts hold in the
registries TYPE and TYPE.hosts. --records does include the records of active actors. To move
durable actors, stop their senders and hosts, and pass --records --messages. Messages and timers
keep their due times and order, but get new IDs.)",
     .run = RunExport},
    {.name = "backup",
     .words = "FILE",
     .summary = "save the state of the cluster to a file",
     .example = "registryctl backup /var/backups/names-$(date +%F)",
     .notes = R"(
The backup contains all registries, names, records, messages, timers, sessions and accounts at
one revision. FILE is a path, or - for standard output. --timeout limits how long the backup may
stall, not how long it may take in total.

To start a new cluster from a backup, use `registryd restore FILE`. To copy names into an
existing cluster, use `registryctl export` and `registryctl import`.)",
     .run = RunBackup,
     .patience = "5s to find a node, then 60s"},
    {.name = "past",
     .summary = "read earlier states of records, and undo a mistake",
     .run = RunPast},
    {.name = "sessions",
     .words = "",
     .summary = "list the open sessions",
     .example = "registryctl sessions",
     .notes = R"(
To end the session of a machine that has failed, use `registryctl end-session`.)",
     .run = RunSessions},
    {.name = "end-session",
     .words = "SESSION",
     .summary = "end a session and release all of its names",
     .example = "registryctl end-session 4711",
     .notes = R"(
To find the session number, run `registryctl sessions`, or look up one of the session's names:
the process 149:0 belongs to session 149.

A program that is still running can open a new session and register its names again, as `Hold`
in C++ and `hold` in Python do. `registryctl lock` kills its command instead.)",
     .run = RunEndSession},
    {.name = "transfer",
     .words = "[NODE]",
     .summary = "make another member the leader",
     .example = "registryctl transfer 2",
     .notes = R"(
Without NODE, the current leader chooses the most up-to-date voter. The command returns when the
new leader has taken over, or immediately if NODE is already the leader. Writes are delayed
during the transfer, but none are lost.)",
     .run = RunTransfer},
    {.name = "member",
     .words = "[add | promote | demote | remove | replace] ...",
     .summary = "list, add or remove members of the cluster",
     .example = "registryctl member add 4=10.0.0.4:7101/10.0.0.4:7201 --wait",
     .notes = R"(
Subcommands:
  member                      list the members
  member add N=PEER/CLIENT    add node N; it votes once it has caught up
  member promote N            turn a learner into a voter
  member demote N             turn a voter into a learner
  member remove N             remove node N
  member replace OLD N=PEER/CLIENT
                              add node N, and remove OLD once N has caught up

N and OLD are node numbers. For a node that was formatted with --incarnation after it lost its
disk, append the incarnation, as in 3.2. PEER and CLIENT are the HOST:PORT addresses on which
the node accepts connections from other nodes and from clients. A learner receives all data but
does not vote.

Before you add a node, create its data directory with `registryd format --join` and start the
node. A node that is listed in the setting `joiners` formats its own directory. If --wait
reaches --timeout, the command exits with 3, but the node continues to join.)",
     .run = RunMember},
    {.name = "account",
     .words = "[create | secret | allow | remove] [NAME]",
     .summary = "list or change accounts and their permissions",
     .example = "registryctl account create orders "
                "--allow=write:services:orders/ --allow=read:*",
     .notes = R"(
Subcommands:
  account                    list the accounts
  account create NAME --allow=PERMISSION
                             create an account and print its secret once
  account secret NAME        issue a new secret; the newest two secrets are valid, so run
                             the command twice to invalidate a leaked secret
  account allow NAME --allow=PERMISSION
                             replace the permissions of an account
  account remove NAME        remove an account and release its names
  account secret --offline   generate the initial admin secret, and
                             its hash for the node setting admin_secret_sha256

A permission is LEVEL:REGISTRY, LEVEL:REGISTRY:PREFIX or LEVEL:*. The levels are read, call,
write and admin, and each level includes the earlier ones. The permission `cluster` allows
everything. Clients that do not authenticate use the account `anonymous`.)",
     .run = RunAccount,
     .prints_values = true},
    {.name = "status",
     .words = "",
     .summary = "show the role and state of each node in --endpoints",
     .example = "registryctl --endpoints=10.0.0.1:7201,10.0.0.2:7201 status",
     .notes = R"(
The exit code is 1 if nodes have different data at the same revision or are in different clusters.
Otherwise it is 3 if a node does not respond. If all nodes respond, it is 1 if a voter has had
no contact with a leader for 5 s or has stalled, and 0 if not. A voter has stalled if its disk
hangs or has no room even for the Raft log, or if it lags far behind the leader.)",
     .run = RunStatus},
    {.name = "top",
     .summary = "show who and what is slow; on a terminal, refresh until `q`",
     .example = "registryctl top",
     .run = RunTop,
     .patience = "2s"},
    {.name = "health",
     .words = "[--member]",
     .summary = "check whether the cluster can serve requests",
     .example = "registryctl health && echo ready",
     .notes = R"(
The exit code is 0 if a leader responds, and 1 otherwise. Use this form as a readiness probe. If
you pass a single endpoint, that node must also have caught up with the leader.

For a liveness probe, pass --member and a single endpoint. The exit code is then 0 if that node
responds, even if the cluster has no leader.)",
     .run = RunHealth},
    {.name = "debug",
     .words = "dump|fetch [DIR]",
     .summary = "save or download the flight recordings of all members",
     .example = "registryctl debug fetch incident/",
     .notes = R"(
The flight recorder keeps a node's recent activity in memory. Recordings contain names, values
and addresses. Both subcommands need the `cluster` permission, and work without a leader.

  dump       Each member saves its recording under traces/ in its data directory.
  fetch DIR  Downloads a new recording from each member, and those of processes that were killed
             or halted in the last hour. Examine them with `raregistry-replay --story DIR`.

Within 10 s of the previous request, `dump` lists the same files again, and `fetch` waits.

The exit code is 0 if all members succeeded, 1 if some did not or no recording was found, and 3
if no member responded.)",
     .run = RunDebug,
     .patience = "30s"},
    {.name = "completion",
     .words = "bash|zsh",
     .summary = "print a tab-completion script for bash or zsh",
     .example = "eval \"$(registryctl completion bash)\"",
     .notes = R"(
To enable completion in every shell, add the example line to ~/.bashrc. For zsh, replace bash
with zsh and add the line to ~/.zshrc.)",
     .run = RunCompletion},
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_COMMAND_TABLE_H_
