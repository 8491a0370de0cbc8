// Tests the text that users type, and the text that they are shown.
#include <cstdlib>
#include <sstream>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "net/library/detail_text.h"
#include "net/library/print.h"
#include "net/library/result.h"
#include "net/library/settings.h"
#include "registry/protocol/accounts.h"

namespace raregistry::internal {
namespace {

using Strings = std::vector<std::string>;

TEST(MessageTest, ARefusedStartNamesTheHolderOrElseItsAddress) {
  const NameText name = {.registry = "users", .key = "ann"};
  const std::string start =
      R"("ann" in the registry "users" was already started by )";
  const registry::ProgramIdentity app = {.machine = "host-a",
                                         .program = "app[1234]"};
  EXPECT_EQ(RunsElsewhere(name, {}, app, "a:4000").message,
            start +
                "app[1234] on host-a. Call the running server, or use "
                "Standby() to take over when it stops.");
  EXPECT_EQ(RunsElsewhere(name, {}, {}, "a:4000").message,
            start +
                "the program at a:4000. Call the running server, or use "
                "Standby() to take over when it stops.");
  EXPECT_EQ(RunsElsewhere(name, {}, {}, "").message,
            start +
                "another program. Call the running server, or use Standby() to "
                "take over when it stops.");
}

TEST(MessageTest, FullMemoryIsNotAFullDisk) {
  const NameText name = {.registry = "r", .key = "k"};
  const auto message = [&](registry::Error error, std::string_view original,
                           registry::Shortage shortage) {
    registry::Failure failure{error, std::string(original)};
    AppendShortage(shortage, &failure.detail);
    return WhyFailed(name, "No", failure).message;
  };
  using registry::Shortage;
  constexpr auto kNoSpace = registry::Error::kNoSpace;
  EXPECT_EQ(message(kNoSpace, registry::kDiskFull, Shortage::kDisk),
            "No: the leader's disk is full, or those of too many followers.");
  EXPECT_EQ(message(kNoSpace, registry::kDiskFull, Shortage::kMemory),
            "No: a member has reached its memory limit.");
  EXPECT_EQ(message(kNoSpace, registry::kDiskFull, Shortage::kUnknown),
            "No: the leader's disk or a member's memory is full.");
  EXPECT_TRUE(message(registry::Error::kOutcomeUnknown,
                      registry::kDiskOrMemoryFull, Shortage::kMemory)
                  .starts_with("No: a member has reached its memory limit. "));
}

TEST(MessageTest, ADeadServerIsNotAnOutage) {
  const Answer answer = OfCall({.registry = "r", .key = "k"},
                               {.error = registry::Error::kUnavailable,
                                .text = std::string(registry::kServerGone)});
  EXPECT_EQ(
      answer.message,
      R"(The call to "k" in the registry "r" failed: the server is gone, )"
      "but keeps the name until its lease expires. Try again after the "
      "name is released.");
}

TEST(MessageTest, DetailsAreRewordedButAServersOwnTextIsNot) {
  EXPECT_EQ(
      DisplayedDetail(
          "no answer before the deadline; last seen: a:1 reaches no majority"),
      "the request timed out; last error: a:1 cannot reach a majority of the "
      "voters");
  EXPECT_EQ(DisplayedDetail("its server failed: its server does not answer"),
            "the server failed: its server does not answer");
  EXPECT_EQ(DisplayedDetail("its server refused it: leadership lost"),
            "the server refused the message: leadership lost");
}

TEST(MessageTest, ADenialSaysWhichPermissionIsMissing) {
  EXPECT_EQ(
      DisplayedDenial("without a secret: needs write:a, has no right there"),
      "this client sent no secret; the account needs write:a, but has no "
      "permission there");
  EXPECT_EQ(DisplayedDenial(registry::kWrongSecret), registry::kWrongSecret);
}

TEST(EndpointsTest, AreTakenAsPeopleTypeThem) {
  const Strings both = {"a:7201", "[::1]:7201"};
  for (const char* text : {"a:7201,[::1]:7201", " a:7201 , [::1]:7201 ,",
                           "a:7201 [::1]:7201\n", ",a:7201,,[::1]:7201"}) {
    EXPECT_EQ(EndpointsOf({.endpoints = text}), both) << text;
  }
}

TEST(EndpointsTest, ComeFromTheEnvironmentUnlessThatIsEmpty) {
  const Strings usual = {"127.0.0.1:7200"};
  unsetenv("RAREGISTRY_ENDPOINTS");
  EXPECT_EQ(EndpointsOf({}), usual);
  setenv("RAREGISTRY_ENDPOINTS", "", 1);
  EXPECT_EQ(EndpointsOf({}), usual);
  setenv("RAREGISTRY_ENDPOINTS", "b:1, c:2", 1);
  EXPECT_EQ(EndpointsOf({}), (Strings{"b:1", "c:2"}));
  EXPECT_EQ(EndpointsOf({.endpoints = " "}), (Strings{"b:1", "c:2"}));
  for (const char* text :
       {"\"b:1, c:2\"", "'b:1,c:2'  # both", "\"b:1\",\"c:2\""}) {
    setenv("RAREGISTRY_ENDPOINTS", text, 1);  // as docker --env-file keeps it
    EXPECT_EQ(EndpointsOf({}), (Strings{"b:1", "c:2"})) << text;
  }
  EXPECT_EQ(EndpointsOf({.endpoints = "a:3"}), Strings{"a:3"});
  unsetenv("RAREGISTRY_ENDPOINTS");
}

TEST(ListenTest, ComesFromTheEnvironmentAsPeopleWriteIt) {
  for (const char* text : {"d:4", " \"d:4\" ", "'d:4'  # here"}) {
    setenv("RAREGISTRY_LISTEN", text, 1);
    EXPECT_EQ(ListenOf({}), "d:4") << text;
  }
  setenv("RAREGISTRY_LISTEN", "\"\"", 1);
  EXPECT_EQ(ListenOf({}), "");
  setenv("RAREGISTRY_LISTEN", "d:4,e:5", 1);
  EXPECT_EQ(ListenOf({}), "d:4,e:5");  // to be refused in full
  unsetenv("RAREGISTRY_LISTEN");
}

TEST(SettingsTest, AMisplacedSecretIsRefusedAndNotRepeated) {
  const std::string digits(48, 'a');
  const std::string secret = "rr_" + digits;
  for (const Answer& answer :
       {CheckSettings({}, {secret}), CheckSettings({}, {secret + ":7201"}),
        CheckSettings({.listen = secret}, {"a:1"}),
        CheckSettings({.tls = secret}, {"a:1"})}) {
    EXPECT_EQ(answer.code, Code::kInvalid);
    EXPECT_EQ(answer.message.find(digits), std::string::npos) << answer.message;
  }
}

TEST(SettingsTest, WhatCanNeverWorkIsToldWithItsLimits) {
  EXPECT_EQ(CheckSettings({}, {"a:1", "[::1]:2"}).code, Code::kOk);
  EXPECT_EQ(
      CheckSettings({}, {"localhost"}).message,
      "The endpoint \"localhost\" is not a valid address: use host:port, as in "
      "\"10.0.0.5:7201\" or \"[::1]:7201\".");
  for (const int64_t lease_ms :
       {int64_t{0}, int64_t{99}, int64_t{86'400'001}}) {
    EXPECT_EQ(CheckSettings({.lease_ms = lease_ms}, {"a:1"}).code,
              Code::kInvalid);
  }
  EXPECT_EQ(CheckSettings({.lease_ms = 100}, {"a:1"}).code, Code::kOk);
  EXPECT_EQ(CheckSettings({.lease_ms = 86'400'000}, {"a:1"}).code, Code::kOk);
}

TEST(PrintTest, OneHarmlessLineWhateverTheBytes) {
  EXPECT_EQ(Escaped("plain, größer, 名前, 🙂"),
            "plain, größer, 名前, 🙂");
  EXPECT_EQ(Escaped("a\nb\x1b[31m\x7f"), "a\\x0ab\\x1b[31m\\x7f");
  EXPECT_EQ(Escaped(std::string_view("\0", 1)), "\\x00");
  EXPECT_EQ(Escaped("\xc2\x9b"), "\\xc2\\x9b");  // a control character
  EXPECT_EQ(Escaped("\u202e\u2028"), "\\xe2\\x80\\xae\\xe2\\x80\\xa8");
  // No UTF-8: cut, overlong, a surrogate, too high, a lone continuation.
  EXPECT_EQ(Escaped("\xe5\x90"), "\\xe5\\x90");
  EXPECT_EQ(Escaped("\xc0\xaf"), "\\xc0\\xaf");
  EXPECT_EQ(Escaped("\xed\xa0\x80"), "\\xed\\xa0\\x80");
  EXPECT_EQ(Escaped("\xf4\x90\x80\x80"), "\\xf4\\x90\\x80\\x80");
  EXPECT_EQ(Escaped("\x80z"), "\\x80z");
}

TEST(PrintTest, AnErrorIsOneLineAndAValueIsItsBytes) {
  std::ostringstream out;
  out << raregistry::Error{.code = Code::kInvalid, .message = "two\nlines"}
      << '|' << Value("two\nlines") << '|' << Value(-5);
  EXPECT_EQ(out.str(), "two\\x0alines|two\nlines|-5");
}

}  // namespace
}  // namespace raregistry::internal
