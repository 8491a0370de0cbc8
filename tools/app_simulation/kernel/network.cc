#include "tools/app_simulation/kernel/network.h"

#include <algorithm>
#include <utility>

namespace raregistry::tools::app {
namespace {

// 192.0.2.0/24 is reserved for documentation (RFC 5737).
constexpr uint32_t kFirstAddress = 0xc0000201;
constexpr uint16_t kFirstFreePort = 32'768;
constexpr uint16_t kFreePorts = 28'000;
constexpr int64_t kLatencyMin = 100;
constexpr int64_t kLatencyMax = 1'000;
constexpr int64_t kSlowLatencyMin = 20'000;
constexpr int64_t kSlowLatencyMax = 400'000;

}  // namespace

std::string AddressText(uint32_t address) {
  std::string text;
  for (int shift = 24; shift >= 0; shift -= 8) {
    text += std::to_string(address >> shift & 255) + (shift > 0 ? "." : "");
  }
  return text;
}

Machine* Network::AddMachine(std::string name) {
  if (machines_.size() == kMachinesMax) {
    return nullptr;
  }
  const auto address = static_cast<uint32_t>(kFirstAddress + machines_.size());
  return &machines_.emplace_back(Machine{std::move(name), address});
}

Machine* Network::FindMachine(std::string_view name) {
  const auto found = std::ranges::find(machines_, name, &Machine::name);
  return found == machines_.end() ? nullptr : &*found;
}

Machine* Network::Route(Machine* from, uint32_t address) {
  if (address == 0 || IsLoopback(address)) {
    return from;
  }
  const uint32_t index = address - kFirstAddress;
  return index < machines_.size() ? &machines_[index] : nullptr;
}

Socket* Network::FindBound(const Machine* machine, Endpoint endpoint) const {
  for (Socket* socket : bound_) {
    const Endpoint own = socket->local();
    if (socket->owner()->machine == machine && own.port == endpoint.port &&
        (own.address == 0 || endpoint.address == 0 ||
         own.address == endpoint.address)) {
      return socket;
    }
  }
  return nullptr;
}

int64_t Network::FaultEnd(const Machine* from, const Machine* to,
                          bool slow) const {
  int64_t end = 0;
  for (const LinkFault& fault : faults_) {
    if (from != to && fault.slow == slow &&
        (fault.from == nullptr || fault.from == from) &&
        (fault.to == nullptr || fault.to == to)) {
      end = std::max(end, fault.until);
    }
  }
  return end;
}

void Socket::Pair(Socket* first, Socket* second) {
  first->peer_ = second;
  second->peer_ = first;
  first->instant_ = second->instant_ = true;
}

uint32_t Socket::Ready() const {
  uint32_t ready = 0;
  if (!input_.empty() || !backlog_.empty()) {
    ready |= EPOLLIN;
  }
  if (connected()) {
    ready |= EPOLLOUT;
  }
  if (input_ended_) {
    ready |= EPOLLIN | EPOLLRDHUP;
  }
  if (broken_) {
    ready |= EPOLLOUT | EPOLLHUP;
  }
  return error_ == 0 ? ready : ready | EPOLLERR;
}

ssize_t Socket::Peek(std::span<char> buffer) const {
  if (!input_.empty()) {
    return static_cast<ssize_t>(input_.copy(buffer.data(), buffer.size()));
  }
  if (error_ != 0 || input_ended_) {
    return -error_;
  }
  return connected() || connecting() ? -EAGAIN : -ENOTCONN;
}

ssize_t Socket::Read(std::span<char> buffer) {
  const ssize_t size = Peek(buffer);
  if (size > 0) {
    input_.erase(0, size);
  } else {
    error_ = 0;
  }
  return size;
}

ssize_t Socket::Write(std::string_view bytes) {
  const KernelScope scope;
  if (broken_ || output_ended_ || !connected()) {
    return error_ != 0 ? -TakeError() : connecting() ? -EAGAIN : -EPIPE;
  }
  has_sent_ = true;
  scheduler_->digest().AddText(bytes);
  int64_t delay = 0;
  for (std::string_view rest = bytes; !rest.empty(); delay += kLatencyMax) {
    std::string piece(rest.substr(0, PieceOf(rest.size())));
    rest.remove_prefix(piece.size());
    const auto arrive = [this, piece = std::move(piece)] {
      if (peer_->closed()) {
        peer_->Transmit([this] { Break(EPIPE); });
      } else if (!peer_->broken_) {
        peer_->input_ += piece;
        peer_->Notify();
      }
    };
    Transmit(arrive, delay);
  }
  return static_cast<ssize_t>(bytes.size());
}

size_t Socket::PieceOf(size_t size) {
  sim::Draws& draws = scheduler_->draws();
  return !instant_ && size >= network_->split_from && draws.Chance(250'000)
             ? 1 + draws.Below(size)
             : size;
}

// As in Linux, unread input turns the close into a reset.
void Socket::Close() {
  std::erase(network_->bound_, this);
  for (const std::unique_ptr<Socket>& waiting : backlog_) {
    waiting->resets_on_close = true;
    waiting->Close();
  }
  if (connected() && !instant_ && (resets_on_close || !input_.empty())) {
    Transmit([this] { peer_->Break(ECONNRESET); });
  } else {
    ShutDown(false, true);
  }
  input_ = std::string();
  File::Close();
}

void Socket::ShutDown(bool reading, bool writing) {
  if (reading) {
    input_ended_ = true;
    Notify();
  }
  if (writing && connected() && !std::exchange(output_ended_, true)) {
    Transmit([this] { peer_->ShutDown(true, false); });
  }
}

void Socket::Reset() {
  if (connected() && !instant_ && remote_machine_ != owner()->machine) {
    Break(ECONNRESET);
    peer_->Break(ECONNRESET);
  }
}

void Socket::Break(int error) {
  if (!std::exchange(broken_, true)) {
    error_ = error;
    ShutDown(true, false);
  }
}

uint16_t Socket::FreePort() {
  while (true) {
    const auto port = static_cast<uint16_t>(
        kFirstFreePort + network_->ports_assigned_++ % kFreePorts);
    if (network_->FindBound(owner()->machine, {0, port}) == nullptr) {
      return port;
    }
  }
}

int Socket::Bind(Endpoint endpoint) {
  Machine* machine = owner()->machine;
  if (network_->Route(machine, endpoint.address) != machine) {
    return -EADDRNOTAVAIL;
  }
  if (endpoint.port == 0) {
    endpoint.port = FreePort();
  } else if (network_->FindBound(machine, endpoint) != nullptr) {
    return -EADDRINUSE;
  }
  local_ = endpoint;
  network_->bound_.push_back(this);
  return 0;
}

int Socket::Listen() {
  if (local_.port == 0) {
    Bind({});
  }
  listens_ = true;
  owner()->machine->ports_used.insert(local_.port);
  return 0;
}

void Socket::Connect(Machine* machine, Endpoint endpoint) {
  remote_machine_ = machine;
  remote_ = endpoint;
  local_ = {IsLoopback(endpoint.address) ? endpoint.address
                                         : owner()->machine->address,
            local_.port == 0 ? FreePort() : local_.port};
  Transmit([this] { Establish(); });
}

void Socket::Establish() {
  if (closed()) {
    return;
  }
  Socket* listener = network_->FindBound(remote_machine_, remote_);
  if (listener == nullptr || !listener->listens_) {
    remote_machine_ = nullptr;
    return Break(ECONNREFUSED);
  }
  auto accepted =
      std::make_unique<Socket>(scheduler_, listener->owner(), network_);
  accepted->local_ = remote_;
  accepted->remote_ = local_;
  accepted->remote_machine_ = owner()->machine;
  accepted->options = listener->options;
  accepted->peer_ = this;
  peer_ = accepted.get();
  network_->established_.insert(network_->established_.end(), {this, peer_});
  listener->backlog_.push_back(std::move(accepted));
  listener->Notify();
  Notify();
}

std::unique_ptr<Socket> Socket::Accept() {
  if (backlog_.empty()) {
    return nullptr;
  }
  std::unique_ptr<Socket> accepted = std::move(backlog_.front());
  backlog_.pop_front();
  return accepted;
}

void Socket::Transmit(std::function<void()> arrive, int64_t delay) {
  if (instant_) {
    return arrive();
  }
  if (half_open() && transmissions_.count == 0) {
    Attempt(&transmissions_);
    RunTimers();
  }
  if (forgotten_ || (connected() && peer_->forgotten_)) {
    return;
  }
  const int64_t now = scheduler_->now();
  const bool slow =
      network_->FaultEnd(owner()->machine, remote_machine_, true) > now;
  const int64_t longest = scheduler_->steady ? kLatencyMin : kLatencyMax;
  const int64_t due =
      now + delay +
      (slow ? scheduler_->draws().Between(kSlowLatencyMin, kSlowLatencyMax)
            : scheduler_->draws().Between(kLatencyMin, longest));
  in_flight_.push_back({due, std::move(arrive)});
  if (in_flight_.size() == 1) {
    scheduler_->At(due, [this] { Deliver(); });
  }
}

void Socket::Deliver() {
  while (!in_flight_.empty()) {
    const Machine* own = owner()->machine;
    int64_t due = std::max(in_flight_.front().due,
                           network_->FaultEnd(own, remote_machine_, false));
    if (connecting()) {  // A handshake needs both directions.
      due = std::max(due, network_->FaultEnd(remote_machine_, own, false));
    }
    if (due > scheduler_->now()) {
      return scheduler_->At(due, [this] { Deliver(); });
    }
    in_flight_.front().arrive();
    in_flight_.pop_front();
    if (connected()) {
      heard_at_ = peer_->heard_at_ = scheduler_->now();
    }
  }
}

}  // namespace raregistry::tools::app
