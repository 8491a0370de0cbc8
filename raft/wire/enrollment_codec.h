// Converts the enrollment fields of a hello, for codec.cc.
#ifndef RAREGISTRY_RAFT_WIRE_ENROLLMENT_CODEC_H_
#define RAREGISTRY_RAFT_WIRE_ENROLLMENT_CODEC_H_

#include "raft/wire/codec.h"
#include "raregistry/raft/wire/raft.pb.h"

namespace raregistry::raft {

void EnrollmentToWire(const Hello& hello, wire::Hello* w);
// Returns false if the request is malformed.
bool EnrollmentFromWire(const wire::Hello& w, Hello* hello);

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_WIRE_ENROLLMENT_CODEC_H_
