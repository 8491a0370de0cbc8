#include "registry/http_api/read_exchange.h"

#include <algorithm>
#include <string_view>
#include <variant>

#include "absl/strings/str_cat.h"
#include "registry/http_api/request.h"

namespace raregistry::registry {
namespace {

// This includes U+0080 to U+009F, which terminals obey, and U+2028 and U+2029,
// at which Python and JavaScript end a line.
bool HasControlCharacter(std::string_view text) {
  unsigned char before = 0;
  for (const unsigned char c : text) {
    if (c < 0x20 || c == 0x7f) return true;
    if (std::exchange(before, c) == 0xc2 && c >= 0x80 && c < 0xa0) return true;
  }
  return text.find("\xe2\x80\xa8") != text.npos ||
         text.find("\xe2\x80\xa9") != text.npos;
}

}  // namespace

raft::Duration ReadExchange::timeout() const {
  const auto* changes = std::get_if<Changes>(&next_.operation);
  return changes == nullptr ? kCallTimeout
                            : kCallTimeout + changes->wait.value();
}

std::string ReadExchange::RepeatedParameters(uint32_t limit) const {
  std::string text;
  if (!query_.prefix.empty()) {
    absl::StrAppend(&text, "&prefix=", PercentEncoded(query_.prefix));
  }
  if (limit > 0) absl::StrAppend(&text, "&limit=", limit);
  if (const auto& age = query_.freshness.max_age) {
    absl::StrAppend(&text, "&max_age=", age->value(), "us");
  }
  // In an older state than this page's, the list could seem to end early.
  if (!query_.freshness.linearizable()) {
    const Revision asked = query_.freshness.at_least.value_or(Revision());
    absl::StrAppend(&text, "&at_least=", std::max(asked, revision_).value());
  }
  return text;
}

std::optional<HttpResponse> ReadExchange::Take(const CallResult& result,
                                               raft::Time now) {
  if (const auto* reply = std::get_if<ReadReply>(&result)) {
    age_ = std::max(age_, reply->age.value_or(raft::Duration(0)));
    revision_ = std::max(revision_, reply->revision);
    return OnReply(*reply, now);
  }
  if (const auto* failure = std::get_if<Failure>(&result)) {
    return ErrorResponse(failure->error, failure->detail, query_.values_only);
  }
  return ErrorResponse(Error::kUnavailable, "", query_.values_only);
}

void ReadExchange::Read(ReadOperation operation, const Freshness& freshness) {
  next_.operation = std::move(operation);
  next_.freshness = freshness;
}

HttpResponse ReadExchange::RespondWithError(const ReadReply& reply) const {
  if (reply.reload != ReloadCause::kUnknown && !query_.values_only) {
    return ReloadResponse(reply.reload, ReportedAge());
  }
  return ErrorResponse(reply.error, reply.detail, query_.values_only,
                       /*holder=*/std::nullopt, ReportedAge());
}

std::optional<raft::Duration> ReadExchange::ReportedAge() const {
  if (query_.values_only || query_.freshness.linearizable()) {
    return std::nullopt;
  }
  return age_;
}

void ValueLines::Add(const Value& value) {
  lines_ += ValueResponse(value).body;
}

void ValueLines::AddIfOneLine(const Value& value) {
  const auto* text = std::get_if<std::string>(&value);
  if (text != nullptr && HasControlCharacter(*text)) {
    ++left_out_;
  } else {
    Add(value);
  }
}

HttpResponse ValueLines::TakeResponse() {
  HttpResponse response{.type = std::string(kTextType),
                        .body = std::exchange(lines_, {})};
  if (left_out_ > 0) {
    response.headers.emplace_back("Raregistry-Left-Out",
                                  std::to_string(left_out_));
  }
  return response;
}

size_t BytesOfPage(const ReadReply& page) {
  size_t bytes = page.sessions.size() * sizeof(SessionInfo);
  for (const std::string& key : page.keys) {
    bytes += sizeof(std::string) + key.size();
  }
  for (const Registration& one : page.registrations) {
    const auto* text = std::get_if<std::string>(&one.value);
    bytes += sizeof(one) + (text == nullptr ? 0 : text->size());
  }
  return bytes;
}

}  // namespace raregistry::registry
