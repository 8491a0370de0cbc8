#include "sim/checkers/logged_entries.h"

#include <variant>

#include "raft/base/check.h"
#include "sim/checkers/log/checker_text.h"

namespace raregistry::sim {

void LoggedEntries::Add(const raft::Entry& entry) {
  entries_.try_emplace({entry.index.value(), entry.term.value()}, entry);
}

void LoggedEntries::OnBoot(const raft::Raft& raft) {
  for (raft::Index i = raft.evicted() + 1; i <= raft.last_index(); ++i) {
    Add(raft.entry(i));
  }
}

std::string LoggedEntries::OnStep(const raft::Raft& raft,
                                  const registry::Event& event,
                                  const registry::Effects& effects) {
  for (const registry::Effect& effect : effects) {
    if (const auto* persist = std::get_if<raft::Persist>(&effect)) {
      for (const raft::Entry& entry : persist->entries) Add(entry);
    }
  }
  const auto* read = std::get_if<raft::EntriesRead>(&event);
  if (read == nullptr || read->piece == nullptr ||
      read->asked.term != raft.term() ||
      read->asked.after.index < raft.base().index) {
    return "";
  }
  raft::Index index = read->asked.after.index;
  for (const raft::Entry& entry : *read->piece) {
    if (++index > raft.last_index() || entry != At(raft, index)) {
      return "reads back another entry than it has at index " + Text(index);
    }
  }
  return "";
}

const raft::Entry& LoggedEntries::At(const raft::Raft& raft,
                                     raft::Index index) const {
  if (index > raft.evicted()) return raft.entry(index);
  const auto found = entries_.find({index.value(), raft.TermAt(index).value()});
  CHECK(found != entries_.end());
  return found->second;
}

}  // namespace raregistry::sim
