#include "registry/actors/batch_execution.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"

namespace raregistry::registry {
namespace {

constexpr size_t kCauseBytesMax = 4 << 10;
constexpr size_t kBatchResponseBytes = kSavedResponsesBytesMax - kValueBytesMax;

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

// The new state is decoded again, so that a state which no later activation
// could load is never committed.
ActorResult RunDurableWrite(const RunBatch& batch, const ActorRequest& request,
                            ActorObject* object, BatchRun* run) {
  ActorResult result =
      Limited(object->Handle(request), "response", kValueBytesMax);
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

std::string ActorRequest::CallIdText() const {
  return absl::StrCat(absl::Hex(founding.value()), "-", session.value(), "-",
                      sequence.value());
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
      !LoadState(BytesOf(batch.state), object, &run)) {
    return run;
  }
  if (batch.first &&
      !Require(object->Start(), "the actor's start hook failed: ", &run)) {
    return run;
  }
  size_t bytes = 0;
  const raft::Time start = object->Now();
  raft::Time now = start;
  for (const ActorRequest& request : batch.requests) {
    if (bytes >= kBatchResponseBytes || run.broken.has_value() || too_late()) {
      break;
    }
    // The start hook does not count as waiting.
    const bool late = now >= request.deadline ||
                      (run.results.empty() ? taken : now) >= request.begin_by;
    if (late || now - start >= batch.time) break;
    run.results.push_back(
        batch.durable && !request.read_only
            ? RunDurableWrite(batch, request, object, &run)
            : Limited(object->Handle(request), "response", kMessageBytesMax));
    bytes += run.results.back().text.size();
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
  constexpr std::array<std::string_view, 6> kOthers = {
      "there is no method \"",         "the call is malformed",
      "the request cannot be decoded", "the response cannot be encoded",
      "the state cannot be encoded",   "the state cannot be decoded"};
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
