// A program that has names, files and macros of its own where the library has
// some inside. Angle brackets, so that its files are found and not ours, which
// a program outside of this repository would not see.
#define CHECK(condition) static_assert(false, "the program's own macro")
#define LOG(severity) static_assert(false, "likewise")

#include <net/client.h>
#include <raregistry/client.h>
#include <registry/registry.pb.h>

#include <chrono>
#include <iostream>

namespace registry {
struct Client {};
}  // namespace registry
namespace raft {
struct Time {};
}  // namespace raft

int main() {
  neighbour::Registry message;
  message.set_name("mine");
  const net::BlockingClient client;
  raregistry::Client cluster(
      {.endpoints = "127.0.0.1:1", .timeout = std::chrono::milliseconds(0)});
  const auto found = cluster.Unique("services").Lookup("orders");
  std::cout << found.error() << '\n';
  const bool good =
      message.GetDescriptor()->file()->name() == "registry/registry.proto" &&
      client.loop.turns == 7 &&
      found.error().code == raregistry::Code::kUnavailable;
  return good ? 0 : 1;
}
