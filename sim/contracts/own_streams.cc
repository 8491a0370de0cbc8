#include "sim/contracts/own_streams.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace raregistry::sim {

void OwnStreams::OnSent(registry::ConnectionId id, std::string_view bytes) {
  End& end = ends_[id];
  if (end.sent.empty() && end.received == 0) {
    end.dialed = true;
    end.hello = bytes;
  }
  end.sent += bytes;
}

void OwnStreams::OnSocketBytes(registry::ConnectionId id,
                               std::string_view bytes) {
  End& end = ends_[id];
  end.received += bytes.size();
  if (!end.dialed && end.sent.empty() && end.hello.size() < 1024) {
    end.hello += bytes;
  }
}

std::string OwnStreams::OnMemoryBytes(registry::ConnectionId id,
                                      std::string_view bytes) {
  End& end = ends_[id];
  for (auto next = ends_.begin();
       end.peer == registry::ConnectionId() && next != ends_.end(); ++next) {
    const End& dialed = end.dialed ? end : next->second;
    const End& accepted = end.dialed ? next->second : end;
    if (dialed.dialed && !accepted.dialed && !dialed.hello.empty() &&
        accepted.hello.starts_with(dialed.hello)) {
      end.peer = next->first;
    }
  }
  const size_t offset =
      std::exchange(end.received, end.received + bytes.size());
  const std::string_view sent = ends_[end.peer].sent;
  if (offset <= sent.size() && sent.substr(offset).starts_with(bytes)) {
    return "";
  }
  return absl::StrCat("receives ", bytes.size(), " bytes at offset ", offset,
                      " of a connection to itself, which differ from the ",
                      sent.size(), " bytes that the other end has sent");
}

}  // namespace raregistry::sim
