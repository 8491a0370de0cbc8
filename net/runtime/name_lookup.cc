#include "net/runtime/name_lookup.h"

#include <netdb.h>

#include <algorithm>
#include <cstring>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include "net/runtime/descriptors.h"

namespace raregistry::net {

using asio::ip::tcp;

std::vector<tcp::endpoint> ResolveForDial(const Address& address) {
  ReserveStandardDescriptors();
  int error = 0;  // The caller treats every failure as an empty answer.
  NameLookup::Endpoints found = ResolveAddress(address, 0, &error);
  if (IsLocalhost(address.host)) {
    for (const asio::ip::address& loopback :
         {asio::ip::address(asio::ip::address_v4::loopback()),
          asio::ip::address(asio::ip::address_v6::loopback())}) {
      const tcp::endpoint endpoint(loopback, address.port);
      if (std::ranges::find(found, endpoint) == found.end()) {
        found.push_back(endpoint);
      }
    }
  }
  return found;
}

// This avoids Asio's resolver, in which the number of mutex operations depends
// on Asio's release. Each such operation is a step of an application's
// simulation, so a seed would run differently on another system.
std::vector<tcp::endpoint> ResolveAddress(const Address& address, int flags,
                                          int* error) {
  const addrinfo hints{.ai_flags = flags | AI_NUMERICSERV,
                       .ai_socktype = SOCK_STREAM};
  const bool any = address.host.empty() && (flags & AI_PASSIVE) != 0;
  addrinfo* list = nullptr;
  *error = getaddrinfo(any ? nullptr : address.host.c_str(),
                       std::to_string(address.port).c_str(), &hints, &list);
  if (*error != 0) return {};
  std::vector<tcp::endpoint> found;
  for (const addrinfo* entry = list; entry != nullptr; entry = entry->ai_next) {
    tcp::endpoint one;
    one.resize(entry->ai_addrlen);
    std::memcpy(one.data(), entry->ai_addr, entry->ai_addrlen);
    if (std::ranges::find(found, one) == found.end()) found.push_back(one);
  }
  freeaddrinfo(list);
  return found;
}

// Where the threads leave their answers.
struct NameLookup::Mailbox {
  std::mutex mutex;
  EventLoop* loop;     // under mutex; null: the reader is gone
  NameLookup* reader;  // loop's thread
};

NameLookup::NameLookup(EventLoop* loop)
    : mailbox_(std::make_shared<Mailbox>()) {
  mailbox_->loop = loop;
  mailbox_->reader = this;
}

NameLookup::~NameLookup() {
  const std::lock_guard<std::mutex> lock(mailbox_->mutex);
  mailbox_->loop = nullptr;
  mailbox_->reader = nullptr;
}

void NameLookup::Find(const Address& address, Use use) {
  const std::string key = ToString(address);
  Name& name = names_[key];
  if (!std::exchange(name.asked, true)) Ask(key, address);
  if (name.newest.empty()) {
    name.waiting.push_back(std::move(use));
    return;
  }
  Endpoints turned = name.newest;
  std::rotate(
      turned.begin(),
      turned.begin() + static_cast<ptrdiff_t>(name.finds++ % turned.size()),
      turned.end());
  use(turned);
}

void NameLookup::Ask(const std::string& key, const Address& address) {
  const auto answer = [mailbox = mailbox_, key](Endpoints found) {
    const std::lock_guard<std::mutex> lock(mailbox->mutex);
    if (mailbox->loop == nullptr) return;
    mailbox->loop->Post([mailbox, key, found = std::move(found)]() mutable {
      if (mailbox->reader != nullptr) {
        mailbox->reader->Answered(key, std::move(found));
      }
    });
  };
  try {
    std::thread([answer, address] {
      answer(ResolveForDial(address));
    }).detach();
  } catch (const std::system_error&) {
    answer({});  // there may be no more threads; the next dial asks again
  }
}

// An answer that there is no such name, or none at all, is no reason to forget
// an older one.
void NameLookup::Answered(const std::string& key, Endpoints found) {
  Name& name = names_[key];
  name.asked = false;
  if (!found.empty()) name.newest = std::move(found);
  const Endpoints newest = name.newest;
  if (!name.waiting.empty()) name.finds = 1;  // these begin with the first
  for (const Use& use : std::exchange(name.waiting, {})) use(newest);
}

}  // namespace raregistry::net
