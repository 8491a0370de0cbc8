// The reading commands of `registryctl past`, run through a shell.
#include <filesystem>
#include <fstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "net/client.h"
#include "raft/testing/skip.h"
#include "tools/ctl/shell_lines.h"

namespace raregistry::tools {
namespace {

class PastTest : public ShellTest {
 protected:
  // Runs in the test's directory, where n1 is the node's data directory.
  std::string Sh(const std::string& lines, int code = 0) const {
    return Run(absl::StrCat("set -e; data=$PWD/testdata; cd ", folder_.path(),
                            "; past() { registryctl past \"$@\"; }; ", lines),
               code);
  }
  void Expect(const std::string& lines, const std::string& part,
              int code = 0) const {
    const std::string out = Sh("exec 2>&1; " + lines, code);
    EXPECT_NE(out.find(part), std::string::npos) << lines << "\n" << out;
  }
  // Returns the first number that the output has in the JSON field `field`.
  std::string Number(const std::string& line, const std::string& field) const {
    const std::string out = Sh(line + " --output=json");
    const size_t at = out.find("\"" + field + "\":") + field.size() + 3;
    return std::to_string(std::stoull(out.substr(at)));
  }
};

TEST_F(PastTest, ShowsWhoChangedWhatAndExportsEarlierStates) {
  Sh("registryctl create t --kind=unique");
  const std::string good =
      Number("registryctl records put t ann one", "revision");
  Expect("past export t --from=n1 --revision=" + good, "one");
  Sh(R"(date +%FT%T.%N%:z >then; export RAREGISTRY_MACHINE=m RAREGISTRY_PROGRAM='bad[7]'
        registryctl records put t ann two
        registryctl records put t ' "odd' x
        RAREGISTRY_PROGRAM=badger registryctl records put t joanna y
        registryctl records delete t ann --force)");
  EXPECT_EQ(Sh("past keys t --deleted --from=n1 --until=0s"), "ann\n");
  const std::string point = " --from=n1 --revision=" + good;
  EXPECT_EQ(Sh("past versions t ann" + point + " | cut -c42-"),
            "initial  \"one\"\n"
            "write    \"two\"  by bad[7] on m as anonymous\n"
            "delete   by bad[7] on m as anonymous\n");
  EXPECT_EQ(Number("past versions t ann --from=n1", "revision"), good);
  EXPECT_EQ(Sh("past keys t --program=bad" + point), "\" \\\"odd\"\nann\n");
  EXPECT_EQ(Sh("past keys t --deleted" + point), "ann\n");
  EXPECT_EQ(Sh("past keys t --from=n1 --until=" + good), "ann\n");
  Expect(
      "past keys t --program=bad" + point + " | past plan t --keys=- p" + point,
      "1 to recreate, 1 to delete");
  const std::string exported = R"({"registry":"t","kind":"unique"}
{"registry":"t","key":"ann","record":"one"}
)";
  EXPECT_EQ(Sh("past export t --from=n1 --at=$(cat then)"), exported);
  Expect("past export t --out=e" + point, "using revision " + good + " (2");
  Sh("past backup b" + point + "; registryd restore b --check");
  EXPECT_EQ(Sh("past export t --from=b"), exported);
  EXPECT_EQ(Sh("stat -c %a b e"), "600\n600\n");

