#include "registry/actors/host_entry.h"

#include <variant>

#include "absl/strings/str_cat.h"
#include "registry/actors/host_list.h"
#include "registry/client/backoff.h"

namespace raregistry::registry {

bool HostEntry::IsPublished(uint32_t session,
                            const ActorEnvironment& env) const {
  const Publication& known = published_[session];
  return known.session != SessionId() &&
         known.session == env.sessions.ids[session] &&
         known.address == env.own.address;
}

bool HostEntry::IsReady(const ActorEnvironment& env) const {
  const auto usable = [&](uint32_t session) {
    return env.HasLease(session) && IsPublished(session, env);
  };
  return !withdrawn_ && process_ != Pid() && usable(kHostSession) &&
         (durable_ || usable(kVolatileSession));
}

void HostEntry::Advance(ActorEnvironment* env) {
  if (withdrawn_ || process_.session != env->sessions.ids[kHostSession]) {
    process_ = Pid();
  }
  if (withdrawn_ || retry_at_ <= env->now) retry_at_ = raft::Time::Never();
  if (pending_.has_value() || retry_at_ != raft::Time::Never()) return;
  if (replaced_ != 0) {
    return Send(Step::kRemove, kHostSession,
                EndProcess{std::exchange(replaced_, 0)}, env);
  }
  if (process_ == Pid() && last_registered_ != 0) {
    return Send(Step::kRemove, kHostSession,
                EndProcess{std::exchange(last_registered_, 0)}, env);
  }
  if (withdrawn_) return;
  if (checks_version_) {
    // A removed node would report its old version forever. A linearizable read
    // first moves the link to a node that is current.
    return Send(Step::kVersion, 0,
                old_versions_ == 0 ? CallBody(StatusRequest{})
                                   : ReadOperation(ListRegistries{}),
                env);
  }
  if (registries_ < 2) {
    return Send(Step::kCreate, kHostSession,
                registries_ == 0 ? CreateRegistry{type_, RegistryKind::kUnique}
                                 : CreateRegistry{LookupOfHosts(type_).registry,
                                                  RegistryKind::kDuplicate},
                env);
  }
  if (env->own.address.empty()) {
    if (!env->own.why.empty()) trouble_ = {Error::kUnavailable, env->own.why};
    return;
  }
  for (const uint32_t session :
       {kHostSession, durable_ ? kHostSession : kVolatileSession}) {
    if (IsPublished(session, *env)) continue;
    publishing_ = {session, {env->sessions.ids[session], env->own.address}};
    return Send(Step::kPublish, session, SetHost{env->own.address}, env);
  }
  if (process_ != Pid() && listed_health_ == health_) {
    trouble_ = {Error::kOk};
    return;
  }
  replaced_ = std::exchange(last_registered_, ++env->last_process);
  listed_health_ = health_;
  const Lookup list = LookupOfHosts(type_);
  std::string value = env->identity + marks_;
  if (without_node_) value += kNodelessMark;
  value += HealthMark(health_);
  Send(Step::kRegister, kHostSession,
       Register{list.registry, list.key, std::move(value), last_registered_},
       env);
}

// A change of the entry has no deadline, so that its result becomes known.
void HostEntry::Send(Step step, uint32_t session, CallBody body,
                     ActorEnvironment* env) {
  pending_ = step;
  const bool changes_entry = step == Step::kRegister || step == Step::kRemove;
  env->Emit(ClusterRequest{{RequestTag::Purpose::kSetUpHost, host_.value()},
                           std::move(body),
                           changes_entry
                               ? raft::Time::Never()
                               : env->now + ActorEnvironment::kRequestTimeout,
                           session});
}

void HostEntry::OnResponse(const CallResult& result, ActorEnvironment* env) {
  if (pending_ == Step::kVersion && std::holds_alternative<ReadReply>(result)) {
    return Send(Step::kVersion, 0, StatusRequest{}, env);
  }
  Failure why = Apply(
      std::exchange(pending_, std::nullopt).value_or(Step::kRemove), result);
  if (why.error == Error::kOk) return;
  // A new cluster reaches its version moments after it has started.
  constexpr Backoff kDelay{raft::Millis(32), raft::Millis(1'000)};
  retry_at_ = env->now + kDelay.Doubled(failures_++);
  trouble_ = std::move(why);
}

Failure HostEntry::Apply(Step step, const CallResult& result) {
  const Error error = ErrorOf(result);
  // A full cluster refuses CreateRegistry even if the registry exists.
  const bool tolerated = step == Step::kRemove ||
                         (step == Step::kCreate && error == Error::kNoSpace);
  if (error == Error::kNotFound) registries_ = 0;
  if (error != Error::kOk && step == Step::kRegister && replaced_ != 0) {
    std::swap(replaced_, last_registered_);  // The earlier entry stays.
    listed_health_.reset();
  }
  if (error != Error::kOk && !tolerated) return CauseOf(result);
  if (const auto* status = std::get_if<StatusReply>(&result)) {
    checks_version_ = status->version < kSchedulingSince;
    if (checks_version_) {
      // A new cluster also starts at version 1, and only its leader knows which
      // members hold the version back. After about three seconds, the
      // application is told that someone must act.
      const bool lasts = ++old_versions_ > 6;
      return {lasts ? Error::kInvalid : Error::kUnavailable,
              absl::StrCat("durable actors need cluster version 6, and the "
                           "cluster has version ",
                           status->version.value(),
                           lasts ? "; `registryctl status` names the members "
                                   "to start or upgrade"
                                 : " so far")};
    }
  }
  if (step == Step::kCreate) ++registries_;
  if (step == Step::kPublish) {
    published_[publishing_.first] = publishing_.second;
    // Other programs read the address only together with a new entry.
    if (publishing_.first == kHostSession) listed_health_.reset();
  }
  const auto* reply = std::get_if<CommandReply>(&result);
  if (step == Step::kRegister && reply != nullptr &&
      reply->current.has_value()) {
    process_ = reply->current->pid;
    failures_ = 0;
  }
  return {Error::kOk};
}

}  // namespace raregistry::registry
