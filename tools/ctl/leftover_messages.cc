#include "tools/ctl/leftover_messages.h"

#include <algorithm>
#include <cstdio>
#include <string>

#include "absl/strings/str_cat.h"
#include "tools/ctl/bulk_records.h"
#include "tools/ctl/cluster_messages.h"

namespace raregistry::tools::registryctl {

void WarnOfLeftoverMessages(const Invocation& ctl,
                            const MessageSelection& actors) {
  ClusterMessages cluster(ctl);
  // One page is enough for a warning, even if there are a million messages.
  MessagePager pager(&cluster, &actors);
  while (pager.selected() == 0) {
    if (!pager.Next()) {
      return;
    }
  }
  const auto timers = std::ranges::count(pager.page().messages,
                                         registry::ActorMessage::Kind::kTimer,
                                         &registry::ActorMessage::kind);
  const std::string text = absl::StrCat(
      "warning: ", actors.range.one() ? "the actor has " : "these actors have ",
      pager.page().next.has_value() ? "at least " : "",
      MessageCount(pager.selected()), " waiting, including ", timers,
      timers == 1 ? " timer" : " timers",
      "; a message that runs can create a deleted record again\n"
      "  to discard the messages, run this command with --discard-messages\n");
  std::fputs(text.c_str(), stderr);
}

SweepResult DiscardLeftoverMessages(const Invocation& ctl,
                                    const MessageSelection& actors) {
  ClusterMessages cluster(ctl);
  const SweepResult sweep = DiscardMessages(&cluster, actors);
  if (sweep.error != registry::Error::kOk) {
    std::fputs(
        "registryctl records: the deletion succeeded, but discarding the "
        "messages failed\n",
        stderr);
  }
  return sweep;
}

void WriteLeftoverFields(const SweepResult& result, JsonWriter* json) {
  json->Key("discarded").Unsigned(result.changed);
  json->Key("remaining").Unsigned(result.remaining);
}

}  // namespace raregistry::tools::registryctl
