// A census of what registry/protocol/generators.h generates. A property cannot
// find a bug in a kind of value that it never gets.
#include "registry/protocol/generators.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "rapidcheck.h"
#include "registry/wire/command_codec.h"
#include "registry/wire/protocol_codec.h"

namespace raregistry::registry {
namespace census {
namespace {

// C++20 has no reflection, but the compiler's name for a function spells out
// its template arguments, including the name of an enumerator.
template <typename T>
std::string_view NameOf() {
  const std::string_view name = __PRETTY_FUNCTION__;
  const size_t begin = name.find("T = ") + 4;
  return name.substr(begin, name.find_first_of(";]", begin) - begin);
}
template <auto kValue>
constexpr bool IsEnumerator() {
  return std::string_view(__PRETTY_FUNCTION__).find("::k") != std::string::npos;
}
template <typename Enum, size_t... kEach>
constexpr uint32_t EnumeratorBits(std::index_sequence<kEach...>) {
  return ((uint32_t{IsEnumerator<static_cast<Enum>(kEach)>()} << kEach) | ...);
}
static_assert(EnumeratorBits<RegistryKind>(std::make_index_sequence<4>()) == 6);

// Fields() does not name a member that keeps its default, so such a member is
// noticed by counting how many initializers its struct accepts.
struct AnyMember {
  template <typename T>
  operator T() const {
    std::abort();
  }
};
template <typename T, typename... Members>
constexpr size_t CountMembers() {
  if constexpr (requires { T{Members()..., AnyMember()}; }) {
    return CountMembers<T, Members..., AnyMember>();
  }
  return sizeof...(Members);
}

// Sorts the values of each field into numbered classes:
//   flag, enum, variant   one class for each value or alternative
//   number                0: bottom tenth, 1: middle, 2: top tenth
//   optional, text        0: empty, 1: not empty
//   list                  its length, up to 4
struct Tally {
  size_t count = 0;
  uint32_t expected = 0;  // one bit for each class
  uint32_t seen = 0;
  size_t members = 0;  // of a struct
  std::map<std::string_view, Tally> parts;

  void Note(size_t which, size_t classes) {
    expected = (1u << classes) - 1;
    seen |= 1u << which;
  }
  void NoteNumber(long double value, long double min, long double max) {
    const long double place = (value - min) / (max - min);
    Note(place < 0.1 ? 0 : place < 0.9 ? 1 : 2, 3);
  }
  // Returns one line for each class that has not occurred.
  std::string Gaps(const std::string& path, bool omitted = false) const {
    std::string gaps;
    if (parts.size() < members) gaps += path + " has an unset member\n";
    // Fields() may omit a member that is zero, false or empty.
    const uint32_t missing = expected & ~(seen | (omitted ? 1 : 0));
    for (int i = 0; i < 32; ++i) {
      if ((missing >> i & 1) == 0) continue;
      gaps += path + " lacks class " + std::to_string(i) + "\n";
    }
    for (const auto& [name, part] : parts) {
      gaps += part.Gaps(path + " " + std::string(name),
                        members > 0 && part.count < count);
    }
    return gaps;
  }
};

class Census {
 public:
  // All values of one struct are counted together, wherever they occur.
  template <raft::HasFields T>
  void Add(const T& value, Tally* /*field*/ = nullptr) {
    static const std::string_view kName = NameOf<T>();
    constexpr size_t kMembers = CountMembers<T>();
    Tally& type = all_.parts[kName];
    type.members = kMembers;
    ++type.count;
    const auto add = [&](std::string_view name, const auto& member) {
      Tally& field = type.parts[name];
      ++field.count;
      Add(member, &field);
    };
    value.Fields(add);
    // Fields() always omits these members.
    if constexpr (std::is_same_v<T, StatusRequest>) {
      add("top", value.top), add("host_report", value.host_report);
      add("caller_report", value.caller_report), add("member", value.member);
    } else if constexpr (std::is_same_v<T, StatusReply>) {
      add("top", value.top), add("release", value.release);
      add("peer_releases", value.peer_releases);
    } else if constexpr (std::is_same_v<T, HistoryPage>) {
      add("begin_unix_ms", value.begin_unix_ms);
    } else if constexpr (std::is_same_v<T, HistoryNote>) {
      add("unix_ms", value.unix_ms);
    }
  }
  std::string Gaps() const { return all_.Gaps("in"); }

