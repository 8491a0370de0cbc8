#include "registry/enrollment/applicant.h"

#include <algorithm>
#include <utility>

#include "raft/base/digest.h"

namespace raregistry::registry {

std::vector<MemberStatus> InitialMembers(std::vector<MemberStatus> listed,
                                         const std::vector<uint8_t>& joiners) {
  std::erase_if(listed, [&joiners](const MemberStatus& member) {
    return std::ranges::count(joiners, member.node.slot) > 0;
  });
  return listed;
}

// The version keeps out older releases, which would let incarnation 0 vote.
DirectoryLabel UnenrolledLabel(raft::ClusterId token, uint8_t slot,
                               raft::DiskId disk) {
  return {.identity = {.cluster = token,
                       .node = {.slot = slot},
                       .version = raft::kEnrollmentVersion},
          .disk = {.disk = disk}};
}

bool Applicant::IsNeeded(const Options& options, const raft::Introduction& own,
                         raft::Term term) {
  return IsUnenrolled(options.self) ||
         (options.settings.rejoin && own.stage == raft::Stage::kFounder &&
          own.disk != raft::DiskId(0) && term == raft::Term(0));
}

Applicant::Applicant(Options options, Transport* transport)
    : options_(std::move(options)),
      transport_(transport),
      disk_(
          std::max<uint64_t>(raft::Mix(options_.boot, options_.self.slot), 1)) {
  // Several initial members dial each other before they found a cluster. A sole
  // initial member dials itself. Otherwise:
  //   n1 has founded a cluster, and the joiners are still blank
  //   a machine with a copy of n1's configuration founds a second cluster
  const auto initial =
      InitialMembers(options_.listed, options_.settings.joiners);
  const bool founds_alone =
      initial.size() == 1 && initial[0].node.slot == options_.self.slot;
  for (const MemberStatus& member : options_.listed) {
    const bool own = member.node.slot == options_.self.slot;
    if (own) own_address_ = member.peer_address;
    if (!own || founds_alone) {
      targets_.push_back({.node = member.node, .address = member.peer_address});
    }
  }
}

// ------------------------------------------------------------ the decision

void Applicant::OnResponse(Target* target, const raft::Hello& hello) {
  using enum raft::EnrollmentVerdict;
  const raft::EnrollmentResponse& response = hello.enrollment_response;
  if (hello.cluster != options_.token || assigned_ != 0) return;
  // A wrong address must not let one blank node respond for two.
  const bool expected =
      hello.node.slot == target->node.slot &&
      (hello.node.slot != options_.self.slot || hello.boot == options_.boot);
  if (response.verdict == kBlank && !expected) return;
  target->response = response;
  if (response.verdict == kLostData) cluster_exists_ = true;
  if (hello.introduction.stage != raft::Stage::kMember) return;
  cluster_exists_ = true;
  cluster_ = hello.introduction.cluster;
  if (response.verdict == kAssigned) assigned_ = response.incarnation;
  if (response.verdict == kNotLeader) FollowLeader(response.address);
}

// The joiners must be blank too, although they take no part in the founding:
//   n1 founds a cluster alone, and n2 and n3 join it
//   n1 loses its disk while it is cut off, and founds a second cluster
bool Applicant::MayFound() const {
  const auto is_blank = [this](const Target& target) {
    return target.response.has_value() && now_ < target.fresh_until &&
           target.response->verdict == raft::EnrollmentVerdict::kBlank;
  };
  return !cluster_exists_ && options_.listed.size() > 1 &&
         std::ranges::count(options_.settings.joiners, options_.self.slot) ==
             0 &&
         std::ranges::all_of(targets_, is_blank);
}

std::optional<DirectoryLabel> Applicant::Decide(
    const raft::Introduction& own) const {
  DirectoryLabel label =
      UnenrolledLabel(options_.token, options_.self.slot, disk_);
  label.disk.cluster = cluster_.value_or(raft::FoundingId(0));
  if (!IsUnenrolled(options_.self)) {
    // Every founder stores the cluster's id before the cluster has a member.
    const bool is_founder =
        own.cluster != raft::FoundingId(0) && own.cluster == cluster_;
    if (!cluster_.has_value() || is_founder) return std::nullopt;
    return label;
  }
  if (assigned_ != 0) {
    label.identity.node.incarnation = assigned_;
    return label;
  }
  if (!MayFound()) return std::nullopt;
  const raft::NodeId self{.slot = options_.self.slot, .incarnation = 1};
  label.identity = {.cluster = options_.token, .node = self};
  for (const MemberStatus& member :
       InitialMembers(options_.listed, options_.settings.joiners)) {
    label.identity.initial_voters.push_back({member.node.slot, 1});
  }
  if (label.identity.initial_voters.size() == 1) {
    label.disk = raft::FoundedBy({{self, disk_}}, self);
  }
  return label;
}

EnrollmentWait Applicant::wait() const {
  using enum raft::EnrollmentVerdict;
  EnrollmentWait wait{.cluster_exists = cluster_exists_};
  for (const Target& target : targets_) {
    if (!target.response.has_value()) {
      if (target.node.valid()) wait.unreachable.push_back(target.node);
      continue;
    }
    raft::EnrollmentResponse response = *target.response;
    if (response.verdict == kNone) response.verdict = kOldVersion;
    if (response.verdict <= kLostData) {
      if (target.node.valid() && target.node.slot != options_.self.slot) {
        wait.without_data.push_back(target.node);
      }
    } else if (response.verdict > wait.response.verdict) {
      wait.response = std::move(response);
    }
  }
  return wait;
}

// ------------------------------------------------------------------ polling

void Applicant::OnTurnEnd(const raft::Introduction& own, raft::Term term) {
  if (finished_) return;
  if (own.cluster != raft::FoundingId(0)) cluster_exists_ = true;
  const bool needed = IsNeeded(options_, own, term);
  if (needed) outcome_ = Decide(own);
  finished_ = !needed || outcome_.has_value();
  for (Target& target : targets_) {
    if (!finished_ && now_ < target.due) continue;
    if (finished_ || target.connection != ConnectionId()) {
      EndRequest(&target);
      continue;
    }
    target.connection = transport_->Connect(target.address);
    target.decoder = raft::FrameDecoder(raft::kHelloFrameBytesMax);
    target.due = now_ + kResponseTimeout;
  }
}

raft::Time Applicant::NextDeadline() const {
  raft::Time next = raft::Time::Never();
  if (finished_) return next;
  for (const Target& target : targets_) next = std::min(next, target.due);
  return next;
}

// At most one target is not listed, and it is the last.
void Applicant::FollowLeader(const std::string& address) {
  if (address == own_address_ ||
      std::ranges::count(targets_, address, &Target::address) > 0) {
    return;
  }
  if (targets_.back().node.valid()) targets_.emplace_back();
  EndRequest(&targets_.back());
  targets_.back().address = address;
}

bool Applicant::Owns(ConnectionId connection) const {
  return std::ranges::count(targets_, connection, &Target::connection) > 0;
}

Applicant::Target* Applicant::Find(ConnectionId connection) {
  const auto found =
      std::ranges::find(targets_, connection, &Target::connection);
  return found == targets_.end() ? nullptr : &*found;
}

void Applicant::OnOpened(ConnectionId connection) {
  const raft::Hello hello{
      .cluster = options_.token,
      .boot = options_.boot,
      .address = own_address_,
      .enrollment = {.slot = options_.self.slot,
                     .disk = disk_,
                     .may_replace_voter = options_.settings.rejoin,
                     .silence = options_.settings.silence}};
  std::string frame;
  const size_t begin = raft::BeginFrame(&frame);
  raft::EncodeHello(hello, &frame);
  raft::EndFrame(begin, raft::FrameType::kHello, &frame);
  transport_->Send(connection, std::move(frame));
}

void Applicant::OnBytes(ConnectionId connection, std::string_view bytes) {
  Target* const target = Find(connection);
  if (target == nullptr) return;
  target->decoder.Feed(bytes);
  raft::Frame frame;
  const raft::FrameDecoder::Result result = target->decoder.Next(&frame);
  if (result == raft::FrameDecoder::Result::kNeedMore) return;
  target->fresh_until = target->due;
  EndRequest(target);
  raft::Hello hello;
  if (result == raft::FrameDecoder::Result::kFrame &&
      frame.type == raft::FrameType::kHello &&
      raft::DecodeHello(frame.payload, &hello) == raft::FrameError::kNone) {
    OnResponse(target, hello);
  }
}

void Applicant::OnClosed(ConnectionId connection) {
  Target* const target = Find(connection);
  if (target == nullptr) return;
  target->connection = ConnectionId();
  EndRequest(target);
}

void Applicant::EndRequest(Target* target) {
  if (target->connection != ConnectionId()) {
    transport_->Close(std::exchange(target->connection, ConnectionId()));
  }
  target->response.reset();
  target->due = now_ + kPollPause;
}

}  // namespace raregistry::registry
