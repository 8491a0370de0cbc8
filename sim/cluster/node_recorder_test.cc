#include "sim/cluster/node_recorder.h"

#include <cstdint>
#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace raregistry::sim {
namespace {

TEST(NodeRecorderTest, TheEndOfATurnCountsOnlyIfItLeftARecord) {
  constexpr size_t kBytes = registry::kRecorderBytesMin;
  for (const bool left_record : {false, true}) {
    std::vector<uint64_t> memory(kBytes / sizeof(uint64_t));
    raft::StateDigest state{.low = 1};
    NodeRecorder recorder({reinterpret_cast<char*>(memory.data()), kBytes},
                          [&state] { return state; });
    recorder.Append("header");
    recorder.AppendCheckpoint(raft::Time(1), "checkpoint");
    recorder.BeforeTurnEnd();
    state.low = 2;
    if (left_record) recorder.Append("send");
    recorder.Append(std::string(kBytes, 'x'));
    state.low = 3;
    recorder.NoteEnd();
    EXPECT_EQ(recorder.end().low, left_record ? 2U : 1U);
  }
}

}  // namespace
}  // namespace raregistry::sim
