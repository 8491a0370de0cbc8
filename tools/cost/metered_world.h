// MeteredWorld runs replicas in memory, and counts their work and their heap.
// The heap includes the queues to clients, peers and the disk. Time is virtual,
// and passes as work is done.
#ifndef RAREGISTRY_TOOLS_COST_METERED_WORLD_H_
#define RAREGISTRY_TOOLS_COST_METERED_WORLD_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cost/world.h"

namespace raregistry::cost {

// Since the last Measure, in the units of Account::work.
struct Cost {
  int64_t work = 0;  // of all nodes together
  int64_t worst_turn = 0;
  // The most work for a step of a node that applied only one log entry.
  int64_t worst_entry = 0;
  double attempts = 1;     // for each request, which is sent again if refused
  int64_t peak_bytes = 0;  // of any node, also during the preparation
  std::set<std::string_view> operations;  // that the leader has logged or got
};

class MeteredWorld : public World {
 public:
  MeteredWorld(size_t nodes, int memory_mib);
  ~MeteredWorld() override;

  // Waits for the end of what was started.
  Cost Finish();

  size_t watches() const;  // that wait at the leader

  void Measure() override;
  void ConfigureSecret(const std::string& secret) override;
  void StopFollower() override;
  void StartFollower() override;

 protected:
  raft::Time now() const override { return now_; }
  raft::Hello HelloWith(std::string_view secret) const override;
  void OpenLink() override;
  void WriteTo(size_t link, std::string bytes) override;
  void CloseLink(size_t link) override;
  bool Poll() override;
  // Unlike CloseLink, it does not suggest that the client's process has died.
  void ResetLink(size_t link);

 private:
  class Host;
  struct Pipe;

  void DeliverToClients(raft::Duration time);
  Host& leader() { return *hosts_[leader_]; }

  raft::Time now_{1'000'000};
  std::vector<std::unique_ptr<Host>> hosts_;
  size_t leader_ = 0;
  std::vector<std::shared_ptr<Pipe>> links_;
  Cost cost_;
};

}  // namespace raregistry::cost

#endif  // RAREGISTRY_TOOLS_COST_METERED_WORLD_H_
