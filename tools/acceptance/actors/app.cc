#include "tools/acceptance/actors/app.h"

#include <cstdlib>
#include <iomanip>
#include <string_view>
#include <utility>

namespace raregistry::tools {

double MonotonicSeconds() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return std::chrono::duration<double>(now).count();
}

void ExitWithFailure(const std::string& message) {
  std::cerr << "actor_app: " + message + "\n";
  std::_Exit(1);
}

size_t NumberFromEnvironment(const char* name, size_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::stoul(text);
}

void ServeCommands(
    const std::map<std::string, std::function<Figures()>>& commands) {
  for (std::string name; std::cin >> name;) {
    if (!commands.contains(name)) ExitWithFailure("unknown command " + name);
    const Figures figures = commands.at(name)();
    const char* separator = "";
    std::cout << '{' << std::setprecision(15);
    for (const auto& [key, value] : figures) {
      std::cout << std::exchange(separator, ",");
      std::cout << std::quoted(key) << ':' << value;
    }
    std::cout << '}' << std::endl;
  }
}

}  // namespace raregistry::tools

int main(int argc, char** argv) {
  const std::string_view mode = argc == 2 ? argv[1] : "";
  if (mode == "host") {
    raregistry::tools::RunRoomHost();
  } else if (mode == "check") {
    raregistry::tools::RunCheckingCaller();
  } else if (mode == "load") {
    raregistry::tools::RunRoomLoad();
  } else if (mode == "watch") {
    raregistry::tools::RunSubscribers();
  } else if (mode == "names") {
    raregistry::tools::RunNameLoad();
  } else if (mode == "calls") {
    raregistry::tools::RunCallLoad();
  } else if (mode == "services") {
    raregistry::tools::RunServices();
  } else if (mode == "teller") {
    raregistry::tools::RunTeller();
  } else {
    std::cerr << "usage: actor_app "
                 "host|check|load|watch|names|calls|services|teller\n";
    return 2;
  }
}
