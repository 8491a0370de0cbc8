#include <algorithm>
#include <cstdio>
#include <string>

#include "tools/model/actors/search.h"

namespace raregistry::actor_model {
namespace {

constexpr char kUsage[] = R"(usage: actor_model [OPTION=VALUE ...]
  calls=WW,R    the writes and reads of two slots: 3 calls each and 4 writes at most
  slots=1       1: each slot has its own caller
                2: one caller has both slots; implies dup=0 and ends=0
  batch=2       the requests in one batch, 1 or 2
  ends=1        how many callers can lose their session, 0 to 2
  throws=1      1: a handler may throw after changing the state
  admin=0       1: an operator writes the record once
  dup=1         1: a request can arrive any number of times
                0: an attempt arrives at most once, and can be refused
  without=RULE  switches off a rule; see tools/model/actors/README.md
)";

bool ParseCalls(const std::string& text, Options& options) {
  const size_t comma = text.find(',');
  options.calls[0] = text.substr(0, comma);
  options.calls[1] = comma == std::string::npos ? "" : text.substr(comma + 1);
  for (const std::string& calls : options.calls) {
    if (calls.size() > kCallsPerSlot) return false;
    if (calls.find_first_not_of("WR") != std::string::npos) return false;
  }
  return std::ranges::count(text, 'W') < kAdminWrite;
}

bool ParseOption(const std::string& argument, Options& options) {
  const std::string key = argument.substr(0, argument.find('='));
  const std::string value = argument.substr(argument.find('=') + 1);
  const auto digit = [&](int& option, int min, int max) {
    option = value.size() == 1 ? value[0] - '0' : -1;
    return min <= option && option <= max;
  };
  if (key == "calls") return ParseCalls(value, options);
  if (key == "slots") return digit(options.slots, 1, 2);
  if (key == "batch") return digit(options.batch, 1, 2);
  if (key == "ends") return digit(options.ends, 0, 2);
  if (key == "throws") return digit(options.throws, 0, 1);
  if (key == "admin") return digit(options.admin, 0, 1);
  if (key == "dup") return digit(options.dup, 0, 1);
  if (key != "without" || options.without != kNoRule) return false;
  options.without =
      static_cast<Rule>(std::ranges::find(kRuleNames, value) - kRuleNames);
  return options.without != kNoRule;
}

int Main(int argc, char** argv) {
  Options options;
  for (int i = 1; i < argc; ++i) {
    if (ParseOption(argv[i], options)) continue;
    std::fprintf(stderr, "invalid argument %s\n%s", argv[i], kUsage);
    return 2;
  }
  const int slots =
      options.without == kOrder || options.without == kRound ? 2 : 1;
  if (options.without != kNoRule && options.slots != slots) {
    std::fprintf(stderr, "switching off this rule needs slots=%d\n", slots);
    return 2;
  }
  if (options.slots == 2) options.dup = options.ends = 0;
  return static_cast<int>(Search(options));
}

}  // namespace
}  // namespace raregistry::actor_model

int main(int argc, char** argv) {
  return raregistry::actor_model::Main(argc, argv);
}
