import { expect, test } from 'vitest'
import { valueHider } from '../../deploy/process/hidden-variables.ts'

test.each([
  ['the signs of an expression', String.raw`(a[*\|$&+?`],
  ['letters beyond ASCII', 'café-🎭-secret'],
  ['the greatest length', 'long'.repeat(32_000)],
])('a value with %s is hidden among thousands of others', (_what, value) => {
  const others = Array.from({ length: 10_000 }, (_, index) => [`V${index}`, `${index}-secret`] as const)
  const hide = valueHider([...others, ['TOKEN', value]])
  expect(hide(`it is ${value}.`)).toBe('it is [TOKEN].')
  expect(hide('GET / 200')).toBe('GET / 200')
})
