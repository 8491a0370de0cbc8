// Skips a test that this machine cannot run. The counterpart for Python tests
// is tools/acceptance/harness/skip.py.
#ifndef RAREGISTRY_RAFT_TESTING_SKIP_H_
#define RAREGISTRY_RAFT_TESTING_SKIP_H_

#include <cstdlib>
#include <string>

#include "gtest/gtest.h"

// Skips the test unless `available`. Under .ci/run, the test fails instead.
#define TEST_NEEDS(available, what)                          \
  if (!(available)) {                                        \
    if (std::getenv("RAREGISTRY_FORBID_SKIPS") != nullptr) { \
      FAIL() << "This test needs " << (what);                \
    }                                                        \
    GTEST_SKIP() << "SKIPPED: needs " << (what);             \
  }

// `program` is a file in testdata/released.
#define TEST_NEEDS_RELEASE(program)                                            \
  TEST_NEEDS(                                                                  \
      std::system((std::string(program) + " --help >/dev/null").c_str()) == 0, \
      "x86-64 and the libraries of Debian 12, to run an earlier release")

#endif  // RAREGISTRY_RAFT_TESTING_SKIP_H_
