// Names are arbitrary bytes, but JSON and Prometheus accept only UTF-8.
#ifndef RAREGISTRY_REGISTRY_TEXT_UTF8_H_
#define RAREGISTRY_REGISTRY_TEXT_UTF8_H_

#include <string>
#include <string_view>

namespace raregistry::registry {

// As RFC 3629: no overlong forms, no surrogates, nothing above U+10FFFF.
bool IsValidUtf8(std::string_view text);

// Writes invalid UTF-8, and characters that control a terminal or the direction
// of text, as \xNN.
std::string EscapedForDisplay(std::string_view text);

// `name="value"`, for a metric. One byte of invalid UTF-8 would make Prometheus
// reject the whole page. Nodes and hosts both use it, so their series join.
std::string EscapedLabel(const char* name, std::string_view value);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TEXT_UTF8_H_
