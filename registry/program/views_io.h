// The effects that Views and Monitors pass to Program.
#ifndef RAREGISTRY_REGISTRY_PROGRAM_VIEWS_IO_H_
#define RAREGISTRY_REGISTRY_PROGRAM_VIEWS_IO_H_

#include <variant>
#include <vector>

#include "registry/program/program_io.h"

namespace raregistry::registry {

// Asks whether the registry has the kind that the view expects. The request
// follows this program's earlier operations on names. Pass the result to
// OnKind.
struct AskForKind {
  ViewId view;
  AskAboutName ask;  // without its number
};
// Asks for the view's next changes or page. Pass the result to OnAnswer.
struct ViewRequest {
  ViewId view;
  ReadRequest request;
  bool retry = false;  // the last request has failed
};
// The view has ended. If it has a request in flight, cancel that request.
struct CancelViewRequest {
  ViewId view;
};
using ViewsEffect =
    std::variant<AskForKind, ViewRequest, CancelViewRequest, ViewResponse,
                 RegistrationGone, ViewHindered, ViewOver>;
using ViewsEffects = std::vector<ViewsEffect>;

// A member refuses such a request immediately, and would do so again:
//   an account loses its permission; the view retries as fast as the network
//   allows, and its old copy counts as current, because a member responds
inline bool EndsView(Error error) {
  return error == Error::kInvalid || error == Error::kTooLarge ||
         error == Error::kPermissionDenied;
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROGRAM_VIEWS_IO_H_
