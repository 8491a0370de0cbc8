// The built-in codecs, and mistakes with states.
#include <raregistry/actors.h>

#include <string>

#include "gtest/gtest.h"
#include "net/library/actors_for_tests.h"
#include "net/library/codec_test.pb.h"
#include "net/library/codec_text_test.pb.h"

namespace raregistry {

struct Seats {
  std::string free = "ABC";
};
template <>
struct Codec<Seats> {
  static bool Encode(const Seats& seats, std::string* bytes) {
    return Codec<std::string>::Encode(seats.free, bytes);
  }
  static bool Decode(std::string_view bytes, Seats* seats) {
    return Codec<std::string>::Decode(bytes, &seats->free);
  }
};

// Release 1.3 accepted a derived codec, and a test for a missing one.
struct Wrapper {};
template <>
struct Codec<Wrapper> : Codec<codec_test::Text> {};
static_assert(!internal::HasBuiltInCodec<Wrapper>);
template <typename T>
concept Encodable = requires(T value) {
  Codec<T>::Encode(value, nullptr);
};
static_assert(Encodable<int> && !Encodable<Options>);

namespace {

static_assert(internal::CopiesState<void (*)(Seats, const int&), Seats>);
static_assert(!internal::CopiesState<void (*)(Seats&, int), Seats>);

class CodecTest : public testing::Test {
 protected:
  Options Reporting() {
    Options options = InMemory();
    options.report = reports_.Sink();
    return options;
  }

  Channel<Error> reports_;
  Client cluster_{Reporting()};
  Actors actors_{cluster_, "t"};
  Records records_{cluster_, "t"};
};

TEST_F(CodecTest, NumbersAreDecimalText) {
  constexpr Method<int, double> kAdd{"add"};
  const ActorHost host = actors_.Host(DurableActor<int>().Write(
      kAdd, [](int& sum, int more) { return (sum += more) / 2.0; }));
  EXPECT_EQ(TextOf(actors_.Call("k", "add", " +5\r\n")), "2.5");
  for (const char* bad : {"", "5x", "+-5", "99999999999"}) {
    const Error error = actors_.Call("k", "add", bad).error();
    EXPECT_TRUE(Has(error, Code::kInvalid, "cannot be decoded"));
    EXPECT_FALSE(error.refusal);
  }
  EXPECT_EQ(*actors_.CallEach(kAdd, {{"k", -5}}).at(0), 0);
  EXPECT_EQ(records_.Load("k")->value, "");
}

TEST_F(CodecTest, CharIsSignedOnEveryMachine) {
  std::string bytes;
  ASSERT_TRUE(Codec<char>::Encode('\xfe', &bytes));
  EXPECT_EQ(bytes, "-2");
  char value = 0;
  EXPECT_FALSE(Codec<char>::Decode("254", &value));
  ASSERT_TRUE(Codec<char>::Decode("-2", &value));
  EXPECT_EQ(value, '\xfe');
}

TEST_F(CodecTest, AnEmptiedStateThatComesBackIsReported) {
  const ActorHost host = actors_.Host(DurableActor<Seats>().Write(
      "sell", [](auto& seats, auto&) { seats.free.clear(); }));
  EXPECT_TRUE(actors_.Call("k", "sell"));
  EXPECT_TRUE(Has(reports_.Take(), Code::kWaiting, "reset to State()"));
}

TEST_F(CodecTest, ProtobufsRequiredFieldsMapsAndStringsAreHandled) {
  constexpr Method<codec_test::Scores, std::string> kSet{"set"};
  constexpr Method<std::string, codec_test::Text> kClear{"clear"};
  const ActorHost host = actors_.Host(
      DurableActor<codec_test::Scores>()
          .Write(kSet, [](auto& state, auto& next) { state = next; })
          .Write(kClear, [](auto& state, auto& text) {
            state = {};
            codec_test::Text response;
            response.set_text(text);
            return response;
          }));
  codec_test::Scores scores;
  for (int i = 0; i < 500; ++i) (*scores.mutable_points())[i] = i;
  EXPECT_TRUE(
      Has(actors_.Call("k", kSet, scores).error(), Code::kInvalid, "required"));
  scores.set_id(1);
  EXPECT_TRUE(actors_.Call("k", kSet, scores));
  const uint64_t modified = records_.Load("k")->modified;
  EXPECT_TRUE(actors_.Call("k", kSet, scores));
  EXPECT_TRUE(Has(actors_.Call("k", kClear, "caf\xc3").error(), Code::kInvalid,
                  "UTF-8"));
  EXPECT_EQ(records_.Load("k")->modified, modified);
  EXPECT_TRUE(actors_.Call("k", kClear, ""));
  EXPECT_EQ(records_.Load("k")->value, "");
}

}  // namespace
}  // namespace raregistry
