#include "registry/http_api/lookup.h"

#include <algorithm>
#include <utility>

#include "registry/text/read_results.h"

namespace raregistry::registry {

LookupExchange::LookupExchange(ReadQuery query,
                               std::optional<raft::Duration> wait, bool gone,
                               raft::Time now)
    : ReadExchange(std::move(query)),
      key_(this->query().key.value_or("")),
      waits_(wait.has_value()),
      gone_(gone),
      until_(now + wait.value_or(raft::Duration(0))) {
  Read(Lookup{this->query().registry, key_});
}

std::optional<HttpResponse> LookupExchange::OnReply(const ReadReply& reply,
                                                    raft::Time now) {
  if (std::exchange(watching_, false)) {
    OnChanges(reply, now);
    return std::nullopt;
  }
  if (!pages_.has_value()) {
    if (reply.hosts.empty()) return OnHolders(reply, now);
    pages_.emplace(Lookup{query().registry, key_});
  }
  if (const std::optional<ReadReply> all = pages_->Take(reply)) {
    pages_.reset();
    return OnHolders(*all, now);
  }
  Read(pages_->Next());
  return std::nullopt;
}

std::optional<HttpResponse> LookupExchange::OnHolders(const ReadReply& reply,
                                                      raft::Time now) {
  const bool free = reply.error == Error::kNotFound;
  if (reply.error != Error::kOk && !free) return RespondWithError(reply);
  if (free != gone_ && now < until_) {
    watching_ = true;
    Read(Changes{.registry = query().registry,
                 .range = query().range(),
                 .after = reply.revision,
                 .wait = until_ - now},
         Freshness());
    return std::nullopt;
  }
  if (free && !gone_) return RespondWithError(reply);
  if (!query().values_only) {
    return Respond(WriteHoldersFields, query().registry, key_, reply.revision,
                   reply.registrations, reply.hosts, reply.identities);
  }
  ValueLines lines;
  for (const Registration& holder : reply.registrations) {
    lines.Add(holder.value);
  }
  return lines.TakeResponse();
}

void LookupExchange::OnChanges(const ReadReply& reply, raft::Time now) {
  // `compacted` comes early, for example when the registry is dropped. Any
  // other reply without changes means that the wait is over.
  const bool changed =
      !reply.changes.empty() || reply.error == Error::kCompacted;
  if (!changed) until_ = now;
  Freshness freshness = query().freshness;
  if (changed && !freshness.linearizable()) {
    // A node that lags would show the old state again and again.
    freshness.at_least =
        std::max(freshness.at_least.value_or(Revision()), reply.revision);
  }
  ForgetAge();
  Read(Lookup{query().registry, key_}, freshness);
}

}  // namespace raregistry::registry
