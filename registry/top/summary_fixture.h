// The fixture for tests of the checks.
#ifndef RAREGISTRY_REGISTRY_TOP_SUMMARY_FIXTURE_H_
#define RAREGISTRY_REGISTRY_TOP_SUMMARY_FIXTURE_H_

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "gtest/gtest.h"
#include "raregistry/registry/meters/top.pb.h"
#include "registry/top/summary.h"

namespace raregistry::registry {

// Starts as a busy, healthy cluster, in which one client and one key dominate.
class TopSummaryTest : public testing::Test {
 protected:
  TopSummaryTest() {
    for (uint8_t slot = 1; slot <= 3; ++slot) {
      members.push_back({{.node = {slot, 1}, .client_address = "somewhere:1"},
                         StatusReply{.node = {slot, 1}, .leader = {1, 1}}});
      SetSync(slot - 1, 5'000);
      if (slot == 1) continue;
      leader.add_peers()->set_node(slot);
      SetTrip(slot - 2, 300);
    }
    for (MemberReport& one : members) {
      for (const MemberReport& listed : members) {
        one.status->members.push_back(listed.member);
      }
    }
    leader.set_requests_per_second(50'000);
    client->set_name("scan@h6");
    client->set_account("batch");
    client->set_requests_per_second(49'000);
    host->set_type("carts");
    host->set_session(7);
    host->set_name("bank@h1");
    load->set_calls_per_second(1'000);
    key->set_key("a17");
    key->set_method("Add");
    key->set_caller("shop@h4");
    key->set_calls_per_second(900);
    key->set_handler_micros(20);
    leader.add_registries()->set_name("blobs");
    leader.mutable_registries(0)->set_record_bytes(600 << 20);
  }

  void SetSync(size_t node, uint64_t micros) {
    reports[node].mutable_sync()->set_mean_micros(micros);
  }
  void SetTrip(int peer, uint64_t micros) {
    leader.mutable_peers(peer)->set_round_trip_micros(micros);
  }
  void RefuseForLoad() {
    leader.set_refused_per_second(70);
    leader.add_failing()->set_cause(top::FailingRequests::OVERLOAD);
  }
  TopSummary Summary() {
    for (size_t i = 0; i < members.size(); ++i) {
      if (members[i].status) {
        members[i].status->top = reports[i].SerializeAsString();
      }
    }
    return SummarizeTop(members);
  }
  static std::string Joined(const std::vector<TopWarning>& findings) {
    std::string all;
    for (const TopWarning& one : findings) {
      all += std::string(one.kind()) + ": " + one.text;
    }
    return all;
  }
  std::string Warnings() { return Joined(Summary().warnings); }
  std::string Notices() { return Joined(Summary().notices); }
  bool JsonHas(std::string_view part) {
    JsonWriter json;
    WriteTop(Summary(), &json);
    return json.Take().find(part) != std::string::npos;
  }
  // The warnings must remain without `cluster`, but the names must not.
  void Expect(const std::string& warnings) {
    EXPECT_EQ(Warnings(), warnings);
    const size_t count = Summary().warnings.size();
    leader.set_redacted(true);
    EXPECT_EQ(Summary().warnings.size(), count);
    for (const char* name :
         {"@", "batch", "carts", "a17", "Add", "blobs", "somewhere", "10.0"}) {
      EXPECT_FALSE(JsonHas(name)) << name;
    }
    leader.set_redacted(false);
  }

  std::vector<MemberReport> members;
  std::array<top::NodeReport, 3> reports;
  top::NodeReport& leader = reports[0];
  top::ClientLoad* client = leader.add_clients();
  top::Host* host = leader.add_hosts();
  top::HostReport* load = host->mutable_report();
  top::KeyLoad* key = load->add_keys();
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_SUMMARY_FIXTURE_H_
