#include "sim/workloads/http/record_workload.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/workloads/http/record_rules.h"
#include "sim/workloads/http/response_fields.h"

namespace raregistry::sim {
namespace {

constexpr uint64_t kCheckpointKeys = 2;
constexpr raft::Duration kCheckpointTimeout = raft::Millis(700);

HttpCall RecordCall(std::string method, const std::string& target,
                    std::string body = "") {
  return {.method = std::move(method),
          .target = "records/" + target,
          .body = std::move(body),
          .timeout = kCheckpointTimeout,
          .on_response = [](const registry::HttpResponse*) {}};
}

HttpCall DrawRecordWrite(const std::string& target, Draws* draws,
                         int64_t value) {
  if (draws->Chance(200'000)) return RecordCall("DELETE", target);
  return RecordCall("PUT", target, absl::StrCat("v", value));
}

}  // namespace

void RecordWorkload::Act(Draws* draws, int64_t value) {
  const std::string name =
      absl::StrCat(kCheckpoints, "/job-", draws->Below(kCheckpointKeys));
  const uint64_t what = draws->Below(100);
  if (what < 15) {
    caller_->Start(RecordCall("GET", name));
  } else if (what < 20) {
    caller_->Start(RecordCall("GET", kCheckpoints));
  } else if (what < 27) {
    caller_->Start(DrawRecordWrite(name, draws, value));
  } else if (what < 34) {
    const std::string holder =
        what % 2 == 0 && token_ != 0 ? absl::StrCat("&token=", token_) : "";
    caller_->Start(DrawRecordWrite(name + "?force" + holder, draws, value));
  } else if (what < 50 && !saves_.empty()) {
    const uint64_t age = draws->Below(std::min<uint64_t>(saves_.size(), 3));
    caller_->Start(saves_[saves_.size() - 1 - age]);
  } else if (token_ == 0) {
    Acquire(name, draws, value);
  } else {
    SaveAsHolder(draws, value);
  }
}

// A waiter takes the name during a forced write.
void RecordWorkload::Acquire(const std::string& name, Draws* draws,
                             int64_t value) {
  std::string target =
      absl::StrCat("names/", name, "?integer&create=unique&session=", session_,
                   "&ttl=800ms");
  if (draws->Chance(150'000)) target += "&wait=300ms";
  caller_->Start(
      {.method = "PUT",
       .target = std::move(target),
       .body = absl::StrCat(value),
       .timeout = kCheckpointTimeout,
       .on_response = [this, name](const registry::HttpResponse* response) {
         if (response == nullptr || response->status != 200) return;
         name_ = name;
         token_ = RegistrationIn(response->body).revision.value();
       }});
}

void RecordWorkload::SaveAsHolder(Draws* draws, int64_t value) {
  HttpCall call = DrawRecordWrite(
      absl::StrCat(name_, "?session=", session_, "&token=", token_,
                   "&sequence=", saves_.size() + 1),
      draws, value);
  saves_.push_back(call);
  call.on_response = [this,
                      token = token_](const registry::HttpResponse* response) {
    const bool refused = response != nullptr && response->status / 100 == 4;
    if (refused && token == token_) token_ = 0;
  };
  caller_->Start(std::move(call));
}

}  // namespace raregistry::sim
