#include "registry/http_api/listings.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "registry/http_api/request.h"
#include "registry/text/address.h"
#include "registry/text/read_results.h"

namespace raregistry::registry {
namespace {

// How much output=value collects before it refuses the request.
constexpr size_t kValueLinesBytesMax = 64 << 20;
constexpr size_t kTargetsMax = 100'000;
constexpr size_t kTargetSyntaxBytes = 90;

// An error on any page is the response.
class Listing : public ReadExchange {
 protected:
  using ReadExchange::ReadExchange;
  virtual std::optional<HttpResponse> OnPage(const ReadReply& page) = 0;
  void Keep(size_t bytes) { kept_bytes_ += bytes; }

 private:
  size_t kept_bytes() const final { return kept_bytes_; }
  std::optional<HttpResponse> OnReply(const ReadReply& reply,
                                      raft::Time) final {
    if (reply.error != Error::kOk) return RespondWithError(reply);
    return OnPage(reply);
  }

  size_t kept_bytes_ = 0;
};

class RegistriesRead final : public Listing {
 public:
  explicit RegistriesRead(ReadQuery asked) : Listing(std::move(asked)) {
    Read(ListRegistries{});
  }

 private:
  std::optional<HttpResponse> OnPage(const ReadReply& page) override {
    if (!query().values_only) return Respond(WriteRegistriesFields, page);
    ValueLines lines;
    for (const RegistryInfo& info : page.registries) {
      lines.AddIfOneLine(info.name);
    }
    return lines.TakeResponse();
  }
};

class SessionsRead final : public Listing {
 public:
  explicit SessionsRead(ReadQuery asked) : Listing(std::move(asked)) {
    Read(Sessions{});
  }

 private:
  std::optional<HttpResponse> OnPage(const ReadReply& page) override {
    Keep(BytesOfPage(page));
    AddIdentities(page.identities, &identities_);
    sessions_.insert(sessions_.end(), page.sessions.begin(),
                     page.sessions.end());
    if (!page.more || page.sessions.empty()) {
      return Respond(WriteSessionsFields, page.revision, sessions_,
                     identities_);
    }
    Read(Sessions{.after = sessions_.back().session});
    return std::nullopt;
  }

  std::vector<SessionInfo> sessions_;
  SessionIdentities identities_;
};

// A registry that does not exist yet has no targets. After any other error,
// Prometheus keeps the targets that it has.
class TargetsRead final : public ReadExchange {
 public:
  explicit TargetsRead(ReadQuery asked) : ReadExchange(std::move(asked)) {
    json_.BeginArray();
    ReadPage();
  }
  size_t kept_bytes() const override { return bytes_; }

 private:
  std::nullopt_t ReadPage() {
    Read(cursor_.Next({query().registry, query().range()}));
    return std::nullopt;
  }

  std::optional<HttpResponse> OnReply(const ReadReply& page,
                                      raft::Time) override {
    if (page.error != Error::kOk && !IsMissingRegistry(page)) {
      return RespondWithError(page);
    }
    if (!cursor_.Pass(query().registry, page)) return ReadPage();
    for (size_t i = 0; i < page.registrations.size(); ++i) {
      Add(page.keys[i], page.registrations[i].value);
    }
    if (targets_ > kTargetsMax) {
      return Refusal(413,
                     "the list has more than 100,000 targets; narrow it with "
                     "prefix=PREFIX");
    }
    if (page.more) return ReadPage();
    HttpResponse response = JsonResponse(&json_.EndArray());
    if (left_out_ > 0) {
      response.headers.emplace_back("Raregistry-Left-Out",
                                    std::to_string(left_out_));
    }
    return response;
  }

  void Add(const std::string& key, const Value& value) {
    const auto* address = std::get_if<std::string>(&value);
    if (address == nullptr || !IsPlainAddress(*address)) {
      ++left_out_;
      return;
    }
    ++targets_;
    bytes_ += kTargetSyntaxBytes + address->size() + query().registry.size() +
              key.size();
    json_.BeginObject().Key("targets").BeginArray().Text(*address).EndArray();
    json_.Key("labels").BeginObject();
    json_.Key("__meta_raregistry_registry").Text(LabelOf(query().registry));
    json_.Key("__meta_raregistry_key").Text(LabelOf(key));
    json_.EndObject().EndObject();
  }

  // One label that is not UTF-8 would make Prometheus refuse the whole list.
  static std::string LabelOf(const std::string& text) {
    return IsValidUtf8(text) ? text : PercentEncoded(text);
  }

  ListCursor cursor_;
  JsonWriter json_;
  size_t bytes_ = 0;  // of `json_`
  size_t targets_ = 0;
  size_t left_out_ = 0;
};

class NamesRead final : public Listing {
 public:
  NamesRead(ReadQuery asked, ListCursor from, uint32_t limit)
      : Listing(std::move(asked)), limit_(limit), cursor_(std::move(from)) {
    ReadPage();
  }

 private:
  std::nullopt_t ReadPage() {
    Read(cursor_.Next({.registry = query().registry,
                       .range = query().range(),
                       .limit = limit_}));
    return std::nullopt;
  }

  std::optional<HttpResponse> OnPage(const ReadReply& page) override {
    if (!cursor_.Pass(query().registry, page)) return ReadPage();
    if (query().values_only) return OnPageOfValues(page);
    return Respond([&](JsonWriter* json) {
      WriteListFields(query().registry, page.revision, page.keys,
                      page.registrations, page.identities, json);
      json->Key("next");
      page.more ? json->Text(NextPath()) : json->Null();
    });
  }

