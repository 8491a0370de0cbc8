#include "raft/base/crc32c.h"

#include <array>
#include <cstring>

#if defined(__aarch64__)
#include <arm_acle.h>
#include <sys/auxv.h>
#endif

namespace raregistry::raft {
namespace {

constexpr std::array<uint32_t, 256> MakeTable() {
  constexpr uint32_t kReflectedPolynomial = 0x82f63b78;
  std::array<uint32_t, 256> table{};
  for (uint32_t i = 0; i < 256; ++i) {
    uint32_t crc = i;
    for (int bit = 0; bit < 8; ++bit) {
      crc = (crc >> 1) ^ ((crc & 1) ? kReflectedPolynomial : 0);
    }
    table[i] = crc;
  }
  return table;
}
constexpr std::array<uint32_t, 256> kTable = MakeTable();

#if defined(__x86_64__)
__attribute__((target("sse4.2"))) uint32_t Crc32cHardware(std::string_view data,
                                                          uint32_t crc) {
  uint64_t state = ~crc;
  const char* p = data.data();
  size_t left = data.size();
  for (; left >= 8; p += 8, left -= 8) {
    uint64_t word;
    std::memcpy(&word, p, 8);
    state = __builtin_ia32_crc32di(state, word);
  }
  auto small = static_cast<uint32_t>(state);
  for (; left > 0; ++p, --left) {
    small = __builtin_ia32_crc32qi(small, static_cast<unsigned char>(*p));
  }
  return ~small;
}
#elif defined(__aarch64__)
__attribute__((target("+crc"))) uint32_t Crc32cHardware(std::string_view data,
                                                        uint32_t crc) {
  uint32_t state = ~crc;
  for (; data.size() >= 8; data.remove_prefix(8)) {
    uint64_t word = 0;
    std::memcpy(&word, data.data(), 8);
    state = __crc32cd(state, word);
  }
  for (const char c : data) {
    state = __crc32cb(state, static_cast<uint8_t>(c));
  }
  return ~state;
}
#endif

}  // namespace

uint32_t Crc32cPortable(std::string_view data, uint32_t crc) {
  uint32_t state = ~crc;
  for (char c : data) {
    state = (state >> 8) ^ kTable[(state ^ static_cast<uint8_t>(c)) & 0xff];
  }
  return ~state;
}

uint32_t Crc32c(std::string_view data, uint32_t crc) {
#if defined(__x86_64__)
  static const bool kHasInstruction = __builtin_cpu_supports("sse4.2");
  if (kHasInstruction) return Crc32cHardware(data, crc);
#elif defined(__aarch64__)
  static const bool kHasInstruction = (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
  if (kHasInstruction) {
    return Crc32cHardware(data, crc);
  }
#endif
  return Crc32cPortable(data, crc);
}

}  // namespace raregistry::raft
