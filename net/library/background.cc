#include "net/library/background.h"

#include <algorithm>
#include <type_traits>
#include <variant>

#include "absl/strings/str_cat.h"
#include "net/caller.h"
#include "net/library/guarded.h"
#include "net/runtime/address.h"
#include "net/runtime/descriptors.h"
#include "net/runtime/program_life.h"
#include "net/runtime/simulation_events.h"
#include "net/tls/program_tls.h"

// Only raregistry-simulation and the library's tests define this function.
extern "C" [[gnu::weak]] bool raregistry_own_calls_use_socket();

namespace raregistry {
inline namespace v1 {
namespace internal {

using net::SimulationEvent;
using registry::HeldId;
using registry::ViewId;

namespace {

// The application keeps a quarter of a high limit on descriptors for itself.
size_t CallersMax() {
  return std::max(net::TcpOptions().accepted_clients_max,
                  net::DescriptorLimit() / 4 * 3);
}

// Messages that wait for the end of a turn. More could fill the mailbox of a
// server that would have kept up with them.
constexpr size_t kBatchMax = 64;
constexpr size_t kAdmissionsMax = 16'384;
constexpr char kRelayedCallRefused[] =
    "it requires mutual TLS, and accepts no calls that are relayed from HTTP "
    "or made with library 1.2 (Options::relayed_calls, "
    "RAREGISTRY_RELAYED_CALLS)";

}  // namespace

// Every program reports a revocation that does not take effect. A program that
// requires mutual TLS relies on its other files too.
std::shared_ptr<net::TlsGate> Background::OpenGateToCluster(const Tls& tls) {
  if (tls.cluster_folder.empty()) return nullptr;
  net::TlsOptions options{.folder = tls.cluster_folder,
                          .tells_connections = false,
                          .tells_only_lists = !tls.policy.mutual_tls};
  options.tell = [queue = queue_](bool trouble, const std::string& text) {
    if (!trouble) return;
    queue->Post([text](Background* self) {
      self->report_(Problem(Code::kInvalid, "TLS: " + text + "."));
    });
  };
  return net::TlsGate::OpenLater(options);
}

Background::Background(const registry::ProgramOptions& options,
                       std::string listen, const Tls& tls,
                       std::function<std::string()> secret, Report report)
    : listen_(std::move(listen)),
      report_(std::move(report)),
      queue_(std::make_shared<BackgroundQueue>(&loop_, this, options.calls)),
      to_cluster_(OpenGateToCluster(tls)),
      policy_(tls.policy),
      programs_(
          net::GateForCalls(tls.calls_folder, policy_, net::CallRole::kDirect)),
      transport_(&loop_, {.accepted_clients_max = CallersMax(),
                          .gates = {.clients = programs_,
                                    .dialled = to_cluster_,
                                    .programs = programs_},
                          .secret = std::move(secret)}),
      link_(options, &transport_, net::Now(),
            [this](registry::ProgramEffect&& effect) {
              OnEffect(std::move(effect));
            }),
      turns_(&link_) {
  link_.SetActorAdmission([this](registry::ConnectionId connection) {
    return AdmissionOf(connection).admitted ? "" : kRelayedCallRefused;
  });
  if (raregistry_own_calls_use_socket != nullptr &&
      raregistry_own_calls_use_socket()) {
    link_.KeepOwnCallsOnSocket();
  }
  static_cast<void>(transport_.Start(&turns_));  // it listens nowhere yet
}

// Requests that were queued before the queue closed still get a response.
void Background::Run() {
  const CallbackScope scope(&CallbackScope::kEveryHandle);
  while (true) {
    HandOver();
    SeeTrouble();
    for (Session& session : sessions_) SeeLeaseEnd(&session);
    if (link_.ended()) break;
    queue_->BeginSlice();
    loop_.Turn(std::min(
        {sessions_[0].ends, sessions_[1].ends, alarms_.NextDeadline()}));
    if (!alarms_.empty()) alarms_.RunDue(net::Now());
  }
  queue_->Close();
  loop_.Turn(net::Now());
  HandOver();
  for (const auto& [id, host] : std::exchange(actor_hosts_, {})) {
    host->SetState(registry::ActorHostState::kDrained, TheClientHasEnded());
  }
}

void Background::SeeTrouble() {
  if (servers_refusal_ != link_.program().servers_refusal()) {
    servers_refusal_ = link_.program().servers_refusal();
    queue_->set_servers_refusal(servers_refusal_);
  }
  const registry::Client& client = link_.program().client();
  if (client.IsConnected()) {
    if (std::exchange(in_trouble_, false)) queue_->set_trouble("");
  } else if (std::string trouble = client.trouble(); !trouble.empty()) {
    ReportStaleWatchers();
    in_trouble_ = true;
    if (to_cluster_ != nullptr && !to_cluster_->trouble().empty()) {
      trouble = to_cluster_->trouble();
    }
    queue_->set_trouble(std::move(trouble));
  }
}

// ------------------------------------------------------------------- names

void Background::Hold(registry::HoldName hold,
                      std::shared_ptr<HeldState> state) {
  if (hold.kind == registry::RegistryKind::kUnique) {
    net::TellSimulation(hold.lock ? SimulationEvent::kLockWanted
                                  : SimulationEvent::kUniqueNameWanted,
                        hold.held.value());
  }
  held_.emplace(hold.held, std::move(state));
  link_.Do(std::move(hold));
}

void Background::Start(const registry::HoldName& hold,
                       std::shared_ptr<HeldState> state,
                       ServerFunction function,
                       std::shared_ptr<ServerThreads> threads) {
  servers_.emplace(hold.held, std::make_shared<HostedServer>(
                                  state->name(), std::move(function),
                                  std::move(threads), OwnerOf(hold.held)));
  Hold(hold, std::move(state));
}

ServerOwner Background::OwnerOf(HeldId held) {
  return {.held = held,
          .replies = {queue_, &queue_->reply_flow()},
          .answered =
              [held, queue = queue_](const registry::CallTicket& ticket,
                                     registry::CallOutcome outcome,
                                     std::string text) {
                queue->Answer({held, ticket, outcome, std::move(text)});
              },
          .report = report_,
          .failed =
              [held, queue = queue_](const Answer& why) {
                queue->Post([held, why](Background* self) {
                  self->FailServer(held, why);
                });
              },
          .stopped =
              [held, queue = queue_] {
                queue->Post([held](Background* self) {
                  self->Do(registry::ServerStopped{held});
                });
              }};
}

void Background::FailServer(HeldId held, const Answer& why) {
  const auto found = held_.find(held);
  if (found != held_.end()) found->second->Over(why);
  report_(why);
  Release(held);
}

void Background::Release(HeldId held) {
  net::TellSimulation(SimulationEvent::kNameEnded, held.value());
  held_.erase(held);
  link_.Do(registry::ReleaseName{held});
  EndServer(held, registry::StopCause::kReleased);
}

void Background::GiveUpLock(HeldId held, const Answer& why,
                            Alarms::Key release) {
  if (held_.erase(held) == 0) return;  // It has been released, or reported.
  report_(why);
  alarms_.Add(release, [this, held] { Release(held); });
}

void Background::EndServer(HeldId held, registry::StopCause cause) {
  const auto found = servers_.find(held);
  if (found == servers_.end()) return;
  found->second->End(cause);
  // Prune only occasionally, because thousands of servers may end at once.
  if (ended_servers_.size() > 2 * ended_servers_kept_) {
    std::erase_if(ended_servers_,
                  [](const auto& one) { return one.second->IsOver(); });
    ended_servers_kept_ = ended_servers_.size();
  }
  ended_servers_.insert(servers_.extract(found));
}

HostedServer* Background::FindServer(HeldId held) const {
  for (const auto* servers : {&servers_, &ended_servers_}) {
    const auto found = servers->find(held);
    if (found != servers->end()) return found->second.get();
  }
  return nullptr;
}

// A server that has ended but not stopped still needs to know its lease.
void Background::TellServers(registry::SessionId session,
                             raft::Time valid_until) {
  for (const auto& [held, server] : servers_) {
    server->SeeSession(session, valid_until);
  }
  for (const auto& [held, server] : ended_servers_) {
    server->SeeSession(session, valid_until);
  }
}

Background::Session& Background::SessionOf(const HeldState& state) {
  return sessions_[state.use() == HeldFor::kFinding ? 0 : 1];
}

// A disconnected program receives nothing, so only its own clock can detect
// that the lease has expired.
void Background::SeeLeaseEnd(Session* session) {
  if (session->ends == raft::Time::Never() || net::Now() < session->ends) {
    return;
  }
  session->ends = raft::Time::Never();
  // All stop tokens come first. If callbacks block, their pool starts threads
  // under its lock, and that delays this thread.
  std::vector<std::function<void()>> callbacks;
  for (const auto& [held, state] : held_) {
    if (&SessionOf(*state) != session) continue;
    if (auto rest = state->LeaseEnded()) callbacks.push_back(std::move(rest));
  }
  for (const auto& start : callbacks) start();
  if (session != &sessions_[1]) return;
  for (const auto& [held, server] : servers_) server->WakeForWork();
}

void Background::On(const registry::SessionSeen& seen) {
  Session& session = sessions_[seen.of_locks ? 1 : 0];
  const bool same = seen.session == session.id;
  if (!same) {
    if (session.clock != nullptr) session.clock->store(0);
    session = {seen.session, std::make_shared<SessionClock>(0), raft::Time()};
  }
  session.clock->store(seen.valid_until.micros());
  if (seen.of_locks) TellServers(seen.session, seen.valid_until);
  // Until the store, the program could see the previous lease expire. It must
  // then get the event, although the lease has been renewed.
  SeeLeaseEnd(&session);
  session.ends = seen.valid_until;
  std::erase_if(awaiting_lease_, [this](auto& state) {
    if (state->EndWaits()) return false;
    awaiting_lease_index_.erase(state.get());
    return true;
  });
}

void Background::AwaitLease(std::shared_ptr<HeldState> state) {
  if (state->EndWaits() && awaiting_lease_index_.insert(state.get()).second) {
    awaiting_lease_.push_back(std::move(state));
  }
}

void Background::On(const registry::NameHeld& held) {
  net::TellSimulation(SimulationEvent::kNameHeld, held.held.value());
  const auto found = held_.find(held.held);
  if (found == held_.end()) return;
  const auto& clock = SessionOf(*found->second).clock;
  found->second->Won(clock, held.token.value());
  const auto server = servers_.find(held.held);
  if (server == servers_.end()) return;
  server->second->Won(held, raft::Time(clock->load()));
}

void Background::On(const registry::NameQueued& queued) {
  net::TellSimulation(SimulationEvent::kNameQueued, queued.held.value());
  const auto found = held_.find(queued.held);
  if (found != held_.end()) found->second->Queued();
  const auto server = servers_.find(queued.held);
  if (server != servers_.end()) server->second->Queued();
}

void Background::On(const registry::NameLost& lost) {
  net::TellSimulation(SimulationEvent::kNameEnded, lost.held.value());
  EndServer(lost.held, registry::StopCause::kTakenAway);
  const auto found = held_.find(lost.held);
  if (found == held_.end()) return;
  const std::shared_ptr<HeldState> state = std::move(found->second);
  held_.erase(found);
  if (lost.detail == registry::kProgramEnds) {
    return state->Over(TheClientHasEnded());
  }
  if (!cannot_listen_.empty() && lost.detail == cannot_listen_) {
    return state->Over(TakesNoMessages(state->name(), cannot_listen_));
  }
  const bool own = lost.holder.has_value() &&
                   std::ranges::any_of(sessions_, [&](const Session& session) {
                     return lost.holder->pid.session == session.id;
                   });
  if (lost.holder.has_value() && !own && !lost.was_held &&
      state->use() == HeldFor::kServing) {
    return ReportRunningElsewhere(state, *lost.holder, lost.identity);
  }
  const Answer why =
      WhyLost(state->name(), lost, own, link_.program().client().trouble());
  state->Over(why);
  if (lost.was_held) report_(why);
}

void Background::ReportRunningElsewhere(
    const std::shared_ptr<HeldState>& state,
    const registry::Registration& holder,
    const registry::ProgramIdentity& identity) {
  const NameText& name = state->name();
  Ask({registry::AskAboutName{.registry = name.registry,
                              .kind = KindOf(name),
                              .key = name.key,
                              .body = registry::ReadOperation(
                                  registry::Lookup{name.registry, name.key}),
                              .deadline = net::Now() + raft::Millis(1'000)},
       [state, holder, identity](const registry::CallResult& result) {
         std::string host;
         if (const auto* reply = std::get_if<registry::ReadReply>(&result)) {
           for (const registry::Host& one : reply->hosts) {
             if (one.session == holder.pid.session) host = one.address;
           }
         }
         state->Over(RunsElsewhere(state->name(), holder, identity, host));
       }});
}

void Background::Ask(BackgroundQueue::Request&& request) {
  const auto* ask = std::get_if<registry::AskAboutName>(&request.event);
  const bool writes =
      ask == nullptr || std::holds_alternative<registry::Operation>(ask->body);
  const registry::QuestionId id(++last_question_);
  questions_.try_emplace(questions_.end(), id,
                         Question{std::move(request.answered), writes});
  const auto start = [&](auto& event) {
    event.question = id;
    link_.Do(std::move(event));
  };
  std::visit(start, request.event);
}

void Background::On(registry::RequestCompleted&& answered) {
  const auto found = questions_.find(answered.question);
  completed_.emplace_back(std::move(found->second.answered),
                          std::move(answered.result));
  questions_.erase(found);
  if (completed_.size() == kBatchMax) HandOver();
}

// ---------------------------------------------------------------- messages

void Background::Call(registry::StartMessage start,
                      BackgroundQueue::Caller caller) {
  start.message = registry::MessageId(++last_message_);
  messages_.emplace(start.message, std::move(caller));
  link_.Do(std::move(start));
}

void Background::On(registry::MessageDone done) {
  if (net::AddTlsFailure(programs_.get(), &done)) {
    link_.Do(registry::FailureExplained{done.text});
  }
  const auto found = messages_.find(done.message);
  found->second.place.Release();
  done_.emplace_back(std::move(found->second.told), std::move(done));
  messages_.erase(found);
  if (done_.size() == kBatchMax) HandOver();
}

Background::Admission Background::AdmissionOf(
    registry::ConnectionId connection) {
  if (programs_ == nullptr) return {net::AdmitsCall(policy_, {}), nullptr};
  if (admissions_.size() >= kAdmissionsMax) admissions_.clear();
  const auto [entry, is_new] = admissions_.try_emplace(connection);
  if (is_new) {
    const net::OtherSide caller = transport_.WhoIs(connection);
    entry->second = {
        net::AdmitsCall(policy_, {.encrypted = caller.encrypted,
                                  .identified = caller.certified}),
        std::make_shared<const CallerNames>(transport_.NamesOf(connection))};
  }
  return entry->second;
}

void Background::On(registry::RunMessage message) {
  Admission caller = AdmissionOf(message.ticket.connection);
  const std::shared_ptr<HostedServer>& server = servers_.at(message.held);
  if (!caller.admitted || !server->Put({message.ticket, std::move(message.text),
                                        std::move(caller.names),
                                        message.arrived, message.deadline})) {
    return link_.Do(registry::MessageRun{
        .held = message.held,
        .ticket = message.ticket,
        .outcome = registry::CallOutcome::kFull,
        .text = caller.admitted ? "" : kRelayedCallRefused});
  }
  with_mail_.push_back(message.held);
  if (with_mail_.size() >= kBatchMax) HandOver();
}

// A thread that is woken for each message has run it before the next one is
// decoded, and sleeps again. So it is woken once for the messages of a turn.
void Background::HandOver() {
  with_mail_.erase(std::unique(with_mail_.begin(), with_mail_.end()),
                   with_mail_.end());
  for (const HeldId held : with_mail_) {
    const auto found = servers_.find(held);
    if (found != servers_.end()) found->second->WakeForWork();
  }
  with_mail_.clear();
  for (const auto& [id, host] : actor_hosts_) host->HandOver();
  for (const auto& [told, done] : done_) told(done);
  done_.clear();
  for (auto& [answered, result] : completed_) answered(std::move(result));
  completed_.clear();
}

void Background::On(const registry::TakeBack& back) {
  link_.Do(registry::TakenBack{back.held, servers_.at(back.held)->TakeBack()});
}

void Background::On(const registry::CallerCongested& change) {
  for (const HeldId held : queue_->reply_flow().OnCongestion(change)) {
    with_mail_.push_back(held);
  }
}

void Background::On(const registry::InspectServers& inspect) {
  registry::ServersSeen seen;
  for (const HeldId held : inspect.servers) {
    HostedServer* const server = FindServer(held);
    if (server == nullptr) continue;
    if (auto step = server->Inspect()) {
      seen.running.push_back(
          {held, step->since, step->hangs, std::move(step->refused)});
    }
  }
  link_.Do(std::move(seen));
}

void Background::On(const registry::ServerHangs& hangs) {
  if (const auto* server = FindServer(hangs.held)) {
    server->ReportHang(hangs.time);
  }
}

void Background::On(const registry::EndpointsDisagree& warning) {
  report_(Problem(Code::kInvalid, "Warning: " + warning.text + "."));
}

absl::StatusOr<std::string> Background::ListenAt(const std::string& where) {
  const auto before = addresses_.find(where);
  if (before != addresses_.end()) return before->second;
  absl::StatusOr<std::string> taken =
      transport_.Listen(where, registry::Listener::kClient);
  if (taken.ok()) addresses_.emplace(where, *taken);
  return taken;
}

// The address from which this program reaches the cluster. If that is one of
// the machine for itself, as `127.0.1.1 node1` in /etc/hosts makes it on node1,
// others find the program under the name by which they find the member.
std::string Background::OwnHost(registry::LinkId link) const {
  std::string own = transport_.OwnHost(
      link_.ConnectionOf(link).value_or(registry::ConnectionId()));
  if (!net::IsLoopback(own)) return own;
  const auto member = net::ParseAddress(link_.AddressOf(link));
  if (member.ok() && !net::IsLoopback(member->host)) return member->host;
  return own;
}

void Background::On(const registry::Listen& listen) {
  const std::string where =
      listen_.empty() ? net::ToString({.host = OwnHost(listen.link), .port = 0})
                      : listen_;
  const absl::StatusOr<std::string> taken = ListenAt(where);
  if (taken.ok()) {
    cannot_listen_.clear();
    return link_.Do(registry::Listening{.address = *taken});
  }
  const std::string before = std::exchange(
      cannot_listen_, absl::StrCat("This program cannot listen for calls at ",
                                   where, ": ", taken.status().message(),
                                   ". Each program needs its own address "
                                   "(Options::listen, RAREGISTRY_LISTEN)."));
  if (cannot_listen_ != before) {
    report_(Problem(Code::kUnavailable, cannot_listen_));
  }
  link_.Do(registry::Listening{.why = cannot_listen_});
}

void Background::On(const registry::JudgeProgram& judge) {
  link_.Do(registry::ProgramJudged{judge.session, net::IsGone(judge.life)});
}

// --------------------------------------------------------------------- end

void Background::EndWaits() {
  for (const auto& [id, watching] : views_) {
    if (watching.watcher != nullptr) {
      ended_watchers_.push_back(watching.watcher);
    }
  }
  // Close waits for the callbacks, and a callback may wait for a stop token.
  for (const auto& [held, state] : held_) {
    state->AllowToDelayClose();
    state->ClientEnds();
  }
  link_.Do(registry::EndWaits{});
  while (!servers_.empty()) {
    EndServer(servers_.begin()->first, registry::StopCause::kProgramEnds);
  }
}

void Background::SayWhatRuns(bool functions_run) const {
  for (const auto& [held, server] : ended_servers_) {
    if (server->IsOver()) continue;
    return report_(TheEndWaitsFor("the server " + QuotedName(server->name())));
  }
  for (const auto& [id, host] : actor_hosts_) {
    if (!host->busy()) continue;
    return report_(TheEndWaitsFor("a handler or hook of the actor type " +
                                  Quoted(host->type())));
  }
  for (const auto& watcher : ended_watchers_) {
    if (watcher->worker->Ended()) continue;
    return report_(TheEndWaitsFor(FunctionText("Watch", watcher->about)));
  }
  const bool commits = std::ranges::any_of(actor_hosts_, [](const auto& entry) {
    return entry.second->state() < registry::ActorHostState::kStopped;
  });
  if (!functions_run || commits) return;  // the end waits for the cluster
  report_(TheEndWaitsFor("a callback of CallThen, Monitor or Options::report"));
}

void Background::On(const registry::ProgramLeaves&) {
  for (const Session& session : sessions_) {
    if (session.clock != nullptr) session.clock->store(0);
  }
  TellServers(registry::SessionId(), raft::Time());
  for (const auto& [held, state] : std::exchange(held_, {})) {
    state->Over(TheClientHasEnded());
  }
  // A write without a response may have been applied.
  for (const auto& [id, question] : std::exchange(questions_, {})) {
    question.answered(registry::Failure{question.writes
                                            ? registry::Error::kOutcomeUnknown
                                            : registry::Error::kUnavailable,
                                        std::string(registry::kProgramEnds)});
  }
}

void Background::OnEffect(registry::ProgramEffect&& effect) {
  std::visit(
      [this](auto& e) {
        if constexpr (requires { this->On(std::move(e)); }) On(std::move(e));
      },
      effect);
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
