// Witness: a process that does nothing but hear signals, in the process group
// of registryctl and of the command.
//
// Who signals registryctl alone means the command, which must be told. Who
// signals the whole group, or all processes of a service, has told it already:
//   systemd stops a service: registryctl and the command get SIGTERM
//   registryctl passes SIGTERM on
//   the command, which is finishing its work, takes the second one for "at
//   once"
// What the witness hears, the command has heard too.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_WITNESS_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_WITNESS_H_

#include <signal.h>
#include <sys/types.h>

#include <optional>

namespace raregistry::tools::registryctl {

class Witness {
 public:
  // Of `signals`, which the caller has blocked. Before there is a second
  // thread.
  explicit Witness(const sigset_t& signals);
  Witness(const Witness&) = delete;
  Witness& operator=(const Witness&) = delete;
  ~Witness();

  // Readable when it has heard something; -1: there is no witness.
  int file() const { return heard_; }
  // The next one that it has heard, if any.
  std::optional<int> Next();

 private:
  pid_t process_ = 0;
  int heard_ = -1;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_WITNESS_H_
