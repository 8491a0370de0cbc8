// InstanceName is the guard's part for a command that is no singleton, and may
// therefore run without its name. It carries out the decisions of Listing.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_INSTANCE_NAME_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_INSTANCE_NAME_H_

#include <string>
#include <utility>

#include "net/runtime/event_loop.h"
#include "registry/program/program_link.h"
#include "tools/ctl/guard/guard.h"
#include "tools/ctl/guard/listing.h"

namespace raregistry::tools::registryctl {

class InstanceName {
 public:
  // Without a `checker`, `hold` is registered in `session`. The command and the
  // pointers outlive this object.
  InstanceName(const GuardedCommand& command, registry::HoldName hold,
               registry::SessionId session, net::EventLoop* loop,
               registry::ProgramLink* link, Checker* checker, int news);

  // Takes the results of the check, and registryctl's order to drain. `stops`
  // says that the guard itself is stopping the command.
  void Tend(bool stops);
  // Returns whether the effect concerns only this object.
  bool OnEffect(const registry::ProgramEffect& effect);
  bool registered() const { return session_ != registry::SessionId(); }
  // Whether it has just found that an operator has removed the name.
  bool TakeRemoval() { return std::exchange(removed_, false); }
  // Whether the process that runs the check was killed.
  bool unchecked() const { return unchecked_; }

 private:
  void Perform(const Listing::Step& step);
  void Ask(registry::QuestionId question, registry::ReadOperation read);
  std::string WhyWaiting(const registry::CallResult& result) const;
  void OnHolders(const registry::CallResult& result);

  const GuardedCommand& command_;
  registry::HoldName hold_;
  net::EventLoop* const loop_;
  registry::ProgramLink* const link_;
  Checker* const checker_;
  const int news_;
  Listing listing_;
  registry::SessionId session_;   // that holds the name, or 0
  registry::SessionId asked_in_;  // its value when the holders were looked up
  raft::Time report_wait_at_ = raft::Time::Never();
  raft::Time checked_at_ = net::Now();
  bool unchecked_ = false;
  bool draining_ = false;
  bool removed_ = false;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_INSTANCE_NAME_H_
