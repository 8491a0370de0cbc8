#include "registry/http_api/history_read.h"

#include <utility>

#include "registry/text/history_text.h"

namespace raregistry::registry {

HistoryExchange::HistoryExchange(ReadQuery query, ChangeCursor from,
                                 uint32_t limit)
    : ReadExchange(std::move(query)),
      asked_{.registry = this->query().registry,
             .range = this->query().range(),
             .skip = from.skip,
             .newest = limit == 0 ? kHistoryLimitDefault : limit,
             .through = from.after} {
  Read(CurrentRevisionProbe(this->query()));
}

std::optional<HttpResponse> HistoryExchange::OnReply(const ReadReply& reply,
                                                     raft::Time) {
  const bool probed = std::exchange(probing_, false);
  if (reply.error != Error::kOk) return RespondWithError(reply);
  if (probed) {
    if (asked_.through > reply.revision) {
      return Refusal(
          400, "the `from` parameter is beyond the cluster's current revision");
    }
    // The history then includes every write that preceded the request.
    if (asked_.through == Revision()) asked_.through = reply.revision;
    Read(asked_, Freshness());
    return std::nullopt;
  }
  return Respond([&](JsonWriter* json) {
    WriteHistoryFields(asked_.registry, reply, json);
    if (!reply.more || reply.changes.empty()) return;
    const Changes older = OlderHistory(asked_, reply);
    json->Key("next_from")
        .Text(ChangeCursor{older.through, older.skip}.ToString());
  });
}

}  // namespace raregistry::registry
