// The web server of the auction, on one thread: auction PORT
//   GET /, GET /events/LOT (Server-Sent Events), POST /bid/LOT (JSON)
#define RAREGISTRY_ASIO
#include <google/protobuf/util/json_util.h>
#include <raregistry/async.h>

#include <asio/co_spawn.hpp>
#include <asio/detached.hpp>
#include <asio/experimental/awaitable_operators.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/read.hpp>
#include <asio/read_until.hpp>
#include <asio/redirect_error.hpp>
#include <asio/signal_set.hpp>
#include <asio/write.hpp>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <iostream>
#include <sstream>
#include <string>
#include <utility>

#include "examples/auction/lot.h"

namespace auction {
namespace {

using asio::awaitable;
using asio::use_awaitable;
using asio::ip::tcp;
// NOLINTNEXTLINE(misc-unused-using-decls): the check overlooks operators
using asio::experimental::awaitable_operators::operator||;

constexpr size_t kRequestBytesMax = 16 << 10;
constexpr const char* kPage =
#include "examples/auction/index.inc"
    ;

std::string Head(const std::string& status, const std::string& type) {
  return "HTTP/1.1 " + status + "\r\nContent-Type: " + type +
         "; charset=utf-8\r\nConnection: close\r\n\r\n";
}

size_t BodyLength(const std::string& head) {
  const char* found = strcasestr(head.c_str(), "\r\nContent-Length:");
  return found == nullptr
             ? 0
             : std::strtoul(std::strchr(found, ':') + 1, nullptr, 10);
}

std::string JsonOf(const Lot& lot) {
  std::string json;
  static_cast<void>(google::protobuf::util::MessageToJsonString(lot, &json));
  return json;
}

// All viewers of a lot in this process share one poll. A slow viewer skips
// states, and delays nobody.
awaitable<void> Stream(raregistry::Actors lots, std::string lot,
                       tcp::socket* socket) {
  std::string text = Head("200 OK", "text/event-stream") + "retry: 500\n\n";
  auto views = lots.Watch(lot, kShow, "");
  while (true) {
    co_await asio::async_write(*socket, asio::buffer(text), use_awaitable);
    const auto view = co_await AsyncNext(views, use_awaitable);
    if (!view && view.error().code != raregistry::Code::kWaiting) {
      co_return;
    }
    text =
        view ? "data: " + JsonOf(*view) + "\n\n" : "event: waiting\ndata:\n\n";
  }
}

awaitable<std::string> TakeBid(raregistry::Actors lots, std::string lot,
                               std::string json) {
  Bid bid;
  if (!google::protobuf::util::JsonStringToMessage(json, &bid).ok()) {
    co_return Head("400 Bad Request", "text/plain") +
        "a bid needs a name and a whole price";
  }
  const auto placed = co_await AsyncCall(lots, lot, kBid, bid, use_awaitable);
  if (placed) {
    co_return Head("200 OK", "text/plain");
  }
  const raregistry::Error& error = placed.error();
  co_return Head(error.refusal ? "409 Conflict" : "503 Service Unavailable",
                 "text/plain") +
      error.refusal.value_or(error.message);
}

// Just enough HTTP for a browser.
awaitable<void> Serve(raregistry::Actors lots, tcp::socket socket) {
  std::string input;
  const size_t head = co_await asio::async_read_until(
      socket, asio::dynamic_buffer(input, kRequestBytesMax), "\r\n\r\n",
      use_awaitable);
  std::string method;
  std::string path;
  std::istringstream(input) >> method >> path;
  const std::string lot = path.substr(path.rfind('/') + 1);
  if (path.starts_with("/events/")) {
    // The second operation ends when the viewer leaves.
    co_await (Stream(lots, lot, &socket) ||
              socket.async_wait(tcp::socket::wait_read, use_awaitable));
    co_return;
  }
  std::string response = Head("200 OK", "text/html") + kPage;
  if (method == "POST" && path.starts_with("/bid/")) {
    const size_t total = head + BodyLength(input.substr(0, head));
    if (input.size() < total) {
      co_await asio::async_read(
          socket, asio::dynamic_buffer(input, kRequestBytesMax),
          asio::transfer_exactly(total - input.size()), use_awaitable);
    }
    response = co_await TakeBid(lots, lot, input.substr(head));
  }
  co_await asio::async_write(socket, asio::buffer(response), use_awaitable);
}

awaitable<void> Accept(raregistry::Actors lots, tcp::acceptor listener) {
  while (true) {
    asio::error_code failed;
    tcp::socket socket = co_await listener.async_accept(
        asio::redirect_error(use_awaitable, failed));
    if (!failed) {
      asio::co_spawn(listener.get_executor(), Serve(lots, std::move(socket)),
                     asio::detached);
    }
  }
}

void Run(uint16_t port) {
  asio::io_context loop;  // outlives the Client, whose callbacks post to it
  asio::signal_set signals(loop, SIGINT, SIGTERM);
  signals.async_wait([&loop](auto, int) { loop.stop(); });
  tcp::acceptor listener(loop, {asio::ip::address_v4::loopback(), port});
  const raregistry::Member member;
  raregistry::Client cluster;
  const auto bills = HostBills(cluster);
  const auto lots = HostLots(cluster);
  asio::co_spawn(loop, Accept({cluster, "lots"}, std::move(listener)),
                 asio::detached);
  loop.run();
}

}  // namespace
}  // namespace auction

int main(int argc, char** argv) {
  const int port = argc == 2 ? std::atoi(argv[1]) : 0;
  if (port < 1 || port > UINT16_MAX) {
    std::cerr << "usage: auction PORT\n";
    return 2;
  }
  try {
    auction::Run(static_cast<uint16_t>(port));
  } catch (const std::exception& error) {
    std::cerr << "auction: " << error.what() << '\n';
    return 1;
  }
}
