#include "registry/http_api/long_poll.h"

#include <utility>

#include "registry/text/read_results.h"

namespace raregistry::registry {

LongPollExchange::LongPollExchange(ReadQuery query, ChangeCursor cursor,
                                   raft::Duration wait)
    : ReadExchange(std::move(query)), cursor_(cursor), wait_(wait) {
  Read(CurrentRevisionProbe(this->query()), Freshness());
}

std::optional<HttpResponse> LongPollExchange::OnReply(const ReadReply& reply,
                                                      raft::Time) {
  return std::exchange(probing_, false) ? OnProbe(reply) : OnChanges(reply);
}

std::optional<HttpResponse> LongPollExchange::OnProbe(const ReadReply& reply) {
  if (reply.error != Error::kOk && reply.error != Error::kNotFound) {
    return RespondWithError(reply);
  }
  if (reply.revision < cursor_.after) {
    return RespondWithError({.error = Error::kCompacted, .detail = "changes"});
  }
  if (cursor_.skip > 0) rest_known_at_ = reply.revision;
  Read(cursor_.Next(query(), wait_), Freshness());
  return std::nullopt;
}

std::optional<HttpResponse> LongPollExchange::OnChanges(
    const ReadReply& reply) {
  // A `revision` cannot name the middle of a revision:
  //   n1 sends three of the four names of an ended session, and dies
  //   n2 has not applied that revision, and reports no change up to an older
  //   one a client that continued from there would get the three names again
  if ((reply.error == Error::kOk || IsMissingRegistry(reply)) &&
      reply.changes.empty() && reply.revision < rest_known_at_) {
    return RespondWithError({.error = Error::kUnavailable});
  }
  if (reply.error != Error::kOk) return RespondWithError(reply);
  AddIdentities(reply.identities, &identities_);
  changes_.insert(changes_.end(), reply.changes.begin(), reply.changes.end());
  if (!reply.more) {
    return Respond(WriteChangesFields, query().registry, reply.revision,
                   changes_, identities_);
  }
  cursor_.skip += reply.changes.size();
  rest_known_at_ = reply.revision;
  // The rest exists, so this only waits at a node that lags.
  Read(cursor_.Next(query(), kCallTimeout), Freshness());
  return std::nullopt;
}

}  // namespace raregistry::registry
