#include "registry/actors/work_requests.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace raregistry::registry {
namespace {

constexpr raft::Duration kUselessOfferPause = raft::Millis(100);
constexpr raft::Duration kRefusedTakePause = raft::Millis(1'000);
// A host without room still asks, because the leader would otherwise take its
// actors away, and interrupt their calls.
constexpr raft::Duration kPollInterval = raft::Millis(200);
constexpr raft::Duration kPollWait = raft::Millis(5);
constexpr raft::Duration kClockLagMax = raft::Millis(250);

// The leader read `time` between `asked_at` and now. A response that waited in
// the socket of a paused host looks as if the clock had gone back, so a slow
// response lowers the offset only as far as it proves. Returns false if the
// offset is in doubt.
bool SetClockOffset(ClusterTime time, raft::Time asked_at,
                    ActorEnvironment* env) {
  const raft::Duration lowest = time - env->now;
  const raft::Duration before = std::exchange(env->clock_offset, lowest);
  if (env->now - asked_at <= kClockLagMax) return true;
  if (before == raft::Duration(0)) return false;
  if (before <= lowest + kClockLagMax.value()) return true;
  env->clock_offset = std::min(before, time - asked_at);
  return false;
}

}  // namespace

bool WorkRequests::MayAsk(const HostedType& type, const Env& env) const {
  return !asking_ && accepting_ && type.settings.durable && ask_at_ <= env.now;
}

void WorkRequests::Ask(const HostedType& type, size_t room, Env* env) {
  using Threads = DueActors::Threads;
  const HostActors& settings = type.settings;
  const bool has_peer = type.condition.PeerDelivers();
  if (type.condition.stuck() || env->now < rests_until_) room = 0;
  const Threads threads = settings.delivery_threads == 0 ? Threads::kNone
                          : room == 0                    ? Threads::kBusy
                                                         : Threads::kFree;
  poll_at_ = raft::Time::Never();
  if (threads == Threads::kNone && type.condition.stuck()) return;
  if (threads == Threads::kBusy) {
    if (!has_peer) return;
    if (env->now < sent_at_ + kPollInterval) {
      poll_at_ = sent_at_ + kPollInterval;
      return;
    }
  }
  // An offer that only fills the room could consist of declined actors again.
  asked_for_more_ = std::exchange(declined_, false) && room > 0;
  if (asked_for_more_) room += type.condition.declined_keys();
  const bool own_only =
      std::exchange(own_only_, false) || threads != Threads::kFree;
  DueActors due{
      settings.type, env->sessions.ids[kHostSession], kChangesWaitMax,
      static_cast<uint32_t>(std::min(room, env->Batch(kTakenActorsMax))),
      own_only};
  // The host must soon ask again if it may regain room. The first response of
  // each leader tells it the cluster's time.
  if (own_only && threads == Threads::kFree) due.wait = kUselessOfferPause;
  if (threads == Threads::kBusy || !answered_) {
    due.wait = kPollWait;
  }
  due.host = {patience(), settings.without_node, threads};
  asking_ = true;
  polled_ = threads == Threads::kBusy;
  sent_at_ = env->now;
  const raft::Duration timeout = due.wait + Env::kRequestTimeout.value();
  env->Read({Env::Purpose::kDue, settings.host.value()}, std::move(due),
            timeout);
}

std::vector<DueActor>* WorkRequests::OnDue(HostedType* type, CallResult* result,
                                           Env* env) {
  asking_ = false;
  auto* reply = std::get_if<ReadReply>(result);
  if (reply == nullptr || !reply->messages.has_value()) {
    answered_ = false;
    Pause(type, *result, env);
    return nullptr;
  }
  MessagePage& page = *reply->messages;
  // A request that does not wait settles a doubt. One is enough, because every
  // response can be late on a slow link.
  const bool confirms = !answered_ && env->clock_offset != raft::Duration(0);
  answered_ = SetClockOffset(page.now, sent_at_, env) || confirms;
  if (round_trip_ == raft::Duration(0)) {
    round_trip_ = std::min(env->now - sent_at_, kUselessOfferPause);
  }
  cluster_full_ = page.cluster_full;
  if (std::exchange(one_host_, page.one_host) && !page.one_host) {
    ++type->confinements_ended;
  }
  return page.due.empty() || !accepting_ || type->condition.stuck() ? nullptr
                                                                    : &page.due;
}

void WorkRequests::NoteUselessOffer(raft::Time now) {
  if (!polled_) ask_at_ = now + kUselessOfferPause;
}

void WorkRequests::Take(const HostedType& type, TakeMessages take, Env* env) {
  asking_ = true;
  sent_at_ = env->now;
  env->Write({Env::Purpose::kTake, type.settings.host.value()}, kHostSession,
             std::move(take));
}

// One Take that spans an election must not make the host patient for long.
void WorkRequests::OnTaken(HostedType* type, const CallResult& result,
                           Env* env) {
  asking_ = false;
  const raft::Duration took = std::min(env->now - sent_at_, patience());
  round_trip_ = raft::Duration((3 * round_trip_.value() + took.value()) / 4);
  if (ErrorOf(result) != Error::kOk) Pause(type, result, env);
  if (type->condition.health() != HostHealth::kHealthy &&
      type->condition.has_peers()) {
    rests_until_ = env->now + kRefusedTakePause;
  }
}

void WorkRequests::Pause(HostedType* type, const CallResult& result, Env* env) {
  const Error error = ErrorOf(result);
  const bool lasts = error == Error::kPermissionDenied ||
                     error == Error::kNoSpace || error == Error::kNotFound;
  ask_at_ = env->now + (lasts ? kRefusedTakePause : kUselessOfferPause);
  if (!lasts) return;
  type->condition.Report(ActorReport::Kind::kHost, "", "",
                         "cannot take messages: " + CauseOf(result).detail,
                         env);
}

raft::Time WorkRequests::NextDeadline(raft::Time now) const {
  raft::Time next = raft::Time::Never();
  for (const raft::Time time : {ask_at_, poll_at_, rests_until_}) {
    if (time > now) next = std::min(next, time);
  }
  return next;
}

}  // namespace raregistry::registry
