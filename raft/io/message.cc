#include "raft/io/message.h"

namespace raregistry::raft {

Term TermOf(const Message& message) {
  return std::visit([](const auto& m) { return m.term; }, message);
}

RAREGISTRY_DEFINE_VARIANT(Message);

}  // namespace raregistry::raft