 private:
  template <typename T>
  requires std::is_integral_v<T>
  void Add(T number, Tally* field) {
    field->NoteNumber(number, std::numeric_limits<T>::min(),
                      std::numeric_limits<T>::max());
  }
  template <typename Enum>
  requires std::is_enum_v<Enum>
  void Add(Enum value, Tally* field) {
    field->expected = EnumeratorBits<Enum>(std::make_index_sequence<32>());
    field->seen |= 1u << static_cast<int>(value);
  }
  template <typename Tag, typename Rep>
  void Add(raft::StrongNumber<Tag, Rep> number, Tally* field) {
    field->NoteNumber(number.value(), 0, std::numeric_limits<Rep>::max());
  }
  void Add(bool flag, Tally* field) { field->Note(flag, 2); }
  // Apart from NodeId::slot, only ActorMessage::interruptions has this type.
  void Add(uint8_t count, Tally* field) {
    field->Note(count, kInterruptionsMax + 1);
  }
  void Add(ClusterTime time, Tally* field) {
    field->NoteNumber(time.micros(), 0, kClusterTimeMax.micros());
  }
  void Add(raft::NodeId node, Tally* field) {
    field->parts["slot"].NoteNumber(node.slot, 0, UINT8_MAX);
    Add(node.incarnation, &field->parts["incarnation"]);
  }
  void Add(const std::string& text, Tally* field) {
    field->Note(!text.empty(), 2);
    if (!text.empty()) Add(text[0], &all_.parts["bytes"]);
  }
  void Add(const raft::Bytes& bytes, Tally* field) {
    Add(std::string(bytes.view()), field);
  }
  void Add(const std::pair<std::string, uint64_t>& counter, Tally* field) {
    Add(counter.second, field);
  }
  template <typename T>
  void Add(const std::optional<T>& value, Tally* field) {
    field->Note(value.has_value(), 2);
    if (value.has_value()) Add(*value, &field->parts["value"]);
  }
  template <typename T>
  void Add(const std::vector<T>& list, Tally* field) {
    field->Note(std::min<size_t>(list.size(), 4), 5);
    for (const T& element : list) Add(element, &field->parts["element"]);
  }
  template <typename... Ts>
  void Add(const std::variant<Ts...>& value, Tally* field) {
    field->Note(value.index(), sizeof...(Ts));
    std::visit(
        [&]<typename T>(const T& one) { Add(one, &field->parts[NameOf<T>()]); },
        value);
  }

  Tally all_;
};

// RapidCheck's size is small here, because no choice may depend on it. Each
// value also makes a round trip, because 100 cases miss the rare choices.
template <typename T>
void TakeCensus(int values, std::string (*encode)(const T&),
                bool (*decode)(std::string_view, T*)) {
  Census census;
  for (int i = 0; i < values; ++i) {
    const T value = testing::Any<T>()(rc::Random(i), /*size=*/5).value();
    census.Add(value);
    T decoded;
    ASSERT_TRUE(decode(encode(value), &decoded) && decoded == value)
        << raft::Describe(value);
  }
  EXPECT_EQ(census.Gaps(), "");
}

TEST(GeneratorCensus, Commands) {
  TakeCensus<Command>(4'000, EncodeCommand,
                      [](std::string_view bytes, Command* out) {
                        *out = DecodeCommand(bytes).value_or(Command());
                        return true;
                      });
}

TEST(GeneratorCensus, Requests) {
  TakeCensus<ClientRequest>(4'000, EncodeClientRequest, DecodeClientRequest);
}

TEST(GeneratorCensus, Responses) {
  TakeCensus<ClientResponse>(2'000, EncodeClientResponse, DecodeClientResponse);
}

}  // namespace
}  // namespace census
}  // namespace raregistry::registry
