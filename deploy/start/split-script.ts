// Finds the commands and words of `sh` text. It expands nothing: the host's shell does that.
import { shellQuote } from '../../node/system/shell-quote.ts'

export interface Word {
  /** As it was written. */
  readonly source: string
  /** Without its quotes. */
  readonly text: string
}

/** A simple command, and its place in the script. */
export interface Command {
  readonly words: Word[]
  /** Such as `> out.log` and `2>&1`. */
  readonly redirections: string[]
  readonly start: number
  end: number
}

export interface SplitScript {
  readonly commands: readonly Command[]
  /** Whether only `&&` joins the commands. */
  readonly isChain: boolean
}

const SUBSTITUTION = /\$\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)|\$\{[^}]*\}|`[^`]*`/.source
const DOUBLE_QUOTED = String.raw`"(?:\\.|${SUBSTITUTION}|\$(?![({])|[^"\\$\x60])*"`
const WORD = String.raw`(?:\\.|'[^']*'|${DOUBLE_QUOTED}|${SUBSTITUTION}|[^ \t\n'"\\;&|<>()])+`
const TOKEN = new RegExp(
  [
    String.raw`(?<blank>[ \t]+|\\\n|#[^\n]*)`,
    String.raw`(?<redirection>\d*(?:>>|[<>]&?)[ \t]*${WORD})`,
    `(?<word>${WORD})`,
    // Operators. The lines of a here-document are no commands, so it takes the rest of the script.
    String.raw`&&\s*|<<.*|.`,
  ].join('|'),
  'gs',
)
const KEYWORDS = new Set('! { } if then elif else fi while until do done esac'.split(' '))

export function splitScript(script: string): SplitScript {
  const commands: Command[] = []
  const operators: string[] = []
  let command: Command | undefined
  for (const match of script.replace(/(?<!\\)[;\s]+$/, '').matchAll(TOKEN)) {
    const { blank, redirection, word } = match.groups!
    const [token] = match
    if (blank !== undefined) continue
    if ((word ?? redirection) === undefined || (command === undefined && KEYWORDS.has(token))) {
      operators.push(token.trim())
      command = undefined
      continue
    }
    if (command === undefined) {
      command = { words: [], redirections: [], start: match.index, end: match.index }
      commands.push(command)
    }
    if (word === undefined) command.redirections.push(token)
    else command.words.push(wordOf(word))
    command.end = match.index + token.length
  }
  const isChain = operators.length === commands.length - 1 && operators.every((operator) => operator === '&&')
  return { commands, isChain }
}

/** Reads one word of `sh` text. */
export function wordOf(source: string): Word {
  const text = source.replaceAll(/\\.|'[^']*'|"(?:\\.|[^"\\])*"/gs, (part) => {
    if (part.startsWith('\\')) return part === '\\\n' ? '' : part.slice(1)
    const inner = part.slice(1, -1)
    return part.startsWith('"') ? inner.replaceAll(/\\([$`"\\])/g, '$1') : inner
  })
  return { source, text }
}

/** The word that the shell reads as this text. */
export function quote(text: string): string {
  return /^[\w./@-]+$/.test(text) ? text : shellQuote(text)
}

/** Whether the shell leaves a word's text as it is. */
export function isLiteral({ source }: Word): boolean {
  return /^'[^']*'$/.test(source) || !/^~|[$`*?[]/.test(source)
}

/** The value of `--flag=value`, or else the next word, which it removes from `rest`. */
export function takeValue(flag: Word, rest: Word[]): Word | undefined {
  return flag.text.includes('=') ? wordOf(flag.source.replace(/-[\w-]+=/, '')) : rest.shift()
}
