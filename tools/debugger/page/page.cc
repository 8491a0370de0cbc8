#include "tools/debugger/page/page.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <fstream>
#include <functional>
#include <map>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "registry/text/json.h"
#include "tools/debugger/message_text.h"
#include "tools/debugger/page/page_file.h"
#include "tools/debugger/page/program_calls.h"
#include "tools/debugger/timeline.h"

namespace raregistry::tools {
namespace {

using registry::JsonWriter;

constexpr size_t kNamesShown = 40;
constexpr raft::Duration kLongPause = raft::Millis(100);
constexpr int64_t kNowhere = -1;
constexpr int64_t kOutside = 4;  // behind the roles of Raft

// The flags of an item, which page.js reads.
constexpr int64_t kLost = 1;
constexpr int64_t kRoutine = 2;
constexpr int64_t kOut = 4;

// Each text once.
class Texts {
 public:
  int64_t Number(const std::string& text) {
    const auto [found, added] =
        numbers_.try_emplace(text, static_cast<int64_t>(texts_.size()));
    if (added) texts_.push_back(text);
    return found->second;
  }
  const std::vector<std::string>& all() const { return texts_; }

 private:
  std::unordered_map<std::string, int64_t> numbers_;
  std::vector<std::string> texts_;
};

struct Row {  // a name and its holders
  struct Held {
    int64_t begin = 0;
    int64_t end = kNowhere;
    registry::Pid pid;
    int64_t owner = 0;
    int64_t how = kNowhere;  // it ended; nothing, if it was given back
  };
  int64_t name = 0;
  std::vector<Held> held;
  bool lost = false;
};

struct Fault {
  int64_t at = 0;
  int64_t lasted = 0;
  std::string text;
};

using Numbers = std::vector<int64_t>;

class Page {
 public:
  explicit Page(const Run& run) : run_(run), begin_(run.begin()) {}

  void Collect(const ShowOptions& options);
  std::string Data(const std::string& rule);

 private:
  struct Point {
    Place place;
    int64_t at;
    int64_t text;
    std::string_view kind;
    std::vector<RunEvent> causes;
  };

  int64_t Since(raft::Time at) const { return (at - begin_).value(); }
  bool IsEnd(const ShowOptions& options, const Stop& stop) const {
    return options.until.has_value() &&
           options.until->Reached(stop.turn, begin_);
  }
  int64_t MemberNumber(raft::NodeId member);
  void Add(const Stop& stop);
  void AddItems(const Turn& turn);
  void AddLog(const Stop& stop);
  void AddJump(const Stop& stop);
  void AddNames(const Turn& turn);
  void AddStory(const Stop& stop);
  void AddFault(const RunEvent& fault);
  int64_t TurnAt(const Place& place) const;
  int64_t TurnOf(const Point& point) const;
  Numbers StepsSinceTheLast() const;
  Numbers OthersFromHere() const;
  void WriteNames(JsonWriter* json) const;
  void WriteStory(const std::string& rule, JsonWriter* json);

