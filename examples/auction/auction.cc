// The web server of the auction, on one thread: auction PORT
//   GET /, GET /events/LOT (Server-Sent Events), POST /bid/LOT (JSON)
#define RAREGISTRY_ASIO
#include <google/protobuf/util/json_util.h>
#include <raregistry/async.h>

#include <algorithm>
#include <asio/co_spawn.hpp>
#include <asio/experimental/awaitable_operators.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/read.hpp>
#include <asio/read_until.hpp>
#include <asio/redirect_error.hpp>
#include <asio/signal_set.hpp>
#include <asio/steady_timer.hpp>
#include <asio/write.hpp>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <iostream>
#include <sstream>
#include <string>
#include <utility>
#include <variant>

#include "examples/auction/lot.h"

namespace auction {
namespace {

using asio::awaitable;
using asio::use_awaitable;
using asio::ip::tcp;
// NOLINTNEXTLINE(misc-unused-using-decls): the check overlooks operators
using asio::experimental::awaitable_operators::operator||;

constexpr size_t kRequestBytesMax = 16 << 10;
// Proxies close a silent connection, and the page gives it up too.
constexpr std::chrono::seconds kHeartbeat(10);
constexpr std::chrono::milliseconds kAcceptPause(100);
constexpr const char* kPage =
#include "examples/auction/index.inc"
    ;

// Without X-Accel-Buffering, nginx would hold back the events of a stream.
std::string Head(const std::string& status, const std::string& type) {
  return "HTTP/1.1 " + status + "\r\nContent-Type: " + type +
         "; charset=utf-8\r\nCache-Control: no-store\r\n"
         "X-Accel-Buffering: no\r\nConnection: close\r\n\r\n";
}

size_t BodyLength(const std::string& head) {
  const char* found = strcasestr(head.c_str(), "\r\nContent-Length:");
  return found == nullptr
             ? 0
             : std::strtoul(std::strchr(found, ':') + 1, nullptr, 10);
}

std::string Event(const std::string& type, std::string data) {
  std::replace_if(
      data.begin(), data.end(), [](char c) { return c == '\n' || c == '\r'; },
      ' ');
  return "event: " + type + "\ndata: " + data + "\n\n";
}

std::string LotEvent(const Lot& lot) {
  std::string json;
  return google::protobuf::util::MessageToJsonString(lot, &json).ok()
             ? Event("message", json)
             : Event("refusal", "it cannot be converted to JSON");
}

// All viewers of a lot in this process share one poll. A slow viewer skips
// states, and delays nobody.
awaitable<void> Stream(raregistry::Actors lots, std::string lot,
                       tcp::socket* socket) {
  std::string text = Head("200 OK", "text/event-stream");
  auto views = lots.Watch(lot, kShow, "");
  asio::steady_timer heartbeat(socket->get_executor());
  while (true) {
    co_await asio::async_write(*socket, asio::buffer(text), use_awaitable);
    heartbeat.expires_after(kHeartbeat);
    const auto first = co_await (AsyncNext(views, use_awaitable) ||
                                 heartbeat.async_wait(use_awaitable));
    if (first.index() == 1) {
      text = Event("heartbeat", "");
    } else if (const auto& view = std::get<0>(first); view) {
      text = LotEvent(*view);
    } else if (const raregistry::Error& error = view.error(); error.refusal) {
      text = Event("refusal", error.refusal_text());  // the handler threw
    } else if (error.code == raregistry::Code::kWaiting) {
      text = Event("waiting", error.message);
    } else {
      text = Event("end", error.message);
      break;
    }
  }
  co_await asio::async_write(*socket, asio::buffer(text), use_awaitable);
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
  if (error.code == raregistry::Code::kOutcomeUnknown) {
    co_return Head("504 Gateway Timeout", "text/plain") +
        "the bid was not confirmed; it is safe to repeat it";
  }
  co_return Head(error.refusal ? "409 Conflict" : "503 Service Unavailable",
                 "text/plain") +
      (error.refusal ? error.refusal_text() : error.message);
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

void OnServed(const std::exception_ptr& thrown) {
  try {
    if (thrown) {
      std::rethrow_exception(thrown);
    }
  } catch (const asio::system_error&) {
    return;  // The browser has left, or its request was too large.
  } catch (const std::exception& error) {
    std::cerr << "auction: a request failed: " << error.what() << '\n';
  }
}

awaitable<void> Accept(raregistry::Actors lots, tcp::acceptor listener) {
  asio::steady_timer pause(listener.get_executor());
  asio::error_code failed;
  while (true) {
    const asio::error_code previous = failed;
    tcp::socket socket = co_await listener.async_accept(
        asio::redirect_error(use_awaitable, failed));
    if (!failed) {
      asio::co_spawn(listener.get_executor(), Serve(lots, std::move(socket)),
                     OnServed);
      continue;
    }
    if (failed != previous) {
      std::cerr << "auction: cannot accept a connection: " + failed.message() +
                       "; retrying\n";
    }
    // Without a free file descriptor, every attempt fails immediately.
    pause.expires_after(kAcceptPause);
    co_await pause.async_wait(use_awaitable);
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
                 [](const std::exception_ptr& thrown) {
                   if (thrown) {
                     std::rethrow_exception(thrown);  // out of run()
                   }
                 });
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
