#include "registry/http_api/record_exchanges.h"

#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "registry/http_api/request.h"
#include "registry/http_api/write_exchange.h"
#include "registry/text/record_text.h"

namespace raregistry::registry {
namespace {

class RecordRead final : public ReadExchange {
 public:
  explicit RecordRead(ReadQuery asked) : ReadExchange(std::move(asked)) {
    Read(ListRecords{.registry = query().registry, .range = query().range()});
  }

 private:
  std::optional<HttpResponse> OnReply(const ReadReply& page,
                                      raft::Time) override {
    if (page.error != Error::kOk) return RespondWithError(page);
    if (page.keys.empty()) {
      return RespondWithError({.error = Error::kNotFound, .detail = "record"});
    }
    if (!query().values_only) {
      return Respond(WriteRecordFields, query().registry, page);
    }
    return HttpResponse{
        .type = "application/octet-stream",
        .body = std::get<std::string>(page.registrations[0].value),
        .headers = {{"X-Content-Type-Options", "nosniff"}}};
  }
};

class RecordsRead final : public ReadExchange {
 public:
  RecordsRead(ReadQuery asked, ListRecords list)
      : ReadExchange(std::move(asked)), list_(std::move(list)) {
    Read(list_);
  }

 private:
  std::optional<HttpResponse> OnReply(const ReadReply& page,
                                      raft::Time) override {
    if (page.error != Error::kOk) return RespondWithError(page);
    return Respond([&](JsonWriter* json) {
      json->Key("registry").Text(list_.registry);
      json->Key("revision").Unsigned(page.revision.value());
      json->Key("records").BeginArray();
      for (size_t i = 0; i < page.keys.size(); ++i) {
        WriteListedRecord(page, i, list_.keys_only, json);
      }
      json->EndArray();
      json->Key("next");
      page.more ? json->Text(PathAfter(page.keys.back())) : json->Null();
    });
  }

  std::string PathAfter(const std::string& key) const {
    return absl::StrCat("/v1/records/", PercentEncoded(list_.registry),
                        "?after=", PercentEncoded(key),
                        RepeatedParameters(list_.limit),
                        list_.keys_only ? "&keys_only" : "");
  }

  const ListRecords list_;
};

class RecordWriteExchange final : public WriteExchange {
 public:
  explicit RecordWriteExchange(RecordWriteRequest request)
      : write_(std::move(request)) {
    Call(write_.next());
  }

 private:
  Outcome OnReply(const CallResult& result, raft::Time) override {
    const std::optional<CommandReply> reply = write_.Take(result);
    if (write_.released()) MarkChanged();
    if (!reply.has_value()) return Call(write_.next());
    // Not 504 even after a release: a retry would evict the next holder.
    if (reply->error == Error::kAlreadyRegistered) {
      return ErrorResponse(
          reply->error, reply->detail.empty() ? "record" : reply->detail,
          /*bare=*/false, reply->current, std::nullopt, reply->identities);
    }
    if (reply->error != Error::kOk) return Fail(*reply);
    JsonWriter json;
    WriteRecordSaved(write_.save(), reply->revision, write_.released(), &json);
    return JsonResponse(&json);
  }

  RecordWrite write_;
};

}  // namespace

std::unique_ptr<HttpExchange> NewRecordRead(ReadQuery query) {
  return std::make_unique<RecordRead>(std::move(query));
}

std::unique_ptr<HttpExchange> NewRecordsRead(ReadQuery query,
                                             ListRecords list) {
  return std::make_unique<RecordsRead>(std::move(query), std::move(list));
}

std::unique_ptr<HttpExchange> NewRecordWrite(RecordWriteRequest request) {
  return std::make_unique<RecordWriteExchange>(std::move(request));
}

}  // namespace raregistry::registry
