// oxlint-disable no-control-regex -- a terminal sends keys as control characters

/** Milliseconds to wait for the rest of an escape sequence, before Esc counts as a key of its own. */
const ESCAPE_MS = 20
/** Maximum characters of one input treated as keys, which limits the effect of an accidental paste. */
const MAX_KEYS_AT_ONCE = 64

/** An escape sequence with its parameters and final letter, a control character that is a key, or a run of text. */
const TOKEN = /\x1b(?:\[\[?|O)([\d:;<=>?]*)([$@-~])|[\x03\x08\x1b\x7f]|[^\x03\x08\x1b\x7f]+/g
const UNFINISHED = /\x1b(?:(?:\[\[?|O)[\d:;<=>?]*)?$/

const NAMES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    up: ['A'],
    down: ['B'],
    right: ['C'],
    left: ['D'],
    home: ['H', '1~', '7~'],
    end: ['F', '4~', '8~'],
    pageup: ['5~'],
    pagedown: ['6~'],
    backtab: ['Z'],
    backspace: ['3~'],
  }).flatMap(([name, codes]) => codes.map((code) => [code, name])),
)
const CONTROLS: Readonly<Record<string, string>> = {
  '\x03': 'ctrl-c',
  '\b': 'backspace',
  '\t': 'tab',
  '\n': 'enter',
  '\r': 'enter',
  '\x1b': 'escape',
  '\x7f': 'backspace',
}

/** Converts terminal input to the key names of `press`. Alt+key has the same bytes as Esc and that key. */
export function keysOf(input: string): string[] {
  return [...input.matchAll(TOKEN)].flatMap(([text, parameters = '', final]) => {
    if (final !== undefined) return keysOfSequence(text, parameters, final)
    return Array.from(text)
      .slice(0, MAX_KEYS_AT_ONCE)
      .flatMap((letter) => CONTROLS[letter] ?? (letter < ' ' ? [] : letter))
  })
}

function keysOfSequence(sequence: string, parameters: string, final: string): string[] {
  // The Linux console's F1 to F4 end in the letters of the arrows.
  if (sequence.startsWith('\x1b[[') && final !== '~') return []
  const [number = '', modifiers = '1'] = parameters.split(';')
  const name = NAMES.get(final === '~' ? `${number}~` : final)
  const [hasAlt, hasCtrl] = [2, 4].map((bit) => ((Number(modifiers) - 1) & bit) !== 0)
  if (name === undefined || hasCtrl) return []
  return hasAlt ? ['escape', name] : [name]
}

/** Reads keys from input that may end in the middle of an escape sequence. */
export class KeyReader {
  readonly #press: (key: string) => void
  #unfinished = ''
  #timer: NodeJS.Timeout | undefined

  constructor(press: (key: string) => void) {
    this.#press = press
  }

  push(chunk: string): void {
    clearTimeout(this.#timer)
    const input = this.#unfinished + chunk
    const end = UNFINISHED.exec(input)?.index ?? input.length
    this.#unfinished = input.slice(end)
    if (end < input.length) this.#timer = setTimeout(() => this.#flush(), ESCAPE_MS)
    for (const key of keysOf(input.slice(0, end))) this.#press(key)
  }

  close(): void {
    clearTimeout(this.#timer)
  }

  #flush(): void {
    const keys = keysOf(this.#unfinished)
    this.#unfinished = ''
    for (const key of keys) this.#press(key)
  }
}
