// A one-node cluster in this process, for tests of the library. This header
// exposes no internal types, so the tests see only what a program sees.
#ifndef RAREGISTRY_NET_LIBRARY_SERVER_FOR_TESTS_H_
#define RAREGISTRY_NET_LIBRARY_SERVER_FOR_TESTS_H_

#include <cstdint>
#include <memory>
#include <string>

namespace raregistry {

class ServerForTests {
 public:
  ServerForTests();  // starts the node
  ~ServerForTests();

  const std::string& endpoint() const;  // unchanged by Stop and Start
  void Stop();
  void Start();
  // Ends the sessions of all holders of `key`, as an operator can.
  void EndHolders(const std::string& registry, const std::string& key);
  // Unregisters `key` from all its holders, as an operator can.
  void TakeAway(const std::string& registry, const std::string& key);
  // The address at which the holder of `key` accepts calls.
  std::string HostOf(const std::string& registry, const std::string& key);
  // The errors that `registryctl messages list` shows for a type.
  std::string MessageErrors(const std::string& type);
  // The number of watches that wait at the node.
  uint64_t Watches();
  // From now on, programs without a secret have only this permission.
  void AllowOnly(const std::string& grant);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_SERVER_FOR_TESTS_H_
