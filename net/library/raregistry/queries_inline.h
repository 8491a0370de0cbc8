// The inline part of atomic and confirmed updates, counts, keys, metadata and
// members. client_inline.h explains why it is inline. Users include client.h.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_QUERIES_INLINE_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_QUERIES_INLINE_H_

#include <raregistry/client.h>
#include <raregistry/client_inline.h>
#include <raregistry/queries_exports.h>
#include <raregistry/values_inline.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace raregistry {
inline namespace v1 {

namespace internal {
// These four functions free the Answer.
inline Error TakeError(const Answer* given) {
  return ToError(Own(given).get());
}
inline Result<size_t> ToCount(const Answer* given) {
  const AnswerPtr answer = Own(given);
  if (!IsOk(answer)) return ToError(given);
  return static_cast<size_t>(NumberOf(given));
}
inline Result<Value> ToOneValue(const Answer* given) {
  const AnswerPtr answer = Own(given);
  if (!IsOk(answer)) return ToError(given);
  return ValueOf(ValueAt(given, 0));
}
inline Result<std::vector<std::string>> ToKeys(const Answer* given) {
  const AnswerPtr answer = Own(given);
  if (!IsOk(answer)) return ToError(given);
  std::vector<std::string> keys;
  keys.reserve(SizeOf(given));
  for (size_t i = 0; i < SizeOf(given); ++i) keys.emplace_back(KeyAt(given, i));
  return keys;
}

inline Error SetMetadataOf(Registry* registry, std::string_view key,
                           const Value& value) {
  const std::string text = value.text();
  const Data data = ToData(value, text);
  return TakeError(WriteMetadata(registry, key, &data));
}
}  // namespace internal

inline Error Held::UpdateAndWait(Value value, Timeout timeout) {
  const std::string text = value.text();
  return internal::TakeError(
      internal::UpdateAndWait(held_.get(), internal::ToData(value, text),
                              internal::Milliseconds(timeout)));
}

inline Error View::error() const {
  return internal::TakeError(internal::ErrorOfView(view_.get()));
}

// -------------------------------------------------------------- UniqueRegistry

inline Result<Value> UniqueRegistry::Update(
    std::string_view key, std::function<Value(const Value&)> change,
    Timeout timeout) const {
  if (!change) {
    Error empty;
    empty.code = Code::kInvalid;
    empty.message = "Nothing was updated: the function is empty.";
    return empty;
  }
  const std::unique_ptr<internal::Updating, void (*)(internal::Updating*)>
      updating(internal::BeginUpdate(registry_.get(), key,
                                     internal::Milliseconds(timeout)),
               &internal::EndUpdate);
  auto answer =
      internal::Own(internal::ContinueUpdate(updating.get(), nullptr));
  while (internal::IsOk(answer) && internal::NumberOf(answer.get()) == 0) {
    const Value value =
        change(internal::ValueOf(internal::ValueAt(answer.get(), 0)));
    const std::string text = value.text();
    const internal::Data data = internal::ToData(value, text);
    answer = internal::Own(internal::ContinueUpdate(updating.get(), &data));
  }
  return internal::ToOneValue(answer.release());
}
inline Result<Registration> UniqueRegistry::LookupStale(
    std::string_view key, std::chrono::milliseconds max_staleness) const {
  const auto answer = internal::Own(
      internal::LookupStale(registry_.get(), key, max_staleness.count()));
  if (!internal::IsOk(answer)) return internal::ToError(answer.get());
  return internal::RegistrationAt(answer.get(), 0);
}
inline Result<size_t> UniqueRegistry::Count(std::string_view key) const {
  return internal::ToCount(internal::CountKey(registry_.get(), key));
}
inline Result<size_t> UniqueRegistry::CountAll(std::string_view prefix) const {
  return internal::ToCount(internal::CountPrefix(registry_.get(), prefix));
}
inline Result<std::vector<std::string>> UniqueRegistry::Keys(
    std::string_view prefix) const {
  return internal::ToKeys(internal::ListKeys(registry_.get(), prefix));
}
inline Error UniqueRegistry::SetMetadata(std::string_view key,
                                         Value value) const {
  return internal::SetMetadataOf(registry_.get(), key, value);
}
inline Result<Value> UniqueRegistry::Metadata(std::string_view key) const {
  return internal::ToOneValue(internal::ReadMetadata(registry_.get(), key));
}
inline Error UniqueRegistry::RemoveMetadata(std::string_view key) const {
  return internal::TakeError(
      internal::WriteMetadata(registry_.get(), key, nullptr));
}

// ----------------------------------------------------------- DuplicateRegistry

inline Result<std::vector<Registration>> DuplicateRegistry::LookupStale(
    std::string_view key, std::chrono::milliseconds max_staleness) const {
  return internal::AllOrError(internal::Own(
      internal::LookupStale(registry_.get(), key, max_staleness.count())));
}
inline Result<std::vector<Registration>> DuplicateRegistry::Wait(
    std::string_view key, Timeout timeout) const {
  return internal::AllOrError(internal::Own(
      internal::Wait(registry_.get(), key, internal::Milliseconds(timeout))));
}
inline void DuplicateRegistry::Monitor(
    const Registration& registration,
    std::function<void(const Change&)> ended) const {
  // The library tells the two kinds apart by the registry that it was given.
  UniqueRegistry(registry_).Monitor(registration, std::move(ended));
}
inline MonitorHandle DuplicateRegistry::StartMonitor(
    const Registration& registration,
    std::function<void(const Change&)> ended) const {
  return UniqueRegistry(registry_).StartMonitor(registration, std::move(ended));
}
inline Result<size_t> DuplicateRegistry::Count(std::string_view key) const {
  return internal::ToCount(internal::CountKey(registry_.get(), key));
}
inline Result<size_t> DuplicateRegistry::CountAll(
    std::string_view prefix) const {
  return internal::ToCount(internal::CountPrefix(registry_.get(), prefix));
}
inline Result<std::vector<std::string>> DuplicateRegistry::Keys(
    std::string_view prefix) const {
  return internal::ToKeys(internal::ListKeys(registry_.get(), prefix));
}
inline Error DuplicateRegistry::SetMetadata(std::string_view key,
                                            Value value) const {
  return internal::SetMetadataOf(registry_.get(), key, value);
}
inline Result<Value> DuplicateRegistry::Metadata(std::string_view key) const {
  return internal::ToOneValue(internal::ReadMetadata(registry_.get(), key));
}
inline Error DuplicateRegistry::RemoveMetadata(std::string_view key) const {
  return internal::TakeError(
      internal::WriteMetadata(registry_.get(), key, nullptr));
}

// ---------------------------------------------------------------------- Client

inline Result<std::vector<MemberInfo>> Client::Members() const {
  const auto answer = internal::Own(internal::ListMembers(client_.get()));
  if (!internal::IsOk(answer)) return internal::ToError(answer.get());
  std::vector<MemberInfo> members(internal::MemberCountOf(answer.get()));
  for (size_t i = 0; i < members.size(); ++i) {
    members[i].node = internal::MemberNodeAt(answer.get(), i);
    members[i].role =
        static_cast<Role>(internal::MemberRoleAt(answer.get(), i));
    members[i].leader = internal::MemberLeadsAt(answer.get(), i);
    members[i].peer_address = internal::PeerAddressAt(answer.get(), i);
    members[i].client_address = internal::ClientAddressAt(answer.get(), i);
  }
  return members;
}

}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_QUERIES_INLINE_H_
