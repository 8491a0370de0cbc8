// NameLookup: which addresses a host's name stands for, without holding up
// anybody.
#ifndef RAREGISTRY_NET_RUNTIME_NAME_LOOKUP_H_
#define RAREGISTRY_NET_RUNTIME_NAME_LOOKUP_H_

#include <asio/ip/tcp.hpp>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "net/runtime/address.h"
#include "net/runtime/event_loop.h"

namespace raregistry::net {

// Returns the distinct endpoints of `address`, and blocks meanwhile. `flags`
// are those of getaddrinfo, and `error` is set to its result. With AI_PASSIVE,
// an empty host denotes every local address.
std::vector<asio::ip::tcp::endpoint> ResolveAddress(const Address& address,
                                                    int flags, int* error);

// Likewise, but a name for localhost always has both loopback addresses, and a
// failed lookup gives no endpoints.
std::vector<asio::ip::tcp::endpoint> ResolveForDial(const Address& address);

// The C library looks up one name a thread, and may take longer for it than a
// dial is waited for:
//   n1's machine is off, and its name takes 5 s to fail; n2 dials n1 and n3,
//   each anew after 0.6 s; n3's name waits behind n1's each time, and n2 and
//   n3, a majority, never meet
// So each name has a thread of its own while it is looked up, and the answer is
// kept for the next dial. Loop's thread only.
class NameLookup {
 public:
  using Endpoints = std::vector<asio::ip::tcp::endpoint>;
  using Use = std::function<void(const Endpoints&)>;

  explicit NameLookup(EventLoop* loop);
  // What is being looked up is not waited for, and nobody hears of it.
  ~NameLookup();

  // Calls `use` once: at once with the newest answer, if there is any, else
  // with the next one, which is empty if there is no such name. A newer answer
  // is asked for in any case. Endpoints come in another order each time, so
  // that an address where nobody answers is not always the first.
  void Find(const Address& address, Use use);

 private:
  struct Name {
    Endpoints newest;
    size_t finds = 0;
    bool asked = false;
    std::vector<Use> waiting;  // for the first answer
  };
  struct Mailbox;

  void Ask(const std::string& key, const Address& address);
  void Answered(const std::string& key, Endpoints found);

  const std::shared_ptr<Mailbox> mailbox_;
  absl::flat_hash_map<std::string, Name> names_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_RUNTIME_NAME_LOOKUP_H_
