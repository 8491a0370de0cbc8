// How the parts of operations are written in scenarios.
#ifndef RAREGISTRY_SIM_SCENARIO_OPERATION_FORMS_H_
#define RAREGISTRY_SIM_SCENARIO_OPERATION_FORMS_H_

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include "registry/protocol/protocol.h"
#include "sim/scenario/colon_form.h"
#include "sim/scenario/field_text.h"
#include "sim/scenario/time_text.h"

namespace raregistry::sim {

template <>
struct WordForm<registry::Error> {
  static constexpr bool kShown = false;
  static std::string Write(registry::Error error) {
    return std::string(ToString(error));
  }
  static bool Read(std::string_view text, registry::Error* error) {
    const std::optional<registry::Error> read = registry::ErrorFromString(text);
    if (read.has_value()) *error = *read;
    return read.has_value();
  }
  static std::string Wants() {
    return "ok or an error code, such as already_registered or unavailable";
  }
};

template <>
struct WordForm<raft::NodeId> {
  static constexpr bool kShown = false;
  static std::string Write(raft::NodeId id) { return ToString(id); }
  static bool Read(std::string_view text, raft::NodeId* id) {
    if (text == ToString(raft::kNobody)) return *id = raft::kNobody, true;
    const size_t dot = std::min(text.find('.'), text.size());
    *id = {.incarnation = 1};
    return text.starts_with('n') &&
           field_text_internal::ReadWord(text.substr(1, dot - 1), &id->slot) &&
           id->valid() &&
           (dot == text.size() || field_text_internal::ReadWord(
                                      text.substr(dot + 1), &id->incarnation));
  }
  static std::string Wants() { return "a node (n1, n1.2) or nobody"; }
};

// "7:3": the client of session 7 has the answers to everything below 3.
template <>
struct WordForm<registry::Grant> {
  static constexpr bool kShown = false;
  static std::string Write(const registry::Grant& grant) {
    return ToString(grant);
  }
  static bool Read(std::string_view text, registry::Grant* grant) {
    const std::optional<registry::Grant> parsed = registry::ParseGrant(text);
    if (parsed.has_value()) *grant = *parsed;
    return parsed.has_value();
  }
  static std::string Wants() { return "a right, as read:* or write:unique:a"; }
};

template <>
struct WordForm<registry::Acknowledgement> {
  static constexpr bool kShown = false;
  static std::string Write(const registry::Acknowledgement& one) {
    return field_text_internal::WriteWord(one.session) + ":" +
           field_text_internal::WriteWord(one.below);
  }
  static bool Read(std::string_view text, registry::Acknowledgement* one) {
    const size_t colon = text.find(':');
    return colon != std::string_view::npos &&
           field_text_internal::ReadWord(text.substr(0, colon),
                                         &one->session) &&
           field_text_internal::ReadWord(text.substr(colon + 1), &one->below);
  }
  static std::string Wants() { return "a session and a sequence (7:3)"; }
};

// "n4:voter", "n4:learner", "n4:none"; "n4:promote", "n4:promote:n2": a learner
// that will vote, in the place of n2. Where it is reached the world knows.
template <>
struct WordForm<raft::MemberChange> {
  static constexpr bool kShown = false;
  static std::string Write(const raft::MemberChange& change) {
    std::string text = ToString(change.node) + ":";
    text += change.promote ? "promote" : std::string(ToString(change.to));
    if (change.replaces.valid()) text += ":" + ToString(change.replaces);
    return text;
  }
  static bool Read(std::string_view text, raft::MemberChange* change) {
    const size_t colon = text.find(':');
    if (colon == std::string_view::npos) return false;
    std::string_view to = text.substr(colon + 1);
    *change = {};
    if (const size_t more = to.find(':'); more != std::string_view::npos) {
      if (!field_text_internal::ReadWord(to.substr(more + 1),
                                         &change->replaces)) {
        return false;
      }
      to = to.substr(0, more);
    }
    change->promote = to == "promote";
    if (to == "learner" || change->promote) {
      change->to = raft::Standing::kLearner;
    } else if (to == "voter") {
      change->to = raft::Standing::kVoter;
    } else if (to != "none") {
      return false;
    }
    return field_text_internal::ReadWord(text.substr(0, colon),
                                         &change->node) &&
           change->node.valid();
  }
  static std::string Wants() {
    return "changes of members (n4:voter, n4:promote:n2, n2:none)";
  }
};

template <>
struct WordForm<raft::Duration> {
  static constexpr bool kShown = false;
  static std::string Write(raft::Duration time) {
    return TimeText(time.value());
  }
  static bool Read(std::string_view text, raft::Duration* time) {
    int64_t microseconds = 0;
    if (!ReadTime(text, &microseconds)) return false;
    *time = raft::Duration(microseconds);
    return true;
  }
  static std::string Wants() { return kTimeForms; }
};

// An enum without names is written as its number.
template <typename E>
struct NumberForm {
  static constexpr bool kShown = false;
  static std::string Write(E value) {
    return std::to_string(static_cast<int>(value));
  }
  static bool Read(std::string_view text, E* value) {
    std::underlying_type_t<E> number = 0;
    const bool valid = field_text_internal::ReadWord(text, &number);
    *value = static_cast<E>(number);
    return valid;
  }
  static std::string Wants() { return "a number"; }
};
template <>
struct WordForm<registry::Allowance> : NumberForm<registry::Allowance> {};
template <>
struct WordForm<registry::DueActors::Threads>
    : NumberForm<registry::DueActors::Threads> {};
template <>
struct WordForm<registry::ClusterTime> {
  static constexpr bool kShown = false;
  static std::string Write(registry::ClusterTime time) {
    return std::to_string(time.micros());
  }
  static bool Read(std::string_view text, registry::ClusterTime* time) {
    int64_t us = 0;
    const bool valid = field_text_internal::ReadWord(text, &us);
    *time = registry::ClusterTime(us);
    return valid;
  }
  static std::string Wants() { return "microseconds since the Unix epoch"; }
};

template <>
struct WordForm<registry::SavedCall> : ColonForm<registry::SavedCall> {};
template <>
struct WordForm<registry::OutgoingMessage>
    : ColonForm<registry::OutgoingMessage> {};
template <>
struct WordForm<registry::FailedMessage> : ColonForm<registry::FailedMessage> {
};
template <>
struct WordForm<registry::MessagePlace> : ColonForm<registry::MessagePlace> {};
template <>
struct WordForm<registry::ImportedMessage>
    : ColonForm<registry::ImportedMessage> {};
template <>
struct WordForm<registry::CountHeld::Name>
    : ColonForm<registry::CountHeld::Name> {};
template <>
struct WordForm<registry::TakeMessages::Actor>
    : ColonForm<registry::TakeMessages::Actor> {};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_OPERATION_FORMS_H_
