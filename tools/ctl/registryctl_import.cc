// registryctl import: registers every line of a file in a permanent session.
//
// Safe to repeat: a line that is there already, with this value, is left
// alone whoever holds it; only what differs is a conflict. A run's session is
// its own (its sequences would not fit into an earlier run's), so what several
// runs registered belongs to several sessions.
#include <signal.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/client.h"
#include "registry/text/plain_detail.h"
#include "tools/ctl/import/import_file.h"
#include "tools/ctl/import/import_repeats.h"
#include "tools/ctl/import/import_window.h"
#include "tools/ctl/import/temporary_file.h"
#include "tools/ctl/progress.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::CallResult;
using registry::CommandReply;
using registry::Error;
using registry::ReadReply;
using registry::RegistryKind;

constexpr size_t kShownMax = 20;  // refused lines, as text
constexpr raft::Duration kTimeout = raft::Millis(30'000);

using Line = NumberedLine;

struct Refusal {
  Line line;
  Error error = Error::kOk;
  std::string detail;
  std::optional<registry::Registration> holder;  // a conflict
};

// One import: reads the whole file, checks it against the registries that
// stand, reads it again and registers with many calls in flight. Neither the
// entries nor, as text, the refusals are kept: a million take no more memory
// than a thousand, but for a bit each.
class Import {
 public:
  Import(const Invocation& ctl, File file, bool integers)
      : ctl_(ctl),
        file_(std::move(file)),
        begin_(ftello(file_.get())),
        integers_(integers),
        client_(&loop_, Options(ctl)) {}

  // The exit code.
  int Run(const std::string& create_kind);

 private:
  static registry::ClientOptions Options(const Invocation& ctl) {
    registry::ClientOptions options = ctl.WriteOptions(raft::Duration(0));
    options.deadline = ctl.timeout(kTimeout);
    options.in_flight_max = ImportWindow::kMax;
    return options;
  }

  std::FILE* FromTheBeginning() {
    fseeko(file_.get(), begin_, SEEK_SET);
    return file_.get();
  }
  // `timeout` as in AsyncClient::Start.
  CallResult Call(registry::CallBody body,
                  std::optional<raft::Duration> timeout = std::nullopt);
  absl::Status ReadAll();
  std::optional<int> LearnKinds(const std::string& create_kind);
  std::optional<int> CheckRepeats();
  int RefuseTwoValues(size_t line, size_t again);
  std::optional<int> CreateMissing();
  void RegisterAll();
  std::shared_ptr<const Line> NextToDo();
  void StartMore();
  void Begin(std::shared_ptr<const Line> line);
  void Register(std::shared_ptr<const Line> line);
  void OnRegistered(std::shared_ptr<const Line> line, raft::Time begun,
                    const CallResult& result);
  // Counts a name that has its value already: by this run, if its first answer
  // was lost.
  void CountThere(const registry::Registration& there);
  void Done() { ++done_; }
  void ShowProgress(bool last);
  void EndEmptySession();
  void PrintAsJson() const;
  void PrintAsText() const;
  void WriteRefusals(bool conflicts, JsonWriter* json) const;

  const Invocation& ctl_;
  const File file_;
  const off_t begin_;
  const bool integers_;
  net::EventLoop loop_;
  net::AsyncClient client_;
  Progress progress_;

  // Of the first reading.
  size_t entries_ = 0;
  size_t kind_lines_ = 0;                  // that name a registry's kind
  std::vector<Line> first_;                // of each registry, and of each kind
  std::map<std::string, size_t> numbers_;  // of registries with names
  Repeats repeats_;
  ImportWindow window_{ctl_.timeout(kTimeout)};

  std::map<std::string, RegistryKind> kinds_;
  std::vector<std::string> missing_;  // registries to be created
  std::vector<bool> repeated_;        // by entry
  size_t todo_ = 0;                   // entries to register

  // Of the second reading.
  std::optional<ImportReader> reader_;
  size_t read_ = 0;       // entries
  absl::Status changed_;  // it is no longer what was checked
  size_t next_ = 0;       // of todo_
  size_t done_ = 0;
  size_t registered_ = 0;
  size_t already_there_ = 0;
  size_t no_answer_ = 0;  // unavailable or outcome_unknown: nothing new starts
  bool unknown_ = false;  // outcome_unknown, for one of them
  size_t refused_ = 0;
  std::vector<Refusal> refusals_;  // as text, only those to show
  raft::Time started_;
  bool ended_ = false;
  bool interrupted_ = false;
};

CallResult Import::Call(registry::CallBody body,
                        std::optional<raft::Duration> timeout) {
  std::optional<CallResult> answer;
  client_.Start(
      std::move(body), [&](const CallResult& result) { answer = result; },
      timeout);
  loop_.RunUntil([&] { return answer.has_value(); });
  return *std::move(answer);
}

std::string DetailOf(const CallResult& result) {
  if (const auto* failure = std::get_if<registry::Failure>(&result)) {
    return failure->detail;
  }
  if (const auto* reply = std::get_if<CommandReply>(&result)) {
    return reply->detail;
  }
  const auto* read = std::get_if<ReadReply>(&result);
  return read != nullptr ? read->detail : "";
}

absl::Status Import::ReadAll() {
  ImportReader reader(FromTheBeginning(), integers_);
  std::set<std::pair<std::string, std::optional<RegistryKind>>> seen;
  while (true) {
    absl::StatusOr<std::optional<Line>> line = reader.Next();
    if (!line.ok()) return line.status();
    if (!line->has_value()) break;
    const ImportLine& entry = (*line)->entry;
    if (entry.kind.has_value()) {
      ++kind_lines_;
    } else {
      const size_t registry =
          numbers_.try_emplace(entry.registry, numbers_.size()).first->second;
      const absl::Status added = repeats_.Add(entries_, **line, registry);
      if (!added.ok()) return added;
    }
    ++entries_;
    const auto* text = std::get_if<std::string>(&entry.value);
    if (text != nullptr && text->size() > ImportWindow::kSmallValueBytes) {
      window_.KeepSmall();
    }
    if (seen.insert({entry.registry, entry.kind}).second) {
      first_.push_back(**std::move(line));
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
  todo_ = entries_ - kind_lines_;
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
    const CallResult created = Call(
        registry::Operation(registry::CreateRegistry{name, kinds_.at(name)}));
    if (registry::ErrorOf(created) != Error::kOk) {
      return ctl_.Report(registry::ErrorOf(created), DetailOf(created));
    }
  }
  return std::nullopt;
}

// nullptr: the file is no longer what was checked.
std::shared_ptr<const Line> Import::NextToDo() {
  while (true) {
    absl::StatusOr<std::optional<Line>> line = reader_->Next();
    if (!line.ok()) {
      changed_ = line.status();
      return nullptr;
    }
    if (!line->has_value() || read_ == entries_) {
      changed_ =
          absl::InvalidArgumentError("the number of entries has changed");
      return nullptr;
    }
    const ImportLine& entry = (*line)->entry;
    if (repeated_[read_++] || entry.kind.has_value()) continue;
    if (!kinds_.contains(entry.registry)) {
      changed_ = absl::InvalidArgumentError(
          "an entry now refers to a different registry");
      return nullptr;
    }
    return std::make_shared<const Line>(**std::move(line));
  }
}

void Import::StartMore() {
  while (next_ < todo_ && next_ - done_ < window_.size() && no_answer_ == 0 &&
         !interrupted_ && changed_.ok()) {
    std::shared_ptr<const Line> line = NextToDo();
    if (line == nullptr) return;
    ++next_;
    Begin(std::move(line));
  }
}

void Import::Begin(std::shared_ptr<const Line> line) {
  const ImportLine& entry = line->entry;
  if (kinds_.at(entry.registry) == RegistryKind::kUnique) {
    Register(std::move(line));
    return;
  }
  window_.KeepSmall();
  // A duplicate registry would take it once more.
  client_.Start(
      registry::ReadOperation(registry::Lookup{entry.registry, entry.key}),
      [this, line, begun = net::Now()](const CallResult& result) {
        const auto* reply = std::get_if<ReadReply>(&result);
        if (reply == nullptr ||
            (reply->error != Error::kOk && reply->error != Error::kNotFound)) {
          OnRegistered(line, begun, result);
          return;
        }
        const auto there =
            std::ranges::find(reply->registrations, line->entry.value,
                              &registry::Registration::value);
        if (there == reply->registrations.end()) {
          Register(line);
          return;
        }
        CountThere(*there);
        Done();
        StartMore();
      });
}

void Import::Register(std::shared_ptr<const Line> line) {
  const ImportLine& entry = line->entry;
  registry::Operation operation = registry::Register{
      .registry = entry.registry, .key = entry.key, .value = entry.value};
  client_.Start(
      std::move(operation),
      [this, line = std::move(line), begun = net::Now()](
          const CallResult& result) { OnRegistered(line, begun, result); });
}

void Import::CountThere(const registry::Registration& there) {
  const bool own = there.pid.session == client_.client().session();
  ++(own ? registered_ : already_there_);
}

void Import::OnRegistered(std::shared_ptr<const Line> line, raft::Time begun,
                          const CallResult& result) {
  const Error error = registry::ErrorOf(result);
  window_.OnResponse(error == Error::kOk, net::Now() - begun);
  // To register again is safe: see the top of this file.
  if (ExitCodeOf(error) == kNoAnswer && !interrupted_ &&
      Invocation::StoodStill(begun, ctl_.timeout(kTimeout))) {
    unknown_ = unknown_ || error == Error::kOutcomeUnknown;
    Begin(std::move(line));
    return;
  }
  Done();
  const auto* reply = std::get_if<CommandReply>(&result);
  const auto holder =
      reply != nullptr && error != Error::kOk ? reply->current : std::nullopt;
  if (error == Error::kOk) {
    ++registered_;
  } else if (error == Error::kAlreadyRegistered && holder.has_value() &&
             holder->value == line->entry.value) {
    CountThere(*holder);
  } else {
    no_answer_ += ExitCodeOf(error) == kNoAnswer;
    unknown_ = unknown_ || error == Error::kOutcomeUnknown;
    ++refused_;
    // Answers are out of order by as much as is in flight.
    if (ctl_.json() || refusals_.size() < kShownMax + ImportWindow::kMax) {
      refusals_.push_back({*line, error, DetailOf(result), holder});
    }
  }
  StartMore();
}

// The session is told before it holds anything: whoever interrupts this must be
// able to undo it. A signal stops it after the calls that are under way.
void Import::RegisterAll() {
  if (todo_ > 0) {
    Call(registry::Operation(registry::EndProcess{1}));  // opens the session
    const std::string session =
        std::to_string(client_.client().session().value());
    std::fprintf(stderr,
                 "registryctl import: registering the names in session %s\n",
                 session.c_str());
  }
  loop_.OnSignals({SIGINT, SIGTERM}, [this](int) { interrupted_ = true; });
  started_ = net::Now();
  reader_.emplace(FromTheBeginning(), integers_);
  StartMore();
  while (done_ < next_) {
    loop_.Turn(net::Now() + raft::Millis(100));
    ShowProgress(/*last=*/false);
  }
  if (todo_ > 0) ShowProgress(/*last=*/true);
}

// [#######-------------]  3,500 of 10,000
void Import::ShowProgress(bool last) {
  const auto text = [this] {
    constexpr size_t kWidth = 40;
    const size_t filled = done_ * kWidth / todo_;
    const int64_t elapsed =
        std::max<int64_t>((net::Now() - started_).value(), 1);
    const int64_t rate = static_cast<int64_t>(done_) * 1'000'000 / elapsed;
    return absl::StrCat("[", std::string(filled, '#'),
                        std::string(kWidth - filled, '-'), "] ", done_, " of ",
                        todo_, ", ", rate, " per second");
  };
  if (last) {
    progress_.Keep(text);
  } else {
    progress_.Show(text);
  }
}

// A session that holds nothing is only litter, and a permanent one stays. It
// may not be open yet, where all that was asked were reads: the end waits for
// that.
void Import::EndEmptySession() {
  if (registered_ > 0) return;
  if (unknown_) return;  // perhaps it does hold something
  const Error error = registry::ErrorOf(
      Call(registry::Operation(registry::EndSession{}), kEndTimeout));
  ended_ = error == Error::kOk;
}

void Import::WriteRefusals(bool conflicts, JsonWriter* json) const {
  json->BeginArray();
  for (const Refusal& refusal : refusals_) {
    if ((refusal.error == Error::kAlreadyRegistered) != conflicts) continue;
    const Line& line = refusal.line;
    json->BeginObject();
    json->Key("line").Unsigned(line.number);
    json->Key("registry").Text(line.entry.registry);
    json->Key("key").Text(line.entry.key);
    if (!conflicts) {
      json->Key("error").Text(ToString(refusal.error));
      json->Key("detail").Text(refusal.detail);
    } else if (refusal.holder.has_value()) {
      json->Key("holder");
      Write(*refusal.holder, json);
    }
    json->EndObject();
  }
  json->EndArray();
}

void Import::PrintAsJson() const {
  JsonWriter json;
  json.BeginObject();
  json.Key("lines").Unsigned(entries_);
  json.Key("registered").Unsigned(registered_);
  json.Key("already_there").Unsigned(already_there_);
  json.Key("repeated").Unsigned(entries_ - kind_lines_ - todo_);
  json.Key("not_tried").Unsigned(todo_ - next_);
  json.Key("conflicts");
  WriteRefusals(/*conflicts=*/true, &json);
  json.Key("failed");
  WriteRefusals(/*conflicts=*/false, &json);
  json.Key("session");
  if (ended_ || client_.client().session() == registry::SessionId()) {
    json.Null();
  } else {
    json.Unsigned(client_.client().session().value());
  }
  json.Key("elapsed_ms").Number((net::Now() - started_).value() / 1000);
  json.EndObject();
  PrintJson(&json);
}

void Import::PrintAsText() const {
  std::printf("registered %zu", registered_);
  if (already_there_ > 0) {
    std::printf(", %zu were there already", already_there_);
  }
  if (entries_ - kind_lines_ > todo_) {
    std::printf(", %zu lines were repeats", entries_ - kind_lines_ - todo_);
  }
  std::printf("\n");
  for (size_t i = 0; i < refusals_.size() && i < kShownMax; ++i) {
    const Refusal& refusal = refusals_[i];
    const Line& line = refusal.line;
    std::string text = "line " + std::to_string(line.number) + ": " +
                       Shown(line.entry.registry) + " " +
                       Shown(line.entry.key) + ": " +
                       std::string(ToString(refusal.error));
    if (refusal.holder.has_value()) {
      text += ", held by " + ShownPid(refusal.holder->pid) +
              " with the value " + ShownValue(refusal.holder->value);
      // 22 and "22" look alike in many files.
      if (refusal.holder->value.index() != line.entry.value.index()) {
        text += ", but the file has " + ShownValue(line.entry.value);
      }
    } else if (!refusal.detail.empty()) {
      text +=
          ": " + Shown(registry::PlainDetail(refusal.error, refusal.detail));
    }
    std::fprintf(stderr, "%s\n", text.c_str());
  }
  if (refused_ > kShownMax) {
    std::fprintf(stderr,
                 "%zu more lines failed; pass --output=json to list them all\n",
                 refused_ - kShownMax);
  }
  if (refused_ > no_answer_) {
    std::fprintf(stderr,
                 "names that already exist were not changed; to change a "
                 "value, use `registryctl update`\n");
  }
  if (no_answer_ > 0 || next_ < todo_) {
    std::fprintf(stderr,
                 "%zu lines were sent but got no response, and %zu lines were "
                 "not sent; run the import again\n",
                 no_answer_, todo_ - next_);
  }
  const bool perhaps = !ended_ && no_answer_ > 0;
  if (registered_ > 0 || perhaps) {
    const std::string session =
        std::to_string(client_.client().session().value());
    std::printf("held by session %s; registryctl end-session %s removes them\n",
                session.c_str(), session.c_str());
  }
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
  if (!code.has_value()) code = CreateMissing();
  if (!code.has_value()) RegisterAll();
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
  if (no_answer_ > 0 || interrupted_) return kNoAnswer;
  return refused_ == 0 && changed_.ok() ? kDone : kRefused;
}

}  // namespace

int RunImport(Invocation* ctl) {
  std::string create;
  bool integer = false;
  ctl->flags().Switch(
      "integer", &integer,
      "store the values of a CSV file as integers instead of strings");
  ctl->flags().Choice("create", &create, {"unique", "duplicate"},
                      "create missing registries with this kind");
  if (auto code = ctl->Parse(1, 1)) return *code;
  absl::StatusOr<File> file = OpenForReading(ctl->word(0));
  if (!file.ok()) return ctl->Refuse(std::string(file.status().message()));
  return Import(*ctl, *std::move(file), integer).Run(create);
}

}  // namespace raregistry::tools::registryctl
