#include "net/tls/tls_cipher.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <utility>

#include "net/tls/certificates.h"

namespace raregistry::net {
namespace {

// One record of TLS has 16 KiB at most.
constexpr uint32_t kRecordBytesMax = 16 << 10;

// The receiver sees nothing of a record until all of it has arrived, so it
// could take a slow link for a dead one. A long transfer therefore begins with
// small records. A client that has seen those arrive slowly waits longer for
// the rest.
uint32_t FirstRecordLimit(std::span<const iovec> buffers) {
  constexpr size_t kLongTransferBytes = 64 << 10;
  constexpr uint32_t kSmallRecordBytes = 2 << 10;
  size_t bytes = 0;
  for (const iovec& buffer : buffers) bytes += buffer.iov_len;
  return bytes >= kLongTransferBytes ? kSmallRecordBytes : kRecordBytesMax;
}

int DescriptorOf(BIO* bio) {
  return *static_cast<const int*>(BIO_get_data(bio));
}

bool CanTryAgain() {
  return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR;
}

int ReadSocket(BIO* bio, char* bytes, size_t size, size_t* moved) {
  BIO_clear_retry_flags(bio);
  BIO_clear_flags(bio, BIO_FLAGS_IN_EOF);
  const ssize_t got = recv(DescriptorOf(bio), bytes, size, MSG_DONTWAIT);
  if (got < 0 && CanTryAgain()) BIO_set_retry_read(bio);
  if (got == 0) BIO_set_flags(bio, BIO_FLAGS_IN_EOF);
  if (got <= 0) return 0;
  *moved = static_cast<size_t>(got);
  return 1;
}

int WriteSocket(BIO* bio, const char* bytes, size_t size, size_t* moved) {
  BIO_clear_retry_flags(bio);
  const ssize_t put =
      send(DescriptorOf(bio), bytes, size, MSG_DONTWAIT | MSG_NOSIGNAL);
  if (put < 0 && CanTryAgain()) BIO_set_retry_write(bio);
  if (put < 0) return 0;
  *moved = static_cast<size_t>(put);
  return 1;
}

int64_t ControlSocket(BIO* bio, int command, int64_t, void*) {
  if (command == BIO_CTRL_FLUSH) return 1;
  if (command == BIO_CTRL_EOF) return BIO_test_flags(bio, BIO_FLAGS_IN_EOF);
  return 0;
}

int ForgetSocket(BIO* bio) {
  delete static_cast<int*>(BIO_get_data(bio));
  return 1;
}

BIO_METHOD* MakeMethod() {
  BIO_METHOD* method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK,
                                    "socket without SIGPIPE");
  BIO_meth_set_read_ex(method, &ReadSocket);
  BIO_meth_set_write_ex(method, &WriteSocket);
  BIO_meth_set_ctrl(method, &ControlSocket);
  BIO_meth_set_destroy(method, &ForgetSocket);
  return method;
}

}  // namespace

SslPtr NewSsl(SSL_CTX* context, int descriptor) {
  static BIO_METHOD* const method = MakeMethod();  // for the process's life
  SslPtr ssl(SSL_new(context));
  BIO* bio = ssl == nullptr ? nullptr : BIO_new(method);
  if (bio == nullptr) return nullptr;
  BIO_set_data(bio, new int(descriptor));
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl.get(), bio, bio);
  return ssl;
}

Transfer::Result TlsCipher::WhyNot(int result) {
  switch (SSL_get_error(ssl_.get(), result)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
      return Transfer::Result::kNotNow;
    case SSL_ERROR_ZERO_RETURN:
      return Transfer::Result::kEnded;
    default:
      break;
  }
  broken_ = true;
  const std::string why = TakeSslError();
  if (refused_ && !why.empty()) std::exchange(refused_, nullptr)(why);
  return Transfer::Result::kBroken;
}

Transfer TlsCipher::Receive(char* bytes, size_t size) {
  if (broken_) return {.result = Transfer::Result::kBroken};
  size_t got = 0;
  while (got < size) {
    size_t more = 0;
    ERR_clear_error();
    const int result = SSL_read_ex(ssl_.get(), bytes + got, size - got, &more);
    if (result != 1) {
      const Transfer::Result why = WhyNot(result);
      if (got > 0) break;  // The next call reports the end or the error.
      return {.result = why};
    }
    refused_ = nullptr;
    got += more;
  }
  return {.result = Transfer::Result::kMoved, .size = got};
}

Transfer TlsCipher::Send(std::span<const iovec> buffers) {
  if (record_limit_ == 0) record_limit_ = FirstRecordLimit(buffers);
  size_t sent = 0;
  size_t of_front = 0;  // bytes of the first buffer that are sent
  while (true) {
    while (!buffers.empty() && of_front == buffers[0].iov_len) {
      buffers = buffers.subspan(1);
      of_front = 0;
    }
    if (buffers.empty()) {
      record_limit_ = 0;
      break;
    }
    // Small buffers go into one record. After a record for which there was no
    // room OpenSSL wants the same bytes again, which are still the first ones.
    record_.clear();
    for (const iovec& buffer : buffers) {
      const size_t skip = &buffer == buffers.data() ? of_front : 0;
      const size_t size =
          std::min(buffer.iov_len - skip, record_limit_ - record_.size());
      record_.append(static_cast<const char*>(buffer.iov_base) + skip, size);
      if (record_.size() == record_limit_) break;
    }
    size_t taken = 0;
    ERR_clear_error();
    const int result =
        SSL_write_ex(ssl_.get(), record_.data(), record_.size(), &taken);
    if (result != 1) {
      const Transfer::Result why = WhyNot(result);
      if (sent > 0) break;
      return {.result = why};
    }
    sent += taken;
    record_limit_ = std::min(2 * record_limit_, kRecordBytesMax);
    while (taken > 0) {
      const size_t here = std::min(taken, buffers[0].iov_len - of_front);
      taken -= here;
      of_front += here;
      if (of_front < buffers[0].iov_len) break;
      buffers = buffers.subspan(1);
      of_front = 0;
    }
  }
  return {.result = Transfer::Result::kMoved, .size = sent};
}

bool TlsCipher::FinishSending() {
  ERR_clear_error();
  const int result = SSL_shutdown(ssl_.get());
  return result >= 0 ||
         SSL_get_error(ssl_.get(), result) != SSL_ERROR_WANT_WRITE;
}

std::vector<std::string> TlsCipher::Names() const {
  const X509* certificate = Identity();
  return certificate == nullptr ? std::vector<std::string>()
                                : NamesOf(certificate);
}

bool TlsCipher::Certifies(const std::string& name) const {
  X509* certificate = Identity();
  return certificate != nullptr && IsOf(certificate, name);
}

}  // namespace raregistry::net
