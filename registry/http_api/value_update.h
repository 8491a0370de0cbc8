// ValueUpdateExchange: POST of a name, which changes its value. On request it
// first creates a missing counter.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_VALUE_UPDATE_H_
#define RAREGISTRY_REGISTRY_HTTP_API_VALUE_UPDATE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "registry/http_api/write_exchange.h"
#include "registry/protocol/command.h"

namespace raregistry::registry {

struct UpdateRequest {
  UpdateValue command;
  std::optional<std::string> session;  // the client's name for it
  Sequence sequence;                   // within that session; 0: none
  // Creates a missing counter in a new permanent session of this name, unless
  // the name is empty.
  std::string counter_session;
  bool bare = false;
};

class ValueUpdateExchange : public WriteExchange {
 public:
  explicit ValueUpdateExchange(UpdateRequest request);

  std::optional<Cleanup> CleanupAfter(ExchangeEnd) const override;

 private:
  enum class Step : uint8_t {
    kUpdate,
    kCreateRegistry,
    kCreateCounter,
  };

  Outcome OnReply(const CallResult& result, raft::Time now) override;
  Outcome Update();
  Outcome OnUpdate(const CommandReply& reply);
  Outcome OnRegistryCreated(const CommandReply& reply);
  Outcome OnCounterCreated(const CommandReply& reply);

  const UpdateRequest request_;
  bool may_create_;  // until the one attempt has begun
  Step step_ = Step::kUpdate;
  bool has_unused_session_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_VALUE_UPDATE_H_
