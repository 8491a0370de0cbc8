// Connects <raregistry/simulation.h> to the test frameworks and coverage tools
// that a test happens to use. It needs none of them, and is not an API. The
// templates depend on `Test`, so that the order of includes does not matter.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_RAREGISTRY_SIMULATION_FRAMEWORKS_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_RAREGISTRY_SIMULATION_FRAMEWORKS_H_

#include <span>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>

// The usual header of Catch2 3 does not declare its listeners.
#if defined(CATCH_TEST_MACROS_HPP_INCLUDED) && \
    __has_include(<catch2/reporters/catch_reporter_event_listener.hpp>)
#include <catch2/catch_test_case_info.hpp>
#include <catch2/reporters/catch_reporter_event_listener.hpp>
#include <catch2/reporters/catch_reporter_registrars.hpp>
#endif

// These stay incomplete in a test that does not use their framework.
namespace testing {
class EmptyTestEventListener;
class TestPartResult;
class UnitTest;
}  // namespace testing

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmismatched-tags"
namespace Catch {
class AssertionHandler;
struct AssertionStats;
class EventListenerBase;
struct IResultCapture;
template <typename T>
class ListenerRegistrar;
struct TestCaseInfo;
}  // namespace Catch
#pragma GCC diagnostic pop

namespace doctest {
struct AssertData;
struct CurrentTestCaseStats;
struct IReporter;
struct MessageData;
struct QueryData;
struct SubcaseSignature;
struct TestCaseData;
struct TestCaseException;
struct TestRunStats;
template <typename Reporter>
int registerReporter(const char* name, int priority, bool isReporter);
}  // namespace doctest

namespace raregistry::simulation::internal {

// Both are empty without GoogleTest.
struct Framework {
  std::string test_name;
  std::span<const char> instance;
};

struct Tools {
  std::string filter;          // the argument that selects the current test
  bool needs_console = false;  // Catch2's failures show only in its output
  void (*prepare_run)() = nullptr;
  void (*write_coverage)() = nullptr;
};

// Like World::Fail, but returns at once outside a simulation.
void FailIfSimulated(std::string_view rule, std::string_view detail);
// Overrides a virtual function of one object, and returns the former one.
void* ReplaceVirtual(void* object, const void* method, void* function);

inline void FailAt(const char* file, size_t line, std::string_view detail) {
  FailIfSimulated(std::string(file) + ":" + std::to_string(line), detail);
}

template <typename Listener, typename Part>
struct FailureListener : Listener {
  void OnTestPartResult(const Part& part) override {
    if (part.failed()) {
      const char* file = part.file_name();
      FailIfSimulated(std::string(file == nullptr ? "GoogleTest" : file) + ":" +
                          std::to_string(part.line_number()),
                      part.summary());
    }
  }
};

template <typename UnitTest, typename Listener>
void AppendOnce() {
  static const bool appended =
      (UnitTest::GetInstance()->listeners().Append(new Listener), true);
  static_cast<void>(appended);
}

template <typename Test, typename UnitTest = ::testing::UnitTest>
Framework JoinGoogleTest() {
  Framework framework;
  if constexpr (requires { sizeof(UnitTest); }) {
    AppendOnce<UnitTest, FailureListener<::testing::EmptyTestEventListener,
                                         ::testing::TestPartResult>>();
    const UnitTest* instance = UnitTest::GetInstance();
    framework.instance = {reinterpret_cast<const char*>(instance),
                          sizeof *instance};
    if (const auto* info = instance->current_test_info()) {
      framework.test_name =
          std::string(info->test_suite_name()) + "." + info->name();
    }
  }
  return framework;
}

// Both frameworks read these characters as the syntax of a filter.
inline std::string FilterFor(std::string_view name, std::string_view special) {
  std::string filter;
  for (const char c : name) {
    filter.append(special.find(c) == special.npos ? 0 : 1, '\\') += c;
  }
  return filter.starts_with('-') ? "*" + filter : filter;
}

template <typename Reporter, typename Assert = ::doctest::AssertData,
          typename Message = ::doctest::MessageData,
          typename Case = ::doctest::TestCaseData>
struct DoctestListener : Reporter {
  static constexpr int kIsWarning = 1;
  static inline const char* test_name = "";
  static inline const int registered =
      ::doctest::registerReporter<DoctestListener>("raregistry", 0, false);

  template <typename Options>
  explicit DoctestListener(const Options&) {}

  void log_assert(const Assert& check) override {
    if (check.m_failed && (check.m_at & kIsWarning) == 0) {
      FailAt(check.m_file, check.m_line,
             std::string(check.m_expr) + "\n" +
                 (check.m_threw ? check.m_exception : check.m_decomp).c_str());
    }
  }
  void log_message(const Message& message) override {
    if ((message.m_severity & kIsWarning) == 0) {
      FailAt(message.m_file, message.m_line, message.m_string.c_str());
    }
  }
  void test_case_start(const Case& test) override { test_name = test.m_name; }
  void test_case_reenter(const Case&) override {}
  void test_case_skipped(const Case&) override {}
  void test_case_end(const ::doctest::CurrentTestCaseStats&) override {}
  void test_case_exception(const ::doctest::TestCaseException&) override {}
  void subcase_start(const ::doctest::SubcaseSignature&) override {}
  void subcase_end() override {}
  void report_query(const ::doctest::QueryData&) override {}
  void test_run_start() override {}
  void test_run_end(const ::doctest::TestRunStats&) override {}
};

inline constexpr std::string_view kCatchFilterSyntax = "\\,[]~\"";

// For Catch2 3.
template <typename Base, typename Stats = ::Catch::AssertionStats,
          typename Case = ::Catch::TestCaseInfo>
struct CatchListener : Base {
  static inline const Case* running = nullptr;
  static const ::Catch::ListenerRegistrar<CatchListener> registrar;

