// Tests `registryctl completion` by typing keys into real shells.
#include <cstdlib>
#include <filesystem>
#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tools/common/child_process.h"

namespace raregistry::tools {
namespace {

// zsh completes only in a terminal. The inner shell evaluates the script, and
// Ctrl-X shows its line in < >.
constexpr char kTerminal[] = R"sh(
cd $HOME
zmodload zsh/zpty
zpty shell zsh -f -i
print -r -- 'PROMPT=; RPROMPT=
  show() { print -r -- "<$BUFFER>"; BUFFER= }
  zle -N show; bindkey "^X" show
  errors=$( { eval "$(registryctl completion zsh)" } 2>&1 )
  eval "$(registryctl completion zsh)"
  print -r -- "errors: ($errors)"' > script
zpty -w shell 'source ./script'
zpty -r shell out '*errors: \(*\)*'
print -r -- "${out##*errors: }"
for typed; do
  zpty -n -w shell "$typed"$'\t\x18'
  zpty -r shell out '*<*>*'
  print -r -- "${out##*<}"
done
)sh";

TEST(CompletionTest, ZshCompletesWordsWithoutAnError) {
  const TemporaryFolder directory("completion-test-");
  const std::string tools =
      std::filesystem::absolute("tools/registryctl").parent_path();
  const auto shell = ChildProcess::Start(
      {"/usr/bin/env", absl::StrCat("PATH=", tools, ":", std::getenv("PATH")),
       "HOME=" + directory.path(), "TERM=dumb", "zsh", "-f", "-c", kTerminal,
       "zsh", "registryctl sess", "registryctl --timeout=1s unreg",
       "registryctl wait services db --g", "registryctl import scr",
       "registryctl lookup services scr"});
  ASSERT_TRUE(shell.ok()) << shell.status();
  std::string out = (*shell)->ReadOutput();
  std::erase(out, '\r');
  EXPECT_EQ(out,
            "()\n"
            "registryctl sessions >\n"
            "registryctl --timeout=1s unregister >\n"
            "registryctl wait services db --gone >\n"
            "registryctl import script >\n"
            "registryctl lookup services scr>\n");
}

}  // namespace
}  // namespace raregistry::tools
