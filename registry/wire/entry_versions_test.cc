// The meaning of a log entry depends only on the cluster version at its index.
#include <fstream>
#include <map>
#include <string>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "rapidcheck/gtest.h"
#include "registry/protocol/generators.h"
#include "registry/state/state_machine.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace entry_versions {
namespace {

constexpr int kUnknownField = 1'000;

// The version of each field of a message, from the comments in registry.proto.
// So a new field is tested as soon as it is declared.
std::map<int, raft::Version> DeclaredFields(const std::string& message) {
  std::ifstream file("registry/wire/registry.proto");
  std::map<int, raft::Version> fields;
  bool inside = false;
  for (std::string line; std::getline(file, line);) {
    inside = line == "message " + message + " {" || (inside && line != "}");
    const size_t number = line.find(" = ");
    if (!inside || number == std::string::npos) continue;
    const size_t note = line.find("// version ");
    fields[std::stoi(line.substr(number + 3))] = raft::Version(
        note == std::string::npos ? 1 : std::stoi(line.substr(note + 11)));
  }
  return fields;
}

std::string Varint(uint64_t number) {
  std::string bytes;
  for (; number >= 0x80; number >>= 7) {
    bytes += static_cast<char>(number | 0x80);
  }
  return bytes + static_cast<char>(number);
}

std::string Field(int number, const std::string& content) {
  return Varint(number << 3 | 2) + Varint(content.size()) + content;
}

// Fields that a release of this version does not know, with any content.
std::string StrayFields(raft::Version version) {
  static const auto* const declared = new auto(DeclaredFields("Command"));
  std::vector<int> numbers = {kUnknownField};
  for (const auto& [number, since] : *declared) {
    if (since > version) numbers.push_back(number);
  }
  std::string bytes;
  for (int left = testing::DrawInRange(0, 4); left > 0; --left) {
    const int number = *rc::gen::elementOf(numbers);
    bytes +=
        *rc::gen::arbitrary<bool>()
            ? Varint(number << 3) + Varint(testing::DrawNumber())
            : Field(number, *rc::gen::oneOf(rc::gen::just(std::string()),
                                            rc::gen::arbitrary<std::string>()));
  }
  return bytes;
}

StateMachine MachineAt(raft::Version version) {
  StateMachine machine;
  if (version == raft::kFirstVersion) return machine;
  machine.Apply({.index = Revision(1),
                 .kind = raft::EntryKind::kVersion,
                 .payload = raft::Bytes(raft::EncodeVersion(version))});
  return machine;
}

TEST(EntryVersions, TheFieldsOfReleasedVersionsAreFrozen) {
  std::map<uint32_t, std::vector<int>> by_version;
  for (const auto& [number, since] : DeclaredFields("Command")) {
    if (since <= raft::Version(5)) by_version[since.value()].push_back(number);
  }
  const std::map<uint32_t, std::vector<int>> released = {
      {1, {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}},
      {2, {12, 13, 14, 15, 16, 17, 18}},
      {3, {19, 20, 21, 22}},
      {4, {23, 24}},
      {5, {25, 26, 27, 28, 29, 30}}};
  EXPECT_EQ(by_version, released);
}

RC_GTEST_PROP(EntryVersions, LaterAndUnknownFieldsChangeNothing, ()) {
  Command command = *testing::Any<Command>();
  for (raft::Version version = raft::kFirstVersion;
       version <= raft::kNewestVersion; ++version) {
    const std::string plain = EncodeCommand(command);
    const std::string stray =
        StrayFields(version) + plain + StrayFields(version);
    const std::optional<Command> meaning = DecodeEntry(plain, version);
    RC_ASSERT(DecodeEntry(stray, version) == meaning);
    RC_ASSERT(meaning.has_value() == (VersionOf(command.operation) <= version));
    Operation expected = command.operation;
    auto* const take = std::get_if<TakeMessages>(&expected);
    if (take != nullptr && version < kSchedulingSince) take->allowance = {};
    if (meaning) RC_ASSERT(meaning->operation == expected);

    StateMachine one = MachineAt(version);
    StateMachine other = one;
    const Revision index = one.applied() + 1;
    RC_ASSERT(one.Apply(index, plain) == other.Apply(index, stray));
    RC_ASSERT(one.digest() == other.digest());
  }
}

// Protobuf merges the two parts of a message that occurs twice.
TEST(EntryVersions, ALaterFieldWithinAnOperationIsSkipped) {
  const Command command{
      SessionId(1), Sequence(1), Sequence(),
      ActFor{.nonce = "nonce-of-http", .what = EndProcess{3}, .fenced = true}};
  int later = 0;
  for (const auto& [number, since] : DeclaredFields("GuardedActFor")) {
    if (since <= ActFor::kGuardedSince) continue;
    ++later;
    const std::string stray =
        EncodeCommand(command) + Field(23, Field(number, ""));
    EXPECT_EQ(DecodeEntry(stray, ActFor::kGuardedSince), command);
    EXPECT_NE(DecodeEntry(stray, since), command);
  }
  EXPECT_GT(later, 0);
}

}  // namespace
}  // namespace entry_versions
}  // namespace raregistry::registry
