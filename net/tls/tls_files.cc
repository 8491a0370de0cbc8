#include "net/tls/tls_files.h"

#include <sys/stat.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "net/tls/log_text.h"

namespace raregistry::net {
namespace {

constexpr int64_t kSecondsPerDay = int64_t{24} * 3600;

constexpr char kUnverifiedList[] =
    "a revocation list claims to be issued by a CA in ca.crt, but is not "
    "signed by that CA";

// The operator is warned 30 days before a certificate expires, on each day of
// the last week, at the expiry, and on each later day. Returns -1 if no warning
// is due yet.
int64_t TellingDay(int64_t left) {
  const int64_t days = left / kSecondsPerDay;
  if (left <= 0) return days - 2;
  return days >= 30 ? -1 : std::min<int64_t>(days, 7);
}

// A node must not replace files that work by files that lock it out. The
// exception is a list that revokes the certificate in use: the CA has signed
// it, and it may revoke other certificates too.
absl::Status CheckReplacement(const Certificates& old,
                              const Certificates& made) {
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    const int error = VerifyOwn(made, purpose);
    if (error == X509_V_ERR_CERT_REVOKED &&
        made.files.certificate == old.files.certificate) {
      continue;
    }
    if (error != X509_V_OK && VerifyOwn(old, purpose) == X509_V_OK) {
      return absl::InvalidArgumentError(absl::StrCat(
          made.files.folder,
          "/tls.crt: failed verification against the new TLS files: ",
          VerifyErrorText(error, made.files.folder)));
    }
  }
  return absl::OkStatus();
}

}  // namespace

std::shared_ptr<const Certificates> TlsFiles::in_use() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return in_use_;
}

bool TlsFiles::current() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return current_;
}

absl::Status TlsFiles::Check(const Certificates& made,
                             const Certificates* old) const {
  const auto wrong = [this](const char* file, const std::string& what) {
    return absl::InvalidArgumentError(
        absl::StrCat(needs_.folder, "/", file, ": ", what));
  };
  // An optional file that is in use must stay: it may be empty only because a
  // tool is rewriting it.
  if (!made.own && (needs_.own || (old != nullptr && old->own))) {
    return wrong("tls.crt", "is missing or empty");
  }
  if (!made.trusts && (needs_.trusted || (old != nullptr && old->trusts))) {
    return wrong("ca.crt", "is missing or empty");
  }
  if (old != nullptr && made.files.revoked != old->files.revoked &&
      made.revocations.HasUnverifiedList()) {
    return wrong("crl.pem", kUnverifiedList);
  }
  if (!made.own) return absl::OkStatus();
  const int64_t now = std::time(nullptr);
  if (old != nullptr && made.own_ends <= now && old->own_ends > now) {
    return wrong("tls.crt", "expired on " + DateText(made.own_ends));
  }
  if (needs_.own && needs_.verifies_own && old != nullptr) {
    absl::Status works = CheckReplacement(*old, made);
    if (!works.ok()) return works;
  }
  X509* own = SSL_CTX_get0_certificate(made.context.get());
  if (needs_.host.empty() || IsOf(own, needs_.host)) return absl::OkStatus();
  const std::vector<std::string> names = NamesOf(own);
  return wrong(
      "tls.crt",
      absl::StrCat("is not valid for ", needs_.host,
                   ", the name used to connect to this node: ",
                   names.empty()
                       ? "it has no subject alternative name"
                       : absl::StrCat("it is for ", EscapeForLog(absl::StrJoin(
                                                        names, ", ")))));
}

