// The recording ID that stands for the contents of a node's flight recorder.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_LIVE_RECORDING_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_LIVE_RECORDING_H_

namespace raregistry::registry {

// A FetchRequest that opens this ID makes the node capture a new recording
// without saving it yet; see docs/internals/protocol.md.
inline constexpr char kLiveRecording[] = "live";

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_LIVE_RECORDING_H_
