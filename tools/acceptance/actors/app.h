// The modes of actor_app, and what they share.
#ifndef RAREGISTRY_TOOLS_ACCEPTANCE_ACTORS_APP_H_
#define RAREGISTRY_TOOLS_ACCEPTANCE_ACTORS_APP_H_

#include <raregistry/actors.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iostream>
#include <map>
#include <string>

namespace raregistry::tools {

inline constexpr char kRoomType[] = "rooms";
inline constexpr char kRegistry[] = "s";  // as in tools/benchmark/deployment.py
// This limit only ends a call that hangs.
inline constexpr std::chrono::seconds kLongTimeout(60);

inline std::string RoomKey(size_t room) { return "r" + std::to_string(room); }

// Reads the same clock as Python's time.monotonic.
double MonotonicSeconds();
[[noreturn]] void ExitWithFailure(const std::string& message);

// Returns the number in an environment variable, or `otherwise` if it is unset.
size_t NumberFromEnvironment(const char* name, size_t otherwise);

// Runs commands from standard input until it ends, and prints the result of
// each command as one line of JSON.
using Figures = std::map<std::string, double>;
void ServeCommands(
    const std::map<std::string, std::function<Figures()>>& commands);

// Reads the next argument of the current command.
template <typename T>
T NextArgument() {
  T value{};
  if (!(std::cin >> value)) ExitWithFailure("a command lacks an argument");
  return value;
}

// See bank.cc.
inline constexpr size_t kAccountBytes = 100;
inline constexpr int kCrashCode = 70;
struct Account {
  static Account Parse(const std::string& state);
  int64_t balance = 0;
  int64_t sent = 0;
  int64_t received = 0;
};
void AddBankMethods(DurableActor<std::string>* type);
Figures BankRuns();
Figures BankLateness();

void RunRoomHost();
void RunCheckingCaller();
void RunRoomLoad();
void RunSubscribers();
void RunNameLoad();
void RunCallLoad();
void RunServices();
void RunTeller();

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_ACCEPTANCE_ACTORS_APP_H_
