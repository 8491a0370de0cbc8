#include "registry/top/figures_text.h"

#include "absl/strings/str_cat.h"

namespace raregistry::registry {

std::string TopTimeText(uint64_t micros) {
  if (micros < 1'000) return absl::StrCat(micros, "us");
  if (micros < 5'000'000) return absl::StrCat(micros / 1'000, "ms");
  const uint64_t seconds = micros / 1'000'000;
  const uint64_t hours = seconds / 3'600;
  if (seconds < 120) return absl::StrCat(seconds, "s");
  if (hours < 2) return absl::StrCat(seconds / 60, "m");
  return hours < 48 ? absl::StrCat(hours, "h") : absl::StrCat(hours / 24, "d");
}

std::string TopSizeText(uint64_t bytes) {
  if (bytes < 10 << 10) return absl::StrCat(bytes, "B");
  if (bytes < 10 << 20) return absl::StrCat(bytes >> 10, "KiB");
  return absl::StrCat(bytes >> 20, "MiB");
}

}  // namespace raregistry::registry
