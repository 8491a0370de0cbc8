// ReadExchange: what all exchanges that only read the registry share.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_READ_EXCHANGE_H_
#define RAREGISTRY_REGISTRY_HTTP_API_READ_EXCHANGE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "raft/base/types.h"
#include "registry/client/client.h"
#include "registry/http_api/exchange.h"
#include "registry/http_api/response.h"
#include "registry/protocol/command.h"
#include "registry/text/json.h"

namespace raregistry::registry {

// The target of a GET request, and its options for the response.
struct ReadQuery {
  std::string registry;
  std::optional<std::string> key;
  std::string prefix;
  Freshness freshness;
  bool values_only = false;  // output=value

  KeyRange range() const {
    return key.has_value() ? KeyRange::OfKey(*key) : KeyRange::OfPrefix(prefix);
  }
};

class ReadExchange : public HttpExchange {
 public:
  CallBody next() const final { return next_; }
  raft::Duration timeout() const final;
  std::optional<HttpResponse> Take(const CallResult& result,
                                   raft::Time now) override;

 protected:
  explicit ReadExchange(ReadQuery query) : query_(std::move(query)) {}

  // Returns the response, or calls Read and returns nullopt.
  virtual std::optional<HttpResponse> OnReply(const ReadReply& reply,
                                              raft::Time now) = 0;

  const ReadQuery& query() const { return query_; }
  // Sets the next call. By default it has the freshness of the query.
  void Read(ReadOperation operation) {
    Read(std::move(operation), query_.freshness);
  }
  void Read(ReadOperation operation, const Freshness& freshness);
  // The replies so far are not part of the response.
  void ForgetAge() { age_ = raft::Duration(0); }

  // An object whose fields write(args..., json) writes, followed by "age_ms" if
  // the query allows an old state.
  template <typename Writer, typename... Args>
  HttpResponse Respond(Writer write, const Args&... args) const {
    JsonWriter json;
    json.BeginObject();
    write(args..., &json);
    WriteAge(ReportedAge(), &json);
    json.EndObject();
    return JsonResponse(&json);
  }
  HttpResponse RespondWithError(const ReadReply& reply) const;
  // The parameters that the link to the next page repeats, each after an "&".
  std::string RepeatedParameters(uint32_t limit) const;

 private:
  std::optional<raft::Duration> ReportedAge() const;

  ReadQuery query_;
  ReadRequest next_;
  raft::Duration age_;  // of the oldest reply
  Revision revision_;   // of the newest reply
};

// The body of a response to output=value: one value on each line.
class ValueLines {
 public:
  void Add(const Value& value);
  // Omits and counts a string that has a control character, so that one program
  // cannot inject lines into the configuration of others.
  void AddIfOneLine(const Value& value);
  size_t bytes() const { return lines_.size(); }
  HttpResponse TakeResponse();

 private:
  std::string lines_;
  uint64_t left_out_ = 0;
};

// The memory of a page's keys, registrations and sessions.
size_t BytesOfPage(const ReadReply& page);

// Whether the reply only says that the registry does not exist (yet).
inline bool IsMissingRegistry(const ReadReply& reply) {
  return reply.error == Error::kNotFound && reply.detail == "registry";
}

// The position of the last registration of a page, which is not empty.
inline Place LastPlaceOf(const ReadReply& page) {
  return {page.keys.back(), page.registrations.back().revision};
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_READ_EXCHANGE_H_
