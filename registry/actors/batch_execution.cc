#include "registry/actors/batch_execution.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

constexpr size_t kCauseBytesMax = 4 << 10;
constexpr std::string_view kCannotSend = "a message or timer is invalid: ";
constexpr size_t kBatchResponseBytes = kSavedResponsesBytesMax - kValueBytesMax;
// A batch that sends ends sooner, so that one more handler still fits into the
// log entry, and into kOutgoingMax.
constexpr size_t kSendingBatchBytes = 32 << 10;
constexpr size_t kBytesPerSend = 64;
static_assert(kSendingBatchBytes / kBytesPerSend + kHandlerSendsMax <=
              kOutgoingMax);

std::string_view BytesOf(const SharedText& text) {
  return text == nullptr ? std::string_view() : std::string_view{*text};
}

// Turns an output that is too large into a failure, and shortens a long cause.
ActorResult Limited(ActorResult result, const char* what, size_t limit) {
  if (!result.ok()) {
    if (result.text.size() > kCauseBytesMax) result.text.resize(kCauseBytesMax);
    return result;
  }
  if (result.text.size() <= limit) return result;
  return {ActorResult::Status::kThrew,
          absl::StrCat("the ", what, " has ", result.text.size(),
                       " bytes, and the limit is ", limit)};
}

bool Require(ActorResult result, const char* problem, BatchRun* run) {
  if (result.ok()) return true;
  run->broken = problem + Limited(std::move(result), "", 0).text;
  return false;
}

bool LoadState(std::string_view bytes, ActorObject* object, BatchRun* run) {
  return Require(object->Load(bytes),
                 "the actor's state cannot be loaded: ", run);
}

// The cluster would refuse the whole batch for one invalid message.
ActorResult WithValidSends(ActorResult result, ClusterTime now) {
  const auto fail = [](const auto&... why) {
    return ActorResult{ActorResult::Status::kThrew,
                       absl::StrCat(std::string(kCannotSend), why...)};
  };
  if (!result.ok()) result.outgoing.clear();
  size_t bytes = 0;
  for (const OutgoingMessage& out : result.outgoing) {
    std::string field;
    const Error error = ValidateOutgoing(out, &field);
    if (error != Error::kOk) {
      return fail(
          "its ", field == "registry" ? "type" : field,
          error == Error::kTooLarge ? " exceeds the limit" : " is empty");
    }
    if (out.kind == OutgoingMessage::Kind::kSetTimerAt &&
        now != ClusterTime() &&
        ClusterTime(out.delay.value()) > now + kDelayMax) {
      return fail("its time is more than 10 years ahead");
    }
    bytes += out.size();
  }
  if (result.outgoing.size() <= kHandlerSendsMax &&
      bytes <= kHandlerSendBytesMax) {
    return result;
  }
  return fail("the handler sent ", result.outgoing.size(), " messages with ",
              bytes, " bytes, and the limits are ", kHandlerSendsMax, " and ",
              kHandlerSendBytesMax);
}

// Whether an earlier handler of the batch has failed in the message's queue, or
// has cancelled or replaced this timer.
bool IsSkipped(const ActorMessage& message, const RunBatch& batch,
               const BatchRun& run) {
  for (size_t i = 0; i < run.results.size(); ++i) {
    const ActorResult& earlier = run.results[i];
    if (!earlier.ok() && message.SharesQueueWith(*batch.requests[i].message)) {
      return true;
    }
    const auto changes_it = [&message](const OutgoingMessage& out) {
      return out.timer == message.source ||
             out.kind == OutgoingMessage::Kind::kCancelTimers;
    };
    if (message.kind == ActorMessage::Kind::kTimer &&
        std::ranges::any_of(earlier.outgoing, changes_it)) {
      return true;
    }
  }
  return false;
}

// The new state is decoded again, so that a state which no later activation
// could load is never committed.
ActorResult RunDurableWrite(const RunBatch& batch, const ActorRequest& request,
                            raft::Time start, ActorObject* object,
                            BatchRun* run) {
  ActorResult result =
      Limited(object->Handle(request), "response", kValueBytesMax);
  if (!result.outgoing.empty()) {
    result = WithValidSends(std::move(result), request.ClusterTimeAt(start));
  }
  if (result.ok()) {
    ActorResult state = Limited(object->Encode(), "state", kValueBytesMax);
    ActorResult loaded = state.ok() ? object->Load(state.text) : state;
    if (loaded.ok()) {
      run->state = std::move(state.text);
      return result;
    }
    result = Limited(std::move(loaded), "", 0);
  }
  LoadState(run->state.has_value() ? *run->state : BytesOf(batch.state), object,
            run);
  return result;
}

}  // namespace

