// `make_certificates DIRECTORY` creates the certificates of a local cluster,
// for tests that start programs. Each subdirectory has the layout that
// CertificateFiles expects:
//   member     for 127.0.0.1 and localhost
//   client     only ca.crt
//   program    for spiffe://example.org/program
//   revoked    like program, but listed in member-crl/crl.pem
//   expired    like member, but expired yesterday
//   midnight   like member, but expires in ten seconds
//   named      for spiffe://example.org/member, without a host name
//   elsewhere  like member, but for 10.0.0.1
//   other      all files come from another CA
//   both       like member, but ca.crt also trusts the other CA
//   next       issued by the other CA, and ca.crt trusts both CAs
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
  const std::string directory = std::string(argv[1]) + "/";
  AuthorityForTests own("the cluster's");
  AuthorityForTests other("the other one");
  const std::string both = own.certificate() + other.certificate();
  const IssuedForTests member = own.Issue({"127.0.0.1", "localhost"});
  const IssuedForTests next = other.Issue({"127.0.0.1", "localhost"});
  const IssuedForTests revoked = own.Issue({"spiffe://example.org/program"});
  const auto write = [&](const std::string& name, const IssuedForTests& issued,
                         const std::string& trusted,
                         const std::string& list = "") {
    raregistry::net::WriteDirectoryForTests(directory + name, issued, trusted,
                                            list);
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
