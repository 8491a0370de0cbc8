// Which endpoints a Client uses, and what it knows about the Members of its
// process.
#ifndef RAREGISTRY_NET_LIBRARY_ENDPOINTS_H_
#define RAREGISTRY_NET_LIBRARY_ENDPOINTS_H_

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace raregistry {
inline namespace v1 {
namespace internal {

struct EndpointChoice {
  std::vector<std::string> endpoints = {};
  std::string refusal = {};  // not empty: the client must not connect at all
  bool is_default = false;   // no setting has named a cluster
  bool operator==(const EndpointChoice&) const = default;
};

// The first of these that names any: Options::endpoints, RAREGISTRY_ENDPOINTS,
// a Member, RAREGISTRY_CLUSTER (`cluster`), the default address. Invalid
// settings give a refusal, because the default address may belong to another
// cluster.
EndpointChoice ChooseEndpoints(std::string_view option,
                               std::string_view variable,
                               const std::optional<EndpointChoice>& of_member,
                               std::optional<std::string_view> cluster);

// Like the above, with this process's environment and its newest Member.
EndpointChoice ChooseEndpoints(std::string_view option);

// RAREGISTRY_ENDPOINTS; empty if it is not set.
std::string_view EndpointsVariable();
std::optional<std::string_view> ClusterVariable();

// The endpoints that a Member offers to the Clients of its process. Everything
// below is thread-safe, and also works in a forked child.
class Offer {
 public:
  // `settle` may be null. It waits until a Client can rely on the choice.
  explicit Offer(std::function<void()> settle) : settle_(std::move(settle)) {}

  void Settle() const {
    if (settle_) settle_();
  }
  void Set(EndpointChoice choice);
  EndpointChoice choice() const;
  // The comma-separated endpoints. Valid as long as the Offer exists.
  std::string_view text() const;

 private:
  const std::function<void()> settle_;
  EndpointChoice choice_;
  std::list<std::string> texts_ = {""};  // the current one is last
};

// A Member publishes its offer while it exists. Members may share one.
void PublishOffer(std::shared_ptr<Offer> offer);
void WithdrawOffer(const std::shared_ptr<Offer>& offer);
std::shared_ptr<Offer> NewestOffer();  // null: there is no Member

// Tracks the Members that may run a node. `may_run` is called on any thread,
// but not in a forked child. Removing an unknown Member has no effect.
void AddPossibleNode(const void* member, std::function<bool()> may_run);
void RemovePossibleNode(const void* member);
bool ProcessMayRunNode();

// Tracks the open clients that use the default address. Removing an unknown
// client has no effect.
void AddDefaultClient(const void* client);
void RemoveDefaultClient(const void* client);
bool HasDefaultClient();

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_ENDPOINTS_H_
