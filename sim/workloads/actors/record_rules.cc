#include "sim/workloads/actors/record_rules.h"

#include <variant>

#include "raft/base/digest.h"
#include "registry/protocol/records.h"
#include "sim/workloads/actors/application.h"

namespace raregistry::sim {

bool IsRestore(const registry::StateMachine& state,
               const registry::SaveRecord& save) {
  if (!save.calls.empty()) return false;
  const auto holders =
      state.Read(registry::Lookup{save.registry, save.key}).registrations;
  const registry::Value undo{std::string(registry::kUndoHolderValue)};
  return !holders.empty() && holders[0].value == undo;
}

void RecordRules::OnApply(const registry::Command& command,
                          const registry::CommandReply& reply) {
  if (const auto* save = std::get_if<registry::SaveRecord>(&command.operation);
      save != nullptr &&
      (save->registry == kDurableType || save->registry == kJobs)) {
    reply.error == registry::Error::kOk ? OnAccepted(command, *save)
                                        : OnRefused(reply);
  }
  if (std::holds_alternative<registry::OpenSession>(command.operation)) {
    opened_by_[reply.session] = command.by;
  }
  const registry::StateMachine& state = context_->state();
  std::erase_if(receipts_, [&state](const auto& entry) {
    return !state.HasSession(entry.first);
  });
  uint64_t expected = 0;
  for (const auto& [session, slots] : receipts_) expected += slots.size();
  if (!receipts_.empty()) context_->violations->Judged("receipts_bounded");
  if (state.records().receipt_count() == expected) return;
  Fail("receipts_bounded", command,
       "leaves " + std::to_string(state.records().receipt_count()) +
           " receipts instead of " + std::to_string(expected));
}

void RecordRules::OnAccepted(const registry::Command& command,
                             const registry::SaveRecord& save) {
  const registry::StateMachine& state = context_->state();
  const auto holders =
      state.Read(registry::Lookup{save.registry, save.key}).registrations;
  context_->violations->Judged("save_is_fenced");
  if (save.token == registry::Revision()) {
    ++counts_.with_token_0;
    if (!holders.empty()) Fail("save_is_fenced", command, "ignores a holder");
    if (!state.accounts().anonymous_may_all()) {
      context_->violations->Judged("save_is_permitted");
    }
    // Whenever the operator restricts `anonymous`, it revokes `admin`.
    if (command.by == registry::Revision() &&
        !state.accounts().anonymous_may_all()) {
      Fail("save_is_permitted", command, "is accepted from `anonymous`");
    }
  } else if (holders.empty() || holders[0].revision != save.token ||
             holders[0].pid.session != command.session) {
    Fail("save_is_fenced", command, "is accepted from a former holder");
  }
  if (IsRestore(state, save)) return history_->OnRestored(save);
  const auto* stored = state.FindRecord(save.registry, save.key);
  history_->OnSaved(save, stored == nullptr ? "" : stored->value);
  for (const registry::SavedCall& call : save.calls) {
    registry::Sequence& last = receipts_[call.session][call.slot];
    context_->violations->Judged("obsolete_is_refused");
    if (call.sequence < last || !state.HasSession(call.session)) {
      Fail("obsolete_is_refused", command, "is accepted with an obsolete call");
    }
    const registry::Need need{registry::Right::kCall, save.registry,
                              registry::KeyRange::OfKey(save.key)};
    if (state.version() >= raft::Version(5) &&
        !state.WhyDenied(opened_by_[call.session], need).empty()) {
      Fail("save_is_permitted", command, "is accepted for a revoked caller");
    }
    if (call.slot >= slots_) {
      Fail("receipts_bounded", command, "exceeds its caller's slots");
    }
    last = call.sequence;
  }
  counts_.of_several_calls += save.calls.size() > 1;
  counts_.deleting += save.value == "";
  if (++counts_.committed % 32 == 1) {
    CheckAccounting(command, /*of_message=*/false);
  }
  if (counts_.committed % 32 == 2 && !save.messages.empty()) {
    CheckAccounting(command, /*of_message=*/true);
  }
}

void RecordRules::OnRefused(const registry::CommandReply& reply) {
  counts_.fenced += reply.error == registry::Error::kNotOwner;
  using Kind = registry::CallConflict::Kind;
  for (const registry::CallConflict& conflict : reply.conflicts) {
    counts_.duplicate += conflict.kind == Kind::kDuplicate;
    counts_.obsolete += conflict.kind == Kind::kObsolete;
    counts_.of_ended_callers += conflict.kind == Kind::kNoSession;
  }
}

// All members would omit the same data from a digest, so comparing members
// reveals nothing. Instead, two copies of the state get different records.
void RecordRules::CheckAccounting(const registry::Command& command,
                                  bool of_message) {
  constexpr size_t kGrowth = 1'000;
  const auto write = [&](size_t bytes, registry::StateMachine* state) {
    registry::Command next = command;
    next.sequence = registry::Sequence(command.sequence.value() + 1);
    auto& save = std::get<registry::SaveRecord>(next.operation);
    save.calls.clear();
    save.base = {};
    save.messages = {};
    save.value = std::string(of_message ? 1 : bytes, 'x');
    if (of_message) {
      save.messages.outgoing = {
          {.kind = registry::OutgoingMessage::Kind::kSetTimer,
           .timer = "probe",
           .method = kAppend,
           .request = std::string(bytes, 'x')}};
    }
    const raft::Index index(state->applied().value() + 1);
    return state->Apply(index, next).error == registry::Error::kOk &&
           state->not_executed() == registry::NotExecuted::kNo;
  };
  registry::StateMachine small = context_->state();
  registry::StateMachine large = small;
  if (!write(1, &small) || !write(1 + kGrowth, &large)) return;
  context_->violations->Judged("digest_covers_records");
  context_->violations->Judged("memory_is_counted");
  if (small.digest() == large.digest()) {
    Fail("digest_covers_records", command, "gives one digest for two values");
  }
  if (large.memory() < small.memory() + kGrowth) {
    Fail("memory_is_counted", command, "does not count the size of its value");
  }
}

void RecordRules::Fail(std::string_view checker,
                       const registry::Command& command,
                       const std::string& text) {
  context_->violations->Add(Violation::Kind::kSafety, checker,
                            raft::Describe(command) + " " + text);
}

}  // namespace raregistry::sim
