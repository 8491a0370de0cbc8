// Counts the work and the heap of single-threaded code. Only objects that are
// compiled with -fsanitize-coverage=trace-pc add blocks.
#ifndef RAREGISTRY_TOOLS_COST_METER_H_
#define RAREGISTRY_TOOLS_COST_METER_H_

#include <cstdint>

namespace raregistry::cost {

// Of one node or program. It must outlive the memory that is charged to it.
struct Account {
  int64_t blocks = 0;
  int64_t allocated = 0;  // bytes, ever
  int64_t live = 0;  // bytes; they stay charged here wherever they are freed
  int64_t peak = 0;  // of `live`

  // Copies and Protobuf run in libraries without counters, but mostly write to
  // new memory. A million of these units take one to two milliseconds.
  int64_t work() const { return blocks + allocated / 4; }
};

// Returns an account that is never freed.
Account* NewAccount();

// Charges an account, or nobody, for as long as it is the innermost scope.
class Scope {
 public:
  explicit Scope(Account* account);
  Scope(const Scope&) = delete;
  Scope& operator=(const Scope&) = delete;
  ~Scope();

 private:
  Account* outer_;
};

}  // namespace raregistry::cost

#endif  // RAREGISTRY_TOOLS_COST_METER_H_
