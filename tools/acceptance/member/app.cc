// An application for member_test.py. It answers each line of standard input
// with one line.
#include <poll.h>
#include <raregistry/client.h>
#include <unistd.h>

#include <chrono>
#include <iostream>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

namespace {

std::string Text(const raregistry::Error& error) {
  switch (error.code) {
    case raregistry::Code::kOk:
      return "ok";
    case raregistry::Code::kWaiting:
      return "waiting";
    case raregistry::Code::kNotFound:
      return "not_found";
    default:
      std::ostringstream text;
      text << error;
      return text.str();
  }
}

class App {
 public:
  std::string Do(const std::string& command, const std::string& key) {
    if (command == "member") {
      member_.emplace();
    } else if (command == "outer") {
      outer_.emplace(raregistry::MemberOptions{.cluster = key});
    } else if (command == "client") {
      client_.emplace(raregistry::Options{.lease = std::chrono::hours(1),
                                          .timeout = std::chrono::seconds(60)});
    } else if (command == "wait" || command == "ready") {
      const std::chrono::seconds timeout(command == "wait" ? 60 : 0);
      return member_->Wait(timeout) ? "ok"
                                    : "not ready: " + Text(member_->error());
    } else if (command == "error") {
      return Text(member_->error());
    } else if (command == "endpoints") {
      return member_->endpoints();
    } else if (command == "hold") {
      return Text(held_.emplace_back(client_->Unique("r").Hold(key)).error());
    } else if (command == "lookup") {
      return Text(client_->Unique("r").Lookup(key).error());
    } else if (command == "leave") {
      member_.reset();
    } else if (command == "fork") {
      Fork();
    } else if (command == "close") {
      close(STDERR_FILENO);
    } else if (command == "fill") {
      return Fill();
    }
    return "ok";
  }

 private:
  // Writes more than one segment of the Raft log.
  std::string Fill() {
    const std::string value(50'000, 'x');
    std::string result = "ok";
    for (int i = 0; i < 360 && result == "ok"; ++i) {
      result = Text(client_->Unique("r").SetMetadata("fill", value));
    }
    return result;
  }

  // The child runs the destructors, and lives until standard input is closed.
  void Fork() {
    std::cout.flush();
    if (fork() != 0) return;
    const bool ready = member_->Wait();
    const std::string error = Text(member_->error());
    held_.clear();
    client_.reset();
    member_.reset();
    std::cout << (ready ? "child has a node" : error) << std::endl;
    pollfd input{.fd = STDIN_FILENO};
    poll(&input, 1, -1);
    _exit(0);
  }

  std::optional<raregistry::Member> outer_;
  std::optional<raregistry::Member> member_;
  std::optional<raregistry::Client> client_;
  std::vector<raregistry::Held> held_;
};

}  // namespace

int main() {
  App app;
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words(line);
    std::string command;
    std::string key;
    words >> command >> key;
    std::cout << app.Do(command, key) << std::endl;
  }
}
