// Reads and changes the cluster's messages for one run of registryctl.
#ifndef RAREGISTRY_TOOLS_CTL_CLUSTER_MESSAGES_H_
#define RAREGISTRY_TOOLS_CTL_CLUSTER_MESSAGES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "net/client.h"
#include "tools/ctl/message_selection.h"
#include "tools/ctl/message_sweep.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {

class ClusterMessages final : public MessageAccess {
 public:
  explicit ClusterMessages(const Invocation& ctl);
  ~ClusterMessages() override;

  registry::ReadReply List(const registry::ListMessages& list) override;
  std::vector<registry::CommandReply> Resolve(
      std::vector<registry::ResolveMessages> commands) override;

  net::BlockingClient* reader() { return &reader_; }

 private:
  const Invocation& ctl_;
  net::BlockingClient reader_;
  std::optional<net::BlockingClient> writer_;  // opens a session
};

// "1 message" or "2 messages".
std::string MessageCount(uint64_t count);

// These do nothing if nothing was deleted. The first uses standard error,
// because scripts read standard output.
void SayRevisionBefore(const Invocation& ctl, RevisionBefore before);
void WriteRevisionBefore(RevisionBefore before, JsonWriter* json);

// Says on standard error what a discard left behind. Returns the exit code.
int ReportRemaining(const SweepResult& result);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_CLUSTER_MESSAGES_H_
