// The state of one run of `registryctl import`. Start with
// registryctl_import.cc.
#ifndef RAREGISTRY_TOOLS_CTL_IMPORT_RUN_H_
#define RAREGISTRY_TOOLS_CTL_IMPORT_RUN_H_

#include <cstdio>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "net/client.h"
#include "tools/ctl/actor_entries.h"
#include "tools/ctl/import/import_file.h"
#include "tools/ctl/import/import_repeats.h"
#include "tools/ctl/import/import_stop.h"
#include "tools/ctl/import/import_window.h"
#include "tools/ctl/import/line_queue.h"
#include "tools/ctl/import/message_import.h"
#include "tools/ctl/import/temporary_file.h"
#include "tools/ctl/import_refusal.h"
#include "tools/ctl/progress.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {

// One import: reads the whole file, checks it against the registries that
// stand, reads it again and registers with many calls in flight. Neither the
// entries nor, as text, the refusals are kept: a million take no more memory
// than a thousand, but for a bit each. A third reading stores the messages.
class Import {
 public:
  Import(const Invocation& ctl, File file, bool integers,
         MessageImport::Mode mode)
      : ctl_(ctl),
        file_(std::move(file)),
        begin_(ftello(file_.get())),
        integers_(integers),
        mode_(mode),
        client_(&loop_, Options(ctl)) {}

  // The exit code.
  int Run(const std::string& create_kind);

 private:
  using Line = NumberedLine;
  static constexpr size_t kShownMax = 20;  // refused lines, as text
  static constexpr raft::Duration kTimeout = raft::Millis(30'000);
  static constexpr raft::Duration kTurnMax = raft::Millis(100);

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
  // Without `timeout`, the call lasts as long as its transfer advances.
  registry::CallResult Call(
      registry::CallBody body,
      std::optional<raft::Duration> timeout = std::nullopt);
  absl::Status ReadAll();
  std::optional<int> LearnKinds(const std::string& create_kind);
  std::optional<int> CheckRepeats();
  int RefuseTwoValues(size_t line, size_t again);
  std::optional<int> CreateMissing();
  bool WasSuspended(const PendingLine& line) const;
  void RegisterAll();
  absl::Status ReadToDo(Line* line);
  void ReadAhead(size_t lines);
  bool MayStart() const;
  void StartBatch();
  bool IsUnique(const Line& line) const {
    return kinds_.at(line.entry.registry) == registry::RegistryKind::kUnique;
  }
  void Begin(PendingLine* line, raft::Time now);
  void Register(PendingLine* line);
  void OnRegistered(PendingLine* line, const registry::CallResult& result);
  // Counts a name that has its value already: by this run, if its first answer
  // was lost.
  void CountThere(const registry::Registration& there);
  void Done(PendingLine* line) {
    ++done_;
    lines_.Release(line);
  }
  void EndEmptySession();
  bool force() const { return mode_ == MessageImport::Mode::kForce; }
  size_t names_and_records() const {
    return entries_ - kind_lines_ - messages_.total();
  }

  // import_messages.cc
  MessageImport::Cluster ClusterForMessages();
  void NoteMessage(const Line& line);
  std::optional<int> CheckMessages();
  void StoreMessages();

  // import_output.cc
  void ShowProgress(bool last);
  void PrintMessagesAsText() const;
  void PrintAsJson() const;
  void PrintAsText() const;

  const Invocation& ctl_;
  const File file_;
  const off_t begin_;
  const bool integers_;
  const MessageImport::Mode mode_;
  net::EventLoop loop_;
  net::AsyncClient client_;
  Progress progress_;
  MessageImport messages_{ClusterForMessages()};

  // Of the first reading.
  size_t entries_ = 0;
  bool has_names_ = false;
  bool has_records_ = false;
  size_t kind_lines_ = 0;                  // that name a registry's kind
  std::vector<Line> first_;                // of each registry, and of each kind
  std::map<std::string, size_t> numbers_;  // of registries with names
  Repeats repeats_;
  ImportWindow window_{ctl_.timeout(kTimeout)};

  RegistryKinds kinds_;
  std::vector<std::string> missing_;  // registries to be created
  std::vector<bool> repeated_;        // by entry
  size_t todo_ = 0;                   // entries to register

  // Of the second reading.
  std::optional<ImportReader> reader_;
  LineQueue lines_;
  ImportStop stop_;
  raft::Time previous_turn_;  // when it began
  size_t read_ = 0;           // entries
  absl::Status changed_;      // it is no longer what was checked
  size_t next_ = 0;           // of todo_
  size_t done_ = 0;
  size_t registered_ = 0;
  size_t saved_ = 0;    // records
  size_t skipped_ = 0;  // activations and host entries
  size_t already_there_ = 0;
  bool unknown_ = false;  // outcome_unknown, for any line
  size_t refused_ = 0;
  bool refused_record_ = false;
  registry::Error message_error_ = registry::Error::kOk;
  std::vector<Refusal> refusals_;  // as text, only those to show
  raft::Time started_;
  bool ended_ = false;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_IMPORT_RUN_H_
