#include "tools/ctl/past/discarded_messages.h"

#include <algorithm>
#include <span>

#include "absl/strings/str_cat.h"
#include "tools/ctl/import/message_import.h"
#include "tools/ctl/past/past_operation.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::ActorMessage;

constexpr char kOperatorProgram[] = "registryctl";

std::map<std::string, size_t> CountByProgram(
    const DiscardedMessages::ByKey& by_key) {
  std::map<std::string, size_t> counts;
  for (const auto& [key, of_key] : by_key) {
    for (const auto& [id, one] : of_key) ++counts[one.program];
  }
  return counts;
}

std::string CountByProgramLine(const std::string& program, size_t count) {
  return absl::StrCat(
      "  ", count, " by ",
      program.empty()
          ? "HTTP clients, or other sessions without a name (--program='')"
          : program);
}

}  // namespace

DiscardedMessages::DiscardedMessages(
    Invocation* ctl, PastSource* source,
    std::function<bool(const std::string&)> wants_key)
    : ctl_(*ctl),
      source_(*source),
      wants_key_(std::move(wants_key)),
      writer_(ctl, "discards",
              "only the discards of this program (default: registryctl)"),
      until_(ctl, "only discards up to this time, age or revision") {
  ctl->flags().Switch("all-programs", &all_programs_,
                      "the discards of every program, including the messages "
                      "that applications canceled on purpose");
}

std::optional<int> DiscardedMessages::CheckFlags(bool messages) const {
  if (!messages && (all_programs_ || writer_.given() || until_.given())) {
    return ctl_.Usage(
        "--program, --all-programs, --machine, --account and --until need "
        "--messages; to select records by their writer, use `past keys`");
  }
  if (all_programs_ && writer_.program().has_value()) {
    return ctl_.Usage("pass only one of --program and --all-programs");
  }
  return std::nullopt;
}

std::optional<int> DiscardedMessages::Collect() {
  if (until_.given()) {
    const absl::StatusOr<registry::Revision> last = until_.In(&source_);
    if (!last.ok()) return source_.Fail(last.status());
    if (*last < source_.revision()) {
      return ctl_.Usage("--until precedes the first revision to read");
    }
    last_ = *last;
  }
  // Entries after --until may import a message, or set a timer again.
  const auto end = source_.Newest(/*strict=*/true);
  if (!end.ok()) return source_.Fail(end.status());
  if (until_.is_revision() && last_ > *end) {
    return source_.Fail(absl::OutOfRangeError(
        absl::StrCat("--until is after the newest revision, ", end->value(),
                     "; write a time with a colon, such as 14:30")));
  }
  if (auto code = source_.Advance(
          *end, {std::bind_front(&DiscardedMessages::Before, this),
                 std::bind_front(&DiscardedMessages::After, this)})) {
    return code;
  }
  return type_existed_ ? std::nullopt : source_.RequireRegistry(type());
}

void DiscardedMessages::SayCounts() const {
  for (const auto& [program, count] : CountByProgram(selected_)) {
    source_.Say(CountByProgramLine(program, count));
  }
  const std::map<std::string, size_t> omitted = CountByProgram(omitted_);
  if (omitted.empty()) return;
  size_t total = 0;
  for (const auto& [program, count] : omitted) total += count;
  source_.Say(absl::StrCat("discarded or canceled, but not exported: ", total));
  bool of_others = false;
  for (const auto& [program, count] : omitted) {
    const bool filtered = WantsProgram(program);
    of_others |= !filtered;
    source_.Say(CountByProgramLine(program, count) +
                (filtered ? ", which the filters exclude" : ""));
  }
  if (!of_others) return;
  source_.Say(
      "applications cancel messages on purpose; to export the messages of "
      "other programs anyway, pass --program=NAME or --all-programs");
}

bool DiscardedMessages::WantsProgram(const std::string& program) const {
  return all_programs_ ||
         IsProgram(program, writer_.program().value_or(kOperatorProgram));
}

const ActorMessage* DiscardedMessages::Find(
    const registry::MessagePlace& place) const {
  const registry::StateMachine& state = source_.state();
  return state.messages().Find(state.TypeOf(type()), place.key, place.id);
}

