#include "net/library/member_log.h"

#include <raregistry/client.h>
#include <signal.h>

#include <iostream>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "net/library/guarded.h"
#include "net/library/print.h"
#include "registry/text/secret_text.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

constexpr size_t kQueuedMessagesMax = 1'000;

int LevelOf(net::Severity severity) {
  return static_cast<int>(severity == net::Severity::kError ? LogLevel::kError
                          : severity == net::Severity::kWarning
                              ? LogLevel::kWarning
                              : LogLevel::kInfo);
}

int ThresholdOf(std::string_view level) {
  if (level == "off") return LevelOf(net::Severity::kError) + 1;
  if (level == "error") return LevelOf(net::Severity::kError);
  const bool quiet = level == "warning" || level == MemberLog::kQuietLevel;
  return LevelOf(quiet ? net::Severity::kWarning : net::Severity::kInfo);
}

// Line breaks stay, because some messages contain commands to copy.
std::string Printable(const std::string& text) {
  std::vector<std::string> lines =
      absl::StrSplit(registry::HideSecrets(text), '\n');
  for (std::string& line : lines) line = Escaped(line);
  return absl::StrJoin(lines, "\n");
}

}  // namespace

MemberLog::MemberLog(Callback callback, std::string_view level)
    : callback_(std::move(callback)),
      threshold_(ThresholdOf(level)),
      always_audits_(level == kQuietLevel) {
  // The worker's thread gets the signal mask that is in force here.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  worker_ = std::make_unique<Worker>();
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

void MemberLog::Write(net::Severity severity, const std::string& text) {
  const bool audit = text.starts_with("audit ");
  if (LevelOf(severity) < threshold_ && !(audit && always_audits_)) return;
  // A burst of changes in a registry must leave room for warnings, and for the
  // changes to accounts and members.
  const bool urgent = severity != net::Severity::kInfo ||
                      (audit && text.find(" registry=") == text.npos);
  if (queued_ >= (urgent ? 2 : 1) * kQueuedMessagesMax) {
    ++dropped_;
    return;
  }
  ++queued_;
  worker_->Run([this, severity, text] {
    Deliver(severity, text);
    if (--queued_ > 0) return;
    if (const size_t dropped = dropped_.exchange(0); dropped > 0) {
      Deliver(
          net::Severity::kWarning,
          absl::StrCat(dropped,
                       " log messages were dropped because MemberOptions::log "
                       "or standard error was too slow"));
    }
  });
}

void MemberLog::Deliver(net::Severity severity, const std::string& text) const {
  std::string line = Printable(text);
  try {
    if (callback_) return callback_(LevelOf(severity), line);
  } catch (...) {
    line += " (MemberOptions::log threw: " + Escaped(WhatWasThrown()) + ")";
  }
  std::cerr << "raregistry: " + line + "\n";
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
