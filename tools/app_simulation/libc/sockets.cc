// TCP sockets and pipes. No simulated thread ever gets a real socket.
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstring>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "tools/app_simulation/libc/interpose.h"

// Declares `socket`, or returns.
#define FIND_SOCKET(name, descriptor, ...)                      \
  UNLESS_SIMULATED(name, descriptor, __VA_ARGS__);              \
  RefuseRealSocket(descriptor);                                 \
  auto* socket = FindFile<Socket>(descriptor);                  \
  if (socket == nullptr) {                                      \
    return Failure(IsSimulated(descriptor) ? EBADF : ENOTSOCK); \
  }

namespace raregistry::tools::app {
namespace {

// The first bytes of a TLS handshake record.
constexpr std::string_view kTlsHandshake = "\x16\x03";

int AddSocket(std::unique_ptr<Socket> socket, int flags) {
  socket->blocks = (flags & SOCK_NONBLOCK) == 0;
  return kernel->files.Add(std::move(socket));
}

std::unique_ptr<Socket> NewSocket() {
  return std::make_unique<Socket>(&kernel->scheduler, self->process,
                                  &kernel->network);
}

int NewPair(int* ends, int flags) {
  auto first = NewSocket();
  auto second = NewSocket();
  Socket::Pair(first.get(), second.get());
  ends[0] = AddSocket(std::move(first), flags);
  ends[1] = AddSocket(std::move(second), flags);
  return 0;
}

Endpoint ToEndpoint(const sockaddr* address) {
  sockaddr_in ip;
  std::memcpy(&ip, address, sizeof ip);
  return {ntohl(ip.sin_addr.s_addr), ntohs(ip.sin_port)};
}

int PutEndpoint(Endpoint endpoint, sockaddr* address, socklen_t* size) {
  const sockaddr_in ip{
      AF_INET, htons(endpoint.port), {htonl(endpoint.address)}};
  if (address != nullptr) {
    std::memcpy(address, &ip, std::min<size_t>(*size, sizeof ip));
    *size = sizeof ip;
  }
  return 0;
}

// A server that is not part of the run must not look like a server that is
// down, or the test would pass without having used it.
Machine* MachineAt(Endpoint endpoint) {
  Machine* own = self->process->machine;
  Machine* machine = kernel->network.Route(own, endpoint.address);
  if (machine == nullptr ||
      (IsLoopback(endpoint.address) && own->programs < 2 &&
       !own->ports_used.contains(endpoint.port))) {
    kernel->Refuse("connected to " + AddressText(endpoint.address) + ":" +
                   std::to_string(endpoint.port) +
                   ", which is outside the simulation; leave a Client's "
                   "endpoints empty, and replace other servers with fakes");
  }
  // Another program of this machine may still begin to listen.
  if (IsLoopback(endpoint.address)) {
    own->loopback_ports_dialed.insert(endpoint.port);
  }
  return machine;
}

// gRPC's threads and pollers are global, so all programs would share them.
void RefuseGrpc(const void* caller) {
  Dl_info library;
  if (!self->of_library && dladdr(caller, &library) != 0 &&
      (std::strstr(library.dli_fname, "libgrpc") != nullptr ||
       (std::strstr(library.dli_fname, "libcares") != nullptr &&
        dlsym(RTLD_DEFAULT, "grpc_init") != nullptr))) {
    kernel->Refuse(
        "used gRPC over TCP. Its threads are global, so one program would run "
        "the connections of all; see \"Other libraries\" in "
        "docs/reference/simulation-details.md");
  }
}

// These options would change what a socket does. All others only tune it.
bool IsUnsupportedOption(int level, int option) {
  constexpr std::array kOfSocket = {SO_ATTACH_FILTER, SO_PEEK_OFF, SO_TIMESTAMP,
                                    SO_TIMESTAMPING, SO_ZEROCOPY};
  constexpr std::array kOfTcp = {TCP_INQ, TCP_MD5SIG, TCP_REPAIR, TCP_ULP};
  return (level == SOL_SOCKET && std::ranges::count(kOfSocket, option) > 0) ||
         (level == IPPROTO_TCP && std::ranges::count(kOfTcp, option) > 0);
}

// The first word of an option that was never set.
int DefaultOption(Socket* socket, int level, int option) {
  if (level == IPPROTO_TCP && option == TCP_INFO) {
    return socket->connected() ? TCP_ESTABLISHED : TCP_CLOSE;
  }
  switch (level == SOL_SOCKET ? option : 0) {
    case SO_ERROR:
      return socket->TakeError();
    case SO_TYPE:
      return SOCK_STREAM;
    case SO_DOMAIN:
      return AF_INET;
    case SO_ACCEPTCONN:
      return socket->listens();
    case SO_RCVBUF:
    case SO_SNDBUF:
      return 128 << 10;
    default:
      return 0;
  }
}

void RaiseSigpipe() {
  struct sigaction action;
  sigaction(SIGPIPE, nullptr, &action);
  sigset_t blocked;
  REAL(pthread_sigmask)(SIG_BLOCK, nullptr, &blocked);
  if (action.sa_handler == SIG_IGN || sigismember(&blocked, SIGPIPE) == 1) {
    return;
  }
  if (action.sa_handler == SIG_DFL) {
    kernel->Finish("crash: SIGPIPE",
                   Describe(*self) +
                       " wrote to a closed connection; pass MSG_NOSIGNAL, or "
                       "ignore the signal");
  }
  siginfo_t info = {.si_signo = SIGPIPE};
  (action.sa_flags & SA_SIGINFO) != 0
      ? action.sa_sigaction(SIGPIPE, &info, nullptr)
      : action.sa_handler(SIGPIPE);
}

ssize_t Receive(File* file, std::span<char> buffer, int flags) {
  auto* socket = dynamic_cast<Socket*>(file);
  const bool timed = socket != nullptr && socket->read_timeout != 0;
  const int64_t until = timed ? After(socket->read_timeout) : kNever;
  kernel->scheduler.Step();
  while (!file->closed()) {
    const ssize_t result = socket != nullptr && (flags & MSG_PEEK) != 0
                               ? socket->Peek(buffer)
                               : file->Read(buffer);
    if (result != -EAGAIN || !file->blocks || (flags & MSG_DONTWAIT) != 0 ||
        Now() >= until) {
      return result;
    }
    if (IsInterrupted(file, "input", until, Interruption::kWithoutRestart)) {
      return -EINTR;
    }
  }
  return -EBADF;
}

}  // namespace

INTERPOSE(int, socket, int domain, int type, int protocol) {
  UNLESS_SIMULATED(socket, domain, type, protocol);
  if (domain == AF_INET6) {
    return Failure(EAFNOSUPPORT);
  }
  if (domain != AF_INET ||
      (type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) != SOCK_STREAM) {
    RefuseGrpc(__builtin_return_address(0));
    kernel->Refuse("opened a socket that is not TCP");
  }
  return AddSocket(NewSocket(), type);
}

INTERPOSE(int, socketpair, int domain, int type, int protocol, int* ends) {
  UNLESS_SIMULATED(socketpair, domain, type, protocol, ends);
  if ((type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) != SOCK_STREAM) {
    kernel->Refuse("opened a pair of sockets that are not streams");
  }
  return NewPair(ends, type);
}

INTERPOSE(int, pipe, int* ends) {
  UNLESS_SIMULATED(pipe, ends);
  return NewPair(ends, 0);
}

INTERPOSE(int, pipe2, int* ends, int flags) {
  UNLESS_SIMULATED(pipe2, ends, flags);
  return NewPair(ends, (flags & O_NONBLOCK) != 0 ? SOCK_NONBLOCK : 0);
}

INTERPOSE(int, bind, int descriptor, const sockaddr* address, socklen_t size) {
  FIND_SOCKET(bind, descriptor, address, size);
  return static_cast<int>(WithErrno(socket->Bind(ToEndpoint(address))));
}

INTERPOSE(int, listen, int descriptor, int backlog) {
  FIND_SOCKET(listen, descriptor, backlog);
  RefuseGrpc(__builtin_return_address(0));
  return socket->Listen();
}

INTERPOSE(int, connect, int descriptor, const sockaddr* address,
          socklen_t size) {
  FIND_SOCKET(connect, descriptor, address, size);
  if (socket->connected() || socket->connecting()) {
    return Failure(socket->connected() ? EISCONN : EALREADY);
  }
  RefuseGrpc(__builtin_return_address(0));
  const Endpoint endpoint = ToEndpoint(address);
  socket->Connect(MachineAt(endpoint), endpoint);
  while (socket->blocks && socket->connecting() && !socket->closed()) {
    kernel->scheduler.Block(socket, "a connection");
  }
  return socket->blocks ? static_cast<int>(WithErrno(-socket->TakeError()))
                        : Failure(EINPROGRESS);
}

INTERPOSE(int, accept4, int descriptor, sockaddr* address, socklen_t* size,
          int flags) {
  FIND_SOCKET(accept4, descriptor, address, size, flags);
  while (socket->listens() && !socket->closed()) {
    if (std::unique_ptr<Socket> accepted = socket->Accept()) {
      PutEndpoint(accepted->remote(), address, size);
      accepted->accepted_by_library = self->of_library;
      return AddSocket(std::move(accepted), flags);
    }
    if (!socket->blocks) {
      return Failure(EAGAIN);
    }
    if (IsInterrupted(socket, "a connection", kNever,
                      Interruption::kWithoutRestart)) {
      return Failure(EINTR);
    }
  }
  return Failure(EINVAL);
}

INTERPOSE(int, accept, int descriptor, sockaddr* address, socklen_t* size) {
  UNLESS_SIMULATED(accept, descriptor, address, size);
  return Interposed_accept4(descriptor, address, size, 0);
}

INTERPOSE(int, getsockname, int descriptor, sockaddr* address,
          socklen_t* size) {
  FIND_SOCKET(getsockname, descriptor, address, size);
  return PutEndpoint(socket->local(), address, size);
}

INTERPOSE(int, getpeername, int descriptor, sockaddr* address,
          socklen_t* size) {
  FIND_SOCKET(getpeername, descriptor, address, size);
  return socket->connected() ? PutEndpoint(socket->remote(), address, size)
                             : Failure(ENOTCONN);
}

INTERPOSE(int, getsockopt, int descriptor, int level, int option, void* value,
          socklen_t* size) {
  FIND_SOCKET(getsockopt, descriptor, level, option, value, size);
  if (IsUnsupportedOption(level, option)) {
    return Failure(ENOPROTOOPT);
  }
  std::memset(value, 0, *size);
  const auto set = socket->options.find({level, option});
  if (set != socket->options.end()) {
    *size = set->second.copy(static_cast<char*>(value), *size);
  } else {
    const int number = DefaultOption(socket, level, option);
    std::memcpy(value, &number, std::min<size_t>(*size, sizeof(int)));
  }
  return 0;
}

INTERPOSE(int, setsockopt, int descriptor, int level, int option,
          const void* value, socklen_t size) {
  FIND_SOCKET(setsockopt, descriptor, level, option, value, size);
  if (IsUnsupportedOption(level, option)) {
    return Failure(ENOPROTOOPT);
  }
  socket->options[{level, option}].assign(static_cast<const char*>(value),
                                          size);
  if (level == SOL_SOCKET && option == SO_LINGER) {
    const auto* setting = static_cast<const linger*>(value);
    socket->resets_on_close = setting->l_onoff != 0 && setting->l_linger == 0;
  } else if (level == SOL_SOCKET && option == SO_RCVTIMEO) {
    const auto* timeout = static_cast<const timeval*>(value);
    socket->read_timeout = timeout->tv_sec * kSecond + timeout->tv_usec;
  }
  socket->RunTimers();
  return 0;
}

INTERPOSE(int, shutdown, int descriptor, int how) {
  FIND_SOCKET(shutdown, descriptor, how);
  socket->ShutDown(how != SHUT_WR, how != SHUT_RD);
  return 0;
}

INTERPOSE(ssize_t, recv, int descriptor, void* buffer, size_t size, int flags) {
  UNLESS_SIMULATED(recv, descriptor, buffer, size, flags);
  RefuseRealSocket(descriptor);
  File* file = FindFile(descriptor);
  if (file == nullptr) {
    return Failure(EBADF);
  }
  const std::span whole(static_cast<char*>(buffer), size);
  const bool all = (flags & (MSG_WAITALL | MSG_PEEK)) == MSG_WAITALL;
  ssize_t done = 0;
  while (true) {
    const ssize_t more = Receive(file, whole.subspan(done), flags);
    if (more <= 0) {
      return done > 0 ? done : WithErrno(more);
    }
    done += more;
    if (!all || std::cmp_equal(done, size)) {
      return done;
    }
  }
}

// The variant of _FORTIFY_SOURCE.
INTERPOSE(ssize_t, __recv_chk, int descriptor, void* buffer, size_t size,
          size_t room, int flags) {
  CHECK_LE(size, room);
  return Interposed_recv(descriptor, buffer, size, flags);
}

INTERPOSE(ssize_t, recvfrom, int descriptor, void* buffer, size_t size,
          int flags, sockaddr* address, socklen_t* address_size) {
  UNLESS_SIMULATED(recvfrom, descriptor, buffer, size, flags, address,
                   address_size);
  if (address_size != nullptr) {
    *address_size = 0;
  }
  return Interposed_recv(descriptor, buffer, size, flags);
}

INTERPOSE(ssize_t, __recvfrom_chk, int descriptor, void* buffer, size_t size,
          size_t room, int flags, sockaddr* address, socklen_t* address_size) {
  CHECK_LE(size, room);
  return Interposed_recvfrom(descriptor, buffer, size, flags, address,
                             address_size);
}

INTERPOSE(ssize_t, recvmsg, int descriptor, msghdr* message, int flags) {
  UNLESS_SIMULATED(recvmsg, descriptor, message, flags);
  const std::span parts(message->msg_iov, message->msg_iovlen);
  std::string bytes;
  for (const iovec& part : parts) {
    bytes.append(part.iov_len, '\0');
  }
  const ssize_t size =
      Interposed_recv(descriptor, bytes.data(), bytes.size(), flags);
  std::string_view rest(bytes.data(), std::max<ssize_t>(size, 0));
  for (const iovec& part : parts) {
    rest.remove_prefix(
        rest.copy(static_cast<char*>(part.iov_base), part.iov_len));
  }
  message->msg_namelen = message->msg_controllen = message->msg_flags = 0;
  return size;
}

INTERPOSE(ssize_t, send, int descriptor, const void* data, size_t size,
          int flags) {
  UNLESS_SIMULATED(send, descriptor, data, size, flags);
  RefuseRealSocket(descriptor);
  File* file = FindFile(descriptor);
  const std::string_view bytes(static_cast<const char*>(data), size);
  const auto* socket = dynamic_cast<Socket*>(file);
  if (socket != nullptr && socket->remote().port != 0 && !socket->has_sent() &&
      bytes.starts_with(kTlsHandshake)) {
    kernel->Refuse("began a TLS handshake; turn TLS off in the test");
  }
  const ssize_t result = file == nullptr ? -EBADF : file->Write(bytes);
  if (result == -EPIPE && (flags & MSG_NOSIGNAL) == 0 &&
      kernel->raises_sigpipe) {
    RaiseSigpipe();
  } else if (result >= 0 && kernel->on_trigger && socket != nullptr &&
             socket->remote().port != 0) {
    kernel->on_trigger(Trigger::kSend);
  }
  return WithErrno(result);
}

INTERPOSE(ssize_t, sendto, int descriptor, const void* data, size_t size,
          int flags, const sockaddr* address, socklen_t address_size) {
  UNLESS_SIMULATED(sendto, descriptor, data, size, flags, address,
                   address_size);
  return Interposed_send(descriptor, data, size, flags);
}

INTERPOSE(ssize_t, sendmsg, int descriptor, const msghdr* message, int flags) {
  UNLESS_SIMULATED(sendmsg, descriptor, message, flags);
  const KernelScope scope;
  std::string bytes;
  for (const iovec& part : std::span(message->msg_iov, message->msg_iovlen)) {
    bytes.append(static_cast<const char*>(part.iov_base), part.iov_len);
  }
  return Interposed_send(descriptor, bytes.data(), bytes.size(), flags);
}

}  // namespace raregistry::tools::app
