#include "sim/workloads/http/stream_reader.h"

#include "sim/workloads/http/response_fields.h"

namespace raregistry::sim {
namespace {

constexpr std::string_view kListId = "list";

// The value of the event's line that begins with `field`, or nullopt.
std::optional<std::string_view> LineOf(std::string_view event,
                                       std::string_view field) {
  while (!event.empty()) {
    const std::string_view line = event.substr(0, event.find('\n'));
    if (line.starts_with(field)) return line.substr(field.size());
    event.remove_prefix(std::min(line.size() + 1, event.size()));
  }
  return std::nullopt;
}

}  // namespace

const std::string& StreamReader::Reconnect() {
  unread_.clear();
  return last_id_;
}

bool StreamReader::IsCurrent() const {
  return !last_id_.empty() && last_id_ != kListId &&
         copy_ == history_->Now(registry_).contents;
}

std::string StreamReader::Read(std::string_view bytes) {
  unread_ += bytes;
  for (size_t end; (end = unread_.find("\n\n")) != std::string::npos;) {
    const std::string event = unread_.substr(0, end);
    unread_.erase(0, end + 2);
    std::string wrong = OnEvent(event);
    if (!wrong.empty()) return wrong.append(": ").append(event);
  }
  return "";
}

std::string StreamReader::OnEvent(std::string_view event) {
  const auto id = LineOf(event, "id: ");
  if (id.has_value()) last_id_ = *id;
  if (const auto data = LineOf(event, "data: ")) {
    std::string wrong = Apply(*data);
    if (!wrong.empty()) return wrong;
  }
  // An id with a + lies within a revision.
  if (!id.has_value() || id == kListId || id->find('+') != id->npos) return "";
  const registry::Revision revision(LeadingNumber(*id));
  return copy_ == history_->At(registry_, revision).contents
             ? ""
             : "the events differ from the state at their revision";
}

std::string StreamReader::Apply(std::string_view data) {
  const std::string what = TextField(data, "event");
  if (what == "reset") {
    ++counts_->resets;
    copy_.clear();
    return "";
  }
  if (what == "complete") {
    ++counts_->lists;
    return "";
  }
  if (what == "denied") return "the reader has the permission";
  const registry::Registration one = RegistrationIn(data);
  const registry::Place place{TextField(data, "key"), one.revision};
  const bool is_new = what == "registered";
  if (copy_.contains(place) == is_new) {
    return is_new ? "the registration is known" : "the registration is unknown";
  }
  ++counts_->changes;
  counts_->changes_within_lists += last_id_ == kListId && !is_new;
  if (what == "unregistered") {
    copy_.erase(place);
  } else {
    copy_[place] = one;
  }
  return "";
}

}  // namespace raregistry::sim
