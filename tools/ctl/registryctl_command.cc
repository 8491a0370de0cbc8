#include "tools/ctl/registryctl_command.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "net/client.h"
#include "net/library/endpoints.h"
#include "net/library/print.h"
#include "net/library/settings.h"
#include "net/own_identity.h"
#include "net/runtime/address.h"
#include "net/tls/probe.h"
#include "net/tls/secrets.h"
#include "net/tls/tls_files.h"
#include "net/tls/tls_gate.h"
#include "registry/client/trouble_text.h"
#include "registry/text/plain_detail.h"
#include "registry/text/results.h"
#include "registry/text/secret_text.h"

namespace raregistry::tools::registryctl {

using registry::Error;

ExitCode ExitCodeOf(Error error) {
  if (error == Error::kOk) return kDone;
  return error == Error::kUnavailable || error == Error::kOutcomeUnknown
             ? kNoAnswer
             : kRefused;
}

std::vector<std::string> DefaultEndpoints() {
  return raregistry::internal::EndpointsOf({});
}

void Settings::Declare(Flags* flags) {
  flags->List("endpoints", &endpoints, "HOST:PORT,...",
              "client addresses of one or more nodes");
  flags->Text("tls", &tls, "DIR",
              "connect with TLS; DIR contains the cluster's ca.crt");
  std::vector<std::string> forms = {"table", "json"};
  if (values) forms.emplace_back("value");
  flags->Choice("output", &output, std::move(forms), "output format");
  flags->Time("timeout", &timeout, "TIME",
              "how long to wait for the result (default: " +
                  std::string(patience) + ")");
  flags->Switch("help", &help, "print this help and exit");
}

// ------------------------------------------------------------- invocation

Invocation::Invocation(const Command& command, std::vector<std::string> args)
    : command_(command), args_(std::move(args)) {
  settings_.patience = command.patience;
  settings_.values = command.prints_values;
  settings_.Declare(&flags_);
}

void PrintFlag(std::string_view name) {
  std::printf("--%s\n", std::string(name).c_str());
}

std::optional<int> Invocation::Parse(size_t words_min, size_t words_max) {
  if (args_ == std::vector<std::string>{std::string(kListFlags)}) {
    for (const std::string& name : flags_.Names()) PrintFlag(name);
    return kDone;
  }
  absl::StatusOr<std::vector<std::string>> words = flags_.Parse(args_);
  if (!words.ok()) return Usage(std::string(words.status().message()));
  if (*words == std::vector<std::string>{"-h"}) settings_.help = true;
  if (settings_.help) {
    std::printf("registryctl %s: %s\n\nUsage: registryctl %s %s\n",
                std::string(command_.name).c_str(),
                std::string(command_.summary).c_str(),
                std::string(command_.name).c_str(),
                std::string(command_.words).c_str());
    if (!command_.notes.empty()) {
      std::printf("%s\n", std::string(command_.notes).c_str());
    }
    std::printf("\nExample:\n  %s\n\nFlags:\n%s",
                std::string(command_.example).c_str(), flags_.Help().c_str());
    return kDone;
  }
  words_ = *std::move(words);
  if (words_.size() < words_min) return Usage(Missing());
  if (words_.size() > words_max) {
    return Usage("unexpected argument \"" + Shown(words_[words_max]) + "\"");
  }
  if (!command_.waits && settings_.timeout == raft::Duration(0)) {
    return Usage("--timeout must be greater than zero");
  }
  if (asks_nobody_ != nullptr && *asks_nobody_) return std::nullopt;
  if (const auto wrong = CheckTls()) return wrong;
  if (const auto secret = net::ReadSecretOfEnvironment(); !secret.ok()) {
    std::string why(secret.status().message());
    // The shell has done so by now.
    if (command_.name == "account") {
      why +=
          "; if you redirected the output to this file with `>`, the shell "
          "emptied the file: use --out=FILE instead";
    }
    return Refuse(why);
  }
  if (const std::string why = net::WhyIdentityIsInvalid(net::OwnIdentity());
      !why.empty()) {
    return Refuse(why);
  }
  if (const auto id = net::ClusterIdOfEnvironment(); !id.ok()) {
    return Refuse(std::string(id.status().message()));
  }
  return CheckEndpoints();
}

// Every client of this process, and each program that it starts, reads the
// variable.
std::optional<int> Invocation::CheckTls() const {
  if (!settings_.tls.empty())
    setenv("RAREGISTRY_TLS", settings_.tls.c_str(), 1);
  const std::string folder = raregistry::internal::TlsFolderOf({});
  if (folder.empty()) return std::nullopt;
  const absl::Status usable =
      net::TlsFiles({.folder = folder, .trusted = true}, nullptr).Read();
  if (usable.ok()) return std::nullopt;
  return Refuse("--tls: " + std::string(usable.message()));
}

// One that can never answer is left out; without any left, nothing is asked.
std::optional<int> Invocation::CheckEndpoints() {
  if (settings_.endpoints.empty()) {
    return Refuse(raregistry::internal::ChooseEndpoints("").refusal);
  }
  // As the name of a host, a secret would be sent to a name server.
  if (std::ranges::any_of(settings_.endpoints, registry::ContainsSecret)) {
    return Refuse(
        "--endpoints or RAREGISTRY_ENDPOINTS contains the secret of an "
        "account; pass the secret in RAREGISTRY_SECRET instead");
  }
  std::string last;
  std::erase_if(settings_.endpoints, [&](const std::string& endpoint) {
    const auto address = net::ParseAddress(endpoint);
    if (address.ok()) return false;
    last = Shown(endpoint) + " is not a valid HOST:PORT address";
    if (settings_.endpoints.size() > 1) {
      std::fprintf(stderr, "registryctl: %s; ignoring it\n", last.c_str());
    }
    return true;
  });
  if (!settings_.endpoints.empty()) return std::nullopt;
  return Usage("--endpoints: " + last);
}

std::string Invocation::Missing() const {
  const std::vector<std::string> usage =
      absl::StrSplit(std::string(command_.words), ' ');
  return usage[std::min(words_.size(), usage.size() - 1)] + " is missing";
}

namespace {

std::string LimitOf(std::string_view what) {
  const size_t most = what == "value"      ? registry::kValueBytesMax
                      : what == "key"      ? registry::kKeyBytesMax
                      : what == "registry" ? registry::kRegistryNameBytesMax
                                           : 0;
  if (most == 0) return "";
  return "at most " + std::to_string(most) + " bytes are allowed";
}

}  // namespace

std::string Invocation::TlsTrouble() const {
  if (const auto gate = net::TlsOfEnvironment(); gate != nullptr) {
    const std::string trouble = gate->trouble();
    return trouble.empty() ? "" : "TLS: " + Shown(trouble);
  }
  // A lookup that outlasts the timeout cannot have led to a connection.
  const std::string endpoint =
      net::FindTlsOnly(endpoints(), timeout(), raft::Millis(300));
  if (endpoint.empty()) return "";
  return endpoint +
         " requires TLS: set --tls or RAREGISTRY_TLS to a directory that "
         "contains the cluster's ca.crt";
}

void Invocation::SayWhatHelps(const registry::Failure& failure) const {
  const std::string help = failure.error == Error::kPermissionDenied
                               ? WhoAsks(failure.detail)
                               : TlsTrouble();
  if (!help.empty()) std::fprintf(stderr, "  %s\n", help.c_str());
}

// What the caller can do about a refusal.
std::string Invocation::WhoAsks(std::string_view detail) {
  const bool has_one = !net::SecretOfEnvironment().empty();
  if (detail.find(registry::kWithoutSecret) != detail.npos ||
      (detail == registry::kNeedsAccount && !has_one)) {
    return std::string(
               "to authenticate, set RAREGISTRY_SECRET_FILE to a file that "
               "contains your account's\n  secret, or set RAREGISTRY_SECRET to "
               "the secret itself") +
           (detail == registry::kNeedsAccount
                ? "\n  to create the initial admin secret, run `registryctl "
                  "account secret --offline`"
                : "");
  }
  if (detail.find(registry::kWrongSecret) != detail.npos) {
    return "check RAREGISTRY_SECRET or RAREGISTRY_SECRET_FILE: the secret may "
           "have been replaced or\n  removed. If you are using the initial "
           "admin secret, put its hash in the\n  `admin_secret_sha256` setting "
           "of every node and reload the nodes";
  }
  if (detail == registry::kNeedsAccount) {
    return "authenticate as admin, or as another account with the `cluster` "
           "permission. If you are\n  using the initial admin secret, put its "
           "hash in the `admin_secret_sha256` setting of\n  every node and "
           "reload the nodes";
  }
  return "an administrator can change an account's permissions with "
         "`registryctl account allow`";
}

std::string Invocation::Explanation(Error error, std::string_view detail,
                                    bool holder) const {
  if (error == Error::kTooLarge) return LimitOf(detail);
  if (detail.find("could not write a snapshot") != detail.npos) {
    return "check that the node's disk has room for a snapshot";
  }
  if (error == Error::kUnavailable) return TlsTrouble();
  if (error == Error::kPermissionDenied) return WhoAsks(detail);
  if (words_.empty()) return "";
  const std::string first = Shown(words_[0]);
  if (error == Error::kNotFound && detail == "registry") {
    return "there is no registry " + first +
           HintOfRegistry(words_[0], ReadRegistries()) +
           "\n  list the registries with `registryctl registries`, or add one "
           "with `registryctl create`";
  }
  if (error == Error::kNotFound && detail == "key" && words_.size() > 1) {
    const std::string quote =
        words_[1].find(' ') == std::string::npos ? "" : "\"";
    return "no program holds the name " + quote + Shown(words_[1]) + quote +
           " in the registry " + first;
  }
  if (error == Error::kNotFound && detail == "session") {
    return "run `registryctl sessions` to list the open sessions";
  }
  if (error == Error::kKindMismatch && command_.name == "create") {
    return "the kind of an existing registry cannot be changed; drop " + first +
           " first, or choose another name";
  }
  if (error == Error::kConflict && detail == "registrations") {
    return "release the names in the registry first; `registryctl list " +
           first + "` shows them";
  }
  if (error == Error::kConflict && detail == "records") {
    return "delete the records first; `registryctl records list " + first +
           "` shows them, and `registryctl records delete " + first +
           " --all` deletes them";
  }
  if (error == Error::kConflict && detail == "messages") {
    const std::string type(absl::StripSuffix(first, ".hosts"));
    return "discard the messages first; `registryctl messages list " + type +
           "` shows them, and `registryctl messages discard " + type +
           "` deletes them";
  }
  if (error == Error::kNotFound && detail == registry::kTypeNotHosted) {
    return "start a host of the type " + first + " first, or check the name" +
           HintOfRegistry(words_[0], ReadRegistries());
  }
  // With a detail, --force has met a new holder, whom a retry would evict.
  if (error == Error::kAlreadyRegistered && command_.name == "records" &&
      detail.empty()) {
    return "pass --force to release the name first";
  }
  if (error == Error::kKindMismatch && command_.name == "records") {
    return "only a unique registry can contain records";
  }
  if (error == Error::kInvalid && detail == "value" && holder) {
    return "--add requires an integer value; first store an integer with "
           "--set=N --integer";
  }
  return "";
}

registry::ReadReply Invocation::ReadRegistries() const {
  registry::ClientOptions options = ReadOptions();
  options.deadline = raft::Millis(1000);
  net::BlockingClient client({.client = std::move(options)});
  return client.Read(registry::ListRegistries{});
}

std::string Invocation::HintOfRegistry(const std::string& name,
                                       const registry::ReadReply& all) {
  std::vector<std::string> names;
  for (const auto& info : all.registries) {
    if (info.name != name) names.push_back(Shown(info.name));
  }
  return Hint("", Shown(name), names);
}

void Invocation::SayIfNew(const std::string& registry) const {
  const registry::ReadReply all = ReadRegistries();
  const bool stands = std::ranges::any_of(
      all.registries,
      [&registry](const auto& info) { return info.name == registry; });
  if (stands || all.error != Error::kOk) return;
  std::fprintf(stderr, "registryctl %s: creating the registry %s%s\n",
               std::string(command_.name).c_str(), Shown(registry).c_str(),
               HintOfRegistry(registry, all).c_str());
  WarnOfSpaces(registry);
}

void Invocation::WarnOfSpaces(const std::string& registry) const {
  const auto surrounds = [&registry](std::string_view space) {
    return registry.starts_with(space) || registry.ends_with(space);
  };
  if (!surrounds(" ") && !surrounds("\u00a0")) {
    return;
  }
  std::fprintf(stderr,
               "registryctl %s: warning: the registry name \"%s\" begins or "
               "ends with a space, which is part of the name\n",
               std::string(command_.name).c_str(), Shown(registry).c_str());
}

std::vector<std::string> Invocation::TakeCommand() {
  const auto dashes = std::find(args_.begin(), args_.end(), "--");
  if (dashes == args_.end()) return {};
  std::vector<std::string> command(dashes + 1, args_.end());
  args_.erase(dashes, args_.end());
  return command;
}

std::string Invocation::TakeSubcommand() {
  std::string subcommand = std::move(words_.front());
  words_.erase(words_.begin());
  return subcommand;
}

int Invocation::Usage(std::string_view problem) const {
  const std::string name(command_.name);
  std::fprintf(stderr,
               "registryctl %s: %s\n"
               "Usage: registryctl %s %s\n"
               "Run `registryctl %s --help` for details.\n",
               name.c_str(), registry::HideSecrets(ShownLines(problem)).c_str(),
               name.c_str(), std::string(command_.words).c_str(), name.c_str());
  return kWrongUsage;
}

int Invocation::Refuse(std::string_view problem) const {
  std::fprintf(stderr, "registryctl %s: %s\n",
               std::string(command_.name).c_str(),
               registry::HideSecrets(ShownLines(problem)).c_str());
  return kWrongUsage;
}

bool Invocation::StoodStill(raft::Time begun, raft::Duration timeout) {
  // Later than any answer of a client that runs.
  constexpr raft::Duration kLate = raft::Millis(200);
  return net::Now() > begun + timeout + kLate;
}

registry::ReadReply Invocation::Read(
    net::BlockingClient* client,
    const registry::ReadOperation& operation) const {
  for (int repeats = 0;; ++repeats) {
    const raft::Time begun = net::Now();
    registry::ReadReply reply = given_timeout().has_value()
                                    ? client->Read(operation)
                                    : client->ReadTransfer(operation);
    if (reply.detail.find(registry::kResponseBreaks) != std::string::npos) {
      return reply;
    }
    // A transfer that advances and then stalls looks like a suspension.
    if (repeats == 2 && !given_timeout().has_value()) return reply;
    if (reply.error != Error::kUnavailable || !StoodStill(begun)) return reply;
  }
}

registry::ReadReply Invocation::ReadPage(net::BlockingClient* client,
                                         const registry::List& list,
                                         registry::ListCursor* cursor) const {
  while (true) {
    registry::ReadReply page = Read(client, cursor->Next(list));
    if (page.error != Error::kOk || cursor->Pass(list.registry, page)) {
      return page;
    }
  }
}

registry::ClientOptions Invocation::ReadOptions() const {
  registry::ClientOptions options;
  options.endpoints = endpoints();
  options.compares_endpoints = true;
  options.is_operator = true;
  options.open_session = false;
  options.read_identities = json() || holders_;
  options.name = DisplayName(net::OwnIdentity());
  options.deadline = timeout();
  return options;
}

registry::ClientOptions Invocation::WriteOptions(raft::Duration ttl,
                                                 bool is_operator) const {
  registry::ClientOptions options;
  options.endpoints = endpoints();
  options.compares_endpoints = true;
  options.is_operator = is_operator;
  options.appends_shortage = true;
  options.session_ttl = ttl;
  options.identity = net::OwnIdentity();
  options.deadline = timeout();
  return options;
}

int Invocation::Report(Error error, std::string_view detail,
                       const std::optional<registry::Registration>& holder,
                       const registry::SessionIdentities& identities) const {
  const std::string name(ToString(error));
  if (json()) {
    PrintJsonObject(registry::WriteErrorFields, name,
                    registry::HideSecrets(std::string(detail)), holder,
                    identities);
    return ExitCodeOf(error);
  }
  std::string text = name;
  const std::string plain = registry::PlainDetail(error, detail);
  if (!plain.empty()) text += ": " + Shown(plain);
  if (holder.has_value()) {
    text +=
        "\n  held by " +
        ShownHolder(holder->pid, IdentityOf(identities, holder->pid.session)) +
        " since revision " + std::to_string(holder->revision.value()) +
        " with the value " + ShownValue(holder->value) +
        ", last changed at revision " +
        std::to_string(holder->modified.value());
  }
  const std::string more = Explanation(error, detail, holder.has_value());
  std::fprintf(
      stderr, "registryctl %s: %s\n%s", std::string(command_.name).c_str(),
      registry::HideSecrets(text).c_str(),
      more.empty() ? "" : registry::HideSecrets("  " + more + "\n").c_str());
  return ExitCodeOf(error);
}

// ----------------------------------------------------------------- output

void PrintBare(const registry::Value& value) {
  const auto* text = std::get_if<std::string>(&value);
  const std::string bytes =
      text != nullptr ? *text : std::to_string(std::get<int64_t>(value));
  std::fwrite(bytes.data(), 1, bytes.size(), stdout);
  std::putchar('\n');
}

void PrintJson(JsonWriter* json) { std::printf("%s\n", json->Take().c_str()); }

void PrintTable(const std::vector<std::vector<std::string>>& rows) {
  std::vector<size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i) {
      widths[i] = std::max(widths[i], row[i].size());
    }
  }
  for (const auto& row : rows) {
    std::string line;
    for (size_t i = 0; i < row.size(); ++i) {
      line += row[i];
      if (i + 1 < row.size()) line.append(widths[i] + 2 - row[i].size(), ' ');
    }
    std::printf("%s\n", line.c_str());
  }
}

}  // namespace raregistry::tools::registryctl
