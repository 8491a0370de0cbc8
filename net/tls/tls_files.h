// TlsFiles: the certificates in use, and whether the files on the disk are
// newer.
#ifndef RAREGISTRY_NET_TLS_TLS_FILES_H_
#define RAREGISTRY_NET_TLS_TLS_FILES_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "net/tls/certificates.h"

namespace raregistry::net {

// What a folder must have.
struct TlsNeeds {
  std::string folder;
  bool own = false;      // a tls.crt
  bool trusted = false;  // a ca.crt
  // By which name others find this process: else nobody takes its tls.crt.
  // Empty: whatever.
  std::string host = {};
  // Whether this process needs its own tls.crt to be valid under its ca.crt.
  bool verifies_own = true;
};

class TlsFiles {
 public:
  // `tell`: see TlsOptions.
  TlsFiles(TlsNeeds needs, std::function<void(bool, const std::string&)> tell)
      : needs_(std::move(needs)), tell_(std::move(tell)) {}

  // Uses what is in the folder now. If that is wrong, it says why, and what was
  // in use stays.
  absl::Status Read();
  // Instead of the first Read, if `previous` was in use for this folder. It
  // stays in use if the files on the disk are wrong and it meets the needs.
  absl::Status ReadAfter(std::shared_ptr<const Certificates> previous);
  // As Read, and tells of news: new files, wrong ones, ends of certificates.
  // One thread.
  void Watch();

  // Any thread. nullptr: there were no right ones yet.
  std::shared_ptr<const Certificates> in_use() const;
  bool current() const;

 private:
  absl::Status Check(const Certificates& made, const Certificates* old) const;
  void TellOfEnds(const Certificates& certificates);

  const TlsNeeds needs_;
  const std::function<void(bool, const std::string&)> tell_;
  mutable std::mutex mutex_;
  std::shared_ptr<const Certificates> in_use_;  // under mutex_
  bool current_ = true;                         // under mutex_
  std::string refused_;  // told last, of the files on the disk
  std::shared_ptr<const Certificates> checked_;  // by Watch, for warnings
  int64_t told_day_ = -1;
  bool key_is_open_ = false;  // to all users of the machine
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_TLS_FILES_H_
