#include "sim/workloads/http/client_session.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/workloads/http/response_fields.h"

namespace raregistry::sim {
namespace {

using registry::HttpResponse;
using registry::RegistryKind;

constexpr size_t kNamesMax = 5;
// Shorter than the delay of a late request, so that attempts overlap.
constexpr raft::Duration kAttemptTimeout = raft::Millis(300);

bool IsOk(const HttpResponse* response) {
  return response != nullptr && response->status == 200;
}
bool IsUnknown(const HttpResponse* response) {
  return response == nullptr || response->status == 504;
}
std::string CreateParameter(RegistryKind kind) {
  return "&create=" + std::string(ToString(kind));
}

}  // namespace

ClientSession::ClientSession(Client client, uint64_t number, raft::Time now)
    : client_(std::move(client)),
      number_(number),
      name_(absl::StrCat("session-", client_.process, "-", number)),
      now_(now) {
  Draws draws = NextDraws();
  ttl_ = client_.http->actors->distance.Lease(
      raft::Millis(draws.Between(700, 2'000)));
  uses_processes_ = draws.Chance(600'000);
  valid_until_ = now + ttl_;  // To open it.
  Renew();
}

Draws ClientSession::NextDraws() {
  return Draws(client_.http->actors->seed, Stream::kClient, client_.process,
               number_, ++draws_);
}

std::string ClientSession::TtlParameter() const {
  return absl::StrCat("ttl=", ttl_.value() / 1'000, "ms");
}

HttpConnection ClientSession::Send(HttpCall call, Callback on_response) {
  call.timeout = call.timeout + kAttemptTimeout.value();
  call.on_response =
      [this, alive = std::weak_ptr<bool>(alive_),
       on_response = std::move(on_response)](const HttpResponse* response) {
        if (alive.expired() || over_) return;
        if (response != nullptr && IsLostBy(*response)) return Lose();
        on_response(response);
      };
  const bool holds = call.target.contains("hold");
  const HttpConnection connection = client_.caller->Start(std::move(call));
  if (holds) holding_connections_.push_back(connection);
  return connection;
}

// ---------------------------------------------------------------- the session

void ClientSession::OnTime(raft::Time now) {
  now_ = now;
  if (over_) return;
  if (now >= valid_until_) return Lose();
  if (now >= renew_at_) Renew();
}

raft::Time ClientSession::NextDeadline() const {
  return over_ ? raft::Time::Never() : std::min(valid_until_, renew_at_);
}

void ClientSession::Renew() {
  renew_at_ = now_ + raft::Duration(ttl_.value() / 4);
  const bool may_open = !is_open() || NextDraws().Chance(200'000);
  Send({.method = "PUT",
        .target = absl::StrCat("sessions/", name_, "?",
                               may_open ? TtlParameter() : "")},
       [this, sent = now_](const HttpResponse* response) {
         OnRenewed(response, sent);
       });
}

void ClientSession::OnRenewed(const HttpResponse* response, raft::Time sent) {
  if (!IsOk(response)) return;
  const raft::Time until = sent + raft::Duration(ttl_.value() * 19 / 20);
  if (is_open()) {
    valid_until_ = std::max(valid_until_, until);
    return;
  }
  id_ = registry::SessionId(NumberField(response->body, "session"));
  valid_until_ = until;
  ++client_.counts->sessions;
  client_.counts->sessions_without_processes += !uses_processes_;
}

// A request with `ttl` reopens an ended session under another number.
bool ClientSession::IsLostBy(const HttpResponse& response) {
  if (response.status != 200) {
    return TextField(response.body, "error") == "session_expired";
  }
  if (!is_open() || AfterField(response.body, "session").empty()) return false;
  return NumberField(response.body, "session") != id_.value();
}

void ClientSession::Lose() {
  client_.counts->sessions_lost += is_open();
  End();
}

void ClientSession::End() {
  if (over_) return;
  for (const HttpConnection connection : holding_connections_) {
    client_.caller->Close(connection);
  }
  Send({.method = "DELETE", .target = "sessions/" + name_},
       [](const HttpResponse*) {});
  over_ = true;
}

// This connection is never closed with FIN while the client lives. Its loss
// must not end the session.
void ClientSession::HoldByConnection(Draws* draws) {
  const int64_t grace_ms = draws->Chance(500'000) ? 0 : draws->Between(1, 300);
  Send({.method = "PUT",
        .target = absl::StrCat("sessions/", name_, "?hold&", TtlParameter(),
                               "&grace=", grace_ms, "ms"),
        .holds_session = true},
       [](const HttpResponse*) {});
}

// ------------------------------------------------------------------ its names

std::string ClientSession::TargetOf(const Name& name) const {
  return absl::StrCat(
      "names/", name.contended.registry, "/", name.contended.key,
      "?session=", name_,
      name.process == 0 ? "" : absl::StrCat("&process=", name.process));
}

HttpConnection ClientSession::SendAbout(uint64_t name, HttpCall call,
                                        Callback on_response) {
  ++names_.at(name).unsettled;
  return Send(std::move(call),
              [this, name, on_response = std::move(on_response)](
                  const HttpResponse* response) {
                const auto found = names_.find(name);
                if (found == names_.end()) return;
                if (!IsUnknown(response)) --found->second.unsettled;
                on_response(response);
              });
}

uint64_t ClientSession::Pick(Draws* draws, bool only_held) const {
  std::vector<uint64_t> candidates;
  for (const auto& [number, name] : names_) {
    if (name.state == Name::State::kHeld ||
        (name.state == Name::State::kRequested && !only_held)) {
      candidates.push_back(number);
    }
  }
  return candidates.empty() ? 0 : candidates[draws->Below(candidates.size())];
}

void ClientSession::Acquire(Draws* draws) {
  const std::vector<ContendedName>& all = client_.http->names;
  Name name{.contended = all[draws->Below(all.size())]};
  if (name.contended.kind_changes && draws->Chance(500'000)) {
    name.contended.kind = RegistryKind::kDuplicate;
  }
  // Without processes, a session can ask for a name only once at a time.
  const bool in_use = std::ranges::any_of(names_, [&](const auto& other) {
    return other.second.contended.registry == name.contended.registry &&
           other.second.contended.key == name.contended.key;
  });
  if (names_.size() >= kNamesMax || (in_use && !uses_processes_)) return;
  name.process = uses_processes_ ? last_name_ + 1 : 0;
  name.creates = draws->Chance(700'000);
  name.waits =
      name.contended.kind == RegistryKind::kUnique && draws->Chance(600'000);
  name.by_connection = draws->Chance(150'000);
  names_.emplace(++last_name_, std::move(name));
  Attempt(last_name_);
}

void ClientSession::Attempt(uint64_t number) {
  Name& name = names_.at(number);
  Draws draws = NextDraws();
  HttpCall call{.method = "PUT",
                .target = TargetOf(name) + "&integer",
                .body = absl::StrCat(client_.new_value()),
                .holds_session = name.by_connection && name.process == 0};
  if (name.creates) call.target += CreateParameter(name.contended.kind);
  if (name.by_connection) call.target += "&hold";
  if (name.by_connection || draws.Chance(200'000)) {
    call.target += "&" + TtlParameter();
  }
  if (name.waits) {
    const int64_t wait_ms = draws.Between(50, 1'500);
    absl::StrAppend(&call.target, "&wait=", wait_ms, "ms");
    call.timeout = raft::Millis(wait_ms);
  }
  name.connection = SendAbout(number, std::move(call),
                              [this, number](const HttpResponse* response) {
                                OnAttempt(number, response);
                              });
}

void ClientSession::OnAttempt(uint64_t number, const HttpResponse* response) {
  Name& name = names_.at(number);
  if (name.state != Name::State::kRequested) return;
  if (IsOk(response)) {
    const registry::Registration own = RegistrationIn(response->body);
    name.state = Name::State::kHeld;
    name.token = own.revision;
    name.value = std::get<int64_t>(own.value);
    ++client_.counts->names;
    client_.counts->names_after_wait += name.waits;
    return;
  }
  const bool may_succeed = response == nullptr || response->status >= 500 ||
                           (name.waits && TextField(response->body, "error") ==
                                              "already_registered");
  // Closing the connection of a `hold` releases its process.
  const bool closed =
      response == nullptr && name.by_connection && name.process != 0;
  if (!may_succeed || closed || NextDraws().Chance(300'000)) {
    return Release(number);
  }
  ++client_.counts->retries;
  Attempt(number);
}

void ClientSession::ReleaseOne(Draws* draws) {
  const uint64_t number = Pick(draws, /*only_held=*/false);
  if (number == 0) return;
  const Name& name = names_.at(number);
  client_.counts->cancelled += name.state == Name::State::kRequested;
  if (draws->Chance(500'000)) client_.caller->Close(name.connection);
  Release(number);
}

void ClientSession::Release(uint64_t number) {
  names_.at(number).state = Name::State::kReleased;
  SendRemoval(number);
}

void ClientSession::SendRemoval(uint64_t number) {
  const Name& name = names_.at(number);
  const bool ends_process = name.process != 0 && NextDraws().Chance(250'000);
  SendAbout(number,
            {.method = "DELETE",
             .target = ends_process ? absl::StrCat("sessions/", name_,
                                                   "?process=", name.process)
                                    : TargetOf(name)},
            [this, number](const HttpResponse* response) {
              if (response == nullptr || response->status >= 500) {
                return SendRemoval(number);
              }
              // Without a process, a late request could affect a later hold of
              // the name, so this session never uses the name again.
              const Name& released = names_.at(number);
              if (released.process != 0 || released.unsettled == 0) {
                names_.erase(number);
              }
            });
}

// A heartbeat with the same value, a PUT with a new one, or a POST.
void ClientSession::UpdateOne(Draws* draws) {
  const uint64_t number = Pick(draws, /*only_held=*/true);
  if (number == 0) return;
  const Name& name = names_.at(number);
  const uint64_t how = draws->Below(name.process == 0 ? 2 : 3);
  HttpCall call{
      .method = how == 2 ? "POST" : "PUT",
      .target = TargetOf(name) + "&integer",
      .body = absl::StrCat(how == 0 ? name.value : client_.new_value())};
  if (how != 2 && name.creates) {
    call.target += CreateParameter(name.contended.kind);
  }
  SendAbout(number, std::move(call),
            [this, number](const HttpResponse* response) {
              Name& held = names_.at(number);
              if (held.state != Name::State::kHeld || !IsOk(response)) return;
              const registry::Registration own = RegistrationIn(response->body);
              // An operator had taken the name, and this PUT has registered it
              // again.
              if (own.revision != held.token) return Release(number);
              held.value = std::get<int64_t>(own.value);
            });
}

// The refusal must leave the name that the session holds as it is.
void ClientSession::SendWrongKind(Draws* draws) {
  const uint64_t number = Pick(draws, /*only_held=*/true);
  if (number == 0 || names_.at(number).contended.kind_changes) return;
  const Name& name = names_.at(number);
  const RegistryKind wrong = name.contended.kind == RegistryKind::kUnique
                                 ? RegistryKind::kDuplicate
                                 : RegistryKind::kUnique;
  const int64_t value =
      draws->Chance(300'000) ? name.value : client_.new_value();
  SendAbout(number,
            {.method = "PUT",
             .target = TargetOf(name) + "&integer" + CreateParameter(wrong),
             .body = absl::StrCat(value)},
            [](const HttpResponse*) {});
}

void ClientSession::AddBeliefs(raft::Time now,
                               std::vector<Belief>* beliefs) const {
  if (!is_open() || now >= valid_until_) return;
  const HttpContext& http = *client_.http;
  for (const auto& [number, name] : names_) {
    if (name.state != Name::State::kHeld) continue;
    const ContendedName& contended = name.contended;
    const Belief belief{client_.process, contended.registry, contended.key,
                        name.token};
    if (!http.rules.history()
             .Now(contended.registry)
             .contents.contains({contended.key, name.token}) &&
        !http.was_taken(belief)) {
      http.Violate("held_when_told", client_.process,
                   absl::StrCat("has lost ", contended.key, " under token ",
                                name.token.value(), " within its lease"));
    }
    if (contended.kind == RegistryKind::kUnique && !contended.kind_changes) {
      beliefs->push_back(belief);
    }
  }
}

}  // namespace raregistry::sim
