#include <string>

#include "gtest/gtest.h"
#include "registry/meters/call_source.h"
#include "registry/top/summary_fixture.h"

namespace raregistry::registry {
namespace {

class HostChecksTest : public TopSummaryTest {
 protected:
  static void Fail(top::FailingCalls* calls, Error error, const char* text) {
    calls->set_registry("carts");
    calls->set_method("Add");
    calls->set_calls(200);
    calls->set_failed(150);
    calls->set_millis(10'000);
    calls->set_error(static_cast<uint32_t>(error));
    calls->set_error_text(text);
  }
  top::CallerReport* AddCaller(size_t node, uint64_t id, const char* text) {
    top::CallerReport* caller = reports[node].add_callers();
    caller->set_id(id);
    caller->set_name("shop@h" + std::to_string(id));
    Fail(caller->add_failing(), Error::kUnavailable, text);
    return caller;
  }
  top::KeyLoad* AddJob(const char* name) {
    top::KeyLoad* job = load->add_keys();
    job->set_key(name);
    job->set_method("Mail");
    job->set_calls_per_second(0.2F);
    job->set_handler_micros(3'000'000);
    job->set_caller_session(CallSource{CallSource::Kind::kMessages}.ToWire());
    return job;
  }
};

TEST_F(HostChecksTest, AHostReportsAHandlerThatKeepsThrowing) {
  load->set_uptime_micros(7'000'000);
  load->set_failed_per_second(15);
  host->set_age_micros(1'000'000);
  Expect("");
  EXPECT_TRUE(JsonHas(R"("failed_per_second":15,"age_us":8000000)"));
  Fail(load->add_failing(), Error::kInvalid, "no stock");
  Expect(
      "calls_failing: 75% of the calls to carts (Add) keep failing on bank@h1; "
      "the commonest error is invalid: no stock.");
  AddCaller(1, 4, "no stock");
  EXPECT_TRUE(JsonHas("from shop@h4 to carts (Add) keep failing on bank@h1;"));
  EXPECT_EQ(Summary().warnings.size(), 1U);
}

TEST_F(HostChecksTest, TheCallersOfATypeShareOneWarning) {
  AddCaller(0, 1, "rare");
  AddCaller(1, 2, "cut off");
  AddCaller(2, 3, "cut off");
  Expect(
      "calls_failing: 75% of the calls from shop@h2 to carts (Add) keep "
      "failing, as do those of 2 other programs; the commonest error is "
      "unavailable: cut off.");
  EXPECT_TRUE(JsonHas(
      R"x({"caller":"shop@h1","target":"carts (Add)","failed_per_second":15,)x"
      R"("error":"unavailable: rare"})"));
}

TEST_F(HostChecksTest, ACallersNewestReportWinsWithinItsAccount) {
  AddCaller(0, 1, "cut off")->set_age_micros(3'000'000);
  top::CallerReport* newer = AddCaller(1, 1, "");
  newer->clear_failing();
  Expect("");
  newer->set_account("other");
  EXPECT_TRUE(Warnings().starts_with("calls_failing"));
}

TEST_F(HostChecksTest, BriefRefusalsAreHealthy) {
  load->set_refused_per_second(30);
  load->set_refusals(top::HostReport::BRIEF);
  Expect("");
  load->set_refusals(top::HostReport::LASTING);
  Expect("host_full: The host bank@h1 of carts refuses 30 calls/s.");
}

TEST_F(HostChecksTest, SlowJobsMatterOnlyIfWorkWaits) {
  top::KeyLoad* first = AddJob("j1");
  top::KeyLoad* second = AddJob("j2");
  Expect("");
  EXPECT_TRUE(JsonHas(R"("keys":[{"type":"carts","key":"a17")"));
  first->set_wait_micros(2'000'000);
  EXPECT_TRUE(Warnings().starts_with("slow_handler"));
  first->set_message_wait_micros(9'000'000);
  second->set_message_wait_micros(9'000'000);
  Expect(
      "slow_handler: The handler Mail of carts/j1 on bank@h1 takes 3000ms, and "
      "is slow for other keys too; messages wait 9s.");
}

TEST_F(HostChecksTest, ALongMethodMattersOnlyIfCallsSuffer) {
  const auto warns = [&] { return Warnings().starts_with("slow_handler"); };
  key->set_calls_per_second(0.2F);
  key->set_handler_micros(2'000'000);
  EXPECT_TRUE(Notices().starts_with("long_handler"));
  Expect("");
  key->set_calls_per_second(0.4F);
  EXPECT_TRUE(warns());
  key->set_calls_per_second(0.2F);
  key->set_wait_micros(250'000);
  EXPECT_TRUE(warns());
  key->set_wait_micros(0);
  top::CallerReport* caller = AddCaller(0, 1, "timeout");
  EXPECT_TRUE(warns());
  caller->mutable_failing(0)->set_registry("other");
  EXPECT_FALSE(warns());
}

TEST_F(HostChecksTest, AJobHangsIfMessagesWaitOrAfterFiveMinutes) {
  top::KeyLoad* job = AddJob("j1");
  job->set_hung_micros(299'000'000);
  EXPECT_TRUE(Warnings().starts_with("hung_handler"));  // The wait is unknown.
  job->set_message_wait_micros(1);
  Expect("");
  EXPECT_TRUE(JsonHas(R"("keys":[{"type":"carts","key":"a17")"));
  job->set_message_wait_micros(5'000'000);
  EXPECT_TRUE(Warnings().starts_with("hung_handler"));
  job->set_message_wait_micros(1);
  job->set_hung_micros(300'000'000);
  EXPECT_TRUE(Warnings().starts_with("hung_handler"));
}

TEST_F(HostChecksTest, ADeniedProgramDoesNotHideTheErrorOfOthers) {
  AddCaller(0, 1, "cut off");
  top::FailingCalls* denied = AddCaller(0, 2, "")->mutable_failing(0);
  Fail(denied, Error::kPermissionDenied, "");
  denied->set_millis(100);
  ASSERT_EQ(Summary().warnings.size(), 2U);
  EXPECT_TRUE(Warnings().ends_with("unavailable: cut off."));
}

TEST_F(HostChecksTest, AHostsLoadIsThatOfItsMainCaller) {
  client->set_name(host->name());
  load->set_calls_per_second(40'000);
  EXPECT_TRUE(JsonHas("from many callers to the host"));
  load->set_caller("cron@h5");
  EXPECT_TRUE(JsonHas("Most calls come from cron@h5 to the host"));
}

TEST_F(HostChecksTest, AHostlessTypeOfRelease18IsNoHost) {
  leader.add_hostless_types("blobs");
  const std::string warnings = Warnings();
  EXPECT_TRUE(warnings.starts_with("no_host"));
  leader.add_hosts()->set_type("blobs");
  Expect(warnings);
  EXPECT_FALSE(JsonHas(R"("host":"","type":"blobs")"));
}

TEST_F(HostChecksTest, AHungServerIsNamedWithItsProgram) {
  top::CallerReport* program = reports[0].add_callers();
  program->set_name("cron@h2");
  top::HungServer* hung = program->add_hung();
  hung->set_registry("jobs");
  hung->set_key("boss");
  hung->set_micros(7'000'000);
  Expect(
      "hung_handler: The code of the server jobs/boss in cron@h2 has not "
      "returned for 7s.");
}

}  // namespace
}  // namespace raregistry::registry
