// registryctl import: registers the names of a file in a permanent session,
// saves its records, and stores its messages.
//
// Safe to repeat: a line that is there already, with this value, is left
// alone whoever holds it; only what differs is a conflict. A run's session is
// its own (its sequences would not fit into an earlier run's), so what several
// runs registered belongs to several sessions.
#include <signal.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tools/ctl/bulk_records.h"
#include "tools/ctl/import_run.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::CallResult;
using registry::CommandReply;
using registry::Error;
using registry::ReadReply;
using registry::RegistryKind;

}  // namespace

CallResult Import::Call(registry::CallBody body,
                        std::optional<raft::Duration> timeout) {
  std::optional<CallResult> answer;
  const auto done = [&](const CallResult& result) { answer = result; };
  if (timeout.has_value()) {
    client_.Start(std::move(body), done, timeout);
  } else {
    client_.StartTransfer(std::move(body), done);
  }
  loop_.RunUntil([&] { return answer.has_value(); });
  return *std::move(answer);
}

absl::Status Import::ReadAll() {
  ImportReader reader(FromTheBeginning(), integers_);
  std::set<std::pair<std::string, std::optional<RegistryKind>>> seen;
  Line line;
  const ImportLine& entry = line.entry;
  while (true) {
    const absl::StatusOr<bool> more = reader.Read(&line);
    if (!more.ok()) return more.status();
    if (!*more) break;
    if (entry.message.has_value()) {
      NoteMessage(line);
    } else if (entry.kind.has_value()) {
      ++kind_lines_;
      messages_.NoteRegistry(entry);
      if (seen.emplace(entry.registry, entry.kind).second) {
        first_.push_back(line);
      }
    } else {
      const auto [number, fresh] =
          numbers_.try_emplace(entry.registry, numbers_.size());
      if (fresh) first_.push_back(line);
      (entry.record ? has_records_ : has_names_) = true;
      const absl::Status added = repeats_.Add(entries_, line, number->second);
      if (!added.ok()) return added;
    }
    ++entries_;
    const auto* text = std::get_if<std::string>(&entry.value);
    if (text != nullptr && text->size() > ImportWindow::kSmallValueBytes) {
      window_.KeepSmall();
    }
    progress_.Show([&] { return absl::StrCat("checking entry ", entries_); });
  }
  progress_.Clear();
  return absl::OkStatus();
}

std::optional<int> Import::LearnKinds(const std::string& create_kind) {
  const CallResult result =
      Call(registry::ReadOperation(registry::ListRegistries{}));
  if (registry::ErrorOf(result) != Error::kOk) {
    return ctl_.Report(registry::ErrorOf(result), DetailOf(result));
  }
  for (const auto& info : std::get<ReadReply>(result).registries) {
    kinds_[info.name] = info.kind;
  }
  for (const Line& line : first_) {
    if (!line.entry.kind.has_value()) continue;
    const auto [known, fresh] =
        kinds_.emplace(line.entry.registry, *line.entry.kind);
    if (fresh) missing_.push_back(line.entry.registry);
    if (known->second != *line.entry.kind) {
      return ctl_.Report(Error::kKindMismatch,
                         "registry " + line.entry.registry + " (line " +
                             std::to_string(line.number) + ") is " +
                             std::string(ToString(known->second)));
    }
  }
  for (const Line& line : first_) {
    const std::string& name = line.entry.registry;
    if (kinds_.contains(name)) continue;
    if (create_kind.empty()) {
      return ctl_.Report(Error::kNotFound,
                         "registry " + name + " (line " +
                             std::to_string(line.number) +
                             "); create it, or say --create=unique|duplicate");
    }
    kinds_[name] = create_kind == "unique" ? RegistryKind::kUnique
                                           : RegistryKind::kDuplicate;
    missing_.push_back(name);
  }
  return std::nullopt;
}

// Exact repeats count once. One key of a unique registry with two values has
// no meaning, since calls in flight together have no order.
std::optional<int> Import::CheckRepeats() {
  std::vector<bool> unique(numbers_.size());
  for (const auto& [name, number] : numbers_) {
    unique[number] = kinds_.at(name) == RegistryKind::kUnique;
  }
  repeated_.resize(entries_);
  todo_ = names_and_records();
  std::pair<size_t, size_t> wrong = {0, SIZE_MAX};  // lines
  const absl::Status looked = repeats_.ForEach(
      [&](const Repeats::Mark& before, const Repeats::Mark& again) {
        if (before.value == again.value) {
          repeated_[again.entry] = true;
          --todo_;
        } else if (unique[again.registry]) {
          const auto [first, second] = std::minmax(before.line, again.line);
          if (second < wrong.second) wrong = {first, second};
        }
      });
  if (!looked.ok()) return ctl_.Refuse(std::string(looked.message()));
  if (wrong.second == SIZE_MAX) return std::nullopt;
  return RefuseTwoValues(wrong.first, wrong.second);
}

