// ColonForm is the WordForm of a list's element that has fields. It writes them
// in order, with colons between: 7:0:3:no:"ok".
#ifndef RAREGISTRY_SIM_SCENARIO_COLON_FORM_H_
#define RAREGISTRY_SIM_SCENARIO_COLON_FORM_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "sim/scenario/field_text.h"

namespace raregistry::sim {

template <typename T>
struct ColonForm {
  static constexpr bool kShown = false;

  static std::string Write(const T& value) {
    using field_text_internal::WriteWord;
    std::vector<std::string> words;
    value.Fields([&words]<typename F>(std::string_view, const F& field) {
      if constexpr (std::is_enum_v<F>) {
        words.push_back(WriteWord(static_cast<uint32_t>(field)));
      } else {
        words.push_back(absl::StrReplaceAll(WriteWord(field),
                                            {{",", "\\x2c"}, {":", "\\x3a"}}));
      }
    });
    return absl::StrJoin(words, ":");
  }

  static bool Read(std::string_view text, T* value) {
    using field_text_internal::ReadWord;
    int fields = 0;
    value->Fields([&fields](std::string_view, const auto&) { ++fields; });
    std::vector<std::string> words =
        absl::StrSplit(std::string(text), absl::MaxSplits(':', fields - 1));
    bool fits = std::ssize(words) == fields;
    auto word = words.begin();
    value->Fields([&]<typename F>(std::string_view, const F& field) {
      if constexpr (std::is_enum_v<F>) {
        std::underlying_type_t<F> number = 0;
        fits = fits && ReadWord(*word++, &number);
        const_cast<F&>(field) = static_cast<F>(number);
      } else {
        fits = fits && ReadWord(*word++, const_cast<F*>(&field));
      }
    });
    return fits;
  }

  static std::string Wants() {
    std::vector<std::string> names;
    T().Fields([&names](std::string_view name, const auto&) {
      names.emplace_back(name);
    });
    return absl::StrJoin(names, ":");
  }
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_COLON_FORM_H_
