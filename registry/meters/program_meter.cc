#include "registry/meters/program_meter.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>

#include "raft/base/digest.h"
#include "registry/meters/ranking.h"
#include "registry/meters/recent_events.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

constexpr size_t kLostProgramsMax = 256;
constexpr int kLostProgramRowsMax = 20;
constexpr size_t kSweptPerSecond = 64;

uint64_t DigestOfNonce(std::string_view nonce) {
  raft::Digest digest;
  digest.AddText(nonce);
  return digest.value();
}

std::optional<ActFor> ActForAt(const raft::Raft& raft, Revision index) {
  const raft::Entry* entry = raft.FindEntry(index);
  if (entry == nullptr) return {};
  auto command = DecodeCommand(entry->payload.view());
  auto* act = command ? std::get_if<ActFor>(&command->operation) : nullptr;
  return act != nullptr ? std::optional(std::move(*act)) : std::nullopt;
}

}  // namespace

std::string NameOfSession(const StateMachine& state, uint64_t session) {
  const ProgramIdentity* identity = state.FindIdentity(SessionId(session));
  return identity != nullptr ? Ranking::Shortened(DisplayName(*identity))
                             : "session " + std::to_string(session);
}

std::string WithoutProcessId(std::string name) {
  const size_t end = name.rfind(']');
  const size_t begin = name.rfind('[', end);
  if (end != std::string::npos && begin != std::string::npos &&
      name.find_first_not_of("0123456789", begin + 1) == end) {
    name.erase(begin, end + 1 - begin);
  }
  return name;
}

bool ProgramMeter::OnKeepAlive(const KeepAliveRequest& request,
                               raft::Time now) {
  auto found = renewed_.find(request.session);
  if (found != renewed_.end() && found->second.regular) return true;
  const Session* open = node_.state().FindSession(request.session);
  if (open == nullptr) return false;
  // An HTTP front end also sends keep-alives while it registers a name, or
  // waits for one. Only a library's own keep-alives have these fields.
  const bool of_library = request.acknowledged != Sequence() ||
                          request.grace.has_value() ||
                          request.removed_after != Revision();
  if (!of_library && open->registration_count() == 0) return false;
  if (found == renewed_.end()) {
    const uint64_t nonce = DigestOfNonce(open->nonce());
    found = renewed_.emplace(request.session, Renewals{nonce, now}).first;
    sweep_owed_ += 2;  // so that the sweep outruns any stream of new sessions
  }
  Renewals& renewals = found->second;
  renewals.regular =
      of_library || (now - renewals.first).value() >= open->ttl().value() / 4;
  return renewals.regular;
}

// A session's number is the index of the entry that opened it. For an HTTP
// session, that entry also registers its first name.
void ProgramMeter::OnExpired(const SessionDeparture& lost, bool renewed,
                             raft::Time now) {
  if (lost.names != 1) return;
  const auto act = ActForAt(node_.raft(), Revision(lost.session.value()));
  if (!act.has_value() || !act->ttl.has_value()) return;
  const auto* first = std::get_if<Register>(&act->what);
  if (first == nullptr) return;
  const std::string name = first->registry + "/" + first->key;
  const std::string program =
      lost.identity.program.empty()
          ? ""
          : WithoutProcessId(DisplayName(lost.identity));
  raft::Digest use;
  use.AddText(program.empty() ? act->nonce : program);
  use.AddText(name);
  if (expiries_.size() == kLostProgramsMax &&
      !expiries_.contains(use.value())) {
    // Names that expire only once must not displace one that keeps expiring,
    // but they need room to expire again.
    const size_t repeated = std::ranges::count_if(
        expiries_, [](const auto& one) { return one.second.at.size() > 1; });
    const bool spare = repeated <= kLostProgramsMax / 2;
    expiries_.erase(
        std::ranges::min_element(expiries_, {}, [&](const auto& one) {
          return std::pair(spare && one.second.at.size() > 1,
                           one.second.at.back());
        }));
  }
  Expiries& expiries = expiries_[use.value()];
  KeepRecent(now, &expiries.at);
  expiries.renewed = renewed;
  expiries.row.set_name(Ranking::Shortened(name));
  expiries.row.set_program(Ranking::Shortened(program));
  expiries.row.set_ttl_micros(act->ttl->value());
}

void ProgramMeter::Sweep() {
  auto next = renewed_.upper_bound(swept_);
  for (size_t left = std::min(std::exchange(sweep_owed_, 0), renewed_.size());
       left > 0; --left) {
    if (next == renewed_.end()) next = renewed_.begin();
    swept_ = next->first;
    if (node_.state().HasSession(swept_)) {
      ++next;
    } else {
      next = renewed_.erase(next);
    }
  }
}

