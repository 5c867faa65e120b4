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

test.each([
  ['the decoded password of a URL', 'postgres://shop:Wq77%40long%2Fword@db.example/shop', 'Wq77@long/word'],
  ["a URL's secret parameter", 'https://api.example/v1?region=europe&access_token=a%2Bb-12345', 'a+b-12345'],
  ['the password of a connection string', 'Server=db.example;Password=open-sesame;User=ada', 'open-sesame'],
  ['a secret field of JSON', '{"host":"db.example","private_key":"first-line\\nsecond-line"}', 'second-line'],
  ['text in base64', Buffer.from('shop:open-sesame').toString('base64'), 'shop:open-sesame'],
  ['a value in a URL', 'a b/c@d-secret', 'a%20b%2Fc%40d-secret'],
  ['a value as console.log quotes it', 'a\'b"c`d-secret', 'a\\\'b"c`d-secret'],
])('%s is hidden, and the harmless parts stay', (_what, value, printed) => {
  expect(valueHider([['V', value]])(`db.example europe ${printed}.`)).toBe('db.example europe [V].')
})

test('a line of JSON stays valid', () => {
  const hide = valueHider([
    ['TIMEOUT_MS', '300000'],
    ['TOKEN', 'no"way\\in'],
    ['HOSTS', '["a","b"]'],
  ])
  const line = { time: 1_767_300_000_123, waitMs: 300_000, hosts: ['a', 'b'], msg: '\no"way\\in, no"way\\in' }
  expect(JSON.parse(hide(JSON.stringify({ ...line, inner: JSON.stringify({ waitMs: 300_000 }) })))).toEqual({
    time: line.time,
    waitMs: '[TIMEOUT_MS]',
    hosts: '[HOSTS]',
    msg: '\no"way\\in, [TOKEN]',
    inner: '{"waitMs":"[TIMEOUT_MS]"}',
  })
})
