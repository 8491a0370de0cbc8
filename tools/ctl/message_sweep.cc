#include "tools/ctl/message_sweep.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "registry/top/status_checks.h"

namespace raregistry::tools::registryctl {
namespace {

enum class SweepAction : uint8_t { kRetry, kReschedule, kDiscard };

class MessageSweep {
 public:
  MessageSweep(MessageAccess* access, const MessageSelection& selection,
               SweepAction action)
      : access_(access),
        selection_(selection),
        discard_(action == SweepAction::kDiscard),
        reschedule_(action == SweepAction::kReschedule),
        repeats_(discard_ && !selection.id.has_value() && !selection.failing),
        pager_(access, &selection, /*with_successors=*/repeats_) {}

  SweepResult Run() {
    if (repeats_) {
      RunRounds();
    } else {
      RunRound();
    }
    const bool id_is_gone =
        selection_.id.has_value() &&
        (discard_ ? result_.changed : pager_.selected()) == 0;
    if (ok() && id_is_gone) {
      result_.error = registry::Error::kNotFound;
      result_.detail = registry::kMessageGone;
    }
    return result_;
  }

 private:
  bool ok() const { return result_.error == registry::Error::kOk; }

  void RunRounds() {
    uint64_t fewest = UINT64_MAX;
    for (int fruitless = 0; fruitless < kFruitlessRoundsMax;) {
      const bool is_first = fewest == UINT64_MAX;
      const uint64_t missed_before = result_.missed;
      RunRound();
      // Several pages get a second look for what handlers have sent meanwhile.
      const bool found_none = !is_first && pager_.selected() == 0;
      const bool is_last =
          pager_.pages() == 1 || (found_none && pager_.saw_all());
      if (!ok() || (result_.missed == missed_before && is_last)) {
        return;
      }
      fruitless = pager_.selected() < fewest ? 0 : fruitless + 1;
      fewest = std::min(fewest, pager_.selected());
      if (found_none) {
        pager_.RewindToWholeType();
      }
    }
    CountRemaining();
  }

  void RunRound() {
    pager_.Rewind();
    while (ok() && NextPage()) {
      ResolvePage();
    }
  }

  bool NextPage() {
    const bool has_page = pager_.Next();
    result_.error = pager_.reply().error;
    result_.detail = pager_.reply().detail;
    return has_page;
  }

  // Any kill of a host interrupts harmless messages.
  bool Keeps(const registry::ActorMessage& message) const {
    return discard_ && selection_.failing && !selection_.id.has_value() &&
           message.failures == 0 && !message.parked();
  }

  void ResolvePage() {
    const std::vector<registry::ActorMessage>& messages =
        pager_.page().messages;
    std::vector<registry::ResolveMessages> commands;
    uint64_t unchanged = 0;
    for (size_t i = 0; i < messages.size(); ++i) {
      if (Keeps(messages[i])) {
        ++result_.kept;
        continue;
      }
      if (messages[i].kind == registry::ActorMessage::Kind::kTimer) {
        ++result_.timers;
      }
      if (unchanged++ % registry::kResolvedMessagesMax == 0) {
        commands.push_back({selection_.type, {}, discard_, reschedule_});
      }
      commands.back().messages.push_back(
          {pager_.reply().keys[i], messages[i].id});
    }
    for (const auto& reply : access_->Resolve(std::move(commands))) {
      if (reply.removed > 0) {
        result_.before.Note(reply.revision);
      }
      result_.changed += reply.removed;
      unchanged -= reply.removed;
      // No other error may hide that a command has an unknown outcome.
      if (reply.error != registry::Error::kOk &&
          result_.error != registry::Error::kOutcomeUnknown) {
        result_.error = reply.error;
        result_.detail = reply.detail;
      }
    }
    result_.missed += unchanged;
  }

  void CountRemaining() {
    pager_.Rewind();
    while (NextPage()) {
      if (result_.remaining == 0 && pager_.selected() > 0) {
        result_.remaining_key = pager_.reply().keys[0];
        result_.remaining_method = pager_.page().messages[0].method;
      }
      result_.remaining = pager_.selected();
    }
    result_.unconfirmed = result_.remaining == 0 && !pager_.saw_all();
  }

  MessageAccess* const access_;
  const MessageSelection& selection_;
  const bool discard_;
  const bool reschedule_;
  const bool repeats_;
  MessagePager pager_;
  SweepResult result_;
};

}  // namespace

SweepResult RetryMessages(MessageAccess* access,
                          const MessageSelection& selection) {
  return MessageSweep(access, selection, SweepAction::kRetry).Run();
}

SweepResult RescheduleMessages(MessageAccess* access,
                               MessageSelection selection) {
  selection.sent_in_future = true;
  return MessageSweep(access, selection, SweepAction::kReschedule).Run();
}

std::string SentInFutureText(uint64_t count, const std::string& shown_type) {
  return count == 0 ? "" : registry::LateTimersText(count, shown_type) + "\n";
}

SweepResult DiscardMessages(MessageAccess* access,
                            const MessageSelection& selection) {
  return MessageSweep(access, selection, SweepAction::kDiscard).Run();
}

}  // namespace raregistry::tools::registryctl
