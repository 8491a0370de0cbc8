// Seeded runs: a strict reader follows /v1/changes through nodes that lag,
// forget and fail, while sessions write. Its copy must be the cluster's state.
#include <cstdint>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "registry/http_api/reads.h"
#include "registry/http_api/reads_test_cluster.h"
#include "registry/text/entries.h"

namespace raregistry::registry::reads_test {
namespace {

// Each registration as JSON, by key and by the revision of the registration.
using Copy = std::map<std::pair<std::string, std::string>, std::string>;

// The text between `before` and the next of the characters `ends`.
std::string Between(const std::string& text, const std::string& before,
                    const char* ends) {
  const size_t found = text.find(before);
  if (found == text.npos) return "";
  const size_t begin = found + before.size();
  return text.substr(begin, text.find_first_of(ends, begin) - begin);
}

// How often the runs met the cases that they are meant to cover.
struct Coverage {
  int changes_within_a_list = 0;
  int resumed_in_a_list = 0;
  int resumed_in_a_revision = 0;
  int resets = 0;
  int polls_in_parts = 0;
  int polls_at_a_lagging_node = 0;
};

// Sessions that write at random to the registry "r", and the state of the keys
// with a prefix after each revision.
class Writers {
 public:
  Writers(uint64_t seed, std::string prefix)
      : draws_(seed),
        prefix_(std::move(prefix)),
        cluster_(Draw(2) == 0 ? 4 + Draw(20) : kHistoryChanges) {
    cluster_.set_changes_bytes(Draw(2) == 0 ? Draw(300) : 1 << 20);
    Record();
    for (SessionId& session : sessions_) session = Open();
  }

  uint64_t Draw(uint64_t below) { return draws_() % below; }
  TestCluster& cluster() { return cluster_; }
  const Copy& StateAt(const std::string& revision) {
    return states_.at(revision);
  }
  const Copy& State() {
    return StateAt(absl::StrCat(cluster_.revision().value()));
  }

  void Write() {
    SessionId& session = sessions_[Draw(sessions_.size())];
    const std::string key = absl::StrCat(Draw(4) == 0 ? "b" : "a", Draw(8));
    const Value value = static_cast<int64_t>(Draw(1000));
    const uint64_t choice = Draw(200);
    if (!cluster_.state().CreatedOf("r").has_value()) {
      Do(session, CreateRegistry{"r", Draw(2) == 0 ? RegistryKind::kUnique
                                                   : RegistryKind::kDuplicate});
    } else if (choice < 80) {
      Do(session, Register{"r", key, value, Draw(2)});
    } else if (choice < 110) {
      Do(session, Claim{"r", key, value, Draw(2)});
    } else if (choice < 150) {
      Do(session, UpdateValue{"r", key, SetValue{value}, {}, 0, true});
    } else if (choice < 180) {
      Do(session, Unregister{"r", key, Draw(2)});
    } else if (choice < 188) {
      Do(session, EndProcess{Draw(2)});
    } else if (choice < 198) {
      Do(session, EndSession{});
      session = Open();
    } else {
      cluster_.Commit({.operation = ExpireSessions{sessions_}});
      Record();
      for (SessionId& expired : sessions_) expired = Open();
      Do(session, DropRegistry{"r"});
    }
  }

  // Some writes happen, the nodes advance, and any node replies.
  ReadReply ReadInTurmoil(const CallBody& call) {
    while (Draw(2) == 0) Write();
    for (size_t node = 1; node < TestCluster::kNodes; ++node) {
      if (Draw(3) == 0) cluster_.Advance(node, Draw(8), Draw(6));
    }
    return cluster_.Read(Draw(TestCluster::kNodes),
                         std::get<ReadRequest>(call));
  }

