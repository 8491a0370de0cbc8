#include "tools/ctl/cluster_messages.h"

#include <cstdio>
#include <future>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tools/ctl/bulk_records.h"

namespace raregistry::tools::registryctl {

ClusterMessages::ClusterMessages(const Invocation& ctl)
    : ctl_(ctl), reader_({.client = ctl.ReadOptions()}) {}

ClusterMessages::~ClusterMessages() {
  if (writer_.has_value() && writer_->session() != registry::SessionId()) {
    writer_->Do(registry::EndSession{}, kEndTimeout);
  }
}

registry::ReadReply ClusterMessages::List(const registry::ListMessages& list) {
  return ctl_.Read(&reader_, list);
}

std::vector<registry::CommandReply> ClusterMessages::Resolve(
    std::vector<registry::ResolveMessages> commands) {
  std::vector<std::future<registry::CommandReply>> pending;
  for (registry::ResolveMessages& command : commands) {
    if (!writer_.has_value()) {
      writer_.emplace(net::BlockingClientOptions{
          .client = ctl_.WriteOptions(kRecordWriterLease)});
    }
    auto promise = std::make_shared<std::promise<registry::CommandReply>>();
    pending.push_back(promise->get_future());
    writer_->Start(registry::Operation(std::move(command)),
                   [promise](const registry::CallResult& result) {
                     promise->set_value(AsCommandReply(result));
                   });
  }
  std::vector<registry::CommandReply> replies;
  replies.reserve(pending.size());
  for (std::future<registry::CommandReply>& reply : pending) {
    replies.push_back(reply.get());
  }
  return replies;
}

std::string MessageCount(uint64_t count) {
  return absl::StrCat(count, count == 1 ? " message" : " messages");
}

void SayRevisionBefore(const Invocation& ctl, RevisionBefore before) {
  if (before.value != 0 && !ctl.json() && !ctl.bare()) {
    std::fprintf(stderr, "the revision before the first deletion is %s\n",
                 std::to_string(before.value).c_str());
  }
}

void WriteRevisionBefore(RevisionBefore before, JsonWriter* json) {
  if (before.value != 0) {
    json->Key("revision_before").Unsigned(before.value);
  }
}

int ReportRemaining(const SweepResult& result) {
  if (result.unconfirmed) {
    std::fputs(
        "registryctl: matching messages may remain, because the type's "
        "messages change faster than they can be listed\n"
        "  stop the hosts and run the command again, or select one actor or "
        "one timer name\n",
        stderr);
    return kRefused;
  }
  if (result.remaining == 0) {
    return kDone;
  }
  std::fprintf(
      stderr,
      "registryctl: %s remain%s, because handlers send messages faster than "
      "they can be discarded\n"
      "  the first is for the method %s of the actor %s\n"
      "  stop the hosts, or restart them with RAREGISTRY_TAKE_MESSAGES=0, and "
      "run the command again\n",
      MessageCount(result.remaining).c_str(), result.remaining == 1 ? "s" : "",
      Shown(result.remaining_method).c_str(),
      Shown(result.remaining_key).c_str());
  return kRefused;
}

}  // namespace raregistry::tools::registryctl
