// The files of the status page, which the build compiles into the node.
#ifndef RAREGISTRY_NET_HTTP_UI_ASSETS_H_
#define RAREGISTRY_NET_HTTP_UI_ASSETS_H_

#include <span>
#include <string_view>

namespace raregistry::net {

struct UiAsset {
  std::string_view name;
  std::string_view type;
  std::string_view body;
};

std::span<const UiAsset> UiAssets();

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_UI_ASSETS_H_