  Expect("past export t --from=n1 --ago=1h", "nearest later point", 1);
  Expect("past export t --from=n1 --revision=999", "nearest earlier", 1);
  Expect("past export u" + point, "no registry u", 1);
  Expect("past export t --from=n1", "choose a point", 2);
  Expect("past backup b --from=b", "belongs to --from", 2);
  Expect("past backup n1/new" + point, "belongs to --from", 2);
  Expect("cd n1; past plan t --all new --from=.", "belongs to --from", 2);
  Expect("past range --from=e", "is not a data directory, a backup", 2);
  Expect("past range --from=.", "no identity file", 2);
  Expect("head -c -9 b >cut; past export t --from=cut --out=e", "offset", 2);
  EXPECT_EQ(Sh("cat e"), exported);
}

TEST_F(PastTest, ExportsEachDiscardedMessageOnce) {
  std::ofstream file(folder_.path() + "/in");
  for (const char* name : {"lost", "again", "canceled", "kept"}) {
    file << R"({"registry":"t","key":"a","request":"","sent_us":1,"due_us":0,)"
         << R"("parked":false,"timer":")" << name << R"(","method":")" << name
         << "\"}\n";
  }
  file.close();
  Sh(R"(registryctl create t --kind=unique
        registryctl create t.hosts --kind=duplicate
        registryctl import in
        registryctl send t b pay
        registryctl messages retry t
        for m in lost again canceled pay; do
          registryctl messages discard t --method=$m
        done)");
  net::BlockingClient actor({.client = {.endpoints = cluster_->endpoints()}});
  using Kind = registry::OutgoingMessage::Kind;
  registry::SaveRecord save{"t", "a",
                            actor.Do(registry::Register{"t", "a"}).revision};
  save.messages.outgoing = {
      {.kind = Kind::kSetTimer, .timer = "again", .method = "again"},
      {.kind = Kind::kCancelTimer, .timer = "canceled"}};
  ASSERT_EQ(actor.Do(save).error, registry::Error::kOk);
  actor.Do(registry::EndSession{});
  const std::string line =
      "past export t --messages --from=n1 --revision=0 --out=m";
  Expect(line, "needs stopped hosts");
  EXPECT_EQ(Sh("grep method m | cut -d'\"' -f12"), "lost\npay\n");
  Sh("registryctl import m --force; registryctl import m --force");
  EXPECT_EQ(Number("registryctl messages list t", "pending"), "4");
  Expect(line, "messages exported: 0");
  EXPECT_EQ(Sh(line + " 2>&1").find("out of date"), std::string::npos);
  const std::string copy = "past export t --messages --from=c --revision=0";
  Expect("past copy c --from=n1; " + copy, "out of date");
  Expect("rm -r c/past; " + copy, "not known to be committed", 1);
}

