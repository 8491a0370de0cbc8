// The workload `writer`. One program registers new names under permanent
// sessions, and reads their history. Copy this file to start a new workload.
//   writes_survive       no acknowledged write is lost, except by a recovery
//   history_is_complete  a page has every acknowledged write in its range
#include <algorithm>

#include "raft/base/digest.h"
#include "sim/clients/program_workload.h"
#include "sim/clients/request_program.h"

namespace raregistry::sim {
namespace {

class WriterWorkload : public ProgramWorkload {
 public:
  static constexpr char kRegistry[] = "written";

  WriterWorkload(WorkloadHost* host, const WorkloadSpec& spec, Process first)
      : host_(host),
        program_(host->Add(first, std::make_unique<RequestProgram>(
                                      host, first, raft::Duration(0),
                                      [this](Draws* draws) { Act(draws); }))) {
    if (!spec.Has("reader")) return;
    reader_ = host->Add(first + 1,
                        std::make_unique<RequestProgram>(
                            host, first + 1, raft::Duration(0),
                            [this](Draws*) {
                              if (reader_->idle() && !keys_.empty()) {
                                ReadHistory(reader_, keys_.rbegin()->first);
                              }
                            },
                            /*open_session=*/false));
  }

  bool HasNoFaults() const override { return true; }
  void OnRecovery() override {
    keys_.clear();
    recovered_at_ = host_->state().applied();
  }
  Finding Unsettled() override {
    for (const auto& [revision, key] : keys_) {
      host_->violations->Judged("writes_survive");
      const registry::Lookup lookup{kRegistry, key};
      if (!host_->state().Read(lookup).registrations.empty()) continue;
      host_->violations->Add(Violation::Kind::kSafety, "writes_survive",
                             "the acknowledged name " + key + " is lost");
      break;
    }
    return {};
  }
  void Count(Counters* counters) const override {
    AddCounter("writes_acknowledged", acknowledged_, counters);
  }

 private:
  void Act(Draws* draws) {
    if (!program_->idle()) return;
    if (keys_.empty()) {
      program_->Call(registry::Operation(registry::CreateRegistry{kRegistry}),
                     [](const auto&) {});
    }
    if (draws->Chance(120'000)) ReadHistory(program_, registry::Revision());
    const std::string key = std::to_string(++last_key_);
    program_->Call(registry::Operation(registry::Register{kRegistry, key}),
                   [this, key](const registry::CallResult& result) {
                     if (registry::ErrorOf(result) != registry::Error::kOk) {
                       return;
                     }
                     const auto& reply =
                         std::get<registry::CommandReply>(result);
                     ++acknowledged_;
                     // The response of a lost cluster can arrive after the
                     // recovery.
                     if (reply.revision > recovered_at_) {
                       keys_[reply.revision] = key;
                     }
                   });
  }

  void ReadHistory(RequestProgram* program, registry::Revision through) {
    program->Call(
        registry::ReadOperation(registry::Changes{
            .registry = kRegistry, .newest = 20, .through = through}),
        std::bind_front(&WriterWorkload::CheckHistory, this, through));
  }

  // Without `through`, the node chooses where the page ends.
  void CheckHistory(registry::Revision through,
                    const registry::CallResult& result) const {
    const auto* page = std::get_if<registry::ReadReply>(&result);
    if (page == nullptr || !page->history.has_value()) return;
    const registry::Revision after =
        page->more ? page->changes.back().revision : page->history->begin;
    bool correct = std::ranges::is_sorted(
        page->changes, std::greater(), &registry::RegistrationChange::revision);
    if (through == registry::Revision()) through = page->revision;
    for (auto write = keys_.upper_bound(after);
         write != keys_.end() && write->first <= through; ++write) {
      host_->violations->Judged("history_is_complete");
      correct &=
          std::ranges::count_if(page->changes, [&write](const auto& change) {
            return change.revision == write->first &&
                   change.key == write->second;
          }) == 1;
    }
    if (correct) return;
    host_->violations->Add(Violation::Kind::kSafety, "history_is_complete",
                           raft::Describe(*page));
  }

  WorkloadHost* const host_;
  RequestProgram* const program_;
  RequestProgram* reader_ = nullptr;
  uint64_t acknowledged_ = 0;
  uint64_t last_key_ = 0;
  registry::Revision recovered_at_;
  std::map<registry::Revision, std::string> keys_;  // Of acknowledged writes.
};

const bool kWriterWorkload = RegisterWorkload(
    "writer",
    {
        // The reader has no session, so it stays with a node that may lag.
        .options = {{.name = "reader", .drawn_apart = true}},
        .registries = {WriterWorkload::kRegistry},
        .processes = [](auto&, auto& spec) { return 1 + spec.Get("reader"); },
        .make = MakeWorkload<WriterWorkload>,
    });

}  // namespace
}  // namespace raregistry::sim
