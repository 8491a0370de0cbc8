// How it looks.
#include <algorithm>
#include <cstdio>
#include <variant>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "registry/text/json.h"
#include "tools/debugger/message_text.h"
#include "tools/debugger/redaction.h"
#include "tools/debugger/show.h"

namespace raregistry::tools {
namespace {

using registry::JsonWriter;

constexpr uint64_t kLogShown = 20;

void Print(const std::string& text) {
  std::fwrite(text.data(), 1, text.size(), stdout);
}

void WritePlace(std::string_view key, const Place& place, JsonWriter* json) {
  json->Key(key);
  if (place.valid()) {
    json->Text(ToString(place));
  } else {
    json->Null();
  }
}

void WriteItems(std::string_view key, const std::vector<Item>& items, bool in,
                JsonWriter* json) {
  json->Key(key).BeginArray();
  for (const Item& item : items) {
    json->BeginObject();
    json->Key("kind").Text(ToString(item.kind));
    json->Key(in ? "from" : "to");
    if (item.peer.valid()) {
      json->Text(ToString(item.peer));
    } else {
      json->Null();
    }
    json->Key("text").Text(item.text);
    WritePlace(in ? "cause" : "arrived", item.other, json);
    json->EndObject();
  }
  json->EndArray();
}

registry::Value ShownValue(registry::Value value) {
  std::visit([](auto& one) { one = Shown(one); }, value);
  return value;
}

// '*' stands for any text.
bool Like(std::string_view text, std::string_view pattern) {
  const size_t star = pattern.find('*');
  if (star == std::string_view::npos) return pattern.empty() || text == pattern;
  return text.size() + 1 >= pattern.size() &&
         text.starts_with(pattern.substr(0, star)) &&
         text.ends_with(pattern.substr(star + 1));
}

}  // namespace

void RunPrinter::Story(const std::vector<RunEvent>& story) const {
  for (const RunEvent& turned : story) {
    if (json_) {
      JsonWriter json;
      json.BeginObject();
      WritePlace("place", turned.place, &json);
      json.Key("t_us").Number((turned.at - begin_).value());
      json.Key("kind").Text(turned.kind);
      json.Key("text").Text(turned.text);
      json.Key("for_us").Number(turned.lasted.value());
      json.EndObject();
      Print(json.Take() + "\n");
    } else {
      Print(absl::StrFormat("%9s  %-8s %s\n", At(turned.at),
                            turned.place.valid() ? ToString(turned.place) : "",
                            turned.text));
    }
  }
}

std::string JsonOf(const Turn& turn, raft::Time begin) {
  JsonWriter json;
  json.BeginObject();
  WritePlace("place", turn.place, &json);
  json.Key("t_us").Number((turn.at - begin).value());
  json.Key("member").Text(ToString(turn.place.member));
  json.Key("steps").Unsigned(turn.steps);
  WriteItems("in", turn.in, true, &json);
  WriteItems("out", turn.out, false, &json);
  json.Key("state").BeginObject();
  json.Key("role").Text(ToString(turn.after.role));
  json.Key("term").Unsigned(turn.after.term.value());
  json.Key("commit").Unsigned(turn.after.commit.value());
  json.Key("last").Unsigned(turn.after.last.value());
  json.Key("applied").Unsigned(turn.after.applied.value());
  json.EndObject();
  json.Key("differs");
  if (turn.differs.empty()) {
    json.Null();
  } else {
    json.Text(turn.differs);
  }
  json.EndObject();
  return json.Take();
}

void RunPrinter::Turn(const tools::Turn& turn,
                      const std::vector<RunEvent>& story) const {
  if (json_) return Print(JsonOf(turn, begin_) + "\n");
  std::string text =
      absl::StrCat(ToString(turn.place), "  ", At(turn.at), "  ");
  bool notable = false;
  for (const RunEvent& event : story) {
    // A summary of actions may belong to an earlier turn.
    if (event.place.valid() && event.place != turn.place) continue;
    absl::StrAppend(&text, notable ? "; " : "", event.text);
    notable = true;
  }
  if (!notable) {
    absl::StrAppend(&text, std::string(ToString(turn.after.role)), " of term ",
                    turn.after.term.value(), ", commit ",
                    turn.after.commit.value());
  }
  absl::StrAppend(&text, "\n");
  const auto add = [&text](const char* way, const std::vector<Item>& items) {
    for (const Item& item : items) {
      const std::string whom = item.peer.valid() ? ToString(item.peer)
                               : item.kind == ItemKind::kMessage ? "a member"
                               : item.kind == ItemKind::kDisk    ? "disk"
                               : item.kind == ItemKind::kOther   ? "host"
                                                                 : "client";
      absl::StrAppend(
          &text, "  ", way, whom, ": ", item.text,
          item.lost ? " (never arrives)" : "",
          item.other.valid() ? "  [" + ToString(item.other) + "]" : "", "\n");
    }
  };
  add("in   ", turn.in);
  add("out  ", turn.out);
  Print(text);
}

void RunPrinter::Why(const std::vector<RunEvent>& causes) const {
  for (size_t i = 0; i < causes.size(); ++i) {
    const RunEvent& cause = causes[i];
    if (json_) {
      JsonWriter json;
      json.BeginObject();
      WritePlace("place", cause.place, &json);
      WritePlace("cause", i + 1 < causes.size() ? causes[i + 1].place : Place(),
                 &json);
      json.Key("kind").Text(cause.kind);
      json.Key("text").Text(cause.text);
      json.Key("for_us").Number(cause.lasted.value());
      json.EndObject();
      Print(json.Take() + "\n");
    } else {
      Print(absl::StrFormat("%s%-8s %7s  %s\n",
                            std::string(i == 0 ? 0 : 2, ' '),
                            ToString(cause.place), At(cause.at), cause.text));
    }
  }
}

void RunPrinter::MembersJson(const Stop& stop) const {
  JsonWriter json;
  json.BeginObject();
  WritePlace("place", stop.turn.place, &json);
  json.Key("members").BeginArray();
  for (const auto& [member, view] : stop.timeline.members()) {
    json.BeginObject();
    json.Key("member").Text(ToString(member));
    json.Key("role").Text(ToString(view.role));
    json.Key("down").Bool(stop.timeline.down(member));
    json.Key("term").Unsigned(view.term.value());
    json.Key("vote");
    if (view.vote.valid()) {
      json.Text(ToString(view.vote));
    } else {
      json.Null();
    }
    json.Key("commit").Unsigned(view.commit.value());
    json.Key("last").Unsigned(view.last.value());
    json.Key("applied").Unsigned(view.applied.value());
    json.Key("sessions").Unsigned(view.sessions);
    json.Key("names").Unsigned(view.names);
    json.Key("disk_job_us")
        .Number(view.disk_job == 0 ? 0
                                   : (stop.turn.at - view.disk_since).value());
    json.EndObject();
  }
  json.EndArray();
  json.EndObject();
  Print(json.Take() + "\n");
}

void RunPrinter::Members(const Stop& stop) const {
  if (json_) return MembersJson(stop);
  std::string text =
      "     role           term  commit    last  applied  disk\n";
  for (const auto& [member, view] : stop.timeline.members()) {
    const std::string disk =
        !view.replayed ? "unknown"
        : view.disk_job == 0
            ? "idle"
            : absl::StrCat("job ", view.disk_job, " for ",
                           Milliseconds(stop.turn.at - view.disk_since));
    absl::StrAppend(
        &text,
        absl::StrFormat("%-4s %-13s %5d %7d %7d %8d  %s\n", ToString(member),
                        stop.timeline.down(member)
                            ? std::string("down")
                            : std::string(ToString(view.role)),
                        view.term.value(), view.commit.value(),
                        view.last.value(), view.applied.value(), disk));
  }
  Print(text);
}

// As the member of the turn knows them.
void RunPrinter::Names(const std::string& pattern, const Stop& stop) const {
  const registry::StateMachine& state = stop.node.state();
  for (const registry::RegistryInfo& info :
       state.Read(registry::ListRegistries{}).registries) {
    registry::List list{.registry = info.name};
    for (bool more = true; more;) {
      const registry::ReadReply page = state.Read(list);
      for (size_t i = 0; i < page.registrations.size(); ++i) {
        const std::string& key = page.keys[i];
        const registry::Registration& held = page.registrations[i];
        list.after = registry::Place{key, held.revision};
        if (!Like(absl::StrCat(info.name, "/", key), pattern)) continue;
        if (json_) {
          JsonWriter json;
          json.BeginObject();
          json.Key("registry").Text(info.name);
          json.Key("key").Text(key);
          json.Key("session").Unsigned(held.pid.session.value());
          json.Key("process").Unsigned(held.pid.local);
          json.Key("value").Value(ShownValue(held.value));
          json.Key("revision").Unsigned(held.revision.value());
          json.Key("token").Unsigned(held.revision.value());
          json.EndObject();
          Print(json.Take() + "\n");
        } else {
          Print(absl::StrCat(Name(info.name, key), "  ", Words(held.pid), "  ",
                             Words(held.value), "  entry ",
                             held.revision.value(), "\n"));
        }
      }
      more = page.more;
    }
  }
}

void RunPrinter::Records(const std::string& pattern, const Stop& stop) const {
  const registry::StateMachine& state = stop.node.state();
  for (const registry::RegistryInfo& info :
       state.Read(registry::ListRegistries{}).registries) {
    registry::ListRecords list{.registry = info.name};
    for (bool more = true; more;) {
      const registry::ReadReply page = state.Read(list);
      for (size_t i = 0; i < page.keys.size(); ++i) {
        const std::string& key = page.keys[i];
        const registry::Registration& record = page.registrations[i];
        list.after = key;
        if (!Like(absl::StrCat(info.name, "/", key), pattern)) continue;
        if (json_) {
          JsonWriter json;
          json.BeginObject();
          json.Key("registry").Text(info.name);
          json.Key("key").Text(key);
          json.Key("value").Value(ShownValue(record.value));
          json.Key("modified").Unsigned(record.modified.value());
          json.EndObject();
          Print(json.Take() + "\n");
        } else {
          Print(absl::StrCat(Name(info.name, key), "  ", Words(record.value),
                             "  entry ", record.modified.value(), "\n"));
        }
      }
      more = page.more;
    }
  }
}

void RunPrinter::Messages(const std::string& pattern, const Stop& stop) const {
  const registry::StateMachine& state = stop.node.state();
  for (const registry::RegistryInfo& info :
       state.Read(registry::ListRegistries{}).registries) {
    const auto print = [&](const std::string& key,
                           const registry::ActorMessage& message) {
      if (!Like(absl::StrCat(info.name, "/", key), pattern)) return true;
      if (!json_) {
        Print(absl::StrCat(Name(info.name, key), "  ", Words(message), "\n"));
        return true;
      }
      const bool timer = message.kind == registry::ActorMessage::Kind::kTimer;
      JsonWriter json;
      json.BeginObject();
      json.Key("registry").Text(info.name);
      json.Key("key").Text(key);
      json.Key("id").Unsigned(message.id.value());
      json.Key(timer ? "timer" : "sender").Text(message.source);
      json.Key("method").Text(message.method);
      json.Key("request").Value(ShownValue(message.request));
      json.Key("due_unix_us").Number(message.due.micros());
      json.Key("token").Unsigned(message.token.value());
      json.Key("failures").Unsigned(message.failures);
      json.Key("interruptions").Number(message.crashes());
      json.Key("error").Value(ShownValue(message.error));
      json.EndObject();
      Print(json.Take() + "\n");
      return true;
    };
    state.messages().ForEachAfter(info.created, {}, print);
  }
}

void RunPrinter::Sessions(const Stop& stop) const {
  registry::Sessions asked;
  for (bool more = true; more;) {
    const registry::ReadReply page = stop.node.state().Read(asked);
    for (const registry::SessionInfo& session : page.sessions) {
      asked.after = session.session;
      if (json_) {
        JsonWriter json;
        json.BeginObject();
        json.Key("session").Unsigned(session.session.value());
        json.Key("ttl_us").Number(session.ttl.value());
        json.Key("names").Unsigned(session.registrations);
        json.EndObject();
        Print(json.Take() + "\n");
      } else {
        Print(absl::StrCat(session.session.value(), ":  ",
                           session.ttl == raft::Duration(0)
                               ? std::string("permanent")
                               : "lease of " + Milliseconds(session.ttl),
                           ", ", Grouped(session.registrations), " names\n"));
      }
    }
    more = page.more;
  }
}

void RunPrinter::Log(const Stop& stop) const {
  const raft::Raft& raft = stop.node.raft();
  const uint64_t last = raft.last_index().value();
  const uint64_t first = std::max(raft.evicted().value() + 1,
                                  last - std::min(last, kLogShown) + 1);
  for (uint64_t index = first; index <= last; ++index) {
    const raft::Entry& entry = raft.entry(raft::Index(index));
    if (json_) {
      JsonWriter json;
      json.BeginObject();
      json.Key("entry").Unsigned(index);
      json.Key("term").Unsigned(entry.term.value());
      json.Key("committed").Bool(index <= raft.commit().value());
      json.Key("text").Text(Words(entry, stop.turn.founding));
      json.EndObject();
      Print(json.Take() + "\n");
    } else {
      Print(absl::StrCat(
          "term ", entry.term.value(),
          index <= raft.commit().value() ? "  committed  " : "             ",
          Words(entry, stop.turn.founding), "\n"));
    }
  }
}

absl::Status RunPrinter::State(const std::string& what,
                               const Stop& stop) const {
  if (!json_) {
    Print(absl::StrCat("at ", At(stop.turn.at), " (", ToString(stop.turn.place),
                       "):\n"));
  }
  if (!stop.turn.unknown.empty()) {
    std::fprintf(stderr, "warning: %s\n", stop.turn.unknown.c_str());
  }
  if (what.empty() || what == "members") {
    Members(stop);
  } else if (what == "names" || what.starts_with("names=")) {
    Names(what.size() > 6 ? what.substr(6) : "", stop);
  } else if (what == "records" || what.starts_with("records=")) {
    Records(what.size() > 8 ? what.substr(8) : "", stop);
  } else if (what == "messages" || what.starts_with("messages=")) {
    Messages(what.size() > 9 ? what.substr(9) : "", stop);
  } else if (what == "sessions") {
    Sessions(stop);
  } else if (what == "log") {
    Log(stop);
  } else {
    return absl::InvalidArgumentError(absl::StrCat(
        "there is no state '", what,
        "'; there are: members, names[=REGISTRY/KEY*], "
        "records[=REGISTRY/KEY*], messages[=REGISTRY/KEY*], sessions, log"));
  }
  return absl::OkStatus();
}

}  // namespace raregistry::tools
