// Registries as a whole: created, described and dropped.
#include <utility>

#include "registry/state/reply.h"
#include "registry/state/state_entries.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {
namespace {

size_t MetadataBytes(std::string_view key, const Value& value) {
  const auto* text = std::get_if<std::string>(&value);
  return kRegistrationBytes + key.size() +
         (text != nullptr ? text->size() : size_t{8});
}

}  // namespace

CommandReply StateMachine::Decide(const Context& at,
                                  CreateRegistry&& operation) {
  if (const Registry* registry = FindRegistry(operation.registry)) {
    if (registry->kind() == operation.kind) return Reply(registry->created());
    return Reply(at.index, Error::kKindMismatch, ToString(registry->kind()));
  }
  if (registry_of_name_.size() >= kRegistriesMax) {
    return Reply(at.index, Error::kNoSpace, "registries");
  }
  registry_of_name_.emplace(operation.registry, at.index);
  const auto added = registries_.try_emplace(
      at.index, std::move(operation.registry), operation.kind, at.index);
  digest_ += DigestOf(added.first->second);
  registries_changed_ = at.index;
  return Reply(at.index);
}

CommandReply StateMachine::Decide(const Context& at, SetMetadata&& operation) {
  Registry* registry = FindRegistry(operation.registry);
  if (registry == nullptr) {
    return Reply(at.index, Error::kNotFound, "registry");
  }
  Registry::Metadata& metadata = *registry->mutable_metadata();
  size_t bytes = 0;
  work_ += kStepWork * metadata.size();
  for (const auto& [key, entry] : metadata) {
    if (key != operation.key) bytes += MetadataBytes(key, entry.value);
  }
  if (operation.value &&
      bytes + MetadataBytes(operation.key, *operation.value) >
          kMetadataBytesMax) {
    return Reply(at.index, Error::kNoSpace, "metadata");
  }
  CommandReply reply = Reply(at.index);
  Revision revision = at.index;
  if (const auto before = metadata.find(operation.key);
      before != metadata.end()) {
    if (cut_) CutMetadata(*registry, before->first, before->second);
    digest_ -= MetadataDigest(*registry, before->first, before->second);
    text_bytes_ -= MemoryOfMetadata(before->first, before->second.value);
    revision = before->second.revision;
    reply.previous = std::move(before->second.value);
    metadata.erase(before);
  }
  if (operation.value) {
    text_bytes_ += MemoryOfMetadata(operation.key, *operation.value);
    const auto added =
        metadata.try_emplace(std::move(operation.key),
                             Registration{.value = *std::move(operation.value),
                                          .revision = revision,
                                          .modified = at.index});
    digest_ +=
        MetadataDigest(*registry, added.first->first, added.first->second);
  }
  return reply;
}

// Only an empty one: a program that holds a name there would not learn that the
// name is gone.
CommandReply StateMachine::Decide(const Context& at, DropRegistry&& operation) {
  Registry* registry = FindRegistry(operation.registry);
  if (registry == nullptr) {
    return Reply(at.index, Error::kNotFound, "registry");
  }
  if (registry->registrations() > 0) {
    return Reply(at.index, Error::kConflict, "registrations");
  }
  if (records_.HasRecords(registry->created())) {
    return Reply(at.index, Error::kConflict, "records");
  }
  // Without TYPE.hosts, nothing could send to the type.
  std::string_view type = operation.registry;
  if (type.ends_with(kActorHostsSuffix)) {
    type.remove_suffix(kActorHostsSuffix.size());
  }
  if (messages().Has(registry->created()) ||
      messages().Has(CreatedOf(type).value_or(Revision()))) {
    return Reply(at.index, Error::kConflict, "messages");
  }
  mailboxes_.SetInterruption(registry->created(), std::nullopt, Update());
  digest_ -= DigestOf(*registry);
  for (const auto& [key, entry] : registry->metadata()) {
    digest_ -= MetadataDigest(*registry, key, entry);
    text_bytes_ -= MemoryOfMetadata(key, entry.value);
    work_ += kItemWork;
  }
  registry->Drop(at.index);
  dropped_.push_back(registry->created());
  registry_of_name_.erase(operation.registry);
  registries_changed_ = at.index;
  if (telling_) {
    drops_.push_back(
        {std::move(operation.registry), registry->created(), at.index});
  }
  return Reply(at.index);
}

// A snapshot needs only the registries that existed when it began, so it keeps
// at most kRegistriesMax dropped ones in memory, however long it takes. Only a
// session that ended before the drop can have left records in a registry.
void StateMachine::ForgetDropped() {
  std::erase_if(dropped_, [this](Revision created) {
    if (cut_ && created <= cut_->index) return false;
    const auto registry = registries_.find(created);
    if (freeing() && freeing_.front().at <= registry->second.dropped()) {
      return false;
    }
    registries_.erase(registry);
    return true;
  });
}

ReadReply StateMachine::Answer(const Metadata& operation) const {
  ReadReply reply;
  const Registry* registry = FindRegistry(operation.registry);
  if (registry == nullptr) {
    reply.error = Error::kNotFound;
    reply.detail = "registry";
    return reply;
  }
  for (const auto& [key, entry] : registry->metadata()) {
    reply.keys.push_back(key);
    reply.registrations.push_back(entry);
  }
  return reply;
}

}  // namespace raregistry::registry
