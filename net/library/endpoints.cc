#include "net/library/endpoints.h"

#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <mutex>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "net/config/cluster_list.h"
#include "net/library/settings.h"
#include "registry/text/secret_text.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

// A forked child, and the other programs of a simulation, see the entry too.
struct PossibleNode {
  pid_t process;
  std::function<bool()> may_run;
};

// A forked child keeps the offers, so that its new clients find the cluster.
struct Offers {
  std::mutex mutex;
  std::vector<std::shared_ptr<Offer>> all;  // oldest first
  std::set<const void*> default_clients;
  std::map<const void*, PossibleNode> nodes;  // by Member
};

// It is never destroyed, because a Member may be a static object.
Offers& TheOffers() {
  static auto* const offers = new Offers;
  static const int registered = pthread_atfork([] { offers->mutex.lock(); },
                                               [] { offers->mutex.unlock(); },
                                               [] { offers->mutex.unlock(); });
  static_cast<void>(registered);
  return *offers;
}

EndpointChoice ChoiceOfCluster(std::string_view text) {
  if (text.starts_with("memory:")) return {.endpoints = {std::string(text)}};
  const auto cluster = net::ParseCluster(text);
  if (!cluster.ok()) {
    return {.refusal = registry::HideSecrets(absl::StrCat(
                "RAREGISTRY_CLUSTER is invalid: ", cluster.status().message(),
                "."))};
  }
  EndpointChoice choice;
  for (const registry::MemberStatus& member : *cluster) {
    choice.endpoints.push_back(member.client_address);
  }
  return choice;
}

}  // namespace

EndpointChoice ChooseEndpoints(std::string_view option,
                               std::string_view variable,
                               const std::optional<EndpointChoice>& of_member,
                               std::optional<std::string_view> cluster) {
  for (const std::string_view text : {option, variable}) {
    std::vector<std::string> endpoints = SplitEndpoints(text);
    if (!endpoints.empty()) return {.endpoints = std::move(endpoints)};
  }
  if (of_member.has_value()) return *of_member;
  if (cluster.has_value()) return ChoiceOfCluster(*cluster);
  return {.endpoints = {"127.0.0.1:7200"}, .is_default = true};
}

EndpointChoice ChooseEndpoints(std::string_view option) {
  std::optional<EndpointChoice> of_member;
  if (const auto offer = NewestOffer()) {
    if (SplitEndpoints(option).empty()) offer->Settle();
    of_member = offer->choice();
  }
  return ChooseEndpoints(option, EndpointsVariable(), of_member,
                         ClusterVariable());
}

std::string_view EndpointsVariable() {
  const char* text = std::getenv("RAREGISTRY_ENDPOINTS");
  return text == nullptr ? "" : text;
}

std::optional<std::string_view> ClusterVariable() {
  const char* text = std::getenv("RAREGISTRY_CLUSTER");
  if (text == nullptr) return std::nullopt;
  return text;
}

void Offer::Set(EndpointChoice choice) {
  const std::lock_guard lock(TheOffers().mutex);
  texts_.push_back(absl::StrJoin(choice.endpoints, ","));
  choice_ = std::move(choice);
}

EndpointChoice Offer::choice() const {
  const std::lock_guard lock(TheOffers().mutex);
  return choice_;
}

std::string_view Offer::text() const {
  const std::lock_guard lock(TheOffers().mutex);
  return texts_.back();
}

void PublishOffer(std::shared_ptr<Offer> offer) {
  Offers& offers = TheOffers();
  const std::lock_guard lock(offers.mutex);
  offers.all.push_back(std::move(offer));
}

void WithdrawOffer(const std::shared_ptr<Offer>& offer) {
  Offers& offers = TheOffers();
  const std::lock_guard lock(offers.mutex);
  offers.all.erase(std::ranges::find(offers.all, offer));
}

std::shared_ptr<Offer> NewestOffer() {
  Offers& offers = TheOffers();
  const std::lock_guard lock(offers.mutex);
  return offers.all.empty() ? nullptr : offers.all.back();
}

void AddPossibleNode(const void* member, std::function<bool()> may_run) {
  Offers& offers = TheOffers();
  const std::lock_guard lock(offers.mutex);
  offers.nodes[member] = {getpid(), std::move(may_run)};
}

void RemovePossibleNode(const void* member) {
  Offers& offers = TheOffers();
  const std::lock_guard lock(offers.mutex);
  offers.nodes.erase(member);
}

bool ProcessMayRunNode() {
  std::vector<std::function<bool()>> own;
  {
    Offers& offers = TheOffers();
    const std::lock_guard lock(offers.mutex);
    for (const auto& [member, node] : offers.nodes) {
      if (node.process == getpid()) own.push_back(node.may_run);
    }
  }
  return std::ranges::any_of(own, [](auto& may_run) { return may_run(); });
}

void AddDefaultClient(const void* client) {
  Offers& offers = TheOffers();
  const std::lock_guard lock(offers.mutex);
  offers.default_clients.insert(client);
}

void RemoveDefaultClient(const void* client) {
  Offers& offers = TheOffers();
  const std::lock_guard lock(offers.mutex);
  offers.default_clients.erase(client);
}

bool HasDefaultClient() {
  Offers& offers = TheOffers();
  const std::lock_guard lock(offers.mutex);
  return !offers.default_clients.empty();
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
