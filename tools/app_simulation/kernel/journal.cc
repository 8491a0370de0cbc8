#include "tools/app_simulation/kernel/journal.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

namespace raregistry::tools::app {
namespace {

constexpr size_t kJournalSpansMax = 60'000;
constexpr size_t kJournalTextBytesMax = 500;

std::string JournalLine(std::string_view kind, int64_t begin, int64_t length,
                        std::initializer_list<std::string_view> texts) {
  std::string line = std::string(kind) + "\t" + std::to_string(kEpoch + begin) +
                     "\t" + std::to_string(length);
  for (const std::string_view text : texts) {
    line += '\t';
    for (const char c : text.substr(0, kJournalTextBytesMax)) {
      line += static_cast<unsigned char>(c) < ' ' ? ' ' : c;
    }
  }
  return line + "\n";
}

}  // namespace

void Journal::Note(std::string_view kind, std::string_view text,
                   int64_t length) {
  notes_ += JournalLine(kind, scheduler_->now(), length, {text});
}

void Journal::Begin(const void* key, const Process* process, std::string text) {
  open_.push_back({key, process, scheduler_->now(), std::move(text)});
}

void Journal::Write(const Span& span, std::string_view result, bool ok) {
  spans_.push_back(JournalLine(ok ? "ok" : "failed", span.begin,
                               scheduler_->now() - span.begin,
                               {span.text, span.process->name, result}));
  if (spans_.size() > kJournalSpansMax) {
    spans_.pop_front();
  }
}

void Journal::End(const void* key, std::string_view result, bool ok) {
  const auto span = std::ranges::find(open_, key, &Span::key);
  if (span != open_.end()) {
    Write(*span, result, ok);
    open_.erase(span);
  }
}

void Journal::EndAllOf(const Process* process, std::string_view result,
                       bool ok) {
  std::erase_if(open_, [&](const Span& span) {
    if (span.process == process) {
      Write(span, result, ok);
    }
    return span.process == process;
  });
}

std::string Journal::Finish() {
  for (const Span& span : std::exchange(open_, {})) {
    Write(span, "open", false);
  }
  std::string text = notes_;
  for (const std::string& line : spans_) {
    text += line;
  }
  return text;
}

}  // namespace raregistry::tools::app
