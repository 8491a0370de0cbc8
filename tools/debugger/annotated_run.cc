#include "tools/debugger/annotated_run.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace raregistry::tools {

absl::Status AnnotatedRun::Read(std::string_view text) {
  const std::vector<std::string> lines =
      absl::StrSplit(std::string(text), '\n', absl::SkipEmpty());
  for (const std::string& line : lines) {
    const std::vector<std::string> fields = absl::StrSplit(line, '\t');
    const std::string& kind = fields[0];
    const bool is_note = kind == "fault" || kind == "violation";
    int64_t start = 0;
    int64_t length = 0;
    if ((!is_note && kind != "ok" && kind != "failed") ||
        fields.size() != (is_note ? 4 : 6) ||
        !absl::SimpleAtoi(fields[1], &start) ||
        !absl::SimpleAtoi(fields[2], &length) || std::min(start, length) < 0 ||
        length > INT64_MAX - start) {
      return absl::InvalidArgumentError(
          absl::StrCat("note ", &line - lines.data() + 1, " is malformed"));
    }
    const raft::Time at = std::max(raft::Time(start), begin());
    if (is_note) {
      notes_.push_back({at, kind == "fault" ? "fault" : "violation", fields[3],
                        raft::Duration(length)});
    } else {
      calls_.push_back({fields[4], fields[3], at,
                        std::max(at, raft::Time(start + length)), fields[5],
                        kind == "ok"});
    }
  }
  return absl::OkStatus();
}

void AnnotatedRun::Play(const TurnBuilderOptions& options,
                        const RunObserver& observer) const {
  auto note = notes_.begin();
  const auto tell_before = [&](raft::Time time) {
    for (; observer.on_note && note != notes_.end() && note->at < time;
         ++note) {
      observer.on_note(*note);
    }
  };
  bool wanted = true;
  RunObserver inner = observer;
  inner.on_turn = [&](const Turn& turn, const registry::Node& node) {
    tell_before(turn.at);
    wanted = observer.on_turn(turn, node);
    return wanted;
  };
  // Every trace ends with the run, although its node is still up.
  inner.on_end = [&](raft::NodeId node, Ending ending, raft::Time at) {
    const bool with_the_run = ending == Ending::kTraceEnds && !notes_.empty() &&
                              notes_.back().at < at + raft::Millis(1'000);
    if (observer.on_end && !with_the_run) {
      observer.on_end(node, ending, at);
    }
  };
  run_->Play(options, inner);
  if (wanted) {
    tell_before(raft::Time::Never());
  }
  if (observer.on_call) {
    std::ranges::for_each(calls_, observer.on_call);
  }
}

}  // namespace raregistry::tools
