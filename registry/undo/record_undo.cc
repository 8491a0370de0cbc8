#include "registry/undo/record_undo.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "registry/actors/actor_environment.h"
#include "registry/actors/actor_runtime.h"
#include "registry/protocol/records.h"

namespace raregistry::registry {
namespace {

// Killed runs can be ahead of this run in a name's queue.
constexpr uint32_t kUndoReleasesMax = 8;
// No name has this token, because a session and a registry come first.
constexpr Revision kImpossibleToken{1};

// Another run may be dead. If it is alive, its save fails with the lost token.
bool YieldsToUndo(const Registration& holder) {
  return holder.value == Value(std::string(kUndoHolderValue)) ||
         (holder.value == Value(std::string(kActorValue)) &&
          holder.pid.local >= kFirstActorProcess);
}

// Whether a ForceRelease has found that its token no longer holds the name.
bool MissedHolder(const CallResult& result) {
  const auto* reply = std::get_if<CommandReply>(&result);
  return reply != nullptr &&
         (reply->error == Error::kAlreadyRegistered ||
          (reply->error == Error::kNotFound && reply->detail == "key"));
}

bool IsTornCopy(std::string_view torn, std::string_view whole) {
  return torn.size() <= whole.size() &&
         std::equal(torn.begin(), torn.end(), whole.begin(),
                    [](char a, char b) { return a == b || a == 0; });
}

}  // namespace

absl::StatusOr<RecordUndo> RecordUndo::Start(UndoPlan plan,
                                             const raft::Bytes& undo_file,
                                             const UndoOptions& options) {
  RecordUndo undo;
  const uint64_t continues = std::exchange(plan.header.continues, 0);
  plan.header.reverts = continues != 0 ? continues : plan.id;
  undo.writer_.Header(plan.header);
  if (!IsTornCopy(undo_file.view(), PlanWriter(undo.writer_).Take())) {
    absl::StatusOr<UndoPlan> earlier = DecodePlan(undo_file);
    if (!earlier.ok()) return earlier.status();
    if (earlier->header.reverts != plan.header.reverts) {
      return absl::FailedPreconditionError("the file belongs to another plan");
    }
    undo.earlier_ = *std::move(earlier);
    undo.writer_ = PlanWriter(undo.intact_bytes());
  } else if (continues != 0) {
    return absl::FailedPreconditionError("the file is missing or empty");
  }
  for (const std::string& key : undo.earlier_.finished) {
    if (plan.steps.erase(key) > 0) undo.outcomes_[key] = UndoOutcome::kEarlier;
  }
  // The next plan replaces this plan, and must keep the keys that are left.
  if (continues != 0) undo.doubtful_ = plan.steps;
  undo.keys_with_work_ = plan.steps.size();
  undo.options_ = options;
  undo.plan_ = std::move(plan);
  return undo;
}

std::optional<UndoRound> RecordUndo::Next() {
  if (phase_ == Phase::kEnd) return std::nullopt;
  UndoRound round;
  called_.clear();
  // A missing permission or registry must show before the first change.
  if (!std::exchange(checked_, true) && !plan_.steps.empty()) {
    for (const auto& step : {*plan_.steps.begin(), *plan_.steps.rbegin()}) {
      round.calls.emplace_back(Operation(
          ForceRelease{plan_.header.registry, step.first, kImpossibleToken}));
    }
    return round;
  }
  if (failure_.has_value()) {
    batch_.clear();
  } else if (batch_.empty()) {
    if (process_ > 0) round.calls.emplace_back(Operation(EndProcess{process_}));
    FillBatch();
  }
  phase_ = NextPhase();
  if (phase_ == Phase::kEnd) {
    if (process_ == 0) return std::nullopt;
    writer_.End();
  }
  for (size_t i = 0; i < batch_.size(); ++i) {
    if (std::optional<CallBody> call = CallFor(batch_[i])) {
      round.calls.push_back(*std::move(call));
      called_.push_back(i);
    }
  }
  round.append = writer_.Take();
  return round;
}

std::string RecordUndo::DoubtfulPlan() const {
  const auto in_doubt = [](const auto& one) {
    return one.second == UndoOutcome::kDoubtful;
  };
  if (std::ranges::none_of(outcomes_, in_doubt)) return "";
  PlanHeader header = plan_.header;
  header.continues = std::exchange(header.reverts, 0);
  PlanWriter writer;
  writer.Header(header);
  std::string file;
  for (const auto& [key, step] : doubtful_) {
    const auto outcome = outcomes_.find(key);
    if (outcome == outcomes_.end() ||
        outcome->second >= UndoOutcome::kWritten) {
      writer.Step(key, step);
    }
    if (writer.buffered() >= kPlanBlockBytes) file += writer.Take();
  }
  writer.End();
  return file + writer.Take();
}

void RecordUndo::FillBatch() {
  uint64_t bytes = 0;
  while (!plan_.steps.empty() && batch_.size() < options_.batch_keys &&
         bytes < options_.batch_bytes) {
    const auto next = plan_.steps.extract(plan_.steps.begin());
    Item item{.key = next.key(), .step = next.mapped()};
    if (const auto attempt = earlier_.steps.extract(item.key)) {
      item.attempt = attempt.mapped();
    }
    bytes += item.step.value.size() + item.step.replaced_bytes;
    batch_.push_back(std::move(item));
  }
  if (!batch_.empty()) ++process_;
}

// Claiming before reading prevents this:
//   the tool reads the record; the actor saves, and responds to its caller
//   the tool takes the name, and replaces a value that is in no undo file
RecordUndo::Phase RecordUndo::NextPhase() const {
  const auto contested = [](const Item& i) { return i.rival != Revision(); };
  const auto unclaimed = [](const Item& i) { return i.token == Revision(); };
  const auto unread = [](const Item& i) { return !i.current.has_value(); };
  if (std::ranges::any_of(batch_, contested)) return Phase::kRelease;
  if (std::ranges::any_of(batch_, unclaimed)) return Phase::kClaim;
  if (std::ranges::any_of(batch_, unread)) return Phase::kRead;
  return batch_.empty() ? Phase::kEnd : Phase::kSave;
}

std::optional<CallBody> RecordUndo::CallFor(const Item& item) {
  const std::string& type = plan_.header.registry;
  if (phase_ == Phase::kClaim && item.token == Revision()) {
    return Operation(
        Claim{type, item.key, std::string(kUndoHolderValue), process_});
  }
  if (phase_ == Phase::kRelease && item.rival != Revision()) {
    return Operation(ForceRelease{type, item.key, item.rival});
  }
  if (phase_ == Phase::kRead) {
    return ReadOperation(ListRecords{type, KeyRange::OfKey(item.key)});
  }
  if (phase_ != Phase::kSave) return std::nullopt;
  const raft::Bytes current = item.current.value_or(raft::Bytes());
  if (const std::optional<UndoOutcome> outcome = WhyNotSave(item)) {
    outcomes_[item.key] = *outcome;
    if (*outcome == UndoOutcome::kUnchanged) --keys_with_work_;
    if (*outcome == UndoOutcome::kDoubtful && item.attempt.has_value()) {
      doubtful_[item.key] = {item.step.value, item.modified,
                             static_cast<uint32_t>(current.size()),
                             item.attempt->token};
    }
    if (*outcome < UndoOutcome::kWritten) {
      writer_.Finished(item.key, item.modified);
    }
    return std::nullopt;
  }
  const std::string_view wanted = item.step.value.view();
  writer_.Step(item.key,
               {current, item.modified, static_cast<uint32_t>(wanted.size()),
                item.token, PlanDigest(wanted)});
  return Operation(SaveRecord{type, item.key, item.token, std::string(wanted)});
}

std::optional<UndoOutcome> RecordUndo::WhyNotSave(const Item& item) const {
  const raft::Bytes current = item.current.value_or(raft::Bytes());
  if (current == item.step.value) {
    return item.attempt ? UndoOutcome::kEarlier : UndoOutcome::kUnchanged;
  }
  // Even with `overwrite`, a key must not be restored twice:
  //   a run saves, and is killed; the actor writes or deletes the record
  //   the next run reverts that write, although it came after the repair
  // An absent record has no revision. It is known to be untouched only if the
  // name has passed directly from the killed run to this run.
  // A plan for doubtful records may overwrite in spite of the one attempt that
  // it names. If its own run is killed, the new attempt is in doubt again.
  if (item.attempt.has_value()) {
    if (options_.overwrite && item.step.token == item.attempt->token) {
      return std::nullopt;
    }
    const bool untouched =
        item.modified == item.attempt->modified &&
        (!current.empty() || item.attempt_fenced == item.token);
    return untouched ? std::nullopt : std::optional(UndoOutcome::kDoubtful);
  }
  const bool expected =
      item.step.uncertain()
          ? PlanDigest(current.view()) == item.step.saved_digest
          : item.modified == item.step.modified;
  if (expected || options_.overwrite) return std::nullopt;
  return UndoOutcome::kWritten;
}

void RecordUndo::Take(const std::vector<CallResult>& results,
                      SessionId session) {
  session_ = session;
  // The end of the session releases the last names in any case.
  if (phase_ == Phase::kEnd) return;
  const size_t others = results.size() - called_.size();
  for (size_t i = 0; i < results.size(); ++i) {
    if (i >= others) {
      TakeResult(results[i], &batch_[called_[i - others]]);
    } else if (ErrorOf(results[i]) != Error::kOk && !MissedHolder(results[i])) {
      Fail(results[i]);
    }
  }
  std::erase_if(batch_,
                [this](const Item& i) { return outcomes_.contains(i.key); });
}

void RecordUndo::TakeResult(const CallResult& result, Item* item) {
  const bool ok = ErrorOf(result) == Error::kOk;
  if (phase_ == Phase::kSave) {
    OnSave(result, *item);
  } else if (phase_ == Phase::kClaim && ok) {
    OnClaim(std::get<CommandReply>(result), item);
  } else if (phase_ == Phase::kRelease && (ok || MissedHolder(result))) {
    if (ok && item->attempt && item->attempt->token == item->rival) {
      item->attempt_fenced = std::get<CommandReply>(result).revision;
    }
    item->rival = Revision();
  } else if (phase_ == Phase::kRead && ok) {
    item->current.emplace();
    for (const auto& record : std::get<ReadReply>(result).registrations) {
      item->current.emplace(std::get<std::string>(record.value));
      item->modified = record.modified;
    }
  } else {
    Fail(result);
  }
}

// A release passes the name to the queue, so a new activation cannot take it.
void RecordUndo::OnClaim(const CommandReply& reply, Item* item) {
  const Registration holder = reply.current.value_or(Registration());
  if (holder.pid == Pid{session_, process_}) {
    item->token = holder.revision;
  } else if (YieldsToUndo(holder) && item->releases++ < kUndoReleasesMax) {
    item->rival = holder.revision;
  } else {
    outcomes_[item->key] = UndoOutcome::kHeld;
  }
}

void RecordUndo::OnSave(const CallResult& result, const Item& item) {
  const Error error = ErrorOf(result);
  if (error == Error::kOk) {
    const Revision saved = std::get<CommandReply>(result).revision;
    writer_.Finished(item.key, item.step.value.empty() ? Revision() : saved);
    outcomes_[item.key] = UndoOutcome::kRestored;
    return;
  }
  const bool refused = error == Error::kNotOwner || error == Error::kNoSpace ||
                       error == Error::kUnavailable ||
                       error == Error::kSessionExpired;
  if (refused && !item.attempt.has_value()) {
    writer_.Refused(item.key);
  } else if (refused && item.attempt->value != item.current) {
    // This save replaced nothing, so the earlier run's step counts again.
    writer_.Refused(item.key);
    writer_.Step(item.key, *item.attempt);
  }
  if (error != Error::kNotOwner) return Fail(result);
  outcomes_[item.key] = UndoOutcome::kHeld;
}

// No other error may hide that a command has an unknown outcome.
void RecordUndo::Fail(const CallResult& result) {
  if (!failure_.has_value() || ErrorOf(result) == Error::kOutcomeUnknown) {
    failure_ = CauseOf(result);
  }
}

}  // namespace raregistry::registry
