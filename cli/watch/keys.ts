import type { Key } from 'ink'

const NAMES: readonly (readonly [keyof Key, string])[] = [
  ['upArrow', 'up'],
  ['downArrow', 'down'],
  ['leftArrow', 'left'],
  ['rightArrow', 'right'],
  ['pageUp', 'pageup'],
  ['pageDown', 'pagedown'],
  ['home', 'home'],
  ['end', 'end'],
  ['return', 'enter'],
  ['escape', 'escape'],
  ['backspace', 'backspace'],
  ['delete', 'backspace'],
]

/** Maximum characters of one input treated as keys, which limits the effect of an accidental paste. */
const MAX_KEYS_AT_ONCE = 64

/** Converts ink's input to the key names of `press`. Fast typing may yield several. */
export function keysOf(input: string, key: Partial<Key>): string[] {
  if (key.ctrl === true) return input === 'c' ? ['ctrl-c'] : []
  if (key.tab === true) return [key.shift === true ? 'backtab' : 'tab']
  const name = NAMES.find(([field]) => key[field] === true)?.[1]
  const letters = Array.from(input)
    .slice(0, MAX_KEYS_AT_ONCE)
    .map((one) => (one === '\r' || one === '\n' ? 'enter' : one))
  const pressed = name === undefined ? letters : [name]
  // Alt+key has the same bytes as Esc and a key that arrive together.
  return key.meta === true && pressed.length > 0 ? ['escape', ...pressed] : pressed
}
