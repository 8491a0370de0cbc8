// What `registryctl import` prints.
#include <algorithm>
#include <cstdio>
#include <string>

#include "absl/strings/str_cat.h"
#include "tools/ctl/cluster_messages.h"
#include "tools/ctl/import_run.h"

namespace raregistry::tools::registryctl {

// [#######-------------]  3,500 of 10,000
void Import::ShowProgress(bool last) {
  const auto text = [this] {
    constexpr size_t kWidth = 40;
    const size_t filled = done_ * kWidth / todo_;
    const int64_t elapsed =
        std::max<int64_t>((net::Now() - started_).value(), 1);
    const int64_t rate = static_cast<int64_t>(done_) * 1'000'000 / elapsed;
    return absl::StrCat("[", std::string(filled, '#'),
                        std::string(kWidth - filled, '-'), "] ", done_, " of ",
                        todo_, ", ", rate, " per second");
  };
  if (last) {
    progress_.Keep(text);
  } else {
    progress_.Show(text);
  }
}

void Import::PrintAsJson() const {
  JsonWriter json;
  json.BeginObject();
  json.Key("lines").Unsigned(entries_);
  json.Key("registered").Unsigned(registered_);
  json.Key("saved").Unsigned(saved_);
  json.Key("skipped").Unsigned(skipped_);
  json.Key("already_there").Unsigned(already_there_);
  json.Key("repeated").Unsigned(names_and_records() - todo_);
  json.Key("not_tried").Unsigned(todo_ - next_);
  json.Key("messages").BeginObject();
  json.Key("stored").Unsigned(messages_.stored());
  json.Key("already_there").Unsigned(messages_.already_there());
  json.Key("remaining").Unsigned(messages_.remaining());
  json.EndObject();
  json.Key("conflicts");
  WriteRefusals(refusals_, /*conflicts=*/true, &json);
  json.Key("failed");
  WriteRefusals(refusals_, /*conflicts=*/false, &json);
  json.Key("session");
  if (ended_ || client_.client().session() == registry::SessionId()) {
    json.Null();
  } else {
    json.Unsigned(client_.client().session().value());
  }
  json.Key("elapsed_ms").Number((net::Now() - started_).value() / 1000);
  json.EndObject();
  PrintJson(&json);
}

void Import::PrintAsText() const {
  std::printf("registered %zu", registered_);
  if (has_records_) {
    std::printf(", saved %zu records", saved_);
  }
  if (skipped_ > 0) {
    std::printf(", skipped %zu entries of actors and their hosts", skipped_);
  }
  if (already_there_ > 0) {
    std::printf(", %zu were there already", already_there_);
  }
  if (names_and_records() > todo_) {
    std::printf(", %zu lines were repeats", names_and_records() - todo_);
  }
  std::printf("\n");
  for (size_t i = 0; i < refusals_.size() && i < kShownMax; ++i) {
    std::fprintf(stderr, "%s\n", RefusalText(refusals_[i]).c_str());
  }
  if (refused_ > kShownMax) {
    std::fprintf(stderr,
                 "%zu more lines failed; pass --output=json to list them all\n",
                 refused_ - kShownMax);
  }
  if (has_records_ && !force() && refused_ > stop_.timed_out()) {
    std::fprintf(stderr,
                 "existing records and active actors were not changed; to "
                 "replace their values, pass --force\n");
  }
  if (has_names_ && refused_ > stop_.timed_out()) {
    std::fprintf(stderr,
                 "names that already exist were not changed; to change a "
                 "value, use `registryctl update`\n");
  }
  std::fputs(stop_.Summary(todo_ - next_).c_str(), stderr);
  PrintMessagesAsText();
  const bool perhaps = has_names_ && !ended_ && stop_.timed_out() > 0;
  if (registered_ > 0 || perhaps) {
    const std::string session =
        std::to_string(client_.client().session().value());
    std::printf("held by session %s; registryctl end-session %s removes them\n",
                session.c_str(), session.c_str());
  }
}

void Import::PrintMessagesAsText() const {
  if (messages_.stored() > 0) {
    std::printf("stored %s, with new IDs\n",
                MessageCount(messages_.stored()).c_str());
  }
  if (messages_.already_there() > 0) {
    std::printf(
        "skipped %s that an earlier import has stored%s\n",
        MessageCount(messages_.already_there()).c_str(),
        mode_ == MessageImport::Mode::kAdd
            ? "; to recover any that were discarded since, make a new file "
              "with `registryctl past export --messages`"
            : "; if all have run or were discarded, --force stores them again");
  }
  if (messages_.remaining() > 0) {
    std::fprintf(
        stderr,
        "%s must still be imported%s; run the import again with the "
        "same file before you start the hosts\n",
        MessageCount(messages_.remaining()).c_str(),
        refused_record_ ? ", because messages wait for all records" : "");
  }
}

}  // namespace raregistry::tools::registryctl
