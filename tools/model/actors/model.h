// The transitions of the model. README.md explains the options and the rules.
#ifndef RAREGISTRY_TOOLS_MODEL_ACTORS_MODEL_H_
#define RAREGISTRY_TOOLS_MODEL_ACTORS_MODEL_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/model/actors/state.h"

namespace raregistry::actor_model {

enum Rule {
  kFence,
  kLoad,
  kCommit,
  kDirty,
  kConfirm,
  kClosed,
  kReceipt,
  kOlder,
  kOpen,
  kSession,
  kDistinct,
  kRollback,
  kUnknown,
  kOnce,
  kUndo,
  kFailure,
  kDoubt,
  kFree,
  kOrder,
  kRound,
  kNoRule
};
inline constexpr std::string_view kRuleNames[kNoRule] = {
    "fence", "load",    "commit",  "dirty",    "confirm",  "closed",  "receipt",
    "older", "open",    "session", "distinct", "rollback", "unknown", "once",
    "undo",  "failure", "doubt",   "free",     "order",    "round"};

struct Options {
  std::string calls[2] = {"WW", "R"};
  int slots = 1;  // per caller
  int batch = 2;
  int ends = 1;
  int throws = 1;
  int admin = 0;
  int dup = 1;
  Rule without = kNoRule;
};

struct Step {
  State next;
  // "$h" and "$s" stand for `subject` as a host or slot, and "$w" for `write`.
  const char* label;
  int subject;
  int write;
  const char* violation;  // or null
};

class Model {
 public:
  explicit Model(Options options);
  // The result is valid until the next call.
  const std::vector<Step>& Steps(const State& s);

 private:
  bool On(Rule rule) const { return options_.without != rule; }
  bool one_caller() const { return options_.slots == 2; }

  // model.cc: the checks and the cluster.
  void Emit(State n, const char* label, int subject = 0, int write = 0);
  static History Append(History history, int write);
  void CheckResponse(State& s, int slot);
  void CheckRecord(const State& s);
  bool NeedsReceipt(const Item& item) const;
  Outcome ApplySave(State& s, const Batch& batch, bool token_holds) const;
  void ClusterSteps(const State& s);

  // callers.cc: calls, and the unordered network of two callers.
  void Put(State& s, int call, int session) const;
  void Take(State& s, int call, int session) const;
  void Start(const State& s, int slot);
  void Finish(State& s, int slot) const;
  void Receive(const State& s, int slot);
  void SlotSteps(const State& s, int slot);
  void RefuseCopies(const State& s);

  // hosts.cc: activations.
  bool HasWrite(const Batch& batch) const;
  void Abandon(State& s, int h) const;
  void Deactivate(State& s, int h) const;
  void Run(const State& s, int h, uint8_t call, uint8_t session);
  void RunCopies(const State& s, int h, bool reads_only);
  void AnswerCopies(State& s, int h, int delivered) const;
  void HandleVerdict(const State& s, int h);
  void Advance(const State& s, int h);
  void HostSteps(const State& s, int h);

  // rounds.cc: the ordered connections of one caller with two slots.
  void Refuse(State& s, Round& round, int index) const;
  void RunAttempts(const State& s, int h);
  void AnswerAttempts(State& s, int h) const;
  static void EndRounds(State& s, int h);
  void Send(const State& s, int slot);
  void RoundSteps(const State& s);

  const Options options_;
  int write_of_[kCalls] = {};        // 0 for a read
  const char* violation_ = nullptr;  // of the step that Emit will add next
  std::vector<Step> steps_;
};

}  // namespace raregistry::actor_model

#endif  // RAREGISTRY_TOOLS_MODEL_ACTORS_MODEL_H_
