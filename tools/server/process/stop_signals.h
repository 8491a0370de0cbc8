// Signals while nobody is served yet.
#ifndef RAREGISTRY_TOOLS_SERVER_PROCESS_STOP_SIGNALS_H_
#define RAREGISTRY_TOOLS_SERVER_PROCESS_STOP_SIGNALS_H_

namespace raregistry::tools {

// From now on SIGTERM and SIGINT end the process at once, whatever it waits
// for: with exit code 0, or, if `fails`, with 128 and the signal's number. To
// be called first of all in main, since a container's first process has no
// default action to fall back on (pid_namespaces(7)):
//   the node runs as PID 1 and reads a large log; `docker stop` sends SIGTERM,
//   the kernel drops it for want of a handler, and ten seconds later SIGKILL
//   comes
// Nothing is lost: nobody was promised anything, and recovery may be cut
// anywhere. net::Server::StopOnSignals takes over once there is a server.
//
// SIGHUP waits for that: logrotate may send it while a node reads its log.
void EndOnStopSignals(bool fails = false);

// They wait until EndOnStopSignals, also in the program that exec starts, where
// they would else find no handler.
void HoldStopSignals();

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_PROCESS_STOP_SIGNALS_H_
