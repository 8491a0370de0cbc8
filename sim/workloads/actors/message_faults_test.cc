// The rules for messages that hold while a fault continues. Each suite has the
// name of its rule. All times are virtual.
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "sim/workloads/actors/script_test.h"

namespace raregistry::sim {
namespace {

using registry::OutgoingMessage;

const registry::ActorResult kThrown{registry::ActorResult::Status::kThrew, "x"};

using NoLostWakeup = ScriptTest;

TEST_F(NoLostWakeup, MessagesAndTimersAfterSilence) {
  hosts.resize(2);
  handle = [this](Handler* handler) {
    if (handler->request != "set") return;
    ++expected_;
    handler->result.outgoing = {{.kind = OutgoingMessage::Kind::kSetTimer,
                                 .timer = "a",
                                 .method = "m",
                                 .request = "70000",
                                 .delay = raft::Millis(70'000)}};
  };
  Play(72'000, [this](int ms) {
    if (ms == 0) Send({.registry = "t", .key = "timer", .request = "set"});
    if (ms % 3'000 == 0 && ms < 9'000) SendAt(ms, "same");
    if (ms == 9'000) SendAt(ms, "delayed", 2'500);
  });
  ExpectDoneWithin(1'000);
}

TEST_F(NoLostWakeup, MoreActorsThanOneOfferHolds) {
  hosts.resize(2);
  Play(4'000, [this](int ms) {
    if (ms < 300) SendAt(ms, Key(ms), 2'000 - ms);
    for (int i = 1; i < 10 && ms < 300; ++i) {
      SendAt(ms, Key(ms + i), 2'000 - ms);
    }
  });
  ExpectDoneWithin(1'000);
}

TEST_F(NoLostWakeup, ANewLeaderFindsTheDueMessages) {
  hosts.resize(2);
  scenario.plan.faults = {
      {1'000'000, Pause{.victim = {Victim::kLeader}, .length_us = 60'000'000}}};
  Play(6'000, [this](int ms) {
    if (ms < 100) SendAt(ms, Key(ms), 4'000);
  });
  ExpectDoneWithin(1'000);
}

TEST_F(NoLostWakeup, ADrainReturnsMessagesWithoutPenalty) {
  hosts.resize(3);
  handle = [](Handler* handler) { handler->ms = 10; };
  Play(4'000, [this](int ms) {
    if (ms < 3'000) SendAt(ms, Key(ms % 70));
    if (ms == 1'000 || ms == 2'000) {
      Do(ms / 1'000, registry::DrainActors{registry::ActorHostId(1)});
    }
  });
  ExpectDoneWithin(1'000);
}

// The drained hosts still wait for offers, but ignore them. The working host
// may be first in line for one message, but not for the next.
TEST_F(NoLostWakeup, AnIgnoredOfferGoesToTheNextHost) {
  hosts.resize(4);
  Play(6'000, [this](int ms) {
    for (size_t host = 0; host < 3 && ms == 0; ++host) {
      Do(host, registry::DrainActors{registry::ActorHostId(1)});
    }
    if (ms == 2'000 || ms == 4'000) SendAt(ms, Key(ms));
  });
  ExpectDoneWithin(1'000);
}

TEST_F(NoLostWakeup, AFullHostMakesRoom) {
  hosts = {{.max_active = 3}};
  Play(4'000, [this](int ms) {
    if (ms < 300) SendAt(ms, Key(ms));
  });
  ExpectDoneWithin(1'000);
}

using Isolation = ScriptTest;

TEST_F(Isolation, AFailingQueueBlocksOnlyItself) {
  hosts.resize(2);
  handle = [](Handler* handler) {
    if (handler->request == "fails") handler->result = kThrown;
    if (handler->request != "start") return;
    for (const char* request : {"fails", "blocked"}) {
      handler->result.outgoing.push_back({.registry = "t",
                                          .key = "shared",
                                          .method = "m",
                                          .request = request});
    }
  };
  Play(10'000, [this](int ms) {
    if (ms == 0) Send({.registry = "t", .key = "sender", .request = "start"});
    if (ms % 100 == 0 && ms < 9'000) SendAt(ms, "shared");
  });
  ExpectDoneWithin(1'000);
  EXPECT_EQ(std::ranges::count(effects, "blocked", &Effect::request), 0);
}

// The retries alone are ten seconds of work.
TEST_F(Isolation, RetriesDoNotStarveNewMessages) {
  hosts.resize(1);
  std::set<std::string> failed;
  handle = [&](Handler* handler) {
    if (handler->request != "fails") return;
    handler->result = kThrown;
    if (!failed.insert(handler->key).second) handler->ms = 100;
  };
  Play(14'000, [this](int ms) {
    if (ms < 2'000) Send({.registry = "t", .key = Key(ms), .request = "fails"});
    if (ms % 500 == 0 && ms >= 5'000 && ms < 10'000) SendAt(ms, Key(ms));
  });
  ExpectDoneWithin(4'000);
}

TEST_F(Isolation, ARefusedSaveFailsOnlyItsOffender) {
  hosts.resize(1);
  handle = [](Handler* handler) {
    if (handler->request != "offends") return;
    handler->result.outgoing = {
        {.registry = "never", .key = "k", .method = "m"}};
  };
  registry::MessageTotals totals;
  Play(3'000, [&](int ms) {
    totals = Totals();
    if (ms > 0) return;
    for (int i = 0; i < 6; ++i) {
      SendAt(ms, "k");
      if (i != 2) continue;
      Send({.registry = "t",
            .key = "k",
            .request = "offends",
            .unordered = true});
    }
  });
  ExpectDoneWithin(1'000);
  EXPECT_EQ(totals.failing, 1U);
}

TEST_F(Isolation, AnUnhostedTypeOnlyWaits) {
  hosts = {{.types = {"t", "gone"}}};
  Play(4'000, [this](int ms) {
    if (ms == 0) Do(0, registry::DrainActors{registry::ActorHostId(2)});
    if (ms % 50 != 0 || ms < 500 || ms >= 3'000) return;
    Send({.registry = "gone", .key = Key(ms), .request = "waits"});
    SendAt(ms, Key(ms));
  });
  ExpectDoneWithin(1'000);
  EXPECT_EQ(sends[registry::Error::kOk], 2 * expected_);
  EXPECT_EQ(std::ssize(effects), expected_);
}

TEST_F(Isolation, ActorsLeaveAHostWhoseHandlersThrow) {
  hosts.resize(2);
  handle = [](Handler* handler) {
    if (handler->host == 0) handler->result = kThrown;
  };
  Play(40'000, [this](int ms) {
    if (ms % 100 == 0 && ms < 3'000) SendAt(ms, Key(ms));
  });
  ExpectDoneWithin(35'000);
}

TEST_F(Isolation, ActorsLeaveAHostWhoseHandlersHang) {
  hosts.resize(2);
  std::set<std::string> hung;
  handle = [&](Handler* handler) {
    if (handler->host != 0 || !handler->is_message) return;
    handler->ms = 3'600'000;
    hung.insert(handler->key);
  };
  Play(16'000, [this](int ms) {
    if (ms < 300) Call(Key(ms));
    if (ms >= 1'000 && ms < 1'300) SendAt(ms, Key(ms - 1'000));
  });
  EXPECT_EQ(hung.size(), kThreads / 2);
  expected_ -= static_cast<int>(hung.size());
  ExpectDoneWithin(1'500);
}

TEST_F(Isolation, AnActorIsTakenFromAHostThatCannotHandItOver) {
  hosts = {{.delivers = false}, {}};
  std::string hung;
  handle = [&](Handler* handler) {
    if (handler->host != 0 || !hung.empty()) return;
    handler->ms = 3'600'000;
    hung = handler->key;
  };
  Play(14'000, [&](int ms) {
    if (ms < 200) Call(Key(ms));
    if (ms == 1'000) SendAt(ms, hung);
  });
  ExpectDoneWithin(12'000);
  ASSERT_FALSE(effects.empty());
  EXPECT_GT(effects.back().ms, 10'000);
}

class NoIdleRoom : public ScriptTest {
 protected:
  // One handler sends all jobs, so they are due at the same time.
  void SendJobs(Handler* handler, int jobs, int ms) {
    for (int i = 0; i < jobs; ++i, ++expected_) {
      handler->result.outgoing.push_back({.registry = "t",
                                          .key = Key(expected_),
                                          .method = "m",
                                          .request = std::to_string(ms)});
    }
  }
};

// After short handlers, each host has room for all six jobs.
TEST_F(NoIdleRoom, TheLeaderDealsJobsToAllHosts) {
  hosts.resize(3);
  handle = [this](Handler* handler) {
    if (handler->request == "start") SendJobs(handler, 6, 3'000);
    if (handler->request == "3000") handler->ms = 4'000;
  };
  Play(9'000, [this](int ms) {
    if (ms < 2'000) Send({"t", "warm" + std::to_string(ms), "", "short"});
    if (ms == 3'000) Send({"t", "sender", "", "start"});
  });
  ExpectDoneWithin(5'000);
}

TEST_F(NoIdleRoom, ASmallHostTakesOnlyWhatItCanStart) {
  hosts = {{.threads = 2}, {.threads = 40}};
  handle = [this](Handler* handler) {
    if (handler->request == "start") SendJobs(handler, 21, 0);
    if (handler->request == "0") handler->ms = 4'000;
  };
  Play(6'000, [this](int ms) {
    if (ms == 0) Send({"t", "sender", "", "start"});
  });
  ExpectDoneWithin(4'400);
}

TEST_F(NoIdleRoom, AHostThatExpectedShortJobsReleasesThoseItCannotStart) {
  hosts = {{.threads = 2}, {.threads = 40}};
  handle = [this](Handler* handler) {
    if (handler->request == "start") SendJobs(handler, 21, 3'000);
    if (handler->request == "3000") handler->ms = 4'000;
  };
  Play(10'000, [this](int ms) {
    if (ms < 2'000) Send({"t", "warm" + std::to_string(ms), "", "short"});
    if (ms == 3'000) Send({"t", "sender", "", "start"});
  });
  ExpectDoneWithin(6'000);
}

TEST_F(NoIdleRoom, CallsSucceedWhileAllMessageThreadsHang) {
  hosts.resize(3);
  handle = [](Handler* handler) {
    if (handler->is_message) handler->ms = 3'600'000;
  };
  Play(16'000, [this](int ms) {
    if (ms < 200) Send({"t", Key(ms), "", "hangs"});
    if (ms == 1'000) Send({"t", "called", "", "waits"});
    if (ms >= 7'000 && ms < 15'000 && ms % 100 == 0) Call("called");
  });
  EXPECT_EQ(std::ranges::count(effects, "", &Effect::request), 80);
}

TEST_F(NoIdleRoom, MessagesForAHungCanaryDoNotHoldUpOthers) {
  hosts = {{}, {.methods = {"m", "new"}}};
  handle = [](Handler* handler) {
    if (handler->request == "new" && handler->host == 0) {
      handler->result = kThrown;
    }
    if (handler->request == "new" && handler->host == 1) {
      handler->ms = 3'600'000;
    }
  };
  Play(18'000, [this](int ms) {
    if (ms < 1'000) Send({"t", Key(ms), "new", "new"});
    if (ms >= 2'000 && ms < 10'000 && ms % 500 == 0) SendAt(ms, Key(ms));
  });
  ExpectDoneWithin(1'000);
}

TEST_F(NoIdleRoom, OneHostRunsAsManyJobsAsItHasThreadsFor) {
  hosts = {{.threads = 1'000}};
  handle = [this](Handler* handler) {
    if (handler->request == "start") SendJobs(handler, 250, 0);
    if (handler->request == "0") handler->ms = 3'000;
  };
  Play(6'000, [this](int ms) {
    if (ms == 0) Send({"t", "first", "", "start"});
    if (ms == 0) Send({"t", "second", "", "start"});
  });
  EXPECT_EQ(expected_, 500);
  ExpectDoneWithin(5'000);
}

TEST_F(NoIdleRoom, AHostThatTakesNoMessagesHandsItsActorsOver) {
  hosts = {{.delivers = false}, {}};
  Play(5'000, [this](int ms) {
    if (ms < 4'000 && ms % 100 == 0) {
      for (int key = 0; key < 20; ++key) Call(Key(key));
    }
    if (ms >= 2'000 && ms < 2'200) SendAt(ms, Key((ms - 2'000) / kTickMs));
  });
  ExpectDoneWithin(1'000);
}

TEST_F(NoIdleRoom, AHandOverLetsTheRunningCallFinish) {
  hosts = {{.delivers = false, .threads = 20}, {.threads = 20}};
  int calls = 0;
  int on_first_host = 0;
  handle = [&](Handler* handler) {
    if (handler->is_message) return;
    handler->ms = 3'000;
    ++calls;
    on_first_host += handler->host == 0 ? 1 : 0;
  };
  Play(6'000, [this](int ms) {
    if (ms >= 1'000 && ms < 1'100) Call(Key(ms));
    if (ms >= 1'000 && ms < 1'100) SendAt(ms, Key(ms), 1'000);
  });
  EXPECT_GT(on_first_host, 0);
  EXPECT_EQ(calls, 10);
  EXPECT_EQ(std::ranges::count(effects, "", &Effect::request), 10);
  ExpectDoneWithin(3'000);
}

// Each host lacks the other's method, and calls keep all actors active.
TEST_F(NoIdleRoom, AMessageMovesItsActorToAHostWithTheMethod) {
  hosts = {{.methods = {"m", "old"}}, {.methods = {"m", "new"}}};
  handle = [](Handler* handler) {
    if (!handler->is_message) return;
    EXPECT_EQ(handler->request, handler->host == 0 ? "2000" : "2010");
  };
  Play(9'000, [this](int ms) {
    for (int key = 0; key < 10; ++key) {
      if (ms % 100 == 0 && ms < 8'000) Call(Key(key));
      if (ms != 2'000 && ms != 2'010) continue;
      Send({"t", Key(key), ms == 2'000 ? "old" : "new", std::to_string(ms)});
      ++expected_;
    }
  });
  ExpectDoneWithin(5'000);
}

class Goodput : public ScriptTest {
 protected:
  // Handlers take 100 ms. Calls and messages each arrive five times too fast.
  void ExpectGoodput(int keys) {
    hosts.resize(1);
    handle = [](Handler* handler) { handler->ms = 100; };
    const int per_second = 10 * std::min<int>(keys, kThreads);
    int started = 0;
    Play(16'000, [&](int ms) {
      for (; started * 1'000 < 5 * per_second * ms; ++started) {
        Call(Key(started % keys));
        SendAt(ms, Key(started % keys));
      }
    });
    std::erase_if(effects, [](const Effect& one) { return one.ms < 6'000; });
    const int capacity = 10 * per_second;
    const int64_t calls = std::ranges::count(effects, "", &Effect::request);
    EXPECT_GE(std::ssize(effects), capacity * 8 / 10);
    EXPECT_GE(calls, capacity / 4);
    EXPECT_GE(std::ssize(effects) - calls, capacity / 4);
  }
};

TEST_F(Goodput, OfOneActor) { ExpectGoodput(1); }
TEST_F(Goodput, OfAsManyActorsAsThreads) { ExpectGoodput(kThreads); }
TEST_F(Goodput, OfManyActors) { ExpectGoodput(200); }

class DrainsWhenFull : public ScriptTest {
 protected:
  static constexpr uint64_t kSpace = 200'000;
  DrainsWhenFull() { scenario.config.bounds.memory = 2 * kSpace; }
};

TEST_F(DrainsWhenFull, TwoActorsSendToEachOther) {
  hosts.resize(2);
  handle = [](Handler* handler) {
    handler->ms = 10;
    if (handler->request[0] == 'a') return;
    --handler->request[0];
    handler->result.outgoing = {{.registry = "t",
                                 .key = Key(handler->key == Key(0) ? 1 : 0),
                                 .method = "m",
                                 .request = handler->request}};
  };
  uint64_t most = 0;
  Play(10'000, [&](int ms) {
    most = std::max(most, state().messages().bytes());
    if (ms >= 5'000) return;
    for (const int key : {0, 1}) {
      Send({.registry = "t",
            .key = Key(key),
            .request = std::string(1'000, 'e')});
    }
  });
  EXPECT_GT(sends[registry::Error::kNoSpace], 0);
  EXPECT_EQ(std::ssize(effects), 5 * sends[registry::Error::kOk]);
  EXPECT_LE(most, kSpace / 3 + 2'000) << "memory_bounded";
}

TEST_F(DrainsWhenFull, ABlockedPipelineClosesOnlyItsEntrance) {
  hosts = {{.types = {"first", "second", "gone", "t"}}};
  handle = [](Handler* handler) {
    if (handler->type == "t") return;
    handler->result.outgoing = {
        {.registry = handler->type == "first" ? "second" : "gone",
         .key = "k",
         .method = "m",
         .request = handler->request}};
  };
  uint64_t most = 0;
  Play(5'000, [&](int ms) {
    most = std::max(most, state().messages().bytes());
    if (ms == 0) Do(0, registry::DrainActors{registry::ActorHostId(3)});
    if (ms < 500 || ms >= 4'000) return;
    Send({.registry = "first", .key = "k", .request = std::string(1'000, 'x')});
    if (ms % 100 == 0) SendAt(ms, "other");
  });
  ExpectDoneWithin(1'000);
  EXPECT_GT(sends[registry::Error::kNoSpace], 0);
  EXPECT_LE(most, kSpace / 3 + 4'000) << "memory_bounded";
}

// The messages of three origins fill the cluster until it refuses all sends.
TEST_F(DrainsWhenFull, DeliveriesStartInAFullCluster) {
  hosts = {{.types = {"t", "u", "v", "w"}}};
  bool broken = true;
  handle = [&](Handler* handler) {
    if (broken) handler->result = kThrown;
  };
  uint64_t most = 0;
  Play(12'000, [&](int ms) {
    most = std::max(most, state().memory());
    broken = ms < 2'000;
    for (const std::string& type : hosts[0].types) {
      if (broken) Send({type, Key(ms % 200), "", std::string(500, 'x')});
    }
  });
  EXPECT_GT(most, kSpace * 85 / 100);
  EXPECT_LE(most, kSpace) << "memory_bounded";
  EXPECT_EQ(std::ssize(effects), sends[registry::Error::kOk]);
}

// Most actors are on hosts whose only thread for messages is taken.
TEST_F(NoIdleRoom, BusyHostsHandTheirWaitingActorsOver) {
  hosts = {{.threads = 2}, {.threads = 2}, {.threads = 40}};
  handle = [](Handler* handler) {
    if (handler->request == "long") handler->ms = 60'000;
  };
  Play(5'000, [this](int ms) {
    if (ms < 400) Call(Key(ms / kTickMs));
    if (ms >= 500 && ms < 600) Send({"t", Key(ms / kTickMs - 50), "", "long"});
    if (ms >= 2'500 && ms < 2'800) SendAt(ms, Key(ms / kTickMs - 240));
  });
  ExpectDoneWithin(1'500);
}

// Long jobs occupy all message threads of two hosts, and the third has room.
TEST_F(NoIdleRoom, TimersInterruptNoSlowCallOnSaturatedHosts) {
  hosts = {{.threads = 20}, {.threads = 20}, {.threads = 200}};
  int calls = 0;
  std::set<size_t> hosts_of_calls;
  std::map<std::string, int> ticks;
  handle = [&](Handler* handler) {
    if (handler->request == "long") handler->ms = 60'000;
    if (!handler->is_message) {
      handler->ms = 3'000;
      ++calls;
      hosts_of_calls.insert(handler->host);
    }
    if (handler->request != "tick") return;
    ++ticks[handler->key];
    handler->result.outgoing = {{.kind = OutgoingMessage::Kind::kSetTimer,
                                 .timer = "tick",
                                 .method = "m",
                                 .request = "tick",
                                 .delay = raft::Millis(1'000)}};
  };
  Play(24'000, [this](int ms) {
    if (ms < 600) Send({"t", "job" + Key(ms), "", "long"});
    if (ms < 2'000 || ms >= 20'000 || (ms - 2'000) % 3'600 >= 120) return;
    const std::string key = Key((ms - 2'000) % 3'600);
    Call(key);
    if (ms < 3'000) Send({"t", key, "", "tick", raft::Millis(1'000)});
  });
  EXPECT_EQ(hosts_of_calls.size(), 3U);
  EXPECT_EQ(calls, 5 * 12);
  EXPECT_EQ(std::ranges::count(effects, "", &Effect::request), calls);
  EXPECT_EQ(ticks.size(), 12U);
  for (const auto& [key, count] : ticks) EXPECT_GE(count, 5) << key;
}

// After five seconds, the small host counts as stuck.
TEST_F(NoIdleRoom, ATimerInterruptsNoCallOnAStuckHost) {
  hosts = {{.threads = 2}, {.threads = 40}};
  std::map<std::string, int> runs;
  handle = [&](Handler* handler) {
    if (handler->is_message) return;
    handler->ms = 8'000;
    if (handler->host == 0) SendAt(0, handler->key, 6'000);
    ++runs[handler->key];
  };
  Play(9'500, [&](int ms) {
    if (ms % 100 == 0 && ms < 1'000 && expected_ < 2) Call(Key(ms), 20'000);
  });
  ASSERT_EQ(expected_, 2);
  for (const auto& [key, count] : runs) EXPECT_EQ(count, 1) << key;
}

using NoDrift = ScriptTest;

TEST_F(NoDrift, APeriodicTimerKeepsItsPhaseThroughAFailureAndACrash) {
  constexpr int64_t kPeriodUs = 500'000;
  hosts.resize(2);
  std::vector<int64_t> due_us;
  handle = [&](Handler* handler) {
    EXPECT_GE(handler->now, handler->due);
    due_us.push_back(handler->due.micros());
    handler->ms = 100;
    handler->crashes = due_us.size() == 8;
    if (due_us.size() == 4) handler->result = kThrown;
    const int64_t periods =
        (handler->now - handler->due).value() / kPeriodUs + 1;
    handler->result.outgoing = {
        {.kind = OutgoingMessage::Kind::kSetTimerAt,
         .timer = "tick",
         .method = "m",
         .delay = raft::Duration(due_us.back() + periods * kPeriodUs)}};
  };
  Play(10'000, [this](int ms) {
    if (ms == 0) Send({"t", "k", "", "", raft::Millis(100)});
  });
  ASSERT_GE(due_us.size(), 19U);
  EXPECT_EQ(due_us[4], due_us[3]);
  EXPECT_EQ(due_us[8], due_us[7]);
  for (const int64_t us : due_us) EXPECT_EQ((us - due_us[0]) % kPeriodUs, 0);
}

}  // namespace
}  // namespace raregistry::sim
