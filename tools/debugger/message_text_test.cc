// The text that a story shows for an operation.
#include "tools/debugger/message_text.h"

#include "gtest/gtest.h"

namespace raregistry::tools {
namespace {

TEST(WordsTest, AnActForShowsItsGuards) {
  registry::ActFor act{.what = registry::Claim{"locks", "job", "", 7}};
  EXPECT_EQ(Words(registry::Operation(act)),
            "for an HTTP client: Claim locks/job");
  act.fenced = true;
  act.kind = registry::RegistryKind::kUnique;
  EXPECT_EQ(Words(registry::Operation(act)),
            "for an HTTP client: Claim locks/job, fenced process 7, if the "
            "registry is unique");
  act.what = registry::EndProcess{7};
  act.kind.reset();
  EXPECT_EQ(Words(registry::Operation(act)),
            "for an HTTP client: EndProcess, fenced process 7");
}

}  // namespace
}  // namespace raregistry::tools
