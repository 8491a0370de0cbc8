#include "tools/server/process/service_manager.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <mutex>
#include <stop_token>

namespace raregistry::tools {
namespace {

constexpr std::chrono::seconds kAnotherLook(5);

}  // namespace

bool HasServiceManager() { return std::getenv("NOTIFY_SOCKET") != nullptr; }

void TellServiceManager(std::string_view state) {
  const char* path = std::getenv("NOTIFY_SOCKET");
  sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = {}};
  if (path == nullptr || std::strlen(path) >= sizeof(address.sun_path)) return;
  const size_t length = std::strlen(path);
  std::copy_n(path, length, address.sun_path);
  if (path[0] == '@') address.sun_path[0] = '\0';  // of no file
  const int sender = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (sender < 0) return;
  sendto(sender, state.data(), state.size(), MSG_NOSIGNAL | MSG_DONTWAIT,
         reinterpret_cast<const sockaddr*>(&address),
         static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length));
  close(sender);
}

std::function<void()> WatchdogSign() {
  const char* pid = std::getenv("WATCHDOG_PID");
  if (std::getenv("WATCHDOG_USEC") == nullptr ||
      (pid != nullptr && std::atoi(pid) != getpid())) {
    return nullptr;
  }
  return [] { TellServiceManager("WATCHDOG=1"); };
}

StartupTimeoutExtender::StartupTimeoutExtender() {
  if (!HasServiceManager()) return;
  thread_ = std::jthread([](const std::stop_token& ready) {
    std::mutex mutex;
    std::condition_variable_any changed;
    std::unique_lock lock(mutex);
    while (!ready.stop_requested()) {
      TellServiceManager(
          "EXTEND_TIMEOUT_USEC=30000000\nSTATUS=reading the Raft log");
      changed.wait_for(lock, ready, kAnotherLook, [] { return false; });
    }
  });
}

StartupTimeoutExtender::~StartupTimeoutExtender() = default;

}  // namespace raregistry::tools
