#include "net/server/audit_log.h"

#include <cstddef>
#include <iterator>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "registry/text/json.h"

namespace raregistry::net {
namespace {

constexpr raft::Duration kCountEvery = raft::Millis(60'000);
// The limit for each account. A detail names the key, so a client can produce
// any number of kinds. Further kinds are counted together, under an empty
// detail.
constexpr std::ptrdiff_t kKindsMax = 10;

// Escapes text from a client, so that it stays one word on one line.
std::string Quoted(std::string_view text) {
  const std::string bytes(text);
  return absl::StrCat("\"",
                      registry::IsValidUtf8(text)
                          ? absl::Utf8SafeCHexEscape(bytes)
                          : absl::CHexEscape(bytes),
                      "\"");
}

}  // namespace

void AuditLog::Tell(const registry::Audited& what, const std::string& from,
                    raft::Time now) {
  const bool denied = what.error == registry::Error::kPermissionDenied;
  if (denied) {
    std::pair kind(what.account, what.detail);
    if (!refused_.contains(kind) &&
        std::distance(refused_.lower_bound({what.account, ""}),
                      refused_.lower_bound({what.account + '\0', ""})) >=
            kKindsMax) {
      kind.second.clear();
    }
    const auto [refused, first] = refused_.try_emplace(std::move(kind));
    if (!first) {
      ++refused->second.more;
      return;
    }
    refused->second.tell_at = now + kCountEvery;
  }
  std::string line = absl::StrCat("audit account=", what.account,
                                  " from=", from.empty() ? "-" : from);
  if (!what.action.empty()) {
    absl::StrAppend(&line, " action=", std::string(what.action));
  }
  if (!what.subject.empty()) absl::StrAppend(&line, " of=", what.subject);
  if (!what.registry.empty()) {
    absl::StrAppend(&line, " registry=", Quoted(what.registry));
  }
  if (!what.key.empty()) absl::StrAppend(&line, " key=", Quoted(what.key));
  if (what.count > 0) absl::StrAppend(&line, " count=", what.count);
  absl::StrAppend(&line, " result=", std::string(ToString(what.error)));
  if (!what.detail.empty()) {
    absl::StrAppend(&line, " detail=", Quoted(what.detail));
  }
  if (what.revision != registry::Revision()) {
    absl::StrAppend(&line, " revision=", what.revision.value());
  }
  write_(line);
}

void AuditLog::Look(raft::Time now) {
  for (auto it = refused_.begin(); it != refused_.end();) {
    auto& [kind, refused] = *it;
    if (now < refused.tell_at) {
      ++it;
      continue;
    }
    if (refused.more == 0) {
      it = refused_.erase(it);
      continue;
    }
    write_(absl::StrCat("audit account=", kind.first, " refused=", refused.more,
                        " within=60s detail=",
                        Quoted(kind.second.empty() ? "various" : kind.second)));
    refused = {.tell_at = now + kCountEvery};
    ++it;
  }
}

}  // namespace raregistry::net
