#include "registry/top/failure_view.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "registry/protocol/error.h"

namespace raregistry::registry {
namespace {

// Some details are single words, which only the libraries put into sentences.
std::string ErrorTextOf(const top::FailingCalls& calls) {
  const std::string& text = calls.error_text();
  if (HasError(calls, Error::kPermissionDenied) && text.empty()) {
    return "the caller lacks the permission `call`, or its secret is wrong";
  }
  if (HasError(calls, Error::kNotFound)) {
    if (text == "key") return "the name has no holder";
    if (text == "registry") return "the registry does not exist";
  }
  return text;
}

FailureView ViewOfFailure(const top::FailingCalls& calls,
                          const top::CallerReport* caller,
                          const top::Host* host) {
  const std::string& registry =
      host != nullptr ? host->type() : calls.registry();
  std::string target = registry;
  if (!calls.several()) {
    target += calls.method().empty() ? "/" + calls.key()
                                     : " (" + calls.method() + ")";
  }
  if (!calls.address().empty()) target += " at " + calls.address();
  const uint64_t rate =
      (uint64_t{calls.failed()} * 1'000 + calls.millis() / 2) /
      std::max<uint32_t>(calls.millis(), 1);
  return {&calls,
          caller,
          host,
          registry,
          std::move(target),
          ErrorTextOf(calls),
          std::max<uint64_t>(rate, 1)};
}

}  // namespace

std::vector<const top::CallerReport*> NewestCallerReports(
    const std::vector<const top::NodeReport*>& nodes) {
  // With the account in the key, nobody can revoke another account's report.
  std::map<std::pair<std::string, uint64_t>, const top::CallerReport*> newest;
  for (const top::NodeReport* node : nodes) {
    for (const top::CallerReport& caller : node->callers()) {
      const top::CallerReport*& kept = newest[{caller.account(), caller.id()}];
      if (kept == nullptr || caller.age_micros() < kept->age_micros()) {
        kept = &caller;
      }
    }
  }
  std::vector<const top::CallerReport*> callers;
  callers.reserve(newest.size());
  for (const auto& [id, caller] : newest) callers.push_back(caller);
  return callers;
}

std::vector<FailureView> MergeFailures(
    const std::vector<const top::CallerReport*>& callers,
    const std::vector<const top::Host*>& hosts) {
  std::vector<FailureView> failures;
  for (const top::CallerReport* caller : callers) {
    for (const top::FailingCalls& calls : caller->failing()) {
      failures.push_back(ViewOfFailure(calls, caller, nullptr));
    }
  }
  for (const top::Host* host : hosts) {
    for (const top::FailingCalls& calls : host->report().failing()) {
      failures.push_back(ViewOfFailure(calls, nullptr, host));
    }
  }
  std::ranges::stable_sort(failures, std::greater(), &FailureView::rate);
  return failures;
}

bool HasError(const top::FailingCalls& calls, Error error) {
  return calls.error() == static_cast<uint32_t>(error);
}

std::string ErrorNameOf(const top::FailingCalls& calls) {
  if (calls.error() > static_cast<uint32_t>(Error::kConflict)) return "unknown";
  return std::string(ToString(static_cast<Error>(calls.error())));
}

}  // namespace raregistry::registry
