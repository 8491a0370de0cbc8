// ChangeLog stores changes of registrations one after another in a byte buffer.
// Every member records every change, watched or not, so a change costs only one
// copy of its key and value and no allocation of its own.
#ifndef RAREGISTRY_REGISTRY_STATE_CHANGE_LOG_H_
#define RAREGISTRY_REGISTRY_STATE_CHANGE_LOG_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "registry/protocol/command.h"
#include "registry/state/record.h"

namespace raregistry::registry {

// A RegistrationChange that does not own its strings. They point into the
// ChangeLog or into the state.
struct ChangeView {
  Revision registry;  // the one that created the registry
  Revision revision;
  std::string_view key;
  RegistrationView registration;
  std::optional<ValueView> before;
  Reason gone = Reason::kNone;
  // Other changes of this revision may arrive later and sort before it
  // (History).
  bool early = false;

  RegistrationChange ToChange() const;
  // The size that counts toward the limits of a response and of the history.
  size_t size() const;
};

// The identity of a session that has ended, for the changes that it made.
struct EndedIdentity {
  SessionId session;
  Revision ended;
  ProgramIdentity identity;
};

// The end of a session that held names.
struct SessionDeparture {
  SessionId session;
  Revision revision;
  RemovalCause cause = RemovalCause::kNone;
  uint64_t names = 0;
  ProgramIdentity identity;
};

// The removals of an ended session or process are told as they are freed. Until
// then, they hold back the later changes of each registry that they concern.
struct ChangeHold {
  Revision registry;
  Revision revision;
  bool released = false;  // all of these removals have been told
};

struct RegistryDrop {
  std::string name;
  Revision registry;
  Revision revision;
};

// `by_holder` tells whether a session was ended by its own client.
RemovalCause RemovalCauseOf(Reason reason, bool by_holder);

// A copy is independent of the original.
class ChangeLog {
 public:
  void Add(const ChangeView& change);
  void RemoveFirst();  // requires !empty()
  void Clear();        // keeps the memory of an ordinary turn

  bool empty() const { return count_ == 0; }
  uint64_t count() const { return count_; }
  ChangeView first() const { return At(begin_); }  // requires !empty()
  // The revision of the newest change. Requires that a change was added.
  Revision last() const { return last_; }
  // Whether the revisions never fall, and no change is early.
  bool in_order() const { return in_order_; }
  void Reserve(size_t bytes) { bytes_.reserve(bytes); }
  // The changes lie between these two offsets, and each takes its size().
  size_t begin() const { return begin_; }
  size_t bytes() const { return bytes_.size(); }
  ChangeView At(size_t at) const;

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(bytes_, begin_, count_, last_, in_order_);
  }

  // Calls f(const ChangeView&) for each in order, until f returns false; then
  // it returns false as well.
  template <typename F>
  bool ForEach(F&& f) const {
    for (size_t at = begin_; at < bytes_.size(); at += BytesAt(at)) {
      if (!f(At(at))) return false;
    }
    return true;
  }

 private:
  size_t BytesAt(size_t at) const;

  std::string bytes_;
  size_t begin_ = 0;  // the bytes before this offset were removed
  uint64_t count_ = 0;
  Revision last_;
  bool in_order_ = true;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_CHANGE_LOG_H_
