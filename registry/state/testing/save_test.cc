// Examples for the section "Records" of docs/internals/operations.md.
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "raft/base/little_endian.h"
#include "raregistry/registry/wire/registry.pb.h"
#include "registry/protocol/rules.h"
#include "registry/state/snapshot_loader.h"
#include "registry/state/testing/state_machine_fixture.h"

namespace raregistry::registry {
namespace {

// Session a_ holds u/k with token_. Session b_ is the caller.
class SaveTest : public RegistrationTest {
 protected:
  using Kind = CallConflict::Kind;
  using Conflicts = std::vector<CallConflict>;
  using Strings = std::vector<std::string>;

  void SetUp() override {
    machine_.Apply(raft::Entry{
        .index = raft::Index(1),
        .kind = raft::EntryKind::kVersion,
        .payload = raft::Bytes(raft::EncodeVersion(SaveRecord::kSince))});
    RegistrationTest::SetUp();
    token_ = Do(a_, Register{"u", "k", "actor"}).revision;
  }
  CommandReply Save(std::optional<std::string> value,
                    std::vector<SavedCall> calls = {}) {
    return Do(a_,
              SaveRecord{"u", "k", token_, std::move(value), std::move(calls)});
  }
  CommandReply Put(const std::string& key, const std::string& value) {
    return Do(b_, SaveRecord{"u", key, Revision(), value});
  }
  SavedCall Call(uint32_t slot, uint64_t sequence,
                 const std::string& response = "") const {
    return {b_, slot, Sequence(sequence), false, response};
  }
  std::vector<SavedCall> Calls(uint32_t first, uint32_t count) const {
    std::vector<SavedCall> calls(count, Call(0, 1));
    for (SavedCall& call : calls) call.slot = first++;
    return calls;
  }
  std::string Stored(const std::string& key = "k") const {
    const StoredRecord* record = machine_.FindRecord("u", key);
    return record == nullptr ? "none" : record->value;
  }
  // Why a snapshot is refused after `edit` has been applied to its entries.
  std::string LoadError(void (*edit)(wire::SnapshotRecord*)) {
    machine_.BeginSnapshot();
    std::string bytes;
    while (machine_.TakeSlice(1024, &bytes)) {
    }
    std::string edited;
    for (size_t at = 0; at < bytes.size();) {
      const auto size = raft::little_endian::Get<uint32_t>(bytes, at);
      wire::SnapshotRecord entry;
      EXPECT_TRUE(
          entry.ParseFromString(bytes.substr(at + kSnapshotLengthBytes, size)));
      at += kSnapshotLengthBytes + size;
      edit(&entry);
      raft::little_endian::Put(static_cast<uint32_t>(entry.ByteSizeLong()),
                               &edited);
      entry.AppendToString(&edited);
    }
    SnapshotLoader loader;
    loader.Add(edited).IgnoreError();  // Finish repeats the error
    const std::string message(loader.Finish().status().message());
    const size_t colon = message.find(": ");
    return colon == std::string::npos ? message : message.substr(colon + 2);
  }

