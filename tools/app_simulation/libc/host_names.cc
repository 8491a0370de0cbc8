// The names and addresses of the simulated machines.
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <cstdio>
#include <string>

#include "tools/app_simulation/libc/interpose.h"

namespace raregistry::tools::app {
namespace {

// freeifaddrs frees one block, in the simulation and outside it.
struct Interfaces {
  ifaddrs entries[2];
  sockaddr_in addresses[2];
};

uint32_t Resolve(const char* host) {
  if (std::string_view(host) == "localhost") {
    return INADDR_LOOPBACK;
  }
  const Machine* machine = kernel->network.FindMachine(host);
  if (machine == nullptr) {
    kernel->Refuse(
        "looked up the host " + std::string(host) +
        ", which is no machine of the simulation; replace other "
        "servers with fakes, and start a program before its clients");
  }
  return machine->address;
}

}  // namespace

INTERPOSE(int, gethostname, char* name, size_t size) {
  UNLESS_SIMULATED(gethostname, name, size);
  std::snprintf(name, size, "%s", self->process->machine->name.c_str());
  return 0;
}

// The variant of _FORTIFY_SOURCE.
INTERPOSE(int, __gethostname_chk, char* name, size_t size, size_t room) {
  CHECK_LE(size, room);
  return Interposed_gethostname(name, size);
}

INTERPOSE(int, uname, utsname* names) {
  const int result = REAL(uname)(names);
  if (self != nullptr) {
    Interposed_gethostname(names->nodename, sizeof names->nodename);
  }
  return result;
}

// libc builds the result from a numeric address, which needs no network.
INTERPOSE(int, getaddrinfo, const char* host, const char* service,
          const addrinfo* hints, addrinfo** result) {
  UNLESS_SIMULATED(getaddrinfo, host, service, hints, result);
  addrinfo numeric = hints == nullptr ? addrinfo{} : *hints;
  const bool resolves = (numeric.ai_flags & AI_NUMERICHOST) == 0;
  numeric.ai_flags = (numeric.ai_flags & ~AI_ADDRCONFIG) | AI_NUMERICHOST;
  if (host == nullptr && numeric.ai_family == AF_UNSPEC) {
    numeric.ai_family = AF_INET;
  }
  const int error = REAL(getaddrinfo)(host, service, &numeric, result);
  if (error != EAI_NONAME || !resolves || host == nullptr) {
    return error;
  }
  return REAL(getaddrinfo)(AddressText(Resolve(host)).c_str(), service,
                           &numeric, result);
}

INTERPOSE(int, getnameinfo, const sockaddr* address, socklen_t size, char* host,
          socklen_t host_size, char* service, socklen_t service_size,
          int flags) {
  return REAL(getnameinfo)(address, size, host, host_size, service,
                           service_size,
                           self == nullptr ? flags : flags | NI_NUMERICHOST);
}

INTERPOSE(int, getifaddrs, ifaddrs** list) {
  UNLESS_SIMULATED(getifaddrs, list);
  auto* all = static_cast<Interfaces*>(calloc(1, sizeof(Interfaces)));
  for (const int i : {0, 1}) {
    all->addresses[i].sin_family = AF_INET;
    all->addresses[i].sin_addr.s_addr =
        htonl(i == 0 ? INADDR_LOOPBACK : self->process->machine->address);
    all->entries[i] = {
        .ifa_next = i == 0 ? &all->entries[1] : nullptr,
        .ifa_name = const_cast<char*>(i == 0 ? "lo" : "eth0"),
        .ifa_flags =
            IFF_UP | IFF_RUNNING | (i == 0 ? unsigned{IFF_LOOPBACK} : 0u),
        .ifa_addr = reinterpret_cast<sockaddr*>(&all->addresses[i])};
  }
  *list = all->entries;
  return 0;
}

}  // namespace raregistry::tools::app
