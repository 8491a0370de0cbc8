// OwnStreams checks the connections of a program to itself: each end receives
// exactly the bytes that the other end has sent. A frame's checksum would
// otherwise turn such an error into a reconnection that no rule notices.
#ifndef RAREGISTRY_SIM_CONTRACTS_OWN_STREAMS_H_
#define RAREGISTRY_SIM_CONTRACTS_OWN_STREAMS_H_

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "registry/protocol/transport.h"

namespace raregistry::sim {

class OwnStreams {
 public:
  void OnSent(registry::ConnectionId id, std::string_view bytes);
  // The simulated network may corrupt these bytes, so they are only counted.
  void OnSocketBytes(registry::ConnectionId id, std::string_view bytes);
  // Returns what is wrong with bytes that came through memory, or "".
  std::string OnMemoryBytes(registry::ConnectionId id, std::string_view bytes);

 private:
  struct End {
    // The end that sends first has dialed. Its first bytes are a unique hello.
    bool dialed = false;
    std::string hello;  // of an accepted end: its first received bytes
    std::string sent;
    size_t received = 0;
    registry::ConnectionId peer;
  };

  std::map<registry::ConnectionId, End> ends_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CONTRACTS_OWN_STREAMS_H_
