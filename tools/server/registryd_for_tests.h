// What the tests that run registryd as a process have in common.
#ifndef RAREGISTRY_TOOLS_SERVER_REGISTRYD_FOR_TESTS_H_
#define RAREGISTRY_TOOLS_SERVER_REGISTRYD_FOR_TESTS_H_

#include <fstream>
#include <iterator>
#include <string>

namespace raregistry::tools {

inline constexpr char kRegistryd[] = "tools/registryd";  // in the runfiles

inline std::string ReadFile(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  return std::string(std::istreambuf_iterator<char>(file), {});
}

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_REGISTRYD_FOR_TESTS_H_