TEST_F(PastTest, ExportsOnlyTheDiscardsOfRegistryctlByDefault) {
  Sh(R"(registryctl create t --kind=unique
        registryctl create t.hosts --kind=duplicate
        for key in early late app unnamed both; do
          registryctl send t $key pay
        done
        RAREGISTRY_MACHINE=m registryctl messages discard t early)");
  const std::string early = Number("registryctl registries", "revision");
  const auto place = [this](const std::string& key) {
    const std::string id = Sh("registryctl messages list t " + key +
                              R"( --output=json | grep -oP '"id":"?\K\d+')");
    return registry::MessagePlace{key,
                                  registry::ActorMessageId(std::stoull(id))};
  };
  const auto cancel = [this](const char* program, registry::MessagePlace one) {
    net::BlockingClient client({.client = {.endpoints = cluster_->endpoints(),
                                           .identity = {.program = program}}});
    EXPECT_EQ(client.Do(registry::ResolveMessages{"t", {one}, true}).error,
              registry::Error::kOk);
  };
  const registry::MessagePlace both = place("both");
  Sh(R"(for key in late both; do
          RAREGISTRY_MACHINE=n registryctl messages discard t $key
        done)");
  const std::string late = Number("registryctl registries", "revision");
  cancel("bank[1]", place("app"));
  cancel("bank[2]", both);
  cancel("", place("unnamed"));
  Sh("past copy c --from=n1");  // Each export would wait for a running node.
  const std::string line = "past export t --messages --from=c --revision=0 ";
  const auto keys = [&](const std::string& flags) {
    return Sh(line + flags + R"( | grep -oP '"key":"\K\w+' | xargs)");
  };
  EXPECT_EQ(keys(""), "early late\n");
  Expect(line, "not exported: 3\n  1 by HTTP clients");
  Expect(line, "  2 by bank\napplications cancel messages on purpose");
  EXPECT_EQ(keys("--all-programs"), "app both early late unnamed\n");
  EXPECT_EQ(keys("--program=bank"), "app\n");
  EXPECT_EQ(keys("--program="), "unnamed\n");
  EXPECT_EQ(keys("--machine=m"), "early\n");
  // A late cancellation from another machine also withholds its message.
  EXPECT_EQ(keys("--all-programs --machine=n"), "late\n");
  EXPECT_EQ(keys("--all-programs --until=" + late), "early late\n");
  Expect(line + "--until=1430", "after the newest revision", 1);
  EXPECT_EQ(keys("--account=anonymous --prefix=l"), "late\n");
  EXPECT_EQ(keys("--account=other"), "\n");
  EXPECT_EQ(keys("--until=" + early), "early\n");
  Expect(line + "--machine=m", "2 by registryctl, which the filters exclude");
  Sh(line + "--out=m; registryctl import m --add-messages");
  Sh("rm -r c; past copy c --from=n1");
  EXPECT_EQ(keys("--until=" + early), "\n");
  Expect(line + "--program=a --all-programs", "only one of", 2);
  Expect("past export t --from=n1 --revision=1 --until=2", "need --messages",
         2);
}

TEST_F(PastTest, RecoversAMessageThatWasDiscardedAgain) {
  const std::string recover =
      "past export t --messages --from=n1 --revision=0 --out=m; "
      "registryctl import m --add-messages";
  Sh(R"(registryctl create t --kind=unique
        registryctl create t.hosts --kind=duplicate
        registryctl send t a pay
        registryctl messages discard t)");
  Expect(recover, "stored 1 message");
  Sh("if grep discard_revision m; then false; fi");
  Sh("registryctl messages discard t");
  Expect("registryctl import m --add-messages", "make a new file");
  Expect(recover, "stored 1 message");
  Expect("registryctl import m --add-messages", "skipped 1 message");
  Expect(recover, "messages exported: 0");
  EXPECT_EQ(Number("registryctl messages list t", "pending"), "1");
}

TEST_F(PastTest, LargeOutputLeavesTheNodeItsSpace) {
  Sh(R"sh(registryctl create t --kind=unique
          printf '{"registry":"t","key":"%s","record":"%060000d"}\n' $(seq 40) |
            registryctl import -)sh");
  const std::string point =
      " --from=c --revision=" + Number("registryctl registries", "revision");
  // No disk has room for three snapshots of the size of this sparse file.
  Sh(R"(registryctl records delete t --all
        past copy c --from=n1; rm c/PAST-COPY.txt
        truncate -s 15T c/snapshots/snapshot-00000000000099999999)");
  Expect("past plan t --all p" + point, "write to another disk", 2);
  Expect("past export t --out=p" + point, "write to another disk", 2);
  Sh("test ! -e p; past plan t 1 p" + point);
}

TEST_F(PastTest, AReadErrorMakesTheCopyIncomplete) {
  Sh(R"(registryctl create t --kind=unique; past copy c --from=n1
        head -c 20 c/wal/000000000001.wal.old >c/wal/000000000099.wal.old)");
  Expect("past copy d --from=c", "; copied nothing of this file", 1);
  Expect("past copy e --from=c --output=json", R"("unreadable":["c/wal/)", 1);
}

TEST_F(PastTest, ACopyIsPrivateAndReadableButNoNode) {
  Sh("registryctl create t --kind=unique; registryctl records put t a one");
  Expect("umask 0; past copy c --from=n1 --output=json",
         R"("expired":"nothing")");
  EXPECT_EQ(Sh("find c -perm /077"), "");
  EXPECT_EQ(Sh("past keys t --from=c 2>&1 | grep -c -e ^a$ -e warning"), "1\n");
  Expect("mkdir d; past copy d/ --from=c", "\ncommitted ");
  Expect("past copy c --from=n1", "c is not empty", 2);
  Expect("past copy n1/c --from=n1", "belongs to --from", 2);
  Expect("past copy no/c --from=n1", "No such file", 2);
  Expect("past copy e --from=c/identity", "not a data directory", 2);
  Expect("ulimit -f 1; past copy e --from=n1", "too large; nothing was saved",
         2);
  Sh("test ! -e e; test ! -e n1/c");
  Expect("rm d/identity; past range --from=d", "did not finish", 2);
}

TEST_F(PastTest, ACorruptEndIsAGap) {
  Sh("registryctl create t --kind=unique; registryctl records put t a Victim");
  EXPECT_EQ(Sh("past keys t --from=n1"), "a\n");
  Sh("cp -a n1 c; LC_ALL=C sed -i s/Victim/victim/ c/wal/*.wal");
  Expect("past keys t --from=c", "ends in a gap", 1);
  Expect("past range --from=c", "\ngap ");
  Expect("past copy d --from=c", "\ngap ");
}

TEST_F(PastTest, ExpiryDuringAReadGivesAdvice) {
  // The full pipe stops the reader in the first segment.
  Expect(R"sh(registryctl create t --kind=unique
            for i in 1 2 3 4; do
              registryctl records put t a $(printf %060000d $i)
            done
            printf '{"registry":"t","key":"%s","record":"%060000d"}\n' $(seq 600) |
              registryctl import -
            past copy c --from=n1
            { past versions t a --from=c --output=json || echo "code $?"; } |
              { head -c1; rm c/wal/*; cat; } | tail -n2)sh",
         "a higher past_mib to keep more\"}\ncode 1");
}

TEST_F(PastTest, AcceptsTimesAsPeopleTypeThem) {
  Sh("registryctl backup b");
  const std::string at =
      "export TZ=Europe/Berlin; past export t --from=b --at=";
  Expect(at + "yesterday", "is not a time", 2);
  Expect("past keys t --from=b --until=0930", "with a colon", 2);
  Expect(at + "'2020-02-30 10:00'", "is not a time", 2);
  Expect(at + "'0:00:01.5' --ago=1h", "only one of", 2);
  Expect("TZ=Europe/Berln registryctl past export t --from=b --at=9:00",
         "not a known time zone", 2);
  Expect("TZ=UTC registryctl past export t --from=b --at=2020-07-01",
         "state at 2020-07-01T00:00:00", 1);
  const std::string ago = "past export t --from=b --ago=";
  for (const char* age : {"1h30m", "1.5h", "2d", "1d12h", "90min"}) {
    Expect(ago + age, "before the oldest", 1);
  }
  for (const char* age : {"5", "-1h", "d", "inf"}) {
    Expect(ago + age, "not a duration", 2);
  }
  TEST_NEEDS(std::filesystem::exists("/usr/share/zoneinfo/Europe/Berlin"),
             "the time zone database");
  for (const char* time :
       {"2020-07-01t07:05:00z", "'2020-07-01 9:05'", "' 2020-07-01 07:05 UTC '",
        "2020-07-01T03:05:00,0-0400"}) {
    Expect(at + time, "state at 2020-07-01T09:05:00.000+02:00", 1);
  }
  Expect(at + "2020-10-25T02:30", "02:30:00+02:00 or 2020-10-25T02:30:00+01",
         2);
  Expect(at + "2020-03-29T02:30", "was skipped", 2);
}

TEST_F(PastTest, ReadsRecordings) {
  Expect("past range --from=$(ls $data/traces/failover/1.4/n1*killed*)",
         "unknown after entry 1");
  Expect("past keys s --deleted --from=$(ls $data/traces/failover/1.5/n2*)",
         "keys found: 6");
  for (const char* release : {"1.2", "1.3", "1.4", "1.5"}) {
    const std::string from =
        absl::StrCat(" --from=$(ls $data/traces/failover/", release, "/n3*)");
    Sh("past backup b" + from + " --revision=" +
       Number("past range" + from, "last") + "; grep -q before2 b");
  }
}

TEST_F(PastTest, EverySubcommandHasHelpAndCompletion) {
  EXPECT_EQ(Sh(R"(for word in $(registryctl completion words past ''); do
                    past $word --help >help
                    test $(wc -L <help) -le 100
                    grep -c "^Usage: registryctl past $word" help
                  done)"),
            "1\n1\n1\n1\n1\n1\n1\n1\n1\n");
  Expect("registryctl completion words past keys --", "--program\n");
  Expect("registryctl --output=json past --from n1 range", "\"limit\"");
}

}  // namespace
}  // namespace raregistry::tools
