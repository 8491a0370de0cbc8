// registryctl: account.
#include <sys/stat.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/client.h"
#include "net/tls/secrets.h"
#include "registry/text/entries.h"
#include "registry/text/results.h"
#include "registry/text/secret_text.h"
#include "tools/ctl/registryctl_command.h"
#include "tools/ctl/target_file.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::ChangeAccount;
using registry::Error;

constexpr raft::Duration kAccountTtl = raft::Millis(10'000);

// All pages in one reply, or the reply that failed.
registry::ReadReply ReadAccounts(const Invocation& ctl) {
  net::BlockingClient client({.client = ctl.ReadOptions()});
  std::vector<registry::AccountInfo> all;
  registry::ReadReply reply;
  do {
    reply = ctl.Read(
        &client, registry::ListAccounts{all.empty() ? "" : all.back().name});
    if (reply.error != Error::kOk) return reply;
    all.insert(all.end(), reply.accounts.begin(), reply.accounts.end());
  } while (reply.more);
  reply.accounts = std::move(all);
  return reply;
}

int List(const Invocation& ctl) {
  const registry::ReadReply reply = ReadAccounts(ctl);
  if (reply.error != Error::kOk) return ctl.Report(reply);
  const std::vector<registry::AccountInfo>& all = reply.accounts;
  if (ctl.json()) {
    JsonWriter json;
    registry::WriteAccounts(reply.revision, all, &json);
    PrintJson(&json);
    return kDone;
  }
  std::vector<std::vector<std::string>> rows = {
      {"ACCOUNT", "RIGHTS", "KNOWN BY", "SESSIONS"}};
  for (const registry::AccountInfo& one : all) {
    std::string known;
    for (const std::string& name : one.certificates) {
      known += (known.empty() ? "" : ",") + Shown(name);
    }
    if (one.secrets > 0) {
      known += (known.empty() ? "" : ", ") + std::to_string(one.secrets) +
               (one.secrets == 1 ? " secret" : " secrets");
    }
    if (one.name == registry::kAnonymous) known = "no secret";
    const std::string rights = ToString(one.grants);
    rows.push_back({one.name, rights.empty() ? "none" : Shown(rights), known,
                    one.created == registry::Revision()
                        ? "-"
                        : std::to_string(one.sessions)});
  }
  PrintTable(rows);
  return kDone;
}

// The parsed flags of an account command.
struct AccountFlags {
  std::vector<std::string> allowed;
  std::vector<std::string> certificates;
  std::string out;  // the file for the secret; empty: standard output
  bool offline = false;
};

// On standard output nothing but the secret, which a script puts into a file.
void PrintSecret(const Invocation& ctl, const std::string& account,
                 const std::string& secret, registry::Revision revision) {
  if (ctl.json()) {
    JsonWriter json;
    registry::WriteAccountChanged(account, /*grants=*/std::nullopt, secret,
                                  revision, &json);
    return PrintJson(&json);
  }
  if (secret.empty()) return;
  std::printf("%s\n", secret.c_str());
  if (ctl.bare()) return;
  std::fflush(stdout);
  std::fprintf(stderr,
               "Save this secret for the account %s now, because it cannot be "
               "shown again.\nPrograms read it from the file named by "
               "RAREGISTRY_SECRET_FILE, or from RAREGISTRY_SECRET.\n",
               account.c_str());
}

// nullopt: `out` names no regular file.
std::optional<struct stat> RegularFile(const std::string& out) {
  struct stat file {};
  if (out == "-" || stat(out.c_str(), &file) != 0 || !S_ISREG(file.st_mode)) {
    return std::nullopt;
  }
  return file;
}

bool HasContent(const std::string& out) {
  const auto file = RegularFile(out);
  return file.has_value() && file->st_size > 0;
}

int RefuseToOverwrite(const Invocation& ctl, const std::string& out) {
  return ctl.Refuse(Shown(out) +
                    " already exists and may hold a secret that is in use; "
                    "remove the file, or choose another path");
}

void WarnIfPublic(const std::string& out) {
  const auto file = RegularFile(out);
  if (!file.has_value() || (file->st_mode & S_IROTH) == 0) return;
  std::fprintf(stderr,
               "registryctl account: warning: every user can read the secret "
               "in %s; run `chmod o-r` on the file\n",
               Shown(out).c_str());
}

int MakeOffline(const Invocation& ctl, const std::string& out) {
  const std::string secret = net::NewSecret();
  const std::string hash = net::SecretHashText(net::Sha256(secret));
  std::FILE* summary = stdout;
  if (!out.empty()) {
    if (HasContent(out)) return RefuseToOverwrite(ctl, out);
    TargetFile file(out);
    absl::Status written = file.Write(secret + "\n");
    if (written.ok()) written = file.Finish();
    if (!written.ok()) return ctl.Refuse(absl::StrCat(written.message()));
    summary = file.SummaryStream();
    if (summary == nullptr) return kDone;
  }
  if (ctl.json()) {
    JsonWriter json;
    json.BeginObject();
    if (out.empty()) json.Key("secret").Text(secret);
    json.Key("admin_secret_sha256").Text(hash);
    json.EndObject();
    std::fprintf(summary, "%s\n", json.Take().c_str());
    return kDone;
  }
  if (out.empty()) std::printf("%s\n", secret.c_str());
  if (ctl.bare()) return kDone;
  std::fflush(stdout);
  std::fprintf(
      stderr,
      "This is the admin account's secret. Store it securely.\nAdd the "
      "following line, which contains the secret's hash, to the configuration "
      "file\nof every node, and then reload the nodes:\n");
  // Standard output carries only one item, so that it can be redirected.
  std::fprintf(out.empty() ? stderr : summary, "admin_secret_sha256 = %s\n",
               hash.c_str());
  return kDone;
}

std::string Advice(const Invocation& ctl, const registry::CommandReply& reply) {
  if (reply.error == Error::kConflict && reply.detail == "account") {
    return "to change " + ctl.word(1) +
           ", use `account allow` for its permissions or `account secret` for "
           "a new secret";
  }
  if (reply.error == Error::kConflict && reply.detail == "last") {
    return "this change would leave nobody able to manage accounts; first give "
           "another "
           "account the `cluster` permission";
  }
  if (reply.error == Error::kNotFound && reply.detail == "account") {
    return "run `registryctl account` to list the accounts";
  }
  if (reply.error == Error::kInvalid && reply.detail == "account") {
    return "an account name may contain only letters, digits and the "
           "characters . _ - @\n  "
           "the `anonymous` account can only be changed with `account allow`";
  }
  return "";
}

int ReportRefusal(const Invocation& ctl, const registry::CommandReply& reply) {
  const int code = ctl.Report(reply);
  const std::string advice = Advice(ctl, reply);
  if (!advice.empty()) {
    std::fprintf(stderr, "  %s\n", registry::HideSecrets(advice).c_str());
  }
  return code;
}

// A script that repeats `create` gets the same conflict as without --out.
int RefuseToCreate(const Invocation& ctl, const std::string& out) {
  const registry::ReadReply reply = ReadAccounts(ctl);
  if (reply.error != Error::kOk) return ctl.Report(reply);
  if (std::ranges::count(reply.accounts, ctl.word(1),
                         &registry::AccountInfo::name) == 0) {
    return RefuseToOverwrite(ctl, out);
  }
  return ReportRefusal(ctl, {.error = Error::kConflict,
                             .detail = "account",
                             .revision = reply.revision});
}

// Returns the error in the arguments and flags, or an empty string.
std::string WrongWith(const std::string& verb, size_t words,
                      const AccountFlags& wanted) {
  const bool has_rights = verb == "create" || verb == "allow";
  if (!has_rights && verb != "secret" && verb != "remove") {
    return "unknown subcommand " + Shown(verb) +
           "; expected create, secret, allow or remove";
  }
  if (wanted.offline) {
    return "--offline is only valid with `account secret`, without an account "
           "name";
  }
  if (words < 2) {
    return "account " + verb + " needs a NAME" +
           (verb == "secret"
                ? ", or --offline to generate the initial admin secret"
                : "");
  }
  if (!wanted.allowed.empty() && !has_rights) {
    return "--allow is only valid with `account create` and `account allow`";
  }
  if (!wanted.certificates.empty() && verb != "create") {
    return "--certificate is only valid with `account create`";
  }
  if (!wanted.out.empty() && verb != "secret" &&
      (verb != "create" || !wanted.certificates.empty())) {
    return "--out cannot be used here, because this command does not create a "
           "secret";
  }
  if (has_rights && wanted.allowed.empty()) {
    return "missing --allow=PERMISSION; to grant no permissions, pass "
           "--allow=none";
  }
  return "";
}

int Change(const Invocation& ctl, const AccountFlags& wanted) {
  const std::string& verb = ctl.word(0);
  if (std::string wrong = WrongWith(verb, ctl.words(), wanted);
      !wrong.empty()) {
    return ctl.Usage(wrong);
  }
  absl::StatusOr<std::vector<registry::Grant>> grants =
      registry::ReadGrants(wanted.allowed);
  if (!grants.ok()) {
    return ctl.Usage("--allow: " +
                     Shown(absl::StrCat(grants.status().message())));
  }
  if (verb == "create" && HasContent(wanted.out)) {
    return RefuseToCreate(ctl, wanted.out);
  }
  const std::string secret =
      verb == "secret" || (verb == "create" && wanted.certificates.empty())
          ? net::NewSecret()
          : "";
  const std::string hash = secret.empty() ? "" : net::Sha256(secret);
  ChangeAccount change{.account = ctl.word(1)};
  if (verb == "create") {
    change.what =
        registry::CreateAccount{*std::move(grants), hash, wanted.certificates};
  } else if (verb == "secret") {
    change.what = registry::RenewSecret{hash};
  } else if (verb == "allow") {
    change.what = registry::AllowAccount{*std::move(grants)};
  } else {
    change.what = registry::RemoveAccount{};
  }
  // Open the file before sending the request, because a secret that cannot be
  // saved is useless.
  std::optional<TargetFile> file;
  if (!wanted.out.empty()) {
    file.emplace(wanted.out);
    file->KeepAccess();
    const absl::Status written = file->Write(secret + "\n");
    if (!written.ok()) return ctl.Refuse(absl::StrCat(written.message()));
  }
  // The change is sent as soon as the session is open. An interruption after
  // that would leave an account whose secret is in no file.
  net::BlockingClient client({.client = ctl.WriteOptions(kAccountTtl),
                              .on_session_opened = [](registry::SessionId) {
                                TargetFile::DeferSignal();
                              }});
  const registry::CommandReply reply = client.Do(std::move(change));
  client.Do(registry::EndSession{}, kEndTimeout);
  if (reply.error != Error::kOk) return ReportRefusal(ctl, reply);
  if (file.has_value()) {
    const absl::Status kept = file->Finish();
    if (!kept.ok()) return ctl.Refuse(absl::StrCat(kept.message()));
    WarnIfPublic(wanted.out);
    return kDone;
  }
  PrintSecret(ctl, ctl.word(1), secret, reply.revision);
  return kDone;
}

}  // namespace