void DiscardedMessages::Before(const raft::Entry& entry) {
  named_.clear();
  command_ = CommandThatMentions(entry, type(), source_.state());
  if (!command_.has_value()) return;
  const auto* resolve =
      std::get_if<registry::ResolveMessages>(&command_->operation);
  if (resolve == nullptr || resolve->registry != type()) return;
  for (const registry::MessagePlace& place : resolve->messages) {
    const ActorMessage* found = Find(place);
    if (found != nullptr && wants_key_(place.key)) {
      named_.emplace_back(place, *found);
    }
  }
}

void DiscardedMessages::After(const raft::Entry& entry,
                              const registry::CommandReply& reply) {
  if (!command_.has_value() || reply.error != registry::Error::kOk ||
      source_.state().not_executed() != registry::NotExecuted::kNo) {
    return;
  }
  const auto* resolve =
      std::get_if<registry::ResolveMessages>(&command_->operation);
  if (resolve != nullptr && resolve->registry == type() && resolve->discard) {
    OnDiscard(*resolve, entry.index);
  }
  const registry::SaveRecord* save = SaveIn(*command_);
  if (save != nullptr && save->registry == type()) OnSave(*save);
  const auto* batch =
      std::get_if<registry::ImportMessages>(&command_->operation);
  if (batch == nullptr || batch->registry != type()) return;
  // An earlier attempt may have stored the beginning of the batch.
  for (const auto& one : std::span(batch->messages).last(reply.removed)) {
    OnImported(one);
  }
}

void DiscardedMessages::OnDiscard(const registry::ResolveMessages& resolve,
                                  registry::Revision revision) {
  type_existed_ = true;
  const registry::StateMachine& state = source_.state();
  const std::string& full_name = ProgramOf(state, command_->session).program;
  const std::string program = full_name.ends_with(']')
                                  ? full_name.substr(0, full_name.rfind('['))
                                  : full_name;
  const bool selected = WantsProgram(full_name) && revision <= last_ &&
                        writer_.Matches(state, command_->session, command_->by);
  // A cancellation counts even if it comes too late. Otherwise:
  //   an operator discards a charge by mistake
  //   the application cancels the charge, and is told that it is gone
  //   the operator imports the charge, and it runs
  if (!selected && program != kOperatorProgram) {
    for (const auto& [key, id] : resolve.messages) {
      if (!selected_.contains(key)) continue;
      auto found = selected_[key].extract(id);
      if (found.empty()) continue;
      found.mapped().program = program;
      omitted_[key].insert(std::move(found));
    }
  }
  const bool after_import = std::ranges::any_of(
      state.Read(registry::Metadata{type()}).keys, [](const std::string& key) {
        return key.starts_with(kImportProgressPrefix);
      });
  for (auto& [place, message] : named_) {
    if (Find(place) != nullptr) continue;
    (selected ? selected_ : omitted_)[place.key][place.id] = {
        std::move(message), program,
        after_import ? revision : registry::Revision()};
  }
}

void DiscardedMessages::OnSave(const registry::SaveRecord& save) {
  using Kind = registry::OutgoingMessage::Kind;
  for (ByKey* by_key : {&selected_, &omitted_}) {
    const auto of_key = by_key->find(save.key);
    if (of_key == by_key->end()) continue;
    for (const registry::OutgoingMessage& out : save.messages.outgoing) {
      if (out.kind == Kind::kSend) continue;
      std::erase_if(of_key->second, [&out](const auto& entry) {
        const ActorMessage& one = entry.second.message;
        return one.kind == ActorMessage::Kind::kTimer &&
               (out.kind == Kind::kCancelTimers || one.source == out.timer);
      });
    }
  }
}

// Of two equal messages, the selected message counts as imported, so that a
// repeated export never runs it twice.
void DiscardedMessages::OnImported(const registry::ImportedMessage& copy) {
  const auto is_original = [&copy](const auto& entry) {
    const ActorMessage& one = entry.second.message;
    if (one.kind != copy.kind) return false;
    return one.kind == ActorMessage::Kind::kTimer
               ? one.source == copy.source
               : one.sent == copy.sent && one.method == copy.method &&
                     one.request == copy.request;
  };
  type_existed_ = true;
  for (ByKey* by_key : {&selected_, &omitted_}) {
    const auto of_key = by_key->find(copy.key);
    if (of_key == by_key->end()) continue;
    const auto found = std::ranges::find_if(of_key->second, is_original);
    if (found == of_key->second.end()) continue;
    of_key->second.erase(found);
    return;
  }
}

}  // namespace raregistry::tools::registryctl
