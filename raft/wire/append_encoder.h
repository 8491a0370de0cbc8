// The hand-written encoder of AppendRequest.
#ifndef RAREGISTRY_RAFT_WIRE_APPEND_ENCODER_H_
#define RAREGISTRY_RAFT_WIRE_APPEND_ENCODER_H_

#include <string>

#include "raft/io/message.h"

namespace raregistry::raft {

// Appends the payload of a kPeer frame.
void EncodeAppend(const AppendRequest& m, std::string* out);

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_WIRE_APPEND_ENCODER_H_