 private:
  SessionId Open() {
    const SessionId session = cluster_.Open();
    Record();
    return session;
  }
  void Do(SessionId session, Operation operation) {
    cluster_.Do(session, std::move(operation));
    Record();
  }
  void Record() {
    const ReadReply all = cluster_.state().Read(
        List{.registry = "r", .range = KeyRange::OfPrefix(prefix_)});
    Copy& state = states_[absl::StrCat(all.revision.value())];
    for (size_t i = 0; i < all.keys.size(); ++i) {
      JsonWriter json;
      registry::Write(all.registrations[i], &json);
      state[{all.keys[i],
             absl::StrCat(all.registrations[i].revision.value())}] =
          json.Take();
    }
  }

  std::mt19937_64 draws_;
  const std::string prefix_;
  TestCluster cluster_;
  std::vector<SessionId> sessions_ = std::vector<SessionId>(3);
  std::map<std::string, Copy> states_;
};

// Applies one change, and fails if it is repeated or out of order.
void ApplyStrictly(const std::string& change, Copy* copy) {
  const std::string registration =
      Between(change, "\"registration\":", "}") + "}";
  const std::pair place(Between(change, "\"key\":\"", "\""),
                        Between(registration, "\"revision\":", ","));
  const std::string event = Between(change, "\"event\":\"", "\"");
  const auto known = copy->find(place);
  if (event == "registered") {
    ASSERT_TRUE(known == copy->end()) << "known already: " << change;
    (*copy)[place] = registration;
    return;
  }
  ASSERT_TRUE(known != copy->end()) << "unknown: " << change;
  if (event == "updated") {
    ASSERT_LT(std::stoull(Between(known->second, "\"modified\":", "}")),
              std::stoull(Between(registration, "\"modified\":", "}")))
        << "not newer: " << change;
    known->second = registration;
  } else {
    ASSERT_EQ(known->second, registration) << change;
    copy->erase(known);
  }
}

// A reader of Server-Sent Events. It hears of `reset` either through
// `onmessage`, or through a listener for the named event.
class StreamReader {
 public:
  StreamReader(Writers* writers, bool named_reset, Coverage* coverage)
      : writers_(writers), named_reset_(named_reset), coverage_(coverage) {}

  const Copy& copy() const { return copy_; }
  const std::string& last_id() const { return last_id_; }

  // An incomplete event at the end is discarded, as when a connection breaks.
  void Receive(const std::string& bytes) {
    size_t begin = 0;
    for (size_t end = bytes.find("\n\n");
         end != bytes.npos && !testing::Test::HasFailure();
         begin = end + 2, end = bytes.find("\n\n", begin)) {
      Dispatch("\n" + bytes.substr(begin, end + 1 - begin));
    }
  }

 private:
  void Dispatch(const std::string& block) {
    const std::string id = Between(block, "\nid: ", "\n");
    const std::string name = Between(block, "\nevent: ", "\n");
    const std::string data = Between(block, "\ndata: ", "\n");
    const std::string event = Between(data, "\"event\":\"", "\"");
    if (!id.empty()) last_id_ = id;
    if (event == "reset") {
      if (name.empty() != named_reset_) copy_.clear();
      ++coverage_->resets;
    } else if (event == "complete") {
      ASSERT_EQ(copy_, writers_->StateAt(Between(data, "\"revision\":", ",")));
    } else if (!data.empty()) {
      ApplyStrictly(data, &copy_);
      coverage_->changes_within_a_list += id == "list" && event != "registered";
    }
    if (!id.empty() && id.find_first_not_of("0123456789") == id.npos) {
      ASSERT_EQ(copy_, writers_->StateAt(id)) << "at the id " << id;
    }
  }

