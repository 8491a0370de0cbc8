#include "sim/workloads/rejoin/workload.h"

#include <utility>

namespace raregistry::sim {
namespace {

registry::ClientOptions ClientOptionsOf(
    const EnrollingMachine::Context& context) {
  registry::ClientOptions options{.nonce = "the client of the rejoin world",
                                  .session_ttl = raft::Duration(0),
                                  .reopen = true,
                                  .seed = context.seed};
  for (const registry::MemberStatus& member : context.listed) {
    options.endpoints.push_back(member.client_address);
  }
  return options;
}

}  // namespace

EnrollmentWorkload::EnrollmentWorkload(EnrollingMachine::Context* context,
                                       Process process)
    : rules_(context->rules),
      turns_(context->seed, process, context->scheduler,
             NodeClock(Instant(), 0, 0)),
      link_(ClientOptionsOf(*context), context->network->transport(process),
            turns_.Read()) {
  link_.SetCompletion(std::bind_front(&EnrollmentWorkload::OnDone, this));
  context->network->StartProcess(process);
  turns_.NewLife();
  turns_.Request();
}

void EnrollmentWorkload::OnNetworkInput(NetworkInput input) {
  inbox_.push_back(std::move(input));
  turns_.Request();
}

void EnrollmentWorkload::OnEvent(const SimEvent& event) {
  if (!turns_.OnEvent(event)) return;
  link_.OnTime(turns_.Read());
  for (const NetworkInput& input : std::exchange(inbox_, {})) {
    Dispatch(input, &link_);
  }
  if (turns_.Read() >= next_call_) StartCalls();
  link_.OnTurnEnd();
  turns_.SetDeadline(std::min(next_call_, link_.NextDeadline()));
}

void EnrollmentWorkload::StartCalls() {
  next_call_ = turns_.Read() + raft::Millis(60);
  if (write_ == registry::CallId()) {
    write_ = ++last_call_;
    registry::Operation operation = registry::CreateRegistry{kRegistry};
    if (created_) {
      operation = registry::Register{.registry = kRegistry,
                                     .key = std::to_string(write_.value()),
                                     .process = 1};
    }
    link_.Call(write_, std::move(operation));
  }
  if (history_ == registry::CallId() && acknowledged_.size() % 8 == 1) {
    history_ = ++last_call_;
    link_.Call(history_, registry::ReadOperation(registry::Changes{
                             .registry = kRegistry, .newest = 20}));
  }
  if (change_ == registry::CallId() && has_changes()) {
    change_ = ++last_call_;
    link_.Call(change_, registry::ChangeMembersRequest{{changes_.front()}});
  }
}

// A page has every acknowledged write in the range that it claims to cover.
void EnrollmentWorkload::CheckHistory(const registry::ReadReply& reply) {
  const registry::Revision after =
      reply.more ? reply.changes.back().revision : reply.history->begin;
  bool correct = std::ranges::is_sorted(
      reply.changes, std::greater(), &registry::RegistrationChange::revision);
  for (auto write = keys_.upper_bound(after);
       write != keys_.end() && write->first <= reply.revision; ++write) {
    correct &=
        std::ranges::count_if(reply.changes, [&write](const auto& change) {
          return change.revision == write->first && change.key == write->second;
        }) == 1;
  }
  if (correct) return;
  rules_->Add(Violation::Kind::kSafety, "history_is_complete",
              raft::Describe(reply));
}

void EnrollmentWorkload::OnDone(registry::CallId call,
                                const registry::CallResult& result) {
  const bool ok = registry::ErrorOf(result) == registry::Error::kOk;
  if (call == history_) {
    history_ = {};
    if (ok) CheckHistory(std::get<registry::ReadReply>(result));
    return;
  }
  if (call == write_) {
    if (ok && created_) {
      keys_[std::get<registry::CommandReply>(result).revision] =
          std::to_string(call.value());
    }
    write_ = {};
    if (ok && std::exchange(created_, true)) {
      acknowledged_.push_back(std::to_string(call.value()));
    }
    return;
  }
  change_ = {};
  if (!ok) return;
  if (changes_.front().to == raft::Standing::kNone) {
    rules_->OnRemoved(changes_.front().node.slot);
  }
  changes_.pop_front();
}

}  // namespace raregistry::sim
