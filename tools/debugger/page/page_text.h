// The HTML template without its data, as an array of strings that ends with
// nullptr. embed.py generates it.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_PAGE_PAGE_TEXT_H_
#define RAREGISTRY_TOOLS_DEBUGGER_PAGE_PAGE_TEXT_H_

namespace raregistry::tools {

extern const char* const kPageText[];

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_PAGE_PAGE_TEXT_H_
