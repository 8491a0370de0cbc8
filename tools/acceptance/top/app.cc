// Runs one program of programs.h.
#include <iostream>
#include <string>
#include <vector>

#include "tools/acceptance/top/programs.h"

int main(int argc, char** argv) {
  namespace tools = raregistry::tools;
  const std::vector<std::string> args(argv, argv + argc);
  if (argc == 3 && args[1] == "durable") {
    tools::HostDurableActors(args[2]);
  } else if (argc == 4 && args[1] == "volatile") {
    tools::HostVolatileActors(args[2], std::stoul(args[3]));
  } else if (argc == 4 && args[1] == "lookup") {
    tools::LookUpWithoutPause(args[2], std::stoul(args[3]));
  } else if (argc == 8 && args[1] == "call") {
    tools::CallSteadily({args[2], args[3], std::stoul(args[4]),
                         std::stoul(args[5]), args[6], args[7]});
  } else {
    std::cerr << "usage: app durable TYPE\n"
                 "       app volatile TYPE MAX_ACTIVE\n"
                 "       app lookup REGISTRY IN_FLIGHT\n"
                 "       app call TYPE PREFIX KEYS PER_SECOND METHOD REQUEST\n";
    return 2;
  }
}
