// Linked like the programs of the archive, this program exits with 0 if the
// replacements in older_glibc.cc work.

#include <cstdlib>
#include <stdexcept>
#include <string>
#include <thread>

int main(int /*argc*/, char** argv) {
  bool caught = false;
  std::thread([&] {
    try {
      static_cast<void>(std::stoi(std::string("no number: ") + argv[0]));
    } catch (const std::invalid_argument&) {
      caught = true;
    }
  }).join();
  const auto first = arc4random();
  const auto second = arc4random();
  const auto third = arc4random();
  return caught && (first != second || second != third) ? 0 : 1;
}
