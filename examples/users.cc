// Every copy of this program is a node of the cluster and hosts users. Type
// "user_123 set John" in one copy, kill it, and type "user_123 get" in another.
#include <raregistry/actors.h>

#include <iostream>

int main() {
  raregistry::DurableActor<std::string> user;  // the state is the user's name
  user.Read("get", [](auto& name, auto&) { return name; });
  user.Write("set", [](auto& name, auto& value) {
    name = value;
    return "ok";
  });

  raregistry::Member member;  // runs this machine's node
  raregistry::Client cluster;
  raregistry::Actors users(cluster, "users");
  auto host = users.Host(user);
  for (std::string id, method, value; std::cin >> id >> method;) {
    if (method == "set") std::getline(std::cin >> std::ws, value);
    auto response = users.Call(id, method, value);  // activates the user
    std::cout << (response ? *response : response.error().message) << std::endl;
  }
}
