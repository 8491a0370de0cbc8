#include <cstdint>
#include <map>

#include "gtest/gtest.h"
#include "registry/scheduling/fair_queue.h"
#include "registry/scheduling/turn_budget.h"

namespace raregistry::registry {
namespace {

TEST(TurnBudget, EveryJobHasItsOwnShareInEveryTurn) {
  TurnBudget budget(8'000);
  budget.Spend(Job::kApply, 999);
  EXPECT_TRUE(budget.Has(Job::kApply));
  budget.Spend(Job::kApply, 1'000'000);
  EXPECT_FALSE(budget.Has(Job::kApply));
  EXPECT_EQ(budget.Left(Job::kReads), 1'000u);
  budget.EndTurn();
  EXPECT_EQ(budget.Left(Job::kApply), 1'000u);
}

TEST(TurnBudget, BackgroundJobsKeepPaceWithTheOthers) {
  TurnBudget budget(8'000);
  EXPECT_EQ(budget.Left(Job::kFreeing), 250u);
  budget.Spend(Job::kApply, 600);
  EXPECT_EQ(budget.Left(Job::kFreeing), 600u);
  budget.Spend(Job::kReads, 600);
  EXPECT_EQ(budget.Left(Job::kFreeing), 1'000u);
  EXPECT_TRUE(TurnBudget(1).Has(Job::kFreeing));
}

TEST(TurnBudget, NamesTheClientThatCausedMostOfTheWork) {
  TurnBudget budget;
  for (uint64_t other = 2; other < 50; ++other) {
    budget.Spend(Job::kReads, 11, {ConnectionId(1), {}, "List"});
    budget.Spend(Job::kReads, 10, {ConnectionId(other), {}, "Lookup"});
  }
  budget.EndTurn();
  EXPECT_EQ(budget.last_turn().cause.connection, ConnectionId(1));
  EXPECT_EQ(budget.last_turn().cause.operation, "List");
}

TEST(FairQueue, ACheapItemDoesNotWaitForABurst) {
  FairQueue<int> queue;
  for (uint64_t i = 1; i <= 500; ++i) queue.Push(ConnectionId(i), 0, 100'000);
  while (queue.ready()) {
    queue.Push(ConnectionId(999), 1, 100);
    int before = 0;
    while (queue.Pop() == 0) ++before;
    EXPECT_LE(before, 1);
    if (queue.ready()) queue.Pop();
  }
  EXPECT_EQ(queue.bytes(), 0u);
}

TEST(FairQueue, ConnectionsGetEqualBytesInTheirOwnOrder) {
  FairQueue<int> queue;
  for (int i = 0; i < 1'000; ++i) {
    queue.Push(ConnectionId(1), i, 10);
    queue.Push(ConnectionId(2), 1'000 + i, 100);
  }
  std::map<int, int> served;
  for (int i = 0; i < 550; ++i) {
    const int item = queue.Pop();
    EXPECT_EQ(item % 1'000, served[item / 1'000]++);
  }
  EXPECT_GT(served[1], 20);
  EXPECT_GT(served[0], 9 * served[1]);
}

TEST(FairQueue, APausedConnectionHoldsUpNoOther) {
  FairQueue<int> queue;
  queue.Pause(ConnectionId(1), true);
  queue.Push(ConnectionId(1), 1, 1);
  queue.Push(ConnectionId(2), 2, 1);
  queue.Push(ConnectionId(3), 3, 1);
  queue.Drop(ConnectionId(3));
  EXPECT_EQ(queue.Pop(), 2);
  EXPECT_FALSE(queue.ready());
  queue.Pause(ConnectionId(1), false);
  EXPECT_EQ(queue.Pop(), 1);
  EXPECT_TRUE(queue.empty());
}

}  // namespace
}  // namespace raregistry::registry
