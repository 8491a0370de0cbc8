#include "registry/wire/wire_changes.h"

#include <algorithm>
#include <utility>

#include "registry/wire/wire_values.h"

namespace raregistry::registry {

void ToWire(const RegistrationChange& in, wire::RegistrationChange* out) {
  out->set_revision(in.revision.value());
  out->set_key(in.key);
  registry::ToWire(in.registration, out->mutable_registration());
  if (in.before) registry::ToWire(*in.before, out->mutable_before());
  out->set_gone(static_cast<uint32_t>(in.gone));
}
bool FromWire(wire::RegistrationChange* in, RegistrationChange* out) {
  out->revision = Revision(in->revision());
  out->key = std::move(*in->mutable_key());
  if (in->has_before() &&
      !registry::FromWire(in->mutable_before(), &out->before.emplace())) {
    return false;
  }
  out->gone = in->gone() <= static_cast<uint32_t>(Reason::kConnectionClosed)
                  ? static_cast<Reason>(in->gone())
                  : Reason::kUnknown;
  return registry::FromWire(in->mutable_registration(), &out->registration);
}

void ToWire(const HistoryPage& in, wire::HistoryPage* out) {
  out->set_slot(in.node.slot);
  out->set_incarnation(in.node.incarnation);
  out->set_begin(in.begin.value());
  out->set_begin_unix_ms(in.begin_unix_ms);
  for (const HistoryNote& note : in.notes) {
    wire::HistoryPage::Note* added = out->add_notes();
    added->set_cause(static_cast<uint32_t>(note.cause));
    added->set_unix_ms(note.unix_ms);
  }
}
bool FromWire(const wire::HistoryPage& in, ReadReply* out) {
  constexpr auto kUnknown = static_cast<uint32_t>(RemovalCause::kUnknown);
  out->history =
      HistoryPage{.node = {static_cast<uint8_t>(in.slot()), in.incarnation()},
                  .begin = Revision(in.begin()),
                  .begin_unix_ms = in.begin_unix_ms()};
  for (const wire::HistoryPage::Note& note : in.notes()) {
    out->history->notes.push_back(
        {static_cast<RemovalCause>(std::min(note.cause(), kUnknown)),
         note.unix_ms()});
  }
  return in.slot() <= UINT8_MAX &&
         out->history->notes.size() == out->changes.size();
}

}  // namespace raregistry::registry