int RunAccount(Invocation* ctl) {
  AccountFlags wanted;
  ctl->flags().Repeated("allow", &wanted.allowed, "PERMISSION",
                        "permission to grant, or `none`; can be repeated");
  ctl->flags().Repeated(
      "certificate", &wanted.certificates, "NAME",
      "with `create`, authenticate clients as this account if their "
      "certificate contains this DNS name or URI; can be repeated");
  ctl->flags().Text(
      "out", &wanted.out, "FILE",
      "write the secret to FILE; a new file is readable only by you");
  ctl->flags().Switch(
      "offline", &wanted.offline,
      "with `secret`, generate the initial admin secret offline");
  ctl->AsksNobodyIf(&wanted.offline);
  if (auto code = ctl->Parse(0, 2)) return *code;
  // A name enters the replicated log and the audit log.
  for (size_t i = 0; i < ctl->words(); ++i) {
    if (registry::ContainsSecret(ctl->word(i))) {
      return ctl->Usage("a secret was given in place of an account name");
    }
  }
  if (wanted.offline && ctl->words() == 1 && ctl->word(0) == "secret") {
    return MakeOffline(*ctl, wanted.out);
  }
  if (ctl->words() > 0) return Change(*ctl, wanted);
  return wanted.offline
             ? ctl->Usage("--offline is only valid with `account secret`")
             : List(*ctl);
}

}  // namespace raregistry::tools::registryctl
