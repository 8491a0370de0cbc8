// make_certificates FOLDER: the certificates of a cluster on this machine, for
// tests that start programs. Each is a folder as CertificateFiles wants it:
//   member     of 127.0.0.1 and localhost
//   client     ca.crt alone
//   program    of spiffe://example.org/program
//   revoked    likewise; member-crl/crl.pem names it
//   expired    member's, but it ended yesterday
//   midnight   member's, but it ends in ten seconds
//   named      of spiffe://example.org/member, and of no host
//   elsewhere  member's, but of 10.0.0.1
//   other      everything of another CA
//   both       member's, and ca.crt trusts the other CA as well
//   next       of the other CA, and ca.crt trusts both
#include <cstdio>
#include <string>

#include "net/tls/certificates_for_tests.h"

int main(int argc, char** argv) {
  using raregistry::net::AuthorityForTests;
  using raregistry::net::IssuedForTests;
  if (argc != 2) {
    std::fprintf(stderr, "make_certificates FOLDER\n");
    return 2;
  }
  constexpr int64_t kDay = int64_t{24} * 3600;
  const std::string folder = std::string(argv[1]) + "/";
  AuthorityForTests own("the cluster's");
  AuthorityForTests other("the other one");
  const std::string both = own.certificate() + other.certificate();
  const IssuedForTests member = own.Issue({"127.0.0.1", "localhost"});
  const IssuedForTests next = other.Issue({"127.0.0.1", "localhost"});
  const IssuedForTests revoked = own.Issue({"spiffe://example.org/program"});
  const auto write = [&](const std::string& name, const IssuedForTests& issued,
                         const std::string& trusted,
                         const std::string& list = "") {
    raregistry::net::WriteFolderForTests(folder + name, issued, trusted, list);
  };
  write("member", member, own.certificate());
  write("member-crl", member, own.certificate(), own.Revoke({revoked.number}));
  write("client", {}, own.certificate());
  write("program", own.Issue({"spiffe://example.org/program"}),
        own.certificate());
  write("revoked", revoked, own.certificate());
  write("expired", own.Issue({"127.0.0.1", "localhost"}, -9 * kDay, -kDay),
        own.certificate());
  write("midnight", own.Issue({"127.0.0.1", "localhost"}, -kDay, 10),
        own.certificate());
  write("named", own.Issue({"spiffe://example.org/member"}), own.certificate());
  write("elsewhere", own.Issue({"10.0.0.1"}), own.certificate());
  write("other", next, other.certificate());
  write("both", member, both);
  write("next", next, both);
}
