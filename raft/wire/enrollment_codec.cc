#include "raft/wire/enrollment_codec.h"

#include <cstdint>

namespace raregistry::raft {

void EnrollmentToWire(const Hello& hello, wire::Hello* w) {
  if (const EnrollmentRequest& request = hello.enrollment; request.slot != 0) {
    wire::EnrollmentRequest* out = w->mutable_enrollment();
    out->set_slot(request.slot);
    out->set_disk(request.disk.value());
    out->set_may_replace_voter(request.may_replace_voter);
    out->set_silence_us(request.silence.value());
  }
  const EnrollmentResponse& response = hello.enrollment_response;
  if (response.verdict == EnrollmentVerdict::kNone) return;
  wire::EnrollmentResponse* out = w->mutable_enrollment_response();
  out->set_verdict(static_cast<uint32_t>(response.verdict));
  out->set_incarnation(response.incarnation);
  out->set_address(response.address);
}

bool EnrollmentFromWire(const wire::Hello& w, Hello* hello) {
  hello->enrollment = {};
  hello->enrollment_response = {};
  if (w.has_enrollment()) {
    const wire::EnrollmentRequest& in = w.enrollment();
    if (w.has_node() || in.slot() == 0 || in.slot() > UINT8_MAX ||
        in.disk() == 0) {
      return false;
    }
    hello->enrollment = {.slot = static_cast<uint8_t>(in.slot()),
                         .disk = DiskId(in.disk()),
                         .may_replace_voter = in.may_replace_voter(),
                         .silence = Duration(in.silence_us())};
  }
  // A verdict of a later release counts as none.
  const wire::EnrollmentResponse& in = w.enrollment_response();
  if (in.verdict() != 0 &&
      in.verdict() <= static_cast<uint32_t>(EnrollmentVerdict::kAssigned)) {
    hello->enrollment_response = {
        .verdict = static_cast<EnrollmentVerdict>(in.verdict()),
        .incarnation = in.incarnation(),
        .address = in.address()};
  }
  return true;
}

}  // namespace raregistry::raft
