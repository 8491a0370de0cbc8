#include "net/library/print.h"

#include <raregistry/client.h>

#include <ostream>

#include "registry/text/utf8.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

std::string Escaped(std::string_view text) {
  return registry::EscapedForDisplay(text);
}

void Print(std::ostream& out, std::string_view text) {
  out.write(text.data(), static_cast<std::streamsize>(text.size()));
}

void PrintLine(std::ostream& out, std::string_view text) {
  Print(out, Escaped(text));
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