  const std::string largest_ = std::string(kValueBytesMax, 'x');
  Revision token_;
};

TEST_F(RegistrationTest, SaveNeedsVersionFour) {
  machine_.Apply(raft::Entry{
      .index = machine_.applied() + 1,
      .kind = raft::EntryKind::kVersion,
      .payload = raft::Bytes(raft::EncodeVersion(raft::Version(3)))});
  const SaveRecord save{"u", "k", Revision(), "v"};
  EXPECT_EQ(Do(a_, save), Now(Error::kInvalid, "command"));
  EXPECT_EQ(Do(a_, ActFor{.nonce = "session-b", .what = save}),
            Now(Error::kInvalid, "command"));
}

TEST_F(SaveTest, ARecordOutlivesItsHolderAndBlocksADrop) {
  const Revision saved = Save("one").revision;
  EXPECT_EQ(Save(std::nullopt), Now(Error::kOk));
  Do(a_, EndSession{});
  EXPECT_EQ(machine_.Read(ListRecords{"u"}).registrations.at(0),
            (Registration{.value = "one", .modified = saved}));
  EXPECT_EQ(Do(b_, DropRegistry{"u"}), Now(Error::kConflict, "records"));
  EXPECT_EQ(Put("k", ""), NowRemoved(1));
  EXPECT_EQ(Put("k", ""), NowRemoved(0));
  EXPECT_EQ(Do(b_, DropRegistry{"u"}), Now(Error::kOk));
}

TEST_F(SaveTest, OnlyTheCurrentHolderSaves) {
  const Registration holder = Look("u", "k").at(0);
  EXPECT_EQ(Do(a_, SaveRecord{"x", "k"}), Now(Error::kNotFound, "registry"));
  EXPECT_EQ(Do(a_, SaveRecord{"d", "k"}),
            Now(Error::kKindMismatch, "duplicate"));
  EXPECT_EQ(Put("k", "v"), Now(Error::kAlreadyRegistered, holder));
  EXPECT_EQ(Do(b_, SaveRecord{"u", "k", token_, "v"}),
            Now(Error::kNotOwner, holder));
  Do(a_, Unregister{"u", "k"});
  EXPECT_EQ(Save("v"), Now(Error::kNotOwner));
  Do(a_, Register{"u", "k", "actor"});
  EXPECT_EQ(Save("v").error, Error::kNotOwner);
  EXPECT_EQ(Stored(), "none");
}

TEST_F(SaveTest, AConflictListsEveryOffendingCallAndChangesNothing) {
  const SessionId permanent = Open("permanent", raft::Duration(0));
  Save("one", {{b_, 0, Sequence(5), true, "threw"}, Call(1, 6)});
  EXPECT_EQ(Save("two", {Call(0, 5)}).detail, "duplicate");
  const CommandReply reply =
      Save("two",
           {Call(0, 5), Call(2, 7), Call(1, 4), {permanent}, {SessionId(999)}});
  EXPECT_EQ(reply.error, Error::kConflict);
  EXPECT_EQ(reply.detail, "obsolete");
  EXPECT_EQ(reply.conflicts, (Conflicts{{0, Kind::kDuplicate, true, "threw"},
                                        {2, Kind::kObsolete},
                                        {3, Kind::kNoSession},
                                        {4, Kind::kNoSession}}));
  EXPECT_EQ(Stored(), "one");
  EXPECT_EQ(machine_.records().FindReceipt(b_, "u", 2), nullptr);
  EXPECT_EQ(Save("two", {Call(0, 7)}), Now(Error::kOk));
  EXPECT_EQ(machine_.records().ReceiptCountOf(b_), 2U);
}

TEST_F(SaveTest, TheLargestConflictFitsASnapshot) {
  for (uint32_t slot = 0; slot < 3; ++slot) {
    Save("v", {Call(slot, 1, largest_)});
  }
  Save("v", Calls(3, 61));
  const Conflicts conflicts = Save("v", Calls(0, 64)).conflicts;
  ASSERT_EQ(conflicts.size(), 63U);
  EXPECT_EQ(conflicts[2].index, 3U);
  EXPECT_EQ(LoadError([](wire::SnapshotRecord*) {}), "");
}

TEST_F(SaveTest, FromVersionFiveANewCallNeedsTheCallPermission) {
  const Revision by =
      Apply({.operation = TakeAdminSecret{std::string(kSecretHashBytes, 's')}})
          .revision;
  const auto as_admin = [&](Operation operation) {
    return Apply({a_, ++sequence_, {}, std::move(operation), by});
  };
  const auto allow_caller = [&](const char* grant) {
    as_admin(
        ChangeAccount{"anonymous", AllowAccount{{ParseGrant(grant).value()}}});
  };
  const auto save = [&](const char* value, std::vector<SavedCall> calls) {
    return as_admin(SaveRecord{"u", "k", token_, value, std::move(calls)});
  };
  allow_caller("call:u:other");
  EXPECT_EQ(save("one", {Call(0, 1, largest_), Call(1, 1, largest_)}),
            Now(Error::kOk));
  EXPECT_EQ(save("one", {Call(2, 1, "omitted")}), Now(Error::kOk));
  machine_.Apply(raft::Entry{
      .index = machine_.applied() + 1,
      .kind = raft::EntryKind::kVersion,
      .payload = raft::Bytes(raft::EncodeVersion(raft::Version(5)))});

  std::vector<SavedCall> calls = Calls(0, 64);
  calls.back().session = a_;
  const Conflicts conflicts = save("two", calls).conflicts;
  ASSERT_EQ(conflicts.size(), 62U);
  EXPECT_EQ(conflicts[1].kind, Kind::kDuplicate);
  EXPECT_EQ(
      conflicts[2],
      (CallConflict{
          3, Kind::kNoSession, false,
          "the caller's account lacks the `call` permission for this actor"}));
  EXPECT_EQ(Stored(), "one");
  EXPECT_EQ(LoadError([](wire::SnapshotRecord*) {}), "");
  allow_caller("call:u:k");
  EXPECT_EQ(save("two", {Call(3, 1)}), Now(Error::kOk));
}

TEST_F(SaveTest, ReceiptsSurviveADropOfTheRegistry) {
  Save(std::nullopt, {Call(0, 1)});
  Do(a_, Unregister{"u", "k"});
  ASSERT_EQ(Do(a_, DropRegistry{"u"}), Now(Error::kOk));
  Do(a_, CreateRegistry{"u"});
  token_ = Do(a_, Register{"u", "k", "actor"}).revision;
  EXPECT_EQ(Save("v", {Call(0, 1)}).detail, "duplicate");
}

TEST_F(SaveTest, Limits) {
  EXPECT_EQ(Save(largest_ + "x"), Now(Error::kTooLarge, "value"));
  EXPECT_EQ(Save("v", Calls(0, 65)), Now(Error::kTooLarge, "calls"));
  EXPECT_EQ(Save("v", {Call(0, 1), Call(0, 2)}), Now(Error::kInvalid, "slot"));
  EXPECT_EQ(Save("v", {Call(1024, 1)}), Now(Error::kTooLarge, "slot"));
  EXPECT_EQ(Save("v", {Call(0, 1, largest_ + "x")}),
            Now(Error::kTooLarge, "response"));
  std::vector<SavedCall> calls = Calls(960, 64);
  calls[0].response = calls[1].response = largest_;
  EXPECT_EQ(Save(largest_, calls), Now(Error::kOk));
  const SaveRecord save{std::string(kRegistryNameBytesMax, 'r'),
                        std::string(kKeyBytesMax, 'k'), token_, largest_,
                        calls};
  Command parsed;
  std::string detail;
  EXPECT_EQ(ParseClientCommand(EncodeCommand({a_, Sequence(1), {}, save}),
                               &parsed, &detail),
            Error::kOk);
  calls[2].response = "x";
  EXPECT_EQ(Save("v", calls), Now(Error::kTooLarge, "responses"));
}

TEST_F(SaveTest, ALateSaveOfAnHttpClientDoesNotOverwriteANewerOne) {
  const auto save = [&](uint64_t sequence, const std::string& value,
                        const std::vector<SavedCall>& calls = {}) {
    return Do(b_, ActFor{.nonce = "session-a",
                         .sequence = Sequence(sequence),
                         .what = SaveRecord{"u", "k", token_, value, calls}});
  };
  const CommandReply first = save(101, "one");
  EXPECT_EQ(save(101, "one"), first);
  EXPECT_EQ(save(102, "two").error, Error::kOk);
  EXPECT_EQ(save(101, "one").detail, "sequence");
  EXPECT_EQ(save(103, "three", {Call(0, 1)}), Now(Error::kInvalid, "calls"));
  EXPECT_EQ(Stored(), "two");
}

TEST_F(SaveTest, PagesEndAtTheLimitOrTheSize) {
  for (char key = 'A'; key <= 'M'; ++key) Put({key}, largest_);
  const ReadReply first = machine_.Read(ListRecords{"u"});
  EXPECT_EQ(first.keys.size(), 11U);
  EXPECT_TRUE(first.more);
  const ReadReply rest = machine_.Read(ListRecords{"u", {}, "K"});
  EXPECT_EQ(rest.keys, (Strings{"L", "M"}));
  EXPECT_FALSE(rest.more);
  EXPECT_FALSE(
      machine_.Read(ListRecords{.registry = "u", .keys_only = true}).more);
  EXPECT_EQ(machine_.Read(ListRecords{"u", {"C"}, "A", 2}).keys,
            (Strings{"C", "D"}));
  EXPECT_EQ(machine_.Read(ListRecords{"u", KeyRange::OfKey("Z")}),
            NowRead(Error::kOk));
}

TEST_F(SaveTest, MemoryCountsRecordsAndReceipts) {
  const uint64_t before = machine_.memory();
  Save(largest_, {Call(0, 1, largest_)});
  EXPECT_GT(machine_.memory(), before + 2 * kValueBytesMax);
  Save("v", {Call(0, 2)});
  EXPECT_LT(machine_.memory(), before + 1000);
  EXPECT_LT(machine_.FindRecord("u", "k")->value.capacity(), 1000U);
  EXPECT_LT(machine_.records().FindReceipt(b_, "u", 0)->response.capacity(),
            1000U);
}

TEST_F(SaveTest, ReceiptsEndAtOnceAndAreFreedInSteps) {
  Save("v", Calls(0, 64));
  const uint64_t bytes = machine_.records().receipt_bytes();
  Do(b_, EndSession{});
  EXPECT_EQ(machine_.records().receipt_count(), 0U);
  EXPECT_EQ(machine_.records().FindReceipt(b_, "u", 0), nullptr);
  machine_.FreeEnded(32);
  EXPECT_EQ(machine_.records().receipt_bytes(), bytes / 2);
  machine_.FreeEnded(33);
  EXPECT_EQ(machine_.records().receipt_bytes(), 0U);
  EXPECT_FALSE(machine_.freeing());
}

TEST_F(SaveTest, PermissionsAndAuditLines) {
  const auto allows = [](const char* grant, const auto& operation) {
    return Allows({ParseGrant(grant).value()},
                  RulesOf(operation).permission.need());
  };
  SaveRecord save{"u", "k", token_, "v"};
  EXPECT_FALSE(allows("call:u", save));
  EXPECT_TRUE(allows("write:u:k", save));
  EXPECT_EQ(RulesOf(save).audit.action, "");
  save.calls = {Call(0, 1)};
  EXPECT_FALSE(allows("write:u:k", save));
  EXPECT_TRUE(allows("write:u", save));
  save = {"u", "k", Revision(), "v"};
  EXPECT_FALSE(allows("write:u", save));
  EXPECT_TRUE(allows("admin:u:k", save));
  EXPECT_EQ(RulesOf(save).audit.action, "record-put");
  save.value = "";
  EXPECT_EQ(RulesOf(save).audit.action, "record-delete");
  EXPECT_FALSE(allows("call:u", ListRecords{"u"}));
  EXPECT_FALSE(allows("write:u:k", ListRecords{"u"}));
  EXPECT_TRUE(allows("write:u:k", ListRecords{"u", KeyRange::OfKey("k")}));
}

TEST_F(SaveTest, TheLoaderRefusesCorruptEntries) {
  using Entry = wire::SnapshotRecord;
  Save("v", Calls(0, 2));
  Put("other", "v");
  const std::pair<const char*, void (*)(Entry*)> cases[] = {
      {"an invalid stored record",
       [](Entry* e) {
         if (e->has_head()) e->mutable_head()->set_version(3);
       }},
      {"a duplicate stored record",
       [](Entry* e) {
         if (e->has_stored_record()) e->mutable_stored_record()->set_key("k");
       }},
      {"a stored record without a unique registry",
       [](Entry* e) {
         if (e->has_registry()) e->mutable_registry()->set_kind(2);
       }},
      {"an invalid receipt",
       [](Entry* e) {
         if (e->has_receipt()) e->mutable_receipt()->set_modified(999);
       }},
      {"a duplicate receipt",
       [](Entry* e) {
         if (e->has_receipt()) {
           e->mutable_receipt()->mutable_call()->set_slot(0);
         }
       }},
      {"a receipt without a leased session",
       [](Entry* e) {
         if (e->has_session()) e->mutable_session()->set_ttl_us(0);
       }},
      {"the state is not that of the snapshot",
       [](Entry* e) {
         if (e->has_receipt()) e->mutable_receipt()->set_registry("d");
       }},
      {"the state is not that of the snapshot", [](Entry* e) {
         if (e->has_stored_record()) {
           e->mutable_stored_record()->set_value("w");
         }
       }}};
  for (const auto& [message, edit] : cases) EXPECT_EQ(LoadError(edit), message);
}

}  // namespace

}  // namespace raregistry::registry
