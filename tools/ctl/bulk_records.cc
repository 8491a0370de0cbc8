#include "tools/ctl/bulk_records.h"

#include <algorithm>
#include <cstdio>
#include <functional>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "registry/http_api/record_write.h"
#include "tools/ctl/cluster_messages.h"
#include "tools/ctl/leftover_messages.h"
#include "tools/ctl/progress.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::CallResult;
using registry::CommandReply;
using registry::Error;
using registry::ReadReply;
using registry::RecordWrite;

constexpr uint32_t kDeletionsInFlight = 256;

// Sends the commands of `write` in turn. `done` always gets a CommandReply.
void StartRecordWrite(net::AsyncClient* client, RecordWrite write,
                      const net::AsyncClient::Done& done) {
  registry::CallBody next = write.next();
  client->StartTransfer(std::move(next),
                        [client, write = std::move(write),
                         done](const CallResult& result) mutable {
                          if (auto reply = write.Take(result)) {
                            return done(*reply);
                          }
                          StartRecordWrite(client, std::move(write), done);
                        });
}

registry::SaveRecord SaveOf(const ImportLine& entry,
                            registry::Revision token = {}) {
  return {.registry = entry.registry,
          .key = entry.key,
          .token = token,
          .value = std::get<std::string>(entry.value)};
}

void SaveImported(net::AsyncClient* client, const ImportLine& entry,
                  const RegistryKinds& kinds, bool force,
                  const net::AsyncClient::Done& done) {
  const auto on_saved = [=, &entry, &kinds](const CallResult& result) {
    const CommandReply reply = AsCommandReply(result);
    if (reply.error != Error::kAlreadyRegistered ||
        !reply.current.has_value()) {
      return done(result);
    }
    const registry::Registration& holder = *reply.current;
    if (holder.pid.session == client->client().session()) {
      // The file has both a name and a record with this key.
      client->StartTransfer(registry::Operation(SaveOf(entry, holder.revision)),
                            done);
    } else if (force &&
               IsActorEntry(kinds, entry.registry, entry.key, holder.value)) {
      StartRecordWrite(
          client, RecordWrite({.save = SaveOf(entry), .force = true}), done);
    } else {
      done(result);
    }
  };
  client->StartTransfer(registry::Operation(SaveOf(entry)), on_saved);
}

// Deletes one page of keys at a time. A held name does not stop the deletion,
// but any other failure does.
class RecordDeletion {
 public:
  RecordDeletion(const Invocation& ctl, std::string prefix, bool force)
      : ctl_(ctl),
        prefix_(std::move(prefix)),
        force_(force),
        actors_{.type = ctl.word(0),
                .range = registry::KeyRange::OfPrefix(prefix_)},
        client_(&loop_, Options(ctl)) {}

  int Run(bool discard_messages) {
    std::vector<std::string> keys;  // in order
    DeleteIf([&](const std::string& key) {
      if (discard_messages) {
        keys.push_back(key);
      }
      return true;
    });
    held_ = actors_.spared_keys.size();
    if (discard_messages && failure_.error == Error::kOk) {
      discarded_ = DiscardLeftoverMessages(ctl_, actors_);
      if (before_.value == 0) {
        before_ = discarded_->before;
        SayRevisionBefore(ctl_, before_);
      }
      // A message may have run before the discard, and created a record again.
      if (discarded_->error == Error::kOk && discarded_->remaining == 0) {
        const size_t removed_once = removed_;
        DeleteIf([&](const std::string& key) {
          return std::ranges::binary_search(keys, key) &&
                 !actors_.spared_keys.contains(key);
        });
        removed_ = removed_once;
      }
    }
    if (client_.client().session() != registry::SessionId()) {
      client_.Start(
          registry::Operation(registry::EndSession{}), [](const CallResult&) {},
          kEndTimeout);
      AwaitResponses();
    }
    return Report();
  }

 private:
  void DeleteIf(const std::function<bool(const std::string&)>& selects) {
    registry::ListRecords list{.registry = actors_.type,
                               .range = actors_.range,
                               .limit = kDeletionsInFlight,
                               .keys_only = true};
    net::BlockingClient reader({.client = ctl_.ReadOptions()});
    Progress progress;
    ReadReply page;
    do {
      page = ctl_.Read(&reader, list);
      failure_ = {.error = page.error, .detail = page.detail};
      for (const std::string& key : page.keys) {
        list.after = key;
        if (selects(key)) {
          Delete(key);
        }
      }
      const bool said = before_.value != 0;
      AwaitResponses();
      // An operator who notices a mistake interrupts the command.
      if (!said) {
        progress.Clear();
        SayRevisionBefore(ctl_, before_);
      }
      progress.Show([this] { return absl::StrCat(removed_, " deleted"); });
    } while (page.more && failure_.error == Error::kOk);
  }

  static registry::ClientOptions Options(const Invocation& ctl) {
    registry::ClientOptions options = ctl.WriteOptions(kRecordWriterLease);
    options.in_flight_max = kDeletionsInFlight;
    return options;
  }

