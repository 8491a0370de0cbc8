#include "net/setup/command_text.h"

#include "absl/strings/str_cat.h"

namespace raregistry::net {

std::string ShellWord(std::string_view text) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
      "_./:=,@%+-";
  if (!text.empty() && text.find_first_not_of(kPlain) == text.npos) {
    return std::string(text);
  }
  std::string word = "'";
  for (const char c : text) {
    c == '\'' ? word.append("'\\''") : word.append(1, c);
  }
  return word + "'";
}

std::string NodeNames(const std::vector<raft::NodeId>& nodes) {
  std::string names;
  for (size_t i = 0; i < nodes.size(); ++i) {
    if (i > 0) names += i + 1 < nodes.size() ? ", " : " and ";
    names += ToString(nodes[i]);
  }
  return names;
}

std::string RegistryctlCommand(const RegistrydConfig& config) {
  std::string endpoints;
  for (const registry::MemberStatus& member : config.cluster) {
    if (member.node.slot == config.node.slot) continue;
    absl::StrAppend(&endpoints, endpoints.empty() ? "" : ",",
                    member.client_address);
  }
  // A node that joins may know no other member: the operator does.
  if (endpoints.empty()) return "registryctl --endpoints=...";
  return "registryctl --endpoints=" + ShellWord(endpoints);
}

}  // namespace raregistry::net
