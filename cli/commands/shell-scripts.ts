import { currentIo } from '../kit/io.ts'

/** Shells that complete the command. */
type Shell = 'bash' | 'zsh' | 'fish'

export async function printShellScript(shell: Shell): Promise<void> {
  currentIo().stdout.write(SHELL_SCRIPTS[shell])
}

/**
 * The script by which each shell asks `greenroom complete` what the last word can become. Words are passed on as they were
 * typed: none is evaluated, so that a Tab neither runs what stands in `$(…)` nor empties the file behind a `>`.
 */
const SHELL_SCRIPTS: Readonly<Record<Shell, string>> = {
  bash: String.raw`# completion of greenroom for bash
_greenroom() {
  local line
  COMPREPLY=()
  while IFS= read -r line; do
    if [[ $line == :files ]]; then compopt -o default; else COMPREPLY+=("${'$'}{line%%$'\t'*}"); fi
  done < <(greenroom complete -- "${'$'}{COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -F _greenroom greenroom
`,
  zsh: String.raw`#compdef greenroom
# completion of greenroom for zsh
_greenroom() {
  local line
  local -a offered
  while IFS= read -r line; do
    if [[ $line == :files ]]; then _files; return; fi
    line=${'$'}{line%$'\t'}
    offered+=("${'$'}{line/$'\t'/:}")
  done < <(greenroom complete -- "${'$'}{(@)words[2,CURRENT]}" 2>/dev/null)
  [[ $PREFIX == --*=* ]] && compset -P '*='
  _describe greenroom offered
}
if [[ ${'$'}{zsh_eval_context[-1]} == loadautofunc ]]; then _greenroom "$@"; else compdef _greenroom greenroom; fi
`,
  fish: String.raw`# completion of greenroom for fish
function __greenroom_complete
  set -l words (commandline -opc)
  set -l last (commandline -ct)
  set -l option (string match -r -- '^--[^=]+=' "$last")
  for line in (greenroom complete -- $words[2..-1] "$last" 2>/dev/null)
    if test "$line" = :files
      __fish_complete_path "$last"
    else
      printf '%s\n' "$option$line"
    end
  end
end
complete -c greenroom -e
complete -c greenroom -f -a '(__greenroom_complete)'
`,
}
