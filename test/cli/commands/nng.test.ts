import { expect, test } from 'vitest'
import { MAX_NNG_REMEMBERED, MAX_NNG_REPLY_BYTES, NNG_REMEMBER_MS } from '../../../cli/nng/limits.ts'
import { readLocalEndpoint } from '../../../cli/nng/local-endpoint.ts'
import { ReplyCache } from '../../../cli/nng/rep-socket.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { greenroomInProcess } from '../support/greenroom.ts'

useRuntimeDir()
expectNothingLeft()

const TCP = 'tcp://127.0.0.1:0'

test('the reply cache drops replies before it forgets that their requests ran', () => {
  const cache = new ReplyCache()
  const small = Buffer.of(1)
  cache.add('large', Buffer.allocUnsafe(MAX_NNG_REPLY_BYTES), 0)
  for (let i = 1; i < MAX_NNG_REMEMBERED; i++) cache.add(`${i}`, small, 0)
  expect(cache.get('large', 0)).toMatchObject({ reply: undefined })
  cache.add('last', small, 0)
  expect([cache.get('large', 0), cache.get('1', 0)?.reply, cache.get('1', NNG_REMEMBER_MS)]).toEqual([
    undefined,
    small,
    undefined,
  ])
})

test.each([
  'tcp://0.0.0.0:5555',
  'tcp://*:5555',
  'tcp://[::]:5555',
  'tcp://127.0.0.1.example:5555',
  'abstract://shop',
  'ipc://',
])('%s is not a local endpoint', (url) => {
  expect(() => readLocalEndpoint(url, '--rep')).toThrow('--rep cannot use')
})

test.each([
  [['--rep', TCP], '--can is required'],
  [['--pub', TCP, '--can', 'subscribe a.*'], 'name each topic'],
  [['--pub', TCP, '--can', 'subscribe a', '--topic', 'b'], "'subscribe b' is missing"],
  [['--pub', TCP, '--can', 'subscribe a b', '--can', 'subscribe a'], "'a' would also get 'a b'"],
  [['--pub', TCP, '--can', 'subscribe a b', '--can', 'subscribe ab'], "not in mesh 'market'"],
  [['--rep', TCP, '--can', 'call *'], "not in mesh 'market'"],
])('nng %j does not start', async (flags, message) => {
  const { code, stderr } = await greenroomInProcess('nng', '-m', 'market', ...flags)
  expect(stderr).toContain(message)
  expect(code).toBeGreaterThan(0)
})
