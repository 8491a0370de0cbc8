#include "registry/protocol/identity.h"

#include <algorithm>

namespace raregistry::registry {

const ProgramIdentity& IdentityOf(const SessionIdentities& all,
                                  SessionId session) {
  const auto found =
      std::ranges::lower_bound(all, session, {}, &SessionIdentity::session);
  return found != all.end() && found->session == session ? found->identity
                                                         : kNoIdentity;
}

void AddIdentity(SessionId session, const ProgramIdentity& identity,
                 SessionIdentities* all) {
  if (identity.empty()) return;
  const auto place =
      std::ranges::lower_bound(*all, session, {}, &SessionIdentity::session);
  if (place != all->end() && place->session == session) return;
  all->insert(place, {session, identity});
}

void AddIdentities(const SessionIdentities& more, SessionIdentities* all) {
  for (const auto& [session, identity] : more) {
    AddIdentity(session, identity, all);
  }
}

std::string DisplayName(const ProgramIdentity& identity) {
  const bool both = !identity.program.empty() && !identity.machine.empty();
  return identity.program + (both ? "@" : "") + identity.machine;
}

std::string_view TruncatedAtCharacter(std::string_view text, size_t bytes_max) {
  if (text.size() <= bytes_max) return text;
  // A character has at most three continuation bytes.
  for (size_t back = 0; back <= std::min<size_t>(3, bytes_max); ++back) {
    const auto next = static_cast<unsigned char>(text[bytes_max - back]);
    if ((next & 0xc0) != 0x80) return text.substr(0, bytes_max - back);
  }
  return text.substr(0, bytes_max);
}

}  // namespace raregistry::registry
