#include "tools/debugger/turn.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace raregistry::tools {

std::string ToString(const Place& place) {
  return absl::StrCat(ToString(place.member), ":", place.step);
}

std::string_view ToString(ItemKind kind) {
  switch (kind) {
    case ItemKind::kMessage:
      return "message";
    case ItemKind::kDisk:
      return "disk";
    case ItemKind::kRequest:
      return "request";
    case ItemKind::kConnection:
      return "connection";
    case ItemKind::kTimer:
      return "timer";
    case ItemKind::kOther:
      return "other";
  }
  return "other";
}

std::string Seconds(raft::Duration since) {
  const int64_t ms = since.value() / 1000;
  return absl::StrFormat("%d.%03ds", ms / 1000, ms % 1000);
}

std::string Grouped(uint64_t number) {
  std::string digits = std::to_string(number);
  for (size_t i = digits.size(); i > 3; i -= 3) digits.insert(i - 3, ",");
  return digits;
}

std::string Milliseconds(raft::Duration duration) {
  return absl::StrCat(Grouped(static_cast<uint64_t>(duration.value()) / 1000),
                      " ms");
}

}  // namespace raregistry::tools
