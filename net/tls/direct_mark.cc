#include "net/tls/direct_mark.h"

#include <string_view>

namespace raregistry::net {
namespace {

// FORMAT: an ALPN list of one name, which follows its length.
constexpr std::string_view kDirectMark = "\x11raregistry-direct";

std::string_view AlpnText(const unsigned char* bytes, unsigned size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

int SelectDirectMark(SSL*, const unsigned char** selected,
                     unsigned char* selected_size, const unsigned char* offered,
                     unsigned offered_size, void*) {
  if (AlpnText(offered, offered_size) != kDirectMark) {
    return SSL_TLSEXT_ERR_NOACK;
  }
  *selected = offered + 1;
  *selected_size = offered[0];
  return SSL_TLSEXT_ERR_OK;
}

}  // namespace

void RecognizeDirectMark(SSL_CTX* context) {
  SSL_CTX_set_alpn_select_cb(context, &SelectDirectMark, nullptr);
}

bool OfferDirectMark(SSL* connection) {
  return SSL_set_alpn_protos(
             connection,
             reinterpret_cast<const unsigned char*>(kDirectMark.data()),
             kDirectMark.size()) == 0;
}

bool HasDirectMark(const SSL* connection) {
  const unsigned char* name = nullptr;
  unsigned size = 0;
  SSL_get0_alpn_selected(connection, &name, &size);
  return AlpnText(name, size) == kDirectMark.substr(1);
}

}  // namespace raregistry::net
