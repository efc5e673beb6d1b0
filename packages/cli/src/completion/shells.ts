import { families, nextWords, type Completion } from './words.js'

export type Shell = 'bash' | 'zsh' | 'fish' | 'powershell'

/**
 * These ask the program itself (`kvorum completion line`), which answers with a line for each word: as it is written in the line
 * that was begun, as it is, and what it means. Or with the one word :file.
 */

const BASH = `_kvorum() {
  local line=\${COMP_LINE:0:COMP_POINT} word about IFS=$'\\n'
  line=\${line#*"\${COMP_WORDS[0]}"}
  # Bash replaces only $2: what comes before an =, :, @ or open quote stays as it is.
  local lastWord='(\\\\.|[^[:blank:]"'\\''])*$'
  [[ \${line%"$2"} =~ $lastWord ]]
  local kept=\${BASH_REMATCH[0]}
  COMPREPLY=()
  while IFS=$'\\t' read -r word about; do
    if [ "$word" = :file ]; then
      compopt -o default 2>/dev/null
      return
    fi
    case $word in */) compopt -o nospace 2>/dev/null ;; esac
    COMPREPLY+=("\${word#"$kept"}")
  done < <("$1" completion line -- "$line" 2>/dev/null)
}
complete -F _kvorum kvorum
`

const ZSH = `#compdef kvorum
_kvorum() {
  local line word text about
  local -a whole wholeAbout open openAbout
  line="\${(j: :)words[2,CURRENT-1]} $QIPREFIX$PREFIX"
  while IFS=$'\\t' read -r word text about; do
    if [[ $word == :file ]]; then
      _files
      return
    fi
    if [[ $text == */ ]]; then
      open+=("$text") openAbout+=("$text")
    else
      whole+=("$text") wholeAbout+=("$text\${about:+  -- $about}")
    fi
  done < <("\${words[1]}" completion line -- "$line" 2>/dev/null)
  (( $#open )) && compadd -S '' -d openAbout -a open
  (( $#whole )) && compadd -l -d wholeAbout -a whole
}
if [ "$funcstack[1]" = _kvorum ]; then _kvorum "$@"; else compdef _kvorum kvorum; fi
`

const FISH = `function __kvorum_words
    set -l line (string replace -r '^\\s*\\S+' '' -- (commandline -cp | string collect))
    set -l found (kvorum completion line -- "$line" 2>/dev/null)
    if test "$found[1]" = :file
        __fish_complete_path (commandline -ct)
        return
    end
    for each in $found
        string split -m 1 -f 2 \\t -- $each
    end
end
complete -c kvorum -e
complete -c kvorum -f -a '(__kvorum_words)'
`

function powershell(completion: Completion): string {
  const list = (words: readonly string[]): string => words.map(word => `'${word}'`).join(',')
  const rows = [
    `    '' = @(${list(nextWords(completion, []))})`,
    ...families(completion).map(family => `    '${family}' = @(${list(nextWords(completion, [family]))})`),
    ...completion.commands.map(
      ({ name, flags, hasGlobals }) =>
        `    '${name}' = @(${list([...flags, '--help'])})${hasGlobals ? ' + $common' : ''}`,
    ),
  ]
  return `Register-ArgumentCompleter -Native -CommandName kvorum -ScriptBlock {
  param($current, $line, $cursor)
  $common = @(${list(completion.globals)})
  $known = @{
${rows.join('\n')}
  }
  $typed = @($line.CommandElements | Select-Object -Skip 1 | ForEach-Object { "$_" } |
    Where-Object { $_ -notlike '-*' -and $_ -ne $current }) -join ' '
  $known[$typed] | Where-Object { $_ -like "$current*" } | ForEach-Object {
    [System.Management.Automation.CompletionResult]::new($_)
  }
}
`
}

/** The script that a shell loads. */
export const SCRIPTS: Readonly<Record<Shell, (completion: Completion) => string>> = {
  bash: () => BASH,
  zsh: () => ZSH,
  fish: () => FISH,
  powershell,
}
