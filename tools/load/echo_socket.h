// EchoSocket is the baseline for benchmarks of calls by name. It is the minimum
// that two processes need to exchange messages the way the client library does:
// one thread serves the socket, and other threads pass messages to and from it.
#ifndef RAREGISTRY_TOOLS_LOAD_ECHO_SOCKET_H_
#define RAREGISTRY_TOOLS_LOAD_ECHO_SOCKET_H_

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>

namespace raregistry::tools {

struct EchoMessage {
  uint64_t id = 0;
  std::string text;
};

// A queue between two threads.
class EchoQueue {
 public:
  void Push(EchoMessage message);
  EchoMessage Pop();  // waits

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<EchoMessage> messages_;
};

class EchoSocket {
 public:
  using Receiver = std::function<void(EchoMessage)>;

  // Owns the connected socket. `receiver` runs on the socket's thread.
  EchoSocket(int socket, Receiver receiver);
  ~EchoSocket();  // closes it
  EchoSocket(const EchoSocket&) = delete;
  EchoSocket& operator=(const EchoSocket&) = delete;

  void Send(const EchoMessage& message);  // any thread
  void WaitForEnd() { thread_.join(); }   // until the peer closes

 private:
  void Run();
  bool ReadAll(std::string* unread);
  bool WriteAll();

  const int socket_;
  const int wake_;
  const Receiver receiver_;
  std::mutex mutex_;
  std::string out_;        // under mutex_
  bool woken_ = false;     // under mutex_
  bool stopping_ = false;  // under mutex_
  std::thread thread_;
};

// On the loopback interface. Listen returns the socket and sets *port.
int ListenForEcho(uint16_t* port);
int ConnectForEcho(uint16_t port);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_LOAD_ECHO_SOCKET_H_
