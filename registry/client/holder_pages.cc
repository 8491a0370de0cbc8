#include "registry/client/holder_pages.h"

#include <algorithm>
#include <iterator>
#include <vector>

namespace raregistry::registry {
namespace {

// About as many short addresses fit into a response.
constexpr uint32_t kLongPage = 1'600;

// A response names the addresses in the order of their sessions, until it is
// full. Returns how many leading registrations that has not affected.
size_t CountAddressed(const ReadReply& reply) {
  size_t bytes = kRegistrationBytes + kHostBytesMax;
  for (const Host& host : reply.hosts) {
    bytes += kRegistrationBytes + host.address.size();
  }
  if (bytes <= kHostsBytesMax) return reply.registrations.size();
  const auto first =
      std::ranges::find_if(reply.registrations, [&](const Registration& one) {
        return one.pid.session > reply.hosts.back().session;
      });
  return static_cast<size_t>(first - reply.registrations.begin());
}

// Several pages may describe the same session.
template <typename Item>
void SortBySession(std::vector<Item>* items) {
  std::ranges::sort(*items, {}, &Item::session);
  const auto same = [](auto& a, auto& b) { return a.session == b.session; };
  items->erase(std::unique(items->begin(), items->end(), same), items->end());
}

}  // namespace

ReadOperation HolderPages::Next() const {
  if (limit_ == 0) return key_;
  return List{key_.registry, KeyRange::OfKey(key_.key), Place{key_.key, last_},
              limit_};
}

bool HolderPages::Take(ReadReply* reply) {
  const bool too_many = limit_ == 0 && reply->error == Error::kTooLarge &&
                        reply->detail == "registrations";
  if (too_many) {
    *reply = {.revision = reply->revision, .more = true};
  } else if (reply->error != Error::kOk && reply->error != Error::kNotFound) {
    return false;
  }
  const size_t addressed = limit_ == kShortPage ? reply->registrations.size()
                                                : CountAddressed(*reply);
  const bool cut = addressed < reply->registrations.size();
  reply->more = reply->more || cut;
  reply->registrations.resize(addressed);
  reply->keys.clear();
  if (addressed > 0) last_ = reply->registrations.back().revision;
  limit_ =
      !reply->more || (cut && addressed < kShortPage) ? kShortPage : kLongPage;
  return true;
}

std::optional<ReadReply> AllHolders::Take(ReadReply page) {
  if (!pages_.Take(&page) || page.error != Error::kOk) return page;
  // A watch from this revision sees every holder of the result leave.
  if (all_.revision == Revision()) all_.revision = page.revision;
  all_.age = std::max(all_.age, page.age);
  all_.call_denied = all_.call_denied || page.call_denied;
  std::ranges::move(page.registrations, std::back_inserter(all_.registrations));
  std::ranges::move(page.hosts, std::back_inserter(all_.hosts));
  std::ranges::move(page.identities, std::back_inserter(all_.identities));
  if (page.more) return std::nullopt;
  SortBySession(&all_.hosts);
  SortBySession(&all_.identities);
  if (all_.registrations.empty()) {
    all_.error = Error::kNotFound;
    all_.detail = "key";
  }
  return std::move(all_);
}

}  // namespace raregistry::registry
