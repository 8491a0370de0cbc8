#include "net/runtime/program_life.h"

#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <string>
#include <thread>

#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

// A child process that reports its OwnLife() and waits to be killed.
class Child {
 public:
  // With `without_first`, the main thread exits and another thread continues.
  explicit Child(bool without_first = false) {
    std::array<int, 2> pipe_ends{};
    EXPECT_EQ(pipe(pipe_ends.data()), 0);
    pid_ = fork();
    if (pid_ == 0) {
      const auto say = [&] {
        const std::string life = OwnLife();
        if (write(pipe_ends[1], life.data(), life.size()) < 0) _exit(1);
        alarm(60);
        while (true) pause();
      };
      if (!without_first) say();
      std::thread(say).detach();
      syscall(SYS_exit, 0);  // exits only this thread
    }
    std::array<char, 64> text{};
    const ssize_t size = read(pipe_ends[0], text.data(), text.size());
    life_.assign(text.data(), size > 0 ? static_cast<size_t>(size) : 0);
    close(pipe_ends[0]);
    close(pipe_ends[1]);
  }
  ~Child() { Reap(); }

  const std::string& life() const { return life_; }
  // Kills the process without reaping it, so that it remains a zombie.
  void Kill() {
    kill(pid_, SIGKILL);
    siginfo_t info{};
    waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOWAIT);
  }
  void Reap() {
    if (pid_ == 0) return;
    kill(pid_, SIGKILL);
    waitpid(pid_, nullptr, 0);
    pid_ = 0;
  }

 private:
  pid_t pid_ = 0;
  std::string life_;
};

TEST(ProgramLifeTest, AProcessLivesUntilItIsKilled) {
  Child child;
  ASSERT_EQ(child.life().size(), 22u);
  EXPECT_NE(child.life(), OwnLife());
  EXPECT_FALSE(IsGone(child.life()));
  child.Kill();
  EXPECT_TRUE(IsGone(child.life()));
  child.Reap();
  EXPECT_TRUE(IsGone(child.life()));
  EXPECT_FALSE(IsGone(OwnLife()));
}

TEST(ProgramLifeTest, AProcessLivesOnWithoutItsFirstThread) {
  Child child(/*without_first=*/true);
  ASSERT_EQ(child.life().size(), 22u);
  EXPECT_FALSE(IsGone(child.life()));
  child.Kill();
  EXPECT_TRUE(IsGone(child.life()));
}

TEST(ProgramLifeTest, WhatIsNotOfThisSystemCountsAsAlive) {
  Child child;
  std::string elsewhere = child.life();
  elsewhere[0] = elsewhere[0] == 'A' ? 'B' : 'A';
  child.Reap();
  EXPECT_TRUE(IsGone(child.life()));
  EXPECT_FALSE(IsGone(elsewhere));
  EXPECT_FALSE(IsGone(""));
  EXPECT_FALSE(IsGone("host"));
  EXPECT_FALSE(IsGone(child.life() + "AAAA"));
}

}  // namespace
}  // namespace raregistry::net
