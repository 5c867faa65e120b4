import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, test } from 'vitest'
import { type Decision, decideRestart, type Evidence } from '../../deploy/health/decide-restart.ts'
import { healthStatus } from '../../deploy/health/health-request.ts'

const MINUTE = 60_000
const DAY = 24 * 60 * MINUTE
const OUTAGE: Evidence = {
  symptom: 'status',
  failingMs: DAY,
  unhealthyStarts: 0,
  othersHealthyMs: undefined,
  rank: 'first',
}
const ALONE = { othersHealthyMs: 10_000 }
const HUNG = { symptom: 'silent' } as const

test.for<[string, Partial<Evidence>, Decision]>([
  ['errors everywhere restart nothing', {}, 'hold'],
  ['errors of the only instance restart nothing', { rank: 'only' }, 'hold'],
  ['a blocked instance is restarted at once', { symptom: 'blocked', failingMs: 12_000, rank: 'later' }, 'restart'],
  ['an instance that fails alone is restarted', { ...ALONE, failingMs: 16_000, rank: 'later' }, 'restart'],
  ['the others get time to notice an outage', { ...ALONE, failingMs: 14_000 }, 'observe'],
  ['the last to recover gets time to reconnect', { othersHealthyMs: 4_000 }, 'observe'],
  ['the only instance is restarted if it hangs', { ...HUNG, rank: 'only', failingMs: 19_000 }, 'restart'],
  ['a short hang everywhere restarts nothing', { ...HUNG, failingMs: 50_000 }, 'hold'],
  ['a long hang everywhere restarts the first instance', HUNG, 'restart'],
  ['a long hang everywhere spares the others', { ...HUNG, rank: 'later' }, 'hold'],
  ['a hang that outlasts a restart causes no second one', { ...HUNG, rank: 'only', unhealthyStarts: 1 }, 'hold'],
  ['restarts that do not help get rarer', { ...ALONE, unhealthyStarts: 3, failingMs: 3 * MINUTE }, 'back off'],
  ['the wait between them has a bound', { ...ALONE, unhealthyStarts: 5_000, failingMs: 30 * MINUTE }, 'restart'],
])('%s', ([, evidence, decision]) => {
  expect(decideRestart({ ...OUTAGE, ...evidence })).toBe(decision)
})

test.for([1, 4_000_000])('a check closes a response that goes on after %i bytes', async (bytes) => {
  const closed = Promise.withResolvers<void>()
  await using server = createServer((_, response) => response.on('close', closed.resolve).write(Buffer.alloc(bytes)))
  await once(server.listen(0, 'localhost'), 'listening')
  const { port } = server.address() as AddressInfo
  expect(await healthStatus(undefined, { port, health: '/' }, new AbortController().signal)).toBe(200)
  await closed.promise
})
