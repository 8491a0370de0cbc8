// Checks the responses that clients receive against the Raft log.
#include <string>
#include <variant>

#include "registry/node/read_cost.h"
#include "sim/cluster/workload_internal.h"

namespace raregistry::sim {
namespace {

// Whether an earlier attempt was interrupted, and the client's account has
// since been deleted, or has lost the permission.
bool IsDenial(std::string_view detail) {
  return detail == registry::kWrongSecret ||
         detail == registry::kNeedsAccount ||
         detail == registry::kOtherSession || detail.starts_with("needs ") ||
         detail.starts_with(registry::kWithoutSecret);
}

using registry::CallBody;
using registry::CallResult;
using registry::Command;
using registry::CommandReply;
using registry::Error;
using registry::Failure;
using registry::Operation;
using registry::ReadOperation;
using registry::ReadReply;

// The name of a registry operation, or an empty string for any other request.
std::string_view NameOf(const CallBody& body) {
  const auto name = [](const auto& kind) { return kind.kName; };
  if (const auto* command = std::get_if<Operation>(&body)) {
    return std::visit(name, *command);
  }
  if (const auto* read = std::get_if<ReadOperation>(&body)) {
    return std::visit(name, *read);
  }
  const auto* request = std::get_if<registry::ReadRequest>(&body);
  return request == nullptr ? "" : std::visit(name, request->operation);
}

}  // namespace

// After the faults have stopped, leadership still changes. Each client must
// find the new leader promptly, no matter how often that happens.
void Workload::CheckTime(uint32_t client, const Pending& pending) {
  const int64_t most_us = options_.answer.value();
  if (most_us == 0 || !calm_since_.has_value() || !pending.number.has_value() ||
      pending.asked < *calm_since_) {
    return;
  }
  const int64_t took_us = scheduler_->now() - pending.asked;
  violations_->Judged("answered_at_once");
  if (took_us <= most_us) return;
  violations_->Add(Violation::Kind::kLiveness, "answered_at_once",
                   "client " + std::to_string(client) + " waits for " +
                       std::to_string(took_us) + " us, at most " +
                       std::to_string(most_us));
}

void Workload::Judge(uint32_t client, const Pending& pending,
                     const CallResult& result, bool session_over) {
  const registry::Caller& caller = at(client).caller;
  effects_.denied += registry::ErrorOf(result) == Error::kPermissionDenied;
  if (const std::string_view name = NameOf(pending.body); !name.empty()) {
    ++answers_[std::string(name) + "." +
               std::string(ToString(registry::ErrorOf(result)))];
  }
  if (std::holds_alternative<registry::ReadRequest>(pending.body)) {
    return JudgeOldRead(client, pending, result);
  }
  if (!pending.number.has_value()) return JudgeOther(pending, result, caller);
  const auto* failure = std::get_if<Failure>(&result);
  const Error error = registry::ErrorOf(result);
  if (pending.progress) {
    // The request itself was refused, not its operation: a disk is full, or its
    // node has not noticed yet that space is free again.
    const bool no_room = failure != nullptr && error == Error::kNoSpace;
    // A retry that has lost its permission must not see the first reply.
    const bool denied =
        failure != nullptr &&
        (IsDenial(failure->detail) ||
         (options_.accounts && failure->detail == "the answer is forgotten"));
    if (error == Error::kUnavailable || no_room ||
        (error == Error::kOutcomeUnknown && !session_over && !denied)) {
      progress_failure_ = raft::Describe(result);
    } else {
      ++progress_made_;
    }
  }
  if (const auto* reply = std::get_if<CommandReply>(&result)) {
    ++effects_.answered;
    if (pending.in_history) {
      recorder_.Returned(*pending.number, *reply, NowNs());
    }
    if (pending.sent.has_value()) {
      Report(order_.CommandReturned(*pending.number, *pending.sent, *reply,
                                    caller));
    } else {
      order_.Abandoned(*pending.number);
    }
  } else if (const auto* read = std::get_if<ReadReply>(&result)) {
    ++effects_.answered;
    if (pending.in_history) {
      ReadReply shown = *read;
      std::erase_if(shown.registries, [this](const auto& one) {
        return !created_.contains(one.name);
      });
      recorder_.Returned(*pending.number, shown, NowNs());
    }
    const auto& asked = std::get<ReadOperation>(pending.body);
    const ReadOperation served = WithPageOf(options_.page_items, asked);
    Report(order_.ReadReturned(*pending.number, served, *read, caller));
  } else if (failure != nullptr) {
    if (pending.in_history) {
      recorder_.Returned(*pending.number, *failure, NowNs());
    }
    if (error == Error::kOutcomeUnknown) {
      ++effects_.outcome_unknown;
      order_.Abandoned(*pending.number);
      return;
    }
    ++effects_.unavailable;
    if (pending.sent.has_value()) {
      Report(order_.NotDone(*pending.number, *pending.sent));
    } else {
      order_.Abandoned(*pending.number);
    }
  }
}

// Checks the response to a request that is not a registry operation.
void Workload::JudgeOther(const Pending& pending, const CallResult& result,
                          const registry::Caller& caller) {
  if (const auto* alive = std::get_if<registry::KeepAliveReply>(&result)) {
    ++effects_.answered;
    if (alive->error == Error::kOk) {
      const auto& asked = std::get<registry::KeepAliveRequest>(pending.body);
      Report(order_.Renewed(asked.session, pending.known, caller));
    }
  }
  effects_.transfers_done +=
      std::holds_alternative<registry::TransferReply>(result);
  effects_.changes_done +=
      std::holds_alternative<registry::ChangeMembersReply>(result);
}

void Workload::Report(const registry::checker::Violation& violation) {
  violations_->Judged("apply_order");
  if (!violation.has_value()) return;
  violations_->Add(Violation::Kind::kLinearizability, "apply_order",
                   *violation);
}

void Workload::OnApply(const raft::Entry& entry,
                       const std::optional<Command>& command,
                       const CommandReply& reply) {
  if (entry.index == raft::Index(1)) {
    order_.SetVersion(entry.index, raft::kFirstVersion);
  }
  if (entry.kind == raft::EntryKind::kVersion) {
    order_.SetVersion(entry.index,
                      raft::DecodeVersion(entry.payload.view()).value());
  }
  Report(order_.Applied(entry.index, command.has_value() ? &*command : nullptr,
                        &reply));
  committed_at_.emplace(entry.index, scheduler_->now());
  if (!command.has_value()) return;
  OnLeases(*command, entry.term);
  Count(*command, reply);
}

void Workload::Count(const Command& command, const CommandReply& reply) {
  if (reply.error != Error::kOk) return;
  if (std::holds_alternative<registry::Claim>(command.operation)) {
    const bool own = reply.current->pid.session == command.session;
    ++(own ? effects_.claims_held : effects_.claims_queued);
  }
  effects_.accounts_changed +=
      std::holds_alternative<registry::ChangeAccount>(command.operation);
  effects_.registries_dropped +=
      std::holds_alternative<registry::DropRegistry>(command.operation);
  effects_.hosts_set +=
      std::holds_alternative<registry::SetHost>(command.operation);
  effects_.metadata_set +=
      std::holds_alternative<registry::SetMetadata>(command.operation);
}

}  // namespace raregistry::sim
