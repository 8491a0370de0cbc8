#include "registry/calls/holder_lookups.h"

namespace raregistry::registry {

AskAboutName HolderLookups::Begin(const FindHolder& find, QuestionId id,
                                  raft::Time now) {
  open_.emplace(id, find);
  if (find.wait == raft::Duration(0)) return LookupFor(find, id, now);
  return {.question = id,
          .registry = find.registry,
          .key = find.key,
          .body = ReadOperation(Changes{.registry = find.registry,
                                        .range = KeyRange::OfKey(find.key),
                                        .after = find.after,
                                        .wait = find.wait}),
          .deadline = now + find.wait + kPatience};
}

AskAboutName HolderLookups::Begin(const FollowHolder& follow, QuestionId id,
                                  raft::Time now) {
  followed_.emplace(id, follow.route);
  return {.question = id,
          .registry = follow.registry,
          .key = follow.key,
          .body = ReadOperation(Changes{.registry = follow.registry,
                                        .range = KeyRange::OfKey(follow.key),
                                        .after = follow.after,
                                        .wait = kFollow}),
          .deadline = now + kFollow + kPatience};
}

bool HolderLookups::Has(QuestionId id) const {
  return open_.contains(id) || followed_.contains(id);
}

std::optional<AskAboutName> HolderLookups::OnAnswer(
    const RequestCompleted& answer, QuestionId next, raft::Time now,
    CallsEvent* event) {
  if (const auto route = followed_.find(answer.question);
      route != followed_.end()) {
    const auto* reply = std::get_if<ReadReply>(&answer.result);
    const bool same = reply != nullptr && reply->error == Error::kOk &&
                      reply->changes.empty();
    *event = HolderFollowed{.route = route->second,
                            .changed = !same,
                            .revision = same ? reply->revision : Revision()};
    followed_.erase(route);
    return std::nullopt;
  }
  const auto open = open_.find(answer.question);
  FindHolder find = std::move(open->second);
  open_.erase(open);
  if (find.wait == raft::Duration(0)) {
    *event = HolderFound{.route = find.route, .result = answer.result};
    return std::nullopt;
  }
  // Either the name has changed or the wait has timed out. Look it up now.
  find.wait = raft::Duration(0);
  const AskAboutName lookup = LookupFor(find, next, now);
  open_.emplace(next, std::move(find));
  return lookup;
}

AskAboutName HolderLookups::LookupFor(const FindHolder& find, QuestionId id,
                                      raft::Time now) {
  return {.question = id,
          .registry = find.registry,
          .key = find.key,
          .body = ReadOperation(Lookup{find.registry, find.key}),
          .deadline = now + kPatience};
}

}  // namespace raregistry::registry
