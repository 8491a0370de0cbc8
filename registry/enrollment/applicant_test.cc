#include "registry/enrollment/applicant.h"

#include <string>
#include <string_view>

#include "gtest/gtest.h"
#include "raft/wire/codec.h"

namespace raregistry::registry {
namespace {

class CountingTransport : public Transport {
 public:
  ConnectionId Connect(const std::string&) override { return ++last; }
  size_t Send(ConnectionId, std::string) override { return 0; }
  void Close(ConnectionId) override {}

  ConnectionId last;
};

TEST(ApplicantTest, ABrokenResponseDoesNotAffectTheNextConnection) {
  raft::Hello hello{.cluster = raft::ClusterId(5), .node = {2, 1}};
  hello.introduction.stage = raft::Stage::kMember;
  std::string payload;
  raft::EncodeHello(hello, &payload);
  std::string frame;
  raft::AppendFrame(raft::FrameType::kHello, payload, &frame);
  for (size_t cut = 1; cut <= frame.size(); ++cut) {
    CountingTransport transport;
    Applicant applicant({.token = hello.cluster,
                         .self = {.slot = 1},
                         .listed = {{.node = {1, 1}}, {.node = {2, 1}}}},
                        &transport);
    raft::Time now;
    const auto respond = [&](std::string_view bytes) {
      now = now + Applicant::kResponseTimeout;
      applicant.OnTime(now);
      applicant.OnTurnEnd({}, {});
      applicant.OnOpened(transport.last);
      applicant.OnBytes(transport.last, bytes);
      applicant.OnClosed(transport.last);
    };
    respond(cut < frame.size() ? frame.substr(0, cut) : std::string(99, 'x'));
    ASSERT_FALSE(applicant.wait().cluster_exists);
    respond(frame);
    ASSERT_TRUE(applicant.wait().cluster_exists) << cut;
  }
}

}  // namespace
}  // namespace raregistry::registry
