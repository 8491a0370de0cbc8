// Each rule for records over HTTP rejects a history that violates it.
#include <cstdint>
#include <string>

#include "gtest/gtest.h"
#include "sim/workloads/http/record_rules.h"

namespace raregistry::sim {
namespace {

class HttpRecordRulesTest : public testing::Test {
 protected:
  HttpConnection Ask(const std::string& method, const std::string& path,
                     const std::string& body = "") {
    const HttpConnection connection(++connections_);
    rules_.OnRequest(connection, {.method = method, .body = body},
                     *registry::ParseTarget("/v1/records/checkpoints" + path));
    return connection;
  }
  HttpConnection Save(uint64_t sequence) {
    return Ask("PUT", "/k?token=7&sequence=" + std::to_string(sequence), "v");
  }
  void Commit(uint64_t sequence, uint64_t holder_token = 7) {
    rules_.OnCommit(++revision_, {"k", "v", 7, sequence}, holder_token);
  }
  std::string Violated() const {
    return violations_.empty() ? "" : violations_.list()[0].checker;
  }

  Violations violations_;
  HttpRecordRules rules_{&violations_};
  uint64_t connections_ = 0;
  uint64_t revision_ = 10;
};

TEST_F(HttpRecordRulesTest, RejectsASaveByAReplacedHolder) {
  Save(1);
  Commit(1, /*holder_token=*/8);
  EXPECT_EQ(Violated(), "save_is_fenced");
}

TEST_F(HttpRecordRulesTest, RejectsALateSave) {
  Save(1);
  Save(2);
  Commit(2);
  EXPECT_EQ(Violated(), "");
  Commit(1);
  EXPECT_EQ(Violated(), "saves_in_order");
}

TEST_F(HttpRecordRulesTest, RejectsAnAcknowledgementWithoutACommit) {
  rules_.OnResponse(Save(1), {.body = R"({"revision":11})"});
  EXPECT_EQ(Violated(), "save_is_committed");
}

TEST_F(HttpRecordRulesTest, RejectsACommitAfterARefusal) {
  rules_.OnResponse(Save(1), {.status = 503});
  Commit(1);
  EXPECT_EQ(Violated(), "save_is_requested");
}

TEST_F(HttpRecordRulesTest, RejectsARefusalAfterACommit) {
  const HttpConnection save = Save(1);
  Commit(1);
  rules_.OnResponse(save, {.status = 409});
  EXPECT_EQ(Violated(), "save_is_requested");
}

TEST_F(HttpRecordRulesTest, RejectsAStaleRead) {
  const registry::HttpResponse first{
      .body = R"({"key":"k","value":"v","modified":11})"};
  Save(1);
  Save(2);
  Commit(1);
  const HttpConnection concurrent = Ask("GET", "/k");
  Commit(2);
  rules_.OnResponse(concurrent, first);
  EXPECT_EQ(Violated(), "");
  rules_.OnResponse(Ask("GET", "/k"), first);
  EXPECT_EQ(Violated(), "record_is_current");
}

TEST_F(HttpRecordRulesTest, RejectsAListThatOmitsARecord) {
  Save(1);
  Commit(1);
  rules_.OnResponse(Ask("GET", ""), {.body = R"({"records":[]})"});
  EXPECT_EQ(Violated(), "record_is_current");
}

}  // namespace
}  // namespace raregistry::sim
