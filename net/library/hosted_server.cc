#include "net/library/hosted_server.h"

#include <optional>
#include <utility>

#include "net/library/guarded.h"
#include "net/runtime/event_loop.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

using Action = registry::ServerLife::Action;

thread_local registry::Pid running;
thread_local bool stopping = false;

bool IsEager(const ServerFunction& function) {
  return function.is_factory || function.on_start || function.on_stop;
}

bool IsStop(Action action) {
  return action == Action::kStop || action == Action::kDispose;
}

Answer ServerDidNotStart(const NameText& name, const std::string& what,
                         const std::string& thrown) {
  return Problem(Code::kInvalid,
                 "The server " + QuotedName(name) +
                     " did not start, and its name was released, because " +
                     what + " threw an exception: " + thrown + ".");
}

// The code is kWaiting, because that one never means that a name is lost for
// good.
Answer ServerWasReplaced(const NameText& name) {
  return Problem(Code::kWaiting,
                 "The server " + QuotedName(name) +
                     " was replaced by a new instance, because its lease or "
                     "its session had expired. The name is held again, but the "
                     "state of the previous instance is lost.");
}

}  // namespace

HostedServer::HostedServer(NameText name, ServerFunction function,
                           std::shared_ptr<ServerThreads> threads,
                           ServerOwner owner)
    : name_(std::move(name)),
      threads_(std::move(threads)),
      owner_(std::move(owner)),
      is_plain_(function.is_plain),
      life_({.eager = IsEager(function), .unique = name_.unique}),
      function_(std::move(function)) {}

registry::Pid HostedServer::Running() { return running; }
bool HostedServer::Stopping() { return stopping; }

void HostedServer::Won(const registry::NameHeld& held, raft::Time valid_until) {
  std::unique_lock<std::mutex> lock(mutex_);
  process_ = {held.session, held.held.value()};
  life_.OnHeld(held.session, held.token, valid_until);
  Wake(std::move(lock));
}

void HostedServer::Queued() {
  std::unique_lock<std::mutex> lock(mutex_);
  life_.OnQueued();
  Wake(std::move(lock));
}

void HostedServer::SeeSession(registry::SessionId session,
                              raft::Time valid_until) {
  std::unique_lock<std::mutex> lock(mutex_);
  life_.OnSession(session, valid_until, net::Now());
  Wake(std::move(lock));
}

bool HostedServer::Put(registry::Mailbox::Item item) {
  const std::lock_guard<std::mutex> lock(mutex_);
  return life_.mailbox().Put(std::move(item));
}

void HostedServer::WakeForWork() {
  std::unique_lock<std::mutex> lock(mutex_);
  Wake(std::move(lock));
}

std::vector<registry::CallTicket> HostedServer::TakeBack() {
  std::vector<registry::CallTicket> tickets;
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const registry::Mailbox::Item& item : life_.mailbox().TakeAll()) {
    tickets.push_back(item.ticket);
  }
  return tickets;
}

std::optional<registry::ServerLife::Running> HostedServer::Inspect() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return life_.Inspect(net::Now());
}

void HostedServer::ReportHang(raft::Duration time) const {
  Answer notice = Problem(
      Code::kWaiting,
      "A handler or callback of the server " + QuotedName(name_) +
          " has been running for " + std::to_string(time.value() / 1'000'000) +
          " s, and may hang. The server keeps its name until it returns.");
  notice.bypasses_report = is_plain_;
  owner_.report(notice);
}

void HostedServer::End(registry::StopCause cause) {
  std::unique_lock<std::mutex> lock(mutex_);
  life_.End(cause);
  Wake(std::move(lock));
}

bool HostedServer::IsOver() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return life_.disposed() && unanswered_ == 0;
}

// The lock is given up first: the thread that wakes takes it at once. Starts
// and stops come for all servers at the same moment and are usually short, so
// they share a thread until one takes long.
void HostedServer::Wake(std::unique_lock<std::mutex> lock) {
  if (threads_->bounded()) return WakeInTurn();
  if (working_) return;
  HoldBackMessages();
  const std::optional<Action> next = life_.Next(net::Now());
  if (!next.has_value()) return;
  working_ = true;
  const bool has_mail = !life_.mailbox().empty();
  lock.unlock();
  if (threads_->RunNow([self = shared_from_this()] { self->Work(); },
                       /*is_short=*/!has_mail)) {
    return;
  }
  lock.lock();
  working_ = false;
  LackThread(*next);
}

void HostedServer::WakeInTurn() {
  HoldBackMessages();
  const std::optional<Action> next = life_.Next(net::Now());
  if (!next.has_value()) return;
  if (!working_) {
    job_ = threads_->Queue([self = shared_from_this()] { self->Work(); },
                           IsStop(*next));
    working_ = job_ != 0;
    if (!working_) LackThread(*next);
  } else if (IsStop(*next)) {
    threads_->MarkStop(job_);
  }
}