  void AwaitResponses() {
    loop_.RunUntil([this] { return client_.unfinished() == 0; });
  }

  void Delete(const std::string& key) {
    const registry::SaveRecord save{
        .registry = ctl_.word(0), .key = key, .value = ""};
    const auto count = [this, key](const CallResult& result) {
      const auto& reply = std::get<CommandReply>(result);
      if (reply.error == Error::kOk) {
        removed_ += reply.removed;
        before_.Note(reply.revision);
      } else if (reply.error == Error::kAlreadyRegistered) {
        actors_.spared_keys.insert(key);
      } else if (failure_.error != Error::kOutcomeUnknown) {
        failure_ = reply;
      }
    };
    StartRecordWrite(&client_, RecordWrite({.save = save, .force = force_}),
                     count);
  }

  int Report() const {
    if (failure_.error != Error::kOk) {
      if (removed_ > 0) {
        std::fprintf(stderr,
                     "registryctl records: stopped after %zu deletions; run "
                     "the command again to delete the rest\n",
                     removed_);
      }
      return ctl_.Report(failure_);
    }
    if (discarded_.has_value() && discarded_->error != Error::kOk) {
      return ctl_.Report(discarded_->error, discarded_->detail);
    }
    const size_t held = actors_.spared_keys.size();
    if (ctl_.json()) {
      PrintJsonObject([&](JsonWriter* json) {
        json->Key("registry").Text(ctl_.word(0));
        json->Key("prefix").Text(prefix_);
        json->Key("removed").Unsigned(removed_);
        json->Key("held").Unsigned(held);
        if (discarded_.has_value()) {
          WriteLeftoverFields(*discarded_, json);
        }
        WriteRevisionBefore(before_, json);
      });
    } else if (!ctl_.bare()) {
      std::printf("deleted %zu record%s\n", removed_, removed_ == 1 ? "" : "s");
      if (discarded_.has_value()) {
        std::printf("discarded %s\n",
                    MessageCount(discarded_->changed).c_str());
      }
    }
    if (!discarded_.has_value()) {
      WarnOfLeftoverMessages(ctl_, actors_);
    }
    const int code = ReportRemaining(discarded_.value_or(SweepResult()));
    if (held > held_) {
      std::fprintf(stderr,
                   "registryctl records: %zu of the deleted actors had already "
                   "created their records again, and hold their names; their "
                   "messages were discarded; pass --force to delete them\n",
                   held - held_);
    }
    if (held_ == 0) {
      return held == 0 ? code : kRefused;
    }
    std::fprintf(
        stderr,
        "registryctl records: kept %zu %s held; pass --force to release the "
        "names first\n",
        held_, held_ == 1 ? "record whose name is" : "records whose names are");
    return kRefused;
  }

  const Invocation& ctl_;
  const std::string prefix_;
  const bool force_;
  MessageSelection actors_;  // spares the keys whose names are held
  net::EventLoop loop_;
  net::AsyncClient client_;
  size_t removed_ = 0;
  RevisionBefore before_;
  size_t held_ = 0;  // in the first pass
  std::optional<SweepResult> discarded_;
  CommandReply failure_;
};

}  // namespace

std::string DetailOf(const CallResult& result) {
  if (const auto* failure = std::get_if<registry::Failure>(&result)) {
    return failure->detail;
  }
  if (const auto* reply = std::get_if<CommandReply>(&result)) {
    return reply->detail;
  }
  const auto* read = std::get_if<ReadReply>(&result);
  return read != nullptr ? read->detail : "";
}

CommandReply AsCommandReply(const CallResult& result) {
  if (const auto* reply = std::get_if<CommandReply>(&result)) {
    return *reply;
  }
  return {.error = registry::ErrorOf(result), .detail = DetailOf(result)};
}

// The read prevents this:
//   an import is interrupted; an imported actor commits a call
//   the import is repeated, and undoes the call
void ImportRecord(net::AsyncClient* client, const ImportLine& entry,
                  const RegistryKinds& kinds, bool force,
                  const net::AsyncClient::Done& done) {
  const auto on_read = [=, &entry, &kinds](const CallResult& result) {
    if (registry::ErrorOf(result) != Error::kOk) return done(result);
    const auto& found = std::get<ReadReply>(result).registrations;
    if (!found.empty() && found[0].value == entry.value) return done(result);
    if (found.empty() || force) {
      return SaveImported(client, entry, kinds, force, done);
    }
    done(CommandReply{.error = Error::kConflict,
                      .detail = "the record exists with a different value"});
  };
  const registry::ListRecords read{
      .registry = entry.registry,
      .range = registry::KeyRange::OfKey(entry.key)};
  client->StartTransfer(registry::ReadOperation(read), on_read);
}

int DeleteRecords(const Invocation& ctl, const std::string& prefix, bool force,
                  bool discard_messages) {
  return RecordDeletion(ctl, prefix, force).Run(discard_messages);
}

}  // namespace raregistry::tools::registryctl
