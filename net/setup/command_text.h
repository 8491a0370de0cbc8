// Parts of the explanations and commands that a node prints for its operator.
#ifndef RAREGISTRY_NET_SETUP_COMMAND_TEXT_H_
#define RAREGISTRY_NET_SETUP_COMMAND_TEXT_H_

#include <string>
#include <string_view>
#include <vector>

#include "net/config/registryd_config.h"

namespace raregistry::net {

// Quotes the text as one word of a shell command.
std::string ShellWord(std::string_view text);
// "n1, n2 and n3".
std::string NodeNames(const std::vector<raft::NodeId>& nodes);
// "registryctl --endpoints=...", with the addresses of the other nodes.
std::string RegistryctlCommand(const RegistrydConfig& config);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SETUP_COMMAND_TEXT_H_