  using Base::Base;
  void testCaseStarting(const Case& test) override { running = &test; }
  void assertionEnded(const Stats& stats) override {
    const auto& result = stats.assertionResult;
    if (!result.isOk()) {
      FailAt(result.getSourceInfo().file, result.getSourceInfo().line,
             result.getExpressionInMacro() + "\n" +
                 result.getExpandedExpression() +
                 std::string(result.getMessage()));
    }
  }
};

template <typename Base, typename Stats, typename Case>
const ::Catch::ListenerRegistrar<CatchListener<Base, Stats, Case>>
    CatchListener<Base, Stats, Case>::registrar("raregistry");

// Catch2 2 accepts listeners only from a file that has opted in, and some of
// its reporters print nothing until the end. This wraps one of its handlers.
template <auto kMethod, typename Method = decltype(kMethod)>
struct CatchHandler;

template <auto kMethod, typename Capture, typename Info, typename... Rest>
struct CatchHandler<kMethod, void (Capture::*)(const Info&, Rest...)> {
  using Function = void (*)(Capture*, const Info&, Rest...);
  static constexpr int kSuppressFail = 8;
  static inline Function original = nullptr;

  template <typename Part>
  static void Print(std::ostream& out, const Part& part) {
    if constexpr (requires { part.streamReconstructedExpression(out); }) {
      part.streamReconstructedExpression(out);
    } else if constexpr (requires { std::string(part); }) {
      out << std::string(part);
    }
  }
  static void Handle(Capture* capture, const Info& info, Rest... rest) {
    original(capture, info, std::forward<Rest>(rest)...);
    if (!capture->lastAssertionPassed() &&
        (info.resultDisposition & kSuppressFail) == 0) {
      std::ostringstream out;
      out << info.macroName << "(" << info.capturedExpression << ")\n";
      (Print(out, rest), ...);
      FailAt(info.lineInfo.file, info.lineInfo.line, out.str());
    }
  }
  static void Install(Capture* capture) {
    const auto method = kMethod;
    original = reinterpret_cast<Function>(
        ReplaceVirtual(capture, &method, reinterpret_cast<void*>(&Handle)));
  }
};

// Catch2 3 defines this function inline, so only its symbol is declared here.
[[gnu::weak]] ::Catch::IResultCapture& CatchCapture() __asm__(
    "_ZN5Catch16getResultCaptureEv");

template <typename Capture>
void JoinOldCatch(Tools* tools) {
  static Capture* capture = nullptr;
#if __cpp_exceptions
  try {
    capture = CatchCapture == nullptr ? nullptr : &CatchCapture();
  } catch (...) {
    capture = nullptr;  // No test case is running.
  }
#else
  capture = CatchCapture == nullptr ? nullptr : &CatchCapture();
#endif
  if (capture == nullptr) {
    return;
  }
  tools->filter = FilterFor(capture->getCurrentTestName(), kCatchFilterSyntax);
  tools->prepare_run = [] {
    CatchHandler<&Capture::handleExpr>::Install(capture);
    CatchHandler<&Capture::handleMessage>::Install(capture);
    CatchHandler<&Capture::handleNonExpr>::Install(capture);
    CatchHandler<&Capture::handleUnexpectedExceptionNotThrown>::Install(
        capture);
    CatchHandler<&Capture::handleUnexpectedInflightException>::Install(capture);
  };
}

// gcov's runtime is private to the executable. GCC links its documented
// function only on request, so this walks its list of modules instead.
struct GcovModule {
  void* objects;
  unsigned flags;
  GcovModule* next;
};
struct GcovModules {
  unsigned version;
  GcovModule* first;
};
[[gnu::weak]] extern GcovModules gcov_modules __asm__("__gcov_master");
[[gnu::weak]] void DumpGcovModule(GcovModule*) __asm__("__gcov_dump_one");
[[gnu::weak]] void DumpGcov() __asm__("__gcov_dump");

inline void WriteCoverage() {
  if (DumpGcov != nullptr) {
    DumpGcov();
  } else if (DumpGcovModule != nullptr && &gcov_modules != nullptr) {
    for (auto* one = gcov_modules.first; one != nullptr; one = one->next) {
      DumpGcovModule(one);
    }
  }
}

template <typename Test, typename Handler = ::Catch::AssertionHandler,
          typename Capture = ::Catch::IResultCapture,
          typename CatchBase = ::Catch::EventListenerBase,
          typename Case = ::Catch::TestCaseInfo,
          typename Reporter = ::doctest::IReporter>
Tools JoinOtherTools() {
  Tools tools{.filter = {}, .write_coverage = &WriteCoverage};
  if constexpr (requires { sizeof(Reporter); }) {
    using Listener = DoctestListener<Reporter>;
    static_cast<void>(Listener::registered);
    tools.filter = "--test-case=" + FilterFor(Listener::test_name, "\\,");
  }
  if constexpr (requires {
                  sizeof(CatchBase);
                  sizeof(Case);
                  sizeof(::Catch::ListenerRegistrar<CatchBase>);
                }) {
    using Listener = CatchListener<CatchBase>;
    static_cast<void>(&Listener::registrar);
    if (Listener::running != nullptr) {
      tools.filter = FilterFor(Listener::running->name, kCatchFilterSyntax);
    }
  } else if constexpr (requires { &Capture::assertionPassed; }) {
    JoinOldCatch<Capture>(&tools);
  } else if constexpr (requires { sizeof(Handler); }) {
    tools.needs_console = true;
  }
  return tools;
}

}  // namespace raregistry::simulation::internal

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_RAREGISTRY_SIMULATION_FRAMEWORKS_H_
