#include "registry/text/plain_detail.h"

#include <string>
#include <string_view>

#include "gtest/gtest.h"
#include "registry/protocol/accounts.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {
namespace {

TEST(PlainDetailTest, TheErrorDecidesWhatAWordMeans) {
  EXPECT_EQ(PlainDetail(Error::kNotFound, "key"), "the name is not registered");
  EXPECT_EQ(PlainDetail(Error::kTooLarge, "key"), "the key is too long");
  EXPECT_EQ(PlainDetail(Error::kUnavailable, "key"), "key");
}

TEST(PlainDetailTest, AWordIsRewordedOnlyIfItIsTheWholeDetail) {
  EXPECT_EQ(PlainDetail(Error::kNotFound, "key a"), "key a");
  EXPECT_EQ(PlainDetail(Error::kNotFound, "a key"), "a key");
}

TEST(PlainDetailTest, ExplainsSomeErrorsThatHaveNoDetail) {
  EXPECT_EQ(PlainDetail(Error::kNotOwner, ""),
            "another process holds the name");
  EXPECT_EQ(PlainDetail(Error::kNotOwner, "new"), "new");
  EXPECT_EQ(PlainDetail(Error::kUnavailable, ""), "");
}

TEST(PlainDetailTest, RewordsEachPhraseAndKeepsAddressesAndNumbers) {
  EXPECT_EQ(PlainDetail(Error::kUnavailable,
                        "no answer before the deadline; last seen: no "
                        "connection to a:1; before that: b:2 knows no leader"),
            "the request timed out; last error: cannot connect to a:1; earlier "
            "error: b:2 does not know of a leader");
  EXPECT_EQ(PlainDetail(Error::kInvalid, "at most 7 vote and 9 learn"),
            "at most 7 voters and 9 learners are allowed");
}

TEST(PlainDetailTest, KeepsTheTextThatAServerSent) {
  EXPECT_EQ(
      PlainDetail(Error::kInvalid, "its server failed: no connection to db"),
      "the server failed: no connection to db");
}

TEST(PlainDetailTest, ExplainsTheRefusalsOfMessagesAndPatches) {
  EXPECT_EQ(PlainDetail(Error::kNotFound, "type no connection to x"),
            "no program has ever hosted the actor type no connection to x");
  EXPECT_NE(PlainDetail(Error::kNotFound, kTypeNotHosted), kTypeNotHosted);
  for (const std::string_view detail :
       {kMessageGone, kTypeHasHosts, std::string_view("messages"),
        std::string_view("base")}) {
    EXPECT_NE(PlainDetail(Error::kConflict, detail), detail);
  }
  EXPECT_EQ(PlainDetail(Error::kInvalid, "patch"),
            "the patch does not fit the record");
}

TEST(PlainDetailTest, KeepsTheKeyOfABacklog) {
  const std::string where =
      "; the backlog is at the actor x knows no leader of the type t";
  for (const char* cause : {"that began at one type fill the memory",
                            "wait for an actor of the type t"}) {
    const std::string detail = std::string(kTooManyMessages) + cause + where;
    for (const Error error : {Error::kNoSpace, Error::kOutcomeUnknown}) {
      EXPECT_TRUE(PlainDetail(error, detail).ends_with(where)) << detail;
    }
  }
}

TEST(PlainDetailTest, AKnownShortageReplacesTheTwoPossibleCauses) {
  const auto plain = [](std::string_view original, Shortage shortage) {
    std::string detail(original);
    AppendShortage(shortage, &detail);
    return PlainDetail(Error::kNoSpace, detail);
  };
  EXPECT_EQ(plain(kDiskFull, Shortage::kDisk),
            "the leader's disk is full, or those of too many followers");
  EXPECT_EQ(plain(kDiskOrMemoryFull, Shortage::kMemory),
            "a member has reached its memory limit");
  EXPECT_EQ(plain("cannot save", Shortage::kDisk),
            "cannot save; the leader's disk is full, or those of too many "
            "followers");
  EXPECT_EQ(
      plain(kDiskFull, Shortage::kUnknown),
      "the leader's disk is full, or a member has reached its memory limit");
}

TEST(PlainDetailTest, ADeniedCallNamesAllPermissionsThatItNeeds) {
  EXPECT_EQ(DenialOfCall("needs read:s:k, has read:s:x", /*to_actor=*/false),
            "needs call:s:k, has read:s:x");
  EXPECT_EQ(DenialOfCall("needs call:T:k, has read:T", /*to_actor=*/true),
            "needs call:T:k (besides call:T.hosts), has read:T");
  EXPECT_EQ(DenialOfCall("without a secret: needs read:T.hosts, has nothing",
                         /*to_actor=*/true),
            "without a secret: needs call:T.hosts (besides call:T), has "
            "nothing");
  for (const char* other : {"", "needs write:T, has call:T",
                            "cannot save: needs call:U, has write:T"}) {
    EXPECT_EQ(DenialOfCall(other, /*to_actor=*/true), other);
  }
}

TEST(PlainDetailTest, MatchesTheConstantsOfTheProtocol) {
  for (const std::string_view detail :
       {kWithoutSecret, kNeedsAccount, kNoReadIndex, kTooManyRequests,
        kTooManySessions}) {
    EXPECT_NE(PlainDetail(Error::kUnavailable, detail), detail);
  }
  EXPECT_NE(PlainDetail(Error::kNoSpace, kDiskFull), kDiskFull);
}

}  // namespace
}  // namespace raregistry::registry
