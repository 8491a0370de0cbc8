#include "net/http/secret_checks.h"

#include <algorithm>

namespace raregistry::net {

void SecretChecks::SetAccounts(
    std::shared_ptr<const registry::Accounts> accounts,
    registry::Revision applied) {
  accounts_ = std::move(accounts);
  applied_ = applied;
  FinishConfirmed();
}

SecretStatus SecretChecks::StatusOf(const std::string& sha256,
                                    std::string_view* account) const {
  if (sha256.empty()) return SecretStatus::kNone;
  if (!started()) return SecretStatus::kUnknown;
  // `anonymous` is always listed.
  if (accounts_ == nullptr || accounts_->size() == 1) {
    return SecretStatus::kIgnored;
  }
  const auto by = accounts_->Find({.secret_sha256 = sha256});
  if (!by.has_value()) return SecretStatus::kUnknown;
  const auto owner = accounts_->OwnerOf(*by);
  if (account != nullptr && owner) *account = accounts_->at(*owner).name;
  return SecretStatus::kAccount;
}

void SecretChecks::Confirm(registry::HttpRequestId request, std::string sha256,
                           raft::Time now) {
  checks_.push_back({.request = request,
                     .sha256 = std::move(sha256),
                     .deadline = now + kSecretCheckTimeout,
                     .reads_before = reads_});
}

// If the newest check has its revision, all older ones have theirs.
bool SecretChecks::WantsRead() const {
  return !reading_ && !checks_.empty() && !checks_.back().needs.has_value();
}

bool SecretChecks::StartsRead(raft::Time now) {
  if (!WantsRead() || now < next_read_) return false;
  reading_ = true;
  ++reads_;
  next_read_ = now + kBetweenSecretReads;
  return true;
}

void SecretChecks::OnRead(std::optional<registry::Revision> revision) {
  reading_ = false;
  for (Check& check : checks_) {
    if (!check.needs.has_value() && check.reads_before < reads_) {
      check.needs = revision;
    }
  }
  FinishConfirmed();
}

void SecretChecks::FinishConfirmed() {
  for (Check& check : std::exchange(checks_, {})) {
    const SecretStatus status = StatusOf(check.sha256);
    const bool current = check.needs.has_value() && applied_ >= check.needs;
    if (status == SecretStatus::kUnknown && current) {
      results_.push_back({check.request, SecretStatus::kWrong});
    } else if (status == SecretStatus::kAccount || current) {
      results_.push_back({check.request, status});
    } else {
      checks_.push_back(std::move(check));
    }
  }
}

void SecretChecks::OnTime(raft::Time now) {
  while (!checks_.empty() && checks_.front().deadline <= now) {
    const Check& check = checks_.front();
    results_.push_back({check.request, StatusOf(check.sha256)});
    checks_.pop_front();
  }
}

raft::Time SecretChecks::NextDeadline() const {
  if (checks_.empty()) return raft::Time::Never();
  return std::min(checks_.front().deadline,
                  WantsRead() ? next_read_ : raft::Time::Never());
}

}  // namespace raregistry::net
