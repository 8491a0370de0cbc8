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

// The operator is warned when the time has come, on each day of the last week,
// at the expiry, and on each later day. Returns -1 if no warning is due yet.
int64_t TellingDay(const Expiry& expiry, int64_t now) {
  const int64_t days = (expiry.ends - now) / kSecondsPerDay;
  if (expiry.ends == 0 || now < expiry.log_from) return -1;
  return expiry.ends <= now ? days - 2 : std::min<int64_t>(days, 7);
}

// A node must not replace files that work by files that lock it out. The
// exception is a list that revokes the certificate in use: the CA has signed
// it, and it may revoke other certificates too.
absl::Status CheckReplacement(const Certificates& old, const Certificates& made,
                              bool as_client) {
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    if (purpose == X509_PURPOSE_SSL_CLIENT && !as_client) continue;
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
  if (old != nullptr && made.files.revoked != nullptr &&
      made.files.revoked != old->files.revoked) {
    if (made.files.revoked->has_broken_list) {
      return wrong("crl.pem", "has a list that is corrupt or truncated");
    }
    if (made.revocations.HasUnverifiedList()) {
      return wrong("crl.pem", kUnverifiedList);
    }
  }
  if (!made.own) return absl::OkStatus();
  const int64_t now = std::time(nullptr);
  if (old != nullptr && made.own_expiry.ends <= now &&
      old->own_expiry.ends > now) {
    return wrong("tls.crt", "expired on " + DateText(made.own_expiry.ends));
  }
  if (needs_.own && needs_.verifies_own && old != nullptr) {
    absl::Status works = CheckReplacement(
        *old, made, !needs_.needs_client_use || needs_.needs_client_use());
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
  if (files.ok()) {
    const std::lock_guard<std::mutex> lock(mutex_);
    last_read_ = files->revoked;
    if (old != nullptr && *files == old->files) {
      current_ = true;
      return absl::OkStatus();
    }
  }
  absl::StatusOr<std::shared_ptr<const Certificates>> made =
      files.ok() ? UseCertificates(*std::move(files)) : files.status();
  if (made.ok()) {
    const absl::Status fits = Check(**made, old.get());
    if (!fits.ok()) made = fits;
  }
  // Open connections are verified again, but other peers may return rarely.
  if (made.ok() && old != nullptr &&
      (*made)->files.trusted == old->files.trusted &&
      (*made)->files.certificate == old->files.certificate) {
    (*made)->trusted_expiry.NoteUseOf(old->trusted_expiry);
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
  struct stat file {};
  if (std::exchange(refused_, refused) != refused && !read.ok() &&
      (!needs_.tells_only_lists ||
       (now != nullptr &&
        stat((needs_.folder + "/crl.pem").c_str(), &file) == 0))) {
    tell_(true,
          refused + (now == nullptr ? "; refusing all TLS connections"
                                    : "; still using the previous TLS files"));
  }
  if (now != nullptr) {
    if (std::exchange(checked_, now) != now) TellOfChange(before.get(), *now);
    TellOfLists();
  }
  if (needs_.tells_only_lists) return;
  if (now != nullptr) {
    TellOfEnd("tls.crt", now->own_expiry);
    TellOfEnd("ca.crt", now->trusted_expiry.Get());
    // A revocation list is reissued every few days or weeks, so it gets a
    // warning only when it is out of date.
    TellOfEnd("crl.pem",
              {.ends = now->revoked_ends, .log_from = now->revoked_ends});
  }
  // No refusal: Kubernetes mounts secrets so unless it is told otherwise.
  const std::string key = needs_.folder + "/tls.key";
  const bool open =
      stat(key.c_str(), &file) == 0 && (file.st_mode & S_IROTH) != 0;
  if (!std::exchange(key_is_open_, open) && open) {
    tell_(true, key + " can be read by all users; restrict it with chmod o-r");
  }
}

// `before` is null or `now` itself for the first files.
void TlsFiles::TellOfChange(const Certificates* before,
                            const Certificates& now) {
  const std::string list = needs_.folder + "/crl.pem";
  const bool replaces = before != nullptr && before != &now;
  told_.clear();
  if (replaces) tell_(false, needs_.folder + ": loaded the new TLS files");
  const size_t bytes = now.files.revoked ? now.files.revoked->bytes : 0;
  if (bytes > 0 && !(replaces && before->files.revoked == now.files.revoked)) {
    const bool outgrown = bytes > first_list_bytes_.value_or(bytes) + (1 << 20);
    tell_(false, absl::StrCat(list, ": ", now.revocations.Summary(),
                              outgrown ? "; the memory limit accounts for its "
                                         "new size only after a restart"
                                       : ""));
  }
  first_list_bytes_ = first_list_bytes_.value_or(bytes);
  if (!replaces) return;
  if (const std::string loss = now.revocations.LossSince(before->revocations);
      !loss.empty()) {
    tell_(true, list + (bytes == 0 ? " was removed, so it " : " ") + loss);
  }
  if (now.own &&
      VerifyOwn(now, X509_PURPOSE_SSL_SERVER) == X509_V_ERR_CERT_REVOKED) {
    tell_(true, list +
                    " revokes the tls.crt in the same directory; nodes and "
                    "clients that use this revocation list will reject the "
                    "certificate, so replace tls.crt");
  }
}

// A program often has only the root CA, and learns the others from the nodes.
void TlsFiles::TellOfLists() {
  if (checked_ == nullptr) return;
  for (const std::string& text :
       checked_->revocations.Warnings(/*waits_for_peer=*/!needs_.own)) {
    if (told_.insert(text).second) {
      tell_(true, absl::StrCat(needs_.folder, "/crl.pem: ", text));
    }
  }
}

void TlsFiles::TellOfEnd(const std::string& file, const Expiry& expiry) {
  const int64_t now = std::time(nullptr);
  const int64_t day = TellingDay(expiry, now);
  int64_t& told = told_days_.try_emplace(file, -1).first->second;
  if (std::exchange(told, day) == day || day == -1) return;
  const bool over = expiry.ends <= now;
  tell_(true,
        absl::StrCat(
            needs_.folder, "/", file, over ? " expired on " : " expires on ",
            DateText(expiry.ends),
            file == "crl.pem"
                ? "; the revocation list stays in use, but should be renewed"
            : over ? "; existing connections stay open, but new connections "
                     "will be refused until you replace it"
                   : "; replace it before then, or new connections will be "
                     "refused"));
}

}  // namespace raregistry::net
