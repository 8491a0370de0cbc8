#include "sim/workloads/http/http_client.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kMeanActionGapUs = 40'000;
constexpr raft::Duration kReconnectPause = raft::Millis(100);
constexpr raft::Duration kPatientTimeout = raft::Millis(2'000);

void IgnoreResponse(const registry::HttpResponse*) {}

}  // namespace

HttpClient::HttpClient(HttpContext* http, Process process)
    : http_(http),
      context_(http->actors),
      process_(process),
      turns_(context_->seed, process, context_->scheduler,
             DrawProcessClock(context_->seed, process)),
      caller_(http, process) {}

// No other actor writes values of this range.
int64_t HttpClient::NewValue() {
  return int64_t{process_} * 1'000'000'000'000 + ++values_;
}

void HttpClient::Start() {
  context_->scheduler->After(1, {SimEvent::Kind::kRestart, process_});
  context_->scheduler->After(kMeanActionGapUs,
                             {SimEvent::Kind::kClient, process_});
}

void HttpClient::Crash(bool power, int64_t down_us) {
  if (!std::exchange(up_, false)) return;
  turns_.Die();
  caller_.Die(power);
  session_.reset();
  reader_.reset();
  reconnect_at_ = raft::Time::Never();
  context_->scheduler->After(down_us, {SimEvent::Kind::kRestart, process_});
}

void HttpClient::Pause(int64_t length_us) {
  turns_.Pause(context_->scheduler->now() + length_us);
}

void HttpClient::Rest() {
  rests_ = true;
  turns_.Resume();  // A pause could outlast the run.
  turns_.Request();
}

void HttpClient::OnEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kRestart) {
    up_ = true;
    turns_.NewLife();
  } else if (event.kind != SimEvent::Kind::kClient) {
    if (turns_.OnEvent(event)) RunTurn();
    return;
  } else if (event.arg != HttpNetwork::kMessagesArrived) {
    if (rests_) return;
    Draws draws(context_->seed, Stream::kOperation, process_, ++actions_, 1);
    // A faster client would give up most names before it has them.
    const int64_t gap_us = kMeanActionGapUs + context_->distance.round_trip_us;
    context_->scheduler->After(draws.Exponential(gap_us) + 1, event);
    if (!up_ || !context_->TakeStep(process_, StepKind::kAction, actions_)) {
      return;
    }
    due_action_ = actions_;
  }
  turns_.Request();
}

void HttpClient::RunTurn() {
  now_ = turns_.Read();
  caller_.SetTime(now_);
  if (session_.has_value()) session_->OnTime(now_);
  caller_.RunCallbacks();
  const uint64_t action = std::exchange(due_action_, 0);
  if (rests_) {
    if (session_.has_value()) session_->End();
    caller_.Close(hold_);
  } else if (action != 0) {
    Act(action);
  }
  if (now_ >= reconnect_at_) ConnectReader();
  raft::Time deadline = std::min(caller_.NextDeadline(), reconnect_at_);
  if (session_.has_value()) {
    deadline = std::min(deadline, session_->NextDeadline());
  }
  turns_.SetDeadline(deadline);
}

