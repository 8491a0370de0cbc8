// Socket is a non-blocking TCP socket. Each operation is a single
// system call, without the bookkeeping that Asio adds to every operation and
// wait.
#ifndef RAREGISTRY_NET_RUNTIME_SOCKET_H_
#define RAREGISTRY_NET_RUNTIME_SOCKET_H_

#include <sys/uio.h>

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace raregistry::net {

// The result of a send or receive call.
struct Transfer {
  enum class Result {
    kMoved,   // `size` bytes, perhaps fewer than asked for
    kNotNow,  // nothing has arrived, or there is no room to send
    kEnded,   // the other side has sent everything
    kBroken,
  };
  Result result;
  size_t size = 0;
};

// Cipher encrypts and decrypts the bytes of one socket.
class Cipher {
 public:
  virtual ~Cipher() = default;
  // Like the methods of Socket. Fewer bytes than `size` means that no more have
  // arrived.
  virtual Transfer Receive(char* bytes, size_t size) = 0;
  virtual Transfer Send(std::span<const iovec> buffers) = 0;
  // Tells the other side that no more data follows. Returns false if there is
  // no room to send that yet.
  virtual bool FinishSending() = 0;
  // Whether the other side's verified certificate has this name.
  virtual bool Certifies(const std::string& name) const = 0;
  // Whether the other side has a verified certificate.
  virtual bool HasCertificate() const = 0;
  // The names in that certificate.
  virtual std::vector<std::string> Names() const = 0;
};

class Socket {
 public:
  Socket() = default;
  // Takes ownership of `descriptor`. A negative value means no socket.
  explicit Socket(int descriptor);
  Socket(Socket&& other) noexcept;
  Socket& operator=(Socket&& other) noexcept;
  ~Socket() { Close(); }

  // Creates an unconnected socket. On failure, the result is not open, and
  // errno says why.
  static Socket Open(int family);
  // Accepts a pending connection on the descriptor `listener`. If there is
  // none, the result is not open, and errno says why.
  static Socket Accept(int listener);

  bool is_open() const { return descriptor_ >= 0; }
  int descriptor() const { return descriptor_; }

  // Disables the delay of small messages, and enables keep-alive probes.
  // Returns false if the socket is already broken.
  bool Tune();
  bool IsTuned() const;
  // Returns and clears the pending errno value, such as that of a failed dial.
  int TakeError();
  // Drops the connection if sent bytes stay unacknowledged for `ms`.
  bool GiveUpAfter(unsigned ms);
  // Send takes no more while the kernel has `bytes` that it has not sent yet.
  // Bytes in flight do not count.
  void LimitUnsent(int bytes);

  Transfer Receive(char* bytes, size_t size);
  Transfer Send(std::span<const iovec> buffers);
  // Closes the sending side. False: call it again when there is room to send.
  bool FinishSending();

  // From now on all bytes go through `cipher`.
  void Encrypt(std::unique_ptr<Cipher> cipher) { cipher_ = std::move(cipher); }
  const Cipher* cipher() const { return cipher_.get(); }  // null: plaintext
  // The other side: whether it is on this machine, and its address.
  bool IsLocal() const;
  std::string OtherHost() const;
  // The address and port of this side, or of the other side. Both sides of a
  // direct connection get the same text for the same end.
  std::string EndText(bool own) const;

  // Makes Close reset the connection and discard unsent bytes.
  void ResetOnClose();
  void Close();

 private:
  int descriptor_ = -1;
  std::unique_ptr<Cipher> cipher_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_RUNTIME_SOCKET_H_
