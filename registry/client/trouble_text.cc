#include "registry/client/trouble_text.h"

#include "absl/strings/str_cat.h"

namespace raregistry::registry {

std::string TroubleWith(const std::string& address, const LinkClosed& closed) {
  switch (closed.wrong) {
    case WrongAddress::kNone:
      break;
    case WrongAddress::kFull:
      return address + std::string(kNodeIsFull) + closed.limit;
    case WrongAddress::kForMembers:
      return address +
             " is where members talk with each other; clients use the second "
             "address of a member in `cluster`";
    case WrongAddress::kOtherCluster:
      return address + " belongs to another cluster than the other endpoints";
    case WrongAddress::kNotNamed:
      return absl::StrCat(address, " has the cluster ID ",
                          absl::Hex(closed.stated.value(), absl::kZeroPad16),
                          ", but RAREGISTRY_CLUSTER_ID names another cluster");
    case WrongAddress::kNoMember:
      return "what answers at " + address + " is no member of a registry";
    case WrongAddress::kOverheard:
      return "others could hear the secret on the way to " + address +
             ": use TLS, or set RAREGISTRY_PLAINTEXT=1 if nobody can";
  }
  return "no connection to " + address;
}

std::string WordsFor(const Failure& failure) {
  if (failure.error == Error::kNotLeader) {
    return failure.leader_address.empty() ? " knows no leader"
                                          : " is not the leader";
  }
  if (failure.detail == kNoReadIndex) return " reaches no majority";
  std::string words = " answered " + std::string(ToString(failure.error));
  if (!failure.detail.empty()) words += " (" + failure.detail + ")";
  return words;
}

std::string DetailOfRepeat(const Failure& failure) {
  std::string_view detail = failure.detail;
  const Shortage short_of = TakeShortage(&detail);
  std::string text(detail == kDiskFull ? kDiskOrMemoryFull : detail);
  AppendShortage(short_of, &text);
  return text;
}

}  // namespace raregistry::registry