absl::Status TlsFiles::Read() {
  absl::StatusOr<CertificateFiles> files = ReadCertificateFiles(needs_.folder);
  const std::shared_ptr<const Certificates> old = in_use();
  if (files.ok() && old != nullptr && *files == old->files) {
    const std::lock_guard<std::mutex> lock(mutex_);
    current_ = true;
    return absl::OkStatus();
  }
  absl::StatusOr<std::shared_ptr<const Certificates>> made =
      files.ok() ? UseCertificates(*std::move(files)) : files.status();
  if (made.ok()) {
    const absl::Status fits = Check(**made, old.get());
    if (!fits.ok()) made = fits;
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  current_ = made.ok();
  if (!made.ok()) return made.status();
  in_use_ = *std::move(made);
  return absl::OkStatus();
}

absl::Status TlsFiles::ReadAfter(std::shared_ptr<const Certificates> previous) {
  if (previous == nullptr) return Read();
  checked_ = previous;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    in_use_ = std::move(previous);
  }
  const absl::Status read = Read();
  const absl::Status fits = Check(*in_use(), nullptr);
  return fits.ok() || read.ok() ? fits : read;
}

void TlsFiles::Watch() {
  const std::shared_ptr<const Certificates> before =
      checked_ != nullptr ? checked_ : in_use();
  const absl::Status read = Read();
  const std::shared_ptr<const Certificates> now = in_use();
  const std::string refused(read.message());
  if (std::exchange(refused_, refused) != refused && !read.ok()) {
    tell_(true,
          refused + (now == nullptr ? "; refusing all TLS connections"
                                    : "; still using the previous TLS files"));
  }
  if (before != nullptr && now != before) {
    tell_(false, needs_.folder + ": loaded the new TLS files");
    if (now->revocations.list_count() < before->revocations.list_count()) {
      tell_(true, absl::StrCat(needs_.folder, "/crl.pem ",
                               now->files.has_list_file
                                   ? "has fewer revocation lists than before"
                                   : "was removed",
                               "; certificates revoked only by the removed "
                               "lists are now accepted again"));
    }
    if (now->own &&
        VerifyOwn(*now, X509_PURPOSE_SSL_SERVER) == X509_V_ERR_CERT_REVOKED) {
      tell_(true,
            absl::StrCat(needs_.folder,
                         "/crl.pem revokes the tls.crt in the same directory; "
                         "nodes and clients that use this revocation list will "
                         "reject the certificate, so replace tls.crt"));
    }
  }
  const bool unchecked = std::exchange(checked_, now) != now;
  if (unchecked && now->revocations.HasUnverifiedList()) {
    tell_(true, absl::StrCat(needs_.folder, "/crl.pem: ", kUnverifiedList,
                             "; ignoring that list"));
  }
  if (now != nullptr) TellOfEnds(*now);
  // No refusal: Kubernetes mounts secrets so unless it is told otherwise.
  const std::string key = needs_.folder + "/tls.key";
  struct stat file {};
  const bool open =
      stat(key.c_str(), &file) == 0 && (file.st_mode & S_IROTH) != 0;
  if (!std::exchange(key_is_open_, open) && open) {
    tell_(true, key + " can be read by all users; restrict it with chmod o-r");
  }
}

void TlsFiles::TellOfEnds(const Certificates& certificates) {
  const int64_t now = std::time(nullptr);
  // A revocation list is reissued every few days or weeks, so it gets a warning
  // only when it is out of date.
  const std::pair<const char*, int64_t> ends[] = {
      {"tls.crt", certificates.own_ends},
      {"ca.crt", certificates.trusted_ends},
      {"crl.pem",
       certificates.revoked_ends > now ? 0 : certificates.revoked_ends}};
  int64_t first = INT64_MAX;
  std::string_view file;
  for (const auto& [name, end] : ends) {
    if (end == 0 || end >= first) continue;
    first = end;
    file = name;
  }
  const int64_t day = file.empty() ? -1 : TellingDay(first - now);
  if (std::exchange(told_day_, day) == day || day == -1) return;
  const bool over = first <= now;
  tell_(true,
        absl::StrCat(
            needs_.folder, "/", std::string(file),
            over ? " expired on " : " expires on ", DateText(first),
            file == "crl.pem"
                ? "; the revocation list stays in use, but should be renewed"
            : over ? "; existing connections stay open, but new connections "
                     "will be refused until you replace it"
                   : "; replace it before then, or new connections will be "
                     "refused"));
}

}  // namespace raregistry::net
