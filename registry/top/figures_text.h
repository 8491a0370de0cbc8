// Short texts for the figures in the warnings and tables of `top`.
#ifndef RAREGISTRY_REGISTRY_TOP_FIGURES_TEXT_H_
#define RAREGISTRY_REGISTRY_TOP_FIGURES_TEXT_H_

#include <cstdint>
#include <string>

namespace raregistry::registry {

std::string TopTimeText(uint64_t micros);
std::string TopSizeText(uint64_t bytes);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_FIGURES_TEXT_H_
