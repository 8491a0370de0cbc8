// registryctl completion: what bash and zsh evaluate. Both ask
// `registryctl completion words WORD...` for what can follow.
#include <cstdio>

#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {
namespace {

// Names of registries are anything: printf %q keeps them words.
constexpr char kBash[] = R"sh(_registryctl() {
  local line
  COMPREPLY=()
  while IFS= read -r line; do
    [[ $line == "$2"* ]] && COMPREPLY+=("$(printf %q "$line")")
  done < <("$1" completion words "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
  case " ${COMP_WORDS[*]:0:COMP_CWORD} " in
    *" import "* | *" past "* | *" -- "*) ((${#COMPREPLY[@]})) || compopt -o default ;;
  esac
}
complete -F _registryctl registryctl
)sh";

// clang-format off
constexpr char kZsh[] = R"sh(_registryctl() {
  local -a found
  found=(${(f)"$(registryctl completion words "${(@Q)words[2,CURRENT]}" 2>/dev/null)"})
  (( $#found )) && compadd -a found && return
  [[ " ${words[1,CURRENT-1]} " == *" "(import|past|--)" "* ]] && _files
}
(( $+functions[compdef] )) || { autoload -Uz compinit && compinit -i; }
compdef _registryctl registryctl
)sh";
// clang-format on

}  // namespace

int RunCompletion(Invocation* ctl) {
  if (auto code = ctl->Parse(1, 1)) return *code;
  const std::string& shell = ctl->word(0);
  if (shell != "bash" && shell != "zsh") {
    return ctl->Usage("unsupported shell " + Shown(shell) +
                      "; expected bash or zsh");
  }
  std::fputs(shell == "bash" ? kBash : kZsh, stdout);
  return kDone;
}

}  // namespace raregistry::tools::registryctl