  // Lines have no room for `next`, so the list is complete or refused.
  std::optional<HttpResponse> OnPageOfValues(const ReadReply& page) {
    const size_t before = lines_.bytes();
    for (const Registration& one : page.registrations) {
      lines_.AddIfOneLine(one.value);
    }
    Keep(lines_.bytes() - before);
    if (lines_.bytes() > kValueLinesBytesMax) {
      return Refusal(
          413,
          "the values exceed the response limit of 64 MiB; narrow the list "
          "with prefix=PREFIX, or read it in pages with output=json");
    }
    if (!page.more || limit_ > 0) return lines_.TakeResponse();
    return ReadPage();
  }

  std::string NextPath() const {
    return absl::StrCat("/v1/names/", PercentEncoded(query().registry),
                        "?from=", cursor_.ToParameter(),
                        RepeatedParameters(limit_));
  }

  const uint32_t limit_;
  ListCursor cursor_;
  ValueLines lines_;
};

class CountRead final : public Listing {
 public:
  explicit CountRead(ReadQuery asked) : Listing(std::move(asked)) {
    // CountRange stops at kCountedMax; Count has no such limit.
    if (query().key.has_value()) {
      Read(Count{query().registry, query().key});
    } else {
      Read(CountRange{query().registry, query().range()});
    }
  }

 private:
  std::optional<HttpResponse> OnPage(const ReadReply& page) override {
    return Respond(WriteCountFields, query().registry, query().key, page);
  }
};

// Each page has its own revision. A key that exists throughout is reported
// once for each holder that exists throughout.
class KeysRead final : public Listing {
 public:
  KeysRead(ReadQuery asked, std::optional<Pid> process)
      : Listing(std::move(asked)), process_(process) {
    if (ByRange()) {
      ReadRange();
    } else {
      Read(Keys{.registry = query().registry, .process = process_});
    }
  }

 private:
  // Keys has no range, and so needs the permission for the whole registry.
  bool ByRange() const {
    return !query().prefix.empty() && !process_.has_value();
  }
  std::nullopt_t ReadRange() {
    Read(cursor_.Next({query().registry, KeyRange::OfPrefix(query().prefix)}));
    return std::nullopt;
  }

  std::optional<HttpResponse> OnPage(const ReadReply& page) override {
    if (ByRange() && !cursor_.Pass(query().registry, page)) return ReadRange();
    revisions_.push_back(page.revision);
    for (const std::string& key : page.keys) {
      if (!key.starts_with(query().prefix)) continue;
      Keep(sizeof(std::string) + key.size());
      keys_.push_back(key);
    }
    if (!page.more || page.keys.empty()) {
      return Respond(WriteKeysFields, query().registry, revisions_, keys_);
    }
    if (ByRange()) {
      ReadRange();
    } else {
      Read(Keys{.registry = query().registry,
                .process = process_,
                .after = page.keys.back()});
    }
    return std::nullopt;
  }

  const std::optional<Pid> process_;
  ListCursor cursor_;
  std::vector<std::string> keys_;
  std::vector<Revision> revisions_;
};

// A queue has several pages if its values are large.
class QueueRead final : public Listing {
 public:
  QueueRead(ReadQuery asked, std::string key)
      : Listing(std::move(asked)), key_(std::move(key)) {
    Read(Queue{.registry = query().registry, .key = key_});
  }

 private:
  std::optional<HttpResponse> OnPage(const ReadReply& page) override {
    Keep(BytesOfPage(page));
    AddIdentities(page.identities, &identities_);
    waiting_.insert(waiting_.end(), page.registrations.begin(),
                    page.registrations.end());
    if (!page.more || page.registrations.empty()) {
      return Respond(WriteQueueFields, query().registry, key_, page.revision,
                     waiting_, identities_);
    }
    Read(Queue{.registry = query().registry,
               .key = key_,
               .after = waiting_.back().revision});
    return std::nullopt;
  }

  const std::string key_;
  std::vector<Registration> waiting_;
  SessionIdentities identities_;
};

class MetadataRead final : public Listing {
 public:
  explicit MetadataRead(ReadQuery asked) : Listing(std::move(asked)) {
    Read(Metadata{query().registry});
  }

 private:
  std::optional<HttpResponse> OnPage(const ReadReply& page) override {
    return Respond(WriteMetadataFields, query().registry, page);
  }
};

}  // namespace

std::unique_ptr<HttpExchange> NewRegistriesRead(ReadQuery query) {
  return std::make_unique<RegistriesRead>(std::move(query));
}

std::unique_ptr<HttpExchange> NewSessionsRead(ReadQuery query) {
  return std::make_unique<SessionsRead>(std::move(query));
}

std::unique_ptr<HttpExchange> NewNamesRead(ReadQuery query, ListCursor from,
                                           uint32_t limit) {
  return std::make_unique<NamesRead>(std::move(query), std::move(from), limit);
}

std::unique_ptr<HttpExchange> NewTargetsRead(ReadQuery query) {
  return std::make_unique<TargetsRead>(std::move(query));
}

std::unique_ptr<HttpExchange> NewCountRead(ReadQuery query) {
  return std::make_unique<CountRead>(std::move(query));
}

std::unique_ptr<HttpExchange> NewKeysRead(ReadQuery query,
                                          std::optional<Pid> process) {
  return std::make_unique<KeysRead>(std::move(query), process);
}

std::unique_ptr<HttpExchange> NewQueueRead(ReadQuery query) {
  std::string key = query.key.value_or("");
  return std::make_unique<QueueRead>(std::move(query), std::move(key));
}

std::unique_ptr<HttpExchange> NewMetadataRead(ReadQuery query) {
  return std::make_unique<MetadataRead>(std::move(query));
}

}  // namespace raregistry::registry