  const Run& run_;
  const raft::Time begin_;
  Texts texts_;
  std::vector<raft::NodeId> members_;
  std::map<Place, int64_t> turn_at_;
  // By turn, as page.js has them.
  Numbers t_, m_, step_, role_, term_, commit_, last_, applied_;
  Numbers item_count_, item_kind_, item_flags_, item_peer_, item_text_;
  std::vector<Place> item_other_;
  std::vector<Numbers> writes_, calls_, log_, down_, jumps_, unrecorded_;
  ProgramCalls program_calls_;
  raft::Index newest_;  // in the log of any member
  std::map<raft::NodeId, int64_t> ended_;
  std::map<std::string, Row> rows_;
  registry::Revision names_told_;
  std::vector<Fault> faults_;
  std::vector<Point> story_;
  raft::Index committed_;
  int64_t end_ = 0;
};

int64_t Page::MemberNumber(raft::NodeId member) {
  if (!member.valid()) return kNowhere;
  const auto found = std::ranges::find(members_, member);
  if (found != members_.end()) return found - members_.begin();
  members_.push_back(member);
  return static_cast<int64_t>(members_.size()) - 1;
}

void Page::AddItems(const Turn& turn) {
  const auto add = [this](const Item& item, int64_t out) {
    item_kind_.push_back(static_cast<int64_t>(item.kind));
    item_flags_.push_back((item.lost ? kLost : 0) |
                          (item.routine ? kRoutine : 0) | out);
    item_peer_.push_back(MemberNumber(item.peer));
    item_text_.push_back(texts_.Number(item.text));
    item_other_.push_back(item.other);
  };
  for (const Item& item : turn.in) add(item, 0);
  for (const Item& item : turn.out) add(item, kOut);
  item_count_.push_back(static_cast<int64_t>(turn.in.size() + turn.out.size()));
}

// An entry is shown once it is committed on any member.
void Page::AddLog(const Stop& stop) {
  const raft::Raft& raft = stop.node.raft();
  committed_ = std::max(committed_, raft.base().index);
  for (; committed_ < raft.commit(); ++committed_) {
    const raft::Entry* entry = raft.FindEntry(committed_ + 1);
    // An evicted entry is shown when the node reads it back to apply it.
    if (entry == nullptr && committed_ >= stop.node.state().applied()) return;
    if (entry == nullptr) continue;
    log_.push_back({static_cast<int64_t>(entry->index.value()),
                    Since(stop.turn.at),
                    texts_.Number(Words(*entry, stop.turn.founding))});
  }
}

// A node that starts from a backup begins above every earlier index, and its
// history does not tell which sessions the backup lacks.
void Page::AddJump(const Stop& stop) {
  const Turn& turn = stop.turn;
  if (turn.before.last == raft::Index(0) && turn.after.applied > newest_) {
    jumps_.push_back({static_cast<int64_t>(newest_.value()),
                      static_cast<int64_t>(turn.after.applied.value())});
    for (auto& [name, row] : rows_) {
      for (Row::Held& held : row.held) {
        if (stop.node.state().HasSession(held.pid.session)) continue;
        if (held.end == kNowhere) held.end = Since(turn.at);
      }
    }
  }
  newest_ = std::max(newest_, turn.after.last);
}

void Page::AddNames(const Turn& turn) {
  registry::Revision told = names_told_;
  for (const NameChange& name : turn.names) {
    const registry::RegistrationChange& change = name.change;
    if (change.revision <= names_told_) continue;
    told = std::max(told, change.revision);
    if (change.before.has_value()) continue;
    const std::string text = Name(name.registry, change.key);
    Row& row = rows_[text];
    row.name = texts_.Number(text);
    const int64_t owner = texts_.Number(HolderWords(name));
    if (!name.gone()) {
      row.held.push_back({.begin = Since(turn.at),
                          .pid = change.registration.pid,
                          .owner = owner});
      continue;
    }
    const auto held = std::ranges::find_if(row.held, [&](const Row::Held& one) {
      return one.end == kNowhere && one.pid == change.registration.pid;
    });
    if (held == row.held.end()) continue;
    held->end = Since(turn.at);
    if (change.gone == registry::Reason::kUnregistered) continue;
    if (IsDeactivation(change)) continue;
    row.lost = true;
    std::string how(ToString(change.gone));
    std::ranges::replace(how, '_', ' ');
    held->how = texts_.Number(how);
  }
  names_told_ = told;
}

void Page::AddFault(const RunEvent& fault) {
  faults_.push_back({Since(fault.at), fault.lasted.value(), fault.text});
}

void Page::AddStory(const Stop& stop) {
  for (const RunEvent& turned : stop.story) {
    if (turned.kind == "fault") AddFault(turned);
    Point point{.place = turned.place,
                .at = Since(turned.at),
                .text = texts_.Number(turned.text),
                .kind = turned.kind};
    if (turned.place == stop.turn.place) point.causes = stop.timeline.Why();
    story_.push_back(std::move(point));
  }
}

void Page::Add(const Stop& stop) {
  const Turn& turn = stop.turn;
  const int64_t member = MemberNumber(turn.place.member);
  const int64_t at = Since(turn.at);
  const auto turn_number = static_cast<int64_t>(t_.size());
  turn_at_[turn.place] = turn_number;
  t_.push_back(at);
  m_.push_back(member);
  step_.push_back(static_cast<int64_t>(turn.place.step));
  const bool outside =
      turn.after.outside && turn.after.role == raft::Role::kFollower;
  role_.push_back(outside ? kOutside : static_cast<int64_t>(turn.after.role));
  term_.push_back(static_cast<int64_t>(turn.after.term.value()));
  commit_.push_back(static_cast<int64_t>(turn.after.commit.value()));
  last_.push_back(static_cast<int64_t>(turn.after.last.value()));
  applied_.push_back(static_cast<int64_t>(turn.after.applied.value()));
  for (const Span& write : turn.writes) {
    writes_.push_back({turn_number, at - Since(write.begin)});
  }
  for (const Span& call : turn.calls) {
    calls_.push_back({turn_number, at - Since(call.begin),
                      texts_.Number(call.text), call.unanswered() ? 1 : 0});
  }
  if (turn.paused.length >= kLongPause) {
    down_.push_back({member, at - turn.paused.length.value(), at, 1});
  }
  if (const auto ended = ended_.extract(turn.place.member); !ended.empty()) {
    const int64_t since = ended.mapped();
    down_.push_back({member, since,
                     turn.absence ? since + turn.absence->length.value() : at});
  }
  if (turn.mid_process && at > end_) unrecorded_.push_back({end_, at});
  end_ = std::max(end_, at);
  AddItems(turn);
  AddLog(stop);
  AddStory(stop);
}

void Page::Collect(const ShowOptions& options) {
  uint64_t turns = 0;
  Walk(run_, {.texts = false, .names = false}, [&](const Stop& stop) {
    turns = stop.number;
    MemberNumber(stop.turn.place.member);
    return !IsEnd(options, stop);
  });
  std::ranges::sort(members_);
  const uint64_t skipped = turns - std::min<uint64_t>(turns, kPageTurnsMax);
  bool begun = false;
  bool over = false;
  const std::vector<RunEvent> rest = Walk(
      run_, {},
      [&](const Stop& stop) {
        begun = begun || options.from.Reached(stop.turn, begin_);
        AddJump(stop);
        AddNames(stop.turn);  // they may stand since long before
        if (begun && stop.number > skipped && options.only.Shows(stop.turn)) {
          Add(stop);
        }
        over = IsEnd(options, stop);
        return !over;
      },
      [&](raft::NodeId member, raft::Time at) { ended_[member] = Since(at); },
      [&](const RunObserver::ProgramCall& call) {
        if (t_.empty() || (over && Since(call.start) > end_)) return;
        if (!over) end_ = std::max(end_, Since(call.end));
        program_calls_.Add(call);
      });
  for (const RunEvent& note : rest) {
    if (note.kind == "fault") AddFault(note);
    end_ = std::max(end_, Since(note.at));
    story_.push_back({.place = note.place,
                      .at = Since(note.at),
                      .text = texts_.Number(note.text),
                      .kind = note.kind,
                      .causes = {}});
  }
  for (const auto& [member, since] : ended_) {
    if (since < end_) down_.push_back({MemberNumber(member), since, end_});
  }
}

int64_t Page::TurnAt(const Place& place) const {
  const auto found = turn_at_.find(place);
  return found == turn_at_.end() ? kNowhere : found->second;
}

// Whether a text about a broken rule speaks of the member: "n1", not "n12".
bool Names(std::string_view text, raft::NodeId member) {
  const std::string name = ToString(member);
  for (size_t at = text.find(name); at != std::string_view::npos;
       at = text.find(name, at + 1)) {
    const size_t end = at + name.size();
    const bool begins = at == 0 || text[at - 1] == ' ';
    const bool ends =
        end == text.size() || text[end] == ' ' || text[end] == ':';
    if (begins && ends) return true;
  }
  return false;
}

// A broken rule has no place of its own. It is shown at the last turn before,
// of a member that its text names, if it names one.
int64_t Page::TurnOf(const Point& point) const {
  if (point.place.valid()) return TurnAt(point.place);
  const std::string& text = texts_.all()[static_cast<size_t>(point.text)];
  int64_t any = kNowhere;
  for (size_t turn = t_.size(); turn > 0; --turn) {
    if (t_[turn - 1] > point.at) continue;
    const auto here = static_cast<int64_t>(turn) - 1;
    if (Names(text, members_[static_cast<size_t>(m_[turn - 1])])) return here;
    any = std::max(any, here);
  }
  return any;
}

// Small numbers take little room once they are deflated; page.js undoes this.
// Here: since the turn before of the same member.
Numbers Page::StepsSinceTheLast() const {
  Numbers last(members_.size());
  Numbers since;
  for (size_t i = 0; i < step_.size(); ++i) {
    int64_t& before = last[static_cast<size_t>(m_[i])];
    since.push_back(step_[i] - before);
    before = step_[i];
  }
  return since;
}

// The turn at the other end of a message, seen from this one; 0: none is known.
Numbers Page::OthersFromHere() const {
  Numbers others;
  size_t item = 0;
  for (size_t turn = 0; turn < t_.size(); ++turn) {
    for (int64_t i = 0; i < item_count_[turn]; ++i, ++item) {
      const int64_t other = TurnAt(item_other_[item]);
      others.push_back(other == kNowhere ? 0
                                         : other - static_cast<int64_t>(turn));
    }
  }
  return others;
}

// 0: the text behind the newest that was used so far.
Numbers NewestFirst(const Numbers& texts) {
  Numbers back;
  int64_t newest = kNowhere;
  for (const int64_t text : texts) {
    back.push_back(newest + 1 - text);
    newest = std::max(newest, text);
  }
  return back;
}

// Lines as columns. The first has differences, the third, if there is one,
// texts.
std::vector<Numbers> Columns(const std::vector<Numbers>& lines, size_t width) {
  std::vector<Numbers> columns(width);
  int64_t before = 0;
  for (const Numbers& line : lines) {
    for (size_t i = 0; i < width; ++i) {
      columns[i].push_back(line[i] - (i == 0 ? before : 0));
    }
    before = line[0];
  }
  if (width > 2) columns[2] = NewestFirst(columns[2]);
  return columns;
}

void Write(std::string_view key, const Numbers& numbers, JsonWriter* json,
           bool deltas = false) {
  json->Key(key).BeginArray();
  int64_t before = 0;
  for (const int64_t number : numbers) {
    json->Number(number - (deltas ? before : 0));
    before = number;
  }
  json->EndArray();
}

void Write(std::string_view key, const std::vector<Numbers>& lines,
           JsonWriter* json) {
  json->Key(key).BeginArray();
  for (const Numbers& line : lines) {
    json->BeginArray();
    for (const int64_t number : line) json->Number(number);
    json->EndArray();
  }
  json->EndArray();
}

// Those that lost an owner first.
void Page::WriteNames(JsonWriter* json) const {
  std::vector<const Row*> rows;
  for (const auto& [name, row] : rows_) rows.push_back(&row);
  std::ranges::stable_sort(rows, [](const Row* a, const Row* b) {
    return std::pair(a->lost, a->held.size()) >
           std::pair(b->lost, b->held.size());
  });
  rows.resize(std::min(rows.size(), kNamesShown));
  json->Key("names").BeginArray();
  for (const Row* row : rows) {
    json->BeginObject();
    json->Key("name").Number(row->name);
    std::vector<Numbers> held;
    for (const Row::Held& one : row->held) {
      held.push_back({one.begin, one.end, one.owner, one.how});
    }
    Write("held", held, json);
    json->EndObject();
  }
  json->EndArray();
}

// The page opens at the first of the worst.
constexpr std::array<std::string_view, 8> kWorst = {
    "violation", "differs", "halt",  "name",
    "majority",  "answer",  "pause", "fault"};

void Page::WriteStory(const std::string& rule, JsonWriter* json) {
  // Some rules are checked only after the run, or break after --until.
  if (!rule.empty() &&
      std::ranges::count(story_, "violation", &Point::kind) == 0) {
    story_.push_back(
        {.at = end_,
         .text = texts_.Number("after the last turn shown: " + rule),
         .kind = "violation"});
  }
  const auto rank = [](const Point& point) {
    return std::ranges::find(kWorst, point.kind) - kWorst.begin();
  };
  // When the clients of a simulation leave at its end, they lose their names.
  const auto broken = std::ranges::find(story_, "violation", &Point::kind);
  auto last = std::ranges::find(story_, "end", &Point::kind);
  if (broken != story_.end()) last = story_.end();
  const auto worst = std::ranges::min_element(story_.begin(), last, {}, rank);
  const bool any =
      worst != last && rank(*worst) < static_cast<int64_t>(kWorst.size());
  json->Key("open").Number(any ? worst->at : kNowhere);
  json->Key("open_turn").Number(any ? TurnOf(*worst) : kNowhere);
  std::vector<Numbers> lines;
  for (const Point& point : story_) {
    lines.push_back({point.kind == "fault" ? kNowhere : TurnOf(point), point.at,
                     point.text, rank(point) < 6 ? 1 : 0});
  }
  Write("story", lines, json);
  json->Key("why").BeginObject();
  for (size_t i = 0; i < story_.size(); ++i) {
    const int64_t turn = TurnAt(story_[i].place);
    if (turn == kNowhere || story_[i].causes.size() < 2) continue;
    if (i > 0 && story_[i - 1].place == story_[i].place) continue;
    std::vector<Numbers> causes;
    for (const RunEvent& cause : story_[i].causes) {
      if (cause.place == story_[i].place) continue;
      causes.push_back(
          {TurnAt(cause.place), Since(cause.at), texts_.Number(cause.text)});
    }
    Write(std::to_string(turn), causes, json);
  }
  json->EndObject();
  json->Key("rule");
  if (broken == story_.end()) {
    json->Null();
    return;
  }
  const std::string full =
      rule.empty() ? texts_.all()[static_cast<size_t>(broken->text)] : rule;
  json->BeginObject();
  json->Key("t").Number(broken->at);
  json->Key("text").Text(full.substr(0, full.find(':')));
  json->Key("full").Text(full);
  json->EndObject();
}

std::string Page::Data(const std::string& rule) {
  JsonWriter json;
  json.BeginObject();
  json.Key("title").Text(run_.Headline());
  json.Key("end").Number(end_);
  json.Key("fine").Text(run_.Fine());
  json.Key("application").Bool(run_.IsOfApplication());
  json.Key("commits").Number(static_cast<int64_t>(committed_.value()));
  Write("t", t_, &json, true);
  Write("m", m_, &json);
  Write("step", StepsSinceTheLast(), &json);
  Write("role", role_, &json);
  Write("term", term_, &json);
  Write("commit", commit_, &json);
  Write("last", last_, &json);
  Write("applied", applied_, &json);
  json.Key("items").BeginObject();
  Write("count", item_count_, &json);
  Write("kind", item_kind_, &json);
  Write("flags", item_flags_, &json);
  Write("peer", item_peer_, &json);
  Write("text", NewestFirst(item_text_), &json);
  Write("other", OthersFromHere(), &json);
  json.EndObject();
  Write("writes", Columns(writes_, 2), &json);
  Write("calls", Columns(calls_, 4), &json);
  Write("log", log_, &json);
  Write("down", down_, &json);
  Write("unrecorded", unrecorded_, &json);
  Write("jumps", jumps_, &json);
  program_calls_.Write(begin_, &json);
  WriteNames(&json);
  json.Key("faults").BeginArray();
  for (const Fault& fault : faults_) {
    json.BeginObject();
    json.Key("t").Number(fault.at);
    json.Key("for").Number(fault.lasted);
    json.Key("text").Text(fault.text);
    json.EndObject();
  }
  json.EndArray();
  WriteStory(rule, &json);
  json.Key("members").BeginArray();
  for (const raft::NodeId member : members_) json.Text(ToString(member));
  json.EndArray();
  json.Key("texts").BeginArray();
  for (const std::string& text : texts_.all()) json.Text(text);
  json.EndArray();
  json.EndObject();
  return json.Take();
}

}  // namespace

std::string MakePage(const Run& run, const ShowOptions& options,
                     const std::string& rule) {
  Page page(run);
  page.Collect(options);
  return PageWithData(page.Data(rule));
}

absl::Status WritePage(const Run& run, const ShowOptions& options,
                       const std::string& file, const std::string& rule) {
  std::ofstream out(file, std::ios::binary);
  out << MakePage(run, options, rule);
  out.close();
  return out ? absl::OkStatus()
             : absl::UnavailableError("cannot write " + file);
}

}  // namespace raregistry::tools
