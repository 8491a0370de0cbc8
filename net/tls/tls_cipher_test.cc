#include "net/tls/tls_cipher.h"

#include <openssl/ssl.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

// The buffer between the two sides is so small that records must be retried.
TEST(TlsCipherTest, OnlyLongTransfersBeginWithSmallRecords) {
  const std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> context(
      SSL_CTX_new(TLS_method()), &SSL_CTX_free);
  // Anonymous ciphers need no certificates.
  SSL_CTX_set_max_proto_version(context.get(), TLS1_2_VERSION);
  ASSERT_EQ(SSL_CTX_set_cipher_list(context.get(), "AECDH:@SECLEVEL=0"), 1);
  SslPtr sender(SSL_new(context.get()));
  const SslPtr receiver(SSL_new(context.get()));
  BIO* near = nullptr;
  BIO* far = nullptr;
  ASSERT_EQ(BIO_new_bio_pair(&near, 3'000, &far, 3'000), 1);
  SSL_set_bio(sender.get(), near, near);
  SSL_set_bio(receiver.get(), far, far);
  for (int round = 0; round < 3; ++round) {
    SSL_connect(receiver.get());
    SSL_accept(sender.get());
  }
  ASSERT_TRUE(SSL_is_init_finished(receiver.get()));
  TlsCipher cipher(std::move(sender), nullptr, /*identifies=*/false);

  // All sizes are in KiB. Each SSL_read returns one record.
  const auto records_of = [&](size_t size) {
    std::string unsent(size << 10, 'x');
    std::string record(32 << 10, ' ');
    std::vector<int> sizes;
    for (int round = 0; round < 100; ++round) {
      const iovec buffer{unsent.data(), unsent.size()};
      unsent.erase(0, cipher.Send({&buffer, 1}).size);
      const int got = SSL_read(receiver.get(), record.data(), 32 << 10);
      if (got > 0) sizes.push_back(got >> 10);
    }
    return sizes;
  };
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(records_of(70), (std::vector{2, 4, 8, 16, 16, 16, 8}));
    EXPECT_EQ(records_of(20), (std::vector{16, 4}));
  }
}

}  // namespace
}  // namespace raregistry::net
