// The built-in OpenSSL would read /usr/lib/ssl/openssl.cnf. That file belongs
// to the host's OpenSSL, which may be another version. The file could name
// algorithms that the built-in version lacks, or load provider modules that
// were built for the host's library. The built-in version therefore reads a
// configuration file only if OPENSSL_CONF names that file.

#include <openssl/crypto.h>

#include <cstdlib>

namespace raregistry::portable {
namespace {

[[gnu::constructor]] void ConfigureOpenSsl() {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no second thread exists yet.
  const bool requested = std::getenv("OPENSSL_CONF") != nullptr;
  // A cleanup at exit would free what other threads may still use.
  OPENSSL_init_crypto(
      OPENSSL_INIT_NO_ATEXIT | (requested ? 0 : OPENSSL_INIT_NO_LOAD_CONFIG),
      nullptr);
}

}  // namespace
}  // namespace raregistry::portable