void HttpClient::Act(uint64_t action) {
  Draws draws(context_->seed, Stream::kOperation, process_, action);
  if (!session_.has_value() || session_->over()) {
    session_.emplace(
        ClientSession::Client{http_, &caller_, process_, &session_counts_,
                              [this] { return NewValue(); }},
        ++sessions_, now_);
  }
  if (http_->rules.records_enabled() && draws.Chance(700'000)) {
    return records_.Act(&draws, NewValue());
  }
  const uint64_t what = draws.Below(100);
  if (what < 6) return NewReader(&draws);
  if (what < 12) return HoldWithoutSession(&draws);
  if (what < 17) return WaitForName(&draws);
  if (what < 24) return caller_.BreakOne(&draws);
  if (!session_->is_open()) return;
  if (what < 54) return session_->Acquire(&draws);
  if (what < 76) return session_->ReleaseOne(&draws);
  if (what < 89) return session_->UpdateOne(&draws);
  if (what < 95) return session_->SendWrongKind(&draws);
  if (what < 99) return session_->HoldByConnection(&draws);
  session_->End();
}

// As curl does. SimulatedFront judges these holds.
void HttpClient::HoldWithoutSession(Draws* draws) {
  caller_.Close(hold_);
  const ContendedName& name = http_->names[draws->Below(http_->names.size())];
  const raft::Duration ttl =
      context_->distance.Lease(raft::Millis(draws->Between(300, 1'200)));
  std::string target =
      absl::StrCat("names/", name.registry, "/", name.key,
                   "?hold&integer&create=", std::string(ToString(name.kind)),
                   "&ttl=", ttl.value() / 1'000, "ms");
  if (name.kind == registry::RegistryKind::kUnique && draws->Chance(600'000)) {
    absl::StrAppend(&target, "&wait=", draws->Between(50, 1'500), "ms");
  }
  hold_ = caller_.Start({.method = "PUT",
                         .target = std::move(target),
                         .body = absl::StrCat(NewValue()),
                         .timeout = kPatientTimeout,
                         .on_response = IgnoreResponse});
}

// HttpRules judges the response.
void HttpClient::WaitForName(Draws* draws) {
  const ContendedName& name = http_->names[draws->Below(http_->names.size())];
  const bool gone = draws->Chance(500'000);
  caller_.Start({.method = "GET",
                 .target = absl::StrCat("names/", name.registry, "/", name.key,
                                        "?gone=", gone,
                                        "&wait=", draws->Between(0, 800), "ms"),
                 .timeout = kPatientTimeout,
                 .on_response = IgnoreResponse});
}

void HttpClient::NewReader(Draws* draws) {
  caller_.Close(stream_);
  reader_.emplace(http_->names[draws->Below(http_->names.size())].registry,
                  &http_->rules.history(), &stream_counts_);
  page_size_ = draws->Chance(700'000) ? 1 : 2;
  ConnectReader();
}

void HttpClient::ConnectReader() {
  reconnect_at_ = raft::Time::Never();
  const auto reconnect = [this] { reconnect_at_ = now_ + kReconnectPause; };
  stream_ = caller_.Start(
      {.method = "GET",
       .target = absl::StrCat("changes/", reader_->registry(),
                              "?output=stream&limit=", page_size_),
       .last_event_id = reader_->Reconnect(),
       .timeout = kPatientTimeout,
       .on_response =
           [reconnect](const registry::HttpResponse* response) {
             if (response == nullptr || response->status != 200) reconnect();
           },
       .on_part = [this](std::string_view bytes) { OnStreamPart(bytes); },
       .on_end = reconnect});
}

// Sometimes the connection breaks at any byte of the part.
void HttpClient::OnStreamPart(std::string_view bytes) {
  Draws draws(context_->seed, Stream::kRead, process_, ++parts_, 1);
  if (!rests_ && draws.Chance(80'000)) {
    bytes = bytes.substr(0, draws.Below(bytes.size()));
    caller_.Close(stream_);
    reconnect_at_ = now_ + raft::Millis(draws.Between(1, 400));
  }
  if (!bytes.empty()) context_->violations->Judged("stream_adds_up");
  const std::string wrong = reader_->Read(bytes);
  if (!wrong.empty()) http_->Violate("stream_adds_up", process_, wrong);
}

void HttpClient::AddBeliefs(std::vector<Belief>* beliefs) const {
  if (session_.has_value()) session_->AddBeliefs(turns_.Read(), beliefs);
}

Finding HttpClient::Unsettled() {
  // Nodes keep no changes before cluster version 2.
  if (!reader_.has_value() || reader_->IsCurrent() ||
      context_->state().version() < registry::Changes::kSince) {
    return {};
  }
  return {"stream_adds_up", absl::StrCat("the stream of client ", process_,
                                         " has not reached the state")};
}

void HttpClient::Count(Counters* counters) const {
  AddCounters("http_", session_counts_, counters);
  AddCounters("http_stream_", stream_counts_, counters);
}

}  // namespace raregistry::sim