int Import::RefuseTwoValues(size_t line, size_t again) {
  ImportReader reader(FromTheBeginning(), integers_);
  std::string key;
  while (true) {
    const auto one = reader.Next();
    if (!one.ok() || !one->has_value() || (*one)->number > again) break;
    key = (*one)->entry.key;
  }
  return ctl_.Refuse(
      absl::StrCat("lines ", line, " and ", again, " give the key ", Shown(key),
                   " different values, but a unique registry allows only one "
                   "value per key; remove one of the lines"));
}

std::optional<int> Import::CreateMissing() {
  for (const std::string& name : missing_) {
    ctl_.WarnOfSpaces(name);
    const CallResult created = Call(
        registry::Operation(registry::CreateRegistry{name, kinds_.at(name)}));
    if (registry::ErrorOf(created) != Error::kOk) {
      return ctl_.Report(registry::ErrorOf(created), DetailOf(created));
    }
  }
  return std::nullopt;
}

// Fails if the file is no longer what was checked.
absl::Status Import::ReadToDo(Line* line) {
  do {
    const absl::StatusOr<bool> more = reader_->Read(line);
    if (!more.ok()) return more.status();
    if (!*more || read_ == entries_) {
      return absl::InvalidArgumentError("the number of entries has changed");
    }
  } while (repeated_[read_++] || line->entry.kind.has_value() ||
           line->entry.message.has_value());
  if (kinds_.contains(line->entry.registry)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "an entry now refers to a different registry");
}

void Import::ReadAhead(size_t lines) {
  while (lines_.size() < std::min(lines, todo_ - next_) && changed_.ok()) {
    PendingLine* line = lines_.Allocate();
    changed_ = ReadToDo(&line->source);
    if (changed_.ok()) lines_.Push(line);
  }
}

bool Import::MayStart() const {
  return lines_.size() > 0 && next_ - done_ < window_.size() &&
         !stop_.stopped();
}

void Import::StartBatch() {
  const raft::Time now = net::Now();
  for (size_t i = 0; i < ImportWindow::kBatch && MayStart(); ++i) {
    ++next_;
    Begin(lines_.Pop(), now);
  }
}

void Import::Begin(PendingLine* line, raft::Time now) {
  const ImportLine& entry = line->source.entry;
  line->begun = now;
  if (entry.record) {
    window_.KeepSmall();  // The existing records may be large.
    const auto done = [this, line](const CallResult& result) {
      OnRegistered(line, result);
    };
    return ImportRecord(&client_, entry, kinds_, force(), done);
  }
  if (IsActorEntry(kinds_, entry.registry, entry.key, entry.value)) {
    ++skipped_;
    return Done(line);
  }
  if (IsUnique(line->source)) {
    Register(line);
    return;
  }
  window_.KeepSmall();
  // A duplicate registry would take it once more.
  client_.StartTransfer(
      registry::ReadOperation(registry::Lookup{entry.registry, entry.key}),
      [this, line](const CallResult& result) {
        const auto* reply = std::get_if<ReadReply>(&result);
        if (reply == nullptr ||
            (reply->error != Error::kOk && reply->error != Error::kNotFound)) {
          OnRegistered(line, result);
          return;
        }
        const auto there =
            std::ranges::find(reply->registrations, line->source.entry.value,
                              &registry::Registration::value);
        if (there == reply->registrations.end()) {
          line->begun = net::Now();
          Register(line);
          return;
        }
        CountThere(*there);
        stop_.OnProgress(net::Now());
        Done(line);
      });
}

void Import::Register(PendingLine* line) {
  const ImportLine& entry = line->source.entry;
  registry::Operation operation = registry::Register{
      .registry = entry.registry, .key = entry.key, .value = entry.value};
  // std::function stores two words without an allocation.
  client_.StartTransfer(
      std::move(operation),
      [this, line](const CallResult& result) { OnRegistered(line, result); });
}

void Import::CountThere(const registry::Registration& there) {
  const bool own = there.pid.session == client_.client().session();
  ++(own ? registered_ : already_there_);
}

// A late timeout alone proves nothing, because its deadline may have been
// postponed. A suspension also stretches the last two turns.
bool Import::WasSuspended(const PendingLine& line) const {
  return Invocation::StoodStill(line.begun, ctl_.timeout(kTimeout)) &&
         Invocation::StoodStill(previous_turn_,
                                raft::Duration(2 * kTurnMax.value()));
}

void Import::OnRegistered(PendingLine* line, const CallResult& result) {
  const Error error = registry::ErrorOf(result);
  const raft::Time now = net::Now();
  window_.OnResponse(error == Error::kOk, now - line->begun);
  const bool unknown = error == Error::kOutcomeUnknown;
  unknown_ = unknown_ || unknown;
  if (ExitCodeOf(error) != kNoAnswer) {
    stop_.OnProgress(now);
  } else if (stop_.OnTimeout(
                 {.begun = line->begun,
                  .detail = DetailOf(result),
                  .may_duplicate = unknown && !IsUnique(line->source),
                  .suspended = WasSuspended(*line)})) {
    Begin(line, now);  // safe: see the top of this file
    return;
  }
  const auto* reply = std::get_if<CommandReply>(&result);
  const auto holder =
      reply != nullptr && error != Error::kOk ? reply->current : std::nullopt;
  const bool record = line->source.entry.record;
  if (error == Error::kOk && record) {
    ++(reply != nullptr ? saved_ : already_there_);
  } else if (error == Error::kOk) {
    ++registered_;
  } else if (!record && error == Error::kAlreadyRegistered &&
             holder.has_value() && holder->value == line->source.entry.value) {
    CountThere(*holder);
  } else {
    ++refused_;
    refused_record_ = refused_record_ || record;
    // Answers are out of order by as much as is in flight.
    if (ctl_.json() || refusals_.size() < kShownMax + ImportWindow::kMax) {
      refusals_.push_back({line->source, error, DetailOf(result), holder});
    }
  }
  Done(line);
}

