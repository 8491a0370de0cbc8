// Configuration files as people write them.
#include "net/config/config_file.h"

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "net/config/own_node.h"
#include "net/config/settings.h"
#include "net/server/posix_vfs.h"
#include "raft/storage/storage.h"

namespace raregistry::net {
namespace {

using testing::HasSubstr;

class ConfigFileTest : public testing::Test {
 protected:
  ConfigFileTest() { std::filesystem::create_directories(folder_); }
  ~ConfigFileTest() override { std::filesystem::remove_all(folder_); }

  std::string Write(const std::string& text) {
    std::ofstream(path_, std::ios::binary | std::ios::trunc) << text;
    return path_;
  }
  // Parses `text`, and stores any error message in `error_`.
  RegistrydConfig Read(const std::string& text) {
    RegistrydConfig config;
    Flags flags;
    DeclareKeys(&config, &flags);
    const auto read = ReadConfigFile(Write(text), flags);
    error_ = std::string{read.status().message()};
    if (read.ok()) KeepWhatWasFormatted(*read, &config);
    return config;
  }

  const std::string folder_ =
      testing::TempDir() +
      testing::UnitTest::GetInstance()->current_test_info()->name();
  const std::string path_ = folder_ + "/registryd.conf";
  std::string error_;
};

TEST_F(ConfigFileTest, WhatPeopleWriteIsTheSameAsCleanInput) {
  const std::string clean =
      "data_dir = /nowhere/x\n"
      "node = 2\n"
      "cluster = 2=b:1/b:2,1=a:1/a:2\n"
      "election_ms = 400\n";
  const RegistrydConfig wanted = Read(clean);
  EXPECT_EQ(error_, "");
  EXPECT_EQ(wanted.data_dir, "/nowhere/x");
  const std::vector<std::string> same = {
      "data_dir = \"/nowhere/x\"  # data\n"
      "node = '2'\n"
      "cluster = \"2=b:1/b:2, 1=a:1/a:2\" # all\n"
      "election_ms = 400\t# twice the usual\n",
      "# old Mac\rdata_dir=/nowhere/x\rnode=2\r"
      "cluster=2=b:1/b:2,1=a:1/a:2\relection_ms=400\r",
      "\xef\xbb\xbf"
      "data_dir=/nowhere/x\r\n\r\n# node = 7\r\n\tnode\t=\t2\t\r\n"
      "cluster = '2=b:1/b:2,1=a:1/a:2'# all\r\nelection_ms = \"400\"",
  };
  for (const std::string& text : same) {
    EXPECT_EQ(Read(text), wanted) << text;
    EXPECT_EQ(error_, "") << text;
  }
}

TEST_F(ConfigFileTest, AnySpellingOfAnIpv6AddressIdentifiesTheNode) {
  const RegistrydConfig config =
      Read("cluster = 1=[fd00::0001]:1/a:2,2=[FD00:0:0:0:0:0:0:2]:1/b:2");
  EXPECT_THAT(OwnNodes(config.cluster, {"fd00::1"}),
              testing::ElementsAre(raft::NodeId{1, 1}));
  EXPECT_THAT(OwnNodes(config.cluster, {"fd00::2"}),
              testing::ElementsAre(raft::NodeId{2, 1}));
}

TEST_F(ConfigFileTest, WhatWasPlainStaysAsItIs) {
  const RegistrydConfig config = Read(
      "data_dir = /nowhere/my disk#1/it's \"x\"\n"
      "cluster_token = a = b: 'c' #d\n"
      "record =\n");
  EXPECT_EQ(error_, "");
  EXPECT_EQ(config.data_dir, "/nowhere/my disk#1/it's \"x\"");
  EXPECT_EQ(config.record, "");
  // A token is any text, and may well begin like that.
  EXPECT_EQ(Read("cluster_token = 'xK/+2\n").cluster_token, "'xK/+2");
  EXPECT_EQ(Read("cluster_token = \"a\" b\n").cluster_token, "\"a\" b");
}

TEST_F(ConfigFileTest, WhatCannotBeMeantIsRefusedWithItsCause) {
  const std::vector<std::pair<std::string, std::string>> wrong_and_said = {
      {"", "is empty"},
      {" \r\n\n", "is empty"},
      {std::string("\xff\xfen\0o\0", 6), "UTF-16"},
      {std::string("n\0o\0", 4), "UTF-16"},
      {"node = 1\ndata_dir: /x\n",
       ":2: expected `key = value`; write data_dir"},
      {"cluster: 1=a:1/a:2\n", "write cluster = "},
      {"data_dir /x\n", "write data_dir = "},
      {"; a comment\n", "a comment that begins with #"},
      {"[server]\n", "expected `key = value`"},
      {"DATA-DIR = /x\n", "did you mean data_dir?"},
      {"--data_dir=/x\n", "did you mean data_dir?"},
      {"data_dir = \"/x\n", "quote is not closed"},
      {"data_dir = \"/x\" /y\n", "\"/y\" after the closing quote"},
      {"data_dir = ~/x\n", "full path"},
      {"data_dir = $HOME/x\n", "full path"},
      {"data_dir = /nowhere/x;\n", "ends with a semicolon or comma"},
      {"record = \xe2\x80\x9c/x\xe2\x80\x9d\n", "typographic"},
      {"\ndata_dir = /x\rnode = 1\r", "replace it with a newline"},
      {"node = 1\nnode = 1\n", "given twice"},
  };
  for (const auto& [wrong, said] : wrong_and_said) {
    Read(wrong);
    EXPECT_THAT(error_, HasSubstr(said)) << wrong;
    EXPECT_THAT(error_, HasSubstr(path_)) << wrong;
  }
}

TEST_F(ConfigFileTest, WhatCannotBeReadIsNamed) {
  RegistrydConfig config;
  Flags flags;
  DeclareKeys(&config, &flags);
  const auto said = [&](const std::string& path) {
    return std::string{ReadConfigFile(path, flags).status().message()};
  };
  EXPECT_THAT(said(folder_), HasSubstr("it is a directory"));
  EXPECT_THAT(said(folder_ + "/no"), HasSubstr("No such file"));
  EXPECT_THAT(said(""), HasSubstr("--config is empty"));
  EXPECT_THAT(said("/dev/zero"), HasSubstr("too large"));
}

// The quotes were part of the cluster's identity, and of the directory's name.
TEST_F(ConfigFileTest, ADirectoryFormattedWithTheQuotesStillWorks) {
  const std::string literal = folder_ + "/n1 # first";
  const std::string text = "data_dir = " + literal +
                           "\n"
                           "cluster_token = \"blue\"  # ours\n";
  EXPECT_EQ(Read(text).data_dir, folder_ + "/n1");
  EXPECT_EQ(Read(text).cluster_token, "blue");
  PosixVfs vfs;
  ASSERT_TRUE(raft::storage::Format(
                  &vfs, literal,
                  {.cluster = ClusterIdOf("\"blue\"  # ours"), .node = {1, 1}})
                  .ok());
  const RegistrydConfig config = Read(text);
  EXPECT_EQ(config.data_dir, literal);
  EXPECT_EQ(config.cluster_token, "\"blue\"  # ours");
}

TEST_F(ConfigFileTest, PastMibIsALimitOnlyIfItWasGiven) {
  EXPECT_EQ(Read(EffectiveConfig({})).past_mib, std::nullopt);
  for (const int mib : {0, 256}) {
    const auto config = Read("past_mib = " + std::to_string(mib) + "\n");
    EXPECT_EQ(Read(EffectiveConfig(config)).past_mib, mib);
  }
}

TEST_F(ConfigFileTest, WhatIsPrintedReadsTheSame) {
  for (const std::string value :
       {"plain", "\"blue\"", "'blue' # ours", " spaces ", "#1", "a#1", "'x"}) {
    RegistrydConfig config;
    config.cluster_token = value;
    EXPECT_EQ(Read(EffectiveConfig(config)), config) << value;
    EXPECT_EQ(error_, "");
  }
}

}  // namespace
}  // namespace raregistry::net
