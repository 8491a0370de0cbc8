// Rewords the `detail` of an error for people.
//
// Nodes store and send details, and released clients match some of them, so
// the strings themselves never change. Use this only for text that a person
// reads. JSON output keeps the original detail.
#ifndef RAREGISTRY_REGISTRY_TEXT_PLAIN_DETAIL_H_
#define RAREGISTRY_REGISTRY_TEXT_PLAIN_DETAIL_H_

#include <string>
#include <string_view>

#include "registry/protocol/error.h"
#include "registry/protocol/shortage.h"

namespace raregistry::registry {

// Returns `detail` with each known phrase reworded and all other text
// unchanged. The result is not escaped. Pass Error::kOk for text that has no
// error code.
std::string PlainDetail(Error error, std::string_view detail);

// For example, "the leader's disk is full". kUnknown names both causes.
std::string_view Explain(Shortage shortage);
// Rewords only what AppendShortage has appended, and drops the words that leave
// the cause open.
std::string PlainShortage(std::string_view detail);

// For example, "needs call:services:mail".
std::string NeedOfCall(std::string_view registry, std::string_view key);
// A call begins with a lookup, whose denial asks only for `read` in one
// registry. Returns the denial with the permissions that the whole call needs.
// Any other detail is returned unchanged.
std::string DenialOfCall(std::string_view detail, bool to_actor);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TEXT_PLAIN_DETAIL_H_
