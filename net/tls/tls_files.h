// TlsFiles holds the certificates in use, and reloads them when the files on
// disk change.
#ifndef RAREGISTRY_NET_TLS_TLS_FILES_H_
#define RAREGISTRY_NET_TLS_TLS_FILES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "net/tls/certificates.h"

namespace raregistry::net {

// The requirements for a certificate directory.
struct TlsNeeds {
  std::string folder;
  bool own = false;      // a tls.crt
  bool trusted = false;  // a ca.crt
  // The host name that others dial, which tls.crt must contain. Empty means
  // that any name is accepted.
  std::string host = {};
  // Whether this process needs its own tls.crt to be valid under its ca.crt.
  bool verifies_own = true;
  // Whether it must then allow client authentication. Null means yes.
  std::function<bool()> needs_client_use = nullptr;
  bool tells_only_lists = false;  // only what concerns crl.pem
};

class TlsFiles {
 public:
  // `tell`: see TlsOptions.
  TlsFiles(TlsNeeds needs, std::function<void(bool, const std::string&)> tell)
      : needs_(std::move(needs)), tell_(std::move(tell)) {}

  // Loads the files in the directory. If they are invalid, it returns the cause
  // and keeps the previous certificates.
  absl::Status Read();
  // Use this instead of the first Read if `previous` was in use for this
  // directory. `previous` stays in use if the files on disk are invalid and it
  // meets the requirements.
  absl::Status ReadAfter(std::shared_ptr<const Certificates> previous);
  // Like Read, and reports new files, invalid files and expiring certificates
  // through `tell`. Call it from one thread.
  void Watch();
  // Reports the parts of crl.pem that have turned out to have no effect. Call
  // it from the thread that calls Watch.
  void TellOfLists();

  // Thread-safe. Returns nullptr if no valid files have been loaded yet.
  std::shared_ptr<const Certificates> in_use() const;
  bool current() const;

 private:
  absl::Status Check(const Certificates& made, const Certificates* old) const;
  void TellOfChange(const Certificates* before, const Certificates& now);
  void TellOfEnd(const std::string& file, const Expiry& expiry);

  const TlsNeeds needs_;
  const std::function<void(bool, const std::string&)> tell_;
  mutable std::mutex mutex_;
  std::shared_ptr<const Certificates> in_use_;  // under mutex_
  bool current_ = true;                         // under mutex_
  // Under mutex_. While it is kept, a rejected file is not parsed again.
  std::shared_ptr<const RevocationFile> last_read_;
  std::string refused_;  // the last error reported for the files on disk
  std::shared_ptr<const Certificates> checked_;  // by Watch, for warnings
  std::set<std::string> told_;                // about the lists of `checked_`
  std::map<std::string, int64_t> told_days_;  // by file
  std::optional<size_t> first_list_bytes_;
  bool key_is_open_ = false;  // readable by all users of the machine
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_TLS_FILES_H_
