/** Implements `trellis completion SHELL`, which prints a script that calls `trellis __complete` on every Tab press. */
import type { Run } from '../../commands/spec.ts';
import { usageError } from '../../commands/lookup.ts';

export async function run({ params, terminal }: Run): Promise<void> {
  const script = completionScript(String(params['shell']));
  if (script !== null) return terminal.out(script);
  const reason = `completion is not available for ${String(params['shell'])}: the supported shells are bash, zsh and fish`;
  throw usageError(reason, 'completion');
}

/** Returns the completion script for a shell, or null if the shell is not supported. */
export function completionScript(shell: string): string | null {
  return Object.hasOwn(scripts, shell) ? (scripts[shell] ?? null) : null;
}

const scripts: Readonly<Record<string, string>> = {
  bash: `# Load with: source <(trellis completion bash)
_trellis() {
  local line IFS=$'\\n'
  local -a found=()
  local -a words=("\${COMP_WORDS[@]:1:COMP_CWORD}")
  COMPREPLY=()
  while read -r line; do
    if [ "$line" = ":files" ]; then
      compopt -o filenames 2>/dev/null
      COMPREPLY=($(compgen -f -- "\${COMP_WORDS[COMP_CWORD]}"))
      return
    fi
    found+=("\${line%%$'\\t'*}")
  done < <(trellis __complete "\${words[@]}" 2>/dev/null)
  COMPREPLY=("\${found[@]}")
}
complete -F _trellis trellis
`,
  zsh: `#compdef trellis
# Load with: source <(trellis completion zsh)
_trellis() {
  local line
  local -a found
  while IFS= read -r line; do
    if [[ "$line" == ":files" ]]; then
      _files
      return
    fi
    found+=("\${\${line%%$'\\t'*}//:/\\\\:}:\${line#*$'\\t'}")
  done < <(trellis __complete "\${(@)words[2,CURRENT]}" 2>/dev/null)
  _describe 'trellis' found
}
compdef _trellis trellis
`,
  fish: `# Load with: trellis completion fish | source
function __trellis_complete
  set -l words (commandline -opc)[2..-1] (commandline -ct)
  for line in (trellis __complete $words 2>/dev/null)
    if test "$line" = ":files"
      __fish_complete_path (commandline -ct)
    else
      echo $line
    end
  end
end
complete -c trellis -f -a '(__trellis_complete)'
`,
};
