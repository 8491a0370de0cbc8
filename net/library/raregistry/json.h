// JsonCodec encodes a type that nlohmann/json can convert, as JSON:
//
//   struct Device {
//     int reports = 0;
//     std::string mode = "slow";
//   };
//   NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Device, reports, mode)
//   template <>
//   struct raregistry::Codec<Device> : raregistry::JsonCodec<Device> {};
//
// A durable state keeps the members that its type does not know, so that an
// earlier release of a program does not erase the fields of a later one.
// docs/changing.md has the rules.
//
// This header is optional. It needs exceptions and nlohmann/json 3.11 or later.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_JSON_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_JSON_H_

#include <raregistry/actors.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace raregistry {
inline namespace v1 {
namespace internal {

using Json = nlohmann::json;

// The functions that visit a document are recursive.
inline constexpr int kJsonDepthMax = 100;

// JSON would write null for a number that is not finite.
inline void CheckJson(const Json& json, int depth = 1) {
  if (json.is_number_float() && !std::isfinite(json.get<double>())) {
    throw std::invalid_argument("JSON has no NaN and no infinity");
  }
  if (!json.is_structured()) {
    return;
  }
  if (depth > kJsonDepthMax) {
    throw std::invalid_argument("JSON can be nested at most 100 levels deep");
  }
  for (const Json& member : json) {
    CheckJson(member, depth + 1);
  }
}

inline Json ParseJson(std::string_view bytes) {
  Json json = Json::parse(bytes);
  CheckJson(json);
  return json;
}

inline std::string DumpJson(const Json& json) {
  CheckJson(json);
  return json.dump();
}

// Removes the members at `path`, such as "rooms/*/color".
inline void RemoveMembers(std::string_view path, Json* json) {
  const std::string_view name = path.substr(0, path.find('/'));
  if (name.size() == path.size()) {
    if (name == "*" && json->is_structured()) {
      json->clear();
    } else if (json->is_object()) {
      json->erase(std::string(name));
    }
    return;
  }
  const std::string_view rest = path.substr(name.size() + 1);
  if (name.empty()) {
    RemoveMembers(rest, json);
  } else if (name == "*" && json->is_structured()) {
    for (Json& member : *json) {
      RemoveMembers(rest, &member);
    }
  } else if (const auto found = json->find(std::string(name));
             found != json->end()) {
    RemoveMembers(rest, &*found);
  }
}

// Compares a stored array with what its type writes back, path by path. It
// ignores positions, because a set or a map may have changed the order.
class JsonShapes {
 public:
  JsonShapes(const Json& stored, const Json& known) {
    Add(stored, /*is_stored=*/true, &root_);
    Add(known, /*is_stored=*/false, &root_);
  }
  bool LosesContent() const {
    return Loses(root_) ||
           std::any_of(paths_.begin(), paths_.end(),
                       [](const auto& path) { return Loses(path.second); });
  }

 private:
  using Names = std::vector<std::string_view>;  // of one object, sorted
  struct Path {
    size_t number = 0;
    std::ptrdiff_t surplus = 0;  // of stored values
    std::set<Names> stored = {};
    std::set<Names> known = {};
  };

  void Add(const Json& json, bool is_stored, Path* path) {
    path->surplus += is_stored ? 1 : -1;
    if (!json.is_structured()) {
      return;
    }
    Names names;
    for (auto one = json.begin(); one != json.end(); ++one) {
      std::optional<std::string_view> name;
      if (json.is_object()) {
        name = names.emplace_back(one.key());
      }
      const auto next =
          paths_.try_emplace({path->number, name}, Path{paths_.size() + 1});
      Add(*one, is_stored, &next.first->second);
    }
    (is_stored ? path->stored : path->known).insert(std::move(names));
  }
  // The halves of a pair share a path, so the counts alone could cancel out.
  static bool Loses(const Path& path) {
    const auto is_kept = [&](const Names& stored) {
      return stored.empty() || path.known.contains(stored) ||
             std::any_of(path.known.begin(), path.known.end(),
                         [&](const Names& known) {
                           return std::includes(known.begin(), known.end(),
                                                stored.begin(), stored.end());
                         });
    };
    return path.surplus > 0 ||
           !std::all_of(path.stored.begin(), path.stored.end(), is_kept);
  }

  Path root_;
  // By the number of the parent's path, and the name of a member.
  std::map<std::pair<size_t, std::optional<std::string_view>>, Path> paths_;
};

// The members of a stored object that its type has not written back. `own` has
// those of this object, and `nested` those below each of its known members.
// Returns null if there are none.
inline Json UnknownMembers(const Json& stored, const Json& known,
                           const std::string& path) {
  Json unknown;
  if (stored.is_array() && known.is_array() && stored != known &&
      JsonShapes(stored, known).LosesContent()) {
    // A handler may reorder the elements, so their members cannot be kept.
    throw std::invalid_argument("the array at \"" + path +
                                "\" contains something that this program does "
                                "not know, and would lose");
  }
  if (!stored.is_object() || !known.is_object()) {
    return unknown;
  }
  for (auto one = stored.begin(); one != stored.end(); ++one) {
    const auto found = known.find(one.key());
    if (found == known.end()) {
      unknown["own"][one.key()] = *one;
    } else if (one->is_structured()) {
      Json nested = UnknownMembers(*one, *found, path + "/" + one.key());
      if (!nested.is_null()) {
        unknown["nested"][one.key()] = std::move(nested);
      }
    }
  }
  return unknown;
}

// Whatever a handler has removed loses its unknown members too.
inline void RestoreMembers(const Json& unknown, Json* json) {
  if (!json->is_object()) {
    return;
  }
  if (const auto own = unknown.find("own"); own != unknown.end()) {
    json->insert(own->begin(), own->end());
  }
  const auto nested = unknown.find("nested");
  if (nested == unknown.end()) {
    return;
  }
  for (auto one = nested->begin(); one != nested->end(); ++one) {
    if (const auto found = json->find(one.key()); found != json->end()) {
      RestoreMembers(*one, &*found);
    }
  }
}

// A host's copy of a durable state. Handlers see only the T.
template <typename T>
struct StoredJson : T {
  Json raregistry_unknown_members;
};

}  // namespace internal

// A specialization of Codec derives from this. It can list the fields that T no
// longer has, so that a state's next write removes them. `*` stands for every
// element of an array or a map:
//   static constexpr std::string_view kRemoved[] = {"color", "rooms/*/size"};
template <typename T>
struct JsonCodec : internal::JsonCodecMark<T> {
  using Stored =
      std::conditional_t<std::is_class_v<T>, internal::StoredJson<T>, T>;

  // These throw if they fail.
  static bool Encode(const T& value, std::string* bytes) {
    *bytes = internal::DumpJson(internal::Json(value));
    return true;
  }
  static bool Decode(std::string_view bytes, T* value) {
    internal::ParseJson(bytes).get_to(*value);
    return true;
  }
};

template <typename T>
struct Codec<internal::StoredJson<T>> {
  static_assert(
      &Codec<T>::Encode == &JsonCodec<T>::Encode &&
          &Codec<T>::Decode == &JsonCodec<T>::Decode,
      "The JsonCodec of a state cannot have its own Encode or Decode. "
      "Define to_json and from_json instead.");

  static bool Encode(const internal::StoredJson<T>& state, std::string* bytes) {
    internal::Json json = static_cast<const T&>(state);
    internal::RestoreMembers(state.raregistry_unknown_members, &json);
    *bytes = json == internal::Json(T()) ? "" : internal::DumpJson(json);
    return true;
  }
  static bool Decode(std::string_view bytes, internal::StoredJson<T>* state) {
    internal::Json stored = internal::ParseJson(bytes);
    T& value = *state;
    stored.get_to(value);
    if constexpr (requires { Codec<T>::kRemoved; }) {
      for (const std::string_view path : Codec<T>::kRemoved) {
        internal::RemoveMembers(path, &stored);
      }
    }
    state->raregistry_unknown_members =
        internal::UnknownMembers(stored, internal::Json(value), "");
    return true;
  }
};

}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_JSON_H_
