// World is a cluster as a row of the cost table sees it: clients that send
// requests to its leader, retry what is refused for now, and check every
// response, because a refused request would be cheap. A subclass moves the
// bytes, either to metered replicas or to real nodes.
#ifndef RAREGISTRY_TOOLS_COST_WORLD_H_
#define RAREGISTRY_TOOLS_COST_WORLD_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "raft/wire/codec.h"
#include "raft/wire/frame.h"
#include "registry/protocol/protocol.h"

namespace raregistry::cost {

// The registries that every world has. The first is also an actor type.
inline constexpr const char* kUnique = "cost";
inline constexpr const char* kDuplicate = "cost.hosts";
inline constexpr std::string_view kAdminSecret = "rr_cost_test_administrator";

// One connection, and the session that its commands belong to, if any.
struct Client {
  size_t link = 0;
  registry::SessionId session;
  registry::Sequence next{1};
  std::set<registry::Sequence> unanswered;
  bool acknowledges = true;  // its replies, so that the cluster forgets them
  raft::FrameDecoder decoder;
  // If set, it gets the node's bytes instead of the decoder.
  std::function<void(std::string_view)> relay;
};

// What to do about a request's response.
struct Expect {
  registry::Error error = registry::Error::kOk;
  bool or_no_space = false;  // the row fills the memory on purpose
  bool awaited = true;       // false: it may wait at the node for long
  std::function<void(const registry::ClientResponse&)> then = nullptr;
};

class World {
 public:
  World() = default;
  World(const World&) = delete;
  World& operator=(const World&) = delete;
  virtual ~World() = default;

  // Creates the registries, and waits until the cluster takes messages.
  void Prepare();

  Client* Connect(std::string_view secret = "");
  Client* NewSession(std::string_view secret = "");
  void Close(Client* client);  // as a process does that dies
  // A name that was not returned before. Later ones sort after it.
  std::string NewKey();
  // Returns the name under which `make` has prepared something, and calls it
  // only once for each `what`.
  std::string Shared(const std::string& what,
                     const std::function<void(const std::string&)>& make);

  // These return at once, unless the session has too many commands in flight.
  void Send(Client* client, registry::Operation operation, Expect expect = {});
  void Send(Client* client, registry::RequestBody body, Expect expect = {});
  void Read(Client* client, registry::ReadOperation read, Expect expect = {});
  // Cancels the watch that was the request with this ID.
  void Cancel(uint64_t id, registry::Changes watch);
  uint64_t last_request() const { return last_request_; }
  // Sends the command, and waits for all responses.
  registry::CommandReply Do(Client* client, registry::Operation operation);
  // Waits for all awaited responses, and then until the cluster has no work.
  void Wait();
  // The next Wait lasts at least so long.
  void LetPass(raft::Duration time) { until_ = now() + time; }
  // The revision of the latest command that has got its response.
  registry::Revision revision() const { return revision_; }

  // Everything before this call was preparation.
  virtual void Measure() { Wait(); }
  // These three need control over the nodes.
  virtual void ConfigureSecret(const std::string& secret) = 0;
  virtual void StopFollower() = 0;
  virtual void StartFollower() = 0;

 protected:
  virtual raft::Time now() const = 0;
  virtual raft::Hello HelloWith(std::string_view secret) const = 0;
  // Links are numbered from 0, in the order of these calls.
  virtual void OpenLink() = 0;
  virtual void WriteTo(size_t link, std::string bytes) = 0;
  virtual void CloseLink(size_t link) = 0;
  // Lets a little time pass, and calls OnBytes with what has arrived. Returns
  // whether the cluster still has work.
  virtual bool Poll() = 0;
  Client* ConnectWithoutHello();
  void OnBytes(size_t link, std::string_view bytes);
  // The mean number of attempts of the requests since the last call.
  double TakeAttempts();
  [[noreturn]] static void Fail(const std::string& why);

 private:
  struct Request {
    Client* client = nullptr;
    registry::Sequence sequence;
    std::string frame;
    Expect expect;
    raft::Duration pause = raft::Millis(10);  // before the next attempt
  };

  void Start(Client* client, registry::Sequence sequence,
             registry::RequestBody body, Expect expect);
  void OnResponse(const registry::ClientResponse& response);
  bool Step();

  std::deque<Client> clients_;
  std::map<uint64_t, Request> requests_;
  std::multimap<raft::Time, uint64_t> retries_;
  std::map<std::string, std::string> shared_;
  uint64_t last_request_ = 0;
  uint64_t counted_requests_ = 0;  // by TakeAttempts
  uint64_t refusals_ = 0;
  uint64_t last_key_ = 0;
  size_t awaited_ = 0;
  raft::Time until_;
  raft::Time progress_at_;
  registry::Revision revision_;
};

}  // namespace raregistry::cost

#endif  // RAREGISTRY_TOOLS_COST_WORLD_H_
