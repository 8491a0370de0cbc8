#include "net/tls/probe.h"

#include <asio.hpp>
#include <asio/ssl.hpp>
#include <chrono>
#include <optional>
#include <string>

#include "net/runtime/address.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/name_lookup.h"
#include "raft/wire/codec.h"
#include "raft/wire/frame.h"

namespace raregistry::net {

namespace {

using asio::ip::tcp;
using Endpoints = NameLookup::Endpoints;

bool TakesTls(const Endpoints& where, raft::Duration patience) {
  asio::io_context io;
  asio::ssl::context anybody(asio::ssl::context::tls_client);
  asio::ssl::stream<tcp::socket> stream(io, anybody);
  bool takes = false;
  asio::async_connect(
      stream.next_layer(), where,
      [&](const asio::error_code& failed, const tcp::endpoint&) {
        if (failed) return;
        stream.async_handshake(
            asio::ssl::stream_base::client,
            [&](const asio::error_code& refused) { takes = !refused; });
      });
  io.run_for(std::chrono::microseconds(patience.value()));
  return takes;
}

// A member that takes plaintext answers the hello of a client, on either port.
// A frozen one is silent.
bool HangsUpOnPlaintext(const Endpoints& where, raft::Duration patience) {
  std::string hello;
  raft::EncodeHello({}, &hello);
  std::string frame;
  raft::AppendFrame(raft::FrameType::kHello, hello, &frame);
  asio::io_context io;
  tcp::socket socket(io);
  char answer = 0;
  bool hangs_up = false;
  const auto read = [&](const asio::error_code&, size_t) {
    socket.async_read_some(
        asio::buffer(&answer, 1),
        [&](const asio::error_code&, size_t got) { hangs_up = got == 0; });
  };
  asio::async_connect(
      socket, where, [&](const asio::error_code& failed, const tcp::endpoint&) {
        if (!failed) asio::async_write(socket, asio::buffer(frame), read);
      });
  io.run_for(std::chrono::microseconds(patience.value()));
  return hangs_up;
}

// Returns no endpoint if `address` is malformed or unknown, or if the lookup
// has not ended by `deadline`.
Endpoints EndpointsAt(const std::string& address, raft::Time deadline) {
  const absl::StatusOr<Address> where = ParseAddress(address);
  if (!where.ok()) return {};
  std::optional<Endpoints> found;
  EventLoop loop;
  loop.names().Find(*where, [&found](const Endpoints& all) { found = all; });
  while (!found.has_value() && Now() < deadline) loop.Turn(deadline);
  return found.value_or(Endpoints());
}

}  // namespace

bool WantsTls(const std::string& address, raft::Duration patience) {
  constexpr raft::Duration kLookupWait = raft::Millis(1'000);
  const Endpoints found = EndpointsAt(address, Now() + kLookupWait);
  // In this order: a member without TLS counts a handshake as a refused frame,
  // which would mislead the operator who looks for the cause of an outage.
  return HangsUpOnPlaintext(found, patience) && TakesTls(found, patience);
}

bool Listens(const std::string& address, raft::Duration patience) {
  asio::io_context io;
  tcp::socket socket(io);
  bool listens = false;
  asio::async_connect(socket, EndpointsAt(address, raft::Time::Never()),
                      [&](const asio::error_code& failed,
                          const tcp::endpoint&) { listens = !failed; });
  io.run_for(std::chrono::microseconds(patience.value()));
  return listens;
}

}  // namespace raregistry::net