  Writers* const writers_;
  const bool named_reset_;
  Coverage* const coverage_;
  Copy copy_;
  std::string last_id_;
};

std::unique_ptr<HttpExchange> ExchangeFor(const std::string& target,
                                          const std::string& last_id = "") {
  return std::get<std::unique_ptr<HttpExchange>>(
      RouteRead({.method = "GET", .last_event_id = last_id},
                ParseTarget(target).value(), raft::Time()));
}

void RunStream(uint64_t seed, Coverage* coverage) {
  const std::string prefix = seed % 3 == 0 ? "a" : "";
  Writers writers(seed, prefix);
  for (uint64_t i = writers.Draw(40); i > 0; --i) writers.Write();
  const std::string target =
      absl::StrCat("/v1/changes/r?output=stream&prefix=", prefix,
                   "&limit=", 1 + writers.Draw(4),
                   writers.Draw(4) == 0 ? "&max_age=1s" : "");
  StreamReader reader(&writers, writers.Draw(2) == 0, coverage);
  std::unique_ptr<HttpExchange> stream = ExchangeFor(target);
  for (int step = 0; step < 80 && !testing::Test::HasFailure(); ++step) {
    const bool fails = writers.Draw(40) == 0;
    const CallResult result =
        fails ? CallResult(Failure{}) : writers.ReadInTurmoil(stream->next());
    ASSERT_EQ(stream->Take(result, raft::Time()).has_value(), fails);
    const std::string bytes = stream->TakeParts();
    const bool breaks = writers.Draw(8) == 0;
    reader.Receive(breaks ? bytes.substr(0, writers.Draw(bytes.size() + 1))
                          : bytes);
    if (!fails && !breaks) continue;
    const std::string& id = reader.last_id();
    coverage->resumed_in_a_list += id == "list";
    coverage->resumed_in_a_revision += id.find('+') != id.npos;
    stream = writers.Draw(2) == 0
                 ? ExchangeFor(target, id)
                 : ExchangeFor(absl::StrCat(target, "&after=", id));
  }
  const std::string end = absl::StrCat(writers.cluster().revision().value());
  for (int step = 0; step < 1000 && reader.last_id() != end; ++step) {
    stream->Take(
        writers.cluster().Read(0, std::get<ReadRequest>(stream->next())),
        raft::Time());
    reader.Receive(stream->TakeParts());
    if (testing::Test::HasFailure()) return;
  }
  EXPECT_EQ(reader.last_id(), end);
  EXPECT_EQ(reader.copy(), writers.State());
}

TEST(EventStreamTest, EventsAddUpToTheState) {
  Coverage coverage;
  for (uint64_t seed = 1; seed <= 400 && !HasFailure(); ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    RunStream(seed, &coverage);
  }
  EXPECT_GT(coverage.changes_within_a_list, 50);
  EXPECT_GT(coverage.resumed_in_a_list, 50);
  EXPECT_GT(coverage.resumed_in_a_revision, 50);
  EXPECT_GT(coverage.resets, 50);
}

void RunLongPolls(uint64_t seed, Coverage* coverage) {
  Writers writers(seed, "");
  std::string after = "1";
  Copy copy;
  for (int poll = 0; poll < 30 && !testing::Test::HasFailure(); ++poll) {
    const auto exchange = ExchangeFor("/v1/changes/r?after=" + after);
    std::optional<HttpResponse> response;
    int calls = 0;
    for (; !response.has_value(); ++calls) {
      ASSERT_LT(calls, 200) << "the poll makes no progress";
      response =
          exchange->Take(writers.ReadInTurmoil(exchange->next()), raft::Time());
    }
    coverage->polls_at_a_lagging_node += response->status == 503;
    if (response->status == 410) {
      after = absl::StrCat(writers.cluster().revision().value());
      copy = writers.State();
    }
    if (response->status != 200) continue;
    coverage->polls_in_parts += calls > 2;
    const std::string& body = response->body;
    for (size_t at = body.find("\"event\""); at != body.npos;
         at = body.find("\"event\"", at + 1)) {
      ApplyStrictly(body.substr(at), &copy);
    }
    after = Between(body, "\"revision\":", ",");
    ASSERT_EQ(copy, writers.StateAt(after)) << body;
  }
}

TEST(LongPollTest, ResponsesAddUpToTheState) {
  Coverage coverage;
  for (uint64_t seed = 1; seed <= 200 && !HasFailure(); ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    RunLongPolls(seed, &coverage);
  }
  EXPECT_GT(coverage.polls_in_parts, 10);
  EXPECT_GT(coverage.polls_at_a_lagging_node, 10);
}

}  // namespace
}  // namespace raregistry::registry::reads_test
