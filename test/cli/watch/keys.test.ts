import { expect, onTestFinished, test, vi } from 'vitest'
import { KeyReader, keysOf } from '../../../cli/watch/keys.ts'

test.each<[string, string, string[]]>([
  ['fast typing', '/a🎭\r\t\x7f\b', ['/', 'a', '🎭', 'enter', 'tab', 'backspace', 'backspace']],
  ['arrows in both cursor modes', '\x1b[A\x1bOB\x1b[C\x1bOD', ['up', 'down', 'right', 'left']],
  ['Home and End of three terminals', '\x1b[H\x1b[1~\x1b[7~\x1bOF\x1b[4~', ['home', 'home', 'home', 'end', 'end']],
  ['pages, Delete and Shift-Tab', '\x1b[5~\x1b[6~\x1b[3~\x1b[Z', ['pageup', 'pagedown', 'backspace', 'backtab']],
  ['Esc before a key', '\x1b1\x1b\x1b\x1b[A', ['escape', '1', 'escape', 'escape', 'up']],
  ['Shift, Alt and Ctrl with an arrow', '\x1b[1;2A\x1b[1;3B\x1b[1;5C', ['up', 'escape', 'down']],
  ['Ctrl-Z, function keys and reports', '\x1a\x1bOP\x1b[15~\x1b[[A\x1b[?1;2c\x1b[I', []],
])('the input of %s becomes its keys', (_, input, keys) => {
  expect(keysOf(input)).toEqual(keys)
})

test('a paste counts for 64 keys, and Ctrl-C after it still counts', () => {
  expect(keysOf(`${'x'.repeat(1_000)}\x03`)).toEqual([...Array.from({ length: 64 }, () => 'x'), 'ctrl-c'])
})

test('a sequence may arrive in pieces, and Esc alone counts after a moment', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const keys: string[] = []
  const reader = new KeyReader((key) => keys.push(key))
  for (const piece of ['a\x1b', '[', '6', '~\x1b']) reader.push(piece)
  expect(keys).toEqual(['a', 'pagedown'])
  vi.runAllTimers()
  expect(keys).toEqual(['a', 'pagedown', 'escape'])
})