// The session is told before it holds anything: whoever interrupts this must be
// able to undo it. A signal stops it after the calls that are under way.
void Import::RegisterAll() {
  if (has_names_) {
    Call(registry::Operation(registry::EndProcess{1}));  // opens the session
    const std::string session =
        std::to_string(client_.client().session().value());
    std::fprintf(stderr,
                 "registryctl import: registering the names in session %s\n",
                 session.c_str());
  }
  loop_.OnSignals({SIGINT, SIGTERM}, [this](int) { stop_.OnSignal(); });
  started_ = net::Now();
  raft::Time turn = started_;
  reader_.emplace(FromTheBeginning(), integers_);
  while (true) {
    // The file is parsed while the cluster works on a full window.
    if (!MayStart()) ReadAhead(window_.size());
    if (MayStart()) {
      loop_.Post([this] { StartBatch(); });
    } else if (done_ == next_) {
      break;
    }
    previous_turn_ = std::exchange(turn, net::Now());
    loop_.Turn(turn + kTurnMax);
    ShowProgress(/*last=*/false);
  }
  if (todo_ > 0) ShowProgress(/*last=*/true);
}

// A session that holds nothing is only litter, and a permanent one stays. It
// may not be open yet, where all that was asked were reads: the end waits for
// that.
void Import::EndEmptySession() {
  if (registered_ > 0) return;
  if (unknown_ && has_names_) return;  // perhaps it does hold something
  const Error error = registry::ErrorOf(
      Call(registry::Operation(registry::EndSession{}), kEndTimeout));
  ended_ = error == Error::kOk;
}

int Import::Run(const std::string& create_kind) {
  const absl::Status read = ReadAll();
  if (!read.ok()) {
    const bool in_file = absl::IsInvalidArgument(read);  // "12: ..."
    return ctl_.Refuse((in_file ? Shown(ctl_.word(0)) + ":" : "") +
                       std::string(read.message()));
  }
  std::optional<int> code = LearnKinds(create_kind);
  if (!code.has_value()) code = CheckRepeats();
  if (!code.has_value()) {
    code = CheckMessages();
  }
  if (!code.has_value()) code = CreateMissing();
  if (!code.has_value()) {
    RegisterAll();
    StoreMessages();
  }
  EndEmptySession();
  if (code.has_value()) return *code;
  std::sort(refusals_.begin(), refusals_.end(),
            [](const Refusal& a, const Refusal& b) {
              return a.line.number < b.line.number;
            });
  if (ctl_.json()) {
    PrintAsJson();
  } else {
    PrintAsText();
  }
  if (!changed_.ok()) {
    std::fprintf(
        stderr, "registryctl import: %s was modified during the import: %s\n",
        Shown(ctl_.word(0)).c_str(), std::string(changed_.message()).c_str());
  }
  if (stop_.stopped()) return kNoAnswer;
  if (message_error_ != Error::kOk) {
    return ExitCodeOf(message_error_);
  }
  return refused_ == 0 && changed_.ok() ? kDone : kRefused;
}

int RunImport(Invocation* ctl) {
  std::string create;
  bool integer = false;
  bool force = false;
  bool add_messages = false;
  ctl->flags().Switch(
      "force", &force,
      "overwrite records that differ and deactivate their actors; import "
      "messages beside other messages, and again if all of them have run");
  ctl->flags().Switch(
      "add-messages", &add_messages,
      "import messages beside other messages; repeating the command stores no "
      "message twice, even if it has run");
  ctl->flags().Switch(
      "integer", &integer,
      "store the values of a CSV file as integers instead of strings");
  ctl->flags().Choice("create", &create, {"unique", "duplicate"},
                      "create missing registries with this kind");
  if (auto code = ctl->Parse(1, 1)) return *code;
  if (force && add_messages) {
    return ctl->Usage(
        "--force can store a message again, and --add-messages never does; "
        "pass only one of them");
  }
  using Mode = MessageImport::Mode;
  const Mode unforced = add_messages ? Mode::kAdd : Mode::kDefault;
  absl::StatusOr<File> file = OpenForReading(ctl->word(0));
  if (!file.ok()) return ctl->Refuse(std::string(file.status().message()));
  return Import(*ctl, *std::move(file), integer,
                force ? Mode::kForce : unforced)
      .Run(create);
}

}  // namespace raregistry::tools::registryctl
