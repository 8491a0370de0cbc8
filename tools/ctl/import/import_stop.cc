#include "tools/ctl/import/import_stop.h"

#include "absl/strings/str_cat.h"
#include "registry/protocol/protocol.h"

namespace raregistry::tools::registryctl {

bool ImportStop::OnTimeout(const Timeout& timeout) {
  if (timeout.suspended && !interrupted_) return true;
  // Only the client's latest error counts.
  const bool quota = timeout.detail.find(registry::kTooManyRequests) <
                     timeout.detail.find("; before that: ");
  if (quota && progress_ > timeout.begun && !timeout.may_duplicate &&
      !stopped()) {
    return true;
  }
  ++timed_out_;
  over_quota_ = over_quota_ || quota;
  return false;
}

std::string ImportStop::Summary(size_t unsent) const {
  if (timed_out_ == 0 && unsent == 0) return "";
  std::string text;
  if (interrupted_) text = "the import was interrupted; ";
  if (over_quota_) text += "the account has exceeded its request quota; ";
  if (timed_out_ > 0) {
    absl::StrAppend(&text, timed_out_,
                    over_quota_ ? " lines timed out, and "
                                : " lines were sent but got no response, and ");
  }
  absl::StrAppend(&text, unsent, " lines were not sent; run the import again");
  if (over_quota_ && !interrupted_) {
    text += " with a longer --timeout, or raise requests_per_second";
  }
  return text + "\n";
}

}  // namespace raregistry::tools::registryctl
