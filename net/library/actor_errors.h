// The results and error messages of actor calls and actor hosts.
#ifndef RAREGISTRY_NET_LIBRARY_ACTOR_ERRORS_H_
#define RAREGISTRY_NET_LIBRARY_ACTOR_ERRORS_H_

#include <string>
#include <string_view>

#include "net/library/result.h"
#include "registry/actors/actors_io.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

// the actor "ann" of the type "users"
std::string ActorText(const NameText& name);
// These begin a sentence.
std::string HostText(const std::string& type);
std::string NotHostedText(const std::string& type);

// The actor's response becomes Answer::message.
Answer OfActorCall(const NameText& name, std::string_view method,
                   const registry::MessageDone& done);
Answer OfSubscription(const NameText& name, std::string_view method,
                      const registry::SubscriptionChanged& changed);

// Returns kOk, or why Actors::Send must not store this message.
Answer CheckSend(const registry::SendToActor& send, bool in_durable_handler);
// The message's ID becomes Answer::number.
Answer OfSend(const registry::SendToActor& send,
              const registry::CallResult& result);
// The results of Actors::Cancel.
Answer CancelInDurableHandler(const NameText& name,
                              registry::ActorMessageId id);
Answer OfCancel(const NameText& name, registry::ActorMessageId id,
                const registry::CallResult& result);

// Converts the cause in an ActorHostChanged.
Answer WhyNotHosted(const std::string& type, const registry::Failure& why);
// The result of ActorHost::error. `cause` is kOk if no cause is known, and
// `trouble` describes any network problem.
Answer OfHostState(const std::string& type, registry::ActorHostState state,
                   Answer cause, const std::string& trouble);
Answer StillDraining(const std::string& type, registry::ActorHostState state,
                     const std::string& trouble);

// These are notices for Options::report.
Answer OfActorReport(const std::string& type,
                     const registry::ActorReport& report);
Answer DroppedAtExit(const NameText& name, std::string_view method,
                     const registry::MessageDone& done);
Answer EmptiedStateReturns(const NameText& name);

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_ACTOR_ERRORS_H_
