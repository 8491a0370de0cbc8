// Any configuration file is read or refused with a reason. What `registryd
// --check` prints of a valid file must read back as the same configuration.
#include <sys/mman.h>
#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "net/config/config_file.h"
#include "net/config/settings.h"
#include "raft/base/check.h"

namespace raregistry::net {
namespace {

absl::StatusOr<std::string> EffectiveText(std::string_view text) {
  static const int kFile = memfd_create("registryd.conf", MFD_CLOEXEC);
  CHECK_EQ(ftruncate(kFile, 0), 0);
  CHECK_EQ(pwrite(kFile, text.data(), text.size(), 0), std::ssize(text));
  RegistrydConfig config;
  Flags flags;
  DeclareKeys(&config, &flags);
  absl::Status status =
      ReadConfigFile("/proc/self/fd/" + std::to_string(kFile), flags).status();
  if (status.ok()) {
    status = Validate(config);
  }
  if (!status.ok()) {
    CHECK(!status.message().empty());
    return status;
  }
  return EffectiveConfig(config);
}

}  // namespace
}  // namespace raregistry::net

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using raregistry::net::EffectiveText;
  const auto printed = EffectiveText(std::string(data, data + size));
  if (printed.ok()) {
    const auto again = EffectiveText(*printed);
    CHECK_EQ(again.ok() ? *again : again.status().ToString(), *printed);
  }
  return 0;
}