uint64_t ProgramMeter::SessionEndedBy(Revision index, bool of_hold) const {
  const auto act = ActForAt(node_.raft(), index);
  return act.has_value() && std::holds_alternative<EndSession>(act->what) &&
                 (act->held != Revision()) == of_hold
             ? DigestOfNonce(act->nonce)
             : 0;
}

// An HTTP client that exits in order both closes its `hold` and deletes its
// session, and either may win.
void ProgramMeter::OnNoSession(Revision index) {
  const uint64_t nonce = SessionEndedBy(index, /*of_hold=*/false);
  if (nonce == 0) return;
  ended_twice_.push_back(nonce);
  for (auto& [program, losses] : losses_) {
    if (losses.back().hold == nonce) losses.pop_back();
  }
  std::erase_if(losses_,
                [](const auto& entry) { return entry.second.empty(); });
}

void ProgramMeter::OnLost(const SessionDeparture& lost, raft::Time now) {
  // Any other node may be applying old entries.
  const raft::Raft& raft = node_.raft();
  if (raft.role() != raft::Role::kLeader || !raft.KnowsTermAt(lost.revision) ||
      raft.TermAt(lost.revision) != raft.term()) {
    return;
  }
  // A session that nobody renews is meant to expire, or to be ended by others.
  // curl, which names no program, releases a name by closing its connection.
  const auto renewed = renewed_.find(lost.session);
  const bool named = !lost.identity.program.empty();
  const bool disconnected = lost.cause == RemovalCause::kDisconnected;
  const bool regular = renewed != renewed_.end() && renewed->second.regular;
  if (lost.cause == RemovalCause::kExpired) OnExpired(lost, regular, now);
  if (disconnected ? !named : !regular) return;
  if (!named && lost.cause != RemovalCause::kExpired) return;
  const Program program = named ? Program(Ranking::Shortened(WithoutProcessId(
                                              DisplayName(lost.identity))),
                                          0)
                                : Program("", renewed->second.nonce_digest);
  const uint64_t hold = SessionEndedBy(lost.revision, /*of_hold=*/true);
  if (std::ranges::count(ended_twice_, hold) > 0) return;
  if (losses_.size() == kLostProgramsMax && !losses_.contains(program)) {
    losses_.erase(std::ranges::min_element(
        losses_, {}, [](const auto& entry) { return entry.second.back().at; }));
  }
  std::vector<Loss>& losses = losses_[program];
  // Only a successor's end repeats a loss. A deploy ends many instances that
  // ran together, and a program may have two sessions.
  if (!losses.empty() && lost.session.value() < losses.back().ended.value()) {
    return;
  }
  KeepRecent(Loss{lost.session, lost.revision,
                  lost.cause == RemovalCause::kExpired, now, hold},
             &losses);
}

void ProgramMeter::OnSecond(raft::Time now) {
  sweep_owed_ += kSweptPerSecond;
  std::erase_if(losses_, [now](const auto& entry) {
    return now - entry.second.back().at > kEventMemory;
  });
  std::erase_if(expiries_, [now](const auto& entry) {
    return now - entry.second.at.back() > kEventMemory;
  });
}

void ProgramMeter::AddTo(raft::Time now, top::NodeReport* out) const {
  std::multimap<raft::Time, const Expiries*, std::greater<>> newest;
  for (const auto& [use, expiries] : expiries_) {
    if (expiries.renewed || expiries.at.size() < 2) continue;
    newest.emplace(expiries.at.back(), &expiries);
  }
  for (const auto& [last, expiries] : newest) {
    if (out->expiring_names_size() == kLostProgramRowsMax) break;
    top::ExpiringName* row = out->add_expiring_names();
    *row = expiries->row;
    for (const raft::Time at : expiries->at) {
      row->add_age_micros((now - at).value());
    }
  }
  // Only repeated losses warn, and only while the last one is recent.
  std::multimap<std::pair<bool, raft::Time>, const Program*, std::greater<>>
      worst;
  for (const auto& [program, losses] : losses_) {
    worst.emplace(std::pair(losses.size() > 1, losses.back().at), &program);
  }
  for (const auto& [rank, id] : worst) {
    if (out->lost_programs_size() == kLostProgramRowsMax) return;
    top::LostProgram* program = out->add_lost_programs();
    program->set_name(id->first);
    for (const Loss& loss : losses_.at(*id)) {
      if (now - loss.at > kEventMemory) continue;
      top::LostProgram::Loss* added = program->add_losses();
      added->set_session(loss.session.value());
      added->set_revision(loss.ended.value());
      added->set_age_micros((now - loss.at).value());
      added->set_expired(loss.expired);
    }
  }
}

}  // namespace raregistry::registry
