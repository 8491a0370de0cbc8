#include "registry/replica/testing/layout_describer.h"

#include <cxxabi.h>

#include <algorithm>
#include <cstdlib>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace raregistry::registry {
namespace {

std::string ShortName(const std::type_info& type) {
  char* full = abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr);
  std::string name =
      absl::StrReplaceAll(full, {{"raregistry::registry::", ""},
                                 {"raregistry::", ""},
                                 {"raregistry::raft::StrongNumber", ""},
                                 {"(anonymous namespace)::", ""},
                                 {"unsigned long", "u64"},
                                 {"unsigned int", "u32"}});
  std::free(full);
  return name;
}

std::string LastWord(std::string_view text) {
  const auto in_word = [](char c) {
    return absl::ascii_isalnum(c) || c == '_';
  };
  const auto last = std::find_if(text.rbegin(), text.rend(), in_word);
  return {std::find_if_not(last, text.rend(), in_word).base(), last.base()};
}

}  // namespace

void LayoutDescriber::Add(const char* text) { open_.back().text += text; }

void LayoutDescriber::AddName(const std::type_info& type) {
  open_.back().text += ShortName(type);
}

void LayoutDescriber::AddEnum(const std::type_info& type, size_t bytes,
                              const char* spelled) {
  AddName(type);
  const std::string name = ShortName(type);
  lines_.insert(absl::StrCat(name, " = enum of ", 8 * bytes, " bits"));
  std::string_view rest = spelled;
  for (size_t value = 0; value < kEnumeratorsMax; ++value) {
    const size_t comma = rest.find(',');
    const std::string word = LastWord(rest.substr(0, comma));
    // A value without an enumerator is spelled as a number or a character.
    if (word.size() > 1 && word[0] == 'k') {
      lines_.insert(absl::StrCat(name, "[", value, "] = ", word));
    }
    rest.remove_prefix(comma + 1);
  }
}

void LayoutDescriber::NameMember(const void* member, const char* spelled) {
  open_.back().members[member] = LastWord(spelled) + ": ";
}

void LayoutDescriber::BeginField(const void* field) {
  Line& line = open_.back();
  absl::StrAppend(&line.text, line.text.empty() ? " " : "; ",
                  line.members[field]);
}

void LayoutDescriber::BeginClass(const std::type_info& type) {
  AddName(type);
  open_.push_back({.subject = ShortName(type)});
}

// A variant is named after its class and its position there.
void LayoutDescriber::BeginAlternative(size_t index) {
  const Line& owner = open_.back();
  const auto position = std::ranges::count(owner.text, ';');
  open_.push_back(
      {.subject = absl::StrCat(owner.subject, ".", position, "[", index, "]"),
       .text = " "});
}

void LayoutDescriber::EndLine() {
  lines_.insert(open_.back().subject + " =" + open_.back().text);
  open_.pop_back();
}

}  // namespace raregistry::registry
