// What a run reports, and what it refuses. simulation.h comes before gtest.h
// here on purpose.
#include <raregistry/simulation.h>
// The comment keeps the order.
#include <arpa/inet.h>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <netdb.h>
#include <poll.h>
#include <rapidcheck/gtest.h>
#include <raregistry/actors.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <filesystem>
#include <future>
#include <locale>
#include <mutex>
#include <optional>
#include <random>
#include <shared_mutex>
#include <string>
#include <thread>
#include <vector>

namespace raregistry::simulation {
namespace {

using std::string;
using std::chrono::milliseconds;
using std::chrono::seconds;
using std::this_thread::sleep_for;
using testing::IsSubstring;

template <typename Test>
Report Once(Test test) {
  return Explore({.nodes = 1, .seeds = 1, .time_limit = seconds(30)}, test);
}

#define EXPECT_FAILURE(words, ...)                                    \
  EXPECT_PRED_FORMAT2(IsSubstring, words, Once([&](World& world) {    \
                                            static_cast<void>(world); \
                                            __VA_ARGS__;              \
                                          }).failure)

int Connect(uint32_t address, uint16_t port) {
  const int descriptor = socket(AF_INET, SOCK_STREAM, 0);
  const sockaddr_in to{AF_INET, htons(port), {htonl(address)}};
  return connect(descriptor, reinterpret_cast<const sockaddr*>(&to),
                 sizeof to) == 0
             ? descriptor
             : -1;
}

// Returns the port.
uint16_t Listen(int descriptor) {
  sockaddr_in own{AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
  socklen_t size = sizeof own;
  auto* address = reinterpret_cast<sockaddr*>(&own);
  EXPECT_EQ(bind(descriptor, address, size), 0);
  EXPECT_EQ(listen(descriptor, 1), 0);
  EXPECT_EQ(getsockname(descriptor, address, &size), 0);
  return ntohs(own.sin_port);
}

int Recurse(const volatile int* depth) {
  const volatile int deeper = *depth + 1;
  return deeper < 0 ? 0 : Recurse(&deeper) + deeper;
}

TEST(FailureTest, AssertionsAndExceptionsEndTheRun) {
  EXPECT_FAILURE("limits_test.cc:", EXPECT_EQ(1 + 1, 3));
  EXPECT_FAILURE("in a program",
                 world.Start("a", [] { ADD_FAILURE() << "in a program"; });
                 sleep_for(seconds(1)));
  EXPECT_FAILURE("a threw: oops",
                 world.Start("a", [] { throw std::runtime_error("oops"); });
                 sleep_for(seconds(1)));
  EXPECT_FAILURE("the test exited with code 0", std::exit(0));
}

TEST(FailureTest, AnAssertionCountsEvenIfTheTestEndsAtOnce) {
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    const Options options{
        .nodes = 1, .seeds = 1, .first_seed = seed, .shrink = false};
    EXPECT_FALSE(Explore(options, [](World& world) {
      bool reached = false;
      world.Start("a", [&] {
        reached = true;
        ADD_FAILURE();
      });
      while (!reached) {
        std::this_thread::yield();
      }
    }));
  }
}

TEST(FailureTest, TasksOfAsyncArePreempted) {
  const Report report = Explore({.nodes = 1}, [](World& world) {
    std::mutex mutex;
    int count = 0;
    const auto add = [&] {
      for (int i = 0; i < 50; ++i) {
        std::unique_lock lock(mutex);
        const int read = count;
        lock.unlock();
        lock.lock();
        count = read + 1;
      }
    };
    {
      const std::array tasks = {std::async(std::launch::async, add),
                                std::async(std::launch::async, add)};
    }
    if (count != 100) {
      world.Fail("lost");
    }
  });
  EXPECT_EQ(report.failure, "lost");
}

TEST(FailureTest, ACrashNamesItsProgram) {
  EXPECT_FAILURE("(main) of web", world.Start("web", std::abort);
                 sleep_for(seconds(1)));
#ifndef RAREGISTRY_SANITIZED
  const int depth = 0;
  EXPECT_FAILURE("Segmentation fault\nin thread", Recurse(&depth));
  // libc aborts while it holds the heap's lock.
  EXPECT_FAILURE("crash: Aborted\nin ", void (*volatile release)(void*) = free;
                 void* block = malloc(5'000);
                 void* volatile next = malloc(5'000); release(block);
                 release(block); release(next));
#endif
}

TEST(FailureTest, ADeadlockNamesItsThreads) {
  std::mutex first;
  std::mutex second;
  const auto both = [](std::mutex* outer, std::mutex* inner) {
    return [=] {
      const std::lock_guard lock(*outer);
      sleep_for(seconds(1));
      const std::lock_guard other(*inner);
    };
  };
  const Report report = Once([&](World& world) {
    world.Start("left", both(&first, &second));
    world.Start("right", both(&second, &first));
    sleep_for(seconds(2));
  });
  EXPECT_PRED_FORMAT2(IsSubstring, "of left waits for a mutex", report.failure);
  EXPECT_PRED_FORMAT2(IsSubstring, "of right waits for a mutex",
                      report.failure);
  EXPECT_FAILURE(
      "of left holds, but that program has ended",
      const Program left = world.Start("left", both(&first, &second));
      sleep_for(milliseconds(500)); left.Kill(); first.lock());
  EXPECT_FAILURE("of the test waits for a future", std::promise<void> never;
                 never.get_future().wait());
}

TEST(FailureTest, AProgramThatIgnoresSigtermIsReported) {
  const Report report = Explore({.nodes = 1, .seeds = 1}, [](World& world) {
    const Program deaf = world.Start("deaf", [] {
      const StopSignals stop;
      pause();
    });
    sleep_for(seconds(1));
    deaf.Stop();
  });
  EXPECT_PRED_FORMAT2(IsSubstring, "deaf has not exited", report.failure);
}

// Both take ten real seconds, so they run together.
TEST(FailureTest, TheWatchdogEndsASpinAndARealWait) {
  const string fifo = testing::TempDir() + "/fifo" + std::to_string(getpid());
  ASSERT_EQ(mkfifo(fifo.c_str(), 0600), 0);
  auto blocked = std::async(std::launch::async, [&] {
    return Once([&](World&) { open(fifo.c_str(), O_RDONLY); });
  });
  sleep_for(milliseconds(100));
  EXPECT_FAILURE("has computed for", std::atomic<bool> never = false;
                 while (!never){});
  EXPECT_PRED_FORMAT2(IsSubstring, "is not simulated", blocked.get().failure);
  unlink(fifo.c_str());
}

TEST(FailureTest, ARunThatDependsOnAddressesGetsAWarning) {
  const Report report = Once([](World& world) {
    for (size_t size = 8; size < 1'000; size += 8) {
      const auto block = std::make_unique<char[]>(size);
      usleep(reinterpret_cast<uintptr_t>(block.get()) % 997);
    }
    world.Fail("done");
  });
  EXPECT_PRED_FORMAT2(IsSubstring, "went differently", report.remarks);
}

TEST(RefusalTest, NothingReachesTheRealNetwork) {
  const int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  const uint16_t port = Listen(listener);
  EXPECT_FAILURE("outside the simulation", Connect(INADDR_LOOPBACK, port));
  EXPECT_FAILURE(
      "outside the simulation",
      Client cluster({.endpoints = "localhost:" + std::to_string(port)});
      static_cast<void>(cluster.Members()));
  EXPECT_EQ(accept(listener, nullptr, nullptr), -1);
  const int real = Connect(INADDR_LOOPBACK, port);
  EXPECT_FAILURE("opened before Explore", EXPECT_EQ(write(real, "x", 1), 1));
  FILE* stream = fdopen(dup(real), "w");
  EXPECT_TRUE(Once([&](World&) {
    EXPECT_TRUE(fputs("x", stream) < 0 || fflush(stream) < 0);
  }));
  fclose(stream);
  EXPECT_FAILURE("outside the simulation", world.Start("a", pause, "m");
                 world.Start(
                     "b", [&] { Connect(INADDR_LOOPBACK, port); }, "m");
                 sleep_for(seconds(1)));
  EXPECT_FAILURE("not TCP", socket(AF_INET, SOCK_DGRAM, 0));
  EXPECT_FAILURE("looked up the host database.invalid", addrinfo * found;
                 (void)getaddrinfo("database.invalid", "1", nullptr, &found));
  EXPECT_FAILURE(
      "TLS", const int server = socket(AF_INET, SOCK_STREAM, 0);
      send(Connect(INADDR_LOOPBACK, Listen(server)), "\x16\x03", 2, 0));
  close(real);
  close(listener);
}

TEST(RefusalTest, OtherProcessesAndClustersAreRefused) {
  EXPECT_FAILURE("called fork", fork());
  EXPECT_FAILURE("called system", EXPECT_EQ(system("true"), 0));
  EXPECT_FAILURE("called alarm", alarm(1));
  EXPECT_FAILURE("`memory:` cluster",
                 const Client cluster({.endpoints = "memory:x"}));
  EXPECT_FAILURE("called execv", execl("/bin/true", "true", nullptr));
  EXPECT_FAILURE("called lockf", EXPECT_EQ(lockf(0, F_TLOCK, 0), 0));
}

TEST(RefusalTest, ARealDataDirectoryStaysUntouched) {
  const string directory =
      testing::TempDir() + "/data" + std::to_string(getpid());
  for (const bool exists : {false, true}) {
    const Report report =
        Explore({.nodes = 1, .seeds = 1, .embedded = true}, [&](World& world) {
          world.Start("a", [&] { Member({.data_dir = directory}).Wait(); });
          sleep_for(seconds(5));
        });
    EXPECT_PRED_FORMAT2(IsSubstring, "leave a Member's data_dir",
                        report.failure);
    EXPECT_EQ(std::filesystem::create_directory(directory), !exists);
    EXPECT_TRUE(std::filesystem::is_empty(directory));
  }
}

TEST(RefusalTest, WrongUseIsExplained) {
  const auto nothing = [](auto&&...) {};
  const auto failure = [&](const Options& options) {
    return Explore(options,
                   [&](World& world) {
                     world.Start("a", pause);
                     world.RunWithFaults(seconds(2));
                   })
        .failure;
  };
  EXPECT_PRED_FORMAT2(IsSubstring, "from 1 to 7", failure({.nodes = 0}));
  EXPECT_PRED_FORMAT2(IsSubstring, "positive", failure({.seeds = 0}));
  EXPECT_PRED_FORMAT2(IsSubstring, "Kill, Stop",
                      failure({.scenario = "at 1 Hit"}));
  EXPECT_PRED_FORMAT2(IsSubstring, "\"b\", which has not started",
                      failure({.scenario = "at 1 Kill program=b"}));
  EXPECT_PRED_FORMAT2(IsSubstring, "after the end",
                      failure({.scenario = "at 3000000 Kill program=a"}));
  EXPECT_PRED_FORMAT2(IsSubstring, "on 3 machines",
                      failure({.embedded = true}));
  EXPECT_PRED_FORMAT2(IsSubstring, "has started its embedded node",
                      failure({.nodes = 1, .embedded = true}));
  EXPECT_FAILURE("must have 1 to 63", world.Start("a b", nothing));
  EXPECT_FAILURE("already called n1", world.Start("n1", nothing));
  EXPECT_FAILURE("inside a simulation", static_cast<void>(Once(nothing)));
}

TEST(ProgramTest, AKillRunsNoDestructorAndAStopDoes) {
  const Report report = Once([](World& world) {
    int starts = 0;
    int ends = 0;
    const Program program = world.Start("a", [&, lives = 0]() mutable {
      EXPECT_EQ(++lives, 1);
      ++starts;
      const std::shared_ptr<void> guard(nullptr, [&](void*) { ++ends; });
      StopSignals().Wait();
    });
    sleep_for(seconds(1));
    program.Restart();
    sleep_for(seconds(1));
    program.Stop();
    sleep_for(seconds(5));
    EXPECT_EQ(std::pair(starts, ends), std::pair(2, 1));
    EXPECT_FALSE(program.running());
  });
  EXPECT_TRUE(report) << report;
}

TEST(ProgramTest, AKillEndsOnlyItsOwnProgramAndLocks) {
  const Report report = Once([](World& world) {
    bool continued = false;
    std::optional<Program> own;
    own = world.Start("a", [&] {
      FILE* file = tmpfile();
      flock(fileno(file), LOCK_EX);
      fclose(file);
      sleep_for(seconds(2));
      own->Kill();
      continued = true;
    });
    sleep_for(seconds(1));
    FILE* file = tmpfile();
    sleep_for(seconds(2));
    EXPECT_FALSE(continued);
    EXPECT_EQ(write(fileno(file), "x", 1), 1);
  });
  EXPECT_TRUE(report) << report;
}

TEST(ProgramTest, PollSeesAnotherProgramsPipeAndASignal) {
  const Report report = Once([](World& world) {
    int ends[2];
    ASSERT_EQ(pipe(ends), 0);
    std::vector<int> results;
    const Program program = world.Start("a", [&] {
      signal(SIGTERM, [](int) {});
      pollfd input{ends[0], POLLIN};
      results.push_back(poll(&input, 1, -1));
      results.push_back(poll(nullptr, 0, -1) < 0 ? errno : 0);
    });
    sleep_for(seconds(1));
    ASSERT_EQ(write(ends[1], "x", 1), 1);
    sleep_for(seconds(1));
    program.Stop();
    EXPECT_EQ(results, std::vector({1, EINTR}));
  });
  EXPECT_TRUE(report) << report;
}

TEST(ProgramTest, NeitherAtomicsNorALocaleChangeARepetition) {
  const std::locale before = std::locale::global(std::locale("C.UTF-8"));
  const Report report = Once([](World& world) {
    std::vector<std::unique_ptr<std::atomic<bool>>> flags;
    std::vector<std::jthread> threads;
    for (int i = 0; i < 8; ++i) {
      auto* flag = flags.emplace_back(new std::atomic<bool>).get();
      threads.emplace_back([flag] { flag->wait(false); });
    }
    world.RunWithFaults(seconds(1));
    for (const auto& flag : flags) {
      *flag = true;
      flag->notify_all();
      sleep_for(milliseconds(10));
    }
    threads.clear();
    world.Fail("done");
  });
  std::locale::global(before);
  EXPECT_EQ(report.failure, "done");
  EXPECT_PRED_FORMAT2(testing::IsNotSubstring, "Warning", report.remarks);
}

TEST(ProgramTest, EachHasItsOwnEnvironmentSignalsAndExit) {
  static std::atomic<bool> asked = false;
  const Report report = Once([](World& world) {
    int starts = 0;
    world.Start("exits", [&] {
      EXPECT_EQ(getenv("MINE"), nullptr);
      setenv("MINE", "1", 1);
      if (++starts == 1) {
        std::exit(1);
      }
      return starts == 2 ? 1 : 0;
    });
    const Program handles = world.Start("handles", [] {
      signal(SIGTERM, [](int) { asked = true; });
      while (!asked) {
        pause();
      }
    });
    sleep_for(seconds(10));
    handles.Stop();
    EXPECT_EQ(std::pair(starts, asked.load()), std::pair(3, true));
    EXPECT_EQ(getenv("MINE"), nullptr);
  });
  EXPECT_TRUE(report) << report;
}

TEST(ProgramTest, TheStandardLibraryRepeats) {
  const auto test = [](World& world) {
    std::shared_timed_mutex mutex;
    const time_t start = time(nullptr);
    {
      const std::shared_lock reading(mutex);
      const std::jthread other([&] {
        EXPECT_TRUE(std::shared_lock(mutex, std::try_to_lock).owns_lock());
        EXPECT_FALSE(mutex.try_lock_for(seconds(3)));
      });
    }
    EXPECT_EQ(time(nullptr), start + 3);
    while (time(nullptr) == start + 3) {
    }
    usleep(std::random_device()() % 1'000 + world.Random(1'000));
  };
  const Report first = Once(test);
  EXPECT_TRUE(first) << first;
  EXPECT_EQ(Once(test).digest, first.digest);
}

TEST(ProgramTest, OtherTestsKeepRealTimeAndThreads) {
  EXPECT_TRUE(Once([](World&) { sleep_for(seconds(20)); }));
  const auto now =
      std::async(std::launch::async, [] { return time(nullptr); }).get();
  EXPECT_GT(now, 1'750'000'000);
}

// commands_test.py reads this run's page, and repeats it.
TEST(PageTest, AHandlerRunsTwice) {
  const Report report = Once([](World& world) {
    int runs = 0;
    const Program host = world.Start("host", [&] {
      Client cluster;
      const auto hosted = Actors(cluster, "carts")
                              .Host(DurableActor<string>().Write(
                                  "buy", [&](string& cart, auto& item) {
                                    sleep_for(seconds(++runs == 1 ? 100 : 0));
                                    cart += item;
                                  }));
      pause();
    });
    Client cluster;
    auto call = std::async(std::launch::async, [&] {
      return Actors(cluster, "carts").Call("ann", "buy", "tea", seconds(20));
    });
    sleep_for(seconds(5));
    host.Restart();
    world.Note("</script>\ta note");
    world.Fail(call.get() ? "done" : "the call has failed");
  });
  std::cout << report;
  EXPECT_EQ(report.failure, "done");
}

TEST(PropertyTest, RapidCheckShrinksTheInputOfASimulation) {
  int smallest = 1'000;
  const bool holds = rc::check([&] {
    const int count = *rc::gen::resize(100, rc::gen::inRange(0, 40));
    const Report report = Once([count](World& world) {
      if (count >= 7) {
        world.Fail("too many");
      }
    });
    smallest = report ? smallest : std::min(smallest, count);
    RC_ASSERT(report);
  });
  EXPECT_FALSE(holds);
  EXPECT_EQ(smallest, 7);
}

}  // namespace
}  // namespace raregistry::simulation