// The time makes a message's ID unique across clusters. Unlike the founding ID,
// it survives a restore.
std::string ActorRequest::CallIdText() const {
  if (message != nullptr) {
    return absl::StrCat("m", absl::Hex(message->sent.micros()), "-",
                        message->id.value());
  }
  return absl::StrCat(absl::Hex(founding.value()), "-", session.value(), "-",
                      sequence.value());
}

ClusterTime ActorRequest::ClusterTimeAt(raft::Time now) const {
  if (clock_offset == raft::Duration(0)) return {};
  // Only a retry can be taken early, after the clock has gone back.
  return message == nullptr || message->retried()
             ? now + clock_offset
             : std::max(now + clock_offset, message->due);
}

BatchRun ExecuteBatch(const RunBatch& batch, ActorObject* object) {
  BatchRun run{.activation = batch.activation};
  const raft::Time taken = object->Now();
  const auto too_late = [&] {
    return batch.begin_by != raft::Time::Never() &&
           object->Now() >= object->LeaseEnd(batch);
  };
  if (batch.first && too_late()) {
    run.broken = "the actor's host did not start it within its lease";
    return run;
  }
  if ((batch.first || batch.reload) &&
      LoadState(BytesOf(batch.state), object, &run) && batch.first) {
    Require(object->Start(), "the actor's start hook failed: ", &run);
  }
  const raft::Time start = object->Now();
  run.setup = start - taken;
  if (run.broken.has_value()) return run;
  size_t bytes = 0;
  size_t bytes_max = kBatchResponseBytes;
  raft::Time now = start;
  for (const ActorRequest& request : batch.requests) {
    const bool full = bytes >= std::min(bytes_max, batch.bytes);
    if (full || run.broken.has_value() || too_late()) break;
    // The start hook does not count as waiting.
    const bool late = now >= request.deadline ||
                      (run.results.empty() ? taken : now) >= request.begin_by;
    if (late || now - start >= batch.time) break;
    if (request.message && IsSkipped(*request.message, batch, run)) {
      run.results.push_back({ActorResult::Status::kSkipped});
      continue;
    }
    if (request.message && request.read_only) {
      run.results.push_back(
          {ActorResult::Status::kNotRun,
           "a message needs a Write method, and this is a Read"});
      continue;
    }
    run.results.push_back(
        batch.durable && !request.read_only
            ? RunDurableWrite(batch, request, now, object, &run)
            : Limited(object->Handle(request), "response", kMessageBytesMax));
    bytes += run.results.back().text.size();
    for (const OutgoingMessage& out : run.results.back().outgoing) {
      bytes += kBytesPerSend + out.size();
      bytes_max = kSendingBatchBytes;
    }
    const raft::Time before = std::exchange(now, object->Now());
    run.results.back().took = now - before;
  }
  if (run.state == BytesOf(batch.state)) run.state.reset();
  return run;
}

// Receipts and hosts of release 1.3 have only the text to tell them apart.
bool IsHandlersOwnFailure(std::string_view text) {
  const auto exceeds = [&](std::string_view prefix) {
    return text.starts_with(prefix) &&
           text.find(" bytes, and the limit is ") != std::string_view::npos;
  };
  constexpr std::array<std::string_view, 7> kOthers = {
      kCannotSend,
      kNoSuchMethod,
      "the call is malformed",
      "the request cannot be decoded",
      "the response cannot be encoded",
      "the state cannot be encoded",
      "the state cannot be decoded"};
  return !exceeds("the response has ") && !exceeds("the state has ") &&
         std::ranges::none_of(kOthers, [&](std::string_view other) {
           return text.starts_with(other);
         });
}

void ExecuteStop(const RunStop& stop, ActorObject* object) {
  if (!stop.hook) return;
  if (stop.reload && !object->Load(BytesOf(stop.state)).ok()) return;
  object->Stop(stop.reason);
}

}  // namespace raregistry::registry