// A callback starts a server during ~Client, and then waits for its end. No
// thread disposes of that server until the callback has returned.
void HostedServer::LackThread(Action next) {
  if (next == Action::kDispose) function_.ticket = nullptr;
}

void HostedServer::HoldBackMessages() {
  life_.mailbox().HoldBack([this](registry::ConnectionId caller) {
    return owner_.replies->HoldsBack(caller, owner_.held);
  });
}

std::optional<HostedServer::Step> HostedServer::BeginStep(
    std::unique_lock<std::mutex>* lock) {
  if (owner_.replies->IsFull()) {
    lock->unlock();
    owner_.replies->AwaitRoom();
    lock->lock();
  }
  HoldBackMessages();
  return life_.Begin(net::Now());
}

void HostedServer::Work() {
  std::unique_lock<std::mutex> lock(mutex_);
  while (const std::optional<Step> step = BeginStep(&lock)) {
    running = process_;
    stopping = IsStop(step->action);
    lock.unlock();
    Perform(*step);
    lock.lock();
    running = registry::Pid();
    stopping = false;
    life_.Finish();
    if (threads_->MustYield()) {
      working_ = false;
      return WakeInTurn();
    }
  }
  working_ = false;
}

void HostedServer::Perform(const Step& step) {
  const CallbackScope scope(function_.ticket.get());
  switch (step.action) {
    case Action::kStart:
      return Start(step);
    case Action::kMessage:
      return Run(step.message, step.token.value());
    case Action::kStop:
      return Stop(step);
    case Action::kDispose:
      function_ = {};
      return owner_.stopped();
  }
}

// A factory or a copy constructor is the program's code: it may take long, and
// throw.
void HostedServer::Start(const Step& step) {
  try {
    copy_ = function_.copy();
  } catch (...) {
    copy_threw_ = WhatWasThrown();
    if (!IsEager(function_)) return;  // its message fails
    Abandon();
    return Fail(function_.is_factory ? "its factory" : "its copy constructor",
                copy_threw_);
  }
  if (step.replaces && !function_.on_stop) {
    Answer notice = ServerWasReplaced(name_);
    notice.bypasses_report = is_plain_;
    owner_.report(notice);
  }
  if (!function_.on_start) return;
  try {
    function_.on_start({.key = name_.key, .token = step.token.value()});
  } catch (...) {
    Fail("on_start", WhatWasThrown());
  }
}

void HostedServer::Abandon() {
  const std::lock_guard<std::mutex> lock(mutex_);
  life_.Abandon();
}

void HostedServer::Fail(const std::string& what, const std::string& thrown) {
  End(registry::StopCause::kStartFailed);
  owner_.failed(ServerDidNotStart(name_, what, thrown));
}

void HostedServer::Stop(const Step& step) {
  if (function_.on_stop) {
    CallGuarded("on_stop", name_, owner_.report, [&] {
      function_.on_stop({.key = name_.key,
                         .token = step.token.value(),
                         .cause = step.cause,
                         .successor_may_run = step.successor_may_run});
    });
  }
  copy_ = nullptr;
}

void HostedServer::Run(const registry::Mailbox::Item& message, uint64_t token) {
  if (message.late) {
    return owner_.answered(message.ticket, registry::CallOutcome::kFull,
                           "it is overloaded, and could not reply in time");
  }
  std::string reply;
  bool returned = false;
  if (copy_ == nullptr) {
    reply = copy_threw_;
    Abandon();  // the next message tries again
  } else if (function_.run_later) {
    ++unanswered_;
    return function_.run_later(
        copy_.get(), message, token,
        std::make_unique<PendingReply>(
            message.ticket,
            [self = shared_from_this()](const registry::CallTicket& ticket,
                                        registry::CallOutcome outcome,
                                        std::string text) {
              self->owner_.answered(ticket, outcome, std::move(text));
              --self->unanswered_;
            }));
  } else {
    returned = function_.run(copy_.get(), message, token, &reply);
  }
  owner_.answered(message.ticket,
                  returned ? registry::CallOutcome::kReplied
                           : registry::CallOutcome::kFailed,
                  std::move(reply));
}

void PendingReply::Answer(std::string_view text, bool failed) {
  Give(
      failed ? registry::CallOutcome::kFailed : registry::CallOutcome::kReplied,
      text);
}

void PendingReply::Refuse(std::string_view why) {
  Give(registry::CallOutcome::kFull, why);
}

void PendingReply::Give(registry::CallOutcome outcome, std::string_view text) {
  if (!given_.exchange(true)) answered_(ticket_, outcome, std::string(text));
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
