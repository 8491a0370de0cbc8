#include "net/library/hosted_server.h"

#include <optional>
#include <utility>

#include "net/library/guarded.h"
#include "net/runtime/event_loop.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

thread_local registry::Pid running;

}  // namespace

HostedServer::HostedServer(NameText name, ServerFunction function,
                           Threads* threads, MessageAnswered answered)
    : name_(std::move(name)),
      function_(std::move(function)),
      threads_(threads),
      answered_(std::move(answered)) {}

registry::Pid HostedServer::Running() { return running; }

void HostedServer::Won(registry::Pid process,
                       std::shared_ptr<const SessionClock> clock,
                       uint64_t token) {
  std::unique_lock<std::mutex> lock(mutex_);
  process_ = process;
  clock_ = std::move(clock);
  token_ = token;
  Wake(std::move(lock));
}

bool HostedServer::Put(registry::Mailbox::Item item) {
  const std::lock_guard<std::mutex> lock(mutex_);
  return mailbox_.Put(std::move(item));
}

void HostedServer::GoOn() {
  std::unique_lock<std::mutex> lock(mutex_);
  Wake(std::move(lock));
}

std::vector<registry::CallTicket> HostedServer::TakeBack() {
  std::vector<registry::CallTicket> tickets;
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const registry::Mailbox::Item& item : mailbox_.TakeAll()) {
    tickets.push_back(item.ticket);
  }
  return tickets;
}

void HostedServer::Release() {
  std::shared_ptr<void> copy;
  const std::lock_guard<std::mutex> lock(mutex_);
  released_ = true;
  if (!working_) copy = std::move(copy_);
}

bool HostedServer::IsAtWork() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return working_ || unanswered_ > 0;
}

// The lock is given up first: the thread that wakes takes it at once.
void HostedServer::Wake(std::unique_lock<std::mutex> lock) {
  if (working_ || released_ || clock_ == nullptr || mailbox_.empty()) return;
  working_ = true;
  lock.unlock();
  if (threads_->Run([self = shared_from_this()] { self->Work(); })) return;
  lock.lock();
  working_ = false;
}

// The copy is made before the lease is looked at: to make it may take longer
// than the lease lasts.
void HostedServer::Work() {
  std::unique_lock<std::mutex> lock(mutex_);
  while (!released_) {
    if (copy_token_ != token_) {
      Copy(&lock);
      continue;
    }
    std::optional<registry::Mailbox::Item> next =
        mailbox_.Begin(net::Now(), raft::Time(clock_->load()));
    if (!next.has_value()) break;
    const uint64_t token = token_;
    running = process_;
    lock.unlock();
    Run(*next, token);
    lock.lock();
    running = registry::Pid();
    mailbox_.End();
  }
  working_ = false;
  const std::shared_ptr<void> copy =
      released_ ? std::move(copy_) : std::shared_ptr<void>();
  lock.unlock();
}

void HostedServer::Run(const registry::Mailbox::Item& message, uint64_t token) {
  std::string reply = copy_threw_;
  bool returned = false;
  if (copy_ == nullptr) {
    copy_token_ = 0;  // the next message has better luck, perhaps
  } else if (function_.run_later) {
    ++unanswered_;
    return function_.run_later(
        copy_.get(), message, token,
        std::make_unique<PendingReply>(
            message.ticket,
            [self = shared_from_this()](const registry::CallTicket& ticket,
                                        registry::CallOutcome outcome,
                                        std::string text) {
              self->answered_(ticket, outcome, std::move(text));
              --self->unanswered_;
            }));
  } else {
    returned = function_.run(copy_.get(), message, token, &reply);
  }
  answered_(message.ticket,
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

// What a program's copy constructor does is its own: it may take long, and
// throw.
void HostedServer::Copy(std::unique_lock<std::mutex>* lock) {
  copy_token_ = token_;
  std::shared_ptr<void> before = std::move(copy_);
  lock->unlock();
  before = nullptr;
  std::shared_ptr<void> copy;
  std::string threw;
  try {
    copy = function_.copy();
  } catch (...) {
    threw = WhatWasThrown();
  }
  lock->lock();
  copy_ = std::move(copy);
  copy_threw_ = std::move(threw);
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
